import { directed, LEADERLESS, QUORUM_READERS } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** Faults of groups without a leader: in the core that lww and causal share, and in the member that drives it. */
export const LEADERLESS_MUTANTS: readonly Mutant[] = [
  {
    name: 'tombstones-naive',
    title: 'a tombstone goes when every member has it, whatever may still come',
    rule: 'G6',
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/stability.js',
        find: 'least = Math.min(least, row(here));',
        replace:
          'least = Math.min(least, here.log.durable > 0 ? Math.max(row(here), state.clock.durable) : row(here));',
      },
    ],
  },
  {
    name: 'tombstones-by-timer',
    title: 'tombstones go after a while',
    rule: 'G6',
    engine: 'lww',
    edits: [
      {
        file: 'src/replica/groups/leaderless/collection.js',
        find: 'this.#counter ?? kv.collectedTo;',
        replace: 'Math.max(this.#counter ?? kv.collectedTo, kv.counter - 4);',
      },
    ],
  },
  {
    name: 'stable-from-volatile-clock',
    title: 'the announced watermark comes from the clock in memory, not from the disk',
    rule: 'G6',
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/digest.js',
        find: 'const counter = state.clock.durable;',
        replace: 'const counter = state.clock.value;',
      },
    ],
  },
  {
    name: 'clock-lost-at-restart',
    title: 'the clock begins at zero when the process starts',
    rule: 'G2',
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/recovery.js',
        find: '        state.clock.markDurable(lastCounter(batch));\n',
        replace: '',
      },
    ],
  },
  {
    name: 'clock-absorbed-unchecked',
    title: 'the clock of a member is taken in, whatever it says',
    rule: 'G2',
    plan: directed([['hostile', { what: 'digest', power: 44, target: 'all' }]], LEADERLESS),
    edits: [
      {
        file: 'src/engines/leaderless/clock.js',
        find: 'if (budget.spent + ahead > this.#jump)',
        replace: 'if (budget.spent + ahead > this.#ceiling)',
      },
    ],
  },
  {
    name: 'gaps-skipped',
    title: 'batches are accepted although earlier ones of their origin are missing',
    rule: 'G3',
    by: ['uncaught-error'], // The origin log's assertion fails before any checker sees the gap.
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/delivery.js',
        find: 'const batch = buffer.get(log.accepted + 1);',
        replace: 'const batch = buffer.get(log.accepted + 1) ?? buffer.get(buffer.highest);',
      },
    ],
  },
  {
    name: 'push-before-durable',
    title: 'own batches are sent before they are on disk',
    rule: 'G1',
    engine: 'causal',
    edits: [
      {
        file: 'src/engines/leaderless/deltas.js',
        find: 'stream(state, peer, log, log.durable);',
        replace: 'stream(state, peer, log, log.accepted);',
      },
      {
        file: 'src/engines/leaderless/deltas.js',
        find: 'if (cursor.next > cursor.log.durable)',
        replace: 'if (cursor.next > cursor.log.accepted)',
      },
      {
        file: 'src/engines/leaderless/deltas.js',
        find: 'return peer.reach(state.origin) < positionOf(state.vector, state.origin) &&',
        replace: 'return peer.reach(state.origin) < (state.origins.get(state.origin)?.log.accepted ?? 0) &&',
      },
    ],
  },
  {
    name: 'batches-acknowledged-early',
    title: 'batches of others are acknowledged before they are on disk',
    rule: 'R9',
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/deltas.js',
        find: 'const seq = here?.log.durable ?? 0;',
        replace: 'const seq = here?.log.accepted ?? 0;',
      },
    ],
  },
  {
    name: 'delivery-without-dependencies',
    title: 'batches do not wait for what they depend on',
    rule: 'D1',
    engine: 'causal',
    edits: [
      {
        file: 'src/engines/causal/index.js',
        find: 'if (position(dot.origin) < dot.seq)',
        replace: 'if (position(dot.origin) < 0)',
      },
    ],
  },
  {
    name: 'dependencies-incomplete',
    title: 'what depends on several origins names one of them only',
    rule: 'D1',
    engine: 'causal',
    edits: [
      {
        file: 'src/engines/leaderless/writes.js',
        find: '.filter((dot) => dot.origin !== origin);',
        replace: '.filter((dot) => dot.origin !== origin).slice(0, 1);',
      },
    ],
  },
  {
    name: 'delta-newest-first',
    title: 'a delta brings the newest batches when not all fit',
    rule: 'G4',
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/deltas.js',
        find: 'load.batches.push(wireOf(batch));',
        replace: 'load.batches.unshift(wireOf(batch));',
      },
    ],
  },
  {
    name: 'full-sync-vector-lost',
    title: 'a full sync brings items, and not the vector that they stand for',
    rule: 'G5',
    engine: 'causal',
    edits: [
      {
        file: 'src/engines/leaderless/full-sync.js',
        find: '            state.vector.set(origin, log.durable);\n',
        replace: '            continue;\n',
      },
    ],
  },
  {
    name: 'writer-id-kept-after-rollback',
    title: 'a data directory that was rolled back keeps its old writer id',
    rule: 'G1',
    plan: directed([['roll-back', { target: 'any', ageMs: 400, loss: 'nothing', restartMs: 20 }]], LEADERLESS),
    edits: [
      {
        file: 'src/engines/leaderless/writer-id.js',
        find: 'if (seq > log.durable)\n        return renew(state, `others have ${seq} batches of ${origin}, we ${log.durable}`, []);',
        replace: 'if (seq > log.durable)\n        return;',
      },
    ],
  },
  {
    name: 'session-ignored',
    title: 'a session is served whether or not what it has seen is here',
    rule: 'D4',
    engine: 'causal',
    edits: [
      {
        file: 'src/replica/groups/leaderless/sessions.js',
        find: 'const missing = unmet([...seen, ...context], this.#options.vector());',
        replace: 'const missing = unmet([...seen, ...context], this.#options.vector()).slice(0, 0);',
      },
    ],
  },
  {
    name: 'whole-vector-returned',
    title: 'a session that lacks nothing is refused because of something else that is missing',
    rule: 'D3',
    engine: 'causal',
    edits: [
      {
        file: 'src/replica/groups/leaderless/sessions.js',
        find: "if (end.result === 'covered' ||",
        replace: "if ((end.result === 'covered' && dots.length < 2) ||",
      },
    ],
  },
  {
    name: 'self-counts-twice',
    title: 'a level counts the replica that was asked twice',
    rule: 'G9',
    engine: 'lww',
    edits: [
      {
        file: 'src/engines/leaderless/replication-waits.js',
        find: 'let covered = 0;',
        replace: 'let covered = members.length > 1 && members.includes(state.self) ? 1 : 0;',
      },
    ],
  },
  {
    name: 'read-not-repaired',
    title: 'a read at a quorum shows the newest version without making sure that a quorum has it',
    rule: 'G9',
    engine: 'lww',
    plan: directed([], { ...QUORUM_READERS, safetyMs: 1000 }),
    edits: [
      {
        file: 'src/replica/groups/leaderless/quorum-reads.js',
        find: 'if (dots.length === 0)',
        replace: 'if (dots.every((dot) => covers(this.#options.vector(), dot)))',
      },
    ],
  },
  {
    name: 'loser-not-counted',
    title: 'a write that loses does not advance the vector',
    rule: 'G9',
    engine: 'lww',
    edits: [
      {
        file: 'src/kv/dotted/machine.js',
        find: '        this.#vector.set(origin, seq);\n        this.#boots.set(origin, boot);\n        this.#counter',
        replace:
          '        if (counter > this.#counter || seq === 1) this.#vector.set(origin, seq);\n        this.#boots.set(origin, boot);\n        this.#counter',
      },
    ],
  },
  {
    name: 'older-write-wins',
    title: 'the write that comes last wins, whatever its time',
    rule: 'G9',
    engine: 'lww',
    edits: [
      {
        file: 'src/kv/dotted/merge.js',
        find: 'const order = version.counter - before.counter || compareVersions(version, before);',
        replace: 'const order = 1;',
      },
    ],
  },
  {
    name: 'cut-beyond-checkpoint',
    title: 'logs are cut up to what is applied, not up to what the checkpoint holds',
    rule: 'G3',
    engine: 'lww',
    edits: [
      {
        file: 'src/replica/groups/common/log-retention.js',
        find: 'for (const { log, index, term } of cut.values())',
        replace: 'for (const { log, index, term } of this.#options.positions().values())',
      },
    ],
  },
  {
    name: 'siblings-dropped',
    title: 'a write without a context replaces what is there',
    rule: 'G10',
    engine: 'causal',
    edits: [
      {
        file: 'src/kv/dotted/merge.js',
        find: 'const isBlindDelete = given === undefined && version.source === DELETED;',
        replace: 'const isBlindDelete = given === undefined;',
      },
    ],
  },
  {
    name: 'quiescent-never-wakes',
    title: 'a quiescent member stays so when messages arrive',
    rule: 'G11',
    engine: 'lww',
    idle: true,
    edits: [
      {
        file: 'src/engines/leaderless/index.js',
        find: `if (event.type !== 'tick' && event.type !== 'idleTicks')`,
        replace: `if (event.type !== 'tick' && event.type !== 'idleTicks' && event.type !== 'message')`,
      },
    ],
  },
  {
    name: 'quiescent-unacknowledged',
    title: 'a member quiesces before its peers have acknowledged its last digest',
    rule: 'G11',
    engine: 'lww',
    test: 'test/unit/engines/leaderless/quiescence.test.ts',
    edits: [
      {
        file: 'src/engines/leaderless/quiescence.js',
        find: 'peer.answered < reported.round || ',
        replace: '',
      },
    ],
  },
];
