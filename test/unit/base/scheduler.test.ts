import t from 'tap';
import { backgroundScheduler, chained, systemScheduler } from '../../../src/base/scheduler.js';

const TIMER_MS_MAX = 2 ** 31 - 1;

t.test('a delay beyond the range of a timer does not end at once', async (t) => {
  const fired: string[] = [];
  const cancels = [systemScheduler, backgroundScheduler].flatMap((scheduler) =>
    [TIMER_MS_MAX + 0.5, 1e13, Infinity].map((delayMs) => scheduler.after(delayMs, () => fired.push(`${delayMs}`))),
  );
  // Node.js gives such a timer the delay 1, and fires timers in the order of their ends.
  await new Promise<void>((resolve) => systemScheduler.after(2, resolve));
  for (const cancel of cancels) cancel();
  t.strictSame(fired, []);
});

t.test('a long delay takes several timers, of which the running one is cancelled', async (t) => {
  const [log, tasks] = [[] as string[], [] as (() => void)[]];
  const after = chained((delayMs, task) => {
    log.push(`start ${delayMs}`);
    tasks.push(task);
    return () => log.push(`cancel ${delayMs}`);
  });
  const cancel = after(2 * TIMER_MS_MAX + 7, () => log.push('task'));
  while (tasks.length > 0) tasks.pop()?.();
  cancel();
  t.strictSame(log, [`start ${TIMER_MS_MAX}`, `start ${TIMER_MS_MAX}`, 'start 7', 'task', 'cancel 7']);
});
