import t from 'tap';
import type { Scheduler } from '../../../../src/base/scheduler.js';
import { TickTimer } from '../../../../src/replica/loop/tick-timer.js';

/** Ticks of 10 ms, 5 of them at once while idle. */
function ticking() {
  const state = { nowMs: 0, fire: (): void => undefined, everyMs: 0, next: [] as (() => void)[] };
  const ticked: (readonly [ticks: number, all: number])[] = [];
  const scheduler: Partial<Scheduler> = {
    every: (intervalMs, task) => {
      state.everyMs = intervalMs;
      state.fire = task;
      return () => (state.everyMs = 0);
    },
    nextTurn: (task) => state.next.push(task),
  };
  const timer = new TickTimer({
    clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
    scheduler: scheduler as Scheduler,
    timing: { tickMs: 10 },
    onTicks: (ticks, all) => ticked.push([ticks, all]),
  });
  const pass = (ms: number): readonly unknown[] => {
    state.nowMs += ms;
    state.fire();
    return ticked.splice(0);
  };
  timer.start();
  return { pass, state, timer };
}

t.test('it fires once per tick, and less often while idle', (t) => {
  const { pass, state, timer } = ticking();
  t.equal(state.everyMs, 10);
  t.strictSame(pass(10), [[1, 1]]);
  timer.slowDown(5);
  t.equal(state.everyMs, 50);
  t.strictSame(pass(50), [[5, 5]]);
  timer.wake();
  t.equal(state.everyMs, 10);
  timer.stop();
  t.equal(state.everyMs, 0);
  timer.wake();
  timer.slowDown(5);
  t.equal(state.everyMs, 0, 'a stopped one stays so');
  t.end();
});

t.test('members that wake up count no time of before, and nothing of it is lost for the links', (t) => {
  const { pass, state, timer } = ticking();
  timer.slowDown(5);
  state.nowMs += 34;
  timer.wake();
  t.equal(timer.counter.uncounted, 0, 'a lease may begin');
  t.strictSame(pass(6), [[1, 4]]);
  t.strictSame(pass(10), [[1, 1]]);
  t.end();
});

t.test('a pause of the process while idle is noticed by the next turn', (t) => {
  const { pass, state, timer } = ticking();
  timer.slowDown(5);
  state.nowMs += 60;
  t.equal(timer.counter.late, false, 'the timer may fire a little late');
  state.nowMs += 200;
  timer.wake();
  t.equal(timer.counter.late, true);
  t.strictSame(pass(10), [], 'what waits in the sockets is read first');
  state.next.shift()?.();
  t.strictSame(pass(10), [
    [27, 27],
    [1, 1],
  ]);
  t.end();
});
