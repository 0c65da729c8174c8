import t from 'tap';
import { silentLogger, type Logger } from '../../../../src/base/logger.js';
import { FsyncMonitor } from '../../../../src/replica/loop/fsync-monitor.js';

const timing = { electionTimeoutMs: [150, 300], diskStallMs: 1000 } as const;

t.test('a slow disk is reported once in the log, with what to set', (t) => {
  const lines: unknown[] = [];
  const logger: Logger = { ...silentLogger, warn: (event, fields) => lines.push([event, fields]) };
  const disk = new FsyncMonitor({ timing, logger, stalledMs: () => 0 });
  for (const syncMs of [2, 3, 900, 2, 3]) disk.observe(syncMs);
  disk.check(0);
  t.equal(disk.trouble, null, 'one slow sync is none');
  for (let at = 0; at < 5; at++) disk.observe(300);
  for (let nowMs = 0; nowMs < 60_000; nowMs += 10) disk.check(nowMs);
  t.matchStrict(
    disk.trouble,
    /takes 300 ms .* timing\.electionTimeoutMs to \[1500, 3000\] and timing\.diskStallMs to 6000/,
  );
  t.strictSame(lines, [['slow_disk', { detail: disk.trouble }]]);
  t.end();
});

t.test('how long a sync takes is reported when it has ended', (t) => {
  let stalledMs = 0;
  const disk = new FsyncMonitor({ timing, logger: silentLogger, stalledMs: () => stalledMs });
  stalledMs = 160;
  t.equal(disk.trouble, null);
  stalledMs = 0;
  disk.observe(1000);
  t.matchStrict(disk.trouble, /takes 1000 ms .* \[5000, 10000\]/);
  t.end();
});

t.test('a sync that does not end is reported while it lasts', (t) => {
  let stalledMs = 0;
  const disk = new FsyncMonitor({ timing, logger: silentLogger, stalledMs: () => stalledMs });
  disk.observe(5);
  stalledMs = 4000;
  t.equal(disk.trouble, 'the disk has not finished a sync for 4000 ms');
  t.end();
});
