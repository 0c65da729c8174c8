import assert from 'node:assert/strict';
import t from 'tap';
import { Request } from '../../../src/api/resp/request.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { LightTransaction } from '../../../src/commands/light-transaction.js';
import { LIGHT, lightSpecOf } from '../../../src/commands/light.js';
import { CALLS } from '../../../src/commands/table.js';
import type { CallSpec } from '../../../src/commands/types.js';
import { BatchBuilder, callCommand } from '../../../src/kv/batch-builder.js';
import { BatchReader } from '../../../src/kv/batch-reader.js';
import { ChangeHistory } from '../../../src/kv/history.js';
import type { Calls } from '../../../src/kv/types.js';
import { digestPage } from '../../../src/state-machine/page-digest.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';
import { batchOf, bytes, fresh, textOf } from '../kv/support.js';

const LIMITS = { keyBytes: 100, valueBytes: 2000 };
/** M is a member or a value, and N a number. */
const ADDING = `set text N get; set text M nx px N; setnx text N; incr text; decr text; incrby text N; decrby text N;
  hset hash M M M N; hmset hash M M; hsetnx hash M M; hincrby hash M N; hsetex hash px N0 fields 2 M N M N;
  hsetex fields px N0 fields 3 M N M N M N; sadd set M M M; sadd numbers N N; zadd zset N M N M N M; zincrby zset N M;
  geoadd zset 1 1 M; lpush list M M; rpush list M; xadd stream * M M; hset hash M; zadd zset M M`.split(/;\s+/);
const REMOVING = `hdel hash M M M; hdel fields M M; srem set M M M; zrem zset M M M; zrem zset M; lpop list; rpop list;
  rpush short M; lpop short; rpop short; incr list; sadd zset M`.split(/;\s+/);

function drawCall(random: Prng, lines: readonly string[]) {
  const member = () => {
    const number = random.between(0, 300);
    return String(number).padEnd(number < 3 ? 1000 + 700 * number : number % 90, 'm');
  };
  const line = (lines[random.between(0, lines.length - 1)] ?? '').replaceAll('M', member);
  const [name = '', ...args] = line.replaceAll('N', () => String(random.between(1, 500))).split(' ');
  // A string replaces a collection, which releases its records.
  if (name === 'set' && random.float() < 0.01) args.splice(0, args.length, 'zset', 'v', 'px', '1');
  return { name, args: args.map(bytes), ...LIMITS };
}

/** A command that throws after all its writes. */
function failing(spec: CallSpec, error: Error): CallSpec {
  return {
    ...spec,
    run(tx, args) {
      spec.run(tx, args);
      throw error;
    },
  };
}

function digestsOf({ state }: CollectionState): unknown[] {
  const pages: unknown[] = [state.revision, state.size, state.expiredKeys, state.expiredFields, state.elements.nextId];
  for (let start: string | null = ''; start !== null;) {
    const page = digestPage(state, start);
    if (page === null) continue;
    pages.push(page);
    start = page.next;
  }
  return pages;
}

t.test('light calls have the replies, events and state of staged ones, also after a call has thrown', async (t) => {
  const names = new Set<string>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(2, 20); seed++) {
    const random = createPrng(seed);
    const [light, staged] = [new CollectionState(), new CollectionState()];
    const history = (light.state.history = new ChangeHistory(light.state.revision));
    history.keepsCauses = true;
    for (let entry = 0; entry < 400; entry++) {
      const level = entry < 100 ? 3 : SUPPORTED_LEVEL;
      for (const { state } of [light, staged]) state.begin(state.timeMs + 10);
      const tx = new LightTransaction(light.state, level);
      for (let left = random.between(1, 20); left > 0; left--) {
        const call = drawCall(random, random.float() < entry / 400 ? REMOVING : ADDING);
        const where = `seed ${seed}, entry ${entry}, ${call.name}`;
        const spec = lightSpecOf(call) ?? assert.fail(where);
        names.add(call.name);
        if (random.float() < 0.3) tx.apply(failing(spec, new TypeError('a bug')), call);
        const calls = { ...LIMITS, list: [call], level };
        const expected = stageCalls(staged.state, calls, { wantsReplies: true, keepsEvents: true });
        assert.deepEqual([tx.apply(spec, call)], expected.replies, where);
        if (!expected.tx.hasChanges) continue;
        staged.state.commit(expected.tx);
        assert.deepEqual(history.causeOf(staged.state.revision), { events: expected.tx.events }, where);
      }
      for (const { state } of [light, staged]) state.end();
      if (random.float() < 0.05) light.checkpoint();
      if (entry % 20 === 19) assert.deepEqual(digestsOf(light), digestsOf(staged), `seed ${seed}, entry ${entry}`);
    }
  }
  const marked = [...CALLS.values()].filter(({ isLight }) => isLight !== undefined);
  t.strictSame(names, new Set(marked.map(({ name }) => name)), 'every light command has run');
  t.strictSame(new Set(marked.map(({ keys }) => keys.join())), new Set(['1,1,1']), 'and has its only key first');
});

