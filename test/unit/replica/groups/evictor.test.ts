import t from 'tap';
import { commandOf } from '../../../../src/api/resp/across/move-side.js';
import { replicaId, type LogIndex, type Term } from '../../../../src/base/brand.js';
import { OVERHEAD_BYTES, type Bound, type EvictionPolicy } from '../../../../src/base/eviction.js';
import type { Entry } from '../../../../src/engines/entry.js';
import { withTime } from '../../../../src/kv/batch-time.js';
import type { Command, Operation } from '../../../../src/kv/types.js';
import { Evictor } from '../../../../src/replica/groups/ordered/evictor.js';
import { batchOf, fresh } from '../../kv/support.js';
import { accountsOf } from '../../../fixtures/accounts.js';

const KEY_BYTES = 100;

function keys(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => prefix + String(at).padStart(5, '0'));
}

function putOf(key: string, ttlMs?: number): Operation {
  const value = new Uint8Array(Math.max(0, KEY_BYTES - OVERHEAD_BYTES - key.length));
  return { op: 'put', key, value, ...(ttlMs !== undefined && { ttlMs }) };
}

/** The leader of a cache, whose entries are applied on request. */
class Leader {
  readonly accounts = accountsOf();
  readonly account = this.accounts.of('cache');
  index = 0 as LogIndex;
  readonly kv = fresh();
  readonly role = 'leader';
  readonly term = 1 as Term;
  readonly evictor: Evictor = new Evictor({
    account: this.account.open(0, 1, { leads: () => true, wake: () => undefined, confirm: (then) => then() }),
    self: replicaId('n1'),
    state: this,
    isCurrent: () => true,
    ledLog: () => this,
    mayAppend: () => true,
    append: (payload) => void this.#payloads.push(payload),
    peers: () => [],
    send: () => undefined,
    wake: () => undefined,
  });
  readonly #payloads: Uint8Array[] = [];

  constructor(policy: EvictionPolicy, keysMax: number) {
    this.bound = { policy, maxBytes: keysMax * KEY_BYTES };
    this.evictor.run(true);
  }

  set bound(bound: Bound | null) {
    this.account.define(undefined, {}, bound);
  }

  get lastIndex(): LogIndex {
    return this.#payloads.length as LogIndex;
  }

