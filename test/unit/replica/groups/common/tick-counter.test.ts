import t from 'tap';
import { systemClock, type Clock } from '../../../../../src/base/clock.js';
import { TickCounter } from '../../../../../src/replica/groups/common/tick-counter.js';

t.test('ticks are counted whole, and what is missing is known', (t) => {
  let nowMs = 1000;
  const ticks = new TickCounter({ monotonicMs: () => nowMs, wallMs: () => 0 }, 10);
  nowMs += 9;
  t.equal(ticks.uncounted, 0);
  t.equal(ticks.take(nowMs), 0);
  nowMs += 16;
  t.equal(ticks.uncounted, 2);
  t.equal(ticks.take(nowMs), 2);
  t.equal(ticks.lastMs, 1020);
  nowMs += 30;
  t.equal(ticks.isLateAt(nowMs), true);
  t.equal(ticks.takeSuspension(), false, 'a clock that does not know says nothing');
  t.end();
});

t.test('a suspended machine is noticed once, although the monotonic clock stopped', (t) => {
  let asleepMs = 5_000_000;
  const clock: Clock = { monotonicMs: () => 1000, wallMs: () => 0, asleepMs: () => asleepMs };
  const ticks = new TickCounter(clock, 10);
  asleepMs += 20;
  t.equal(ticks.takeSuspension(), false, 'the two clocks are not read in one instant');
  asleepMs += 3000;
  t.equal(ticks.uncounted, Infinity, 'no lease holds until the next tick');
  t.equal(ticks.takeSuspension(), true);
  t.equal(ticks.uncounted, 0);
  t.equal(ticks.takeSuspension(), false);
  t.end();
});

t.test('the time asleep of this machine does not drift', { skip: systemClock.asleepMs === undefined }, async (t) => {
  const before = systemClock.asleepMs?.() ?? 0;
  await new Promise((resolve) => setImmediate(resolve));
  t.ok(Math.abs((systemClock.asleepMs?.() ?? 0) - before) < 1000);
});