t.test('a bug ends a light call with an error, and a local exception passes; neither leaves a write', async (t) => {
  const stored = new CollectionState();
  const call = { name: 'hset', args: ['hash', 'field', 'v'.repeat(5000)].map(bytes), keyBytes: 9, valueBytes: 9000 };
  const spec = lightSpecOf(call) ?? assert.fail();
  const tx = new LightTransaction(stored.state, SUPPORTED_LEVEL);
  t.matchStrict(tx.apply(failing(spec, new TypeError('a bug')), call), { error: /^ERR A bug in Kvorum .*: a bug$/ });
  t.throws(() => tx.apply(failing(spec, new Error('no memory')), call), /no memory/);
  t.strictSame([stored.state.revision, stored.storedElements(), stored.state.elements.isUsed], [0, 0, false]);
});

t.test('a light call from a socket has the bytes of the general encoder, and is read back', async (t) => {
  const random = createPrng(FIRST_SEED);
  for (let count = 0; count < 200; count++) {
    const call = drawCall(random, ADDING);
    const words = new Request();
    words.setInline([bytes(call.name.toUpperCase()), ...call.args]);
    const [direct, general] = [new BatchBuilder(true), new BatchBuilder(true)];
    direct.addCall({ name: call.name, words, level: 3, limits: LIMITS });
    general.addCommand({
      operations: [],
      calls: { ...(callCommand(call.name, words, LIMITS).calls as Calls), level: 3 },
    });
    const payload = direct.take();
    assert.deepEqual(payload, general.take());
    const reader = new BatchReader(payload);
    reader.next();
    assert.deepEqual(reader.soleCall(LIGHT.argumentsMax), call);
  }
  const call = { name: 'incr', args: [bytes('key')] };
  const calls = { ...LIMITS, list: [call], level: 3 };
  const reader = new BatchReader(
    batchOf(
      { operations: [], calls: { ...calls, isEffects: true, isForwarded: true, isPartition: true } },
      { operations: [], calls: { ...calls, list: [call, call] } },
      { operations: [], calls, guards: [{ key: 'key', condition: { kind: 'absent' } }] },
    ),
  );
  const matches: boolean[] = [];
  while (reader.next() !== 'end') matches.push(reader.soleCall(1) !== null);
  t.strictSame(matches, [true, false, false], 'a transaction or a guard needs the general decoder');
});

t.test('a group that a split has closed applies no light call', async (t) => {
  const machine = fresh();
  const increment = { operations: [], calls: { ...LIMITS, list: [{ name: 'incr', args: [bytes('key')] }], level: 3 } };
  machine.applyBatch(batchOf(increment, { operations: [{ op: 'delete', key: 'none' }], closes: 1 }, increment), null);
  t.equal(textOf(machine.reader.get('key')), '1');
});

t.test('the short headers of one entry share a block, and keep their bytes', async (t) => {
  const [together, apart] = [new CollectionState(), new CollectionState()];
  for (let round = 0; round < 2; round++) {
    for (let key = 0; key < 40; key++) {
      const args = [`hash${key}`, `field${round}`, 'v'.repeat(key === 0 ? 1500 : key)].map(bytes);
      const call = { name: 'hset', args, ...LIMITS };
      for (const { state } of [together, apart])
        new LightTransaction(state, SUPPORTED_LEVEL).apply(lightSpecOf(call) ?? assert.fail(), call);
      apart.state.end();
    }
    together.state.end();
    t.strictSame(digestsOf(together), digestsOf(apart));
  }
  const [long, one, other] = [0, 1, 2].map((key) => together.state.find(`hash${key}`)?.source);
  t.ok(one === other && one !== long);
  t.equal(together.state.valueBytes - apart.state.valueBytes, one?.length, 'the overwritten block no longer counts');
});
