import t from 'tap';
import type { Scheduler } from '../../../../src/base/scheduler.js';
import { TickTimer } from '../../../../src/replica/loop/tick-timer.js';
import * as fc from '../../../fixtures/fast-check.js';

/** A timer with ticks of 10 ms, which has fired at 10 ms and has a deadline every fifth tick from then on. */
function sleeping() {
  const state = { nowMs: 0, fire: (): void => undefined, firesAtMs: 0, next: [] as (() => void)[], delivered: 0 };
  const needs = { dueTicks: 5, awaitsAnswers: false };
  const calls: string[] = [];
  const scheduler: Partial<Scheduler> = {
    after: (delayMs, task) => {
      state.firesAtMs = state.nowMs + delayMs;
      state.fire = task;
      return () => (state.firesAtMs = Infinity);
    },
    nextTurn: (task) => state.next.push(task),
  };
  const timer = new TickTimer({
    clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
    scheduler: scheduler as Scheduler,
    timing: { tickMs: 10 },
    needs: () => needs,
    onFired: () => undefined,
    onSlept: (ticks) => {
      state.delivered += ticks;
      calls.push(`slept ${ticks}`);
    },
    onDue: (ticks, all) => {
      state.delivered += ticks;
      calls.push(`due ${ticks} of ${all}`);
      return 5;
    },
  });
  const at = (nowMs: number, action = state.fire): string => {
    state.nowMs = nowMs;
    action();
    return calls.splice(0).join(', ');
  };
  timer.start();
  at(10);
  return { at, needs, state, timer };
}

t.test('the timer fires at the deadline, which an event can bring forward', async (t) => {
  const { at, state, timer } = sleeping();
  t.equal(state.firesAtMs, 60);
  t.equal(at(59), 'slept 4', 'an early firing');
  t.equal(at(61), 'due 1 of 5');
  t.equal(state.firesAtMs, 110, 'lateness does not accumulate');
  at(84, () => timer.wakeIn(1));
  t.equal(state.firesAtMs, 90);
  t.equal(at(90), 'slept 2, due 1 of 3');
  timer.stop();
  timer.wakeIn(1);
  t.equal(state.firesAtMs, Infinity);
});

t.test('while a request is in flight, each tick reaches the engines, and the deadline stays', async (t) => {
  const { at, needs, state, timer } = sleeping();
  needs.awaitsAnswers = true;
  at(12, () => timer.pulse());
  const fired = Array.from({ length: 6 }, () => at(state.firesAtMs));
  t.strictSame(fired, ['slept 1', 'slept 1', 'slept 1', 'slept 1', 'due 1 of 5', 'slept 1']);
  needs.awaitsAnswers = false;
  t.strictSame([at(80), state.firesAtMs], ['slept 1', 110]);
});

t.test('a pulse finds work that has arisen since the last one', async (t) => {
  const { at, needs, timer } = sleeping();
  at(12, () => timer.pulse());
  needs.dueTicks = 1;
  t.equal(at(20), 'due 1 of 1');
});

t.test('an overloaded replica gets only the ticks of deadlines, which members cap', async (t) => {
  const { at, needs, timer } = sleeping();
  needs.awaitsAnswers = true;
  at(12, () => timer.pulse());
  t.strictSame([at(70), at(90), at(100), at(110)], ['slept 4, due 2 of 6', 'due 2 of 2', 'due 1 of 1', 'slept 1']);
});

t.test('an event finds every elapsed tick delivered once', async (t) => {
  const events = fc.array(fc.tuple(fc.integer({ min: 0, max: 70 }), fc.integer({ min: 1, max: 6 })));
  const property = fc.property(events, (list) => {
    const { at, state, timer } = sleeping();
    return list.every(([afterMs, dueTicks]) => {
      const eventMs = state.nowMs + afterMs;
      while (state.firesAtMs <= eventMs) at(state.firesAtMs);
      at(eventMs, () => timer.catchUp());
      timer.wakeIn(dueTicks);
      return state.delivered === Math.floor(eventMs / 10) && state.firesAtMs <= 10 * (state.delivered + dueTicks);
    });
  });
  t.doesNotThrow(() => fc.assert(property));
});

t.test('a pause of the process beyond the deadline is noticed by the next turn', async (t) => {
  const { at, state, timer } = sleeping();
  state.nowMs = 70;
  t.equal(timer.counter.isLateAt(state.nowMs), false, 'the timer may fire a little late');
  t.equal(
    at(270, () => timer.catchUp()),
    'slept 4',
  );
  timer.wakeIn(1);
  t.strictSame([timer.counter.isLateAt(state.nowMs), timer.counter.uncounted], [true, 22]);
  t.equal(at(280), '', 'the sockets are read first');
  t.equal(at(280, state.next.shift()), 'due 23 of 27');
});
