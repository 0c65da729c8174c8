import t from 'tap';
import { ElectionBackoff } from '../../../../src/engines/log/election-timeout.js';
import { elect } from './members.js';

t.test('a leader is elected whatever messages take, with the default timing', (t) => {
  for (const travelTicks of [1, 5, 10, 20, 30, 50]) {
    const times = Array.from({ length: 20 }, (_, seed) => elect(seed + 1, 1, travelTicks)?.ticks ?? Infinity);
    times.sort((x, y) => x - y);
    const [median = Infinity, worst = Infinity] = [times[10], times[19]];
    t.comment(`${10 * travelTicks} ms one way: elected after ${10 * median} ms, at worst ${10 * worst} ms`);
    t.ok(worst < 2000, `${travelTicks} ticks for a message`);
  }
  t.end();
});

t.test('timeouts grow with short terms after the third, and get back while a term lasts', (t) => {
  const backoff = new ElectionBackoff([15, 30]);
  const factors = Array.from({ length: 8 }, (_, at) => {
    backoff.noteTerm(10 * at);
    return backoff.factor(10 * at);
  });
  t.strictSame(factors, [1, 1, 1, 2, 4, 8, 8, 8]);
  const at = (ticks: number): number => backoff.factor(70 + 300 * ticks);
  t.strictSame([7.9, 8, 11.9, 12, 13.9, 14].map(at), [8, 4, 4, 2, 2, 1]);
  backoff.noteTerm(70 + 300 * 17);
  t.equal(at(17), 1, 'a leader that fails after that is replaced at once');
  t.end();
});

t.test('terms that end because the leader is gone change nothing', (t) => {
  const backoff = new ElectionBackoff([15, 30]);
  for (let term = 0; term < 10; term++) {
    backoff.markTermStable(50 * term);
    backoff.noteTerm(50 * term);
    t.equal(backoff.factor(50 * term), 1);
  }
  t.end();
});
