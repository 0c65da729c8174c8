import t from 'tap';
import { preferredLeaders } from '../../../../src/cluster/planner/leaders.js';
import { plan } from '../../../../src/cluster/planner/plan.js';
import { id, placed, replicas } from './cluster.js';
import * as fc from '../../../fixtures/fast-check.js';

function counts(leaders: readonly (string | null)[]): number[] {
  const found = new Map<string | null, number>();
  for (const leader of leaders) found.set(leader, (found.get(leader) ?? 0) + 1);
  return [...found.values()];
}

t.test('every replica leads equally many of the partitions that it holds', (t) => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 100 }), (count, partitions) => {
      const candidates = replicas(count);
      const { assignment } = plan({ partitions, factor: Math.min(3, count), candidates, current: null });
      const leaders = preferredLeaders({ assignment, candidates });
      const led = candidates.map((candidate) => leaders.filter((leader) => leader === candidate.id).length);
      return (
        Math.max(...led) - Math.min(...led) <= 1 &&
        leaders.every((leader, partition) => leader !== null && assignment[partition]?.includes(leader))
      );
    }),
    { numRuns: 50 },
  );
  t.end();
});

t.test('leaders are in the preferred region, where a partition has a copy there', (t) => {
  const candidates = placed({ eu: { a: 3 }, us: { a: 3 } });
  const factor = new Map([
    ['eu', 2],
    ['us', 1],
  ]);
  const { assignment } = plan({ partitions: 60, factor, candidates, current: null });
  t.strictSame(counts(preferredLeaders({ assignment, candidates, region: 'us' })), [20, 20, 20]);
  const only = assignment.map((ids, partition) => (partition < 30 ? ids : ids.filter((each) => each.startsWith('eu'))));
  const leaders = preferredLeaders({ assignment: only, candidates, region: 'us' });
  t.equal(leaders.filter((leader) => leader?.startsWith('us')).length, 30);
  t.equal(leaders.filter((leader) => leader?.startsWith('eu')).length, 30);
  t.end();
});

t.test('leaders change only where the loads require it', (t) => {
  const before = plan({ partitions: 120, factor: 3, candidates: replicas(3), current: null });
  const current = preferredLeaders({ assignment: before.assignment, candidates: replicas(3) });
  const candidates = replicas(4);
  const { assignment } = plan({ partitions: 120, factor: 3, candidates, current: before.assignment });
  const leaders = preferredLeaders({ assignment, candidates, current });
  t.strictSame(counts(leaders), [30, 30, 30, 30]);
  const changed = leaders.filter((leader, partition) => leader !== current[partition]);
  t.strictSame(new Set(changed), new Set(['n4']), 'only the new replica takes over');
  t.end();
});

t.test('a partition that no candidate holds has no leader', (t) => {
  t.strictSame(preferredLeaders({ assignment: [[id('gone')], []], candidates: replicas(2) }), [null, null]);
  t.end();
});
