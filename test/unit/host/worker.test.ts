import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import t, { type Test } from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { loadTopology } from '../../../src/config/load.js';
import type { ReplicaStart, ReplicaToHost } from '../../../src/host/messages.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const SELF = replicaId('n1');

interface Running {
  readonly stop: () => void;
  /** Resolves when the thread has answered. */
  readonly ping: () => Promise<unknown>;
  /** Resolves when the thread next reports a heavy load. A light load, which tunes only the marker, may be reported before. */
  readonly busy: () => Promise<unknown>;
  readonly redisPort: number;
  readonly logDir: string;
  /** Resolves with the message that names the reason. */
  readonly failed: Promise<Extract<ReplicaToHost, { type: 'failed' }>>;
  /** Resolves with the exit code. */
  readonly ended: Promise<unknown>;
  readonly compiled: Promise<unknown>;
  readonly threadStarted: () => Promise<unknown>;
}

/** The thread of a replica that is always writing a checkpoint while it is written to. */
async function start(t: Test): Promise<Running> {
  const dataDir = testDirectory(t);
  const { topology } = loadTopology({
    text: JSON.stringify({
      cluster: 'one',
      dataDir,
      replicas: [{ id: SELF, peer: '127.0.0.1:0', http: '127.0.0.1:0', redis: '127.0.0.1:0' }],
      storage: { segmentBytes: 65_536, checkpointBytes: 65_536 },
      repair: { scrubRateBytes: 0 }, // With the scrubber, the replica would survive the loss of its log directory.
      log: { level: 'silent' },
    }),
  });
  const workerData: ReplicaStart = { topology, replica: SELF, incarnation: 1, restarts: 0 };
  const worker = new Worker(new URL('../../../src/host/worker.js', import.meta.url), { workerData });
  const of = <T extends ReplicaToHost['type']>(type: T) =>
    new Promise<Extract<ReplicaToHost, { type: T }>>((resolve) => {
      worker.on('message', (message: ReplicaToHost) => {
        if (message.type === type) resolve(message as Extract<ReplicaToHost, { type: T }>);
      });
    });
  const failed = of('failed');
  const compiled = of('threadStarted');
  const ended = once(worker, 'exit').then(([code]: unknown[]) => code);
  const { endpoints } = await of('ready');
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  const stop = (): void => worker.postMessage({ type: 'stop' });
  const ping = async (): Promise<unknown> => {
    const answered = of('pong');
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
    worker.postMessage({ type: 'ping' });
    return await answered;
  };
  const busy = (): Promise<unknown> =>
    new Promise((resolve) => {
      worker.on('message', (message: ReplicaToHost) => {
        if (message.type === 'busy' && message.part !== 'marker') resolve(message);
      });
    });
  return {
    stop,
    ping,
    busy,
    compiled,
    threadStarted: () => of('threadStarted'),
    redisPort: Number(endpoints.redis?.split(':')[1]),
    logDir: join(dataDir, SELF, 'log'),
    failed,
    ended,
  };
}

/** Writes without pause, in a pipeline, until the connection is gone; `onAnswers` is called with each piece. */
function writeMuch(port: number, onAnswers: (answers: number) => void): void {
  const socket = connect(port, '127.0.0.1');
  let key = 0;
  const more = (count: number): void => {
    for (let at = 0; at < count; at++) {
      const name = `key${key++}`;
      socket.write(`*3\r\n$3\r\nSET\r\n$${name.length}\r\n${name}\r\n$4096\r\n${'v'.repeat(4096)}\r\n`);
    }
  };
  socket.on('error', () => undefined);
  let answers = 0;
  socket.on('data', (bytes: Buffer) => {
    const count = bytes.toString('latin1').split('\r\n').length - 1;
    answers += count;
    onAnswers(answers);
    more(count);
  });
  more(64);
}

t.test('a replica that fails while a checkpoint is written ends, with open connections', async (t) => {
  const { failed, ended, logDir, redisPort } = await start(t);
  let removed = false;
  writeMuch(redisPort, (answers) => {
    if (removed || answers < 500) return;
    removed = true;
    renameSync(logDir, `${logDir}.gone`); // The next file of the log cannot be made.
  });
  t.hasStrict(await failed, { code: 'storage_failed', fatal: false });
  t.equal(await ended, 1);
});

t.test('one that is drained then ends as well', async (t) => {
  const { ended, ping, redisPort, stop } = await start(t);
  t.hasStrict(await ping(), { type: 'pong' });
  writeMuch(redisPort, (answers) => {
    if (answers >= 500) stop();
  });
  t.equal(await ended, 0);
});

t.test('a thread under a heavy load reports that it is busy', async (t) => {
  const { busy, ended, redisPort, stop } = await start(t);
  writeMuch(redisPort, () => undefined);
  // On a slow machine, the thread's CPU time may be reported before its allocation.
  t.matchOnlyStrict(await busy(), { type: /^busy$/, part: /^(collector|compiler)$/ });
  stop();
  t.equal(await ended, 0);
});

t.test('a thread reports that it has compiled its code, and that it has started another thread', async (t) => {
  const { compiled, ended, redisPort, stop, threadStarted } = await start(t);
  t.strictSame(await compiled, { type: 'threadStarted' });
  writeMuch(redisPort, () => undefined); // Merges need the job thread.
  t.strictSame(await threadStarted(), { type: 'threadStarted' });
  stop();
  t.equal(await ended, 0);
});
