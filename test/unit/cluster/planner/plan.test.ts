import t from 'tap';
import { plan } from '../../../../src/cluster/planner/plan.js';
import type { Assignment, Strategy } from '../../../../src/cluster/planner/types.js';
import { id, leastMoves, loads, placed, replicas, withoutHolder } from './cluster.js';
import * as fc from '../../../fixtures/fast-check.js';

const STRATEGIES: readonly Strategy[] = ['balanced', 'ring', 'rendezvous'];
const spread = (values: readonly number[]): number => Math.max(...values) - Math.min(...values);

t.test('one replica more or less: the fewest moves, and equal loads before and after', (t) => {
  for (const [from, to, moves] of [
    [3, 4, 768],
    [5, 6, 512],
    [6, 5, 512],
    [10, 11, 279],
    [10, 9, 307],
  ] as const) {
    const before = plan({ partitions: 1024, factor: 3, candidates: replicas(from), current: null });
    const after = plan({ partitions: 1024, factor: 3, candidates: replicas(to), current: before.assignment });
    t.equal(after.moves.length, moves, `${from} to ${to} replicas`);
    t.equal(leastMoves(before.assignment, replicas(to), 3), moves);
    t.ok(spread(loads(before)) <= 1 && spread(loads(after)) <= 1);
    t.equal(withoutHolder(before.assignment, after.assignment), 0);
    t.strictSame([before.violations, after.violations], [[], []]);
  }
  t.end();
});

t.test('from any assignment: each partition has its copies on different replicas, loads are equal, moves few', (t) => {
  const cases = fc.record({
    count: fc.integer({ min: 3, max: 12 }),
    factor: fc.integer({ min: 1, max: 3 }),
    present: fc.array(fc.uniqueArray(fc.integer({ min: 1, max: 15 }), { maxLength: 4 }), {
      minLength: 1,
      maxLength: 64,
    }),
  });
  fc.assert(
    fc.property(cases, ({ count, factor, present }) => {
      const candidates = replicas(count);
      const current = present.map((numbers) => numbers.map((number) => id(`n${number}`)));
      const { assignment, moves, load, violations } = plan({ partitions: current.length, factor, candidates, current });
      const made = moves.filter(({ to }) => to !== null).length;
      return (
        assignment.every((ids) => ids.length === factor && new Set(ids).size === factor) &&
        spread([...load.values()]) <= 1 &&
        made >= leastMoves(current, candidates, factor) &&
        violations.length === 0
      );
    }),
  );
  t.end();
});

t.test('the moves lead from the present assignment to the new one', (t) => {
  const present = fc.array(fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 5 }), {
    minLength: 1,
    maxLength: 32,
  });
  fc.assert(
    fc.property(present, fc.constantFrom(...STRATEGIES), (numbers, strategy) => {
      const current = numbers.map((each) => each.map((number) => id(`n${number}`)));
      const { assignment, moves } = plan({
        partitions: current.length,
        factor: 3,
        candidates: replicas(7),
        current,
        strategy,
      });
      const reached = current.map((ids) => new Set(ids));
      for (const { partition, from, to } of moves) {
        if (from !== null && reached[partition]?.delete(from) !== true) return false;
        if (to !== null) reached[partition]?.add(to);
      }
      return assignment.every(
        (ids, partition) =>
          reached[partition]?.size === ids.length && ids.every((each) => reached[partition]?.has(each)),
      );
    }),
  );
  t.end();
});

t.test('a replica that is no candidate any more gives away its partitions, and no other moves', (t) => {
  const before = plan({ partitions: 256, factor: 3, candidates: replicas(8), current: null });
  const drained = id('n3');
  const candidates = replicas(8).filter((candidate) => candidate.id !== drained);
  const { moves, load } = plan({ partitions: 256, factor: 3, candidates, current: before.assignment });
  t.equal(moves.length, before.load.get(drained));
  t.ok(moves.every(({ from }) => from === drained));
  t.notOk(load.has(drained));
  t.end();
});

t.test('a balanced assignment stays as it is; present holders come first in a new one', (t) => {
  const request = { partitions: 128, factor: 3, candidates: replicas(5) };
  const before = plan({ ...request, current: null });
  t.strictSame(before.moves, [], 'in a new keyspace there is nothing to move');
  const again = plan({ ...request, current: before.assignment });
  t.strictSame([again.assignment, again.moves], [before.assignment, []]);

  const after = plan({ ...request, candidates: replicas(9), current: before.assignment });
  for (const [partition, ids] of after.assignment.entries()) {
    const isPresent = ids.map((each) => before.assignment[partition]?.includes(each));
    t.strictSame(
      isPresent,
      isPresent.toSorted((one, other) => Number(other) - Number(one)),
    );
  }
  t.end();
});

t.test('more or fewer copies: nothing else moves', (t) => {
  const request = { partitions: 60, candidates: replicas(6) };
  const three = plan({ ...request, factor: 3, current: null });
  const five = plan({ ...request, factor: 5, current: three.assignment });
  t.equal(five.moves.length, 120);
  t.ok(five.moves.every(({ from, to }) => from === null && to !== null));
  const two = plan({ ...request, factor: 2, current: five.assignment });
  t.equal(two.moves.length, 180);
  t.ok(two.moves.every(({ from, to }) => from !== null && to === null));
  t.ok(spread(loads(two)) <= 1);
  t.end();
});

t.test('the order of the candidates does not matter', (t) => {
  const candidates = placed({ eu: { a: 2, b: 3 }, us: { a: 1, b: 2 } });
  const current: Assignment = Array.from({ length: 50 }, (_, at) => [id(`eu-a${(at % 2) + 1}`), id('gone')]);
  fc.assert(
    fc.property(
      fc.shuffledSubarray(candidates, { minLength: candidates.length }),
      fc.constantFrom(...STRATEGIES),
      fc.constantFrom(
        3,
        new Map([
          ['us', 1],
          ['eu', 2],
        ]),
      ),
      (shuffled, strategy, factor) => {
        const request = { partitions: 50, factor, current, strategy };
        const [one, other] = [plan({ ...request, candidates }), plan({ ...request, candidates: shuffled })];
        return JSON.stringify([one, [...one.load]]) === JSON.stringify([other, [...other.load]]);
      },
    ),
    { numRuns: 50 },
  );
  t.end();
});

t.test('small keyspaces do not all lie on the same replicas', (t) => {
  const used = new Set<string>();
  for (let at = 0; at < 20; at++) {
    const request = { keyspace: `keyspace-${at}`, partitions: 1, factor: 3, candidates: replicas(9), current: null };
    for (const each of plan(request).assignment.flat()) used.add(each);
  }
  t.equal(used.size, 9);
  t.end();
});

t.test('what cannot be planned is refused', (t) => {
  const request = { partitions: 2, factor: 1, candidates: replicas(2), current: null };
  t.throws(() => plan({ ...request, partitions: 0 }), /partition count is a positive integer/);
  t.throws(() => plan({ ...request, factor: -1 }), /replication factor is a non-negative integer/);
  t.throws(() => plan({ ...request, current: [[]] }), /the current assignment has 2 partitions, not 1/);
  t.throws(() => plan({ ...request, current: [[], [id('n1'), id('n1')]] }), /names a replica twice/);
  t.throws(() => plan({ ...request, candidates: [...replicas(2), ...replicas(1)] }), /named twice/);
  t.end();
});
