import t from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { compressBatch, sameCommands } from '../../../src/kv/compressed-batch.js';
import { hasHints } from '../../../src/kv/lookup-hints.js';
import type { Command, FrozenState } from '../../../src/state-machine/index.js';
import { decodeBatch, KvStateMachine, validateBatch } from '../../../src/state-machine/index.js';
import { applyAll, batchOf, bytes, MapBase, put } from './support.js';

const set = (key: string, value = 'v'): Command => ({ operations: [put(key, value)] });
const expiring = (key: string, ttlMs: number): Command => ({
  operations: [{ op: 'put', key, value: bytes('v'), ttlMs }],
});
const call = (name: string, ...args: string[]): Command => ({
  operations: [],
  calls: { list: [{ name, args: args.map(bytes) }], keyBytes: 100, valueBytes: 100_000, level: 3 },
});

class Member {
  readonly base = new MapBase();
  kv = KvStateMachine.open(this.base, null);
  reads = 0;
  #frozen: FrozenState | null = null;

  constructor(level = 3) {
    const get = this.base.get.bind(this.base);
    this.base.get = (key) => {
      this.reads++;
      return get(key);
    };
    this.kv.applyBatch(batchOf({ operations: [], level }), null);
  }

  /** Begins a checkpoint, or ends the one that has begun. */
  advanceCheckpoint(fails = false): void {
    const frozen = this.#frozen;
    this.#frozen = frozen === null ? this.kv.freeze() : null;
    if (frozen === null) return;
    if (fails) return this.kv.abandonFreeze();
    this.base.flush(frozen);
    this.kv.thaw();
  }

