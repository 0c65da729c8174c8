import assert from 'node:assert/strict';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { drawOccupant, type Seats } from '../../../src/base/seats.js';
import { Budget, UNLIMITED } from '../../../src/commands/budget.js';
import { ReadTransaction } from '../../../src/commands/read.js';
import { StagedTransaction } from '../../../src/commands/transaction.js';
import { prefixOf } from '../../../src/kv/collections/elements.js';
import { Hash } from '../../../src/kv/collections/hash.js';
import type { KvReader } from '../../../src/kv/types.js';
import { MergedReader } from '../../../src/replica/routing/partitioned/merged-reader.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { text } from '../storage/runs/fixture.js';
import { names, noise, StoredState } from './stored-state.js';
import { fresh } from './support.js';

const pairs = (keys: readonly string[], value: string): string[] => keys.flatMap((key) => [key, value]);

function seatsOf(reader: KvReader): Seats<string> {
  return reader.seats?.() ?? assert.fail('the reader has no seats');
}

function occupants(seats: Seats<string>): string[] {
  return Array.from({ length: seats.count }, (_, seat) => seats.occupantOf(seat) ?? [])
    .flat()
    .sort();
}

function keysOf(reader: KvReader): string[] {
  return reader.scan({ start: '', end: null, limit: Infinity, maxBytes: Infinity }).items.map(([key]) => key);
}

/** Fails unless Pearson's statistic is within five standard deviations of that of uniform draws. */
function assertUniform(population: readonly string[], drawn: readonly string[]): void {
  const counts = new Map(population.map((key) => [key, 0]));
  for (const key of drawn) counts.set(key, (counts.get(key) ?? assert.fail(`${key} is not live`)) + 1);
  const expected = drawn.length / counts.size;
  const statistic = [...counts.values()].reduce((sum, count) => sum + (count - expected) ** 2 / expected, 0);
  assert.ok(statistic < counts.size + 5 * Math.sqrt(2 * counts.size), `${statistic} for ${counts.size} keys`);
}

/** Live, replaced, deleted and expired keys of all sizes in two runs, a frozen memtable and the active one. */
async function layered(prefix = ''): Promise<StoredState> {
  const stored = new StoredState();
  const some = (name: string, length: number, from = 0): string[] => names(prefix + name, length, from);
  stored.run(
    'mset',
    pairs(some('a', 900), 'v'),
    pairs(some('b', 40), noise(20_000)),
    pairs(some('c', 40), 'x'.repeat(9000)),
  );
  stored.run('hset', `${prefix}hash`, pairs(some('field', 500), 'value'));
  for (const key of some('expiring', 20)) stored.run('set', key, noise(9000), 'px', '25');
  await stored.checkpoint();
  stored.run('mset', pairs(some('a', 300, 700), 'w'));
  stored.run('del', some('a', 100, 100), some('a', 3, 300), some('b', 5));
  await stored.checkpoint();
  stored.run('mset', pairs(some('a', 100, 150), 'x'), pairs(some('frozen', 100), 'v'));
  stored.run('del', some('a', 50, 950));
  stored.state.freeze();
  stored.run('mset', pairs(some('frozen', 20), 'w'), pairs(some('active', 100), 'v'), pairs(some('a', 20), 'y'));
  stored.run('del', some('frozen', 20, 50), some('a', 20, 500));
  stored.run('set', `${prefix}brief`, 'v', 'px', '1');
  for (let ms = 0; ms < 30; ms++) stored.run('set', `${prefix}tick`, 'v');
  return stored;
}

t.test('each live key has exactly one seat', async () => {
  const stored = await layered();
  const { state } = stored;
  const check = (): void => assert.deepEqual(occupants(seatsOf(state)), keysOf(state));
  assert.ok(!keysOf(state).some((key) => /^(brief|expiring)/.test(key)));
  check();
  check(); // Now the blocks are counted, and the large ones have heads.
  state.abandonFreeze();
  check();
  stored.run('flushdb');
  stored.run('set', 'a00001', 'again');
  assert.deepEqual(occupants(seatsOf(state)), ['a00001']);
  await stored.checkpoint();
  check();
});

