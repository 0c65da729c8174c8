/** What feature level 4 changes, where the comparison with redis-server cannot show it: times, and the earlier levels. */
import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { Revision } from '../../../src/base/brand.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { DEFAULT_LIMITS } from '../../../src/commands/budget.js';
import { ChunkBuilder, elementsOf, type Element } from '../../../src/kv/collections/chunk.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { DEFAULT_CALLER } from '../../../src/kv/script-caller.js';
import { KvState } from '../../../src/kv/state.js';
import type { CallRequest } from '../../../src/kv/types.js';
import type { Reply } from '../../../src/lua/reply.js';
import { sha1 } from '../../../src/lua/redis-helpers.js';
import { loadCall, readChunkCall, readChunkOf } from '../../../src/commands/chunks.js';
import { BatchBuilder, KvStateMachine } from '../../../src/state-machine/index.js';
import { encodeReply } from '../../fixtures/call-state.js';
import { EXPIRING_SAMPLES, sealed } from '../../fixtures/dump-payloads.js';
import { MapBase } from '../kv/support.js';

const LIMITS = { keyBytes: 1024, valueBytes: 1024 * 1024 };

/** The scalars of a reply, separated by spaces. */
function textOf(reply: Reply): string {
  return encodeReply(reply)
    .split('\r\n')
    .filter((line) => !/^([*$]\d+)?$/.test(line))
    .join(' ');
}

/** A state machine whose entries have the time and the level that the test sets. */
class Group {
  nowMs = 1000;
  level = 4;
  readonly #machine = KvStateMachine.open(new MapBase(), null);

  run(call: CallRequest): Reply {
    const builder = new BatchBuilder(true);
    builder.addCommand({ operations: [], calls: { ...LIMITS, level: this.level, list: [call] } });
    let reply: Reply = null;
    this.#machine.applyBatch(withTime(builder.take(true), this.nowMs), {
      onPut: () => undefined,
      onResult: (_position, { replies }) => void (reply = replies?.[0] ?? null),
    });
    return reply;
  }

  /** Runs commands that semicolons separate, and returns the last reply. */
  ask(lines: string, ...more: readonly Uint8Array[]): string {
    const replies = lines.split('; ').map((line) => {
      const [name = '', ...args] = line.split(' ');
      return this.run({ name: name.toLowerCase(), args: [...args.map(latin1ToBytes), ...more] });
    });
    return textOf(replies.at(-1) ?? null);
  }

  /** Copies a small collection as MOVE and a restore do. */
  copy(from: string, to: string): void {
    const chunk = readChunkOf(this.run(readChunkCall(from, null)));
    if (chunk === null) throw new Error('no chunk');
    this.run(loadCall({ key: to, staging: 'staging', id: 1, replaces: true }, { ...chunk, index: 0 }));
  }
}

t.test('a consumer is seen by each call, and active only when it gets a pending entry', async (t) => {
  const group = new Group();
  group.level = 3;
  group.ask(
    'XADD s 1 f v; XGROUP CREATE s g 0; XREADGROUP GROUP g old STREAMS s >; XREADGROUP GROUP g none STREAMS s >',
  );
  group.level = 4;
  group.nowMs = 1200;
  t.equal(group.ask('XINFO CONSUMERS s g'), 'name old pending :1 idle :200 inactive :200', 'a consumer of level 3');
  group.ask('XREADGROUP GROUP g old STREAMS s >; XAUTOCLAIM s g new 9999 0');
  group.nowMs = 1230;
  const consumers = 'name new pending :0 idle :30 inactive :-1 name old pending :1 idle :30 inactive :230';
  t.equal(group.ask('XINFO CONSUMERS s g'), consumers);
  group.copy('s', 'copy');
  t.equal(group.ask('XINFO CONSUMERS copy g'), consumers, 'chunks carry both times');
  t.matchStrict(group.ask('XCLAIM s g new 0 1; XINFO CONSUMERS s g'), /^name new pending :1 idle :0 inactive :0 /);
});

t.test('a chunk has the active time as a repetition of the consumer, which earlier releases read', async (t) => {
  const [name, long] = [Uint8Array.of(0x61), new Uint8Array(100_000)];
  const element: Element = { kind: 'consumer', group: name, consumer: name, seenMs: 5, activeMs: 3 };
  const builder = new ChunkBuilder();
  builder.add(element);
  const elements = builder.take();
  t.strictSame([...elements], [3, 1, 0x61, 1, 0x61, 3, 3, 1, 0x61, 1, 0x61, 5]);
  t.strictSame(elementsOf({ type: 'stream', elements }), [element]);
  let count = 0;
  builder.add({ kind: 'consumer', group: name, consumer: long, seenMs: 5 });
  while (builder.add(element)) count++;
  t.strictSame([count, elementsOf({ type: 'stream', elements: builder.take() }).length], [511, 512]);
  t.ok(builder.add({ ...element, group: long, consumer: long }), 'an empty chunk takes any element');
  t.equal(elementsOf({ type: 'stream', elements: builder.take() }).length, 1);
});

t.test('a small set keeps its order in a copy, and loses no member when it outgrows the order', async (t) => {
  const group = new Group();
  const members = Array.from({ length: 300 }, (_, at) => `m${at}`);
  group.ask(`SADD s ${members.slice(0, 100).join(' ')}; SREM s m0 m17 m50`);
  const kept = members.filter((member) => !['m0', 'm17', 'm50'].includes(member));
  group.copy('s', 'copy');
  t.equal(group.ask('SMEMBERS copy'), kept.slice(0, 97).join(' '));
  group.ask(`SADD s ${members.slice(100).join(' ')}`);
  t.equal(group.ask(`SREM s ${kept.filter((_, at) => at % 2 === 0).join(' ')}`), ':149');
  t.strictSame(group.ask('SMEMBERS s').split(' ').sort(), kept.filter((_, at) => at % 2 === 1).sort());
});

t.test('RESTORE tells the hashes of Valkey and Redis apart under the footer of RedisShake', async (t) => {
  const group = new Group();
  for (const [name, { body }] of Object.entries(EXPIRING_SAMPLES)) {
    group.ask('DEL h');
    t.equal(group.ask('RESTORE h 0', sealed(body, 6)), '+OK', name);
    t.equal(group.ask('HPEXPIRETIME h FIELDS 2 a b'), ':4102444800000 :-1', name);
  }
});

t.test('scripts behave as in Redis 7.4', async (t) => {
  const evaluate = (text: string): string => {
    const source = latin1ToBytes(text);
    const call = {
      name: 'eval',
      args: [source, latin1ToBytes('0')],
      script: { sha: sha1(source), caller: DEFAULT_CALLER },
    };
    const state = new KvState(new MapBase(), { revision: 0 as Revision, size: 0, timeMs: 1000 });
    const options = { wantsReplies: true, limits: DEFAULT_LIMITS };
    return textOf(stageCalls(state, { ...LIMITS, level: 8, list: [call] }, options).replies[0] ?? null);
  };
  const scripts: readonly (readonly [source: string, reply: string])[] = [
    ["return redis.call('echo', 0.1)", '0.1'],
    ["redis.call('zadd', 'z', '0.1', 'm') return redis.call('zscore', 'z', 'm')", '0.1'],
    ['return type(os.clock())', 'number'],
    ["return redis.call('blpop', 'l', 0)", '$-1'],
    ["return redis.call('xread', 'block', 0, 'streams', 's', '$')", '$-1'],
    ["return redis.call('wait', 1, 0)", ':0'],
  ];
  for (const [source, reply] of scripts) t.equal(evaluate(source), reply, source);
});