  /** Writes a checkpoint, and opens it as a restart or a snapshot does. */
  reopen(): void {
    if (this.#frozen !== null) this.advanceCheckpoint();
    const frozen = this.kv.freeze();
    this.base.flush(frozen);
    this.kv = KvStateMachine.open(this.base, frozen.meta);
  }
}

/** A member with stored keys, whose last put has missed the memtable. */
function flushed(level?: number): Member {
  const member = new Member(level);
  member.kv.applyBatch(withTime(batchOf(set('a'), set('a'), set('b'), expiring('c', 500)), 1000), null);
  member.reopen();
  member.kv.applyBatch(batchOf(set('miss')), null);
  member.reads = 0;
  return member;
}

for (const isReplay of [false, true]) {
  t.test(`with hints, puts read no checkpoint${isReplay ? ', and a replay defers no lookup' : ''}`, async (t) => {
    const [leader, follower, plain] = [flushed(), flushed(), flushed()];
    const batch = withTime(batchOf(set('a'), set('new'), set('a'), expiring('b', 9), set('c')), 1100);
    const hinted = leader.kv.withHints(batch);
    leader.reads = 0;
    if (isReplay) follower.kv.defer();
    follower.kv.applyBatch(hinted, null);
    t.same(applyAll(leader.kv, hinted), applyAll(plain.kv, batch));
    t.same([leader.reads, follower.reads, plain.reads], [0, 0, 4]);
    t.ok(follower.kv.isSettled);
    t.match(follower.kv.reader.get('a'), { createRevision: 1, version: 4 });
    t.equal(follower.kv.digest(), plain.kv.digest());
  });
}

t.test('a batch with hints is the same batch to its proposer, and no leader takes it from a peer', async (t) => {
  const batch = batchOf(set('a'), call('incr', 'n'));
  const hinted = flushed().kv.withHints(batch);
  for (const entry of [hinted, withTime(hinted, 5), flushed().kv.withHints(withTime(batch, 5))]) {
    t.ok(hasHints(entry) && sameCommands(entry, batch));
    t.notOk(sameCommands(entry, batchOf(set('b'), call('incr', 'n'))));
    t.same(decodeBatch(entry), decodeBatch(batch));
    t.notOk(validateBatch(entry));
  }
  t.notOk(validateBatch(compressBatch(flushed().kv.withHints(batchOf(set('a', 'x'.repeat(9000))))) as Uint8Array));
});

t.test('a leader adds no hints where they would not pay, or are not understood', async (t) => {
  const batch = batchOf(set('a'));
  const adds = ({ kv }: Member, payload = batch): boolean => hasHints(kv.withHints(payload));
  t.notOk(adds(flushed(2)), 'below feature level 3');
  t.notOk(adds(flushed(), compressBatch(batchOf(set('a', 'x'.repeat(9000)))) as Uint8Array), 'to a compressed batch');
  t.notOk(adds(flushed(), batchOf(set('a', 'x'.repeat(2 ** 20)))), 'to a very large one');

  const small = new Member();
  small.kv.applyBatch(batch, null);
  t.notOk(adds(small), 'without a checkpoint');

  const hot = flushed();
  t.ok(adds(hot));
  hot.kv.applyBatch(batchOf(...Array.from({ length: 64 }, () => set('miss'))), null);
  t.notOk(adds(hot), 'while puts find their keys in memory');

  const damaged = flushed();
  damaged.base.get = () => {
    throw new KvorumError('checkpoint_corrupt');
  };
  t.notOk(adds(damaged), 'if a lookup meets damage');
});

function maintain(members: readonly Member[], prng: Prng): void {
  const choice = prng.between(0, 11);
  if (choice === 0) for (const member of members) member.reopen();
  else if (choice < 6) for (const member of members) member.advanceCheckpoint(choice === 1);
}

function hexOf([key, record]: readonly [string, Uint8Array]): string {
  return `${key} ${Buffer.from(record).toString('hex')}`;
}

function anyCommand(prng: Prng): Command {
  const key = `k${prng.between(0, 11)}`;
  const choice = prng.between(0, 39);
  if (choice === 0) return call('flushdb');
  if (choice < 4) return call('del', key);
  if (choice < 6) return call('hset', key, 'field', 'x'.repeat(prng.between(0, 1) * 20_000));
  if (choice < 8) return call('pexpire', key, String(prng.between(1, 80)));
  return choice < 15 ? expiring(key, prng.between(1, 80)) : set(key);
}

t.test('hints change no result, however far the leader lags and whenever each member flushes', async (t) => {
  let savedReads = 0;
  for (let seed = 1; seed <= 100; seed++) {
    const prng = createPrng(seed);
    const [leader, follower, plain] = [new Member(), new Member(), new Member()];
    const unapplied: Uint8Array[] = [];
    for (let step = 1; step <= 80; step++) {
      const commands = Array.from({ length: prng.between(1, 3) }, () => anyCommand(prng));
      const batch = withTime(batchOf(...commands), 1000 + 5 * step);
      const entry = leader.kv.withHints(batch);
      unapplied.push(entry);
      const before = plain.reads - follower.reads;
      const results = [applyAll(follower.kv, entry), applyAll(plain.kv, batch)].map((each) => JSON.stringify(each));
      savedReads += plain.reads - follower.reads - before;
      if (results[0] !== results[1]) {
        t.equal(results[0], results[1], `the results of seed ${seed}`);
        return;
      }
      if (prng.between(0, 2) === 0) for (const each of unapplied.splice(0)) leader.kv.applyBatch(each, null);
      maintain([leader], prng);
      maintain([follower, plain], prng);
    }
    for (const each of unapplied) leader.kv.applyBatch(each, null);
    for (const member of [leader, follower, plain]) member.reopen();
    const stored = [leader, follower, plain].map(({ base, kv }) => {
      return JSON.stringify([kv.reader.size, [...base.records].map(hexOf).sort()]);
    });
    t.equal(new Set(stored).size, 1, `the checkpoints of seed ${seed}`);
  }
  t.ok(savedReads > 500, `hints have saved ${savedReads} reads`);
});
