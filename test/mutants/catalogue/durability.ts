import { directed, repeated } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** What is said before it is on disk, and what disks lose. */
export const DURABILITY_MUTANTS: readonly Mutant[] = [
  {
    name: 'vote-never-written',
    title: 'the vote is left out of what is written',
    rule: 'R3',
    edits: [
      {
        file: 'src/engines/raft/index.js',
        find: 'vote: state.vote, commit: state.commit',
        replace: 'vote: null, commit: state.commit',
      },
    ],
  },
  {
    name: 'vote-in-known-term-not-written',
    title: 'a vote in a term that is known already is kept in memory only',
    rule: 'R1',
    test: 'test/unit/engines/raft/election.test.ts',
    edits: [
      {
        file: 'src/engines/raft/election.js',
        find: `            state.vote = message.from;
            state.persistence.markHardState();`,
        replace: '            state.vote = message.from;',
      },
    ],
  },
  {
    name: 'candidacy-before-own-vote',
    title: 'vote requests leave before the own vote is on disk',
    rule: 'R1',
    edits: [
      {
        file: 'src/engines/raft/send.js',
        find: '            return !message.preVote;',
        replace: '            return false;',
      },
    ],
  },
  {
    name: 'ack-before-sync',
    title: 'entries are acknowledged before they are on disk',
    rule: 'R1',
    edits: [
      {
        file: 'src/engines/raft/send.js',
        find: `        case 'appendResponse':
        case 'voteResponse':
            return true;`,
        replace: `        case 'appendResponse':
            return false;
        case 'voteResponse':
            return true;`,
      },
    ],
  },
  {
    name: 'copy-acknowledged-early',
    title: 'an answer that adds nothing to the log does not wait for earlier writes',
    rule: 'R9',
    edits: [
      {
        file: 'src/replica/loop/turns.js',
        find: 'if (records.length === 0 && this.#appendsInFlight === 0) {',
        replace: 'if (records.length === 0) {',
      },
    ],
  },
  {
    name: 'term-shown-before-sync',
    title: 'messages show a term that is not on disk',
    rule: 'R3',
    edits: [
      {
        file: 'src/engines/raft/send.js',
        find: '            return message.term > state.persistence.durableTerm;',
        replace: '            return false;',
      },
    ],
  },
  {
    name: 'leader-counts-unsynced',
    title: 'the leader counts its own copy before its disk has it',
    rule: 'R2',
    edits: [
      {
        file: 'src/engines/raft/commit.js',
        find: 'voter === state.self ? state.persistence.persistedIndex :',
        replace: 'voter === state.self ? state.log.lastIndex :',
      },
    ],
  },
  {
    name: 'late-completion-counts',
    title: 'a finished write counts for entries that were overwritten meanwhile',
    rule: 'R5',
    plan: directed(repeated(6, 'overwritten-in-sync'), { everyMs: 2000 }),
    edits: [
      {
        file: 'src/engines/log/persistence.js',
        find: `            if (batch.lastIndex > before)
                batch.lastIndex = before;`,
        replace: `            if (batch.lastIndex > before)
                continue;`,
      },
    ],
  },
  {
    name: 'checkpoint-ahead-of-log',
    title: 'a checkpoint does not wait for the log',
    rule: 'S7',
    plan: directed(['checkpoint-before-sync']),
    edits: [
      {
        file: 'src/replica/groups/common/checkpointer.js',
        find: 'await (appliesAhead ? this.append([]) : Promise.resolve());',
        replace: '',
      },
    ],
  },
  {
    name: 'sync-error-ignored',
    title: 'a failed sync counts as done',
    rule: 'F1',
    plan: directed(
      [1, 2, 3].map((count) => ['disk-error', { target: 'follower', fault: 'EIO', count }]),
      { everyMs: 400 },
    ),
    edits: [
      {
        file: 'src/storage/wal/segmented-log.js',
        find: `        if (error !== null)
            return this.#fail(error);`,
        replace: '',
      },
    ],
  },
  {
    name: 'directory-not-synced',
    title: 'the name of a new segment is not made durable',
    rule: 'W4',
    edits: [
      {
        file: 'src/storage/wal/segmented-log.js',
        find: '        await syncDir(this.#options.fs, this.#options.dir);',
        replace: '        await Promise.resolve();',
      },
    ],
  },
  {
    name: 'segment-not-synced',
    title: 'a full segment is left before it is synced',
    rule: 'W4',
    faults: ['power', 'crash'],
    by: ['sound-disk-refused'],
    edits: [
      {
        file: 'src/storage/wal/segmented-log.js',
        find: '        await this.#sync(old.file);',
        replace: '        await Promise.resolve();',
      },
    ],
  },
  {
    name: 'recovered-not-synced',
    title: 'what recovery read from the page cache counts as durable',
    rule: 'W8',
    plan: directed(['kill-then-power']),
    edits: [
      {
        file: 'src/storage/wal/open-segments.js',
        find: `    rewrite(file, last.provenBytes, last.endBytes);
    file.syncSync();`,
        replace: '',
      },
    ],
  },
  {
    name: 'recovered-not-rewritten',
    title: 'what a failed sync left in the page cache counts as durable after a restart',
    rule: 'F1',
    plan: directed(repeated(3, 'error-then-power'), { everyMs: 500 }),
    edits: [
      {
        file: 'src/storage/wal/open-segments.js',
        find: '    rewrite(file, last.provenBytes, last.endBytes);',
        replace: '',
      },
    ],
  },
  {
    name: 'damage-taken-for-torn',
    title: 'damage to synced records is cut like a torn tail',
    rule: 'W1',
    faults: ['rot', 'crash'],
    // The flip comes late, so that the last segment has most of the log's bytes.
    plan: directed(
      [
        ['reset', { target: 'all' }],
        ['rot', { target: 'follower', bits: 1, restartMs: 20, replace: false }],
      ],
      { knobs: { asServer: true }, client: { paddingBytes: 200 } },
    ),
    edits: [
      {
        file: 'src/storage/wal/replay.js',
        find: '        if (proof !== null) {',
        replace: '        if (proof === -1) {',
      },
    ],
  },
  {
    name: 'hard-state-not-repeated',
    title: 'a new segment does not repeat term and vote',
    rule: 'W5',
    test: 'test/unit/storage/wal/segmented-log.test.ts',
    edits: [
      {
        file: 'src/storage/wal/live-groups.js',
        find: `            group,
            hardState,
            memberships,
            base,`,
        replace: `            group,
            hardState: null,
            memberships,
            base,`,
      },
    ],
  },
  {
    name: 'segments-removed-early',
    title: 'segments are removed before the cut that allows it is on disk',
    rule: 'W4',
    test: 'test/unit/storage/wal/segmented-log.test.ts',
    edits: [
      {
        file: 'src/storage/wal/segmented-log.js',
        find: `        this.#enqueue({ records: [{ kind: 'cut', group, index, term }], sync: true, done });`,
        replace: `        done();
        this.#enqueue({ records: [{ kind: 'cut', group, index, term }], sync: true, done: () => undefined });`,
      },
    ],
  },
  // Of who operates it: nothing on the disk need show what it lacks.
  {
    name: 'lying-disk-kept',
    title: 'a disk that has lost power while it lied stays in its machine',
    rule: 'R1',
    plan: directed(['lie-in-quorum']),
    edits: [
      {
        file: 'src/lab/sim/runner/atlas.js',
        find: '            process.wipe();',
        replace: '',
      },
    ],
  },
];
