import t from 'tap';
import { replicaId, revision } from '../../../../src/base/brand.js';
import type { BoundOptions } from '../../../../src/base/eviction.js';
import type { KeyspaceConfig } from '../../../../src/config/topology.js';
import type { PartitionSize } from '../../../../src/engines/messages.js';
import {
  optionsInForce,
  withChange,
  withoutBound,
  type Definition,
} from '../../../../src/replica/accounts/alterations.js';
import { Ledger } from '../../../../src/replica/accounts/ledger.js';
import { accountsOf } from '../../../fixtures/accounts.js';
import * as fc from '../../../fixtures/fast-check.js';

const CACHE = { maxBytes: 1000, eviction: 'allkeys-lru' } as const;
const PAGES: KeyspaceConfig = { name: 'pages', engine: 'raft', reads: 'linearizable', partitions: 2, ...CACHE };
const HOLDER = { leads: () => true, wake: () => undefined, confirm: (then: () => void) => then() };
const EMPTY: PartitionSize = {
  partition: 0,
  bytes: 0,
  largeBytes: 0,
  keyCount: 0,
  isCounted: true,
  isExhausted: false,
  isImporting: false,
};
const N1 = replicaId('n1');

/** The bytes that each partition keeps under a bound of 1000. */
function kept(...given: readonly Partial<PartitionSize>[]): number[] {
  const ledger = new Ledger(given.length, { seconds: 0 });
  const sizes = given.map((size, partition) => ({ ...EMPTY, ...size, partition }));
  for (const size of sizes) ledger.count(size.partition, size);
  return sizes.map(({ bytes, partition }) => Math.min(bytes, ledger.limitOf(partition, 1000)));
}

function defined(options: BoundOptions, created = 0): Definition {
  return { config: PAGES, options, created };
}

t.test('the fullest partitions make room, and only beyond the bound', async (t) => {
  t.strictSame(kept({ bytes: 990 }, { bytes: 10 }, {}), [990, 10, 0]);
  t.strictSame(kept({ bytes: 990 }, { bytes: 500 }, { bytes: 100 }), [450, 450, 100]);
  t.strictSame(kept({ bytes: 900, isExhausted: true }, { bytes: 200 }), [900, 100], 'for keys that cannot be evicted');
  t.strictSame(
    kept({ bytes: 700, largeBytes: 400 }, { bytes: 400 }, { bytes: 400 }),
    [600, 200, 200],
    'for a large key',
  );
  t.strictSame(kept({ bytes: 5000, largeBytes: 5000 }, { bytes: 400 }), [750, 250], 'large keys leave room for others');
});

t.test('the limits free exactly the excess', async (t) => {
  const size = fc
    .tuple(fc.nat(400), fc.nat(400), fc.boolean())
    .map(([small, largeBytes, isExhausted]) => ({ bytes: small + largeBytes, largeBytes, isExhausted }));
  const sum = (all: readonly number[]): number => all.reduce((total, each) => total + each, 0);
  const property = fc.property(fc.array(size, { minLength: 1 }), (sizes) => {
    const pinned = sum(sizes.map(({ bytes, isExhausted }) => (isExhausted ? bytes : 0)));
    return Math.round(sum(kept(...sizes))) === Math.max(pinned, Math.min(1000, sum(sizes.map(({ bytes }) => bytes))));
  });
  t.equal(fc.check(property, { numRuns: 500 }).counterexample, null);
});

t.test('a division of many partitions is reused briefly, and never frees more than the excess', async (t) => {
  const time = { seconds: 0 };
  const ledger = new Ledger(1024, time);
  const count = (partition: number, bytes: number): boolean => ledger.count(partition, { ...EMPTY, partition, bytes });
  for (const partition of [0, 1]) count(partition, 501);
  const first = ledger.divide(1000);
  count(1, 0);
  count(0, 1003);
  t.strictSame([ledger.divide(1000) === first, ledger.limitOf(0, 1000)], [true, 1000]);
  time.seconds++;
  t.equal(ledger.divide(1000).levelBytes, 1000);
});

t.test('a restarted replica evicts only once it knows whether the bound was raised meanwhile', async (t) => {
  const accounts = accountsOf([PAGES], true);
  const partition = accounts.of('pages').open(0, 2, HOLDER);
  partition.count({ ...EMPTY, bytes: 9000 });
  t.equal(partition.limitBytes(), Infinity);
  const raised = {
    created: 0,
    revision: revision(1),
    options: withChange(defined(CACHE), undefined, { maxBytes: 8000 }, N1),
  };
  accounts.follow(
    { settings: new Map(), records: new Map(), adopted: new Map(), alterations: new Map([['pages', raised]]) },
    true,
  );
  t.equal(partition.limitBytes(), 8000);
});