  entryAt(index: LogIndex): Entry {
    return { kind: 'commands', index, term: this.term, payload: this.#payloads[index - 1] as Uint8Array };
  }

  append(operations: readonly Operation[]): void {
    this.#payloads.push(withTime(batchOf(...operations.map((each) => ({ operations: [each] }))), 1_800_000_000_000, 0));
  }

  commit(command: Command): void {
    this.#payloads.push(withTime(batchOf(command), 1_800_000_000_000, 0));
    while (this.index < this.lastIndex) this.applyNext();
  }

  /** Runs the evictor, and again if its round has ended, as the next turn does. */
  run(isTick: boolean): void {
    this.evictor.run(isTick);
    if (this.evictor.hasAnswer) this.evictor.run(false);
  }

  applyNext(): void {
    this.kv.applyBatch(this.#payloads[this.index++] as Uint8Array, null);
    this.run(false);
  }

  /** Writes keys, and evicts until the cache is within its bound. */
  write(names: readonly string[], ttlMs?: number): void {
    for (let at = 0; at < names.length; at += 50) {
      this.append(names.slice(at, at + 50).map((key) => putOf(key, ttlMs)));
      while (this.index < this.lastIndex) this.applyNext();
    }
  }

  /** Returns the number of hits. */
  read(names: readonly string[]): number {
    return names.filter((key) => this.kv.reader.has(key)).length;
  }
}

t.test('LRU keeps the keys that were read last, and LFU those that were read most', async (t) => {
  const hitsOf = (policy: EvictionPolicy): number[] => {
    const leader = new Leader(policy, 2000);
    const [often, last] = [keys('a', 500), keys('b', 500)];
    leader.write([...last, ...often]);
    for (let round = 0; round < 10; round++) leader.read(often);
    leader.write(keys('c', 1000));
    leader.read(last);
    leader.write(keys('d', 1000));
    t.ok(leader.kv.reader.size >= 1975 && leader.kv.reader.size <= 2000, `${policy} fills the bound`);
    return [leader.read(often), leader.read(last)];
  };
  const [often = 0, last] = hitsOf('allkeys-lru');
  t.strictSame([often < 150, last], [true, 500]);
  t.equal(hitsOf('allkeys-lfu')[0], 500);
  t.ok(hitsOf('allkeys-random').every((hits) => hits > 200 && hits < 400));
});

t.test('volatile-ttl finds the keys that expire first behind many that never do', async (t) => {
  const leader = new Leader('volatile-ttl', 31_000);
  const [kept, late, soon] = [keys('a', 30_000), keys('b', 100), keys('c', 1500)];
  leader.write(kept);
  leader.write(late, 9000);
  leader.write(soon, 1000);
  t.strictSame([leader.read(kept), leader.read(late), leader.read(soon) <= 900], [30_000, 100, true]);
});

t.test('a victim is found behind many keys that share its long prefix', async (t) => {
  const leader = new Leader('volatile-lru', 40_000);
  const names = keys('p'.repeat(170), 20_010);
  leader.write(names.slice(0, 19_990));
  leader.write(names.slice(19_990), 9000);
  leader.run(true);
  t.equal(leader.lastIndex - leader.index, 1);
});

t.test('a cache without an evictable key refuses writes, and holds none', async (t) => {
  for (const [policy, prefix] of [
    ['volatile-lru', 'a'],
    ['noeviction', 'a'],
    ['allkeys-lru', 'kvorum:move:value:'],
    ['allkeys-lru', 'kvorum:loading:'],
  ] as const) {
    const leader = new Leader(policy, 10);
    leader.write(keys(prefix, 20).map((key) => `${key}{a}`));
    const { evictor, kv } = leader;
    t.strictSame(
      [kv.reader.size, leader.account.refusal?.code, evictor.holdsWrites, evictor.isIdle],
      [20, 'keyspace_full', false, true],
    );
    leader.bound = null;
    t.equal(leader.account.refusal, null);
    evictor.run(true);
    t.strictSame([kv.usage, evictor.isActive], [null, false]);
  }
});

t.test('an eviction of level 4 spares a victim that was written, or created again without an expiry', async (t) => {
  const cases: readonly (readonly [readonly Operation[], number])[] = [
    [[{ op: 'get', key: 'k' }], 0],
    [[putOf('k', 1000)], 1],
    [[{ op: 'delete', key: 'k' }, putOf('k')], 1],
  ];
  const list = [{ name: 'key.evict', args: ['volatile', 'k', '1'].map((word) => Buffer.from(word)) }];
  for (const [between, hits] of cases) {
    const leader = new Leader('volatile-lru', 100);
    leader.commit({ operations: [putOf('k', 1000)] });
    leader.commit({ operations: between });
    leader.commit({ operations: [], calls: { list, keyBytes: 100, valueBytes: 100, level: 4, isEffects: true } });
    t.strictSame([leader.read(['k']), leader.kv.reader.evictedKeys], [hits, 1 - hits]);
  }
});

t.test('a victim stays if it is created again with the same version before its eviction', async (t) => {
  const leader = new Leader('allkeys-lru', 0.5);
  leader.append([putOf('k')]);
  leader.append([{ op: 'delete', key: 'k' }, putOf('k')]);
  leader.applyNext();
  leader.bound = null;
  for (let entry = 0; entry < 2; entry++) leader.applyNext();
  t.strictSame([leader.lastIndex, leader.read(['k'])], [3, 1]);
});

t.test('a round permits one eviction, of keys that were written before it', async (t) => {
  const leader = new Leader('volatile-ttl', 10);
  const rounds: ((isConfirmed: boolean) => void)[] = [];
  leader.accounts.confirmBounds = (then) => void rounds.push(then);
  const [before, after] = [keys('b', 20), keys('a', 20)];
  for (const names of [before, after]) leader.write(names, 9000);
  t.strictSame([leader.kv.reader.size, leader.evictor.holdsWrites], [40, true]);
  rounds[0]?.(true);
  leader.run(false);
  leader.applyNext();
  t.strictSame([leader.read(before), leader.read(after), rounds.length], [0, 20, 2]);
  leader.write(keys('c', 50), 9000);
  rounds[1]?.(false);
  leader.run(false);
  t.strictSame(
    [leader.lastIndex - leader.index, leader.evictor.holdsWrites],
    [0, false],
    'a failed round frees the writes',
  );
});

t.test('writes wait while they outrun eviction, of which one entry is in flight', async (t) => {
  const leader = new Leader('allkeys-lru', 1000);
  leader.write(keys('a', 1000));
  t.equal(leader.evictor.holdsWrites, false);
  leader.append(keys('b', 80).map((key) => putOf(key)));
  t.equal(leader.evictor.holdsWrites, true, 'unapplied entries count');
  leader.applyNext();
  leader.run(true);
  t.strictSame([leader.evictor.holdsWrites, leader.lastIndex - leader.index], [true, 1]);
  leader.applyNext();
  t.equal(leader.evictor.holdsWrites, false);
});

t.test('writes go on while a cache shrinks to a much lower bound', async (t) => {
  const leader = new Leader('allkeys-lru', 5000);
  leader.write(keys('a', 5000));
  leader.bound = { policy: 'allkeys-lru', maxBytes: 100 * KEY_BYTES };
  leader.run(true);
  let written = 0;
  while (leader.kv.reader.size > 1000) {
    leader.applyNext();
    if (!leader.evictor.holdsWrites) leader.append([putOf(`b${written++}`)]);
  }
  t.ok(written > 5, `${written} writes`);
});

const MARKER_OF_05 = { key: 'kvorum:loading:follow{0}', value: Buffer.from(`{"id":"${'0'.repeat(36)}","commits":1}`) };
/** The commands that begin and end an import, of this version and of 0.5. */
const IMPORTS: readonly (readonly [Command, Command])[] = [
  [commandOf([['import.begin', '{0}', '0']]), commandOf([['import.end', '{0}']])],
  [{ operations: [{ op: 'put', ...MARKER_OF_05 }] }, { operations: [{ op: 'delete', key: MARKER_OF_05.key }] }],
];

t.test('the target of import --follow evicts only after its end', async (t) => {
  for (const [begin, end] of IMPORTS) {
    const [leader, names] = [new Leader('allkeys-lru', 100), keys('a', 300)];
    leader.commit(begin);
    leader.write(names);
    t.strictSame([leader.read(names), leader.evictor.holdsWrites, leader.account.refusal], [300, false, null]);
    leader.commit(end);
    t.ok(leader.read(names) <= 100);
  }
});

t.test('a full keyspace takes the writes of import --follow until its end', async (t) => {
  for (const [begin, end] of IMPORTS) {
    const leader = new Leader('noeviction', 10);
    leader.commit(begin);
    leader.write(keys('a', 20));
    t.equal(leader.account.refusal, null);
    leader.commit(end);
    t.equal(leader.account.refusal?.code, 'keyspace_full');
  }
});

t.test('names that begin with kvorum: neither suspend nor escape eviction', async (t) => {
  const leader = new Leader('allkeys-lru', 100);
  leader.commit({ operations: [], level: 5 });
  const names = [...keys('kvorum:move:value:', 200), ...keys('kvorum:loading:', 200)];
  leader.write(['kvorum:loading:follow', ...names.map((key) => `${key}{a}`)]);
  t.ok(leader.kv.reader.size <= 100);
});
