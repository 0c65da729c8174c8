import { directed, largeStrings, type Action } from '../directed.js';
import type { Mutant } from '../mutant.js';

const CHECKPOINT: Action = ['checkpoint', { target: 'all' }];

/** The state machine, snapshots and answers to clients. */
export const STATE_MUTANTS: readonly Mutant[] = [
  {
    name: 'snapshot-without-sessions',
    title: 'checkpoints leave the session table out',
    rule: 'X1',
    edits: [
      {
        file: 'src/state-machine/state-machine.js',
        find: 'allOf([data, sessions])',
        replace: 'allOf([data])',
      },
    ],
  },
  {
    name: 'change-set-spans-read',
    title: 'a change set holds the writes before and behind a pipelined read',
    rule: 'X2',
    mixed: true,
    engine: 'raft',
    by: ['pipeline-order'],
    edits: [
      { file: 'src/replica/groups/execution/slice.js', find: 'if (command.precedesRead)', replace: 'if (false)' },
    ],
  },
  {
    name: 'change-set-keeps-first-header',
    title: 'a change set has the first version of a collection that its commands rewrite',
    rule: 'X2',
    test: 'test/unit/replica/groups/execution/change-sets.test.ts',
    edits: [
      {
        file: 'src/kv/change-set-writer.js',
        find: 'this.#collections[index] = item',
        replace: 'this.#collections[index] ??= item',
      },
    ],
  },
  {
    name: 'change-set-keeps-released-records',
    title: 'a change set that replaces a collection does not release its records',
    rule: 'X2',
    test: 'test/unit/replica/groups/execution/change-sets.test.ts',
    edits: [{ file: 'src/kv/commit-change-set.js', find: 'orphans.add(oldId);', replace: ';' }],
  },
  {
    name: 'edited-page-not-flushed',
    title: 'a checkpoint lacks the edits of the first page of a large string',
    rule: 'S7',
    plan: largeStrings([CHECKPOINT, CHECKPOINT, CHECKPOINT]),
    by: ['large-string-exact', 'checkpoint-equivalence'],
    edits: [
      { file: 'src/kv/paged-string.js', find: 'editedAt > revision', replace: 'editedAt > revision && number > 0' },
    ],
  },
  {
    name: 'history-loses-pages',
    title: 'a checkpoint deletes the pages of a string that the history has not read',
    rule: 'none',
    test: 'test/unit/kv/string-store-model.test.ts',
    edits: [{ file: 'src/kv/string-store.js', find: 'string.whole();', replace: ';' }],
  },
  {
    name: 'dropped-range-keeps-pages',
    title: 'the pages of deleted strings stay if their tombstones have become a range',
    rule: 'none',
    test: 'test/unit/kv/string-store.test.ts',
    edits: [{ file: 'src/kv/string-store.js', find: '[...marked, ...deleted]', replace: 'marked' }],
  },
  {
    name: 'field-marks-not-flushed',
    title: 'a checkpoint lacks the index of expiring fields, so they are never reclaimed',
    rule: 'none',
    test: 'test/unit/commands/hash-expiry.test.ts',
    edits: [{ file: 'src/kv/state.js', find: 'this.#fieldExpiries.frozenMarks(),', replace: '' }],
  },
  {
    name: 'fields-not-reclaimed',
    title: 'the leader logs no removal of expired fields',
    rule: 'none',
    mixed: true,
    by: ['fields-reclaimed'],
    edits: [{ file: 'src/replica/groups/ordered/time-entries.js', find: 'this.#reclaimFields();', replace: '' }],
  },
  {
    name: 'change-set-after-unapplied-put',
    title: 'the projection gives an unapplied put the version 1, which a change set continues',
    rule: 'X2',
    test: 'test/unit/replica/groups/execution/change-sets.test.ts',
    edits: [{ file: 'src/replica/groups/execution/projection.js', find: '(before?.version ?? 0) + 1', replace: '1' }],
  },
  {
    name: 'stale-snapshot-installed',
    title: 'a snapshot older than what is applied is installed',
    rule: 'S5',
    test: 'test/unit/replica/groups/ordered/snapshot-stream.test.ts',
    edits: [
      {
        file: 'src/replica/groups/ordered/snapshot-receiver.js',
        find: '        const behind = index <= this.#options.appliedIndex() && !replaces;',
        replace: '        const behind = false;',
      },
    ],
  },
  {
    name: 'checkpoint-without-expiries',
    title: 'checkpoints do not say which keys expire',
    rule: 'X2',
    expiry: true,
    edits: [
      {
        file: 'src/kv/state.js',
        find: 'this.#expiries.frozenMarks(),',
        replace: '',
      },
    ],
  },
  {
    name: 'time-of-each-replica',
    title: 'keys expire by the clock of the replica that applies an entry',
    rule: 'X2',
    expiry: true,
    edits: [
      {
        file: 'src/kv/state.js',
        find: '    begin(timeMs, lag = 0, leadMs = 0) {',
        replace:
          '    begin(entryMs, lag = 0, leadMs = 0) { const timeMs = entryMs > 0 && this.clock !== null ? this.clock() : entryMs;',
      },
    ],
  },
  {
    name: 'no-deduplication',
    title: 'a second delivery of a command is executed again',
    rule: 'X1',
    edits: [
      {
        file: 'src/state-machine/sessions.js',
        find: '        if (seq > kept.seq)',
        replace: '        if (seq >= kept.seq)',
      },
      {
        file: 'src/state-machine/sessions.js',
        find: `        assert(before === undefined || seq > before.seq, 'sequence numbers of a session rise');`,
        replace: '',
      },
    ],
  },
  {
    name: 'timeout-answered-as-refusal',
    title: 'a write that was not confirmed in time is answered as certainly not done',
    rule: 'X7',
    plan: directed([['isolate', { target: 'leader', direction: 'in', durationMs: 300, silent: true }]], {
      knobs: { requestTimeoutMs: 50, electionTimeoutMs: [400, 800] },
      clients: 4,
      client: { session: false, mix: { put: 0, get: 1, append: 3, cas: 0, delete: 0, increment: 0 } },
      everyMs: 600,
    }),
    edits: [
      {
        file: 'src/replica/groups/raft/write-path.js',
        find: `            this.unknown(batch, 'No majority confirmed the write in time');`,
        replace: `            this.refuse(batch, new KvorumError('no_leader'));`,
      },
    ],
  },
  {
    name: 'answer-by-index',
    title: 'a client gets the result of whatever entry is at its index',
    rule: 'Raft paper §8',
    test: 'test/unit/replica/groups/raft/write-path.test.ts',
    edits: [
      {
        file: 'src/replica/groups/raft/write-path.js',
        find: '        const mine = waiting.find(({ term }) => term === entry.term)?.batch ',
        replace: `        const mine = (entry.kind === 'commands' ? waiting[0]?.batch : undefined) `,
      },
    ],
  },
  {
    name: 'conflicting-log-kept',
    title: 'a restart keeps entries that contradict the checkpoint',
    rule: 'S5',
    test: 'test/unit/replica/groups/raft/recover.test.ts',
    edits: [
      {
        file: 'src/replica/groups/ordered/recover.js',
        find: '    if (mark !== null && termAt(log, markIndex) !== mark.term) {',
        replace: '    if (mark !== null && termAt(log, markIndex) === null) {',
      },
    ],
  },
  {
    name: 'half-of-a-batch',
    title: 'the operations before one that fails take effect',
    rule: 'X4',
    transactions: true,
    edits: [
      {
        file: 'src/state-machine/operations.js',
        find: 'tx.discard();',
        replace: '',
      },
    ],
  },
  {
    name: 'canary',
    title: 'a checker that always finds something: proof that findings are reported',
    rule: 'none',
    edits: [
      {
        file: 'src/lab/sim/checks/raft/reads.js',
        find: `        if (revision >= floor)
            return;`,
        replace: `        if (revision < 0)
            return;`,
      },
    ],
  },
  {
    name: 'metadata-outlives-flushdb',
    title: 'the metadata cache keeps the keys of a dropped range',
    rule: 'none',
    test: 'test/unit/kv/metadata-cache.test.ts',
    edits: [{ file: 'src/kv/layers.js', find: ' || frozen.dropped.all.length > 0', replace: '' }],
  },
  {
    name: 'metadata-outlives-idle-flush',
    title: 'the metadata cache stays although a flush does not update it',
    rule: 'none',
    test: 'test/unit/kv/metadata-cache.test.ts',
    edits: [{ file: 'src/kv/layers.js', find: '!this.#isReplacing || frozen.dropped', replace: 'frozen.dropped' }],
  },
  {
    name: 'metadata-outlives-delete',
    title: 'the metadata cache keeps a string that was deleted',
    rule: 'none',
    test: 'test/unit/kv/metadata-cache.test.ts',
    edits: [{ file: 'src/kv/metadata-cache.js', find: '?.delete(probe)', replace: '' }],
  },
];
