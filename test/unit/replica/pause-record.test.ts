import t from 'tap';
import { PauseRecord } from '../../../src/replica/pause-record.js';

let nowMs = 0;
const clock = { monotonicMs: (): number => nowMs };
const PAUSE = { kind: 'pause', timeoutMs: 1000, mode: 'all' } as const;

t.test('a report has the remaining time and the strictest mode, until the pause runs out', async (t) => {
  const record = new PauseRecord(clock);
  t.equal(record.report, null);
  record.note(PAUSE);
  nowMs += 100;
  record.note({ kind: 'pause', timeoutMs: 1, mode: 'write' });
  nowMs += 200;
  t.strictSame(record.report, { order: { ...PAUSE, timeoutMs: 700 }, ageMs: 200 });
  nowMs += 700;
  t.equal(record.report, null);
});

t.test('a slow report does not undo an order that has overtaken it', async (t) => {
  const record = new PauseRecord(clock);
  const askedMs = nowMs++;
  record.note({ kind: 'unpause' });
  nowMs += 500;
  t.strictSame([record.adopt({ order: PAUSE, ageMs: 0 }, askedMs), record.rest], [false, null]);
  t.strictSame([record.adopt({ order: PAUSE, ageMs: 100 }, nowMs), record.rest], [true, PAUSE]);
});
