import assert from 'node:assert/strict';
import t from 'tap';
import { latin1Slice, latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { keyHash } from '../../../../native-like/key-hash/index.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import type { Transaction } from '../../../../src/commands/transaction.js';
import { Hash } from '../../../../src/kv/collections/hash.js';
import { MemberSet } from '../../../../src/kv/collections/set.js';
import { CollectionState } from '../../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';

const bytes = latin1ToBytes;
const text = (value: Uint8Array): string => latin1Slice(value, 0, value.length);
const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `m${at}`);

function withHash<T>(state: CollectionState, work: (hash: Hash) => T): T {
  return state.transact((tx) => {
    const hash = new Hash(tx.collection('h', 'hash') ?? tx.create('h', 'hash'));
    const result = work(hash);
    tx.store(hash.collection);
    return result;
  });
}

function withSet<T>(state: CollectionState, work: (set: MemberSet, tx: Transaction) => T): T {
  return state.transact((tx) => {
    const set = new MemberSet(tx.collection('s', 'set') ?? tx.create('s', 'set'));
    const result = work(set, tx);
    tx.store(set.collection);
    return result;
  });
}

function pop(set: MemberSet, count: number, nowMs: number): Uint8Array[] {
  return [...set.pop(count, nowMs)].flat();
}

function hashOf(fields: readonly string[], value = 'v'): CollectionState {
  const state = new CollectionState();
  withHash(state, (hash) => fields.forEach((field) => hash.set(bytes(field), bytes(value))));
  return state;
}

/** Members on both sides of the length from which a digest is stored. */
function drawMember(random: Prng, range: number): string {
  const number = random.between(0, range);
  return number === 0 ? '' : String(number).padEnd([0, 0, 28, 64, 65, 300][number % 6] as number, '\xff');
}

function sometimesPersist(state: CollectionState, random: Prng): void {
  const draw = random.between(0, 39);
  if (draw === 0) state.checkpoint();
  if (draw === 1) state.restart();
}

for (const range of [8, 400]) {
  t.test(`a hash of up to ${range} fields equals a map, in the order of insertion`, async () => {
    const random = createPrng(FIRST_SEED + range);
    const state = new CollectionState();
    const model = new Map<string, string>();
    for (let step = 0; step < effort(300, 1500); step++) {
      withHash(state, (hash) => {
        for (let left = random.between(1, 6); left > 0; left--) {
          const field = drawMember(random, range);
          const found = hash.get(bytes(field));
          assert.equal(found === null ? undefined : text(found), model.get(field));
          if (random.between(0, 2) === 0) assert.equal(hash.delete(bytes(field)), model.delete(field));
          else {
            const value = drawMember(random, 50);
            assert.equal(hash.set(bytes(field), bytes(value)), !model.has(field));
            model.set(field, value);
          }
        }
        assert.equal(hash.length, model.size);
        if (step % 10 > 0) return;
        const entries = [...hash.pages()].flat().map(({ member, value }) => [text(member), text(value)]);
        assert.deepEqual(entries, [...model]);
      });
      sometimesPersist(state, random);
    }
  });

  t.test(`a set of up to ${range} members equals a model, and leaves no record`, async () => {
    const random = createPrng(FIRST_SEED + range);
    const state = new CollectionState();
    const model = new Set<string>();
    for (let step = 0; step < effort(300, 1500); step++) {
      withSet(state, (set) => {
        const members = Array.from({ length: random.between(1, 20) }, () => drawMember(random, range));
        const action = random.between(0, 3);
        if (action === 0) assert.equal(set.delete(members.map(bytes)), members.filter((m) => model.delete(m)).length);
        else if (action === 1) {
          for (const member of pop(set, Math.min(set.length, 5), step)) assert.ok(model.delete(text(member)));
        } else assert.equal(set.add(members.map(bytes)), members.filter((m) => model.size < model.add(m).size).length);
        for (const member of members) assert.equal(set.has(bytes(member)), model.has(member));
        if (step % 10 > 0) return;
        assert.deepEqual(set.all().map(text).sort(), [...model].sort());
        assert.equal(set.page(0, 1000).entries.length, model.size);
      });
      sometimesPersist(state, random);
    }
    withSet(state, (set) => {
      pop(set, set.length, 0);
      assert.deepEqual(set.collection.scan({ start: '', end: null, limit: 1 }), []);
    });
  });
}

