/** Plain writes of a member that has not switched, beside the adoptions of those that have. */
import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { FORMAT_LEVEL, MERGE_LEVEL } from '../../../../src/kv/feature-level.js';
import { isMergeBatch } from '../../../../src/kv/merged/effects.js';
import { chance, pick, weighted } from '../../../../src/lab/sim/plan/random.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { Group, Member } from './members.js';

function write(member: Member, key: string, value: string | null): void {
  member.writePlain(value === null ? { op: 'delete', key } : { op: 'put', key, value: Buffer.from(value) });
}

function restateAll(group: Group): void {
  group.heal();
  for (const member of group.members) member.restate();
  group.heal();
}

/** `c` overwrites or deletes an item of value 10, while all members renew and increment it once they have switched. */
function faultsOf(seed: number): string[] {
  const prng = createPrng(seed);
  const group = new Group(FORMAT_LEVEL, pick(prng, ['lww', 'siblings'] as const));
  const [a, b, c] = group.members;
  write(a, 'k', '10');
  group.heal();
  for (let count = 0; count < 6; count++) write(pick(prng, group.members), 'other', 'raises the counter');
  const values = pick(prng, [[], [null], [null], ['50'], [null, '50'], ['50', null]]);
  for (const value of values) write(c, 'k', value);
  let expected = values.length === 0 ? '10' : (values.at(-1) ?? null);
  const isCounter = chance(prng, 0.5);
  const use = (member: Member): void => {
    member.run(isCounter ? 'incr k' : 'expire k 60');
    if (isCounter) expected = String(Number(expected) + 1);
  };
  use(a);
  for (const member of [b, c]) if (chance(prng, 0.5)) use(member);
  const logs = pick(prng, [0, 4]);
  for (let step = 0; step < 12; step++) {
    const [member, other] = [pick(prng, group.members), pick(prng, group.members)];
    weighted<() => unknown>(prng, [
      [() => member.receive(() => chance(prng, 0.7)), logs],
      [() => member === other || member.syncFrom(other, chance(prng, 0.3)), 4],
      [() => member.restart(), 1],
      [() => member.restate(), 1],
      [() => member.run('expire k 60'), isCounter ? 0 : 1],
    ])();
  }
  if (chance(prng, 0.5)) group.settle();
  restateAll(group);
  const replayed = new Member(group, 'replayed');
  replayed.receive();
  const faults = [...group.members, replayed].flatMap((each) => {
    if (each.read('get k') !== String(expected)) return `${each.read('get k')} instead of ${expected}`;
    return each.kv.digest(a.kv.collectedTo) === a.kv.digest() ? [] : 'the digests differ';
  });
  a.run('flushdb');
  restateAll(group);
  group.settle();
  if (group.members.some((each) => each.restart() > 0)) faults.push('a record is left');
  return faults.slice(0, 1).map((fault) => `seed ${seed}: ${fault}`);
}

t.test(
  'the last plain write replaces the adopted value, in any order of batches, full syncs and restarts',
  async (t) => {
    t.strictSame(Array.from({ length: effort(150, 2000) }, (_, seed) => faultsOf(FIRST_SEED + seed)).flat(), []);
  },
);

/** A group in which `a` has renewed the keys with a higher counter than that at which `c` has deleted them. */
function renewedAndDeleted(keys: readonly string[], level = FORMAT_LEVEL): Group {
  const group = new Group(level);
  const [a, , c] = group.members;
  for (const key of keys) write(a, key, 'ann');
  group.heal();
  write(a, 'other', 'v');
  a.run(...keys.map((key) => `expire ${key} 60`));
  for (const key of keys) write(c, key, null);
  return group;
}

t.test('a delete holds if other members collect its tombstone before the adoption arrives', async (t) => {
  const group = renewedAndDeleted(['k']);
  const [, , c] = group.members;
  for (const member of group.members) member.receive(({ payload }) => !isMergeBatch(payload));
  for (const { kv } of group.members) kv.collect(c.kv.counter, group.nowMs, Infinity);
  t.equal(c.kv.tombstones.count, 0);
  restateAll(group);
  for (const member of group.members) t.equal(member.read('get k'), 'null');
});

t.test('a restated delete spares a SET that has followed the delete', async (t) => {
  const group = renewedAndDeleted(['k']);
  const [a, , c] = group.members;
  a.receive();
  c.run('set k bob');
  a.restate();
  t.equal(a.read('get k'), 'null');
  restateAll(group);
  for (const member of group.members) t.equal(member.read('get k'), 'bob');
});

t.test('of a plain put and a concurrent renewal, the later deadline wins', async (t) => {
  for (const seconds of [5, 90]) {
    const group = renewedAndDeleted(['k']);
    const expiresAtMs = group.nowMs + 1000 * seconds;
    group.members[2].writePlain({ op: 'put', key: 'k', value: Buffer.from('bob'), expiresAtMs });
    restateAll(group);
    for (const member of group.members) t.equal(member.run('get k; ttl k'), `bob ${Math.max(60, seconds)}`);
  }
});

t.test('stragglers that level 4 has left on disk are restated in pages', async (t) => {
  const group = renewedAndDeleted(
    Array.from({ length: 1100 }, (_, at) => `k${at}`),
    MERGE_LEVEL,
  );
  const [a] = group.members;
  group.settle();
  a.restart();
  a.level = FORMAT_LEVEL;
  a.restate();
  group.heal();
  for (const member of group.members) t.equal(member.read('dbsize'), '1');
});

t.test('an item behind a later DEL is adopted only once no earlier delete can arrive', async (t) => {
  const group = new Group();
  const [a, , c] = group.members;
  a.run('set deleted 1', 'set kept 1', 'set other 1', 'set other 2', 'del deleted kept');
  for (const key of ['deleted', 'kept']) write(c, key, 'v');
  a.receive();
  t.throws(() => a.run('set other 3; expire deleted 60'), { code: /^busy$/ });
  write(c, 'deleted', null);
  restateAll(group);
  a.kv.collect(a.kv.counter, group.nowMs, Infinity);
  t.equal(a.run('expire kept 60'), '1');
  restateAll(group);
  for (const member of group.members) t.equal(member.run('get deleted; get kept; get other'), 'null v 2');
});
