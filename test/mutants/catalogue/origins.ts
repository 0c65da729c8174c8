import type { Mutant } from '../mutant.js';

/** What goes wrong with the logs of origins: who may write to them, what their batches wait for, and where they are kept. */
export const ORIGIN_MUTANTS: readonly Mutant[] = [
  {
    name: 'shared-pool',
    title: 'all origins share one buffer: those that wait keep out what they wait for',
    rule: 'D2',
    engine: 'causal',
    test: 'test/unit/engines/leaderless/delivery.test.ts',
    edits: [
      {
        file: 'src/engines/leaderless/delivery.js',
        find: 'state.counters.overflows += buffer.add(batch);',
        replace:
          'let pooled = 0;\n' +
          '    for (const each of state.origins.values()) pooled += each.buffer.count;\n' +
          '    if (pooled >= state.options.limits.bufferedBatches) return void state.counters.overflows++;\n' +
          '    state.counters.overflows += buffer.add(batch);',
      },
    ],
  },
  {
    name: 'full-sync-without-dots',
    title: 'a full sync takes all that is absent here, also what was here and was deleted',
    rule: 'G5',
    engine: 'lww',
    test: 'test/unit/kv/dotted/lww.test.ts',
    edits: [
      {
        file: 'src/kv/dotted/join.js',
        find: 'return !covers(this.#target.vector, version.write);',
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'retired-early',
    title: 'an abandoned origin is retired although members lack some of it',
    rule: 'G1',
    engine: 'causal',
    test: 'test/unit/engines/leaderless/stability.test.ts',
    edits: [
      {
        file: 'src/engines/leaderless/stability.js',
        find: 'if (!isAtAllPeers)',
        replace: 'if (!isAtAllPeers && [...state.peers.values()].some(({ row }) => row === null))',
      },
    ],
  },
  {
    name: 'new-writer-writes-at-once',
    title: 'a new writer id writes before it has a digest of a member, at stable counters',
    rule: 'G1',
    engine: 'lww',
    test: 'test/unit/engines/leaderless/stability.test.ts',
    edits: [
      {
        file: 'src/engines/leaderless/start.js',
        find: '(state.start.fresh ? isInformed : allReported(state, false))',
        replace: '(state.start.fresh ? true : allReported(state, false))',
      },
    ],
  },
  {
    name: 'dependencies-against-wrong-base',
    title: 'a write names what has come since the last one was logged, and not what was not applied then',
    rule: 'D1',
    engine: 'causal',
    edits: [
      {
        file: 'src/engines/leaderless/writes.js',
        find: 'raise(state.stated, dot.origin, dot.seq);',
        replace: 'raise(state.stated, dot.origin, state.origins.get(dot.origin)?.log.accepted ?? dot.seq);',
      },
    ],
  },
  {
    name: 'answered-before-durable',
    title: 'a write is applied and answered while it is on its way to the disk',
    rule: 'R9',
    engine: 'lww',
    edits: [
      {
        file: 'src/replica/groups/leaderless/member.js',
        find: 'this.writes.onWritten(effects.written);',
        replace:
          'this.writes.onWritten(effects.written);\n' +
          '        for (const batch of effects.persist?.batches ?? []) if (batch.origin === this.#core.origin) this.#apply(batch);',
      },
    ],
  },
  {
    name: 'replayed-twice',
    title: 'a start applies again what the checkpoint holds',
    rule: 'G3',
    engine: 'lww',
    faults: ['crash', 'checkpoint'],
    edits: [
      {
        file: 'src/engines/leaderless/recovery.js',
        find: 'return batches.slice(applied - baseSeq);',
        replace: 'return batches;',
      },
      {
        file: 'src/replica/groups/leaderless/member.js',
        find: '        if (covers(this.#kv.vector, batch))\n            return;\n',
        replace: '',
      },
    ],
  },
];