/** Two members with the same position in a table, found by the birthday paradox. */
function collidingPair(): readonly [string, string] {
  const seen = new Map<number, string>();
  for (let at = 0; ; at++) {
    const member = `collision-${at * 7919}`;
    const position = keyHash(member, 0) >>> 1;
    const other = seen.get(position);
    if (other !== undefined) return [other, member];
    seen.set(position, member);
  }
}

t.test('a scan returns each lasting field once, while others come and go and although positions collide', async (t) => {
  const lasting = [...names(600), ...collidingPair()];
  const state = hashOf(lasting);
  const seen: string[] = [];
  let cursor = 0;
  let largestPage = 0;
  do {
    cursor = withHash(state, (hash) => {
      const page = hash.page(cursor, 1);
      largestPage = Math.max(largestPage, page.entries.length);
      hash.delete(bytes(`passing${seen.length - 3}`));
      for (const { member } of page.entries) seen.push(text(member));
      hash.set(bytes(`passing${seen.length}`), bytes(''));
      return page.cursor;
    });
  } while (cursor !== 0);
  t.strictSame(seen.filter((field) => !field.startsWith('passing')).sort(), lasting.sort());
  t.equal(largestPage, 2, 'the colliding fields share a page');
});

t.test('pages of large values are bounded in bytes', async (t) => {
  const state = hashOf(names(12), 'v'.repeat(2 * 1024 * 1024));
  const lengths = withHash(state, (hash) => Array.from(hash.pages(), ({ length }) => length));
  t.strictSame(lengths, [4, 4, 4]);
});

/** Asserts that Pearson's statistic is within five standard deviations of that of a uniform draw. */
function assertUniform(drawn: readonly Uint8Array[], population: number): void {
  const counts = new Map<string, number>();
  for (const member of drawn.map(text)) counts.set(member, (counts.get(member) ?? 0) + 1);
  const expected = drawn.length / population;
  let statistic = (population - counts.size) * expected;
  for (const count of counts.values()) statistic += (count - expected) ** 2 / expected;
  assert.ok(statistic < population + 5 * Math.sqrt(2 * population), `chi-square is ${statistic}`);
}

t.test('random fields are uniform, whether the hash is read whole or in windows', async () => {
  const random = createPrng(1);
  for (const [population, count, isDistinct] of [
    [10, 1, false],
    [10, 4, true],
    [200, 1, false],
    [200, 3, true],
    [9000, 1000, false],
  ] as const) {
    withHash(hashOf(names(population)), (hash) => {
      const samples = Array.from({ length: Math.min(40_000, 40 * population) / count }, () =>
        hash.sample(random, count, isDistinct).map(({ member }) => member),
      );
      for (const sample of samples) assert.equal(isDistinct ? new Set(sample.map(text)).size : sample.length, count);
      assertUniform(samples.flat(), population);
    });
  }
});

t.test('sampling ends although all fields lie in one window', async (t) => {
  const clustered = names(400_000).filter((name) => keyHash(name, 0) < 2 ** 32 / 400);
  const random = createPrng(1);
  withHash(hashOf(clustered), (hash) => {
    for (let round = 0; round < 5; round++) t.equal(hash.sample(random, 2, true).length, 2);
  });
});

t.test('random members and pops of a set are uniform', async () => {
  const random = createPrng(1);
  withSet(new CollectionState(), (set) => {
    set.add(names(50).map(bytes));
    assertUniform(set.sample(random, 5000, false), 50);
    assertUniform(Array.from({ length: 500 }, () => set.sample(random, 10, true)).flat(), 50);
    const popped = Array.from({ length: 2500 }, () => {
      const members = pop(set, 1, 0);
      set.add(members);
      return members;
    });
    assertUniform(popped.flat(), 50);
  });
});

t.test('pops and whole reads of a set never scan, so tombstones cannot slow them', async (t) => {
  withSet(new CollectionState(), (set) => {
    set.add(names(1000).map(bytes));
    set.collection.scan = () => assert.fail('a scan');
    t.equal(pop(set, 990, 0).length, 990);
    t.equal(set.all().length, 10);
  });
});

t.test('a small set of integers is in numeric order', async (t) => {
  const ordered = ['-9223372036854775808', '-5', '0', '9', '10', '9007199254740992', '9007199254740993'];
  withSet(new CollectionState(), (set) => {
    set.add(ordered.toReversed().map(bytes));
    t.strictSame(set.all().map(text), ordered);
  });
});
