import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { CacheBudget } from '../../../src/kv/cache.js';
import { markKey } from '../../../src/kv/marks.js';
import { BatchBuilder, KvStateMachine, type Command, type FrozenState } from '../../../src/state-machine/index.js';
import { effort } from '../../fixtures/effort.js';
import { applyAll, bytes, MapBase, put, ref } from './support.js';

const FLUSH = { operations: [], calls: { list: [{ name: 'flushdb', args: [] }], keyBytes: 100, valueBytes: 100 } };
const ALL = { start: '', end: null, limit: 10, maxBytes: 1000 };

function expiring(key: string, ttlMs: number): Command {
  return { operations: [{ op: 'put', key, value: bytes('v'), ttlMs }] };
}

function batchAt(timeMs: number, commands: readonly Command[]): Uint8Array {
  const builder = new BatchBuilder(true);
  for (const command of commands) builder.addCommand(command);
  return withTime(builder.take(), timeMs);
}

function marksIn(base: MapBase): readonly string[] {
  return [...base.records.keys()].filter((record) => record.startsWith('e')).sort();
}

t.test('an expiry that is renewed between two checkpoints leaves one mark', async (t) => {
  const machine = KvStateMachine.open(new MapBase(), null);
  for (let timeMs = 1; timeMs <= 100; timeMs++) machine.applyBatch(batchAt(timeMs, [expiring('a', 1000)]), null);
  t.equal(machine.changes, 1);
  t.strictSame(
    Array.from(machine.freeze().changes(), ([record]) => record),
    ['da', `e${markKey(1100, 'a')}`],
  );
});

t.test('the estimate of a flush reads no checkpoint, whose damage would end the replica after a flush', async (t) => {
  const base = new MapBase();
  const machine = KvStateMachine.open(base, null);
  machine.applyBatch(batchAt(1, [expiring('a', 1000)]), null);
  base.write(machine.freeze().changes());
  machine.thaw();
  const ranges = t.capture(base, 'range', () => []);
  t.strictSame([machine.flushBytes, ranges().length], [0, 0]);
});

