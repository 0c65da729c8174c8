import t from 'tap';
import { LIMITS } from '../../../src/base/limits.js';
import { SleepGate } from '../../../src/replica/sleep-gate.js';

function closedGate() {
  const state = { awaitsPeers: true, exchanges: 0, served: [] as number[] };
  const timers: (() => void)[] = [];
  const gate = new SleepGate({
    scheduler: { nextTurn: (task) => void timers.push(task), after: (_, task) => (timers.push(task), () => undefined) },
    askAgainMs: 100,
    awaitsPeers: () => state.awaitsPeers,
    exchangeClocks: () => void state.exchanges++,
  });
  const request = (number: number, needsTime: boolean): void => {
    if (gate.holds(needsTime)) gate.add(() => request(number, needsTime));
    else state.served.push(number);
  };
  return { request, state, timers };
}

t.test('requests keep their order, and the peers are asked until the wait ends', async (t) => {
  const { request, state, timers } = closedGate();
  for (const [number, needsTime] of [false, true, false].entries()) request(number, needsTime);
  timers.shift()?.();
  timers.shift()?.();
  t.strictSame([state.served, state.exchanges], [[0], 2]);
  state.awaitsPeers = false;
  timers.shift()?.();
  t.strictSame([state.served, timers.length], [[0, 1, 2], 0]);
});

t.test('a full queue lets all requests pass, in their order', async (t) => {
  const { request, state } = closedGate();
  const numbers = Array.from({ length: LIMITS.pendingReads + 2 }, (_, at) => at);
  for (const number of numbers) request(number, true);
  t.equal(state.served.join(), numbers.join());
});
