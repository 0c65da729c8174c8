import t from 'tap';
import { plan } from '../../../../src/cluster/planner/plan.js';
import type { Candidate, Plan, Strategy } from '../../../../src/cluster/planner/types.js';
import { id, loads, placed, replicas, withoutHolder } from './cluster.js';

const STRATEGIES: readonly Strategy[] = ['balanced', 'ring', 'rendezvous'];

/** The most copies of one partition that lie in the same place. */
function together({ assignment }: Plan, candidates: readonly Candidate[], placeOf: (one: Candidate) => string): number {
  const places = new Map(candidates.map((each) => [each.id, placeOf(each)]));
  return Math.max(
    ...assignment.map((ids) => {
      const counts = new Map<string | undefined, number>();
      for (const each of ids) counts.set(places.get(each), (counts.get(places.get(each)) ?? 0) + 1);
      return Math.max(...counts.values());
    }),
  );
}
const rackOf = ({ region, rack }: Candidate): string => `${region}/${rack}`;

t.test('a number per region: exactly so many copies there, equal loads within it', (t) => {
  const candidates = placed({ eu: { a: 2, b: 2, c: 1 }, us: { a: 2, b: 2 }, ap: { a: 1 } });
  const factor = new Map([
    ['us', 2],
    ['eu', 3],
  ]);
  for (const strategy of STRATEGIES) {
    const { assignment, load } = plan({ partitions: 100, factor, candidates, current: null, strategy });
    for (const ids of assignment) {
      t.strictSame(ids.map((each) => each.slice(0, 2)).toSorted(), ['eu', 'eu', 'eu', 'us', 'us']);
      t.equal(new Set(ids).size, 5);
    }
    t.equal(load.get(id('ap-a1')), 0, 'a region that is not named gets nothing');
    if (strategy !== 'balanced') continue;
    t.strictSame(new Set([...load].filter(([each]) => each.startsWith('us')).map(([, count]) => count)), new Set([50]));
  }
  t.end();
});

t.test('copies lie in different racks where there are enough, with every strategy', (t) => {
  const candidates = placed({ eu: { a: 3, b: 3, c: 3 } });
  for (const strategy of STRATEGIES) {
    const made = plan({ partitions: 200, factor: 3, candidates, current: null, strategy });
    t.equal(together(made, candidates, rackOf), 1, strategy);
    t.notOk(made.violations.some(({ rule }) => rule === 'racks'));
  }
  t.end();
});

t.test('a number of copies is spread over regions first, then over racks', (t) => {
  const candidates = placed({ eu: { a: 2, b: 2 }, us: { a: 2, b: 2 } });
  for (const strategy of STRATEGIES) {
    const made = plan({ partitions: 64, factor: 4, candidates, current: null, strategy });
    t.equal(
      together(made, candidates, ({ region }) => `${region}`),
      2,
      strategy,
    );
    t.equal(together(made, candidates, rackOf), 1, strategy);
  }
  t.end();
});

t.test('racks that are too few share copies evenly, and that is reported', (t) => {
  const candidates = placed({ eu: { a: 3, b: 3 } });
  const made = plan({ partitions: 64, factor: 4, candidates, current: null });
  t.equal(together(made, candidates, rackOf), 2);
  t.strictSame(made.violations, [{ rule: 'racks', region: null, partitions: 64 }]);
  t.end();
});

t.test('too few replicas in a region: all of them, and the missing copies are reported first', (t) => {
  const candidates = placed({ eu: { a: 1, b: 1 }, us: { a: 2 } });
  const factor = new Map([
    ['ap', 1],
    ['eu', 3],
    ['us', 2],
  ]);
  const made = plan({ partitions: 8, factor, candidates, current: null });
  t.strictSame(made.violations, [
    { rule: 'copies', region: 'ap', required: 1, placed: 0 },
    { rule: 'copies', region: 'eu', required: 3, placed: 2 },
    { rule: 'racks', region: 'us', partitions: 8 },
  ]);
  t.strictSame(loads(made), [8, 8, 8, 8]);
  const none = plan({ partitions: 1, factor: 3, candidates: [], current: null });
  t.strictSame([none.assignment, none.violations], [[[]], [{ rule: 'copies', region: null, required: 3, placed: 0 }]]);
  t.end();
});

t.test('racks go before balance: the replicas of a small rack hold more', (t) => {
  // Locations of 3, 3, 3 and 4 replicas and 4 copies: Riak's claim algorithm has it as an example without a solution.
  const candidates = placed({ eu: { a: 3, b: 3, c: 3, d: 4 } });
  const made = plan({ partitions: 512, factor: 4, candidates, current: null });
  t.equal(together(made, candidates, rackOf), 1);
  t.strictSame(made.violations, [{ rule: 'balance', region: null, least: 128, most: 171 }]);
  t.end();
});

t.test('three racks grow from one replica each: no partition changes all its replicas', (t) => {
  for (const [before, after] of [
    [1, 2],
    [1, 3],
    [2, 5],
  ] as const) {
    const racks = (size: number) => placed({ eu: { a: size, b: size, c: size } });
    const request = { partitions: 256, factor: 3 };
    const { assignment } = plan({ ...request, candidates: racks(before), current: null });
    const made = plan({ ...request, candidates: racks(after), current: assignment });
    t.equal(withoutHolder(assignment, made.assignment), 0, `${before} to ${after}`);
    t.ok(
      made.moves.every(({ from, to }) => from?.slice(0, 4) === to?.slice(0, 4)),
      'copies stay in their racks',
    );
  }
  t.end();
});

t.test('replicas without racks are apart', (t) => {
  const candidates = replicas(4);
  t.strictSame(plan({ partitions: 16, factor: 3, candidates, current: null }).violations, []);
  t.end();
});
