import { deepStrictEqual } from 'node:assert/strict';
import { UNMETERED } from '../../../../src/kv/collections/meter.js';
import t from 'tap';
import { latin1Slice, latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { SortedSet, sortByScore, type ScoredMember } from '../../../../src/kv/collections/sorted-set.js';
import { pick } from '../../../fixtures/call-commands.js';
import { CollectionState } from '../../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';

const NODE_BYTES = 256;
const SCORES = [-Infinity, -Number.MAX_VALUE, -1, -5e-324, 0, 5e-324, 1 - 2 ** -53, 1, Number.MAX_VALUE, Infinity];

type Pair = readonly [member: string, score: number];

function pairOf({ member, score }: ScoredMember): Pair {
  return [latin1Slice(member, 0, member.length), score];
}

function entryOf([member, score]: Pair): ScoredMember {
  return { member: latin1ToBytes(member), score };
}

function inOrder(model: ReadonlyMap<string, number>): Pair[] {
  return [...model].sort(([a, x], [b, y]) => (x < y || (x === y && a < b) ? -1 : 1));
}

/** Members with a common prefix beyond the tree's separators, beyond the table's sub-keys, and beyond a node. */
function drawPair(prng: Prng): Pair {
  const member = '\xfe'.repeat(pick(prng, [0, 0, 0, 40, 70, 300])) + '\0'.repeat(prng.between(0, 1));
  return [member + prng.between(0, 40), prng.between(0, 1) === 0 ? pick(prng, SCORES) : prng.between(-9, 9)];
}

/** Runs `work` on the set of the key `z` and stores it. */
function change<T>(state: CollectionState, work: (set: SortedSet) => T): T {
  return state.transact((tx) => {
    const set = new SortedSet(tx.collection('z', 'zset') ?? tx.create('z', 'zset'), NODE_BYTES);
    const result = work(set);
    tx.store(set.collection);
    return result;
  });
}

/** Applies one random write to the set and the model. Returns what each of them reports. */
function write(prng: Prng, set: SortedSet, model: Map<string, number>): readonly [found: number, expected: number] {
  const pairs = Array.from({ length: prng.between(1, pick(prng, [2, 60])) }, () => drawPair(prng));
  const kind = prng.between(0, 9);
  if (kind < 6) {
    const changed = pairs.filter(([member, score]) => model.get(member) !== score && model.set(member, score));
    return [set.add(pairs.map(entryOf)), changed.length];
  }
  if (kind < 8) {
    const removed = pairs.filter(([member]) => model.delete(member));
    return [set.remove(pairs.map(([member]) => latin1ToBytes(member))), removed.length];
  }
  const first = pick(prng, [0, prng.between(0, model.size)]);
  const count = pick(prng, [model.size - first, prng.between(0, model.size - first), Math.min(1, model.size - first)]);
  for (const [member] of inOrder(model).slice(first, first + count)) model.delete(member);
  set.removeRange(first, count);
  return [set.length, model.size];
}

function reads(set: SortedSet, probes: readonly Pair[]): unknown {
  const scanned: Pair[] = [];
  let cursor = 0;
  do {
    const page = set.page(cursor, 50);
    scanned.push(...page.entries.map(pairOf));
    cursor = page.cursor;
  } while (cursor !== 0);
  return {
    ascending: [...set.entries()].map(pairOf),
    descending: [...set.range(0, set.length, true)].map(pairOf),
    scanned: scanned.length === set.length && inOrder(new Map(scanned)),
    probes: probes
      .map(entryOf)
      .map((probe) => [
        set.scoreOf(probe.member),
        set.rankOf(probe.member),
        [false, true].map((orEqual) => [set.countBelow(probe.score, orEqual), set.countBefore(probe, orEqual)]),
      ]),
  };
}

function expectedReads(model: ReadonlyMap<string, number>, probes: readonly Pair[]): unknown {
  const all = inOrder(model);
  const count = (matches: (member: string, score: number) => boolean): number =>
    all.filter((pair) => matches(...pair)).length;
  return {
    ascending: all,
    descending: all.toReversed(),
    scanned: all,
    probes: probes.map(([member, score]) => [
      model.get(member) ?? null,
      model.has(member) ? all.findIndex(([other]) => other === member) : null,
      [
        [count((_, s) => s < score), count((m, s) => s < score || (s === score && m < member))],
        [count((_, s) => s <= score), count((m, s) => s < score || (s === score && m <= member))],
      ],
    ]),
  };
}

t.test('a sorted set behaves as its model, across checkpoints and restarts, and leaves no records', async (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(2, 12); seed++) {
    const prng = createPrng(seed);
    const state = new CollectionState();
    const model = new Map<string, number>();
    for (let step = 0; step < 150; step++) {
      const [found, expected] = change(state, (set) => write(prng, set, model));
      deepStrictEqual(found, expected, `seed ${seed}, step ${step}`);
      if (prng.between(0, 19) === 0) state.checkpoint();
      if (prng.between(0, 29) === 0) state.restart();
      const probes = Array.from({ length: 5 }, () => drawPair(prng));
      const read = change(state, (set) => reads(set, probes));
      deepStrictEqual(read, expectedReads(model, probes), `seed ${seed}, step ${step}`);
    }
    change(state, (set) => set.removeRange(0, set.length));
    t.equal(state.storedElements(), 0, `seed ${seed}`);
  }
});

