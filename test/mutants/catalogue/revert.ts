import { reverting } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const plan = reverting([['transfer', { to: 'anybody' }]]);
const CLOSED_TEST = 'test/unit/replica/control/metadata/rewinds.test.ts';

export const REVERT_MUTANTS: readonly Mutant[] = [
  {
    name: 'undo-ignores-revisions',
    title: 'an undo replaces a key that was written after the end of its replay',
    rule: 'none',
    plan,
    by: ['undo-keeps-others'],
    edits: [edit('commands/revert-calls', '=== Number(stringOf(revision)) ? OK : UNMET', '>= 0 ? OK : UNMET')],
  },
  {
    name: 'undo-divides-transactions',
    title: 'the keys of a transaction form no group, so that an undo takes back some of them',
    rule: 'none',
    plan,
    by: ['undo-together'],
    edits: [edit('transfer/revert/undo-replay', 'isAtomic && inside.length > 1 ?', 'false ?')],
  },
  {
    name: 'put-passes-rewind',
    title: 'a group that a rewind has closed applies plain puts',
    rule: 'none',
    plan,
    by: ['rewind-closes'],
    edits: [
      edit('state-machine/state-machine', 'else if (state.isRewinding)', 'else if (false)'),
      edit('replica/groups/execution/projection', 'this.isClosed || this.#top.isRewinding)', 'this.isClosed)'),
    ],
  },
  {
    name: 'read-passes-rewind',
    title: 'a group that a rewind has closed serves reads',
    rule: 'none',
    plan,
    by: ['rewind-unseen'],
    edits: [edit('replica/groups/common/reads', 'reader.isRewinding === true &&', 'false &&')],
  },
  {
    name: 'rewind-keeps-newer-keys',
    title: 'a rewind does not look for the keys that were created after its time',
    rule: 'none',
    plan,
    by: ['rewind-exact'],
    edits: [edit('transfer/revert/difference', 'readIn(past, key) === null', 'false')],
  },
  {
    name: 'rewind-trusts-outdated-comparison',
    title: 'a rewind writes a key that differed before a later flush, without looking at it again',
    rule: 'none',
    test: 'test/unit/transfer/revert/rewind.test.ts',
    edits: [edit('transfer/revert/difference', 'item?.revision === this.#comparisons', 'item?.revision > 0')],
  },
  {
    name: 'rewind-before-closing-entry',
    title: 'a rewind writes before the archive has the entries that close its partitions',
    rule: 'none',
    plan,
    by: ['rewind-exact'],
    edits: [edit('transfer/revert/rewind', 'await this.#awaitClosed(begun.id, nowMs)', 'nowMs')],
  },
  {
    name: 'superseded-rewind-writes',
    title: 'the writes of a rewind take effect after another command has taken over',
    rule: 'none',
    plan,
    by: ['rewind-ends', 'rewind-exact'],
    edits: [
      edit('commands/revert-calls', '!state.isClosed || state.id !== Number(stringOf(given))', 'false'),
      edit('api/revert-writes', 'id > rewindId ||', 'false &&'),
    ],
  },
  {
    name: 'rewind-blocks-rebuild',
    title: 'a closed group refuses the barrier with which its leader admits a rebuilt member',
    rule: 'none',
    test: CLOSED_TEST,
    edits: [edit('replica/control/repair/donor', 'passesRewind: true, ', '')],
  },
  {
    name: 'rewind-blocks-own-fetch',
    title: 'a closed leaderless group refuses the fetch before a write of its rewind',
    rule: 'none',
    test: CLOSED_TEST,
    edits: [edit('replica/groups/leaderless/fetching-writes', 'passesRewind: true, ', '')],
  },
  {
    name: 'split-followed-in-part',
    title: 'an undo or a rewind takes the first children of a split for the whole keyspace',
    rule: 'none',
    test: 'test/unit/transfer/archive/continuity.test.ts',
    edits: [edit('transfer/revert/log-follower', ' || this.#awaitsSiblings(chain, wanted)', '')],
  },
];
