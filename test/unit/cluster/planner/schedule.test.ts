import t from 'tap';
import { plan } from '../../../../src/cluster/planner/plan.js';
import { estimate, schedule } from '../../../../src/cluster/planner/schedule.js';
import type { Move } from '../../../../src/cluster/planner/types.js';
import { id, replicas } from './cluster.js';

const move = (partition: number, from: string | null, to: string | null): Move => ({
  partition,
  from: from === null ? null : id(from),
  to: to === null ? null : id(to),
});

/** The partitions whose moves may begin. */
function begins(...request: Parameters<typeof schedule>): number[] {
  return schedule(...request)
    .map(({ partition }) => partition)
    .toSorted((one, other) => one - other);
}

t.test('each replica sends one and receives one at a time', (t) => {
  const moves = [move(0, 'a', 'b'), move(1, 'a', 'c'), move(2, 'c', 'b'), move(3, 'b', 'a'), move(4, null, 'c')];
  t.strictSame(begins(moves, []), [0, 3, 4]);
  t.strictSame(begins(moves, [move(9, 'a', 'c')]), [2, 3]);
  t.strictSame(begins(moves, [], { sending: 2, receiving: 2 }), [0, 1, 2, 3, 4]);
  t.end();
});

t.test('a partition has one move at a time, also to remove a copy', (t) => {
  const moves = [move(0, 'a', 'b'), move(0, 'c', 'd'), move(1, 'a', null), move(2, 'a', null)];
  t.strictSame(begins(moves, []), [0, 1, 2]);
  t.strictSame(begins(moves, [move(0, 'e', 'f'), move(1, null, 'g')]), [2]);
  t.end();
});

t.test('the replicas with the most work go first', (t) => {
  const moves = [move(0, 'a', 'b'), move(1, 'c', 'b'), move(2, 'c', 'd')];
  t.strictSame(schedule(moves, []), [moves[0], moves[2]], 'equals in the order of the plan');
  const more = [...moves, move(3, 'c', 'e')];
  t.strictSame(schedule(more, []), [more[1]], 'c has three to send');
  t.end();
});

t.test('a whole plan is carried out in about the estimated time', (t) => {
  for (const [from, to] of [
    [3, 5],
    [9, 6],
    [4, 12],
  ] as const) {
    const before = plan({ partitions: 128, factor: 3, candidates: replicas(from), current: null });
    const { moves } = plan({ partitions: 128, factor: 3, candidates: replicas(to), current: before.assignment });
    const { seconds, totalBytes, bytes } = estimate(
      moves,
      Array.from({ length: 128 }, () => 100),
      100,
    );
    t.equal(totalBytes, moves.length * 100);
    t.equal(bytes.length, moves.length);
    let left = [...moves];
    let rounds = 0;
    for (; left.length > 0; rounds++) {
      const begun = new Set(schedule(left, []));
      left = left.filter((each) => !begun.has(each));
    }
    t.ok(rounds >= seconds && rounds <= 1.1 * seconds + 1, `${rounds} rounds, estimated ${seconds}`);
  }
  t.end();
});

t.test('the estimate: the busiest replica, or the partition with the most to move, decides', (t) => {
  const sizes = [100, 300, 500];
  t.strictSame(estimate([move(0, 'a', 'b'), move(1, 'a', 'c'), move(2, 'a', null)], sizes, 50), {
    bytes: [100, 300, 0],
    totalBytes: 400,
    seconds: 8,
  });
  t.equal(estimate([move(0, 'a', 'b'), move(1, 'a', 'c')], sizes, 50, { sending: 2, receiving: 1 }).seconds, 6);
  t.equal(estimate([move(2, 'a', 'b'), move(2, 'c', 'd')], sizes, 50).seconds, 20);
  t.equal(estimate([], sizes, 50).seconds, 0);
  t.end();
});