t.test('draws are uniform across layers, sizes of values and unequal partitions', async () => {
  const small = new StoredState();
  small.run('mset', pairs(names('small', 30), 'v'));
  const parts = [(await layered()).state, small.state, (await layered('other')).state];
  const reader = new MergedReader(new Map(parts.entries()), () => 0, new Map());
  const random = createPrng(1);
  const drawn = Array.from({ length: 40_000 }, () => drawOccupant(seatsOf(reader), random) ?? 'nothing');
  assertUniform(keysOf(reader), drawn);
  assert.equal(new MergedReader(new Map([...parts, fresh().reader].entries()), () => 0, new Map()).seats(), null);
});

t.test('in a table with many blocks, a draw reads about one', async () => {
  const stored = new StoredState();
  stored.run('mset', pairs(names('k', 20_000), noise(100)));
  await stored.checkpoint();
  const random = createPrng(2);
  const draw = (): string => drawOccupant(seatsOf(stored.state), random) ?? 'nothing';
  for (let count = 0; count < 200; count++) draw();
  const { reads } = stored.disk;
  const drawn = Array.from({ length: 10_000 }, draw);
  assert.ok(stored.disk.reads - reads < 1.1 * drawn.length, `${stored.disk.reads - reads} reads`);
  const hundredOf = (key: string): string => key.slice(0, -2);
  assertUniform(names('k', 20_000).map(hundredOf), drawn.map(hundredOf));
});

t.test('a draw among dead keys ends after a bounded number of reads', async () => {
  const stored = new StoredState();
  stored.run('mset', pairs(names('k', 5000), noise(100)));
  await stored.checkpoint();
  stored.run('del', names('k', 5000));
  const { reads } = stored.disk;
  assert.equal(drawOccupant(seatsOf(stored.state), createPrng(3)), null);
  assert.ok(stored.disk.reads - reads < 500);
});

t.test('a read draws the fields of a hash from seats, and a write never does', async () => {
  const stored = new StoredState();
  const long = names('f'.repeat(80), 50);
  for (const key of ['before', 'hash', 'later']) stored.run('hset', key, pairs(names(key, 1500), 'old'));
  await stored.checkpoint();
  stored.run('hset', 'hash', pairs([...names('hash', 300, 1400), ...long], 'new'));
  await stored.checkpoint();
  stored.run('hdel', 'hash', names('hash', 200));
  for (const key of ['before', 'hash', 'later']) stored.run('hset', key, pairs(names(key, 200, 1600), 'new'));
  const random = createPrng(4);
  const drawn: string[] = [];
  const { reads } = stored.disk;
  for (let count = 0; count < 4000; count++) {
    const collection = new ReadTransaction(stored.state).collection('hash', 'hash') ?? assert.fail('no hash');
    const sample = new Hash(collection).sample(random, 5, true);
    const fields = sample.map(({ member }) => text(member) as string);
    assert.equal(new Set(fields).size, 5);
    const values = fields.map((field) => (/^hash0(0|1[0-3])/.test(field) ? 'old' : 'new'));
    assert.deepEqual(
      sample.map(({ value }) => text(value)),
      values,
    );
    drawn.push(...fields);
  }
  assertUniform([...names('hash', 1600, 200), ...long], drawn);
  assert.ok(stored.disk.reads - reads < 2 * drawn.length, `${stored.disk.reads - reads} reads`);
  const tx = new StagedTransaction(stored.state, {
    level: SUPPORTED_LEVEL,
    valueBytes: 100,
    budget: new Budget(UNLIMITED),
  });
  assert.equal(tx.collection('hash', 'hash')?.seats?.('\0', '\xff'), null);
});

t.test('a draw from a fresh copy finds the records that are not in the memtable yet', async (t) => {
  const stored = new StoredState();
  stored.run(
    'hset',
    'hash',
    names('f', 2000).flatMap((field) => [field, '1']),
  );
  stored.run('copy', 'hash', 'copy');
  const { elements } = stored.state;
  const id = elements.nextId - 1;
  t.equal(elements.seats(prefixOf(id), prefixOf(id + 1))?.count, 2001);
});
