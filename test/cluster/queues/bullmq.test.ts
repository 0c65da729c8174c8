import { deepStrictEqual } from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import { FlowProducer, Queue, QueueEvents, Worker, type Job, type JobsOptions, type RedisOptions } from 'bullmq';
import t, { type Test } from 'tap';
import { effort, IS_LONG } from '../../fixtures/effort.js';
import type { TestCluster } from '../test-cluster.js';
import { runThroughKills, type QueueApplication } from './kills.js';
import { startReplicas, writeDocumentedFile } from './replicas.js';

/** The number of jobs that one script of `drain` or `clean` removes. */
const MANY_JOBS = effort(200, 2000);
/** A prefix with a hash tag keeps the keys of all queues in one partition, as flows require. */
const PREFIX = '{bull}';
const RECONNECT_MS = 250;

/** The options of the jobs that run through the kills, in turn. A further kind is the parent of a flow. */
const KINDS: readonly JobsOptions[] = [{}, { delay: 50 }, { priority: 3 }, { attempts: 100, backoff: 20 }];

interface Closable {
  on(event: 'error', listener: (error: Error) => void): unknown;
  close(force: boolean): Promise<void>;
}

class BullApplication implements QueueApplication {
  /** BullMQ moves a job to its list of active jobs atomically, and runs it again when its lock has expired. */
  readonly lostPopsMax = 0;
  readonly #options: { readonly connection: RedisOptions; readonly prefix: string };
  readonly #queues: readonly Queue[];
  readonly #flows: FlowProducer;
  readonly #opened: Closable[] = [];
  readonly #done = new Set<number>();
  readonly #errors: string[] = [];
  #examples = 0;
  #isClosed = false;

  constructor(documented: RedisOptions) {
    // A connection that is reconnecting outlives BullMQ's `close`, and would keep this process alive.
    const retry = (): number | null => (this.#isClosed ? null : RECONNECT_MS);
    const connection = {
      ...documented,
      retryStrategy: retry,
      sentinelRetryStrategy: retry,
      sentinelReconnectStrategy: () => null,
    };
    this.#options = { connection, prefix: PREFIX };
    // Without the failover detector a connection stays at its replica when that becomes a follower.
    const both = [this.#options, { ...this.#options, connection: { ...connection, failoverDetector: false } }];
    this.#queues = both.map((options) => this.#open(new Queue('jobs', options)));
    this.#flows = this.#open(new FlowProducer(this.#options));
    const recovery = { lockDuration: 2000, stalledInterval: 500, maxStalledCount: 100, runRetryDelay: 100 };
    for (const options of both) {
      this.#open(new Worker('jobs', (job) => this.#process(job), { ...options, ...recovery, concurrency: 2 }));
    }
  }

  #open<T extends Closable>(opened: T): T {
    opened.on('error', (error) => this.#errors.push(error.message));
    this.#opened.push(opened);
    return opened;
  }

  async #process({ attemptsMade, data, name, opts }: Job<number>): Promise<void> {
    if (opts.backoff !== undefined && attemptsMade === 0) throw new Error('the first attempt fails');
    if (name !== 'child') this.#done.add(data);
  }

  enqueue(job: number): Promise<boolean> {
    const kind = KINDS[job % (KINDS.length + 1)];
    const node = { queueName: 'jobs', data: job };
    const added =
      kind === undefined
        ? this.#flows.add({ ...node, name: 'parent', children: [{ ...node, name: 'child' }] })
        : this.#queues[job % 2]?.add('job', job, kind);
    return Promise.resolve(added).then(
      () => true,
      () => false,
    );
  }

  done(): ReadonlySet<number> {
    return this.#done;
  }

  log(): string {
    return this.#errors.slice(-20).join('\n');
  }

  async runExamples(): Promise<void> {
    const name = `paint-${this.#examples++}`;
    const queue = this.#open(new Queue(name, this.#options));
    const events = this.#open(new QueueEvents(name, { ...this.#options, lastEventId: '0' }));
    const jobs = [
      await queue.add('low', 1, { priority: 9 }),
      await queue.add('high', 2, { priority: 1 }),
      await queue.add('plain', 3),
      await queue.add('late', 4, { delay: 100, priority: 10 }),
      await queue.add('flaky', 5, { attempts: 2, backoff: 20, priority: 10 }),
    ];
    const children = [10, 20].map((data) => ({ name: 'part', queueName: name, data, opts: { priority: 10 } }));
    const { job: sum } = await this.#flows.add({ name: 'sum', queueName: name, data: 0, children });
    const order: string[] = [];
    const process = async (job: Job<number>): Promise<number> => {
      order.push(job.name);
      if (job.name === 'flaky' && job.attemptsMade === 0) throw new Error('the first attempt fails');
      return Object.values(await job.getChildrenValues<number>()).reduce((total, each) => total + each, job.data);
    };
    const worker = this.#open(new Worker(name, process, this.#options));
    deepStrictEqual(await Promise.all([...jobs, sum].map((job) => job.waitUntilFinished(events))), [1, 2, 3, 4, 5, 30]);
    deepStrictEqual(order.slice(0, 3), ['plain', 'high', 'low']);
    deepStrictEqual(order.filter((each) => each === 'flaky').length, 2);
    deepStrictEqual((await queue.clean(-60_000, 0, 'completed')).length, 8);
    deepStrictEqual(await queue.getJobCountByTypes('completed', 'failed', 'waiting', 'delayed', 'active'), 0);
    await Promise.all([worker.close(true), events.close(), queue.close()]);
  }

  /** Returns the number of waiting jobs after a bulk insertion, and the number after `remove`. */
  async removeMany(remove: (queue: Queue) => Promise<unknown>): Promise<number[]> {
    const queue = this.#open(new Queue('many', this.#options));
    await queue.addBulk(Array.from({ length: MANY_JOBS }, (_, data) => ({ name: 'job', data })));
    const before = await queue.getWaitingCount();
    await remove(queue);
    return [before, await queue.getWaitingCount()];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#opened.map((opened) => opened.close(true)));
  }
}

async function startApplication(t: Test, cluster: TestCluster): Promise<BullApplication> {
  const file = pathToFileURL(writeDocumentedFile(cluster, 'connection.mjs'));
  const { connection } = (await import(file.href)) as { connection: RedisOptions };
  const application = new BullApplication(connection);
  t.teardown(() => application.close());
  return application;
}

const KEYSPACES = [{ engine: 'raft' }, ...(IS_LONG ? [{ engine: 'semisync', writeQuorum: 1, promotion: 'auto' }] : [])];

for (const keyspace of KEYSPACES) {
  t.test(`BullMQ on ${keyspace.engine} loses no job while the leader and its own replica are killed`, async (t) => {
    const cluster = await startReplicas(t, keyspace);
    const application = await startApplication(t, cluster);
    await runThroughKills(t, cluster, application);
    t.strictSame(await application.removeMany((queue) => queue.drain()), [MANY_JOBS, 0], 'drain');
    t.strictSame(await application.removeMany((queue) => queue.clean(-60_000, 0, 'wait')), [MANY_JOBS, 0], 'clean');
  });
}

if (IS_LONG) {
  t.test('BullMQ runs in a keyspace with partitions if its keys have a hash tag', async (t) => {
    const application = await startApplication(t, await startReplicas(t, { engine: 'raft', partitions: 4 }));
    await t.resolves(application.runExamples());
  });
}
