import t from 'tap';
import { partitionOf } from '../../../../src/base/hash-slot.js';
import { preferredLeaders } from '../../../../src/cluster/planner/leaders.js';
import { plan } from '../../../../src/cluster/planner/plan.js';
import { split } from '../../../../src/cluster/planner/split.js';
import { loads, replicas } from './cluster.js';

t.test('a key stays on its replicas when its partition is split', (t) => {
  const { assignment } = plan({ partitions: 16, factor: 3, candidates: replicas(5), current: null });
  const halves = split(assignment);
  t.equal(halves.length, 32);
  for (let at = 0; at < 500; at++) {
    t.strictSame(halves[partitionOf(`key:${at}`, 32)], assignment[partitionOf(`key:${at}`, 16)]);
  }
  t.end();
});

t.test('after a split only the surplus of a rounded share moves, and the leaders stay equal', (t) => {
  for (const count of [3, 4, 5, 7, 12]) {
    const candidates = replicas(count);
    let { assignment } = plan({ partitions: 16, factor: 3, candidates, current: null });
    let leaders = preferredLeaders({ assignment, candidates });
    for (let partitions = 32; partitions <= 256; partitions *= 2) {
      const halves = split(assignment);
      const next = plan({ partitions, factor: 3, candidates, current: halves });
      t.ok(next.moves.length < count, `${next.moves.length} moves of ${partitions * 3} copies`);
      t.ok(Math.max(...loads(next)) - Math.min(...loads(next)) <= 1);
      leaders = preferredLeaders({ assignment: next.assignment, candidates, current: split(leaders) });
      const led = candidates.map(({ id }) => leaders.filter((leader) => leader === id).length);
      t.ok(Math.max(...led) - Math.min(...led) <= 1);
      ({ assignment } = next);
    }
  }
  t.end();
});

t.test('a split and a new replica in one plan: the new one gets its share, no more', (t) => {
  const before = plan({ partitions: 64, factor: 3, candidates: replicas(4), current: null });
  const { moves, load } = plan({
    partitions: 128,
    factor: 3,
    candidates: replicas(6),
    current: split(before.assignment),
  });
  t.equal(moves.length, 128);
  t.strictSame([...new Set(load.values())], [64]);
  t.end();
});
