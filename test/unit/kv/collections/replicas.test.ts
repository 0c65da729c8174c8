/**
 * Collections are equal on all replicas, byte for byte, wherever their records lie. Seeded requests of all types run on
 * the leader's projection and on a state with checkpoints at random times. A third state replays only their writes.
 */
import { deepStrictEqual } from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { valueOf } from '../../../../src/commands/arguments.js';
import { Budget } from '../../../../src/commands/budget.js';
import { callNamed, COMMANDS_LEVEL, runCall } from '../../../../src/commands/table.js';
import { StagedTransaction, type KeysBelow } from '../../../../src/commands/transaction.js';
import { ID_BYTES, prefixOf } from '../../../../src/kv/collections/elements.js';
import { collectionId, PACKED } from '../../../../src/kv/collections/header.js';
import { PREFIX, PREFIX_END, type FrozenRecords } from '../../../../src/kv/records.js';
import { Projection } from '../../../../src/replica/groups/execution/projection.js';
import { encodeReply } from '../../../fixtures/call-state.js';
import { CollectionState } from '../../../fixtures/collection-state.js';
import { Draw, type Words } from '../../../fixtures/compare-types.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';

const TYPES = ['hash', 'list', 'set', 'zset', 'stream'];
const KEYS = TYPES.flatMap((type) => [type, `${type}2`]);

const key = (d: Draw, type: string): string => d.one(type, type, `${type}2`);
const number = (d: Draw): string => String(d.prng.between(-3, 30));
const text = (d: Draw): string => 'e'.repeat(d.one(0, 0, 60, 300, d.one(300, 5000))) + d.prng.between(0, 20);
const texts = (d: Draw, width = 1): Words => d.times(1, 12, () => d.times(width, width, () => text(d)));

const SHAPES: readonly ((d: Draw) => Words)[] = [
  (d) => ['hset', key(d, 'hash'), ...texts(d, 2)],
  (d) => d.one(['hdel', key(d, 'hash'), ...texts(d)], ['hgetall', key(d, 'hash')], ['hscan', key(d, 'hash'), '0']),
  (d) => [d.one('lpush', 'rpush'), key(d, 'list'), ...texts(d)],
  (d) => d.one(['lpop', key(d, 'list'), number(d)], ['lrem', key(d, 'list'), '0', text(d)]),
  (d) => d.one(['lmove', 'list', key(d, 'list'), 'left', 'right'], ['sort', 'set', 'alpha', 'store', 'list2']),
  (d) => ['sadd', key(d, 'set'), ...texts(d)],
  (d) => d.one(['spop', key(d, 'set'), number(d)], [d.one('sunionstore', 'sdiffstore'), key(d, 'set'), 'set', 'set2']),
  (d) => ['zadd', key(d, 'zset'), ...d.times(1, 12, () => [number(d), text(d)])],
  (d) => d.one(['zpopmin', key(d, 'zset'), number(d)], ['zremrangebyrank', key(d, 'zset'), number(d), number(d)]),
  (d) => d.one(['zunionstore', key(d, 'zset'), '2', 'zset', 'set'], ['zscan', key(d, 'zset'), '0']),
  (d) => ['xadd', key(d, 'stream'), ...d.maybe('maxlen', number(d)), '*', ...texts(d, 2)],
  (d) =>
    d.one(
      ['xgroup', d.one('create', 'create', 'destroy'), key(d, 'stream'), 'g', ...d.maybe('0')],
      ['xreadgroup', 'group', 'g', text(d), 'streams', key(d, 'stream'), '>'],
      ['xautoclaim', key(d, 'stream'), 'g', 'c', '5', '0'],
    ),
  (d) => {
    const type = d.one(...TYPES);
    const [from, to] = [key(d, type), key(d, type)];
    const rare = d.one(['flushdb'], ['set', from, 'text'], ['rename', from, d.key()], ['del', from], ['dump', from]);
    return d.one(['rename', from, to], ['copy', from, to, 'replace'], ['pexpire', from, number(d)], rare);
  },
];

/** The calls of one script. One that fails is rolled back. */
interface Part {
  readonly calls: readonly Words[];
  readonly fails: boolean;
}

function drawRequest(d: Draw): readonly Part[] {
  return Array.from({ length: d.prng.between(1, 3) }, () => ({
    calls: Array.from({ length: d.prng.between(1, 4) }, () => d.one(...SHAPES)(d)),
    fails: d.prng.between(0, 4) === 0,
  }));
}

