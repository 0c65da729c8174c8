import { closeSync, existsSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import type { Clock } from '../../../src/base/clock.js';
import { silentLogger, type Logger } from '../../../src/base/logger.js';
import type { Scheduler } from '../../../src/base/scheduler.js';
import { loadTopology } from '../../../src/config/load.js';
import type { HeapSizes } from '../../../src/host/heap.js';
import { SupervisedReplica } from '../../../src/host/supervisor.js';
import { exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';

/** Time that stops until a test advances it. */
class ManualTime implements Clock, Scheduler {
  nowMs = 1000;
  readonly timers: { readonly atMs: number; readonly task: () => void }[] = [];

  monotonicMs(): number {
    return this.nowMs;
  }
  wallMs(): number {
    return 1_700_000_000_000 - this.nowMs; // The wall clock runs backwards: nothing may depend on it.
  }
  nextTurn(task: () => void): void {
    setImmediate(task);
  }
  every(): () => void {
    throw new Error('the supervisor has no periodic timer');
  }
  after(delayMs: number, task: () => void): () => void {
    const timer = { atMs: this.nowMs + delayMs, task };
    this.timers.push(timer);
    return () => {
      const at = this.timers.indexOf(timer);
      if (at >= 0) this.timers.splice(at, 1);
    };
  }
  advance(milliseconds: number): void {
    this.nowMs += milliseconds;
    for (const timer of this.timers.filter(({ atMs }) => atMs <= this.nowMs)) {
      this.timers.splice(this.timers.indexOf(timer), 1);
      timer.task();
    }
  }
}

function supervise(
  t: Test,
  id: string,
  heap: HeapSizes | null = null,
  logger: Logger = silentLogger,
): { replica: SupervisedReplica; time: ManualTime; reach: (state: string) => Promise<void> } {
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const text = JSON.stringify({
    cluster: 'c',
    memory: true,
    dataDir: join(folder, 'data'),
    replicas: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8'].map((id, at) => ({ id, peer: `127.0.0.1:${at + 1}` })),
    keyspaces: { default: { engine: 'raft' } },
    supervisor: { backoffMinMs: 100, backoffMaxMs: 300, crashLoopCount: 4, crashLoopWindowMs: 60_000 },
  });
  const time = new ManualTime();
  const watchers = new Set<() => void>();
  const replica = new SupervisedReplica({
    topology: loadTopology({ text }).topology,
    replica: replicaId(id),
    clock: time,
    scheduler: time,
    logger,
    heap,
    events: { onChanged: () => watchers.forEach((watcher) => watcher()) },
    workerModule: new URL('./fake-worker.js', import.meta.url),
  });
  t.teardown(async () => {
    const stopped = replica.stop();
    await replica.kill(); // Time does not pass, and some of them do not react.
    await stopped;
  });
  const reach = (state: string): Promise<void> =>
    new Promise((resolve) => {
      const check = (): void => {
        if (replica.state !== state) return;
        watchers.delete(check);
        resolve();
      };
      watchers.add(check);
      check();
    });
  return { replica, time, reach };
}

t.test('a killed thread comes back, each time later and as a newer start number', async (t) => {
  const { replica, time, reach } = supervise(t, 'n1');
  replica.start();
  await reach('ready');
  let incarnation = replica.roles.get('default/0')?.term ?? 0;
  for (const pauseMs of [100, 200, 300]) {
    await replica.kill();
    t.equal(replica.state, 'backing-off');
    t.equal(replica.roles.size, 0, 'a thread that is gone has no role');
    time.advance(pauseMs - 1);
    t.equal(replica.state, 'backing-off', `not before ${pauseMs} ms`);
    time.advance(1);
    await reach('ready');
    const next = replica.roles.get('default/0')?.term ?? 0;
    t.ok(next > incarnation, 'though the wall clock jumped back');
    incarnation = next;
  }
  t.equal(replica.restarts, 3);
  time.advance(60_000);
  await replica.kill();
  time.advance(100);
  await reach('ready');
  await replica.drain();
  t.equal(replica.state, 'stopped', 'old crashes are forgotten; a drained thread stays down');
  t.equal(time.timers.length, 0, 'nothing is left to run');
});

t.test('what a library prints goes to the log, not to the terminal', async (t) => {
  const logged = new Promise((resolve) => {
    const info = (event: string, fields?: Readonly<Record<string, unknown>>): void => resolve({ event, ...fields });
    supervise(t, 'n1', null, { ...silentLogger, info }).replica.start();
  });
  t.strictSame(await logged, { event: 'library_output', replica: 'n1', detail: 'Error: Input/output error' });
});

t.test('a thread that dies at every start is given up', async (t) => {
  const { replica, time, reach } = supervise(t, 'n2');
  replica.start();
  for (const pauseMs of [100, 200, 300]) {
    await reach('backing-off');
    time.advance(pauseMs);
  }
  await reach('failed');
  t.equal(replica.restarts, 3);
  t.hasStrict(replica.error, { code: 'internal' });
  t.equal(time.timers.length, 0, 'no further start is planned');
});

t.test('an error that a restart cannot cure ends it at once', async (t) => {
  const { replica, time, reach } = supervise(t, 'n3');
  replica.start();
  await reach('failed');
  t.matchStrict(replica.error, { code: exactly('log_corrupt'), message: /damaged/ });
  await replica.drain();
  t.equal(replica.state, 'failed');
  t.equal(time.timers.length, 0);
});

t.test('a drain while the restart is awaited cancels it', async (t) => {
  const { replica, time, reach } = supervise(t, 'n1');
  replica.start();
  await reach('ready');
  await replica.kill();
  await replica.drain();
  t.equal(replica.state, 'stopped');
  time.advance(10_000);
  t.equal(replica.state, 'stopped');
  t.equal(replica.restarts, 0);
});

t.test('a thread that dies while it drains is not started again', async (t) => {
  const { replica, time } = supervise(t, 'n4');
  replica.start();
  t.equal(replica.state, 'starting');
  await replica.drain();
  t.equal(replica.state, 'stopped', 'though it reported ready meanwhile');
  t.equal(time.timers.length, 0);
});

t.test('a kill while starting is a crash like any other', async (t) => {
  const { replica, time, reach } = supervise(t, 'n1');
  replica.start();
  await replica.kill();
  t.equal(replica.state, 'backing-off');
  time.advance(100);
  await reach('ready');
});

t.test('killing a thread that is busy in LMDB does not abort the process', async (t) => {
  const { replica, time, reach } = supervise(t, 'n9');
  replica.start();
  for (let kill = 0; kill < 3; kill++) {
    await reach('ready');
    await until('the thread is busy', () => replica.roles.has('busy/0'));
    await replica.kill();
    t.equal(replica.state, 'backing-off');
    time.advance(60_000);
  }
});

t.test('a thread that does not drain is ended', async (t) => {
  const { replica, time, reach } = supervise(t, 'n5');
  replica.start();
  await reach('ready');
  const drained = replica.drain();
  time.advance(15_000); // It is asked to stop ...
  time.advance(15_000); // ... and ended.
  await drained;
  t.equal(replica.state, 'stopped');
  t.equal(time.timers.length, 0);
});

t.test('what the machine has caused is tried again until it has ended', async (t) => {
  const { replica, time, reach } = supervise(t, 'n6');
  replica.start();
  for (const pauseMs of [100, 200, 300, 300, 300, 300, 300, 300]) {
    await reach('backing-off');
    t.equal(replica.error?.code, 'disk_full');
    time.advance(pauseMs - 1);
    t.equal(replica.state, 'backing-off', `not before ${pauseMs} ms`);
    time.advance(1);
  }
  await reach('backing-off');
  await replica.drain();
  t.equal(replica.state, 'stopped');
});

t.test('a replica whose keys do not fit gets a larger heap once, and is given up then', async (t) => {
  const { replica, time, reach } = supervise(t, 'n7', { firstMiB: 16, lastMiB: 24 });
  replica.start();
  await reach('backing-off');
  t.matchStrict(replica.error, { code: exactly('memory_full'), message: /heap of 16 MiB/ });
  time.advance(100);
  await reach('failed');
  t.matchStrict(replica.error, { code: exactly('memory_full'), message: /heap of 24 MiB/ });
  t.equal(replica.restarts, 1, 'it would run out while it starts, each time');
});

t.test('a thread that hangs in the system is reported: only the end of the process helps', async (t) => {
  const { replica, time, reach } = supervise(t, 'n8');
  replica.start();
  await reach('ready');
  const drained = replica.drain();
  const { dataDir } = replica.topology;
  await until('it hangs', () => existsSync(dataDir));
  time.advance(15_000);
  time.advance(15_000);
  t.equal(replica.state, 'draining');
  time.advance(5000);
  await drained;
  t.equal(replica.state, 'hung');
  closeSync(openSync(dataDir, 'w'));
  await reach('stopped');
});

t.test('a thread that stands still is named in the log, as it can log nothing itself', async (t) => {
  const events: unknown[] = [];
  const error = (event: string, { replica }: Readonly<Record<string, unknown>> = {}): number =>
    events.push([event, replica]);
  const { replica, time, reach } = supervise(t, 'n5', null, { ...silentLogger, error });
  replica.start();
  await reach('ready');
  time.advance(5000);
  t.strictSame(events, [], 'one answer may be late');
  time.advance(5000);
  time.advance(5000);
  t.strictSame(events, [['thread_blocked', 'n5']]);
});
