import { edit, type Mutant } from '../mutant.js';

const JOIN = 'replica/groups/leaderless/full-sync-join';
const JOIN_TEST = { rule: 'G5', test: 'test/unit/replica/groups/leaderless/full-sync-join.test.ts' } as const;
const EVENTS_TEST = { rule: 'none', test: 'test/unit/replica/groups/leaderless/synced-events.test.ts' } as const;
const BRANCH_TEST = { rule: 'S7', test: 'test/unit/storage/runs/branch.test.ts' } as const;

/** Mistakes in the join of a full sync on a branch (src/engines/leaderless/DESIGN.md). */
export const FULL_SYNC_MUTANTS: readonly Mutant[] = [
  {
    ...JOIN_TEST,
    name: 'join-without-replay',
    title: 'the writes during a join are not replayed on its branch',
    edits: [edit(JOIN, 'this.#backlog.push(batch.encoded);', '')],
  },
  {
    ...JOIN_TEST,
    name: 'join-without-memtable',
    title: 'a join branches off a checkpoint that lacks the memtable',
    edits: [edit(JOIN, 'kv.vector.size > 0', 'false')],
  },
  {
    ...JOIN_TEST,
    name: 'promotion-drops-batches',
    title: 'a batch that becomes durable during a promotion is lost',
    edits: [edit(JOIN, 'this.#inFlight.push(batch);', ';')],
  },
  {
    ...JOIN_TEST,
    name: 'restart-fetches-whole',
    title: 'a restarted member fetches the whole partition',
    edits: [edit('replica/groups/leaderless/transfers', 'coversCollected === true', 'false')],
  },
  {
    rule: 'G6',
    test: 'test/unit/engines/leaderless/full-sync.test.ts',
    name: 'stable-vector-too-low',
    title: 'a rolled back member takes a difference that lacks collected tombstones',
    edits: [edit('engines/leaderless/stability', '[here.origin, stablePosition(state, here)]', '[here.origin, 0]')],
  },
  {
    rule: 'G5',
    test: 'test/unit/engines/leaderless/full-sync.test.ts',
    name: 'accepts-while-logs-restart',
    title: 'a batch is accepted into a log that a full sync is restarting',
    edits: [edit('engines/leaderless/full-sync', 'sync.isInstalling = true;', '')],
  },
  {
    ...BRANCH_TEST,
    name: 'branch-pins-nothing',
    title: 'a store deletes tables that its branch reads',
    edits: [edit('storage/runs/version-set', '[this, ...this.#branches]', '[this]')],
  },
  {
    ...BRANCH_TEST,
    name: 'branch-commits-manifest',
    title: 'the flush of a branch replaces the manifest',
    edits: [edit('storage/runs/version-set', 'if (this.#trunk === null)', 'if (true)')],
  },
  {
    ...EVENTS_TEST,
    name: 'sync-repeats-applied-event',
    title: 'a full sync reports a write that the member has applied during the join',
    edits: [edit('kv/dotted/changed-keys', '!covers(applied, write)', 'true')],
  },
  {
    ...EVENTS_TEST,
    name: 'sync-repeats-heard-event',
    title: 'a full sync reports a write whose event has come from its origin',
    edits: [edit('replica/streams/pubsub/keyspace-events', '!places.every(isHeard)', 'true')],
  },
  {
    ...EVENTS_TEST,
    name: 'sync-reports-own-keys',
    title: 'a whole sync reports the keys that its sender has never had',
    edits: [edit('kv/merged/join', 'mayLoseData(mine, this.#sides.theirs)', 'true')],
  },
];