interface Staged {
  readonly tx: StagedTransaction;
  readonly replies: readonly string[];
  /** The calls that have written and were not rolled back. */
  readonly effects: readonly Words[];
}

function stage(below: KeysBelow, parts: readonly Part[]): Staged {
  const tx = new StagedTransaction(below, { level: COMMANDS_LEVEL, valueBytes: 10_000, budget: new Budget() });
  const replies: string[] = [];
  const effects: Words[] = [];
  for (const { calls, fails } of parts) {
    tx.save(true);
    for (const words of calls) {
      const { writeCount } = tx;
      const [name = '', ...args] = words;
      const bytes = args.map((word) => Buffer.from(word));
      replies.push(encodeReply(runCall(tx, callNamed(name), bytes)));
      if (!fails && tx.writeCount > writeCount) effects.push(words);
    }
    if (fails) tx.rollBack();
  }
  return { tx, replies, effects };
}

function apply({ state }: CollectionState, timeMs: number, parts: readonly Part[]): Staged {
  state.begin(timeMs);
  const staged = stage(state, parts);
  if (staged.tx.hasChanges) state.commit(staged.tx);
  if (timeMs % 3 === 0) state.removeExpired(1);
  return staged;
}

/** Takes the next step of a checkpoint at random. Returns the records that are frozen afterwards. */
function disturb(prng: Prng, replica: CollectionState, frozen: FrozenRecords | null): FrozenRecords | null {
  if (prng.between(0, 3) > 0) return frozen;
  const isRare = prng.between(0, 3) === 0;
  if (frozen === null && !isRare) return replica.state.freeze();
  if (frozen === null) replica.restart();
  else if (isRare) replica.state.abandonFreeze();
  else {
    replica.base.flush(frozen);
    replica.state.thaw();
  }
  return null;
}

/** The keys and records of a state after a checkpoint. Asserts that exactly the named ids have records. */
function storedIn(replica: CollectionState): unknown {
  replica.restart();
  const items = KEYS.map((name) => replica.state.findAt(name, 0));
  const records = [...replica.base.range(PREFIX.element + prefixOf(1), PREFIX_END.element)];
  const ids = new Set(records.map(([name]) => name.slice(1, 1 + ID_BYTES)));
  deepStrictEqual(ids, new Set(items.map(collectionId).flatMap((id) => (id === PACKED ? [] : prefixOf(id)))));
  return { items: items.map((item) => [item?.type, item?.expiresAtMs, Buffer.from(valueOf(item))]), records };
}

/** Returns the number of ids that the run has used. */
function runSeed(seed: number): number {
  const d = new Draw(createPrng(seed), KEYS);
  const [leader, follower] = [new CollectionState(), new CollectionState()];
  const projection = new Projection(leader.state, () => undefined);
  const unapplied: { readonly index: number; readonly timeMs: number; readonly effects: readonly Words[] }[] = [];
  const applyOldest = (count: number): void => {
    for (const { effects, index, timeMs } of unapplied.splice(0, count)) {
      apply(leader, timeMs, [{ calls: effects, fails: false }]);
      projection.dropUpTo(index);
    }
  };
  let frozen: FrozenRecords | null = null;
  let { timeMs } = leader.state;
  for (let index = 1; index <= 120; index++) {
    timeMs += d.prng.between(0, 5);
    const parts = drawRequest(d);
    projection.begin(timeMs);
    const { effects, replies, tx } = stage(projection, parts);
    projection.commit(tx);
    projection.end(index);
    unapplied.push({ index, timeMs, effects });
    const applied = apply(follower, timeMs, parts);
    const where = `seed ${seed}, entry ${index}`;
    deepStrictEqual([applied.replies, applied.tx.budget.spent], [replies, tx.budget.spent], where);
    frozen = disturb(d.prng, follower, frozen);
    applyOldest(d.one(0, 0, 1, 4));
  }
  applyOldest(unapplied.length);
  if (frozen !== null) follower.state.abandonFreeze();
  deepStrictEqual(storedIn(follower), storedIn(leader), `seed ${seed}`);
  return leader.state.elements.nextId;
}

t.test('replies, charges and records do not depend on projections, checkpoints or undone calls', async (t) => {
  t.ok(runSeed(1) > 10, 'a fixed seed unpacks collections');
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(0, 8); seed++) runSeed(seed);
});
