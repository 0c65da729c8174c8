import t from 'tap';
import { systemClock } from '../../../src/base/clock.js';
import { runningClock } from '../../../src/base/running-clock.js';
import { elapsedMsOf } from '../../../src/base/suspensions.js';

t.test('a stall and a suspension age keys, but fire no election timeout', async (t) => {
  const machine = { nowMs: 0, asleepMs: 0 };
  t.intercept(systemClock, 'monotonicMs', { value: () => machine.nowMs });
  t.intercept(systemClock, 'asleepMs', { value: () => machine.asleepMs });
  t.intercept(systemClock, 'wallMs', { value: () => machine.nowMs + machine.asleepMs });
  const clock = runningClock(50);
  const elapsedMs = elapsedMsOf(clock);
  Object.assign(machine, { nowMs: 3000, asleepMs: 60_000 });
  t.strictSame([clock.monotonicMs(), elapsedMs()], [50, 63_000]);
});
