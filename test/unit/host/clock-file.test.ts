import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import t from 'tap';
import { systemClock } from '../../../src/base/clock.js';
import { ClockFile } from '../../../src/host/clock-file.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const aheadBy = (aheadMs: number) => ({ ...systemClock, wallMs: () => Date.now() + aheadMs });

t.test('the saved time runs on by the boot clock, whatever the wall clock does', async (t) => {
  const dir = testDirectory(t);
  const file = new ClockFile(dir, systemClock);
  t.equal(file.load(), null);
  const beganMs = performance.now();
  file.save({ agreedMs: 1, floorMs: 1 });
  file.save({ agreedMs: 9000, floorMs: 8000 });
  await file.close();
  const { agreedMs = 0, floorMs = 0 } = new ClockFile(dir, aheadBy(1500)).load() ?? {};
  t.ok(agreedMs >= 9000 && agreedMs <= 9001 + performance.now() - beganMs, `${agreedMs}`);
  t.equal(Math.round(agreedMs - floorMs), 1000);
  t.equal(new ClockFile(dir, aheadBy(60_000)).load(), null, 'another offset of the boot clock means a reboot');
});

t.test('a sleep since the save is reported apart, as far as the wall clock agrees', async (t) => {
  const dir = testDirectory(t);
  const file = new ClockFile(dir, systemClock);
  const beganMs = performance.now();
  file.save({ agreedMs: 9000, floorMs: 8000 });
  await file.close();
  const saved = JSON.parse(readFileSync(join(dir, 'CLOCK'), 'utf8').split('\n')[0] ?? '') as Record<string, number>;
  // A file that was saved 4 s earlier by the uptime, and `wallMs` earlier by the wall clock.
  const loadAfter = (wallMs: number) => {
    const { agreed = 0, asleep = 0, wall = 0 } = saved;
    const text = JSON.stringify({ ...saved, agreed: agreed + 4000, asleep: asleep - 4000, wall: wall + 4000 - wallMs });
    writeFileSync(join(dir, 'CLOCK'), `${text}\n${crc32(text)}\n`);
    const { agreedMs = 0, sleptMs = 0 } = new ClockFile(dir, systemClock).load() ?? {};
    t.ok(agreedMs >= 8999 && agreedMs <= 9100 + performance.now() - beganMs, `${agreedMs} omits the sleep`);
    return Math.round(sleptMs / 1000);
  };
  t.strictSame([loadAfter(4000), loadAfter(0)], [4, 0]);
});

t.test('a file that is damaged or cannot be written counts as a reboot', async (t) => {
  const dir = testDirectory(t);
  const whole = new ClockFile(dir, systemClock);
  whole.save({ agreedMs: 9000, floorMs: 8000 });
  await whole.close();
  const bytes = readFileSync(join(dir, 'CLOCK'));
  const accepted = [...bytes.keys()].filter((at) =>
    [bytes.subarray(0, at - 1), bytes.map((byte, each) => (each === at ? byte ^ 2 : byte))].some((damaged) => {
      writeFileSync(join(dir, 'CLOCK'), damaged);
      return at > 0 && new ClockFile(dir, systemClock).load() !== null;
    }),
  );
  t.strictSame(accepted, [], 'no truncation and no flipped bit is accepted');
  mkdirSync(join(dir, 'CLOCK.new'));
  const file = new ClockFile(dir, systemClock);
  file.save({ agreedMs: 1, floorMs: 1 });
  await file.close();
  t.equal(file.load(), null);
});
