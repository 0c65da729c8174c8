import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { silentLogger, type Logger } from '../../../src/base/logger.js';
import { ThreadWatch } from '../../../src/host/thread-watch.js';

t.test('a thread that answers late is reported once, and once more when it goes on', async (t) => {
  const events: string[] = [];
  const log = (event: string): number => events.push(event);
  let next: (() => void) | null = null;
  const after = (_delayMs: number, task: () => void): (() => void) => {
    next = task;
    return () => (next = null);
  };
  const pass = (): void => next?.();
  const watch = new ThreadWatch({
    replica: replicaId('n1'),
    logger: { error: log, warn: log } as unknown as Logger,
    scheduler: { after },
    ping: () => events.push('ping'),
  });
  watch.begin();
  watch.answered();
  pass();
  t.strictSame(events.splice(0), ['ping', 'ping']);
  for (let at = 0; at < 5; at++) pass();
  t.strictSame(events.splice(0), ['thread_blocked']);
  watch.answered();
  pass();
  t.strictSame(events.splice(0), ['thread_resumed', 'ping']);
  watch.end();
  t.equal(next, null);
});

t.test('a start that lasts is reported every minute, until it ends', async (t) => {
  const details: unknown[] = [];
  const timers: (() => void)[] = [];
  const watch = new ThreadWatch({
    replica: replicaId('n1'),
    logger: { ...silentLogger, warn: (_event, fields) => details.push(fields?.['detail']) },
    scheduler: { after: (_delayMs, task) => (timers.push(task), () => timers.pop()) },
    ping: () => undefined,
  });
  watch.beginStart();
  timers.pop()?.();
  timers.pop()?.();
  t.matchStrict(details, [/starting for 1 min/, /starting for 2 min/]);
  watch.end();
  t.strictSame(timers, []);
});
