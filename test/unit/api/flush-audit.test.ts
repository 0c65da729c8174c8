import t from 'tap';
import { FlushAudit, type Flush } from '../../../src/api/flush-audit.js';
import { revision } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';

function start() {
  const lines: Record<string, unknown>[] = [];
  const time = { nowMs: 0, endWindow: (): void => undefined };
  const audit = new FlushAudit(
    { ...silentLogger, warn: (_event, fields = {}) => void lines.push(fields) },
    { wallMs: () => time.nowMs },
    {
      after: (_ms, run) => {
        time.endWindow = run;
        return () => undefined;
      },
    },
  );
  const flush = (at: number, more: Partial<Flush> = {}): void => {
    time.nowMs = at;
    const who = { user: 'app', token: null, host: 'h', from: `h:${at}` };
    audit.record({
      action: 'flushdb',
      ...who,
      keyspace: 'k',
      result: 'ok',
      written: { revision: revision(at) },
      ...more,
    });
  };
  return { audit, flush, lines, time };
}

t.test('a flood is summarised, and hides no other client', async (t) => {
  const { flush, lines, time } = start();
  for (let at = 1; at <= 1000; at++) flush(at);
  flush(1001, { user: 'ann' });
  t.strictSame([lines.length, lines.at(-1)?.['user']], [11, 'ann']);
  time.endWindow();
  t.strictSame(lines.slice(11), [
    {
      action: 'flushdb',
      user: 'app',
      from: 'h:1000',
      keyspace: 'k',
      revision: 1000,
      details: {},
      result: 'ok',
      count: 990,
      first_revision: 11,
      first_time: '1970-01-01T00:00:00.011Z',
      last_time: '1970-01-01T00:00:01.000Z',
    },
  ]);
  flush(2000);
  t.equal(lines.length, 13, 'the next window has lines again');
});

t.test('a flood from many hosts is bounded, and counted in full when the server closes', async (t) => {
  const { audit, flush, lines } = start();
  for (let at = 1; at <= 5000; at++) flush(at, { host: `h${at}` });
  audit.close();
  t.strictSame([lines.length, lines.reduce((sum, { count = 1 }) => sum + Number(count), 0)], [202, 5000]);
});
