import t from 'tap';
import { ExecutionWindow } from '../../../src/replica/execution-window.js';

const UNLIMITED = 10_000;

function sizeOf(window: ExecutionWindow, nowMs: number): number {
  let pending = 0;
  while (pending < UNLIMITED && window.admits(pending, nowMs)) pending++;
  return pending;
}

t.test('the window holds 100 ms of commands, and at least five', async (t) => {
  const sizes = [0, 0.125, 10, 200].map((elapsedMs) => {
    const window = new ExecutionWindow();
    window.onExecuted(elapsedMs, 0);
    return sizeOf(window, 0);
  });
  t.same(sizes, [UNLIMITED, 800, 10, 5]);
});

t.test('the window reopens when commands become fast', async (t) => {
  const window = new ExecutionWindow();
  for (let n = 0; n < 10_000; n++) window.onExecuted(20, 0);
  for (let n = 0; n < 500; n++) window.onExecuted(0.1, 0);
  t.ok(sizeOf(window, 0) > 900);
});

t.test('a replica that executes nothing, such as a former leader, has no window', async (t) => {
  const window = new ExecutionWindow();
  t.equal(sizeOf(window, 0), UNLIMITED);
  window.onExecuted(20, 0);
  t.equal(sizeOf(window, 6000), UNLIMITED);
  window.onExecuted(1, 6000);
  t.equal(sizeOf(window, 6000), 100, 'old samples are discarded');
});
