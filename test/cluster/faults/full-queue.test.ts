import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Queue, Worker } from 'bullmq';
import t from 'tap';
import { PATIENCE_MS } from '../../compat/hosts.js';
import { SmallDisk } from '../../fixtures/small-disk.js';
import { retryUntil } from '../../fixtures/until.js';
import { TestCluster } from '../test-cluster.js';

const DISK_MIB = 64;
const JOB_BYTES = 64 * 1024;
/** Fewer jobs than fit: a refusal before that passes once the WAL is reclaimed. */
const JOBS_MIN = (36 * 1024 * 1024) / JOB_BYTES;
const TIMEOUT_MS = 600_000;

const skip = SmallDisk.missing() ?? false;

t.setTimeout(TIMEOUT_MS);

for (const removeOnComplete of [true, false]) {
  const title = `BullMQ drains a queue that has filled three disks, with removeOnComplete: ${removeOnComplete}`;
  t.test(title, { skip, timeout: TIMEOUT_MS }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'kvorum-')); // A killed test leaves no mount in the repository.
    const cluster = await TestCluster.create(folder);
    const disks = cluster.ids.map((id) => new SmallDisk(join(folder, 'data', id), DISK_MIB));
    const clients: { close(force: boolean): Promise<void> }[] = [];
    t.teardown(async () => {
      for (const client of clients) await client.close(true);
      await cluster.stopAll('kill');
      for (const disk of disks) disk.unmount();
      rmSync(folder, { recursive: true });
      if (!t.passing()) t.comment(cluster.stderr);
    });
    await cluster.startAll();
    const connection = { host: '127.0.0.1', port: cluster.replica('n2').redisPort };
    const queue = new Queue('jobs', { connection });
    clients.push(queue);
    const added: string[] = [];
    const add = async (): Promise<Error | null> => {
      const data = randomBytes(0.75 * JOB_BYTES).toString('base64');
      const job = await queue.add('job', data, { removeOnComplete }).catch((error: unknown) => error as Error);
      if (job instanceof Error) return job;
      added.push(job.id ?? '');
      return null;
    };
    const refusal = await retryUntil(
      'the disks are full',
      async () => {
        let error = await add();
        while (error === null) error = await add();
        return added.length >= JOBS_MIN ? error : undefined;
      },
      { timeoutMs: PATIENCE_MS },
    );
    t.matchStrict(refusal.message, /^MISCONF The disk of .* left.* reads and deletes go on/);

    const done: string[] = [];
    const worker = new Worker('jobs', () => Promise.resolve('done'), { connection, concurrency: 8 });
    clients.push(worker);
    await new Promise<void>((resolve, reject) => {
      worker.on('error', () => undefined); // The search for stalled jobs adds keys, and is refused.
      worker.on('failed', (_job, error) => reject(error));
      worker.on('completed', ({ id = '' }) => {
        if (done.push(id) === added.length) resolve();
      });
    });
    t.strictSame(done.toSorted(), added.toSorted(), `each of ${added.length} jobs is done once`);
    const counts = { wait: 0, active: 0, failed: 0, completed: removeOnComplete ? 0 : added.length };
    t.strictSame(await queue.getJobCounts('wait', 'active', 'failed', 'completed'), counts);
    if (!removeOnComplete) t.equal((await queue.clean(0, 0, 'completed')).length, added.length);
    await retryUntil('a job is accepted again', async () => (await add()) === null, { timeoutMs: PATIENCE_MS });
    await cluster.ready();
  });
}