/** A state machine beside a map of each stored key's expiry, which is 0 for none. */
class Twins {
  readonly #base = new MapBase();
  readonly #model = new Map<string, number>();
  readonly #prng: ReturnType<typeof createPrng>;
  readonly #keys: number;
  #machine = this.#open(null);
  #frozen: { readonly state: FrozenState; readonly marks: readonly string[] } | null = null;
  #timeMs = 1;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
    this.#keys = seed % 4 === 0 ? 2000 : 5;
    this.#machine.applyBatch(batchAt(1, [expiring('k0', 1)]), null);
    this.#model.set('k0', 2);
  }

  #open(meta: Uint8Array | null): KvStateMachine {
    return KvStateMachine.open(this.#base, meta, undefined, new CacheBudget(100_000));
  }

  get #marks(): readonly (readonly [key: string, atMs: number])[] {
    const marks = [...this.#model].filter(([, atMs]) => atMs > 0);
    return marks.sort(([a, atA], [b, atB]) => atA - atB || (a < b ? -1 : 1));
  }

  #command(): Command {
    const prng = this.#prng;
    const key = `k${prng.between(0, this.#keys)}`;
    const kind = prng.between(0, 9);
    const atMs = this.#model.get(key) ?? 0;
    if (kind === 0) {
      if (atMs === 0 || atMs > this.#timeMs) this.#model.delete(key);
      return { operations: [{ op: 'delete', key }] };
    }
    const ttlMs = kind === 1 ? 0 : prng.between(1, 6);
    this.#model.set(key, ttlMs && this.#timeMs + ttlMs);
    if (kind === 1) return { operations: [put(key, 'v')] };
    const command = expiring(key, ttlMs);
    return kind < 5 ? { operations: [...command.operations, { op: 'get', key }] } : command;
  }

  /** Applies an entry. Returns false if it has removed other keys than the earliest expired ones. */
  apply(): boolean {
    const prng = this.#prng;
    this.#timeMs += prng.between(0, 3);
    const commands = Array.from({ length: prng.between(0, 1) * prng.between(0, this.#keys) }, () => this.#command());
    if (prng.between(0, 29) === 0) {
      commands.push(FLUSH);
      this.#model.clear();
    }
    const history = this.#machine.keepHistory();
    const before = history.last;
    this.#machine.applyBatch(batchAt(this.#timeMs, commands), null);
    const removed = history.last === before ? [] : history.at(history.last).filter(({ hasExpired }) => hasExpired);
    const expired = this.#marks.filter(([, atMs]) => atMs <= this.#timeMs).slice(0, 300 + 2 * commands.length);
    for (const [key] of expired) this.#model.delete(key);
    if (prng.between(0, 3) === 0) this.#machine.reader.scan(ALL);
    return removed.map(({ key }) => key).join() === expired.map(([key]) => key).join();
  }

  get agree(): boolean {
    const marks = this.#marks;
    const { hasExpired, nextExpiryMs, reader } = this.#machine;
    if (hasExpired !== marks.some(([, atMs]) => atMs <= this.#timeMs) || reader.size !== this.#model.size) return false;
    return nextExpiryMs === (marks.find(([, atMs]) => atMs > this.#timeMs)?.[1] ?? null);
  }

  /** Begins, fails or completes a checkpoint, or restarts from one. Returns false if the stored marks are wrong. */
  checkpoint(): boolean {
    const kind = this.#prng.between(0, 7);
    const isNew = this.#frozen === null;
    if (kind > 3) return true;
    this.#frozen ??= { state: this.#machine.freeze(), marks: this.#marks.map(([key, at]) => `e${markKey(at, key)}`) };
    if (isNew && kind > 0) return true;
    const { marks, state } = this.#frozen;
    this.#frozen = null;
    if (kind === 1) {
      this.#machine.abandonFreeze();
      return true;
    }
    this.#base.flush(state);
    if (isNew) this.#machine = this.#open(state.meta);
    else this.#machine.thaw();
    return isDeepStrictEqual(marksIn(this.#base), marks) && this.#base.openRanges === 0;
  }
}

t.test(
  'keys expire in order, and a checkpoint has one mark per expiring key, whichever checkpoints fail',
  async (t) => {
    for (let seed = 1; seed <= effort(10, 100); seed++) {
      const twins = new Twins(seed);
      for (let step = 0; step < (seed % 4 === 0 ? 50 : 400); step++) {
        const isRight = twins.apply() && twins.agree && twins.checkpoint() && twins.agree;
        if (!isRight) return t.fail(`seed ${seed} differs at step ${step}`);
      }
    }
    return t.pass('for all seeds');
  },
);

/** A machine whose checkpoint has `count` keys that expire at 1001 ms. */
function withStoredKeys(count: number): { base: MapBase; machine: KvStateMachine; keys: readonly string[] } {
  const base = new MapBase();
  const machine = KvStateMachine.open(base, null);
  const keys = Array.from({ length: count }, (_, at) => `k${String(at).padStart(5, '0')}`);
  const puts = keys.map((key) => expiring(key, 1000));
  machine.applyBatch(batchAt(1, puts), null);
  base.flush(machine.freeze());
  machine.thaw();
  return { base, machine, keys };
}

t.test('skipping many superseded marks reports progress', async (t) => {
  const { keys, machine } = withStoredKeys(5000);
  const puts = keys.map((key) => ({ operations: [put(key, 'v')] }));
  machine.applyBatch(batchAt(2, puts), null);
  let reports = 0;
  machine.onProgress = () => reports++;
  t.equal(machine.nextExpiryMs, null);
  t.equal(reports, 4);
});

t.test('removing expired keys reads their marks once, and none of their values', async (t) => {
  const { base, machine } = withStoredKeys(3000);
  const reads = t.capture(base, 'get');
  for (let entry = 0; entry < 10; entry++) machine.applyBatch(batchAt(1001, []), null);
  t.strictSame([machine.reader.size, machine.reader.expiredKeys, reads().length], [0, 3000, 0]);
  t.ok(base.visited < 3100, `${base.visited} marks were read`);
});

t.test('a put with a time to live has the same bytes, results and history on the hot path', async (t) => {
  const [hot, general] = [new MapBase(), new MapBase()].map((base) => KvStateMachine.open(base, null));
  if (hot === undefined || general === undefined) return;
  const [hotHistory, generalHistory] = [hot.keepHistory(), general.keepHistory()];
  for (const [timeMs, ttlMs] of [
    [1000, 5],
    [1001, 5],
    [1006, 2 ** 40],
    [1007, Number.MAX_SAFE_INTEGER],
  ] as const) {
    const builder = new BatchBuilder(true);
    builder.addPut(ref('k'), { ...ref('v'), ttlMs });
    const payload = withTime(builder.take(), timeMs);
    t.strictSame(payload, batchAt(timeMs, [expiring('k', ttlMs)]));
    const [result] = applyAll(hot, payload);
    // A second operation keeps the command off the hot path.
    applyAll(general, batchAt(timeMs, [{ operations: [...expiring('k', ttlMs).operations, { op: 'get', key: 'k' }] }]));
    t.strictSame(result, { created: general.reader.get('k')?.version === 1, revision: general.reader.revision });
    t.equal(hot.digest(), general.digest());
    const [item, wanted] = [hotHistory, generalHistory].map((history) => history.at(history.last)[0]?.item);
    t.strictSame([item?.expiresAtMs, item?.version], [wanted?.expiresAtMs, wanted?.version]);
  }
  t.hasStrict(hotHistory.causeOf(hotHistory.first), { operations: [{ op: 'put', key: 'k', expiresAtMs: 1005 }] });
});
