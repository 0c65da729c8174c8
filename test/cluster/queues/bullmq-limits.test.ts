/** BullMQ with its default settings, at the sizes where Kvorum's limits are nearest. */
import { FlowProducer, Queue, Worker, type Job } from 'bullmq';
import { Redis } from 'ioredis';
import t from 'tap';
import { effort } from '../../fixtures/effort.js';
import { exactly } from '../../fixtures/patterns.js';
import { startReplicas, termsOf } from './replicas.js';

const COMPLETED_JOBS = effort(5000, 200_000);
const CHILDREN = effort(500, 20_000);
const JOBS_PER_SCRIPT = 5000;

t.setTimeout(900_000);
// The time limit is the only setting that differs: this test shares the machine with others.
const cluster = await startReplicas(t, { engine: 'raft' }, { limits: { commandTimeMs: 300_000 } });
const leader = await cluster.leader();
const connection = { host: '127.0.0.1', port: cluster.members.find((replica) => replica !== leader)?.redisPort ?? 0 };
const terms = await termsOf(cluster);

/** Resolves when the worker has completed or failed its next job. */
function nextEnd(worker: Worker): Promise<unknown> {
  return new Promise((resolve) => worker.once('completed', resolve).once('failed', resolve));
}

t.test('a large result completes its job, and one above the limit fails it with the reason', async (t) => {
  const queue = new Queue('results', { connection });
  const worker = new Worker('results', async ({ data }: Job<number>) => 'x'.repeat(data), { connection });
  worker.on('error', () => undefined); // BullMQ also reports a refused result here.
  t.teardown(() => Promise.all([worker.close(), queue.close()]));
  const outcomeOf = async (bytes: number): Promise<unknown> => {
    const [{ id = '' }] = await Promise.all([queue.add('report', bytes), nextEnd(worker)]);
    const job = await queue.getJob(id);
    return [await job?.getState(), job?.failedReason ?? String(job?.returnvalue).length];
  };
  t.strictSame(await outcomeOf(5_000_000), ['completed', 5_000_000]);
  for (const bytes of [9_000_000, 40_000_000])
    t.matchStrict(await outcomeOf(bytes), [exactly('failed'), /limit/], `${bytes} bytes`);
});

t.test('removeOnComplete trims a backlog of completed jobs in one run', async (t) => {
  const client = new Redis(connection);
  const fill = `for id = ARGV[1], ARGV[1] + ${JOBS_PER_SCRIPT - 1} do
    redis.call('HSET', 'bull:mail:old' .. id, 'name', 'send', 'data', '{}', 'finishedOn', id)
    redis.call('ZADD', 'bull:mail:completed', id, 'old' .. id)
  end`;
  for (let first = 0; first < COMPLETED_JOBS; first += JOBS_PER_SCRIPT) await client.eval(fill, 0, first);
  let runs = 0;
  const queue = new Queue('mail', { connection });
  const worker = new Worker('mail', async () => void runs++, { connection, removeOnComplete: { count: 100 } });
  t.teardown(() => Promise.all([worker.close(), queue.close(), client.quit()]));
  await Promise.all([queue.add('send', {}, { attempts: 2 }), nextEnd(worker)]);
  t.strictSame([runs, await queue.getJobCounts('completed', 'failed')], [1, { completed: 100, failed: 0 }]);
  t.equal(await client.exists('bull:mail:old0'), 0);
});

t.test('a flow has many children', async (t) => {
  const flows = new FlowProducer({ connection });
  t.teardown(() => flows.close());
  const children = Array.from({ length: CHILDREN }, (_, data) => ({ name: 'part', queueName: 'parts', data }));
  const { job } = await flows.add({ name: 'whole', queueName: 'wholes', children });
  t.matchStrict(await job.getDependenciesCount(), { unprocessed: CHILDREN });
});

t.test('no term has risen', async (t) => {
  t.strictSame(await termsOf(cluster), terms);
});