t.test('a filled set equals one whose members were added', async (t) => {
  const prng = createPrng(FIRST_SEED);
  const model = new Map(Array.from({ length: 300 }, () => drawPair(prng)));
  const entries = [...model].map(entryOf);
  sortByScore(entries, UNMETERED);
  const state = new CollectionState();
  change(state, (set) => set.load(entries));
  const probes = [...model].slice(0, 20);
  t.strictSame(
    change(state, (set) => reads(set, probes)),
    expectedReads(model, probes),
  );
});

t.test('negative zero sorts as zero, and keeps its sign where Redis keeps it', async (t) => {
  const state = new CollectionState();
  const add = (...pairs: Pair[]): number => change(state, (set) => set.add(pairs.map(entryOf)));
  const long = 'c'.repeat(65);
  add(['b', -0]);
  add([long, -0], ['a', 0], ['d', 0]);
  t.equal(add(['a', -0], [long, 0]), 0, 'the other zero is no change');
  const signs = change(state, (set) => [...set.entries()].map(({ score }) => Object.is(score, -0)));
  t.strictSame(signs, [false, false, true, false]);
  const counts = change(state, (set) => [0, -0].flatMap((zero) => [false, true].map((or) => set.countBelow(zero, or))));
  t.strictSame(counts, [0, 4, 0, 4]);
});

t.test('the work of ranks and pops is logarithmic, and that of removing all members constant', async (t) => {
  const workAt = (length: number): readonly number[] => {
    const state = new CollectionState();
    change(state, (set) => set.load(Array.from({ length }, (_, score) => entryOf([`member ${score}`, score]))));
    const operations: ((set: SortedSet) => unknown)[] = [
      (set) => set.rankOf(latin1ToBytes(`member ${length / 2}`)),
      (set) => set.countBelow(length / 3, true),
      (set) => set.removeRange(0, 1),
      (set) => set.add([entryOf(['new', length / 2])]),
      (set) => set.removeRange(0, set.length),
    ];
    return operations.map((operation) =>
      state.transact((tx) => {
        const set = new SortedSet(tx.collection('z', 'zset') ?? tx.create('z', 'zset'), NODE_BYTES);
        operation(set);
        tx.store(set.collection);
        return tx.budget.spent;
      }),
    );
  };
  const [small, large] = [workAt(200), workAt(10_000)];
  for (const [at, work] of large.entries()) t.ok(work < 3 * (small[at] ?? 0), `${work} against ${small[at]}`);
  t.equal(large.at(-1), small.at(-1));
});
