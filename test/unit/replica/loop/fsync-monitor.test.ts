import t from 'tap';
import { replicaId } from '../../../../src/base/brand.js';
import { silentLogger, type Logger } from '../../../../src/base/logger.js';
import { FsyncMonitor } from '../../../../src/replica/loop/fsync-monitor.js';
import type { Received } from '../../../../src/replica/peer-health.js';

const timing = { electionTimeoutMs: [150, 300], diskStallMs: 1000 } as const;

/** The monitor of n1, whose peers answer with the latencies `peersMs`. */
function start(...peersMs: number[]) {
  const lines: unknown[] = [];
  const logger: Logger = { ...silentLogger, warn: (event, fields) => lines.push([event, fields]) };
  const state = { nowMs: 0, stalledMs: 0, peersMs, isReady: true };
  const log = { syncs: { count: 0, totalMs: 0 }, stalledMs: () => state.stalledMs };
  const health = {
    disk: { syncMs: 0, isSlow: false },
    ask: () => undefined,
    isComparing: () => false,
    get answers() {
      const { isReady, nowMs: atMs } = state;
      return state.peersMs.map(
        (syncMs, at) => ({ from: replicaId(`n${at + 2}`), syncMs, isSlow: false, isReady, atMs }) as Received,
      );
    },
  };
  const disk = new FsyncMonitor({ timing, logger, log, health, members: () => 1 + peersMs.length });
  /** Lets fsyncs of `syncMs` follow each other for `durationMs`, while the timer is late by `lagMs`. */
  const run = (syncMs: number, durationMs: number, lagMs = 0): boolean => {
    for (const endMs = state.nowMs + durationMs; state.nowMs < endMs;) {
      log.syncs.count++;
      log.syncs.totalMs += syncMs;
      disk.onLag(lagMs);
      disk.check((state.nowMs += Math.max(25, syncMs)));
    }
    return health.disk.isSlow;
  };
  return { disk, lines, run, state };
}

t.test('a slow disk is reported once in the log, with what to set', (t) => {
  const { disk, lines } = start();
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
  const { disk, state } = start();
  state.stalledMs = 160;
  t.equal(disk.trouble, null);
  state.stalledMs = 0;
  disk.observe(1000);
  t.matchStrict(disk.trouble, /takes 1000 ms .* \[5000, 10000\]/);
  t.end();
});

t.test('a sync that does not end is reported while it lasts', (t) => {
  const { disk, state } = start();
  disk.observe(5);
  state.stalledMs = 4000;
  t.equal(disk.trouble, 'the disk has not finished a sync for 4000 ms');
  t.end();
});

t.test(
  'a disk is slow only if most peers are much faster, and timeouts are advised only if most are not',
  async (t) => {
    for (const [peersMs, isSlow, advisesTimeouts] of [
      [[2], true, false],
      [[2, 3], true, false],
      [[2, 350], false, true],
      [[60, 60], false, false],
      [[2, 3, 4, 350], true, false],
      [[2, 3, 350, 350], false, true],
    ] as const) {
      const { disk, run } = start(...peersMs);
      t.strictSame([run(400, 5000), disk.trouble?.includes('timing.')], [isSlow, advisesTimeouts], peersMs.join(' '));
    }
  },
);

t.test('neither outliers nor a busy event loop make a disk slow', async (t) => {
  const { run } = start(1, 1);
  for (let left = 20; left > 0; left--) t.equal(run(900, 900) || run(2, 500), false);
  t.equal(run(400, 20_000, 200), false);
});

t.test('a slow disk fails readiness only while a peer is ready', async (t) => {
  const { disk, run, state } = start(2, 3);
  run(400, 5000);
  t.matchStrict(disk.unreadyBecause, /^the disk takes 400 ms for a sync \(n2: 2 ms, n3: 3 ms\)\. /);
  state.isReady = false;
  t.equal(disk.unreadyBecause, null);
});

t.test('a disk that has recovered is on probation, for twice as long after a relapse', async (t) => {
  const { run } = start(2, 3);
  t.strictSame([run(400, 5000), run(100, 60_000), run(2, 9000), run(2, 2000)], [true, true, true, false]);
  t.strictSame([run(400, 5000), run(2, 19_000), run(2, 2000)], [true, true, false]);
  run(2, 700_000);
  t.strictSame([run(400, 5000), run(2, 11_000)], [true, false]);
});