/** Partition 0 has 900 bytes, and partition 1 has reported as many. `limits` gets the result of each `confirm`. */
function overfull() {
  const accounts = accountsOf([{ ...PAGES, placement: {} as NonNullable<KeyspaceConfig['placement']> }]);
  const account = accounts.of('pages');
  const partition = account.open(0, 2, HOLDER);
  const limits: number[] = [];
  const report = (round: number, bytes: number): void =>
    account.onReport({ ...account.report, round, sizes: [{ ...EMPTY, partition: 1, bytes }] });
  partition.count({ ...EMPTY, bytes: 900 });
  report(0, 900);
  return { accounts, limits, report, confirm: () => partition.confirm((limit) => void limits.push(limit())) };
}

t.test('only the answers to a round that began after a request confirm its sizes', async (t) => {
  const { confirm, limits, report } = overfull();
  confirm();
  confirm();
  for (const round of [0, 1, 1]) report(round, 900);
  t.strictSame(limits, [500]);
  report(2, 0);
  t.strictSame(limits, [500, 950]);
});

t.test('a silent partition counts as empty, and delays one round', async (t) => {
  const { accounts, confirm, limits, report } = overfull();
  confirm();
  accounts.nowMs += accounts.roundTimeoutMs;
  for (const confirmations of accounts.confirming) confirmations.tick();
  confirm();
  t.strictSame(limits, [950, 950]);
  report(2, 900);
  confirm();
  report(3, 900);
  t.strictSame(limits, [950, 950, 500], 'until it answers again');
});

t.test('neither a deposed leader nor a dropped keyspace confirms a size', async (t) => {
  const account = accountsOf([PAGES]).of('pages');
  account.open(0, 2, HOLDER).count({ ...EMPTY, bytes: 1 });
  account.open(1, 2, { ...HOLDER, confirm: () => undefined }).count({ ...EMPTY, partition: 1, bytes: 2 });
  const answers: unknown[] = [];
  for (const created of [0, 7]) {
    const query = { keyspace: 'pages', created, partitions: 2, round: 1, wanted: [0, 1, 9] };
    account.onQuery(query, ({ sizes }) => void answers.push(sizes[0]?.bytes));
  }
  t.strictSame(answers, [1]);
});

t.test('a CONFIG SET that is not stored yet spares keys at its replica, and evicts none', async (t) => {
  const accounts = accountsOf([withoutBound(PAGES)]);
  const valuesOf = (bytes: number, policy: string): [string, string][] =>
    Object.entries({ maxmemory: String(bytes), 'maxmemory-policy': policy });
  const settings = new Map(valuesOf(1000, 'allkeys-lru').map(([name, value]) => [name, { value, overrides: null }]));
  accounts.follow({ settings, records: new Map(), adopted: new Map(), alterations: new Map() }, true);
  const boundAfter = (bytes: number, policy: string): unknown => {
    accounts.followLocal(new Map(valuesOf(bytes, policy)));
    return accounts.of('pages').bound;
  };
  t.hasStrict(boundAfter(1000, 'noeviction'), { policy: 'noeviction' });
  t.strictSame(boundAfter(9000, 'volatile-lru'), { maxBytes: 9000, policy: 'volatile-lru' });
  t.strictSame(boundAfter(5, 'allkeys-lfu'), { maxBytes: 1000, policy: 'allkeys-lru' });
});

t.test('the children of a split are not counted beside their parents', async (t) => {
  const account = accountsOf([PAGES]).of('pages');
  account.open(0, 2, HOLDER).count({ ...EMPTY, bytes: 900 });
  account.open(1, 4, HOLDER).count({ ...EMPTY, partition: 1, bytes: 450 });
  t.hasStrict(account.status, { storedBytes: 900, isCounted: false });
});

t.test('an altered option holds until the topology changes that option', async (t) => {
  const altered = {
    created: 0,
    revision: revision(1),
    options: withChange(defined(CACHE), undefined, { eviction: 'noeviction' }, N1),
  };
  t.strictSame(optionsInForce(defined({ ...CACHE, maxBytes: 5 }), altered), { maxBytes: 5, eviction: 'noeviction' });
  const edited = defined({ ...CACHE, eviction: 'volatile-ttl' });
  t.strictSame(optionsInForce(edited, altered), edited.options);
  t.strictSame(withChange(edited, altered, {}, N1), [], 'its origin deletes it');
  t.strictSame(withChange(edited, altered, {}, replicaId('n2')), altered.options, 'another file may be outdated');
  t.strictSame(optionsInForce(defined(CACHE, 7), altered), CACHE, 'a later keyspace of that name is not altered');
});

t.test("a topology that differs from the origin's does not evict keys that the alteration keeps", async (t) => {
  const inForce = (change: BoundOptions): BoundOptions => {
    const options = withChange(defined({}), undefined, change, N1);
    return optionsInForce(defined(CACHE), { created: 0, revision: revision(1), options }, [N1]);
  };
  t.strictSame(inForce({ eviction: 'noeviction' }), { ...CACHE, eviction: 'noeviction' });
  t.strictSame(inForce({ maxBytes: 9000 }), { ...CACHE, maxBytes: 9000 });
  t.strictSame(inForce({ maxBytes: 5 }), CACHE);
});
