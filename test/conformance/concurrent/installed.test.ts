/** Real libraries from fifty connections. Those that are no dependencies of this project are installed from installed/. */
import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Queue, QueueEvents, Worker } from 'bullmq';
import type { Redis } from 'ioredis';
import { RedisStore, type RedisReply } from 'rate-limit-redis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import t, { type Test } from 'tap';
import { projectRoot } from '../../fixtures/project-root.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';
import { CALLERS, Holders, idsOf, inRounds, runScenarios, type Crowd, type Scenario } from './crowd.js';

t.setTimeout(1_800_000);

const project = testDirectory(t);
cpSync(join(projectRoot(), 'test/conformance/concurrent/installed'), project, { recursive: true });
execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'], { cwd: project });
const installed = createRequire(join(project, 'package.json'));
const windows = await import(pathToFileURL(installed.resolve('sliding-window-rate-limiter')).href);

const LIMIT = 10;
const ROUNDS = 4;
const HOUR_MS = 3_600_000;
const DELAY_MS = 200;

/** Connections of ioredis 5, which the installed libraries expect. */
function olderClients(t: Test, { addresses }: Crowd): Redis[] {
  const clients: Redis[] = addresses.map((address) => new (installed('ioredis'))(address));
  t.teardown(() => clients.forEach((client) => client.disconnect()));
  return clients;
}

/** `open` gives a function that tells whether a request is admitted. */
function limiter(library: string, open: (redis: Redis, key: string) => () => Promise<boolean>): Scenario {
  return {
    name: `${library} admits exactly its limit`,
    async run(t, crowd) {
      const limiters = olderClients(t, crowd).map((redis) => open(redis, crowd.tag));
      const verdicts = await inRounds(limiters, ROUNDS, (admits) => admits());
      t.equal(verdicts.filter(Boolean).length, LIMIT);
    },
  };
}

const LIMITERS: readonly Scenario[] = [
  {
    refusedIn: ['merging'],
    ...limiter('rate-limiter-flexible', (storeClient, key) => {
      const limits = new RateLimiterRedis({ storeClient, points: LIMIT, duration: 3600 });
      // A refusal rejects with the state of the limit, and a failure with an error.
      return () =>
        limits.consume(key).then(
          () => true,
          (refusal: unknown) => refusal instanceof Error && Promise.reject(refusal),
        );
    }),
  },
  limiter('rate-limit-redis', (redis, key) => {
    const store = new RedisStore({ sendCommand: (name, ...args) => redis.call(name, ...args) as Promise<RedisReply> });
    const loaded = store.init({ windowMs: HOUR_MS } as never);
    return async () => (await loaded.then(() => store.increment(key))).totalHits <= LIMIT;
  }),
  {
    refusedIn: ['merging'],
    ...limiter('sliding-window-rate-limiter', (redis, key) => {
      const limits = windows.SlidingWindowRateLimiter.createLimiter({ redis, interval: HOUR_MS });
      return async () => Boolean((await limits.reserve(key, LIMIT)).token);
    }),
  },
  limiter('async-ratelimiter', (db, id) => {
    const limits = new (installed('async-ratelimiter'))({ db, id, max: LIMIT, duration: HOUR_MS });
    return async () => (await limits.get()).remaining > 0;
  }),
  limiter('rolling-rate-limiter', (client, key) => {
    const { IORedisRateLimiter } = installed('rolling-rate-limiter');
    const limits = new IORedisRateLimiter({ client, namespace: '', interval: HOUR_MS, maxInInterval: LIMIT });
    return async () => !(await limits.limit(key));
  }),
];

/** `hold` acquires, runs the work, and releases. */
function exclusion(
  name: string,
  permits: number,
  hold: (redis: Redis, key: string, work: () => Promise<void>) => Promise<unknown>,
): Scenario {
  return {
    name: `${name} has at most ${permits} at once, and serves all`,
    async run(t, crowd) {
      const holders = new Holders();
      let served = 0;
      await inRounds(olderClients(t, crowd), 1, (redis) =>
        hold(redis, crowd.tag, () => holders.hold(redis).then(() => void served++)),
      );
      t.ok(holders.most <= permits, `${holders.most} held it at once`);
      t.equal(served, CALLERS);
    },
  };
}

const PATIENT = { lockTimeout: HOUR_MS, acquireTimeout: HOUR_MS, retryInterval: 30 };
const LOCKS = [
  exclusion('redlock', 1, async (redis, key, work) => {
    const Redlock = createRequire(import.meta.url)('redlock');
    const lock = await new Redlock([redis], { retryCount: -1, retryDelay: 30, retryJitter: 20 }).lock(key, HOUR_MS);
    await work();
    await lock.unlock();
  }),
  exclusion('redis-semaphore', 3, async (redis, key, work) => {
    const semaphore = new (installed('redis-semaphore').Semaphore)(redis, key, 3, PATIENT);
    await semaphore.acquire();
    await work();
    await semaphore.release();
  }),
];

/** The script that refills the reservoir wakes the waiting limiters with PUBLISH. */
const bottleneck: Scenario = {
  name: 'Bottleneck runs as many jobs as its reservoir has, and the others after a refill',
  async run(t, crowd) {
    const Bottleneck = installed('bottleneck');
    const connections = olderClients(t, crowd).map((client) => new Bottleneck.IORedisConnection({ client }));
    // A heartbeat would wake the limiters too, and so hide a lost message.
    const options = {
      id: crowd.tag,
      reservoir: LIMIT,
      heartbeatInterval: HOUR_MS,
      clientTimeout: HOUR_MS,
      trackDoneStatus: true,
    };
    const limiters = connections.map((connection) => new Bottleneck({ ...options, connection }));
    t.teardown(() => Promise.all([...limiters, ...connections].map((part) => part.disconnect())));
    const count = (state: string): number => limiters.filter((limiter) => limiter.counts()[state] === 1).length;
    const jobs = limiters.map((limiter) => limiter.schedule(async () => undefined));
    await until('an empty reservoir', () => count('DONE') >= LIMIT && count('DONE') + count('QUEUED') === CALLERS);
    t.strictSame([count('DONE'), await limiters[0].currentReservoir()], [LIMIT, 0]);
    await limiters[0].incrementReservoir(CALLERS - LIMIT);
    await Promise.all(jobs);
    await until('the end of all jobs', async () => (await limiters[0].done()) === CALLERS);
    t.equal(await limiters[0].currentReservoir(), 0);
  },
};

/** The jobs that ran, and those among them that ran before their time. */
class Runs {
  readonly ids: string[] = [];
  readonly early: string[] = [];

  static job(id: string): { readonly id: string; readonly dueMs: number } {
    return { id, dueMs: Date.now() + DELAY_MS };
  }

  note({ dueMs, id }: ReturnType<typeof Runs.job>): void {
    this.ids.push(id);
    if (Date.now() < dueMs) this.early.push(id);
  }

  /** `events` are the ids of the jobs whose completion a listener has heard of. */
  async check(t: Test, events: readonly string[]): Promise<void> {
    await until('the completion of all jobs', () => events.length >= CALLERS * ROUNDS);
    t.strictSame(this.ids.sort(), idsOf(ROUNDS), 'each job has run once');
    t.strictSame(this.early, [], 'no job has run before its time');
    t.strictSame(events.toSorted(), idsOf(ROUNDS), 'the listener has heard of each job once');
  }
}

function queue(library: string, run: (t: Test, crowd: Crowd, runs: Runs) => Promise<readonly string[]>): Scenario {
  return {
    name: `${library} runs each delayed job once, and not early`,
    refusedIn: ['merging'],
    async run(t, crowd) {
      const runs = new Runs();
      await runs.check(t, await run(t, crowd, runs));
    },
  };
}

function closeAll(t: Test, parts: readonly { close(): Promise<unknown> }[]): void {
  t.teardown(() => Promise.all(parts.map((part) => part.close())));
}

const QUEUES = [
  queue('BullMQ', async (t, { addresses, replicas, tag }, runs) => {
    const events: string[] = [];
    const producers = addresses.map((connection) => new Queue(tag, { connection }));
    const listener = new QueueEvents(tag, { connection: { ...replicas[0] }, lastEventId: '0' });
    listener.on('completed', ({ jobId }) => events.push(jobId));
    const workers = replicas.map(
      (connection) => new Worker(tag, async ({ data }) => runs.note(data), { connection, concurrency: 5 }),
    );
    closeAll(t, [...producers, listener, ...workers]);
    await inRounds(producers, ROUNDS, (each, id) => each.add('job', Runs.job(id), { jobId: id, delay: DELAY_MS }));
    return events;
  }),
  queue('Bull', async (t, { addresses, replicas, tag }, runs) => {
    const events: string[] = [];
    const queues = addresses.map((redis) => new (installed('bull'))(tag, { redis }));
    closeAll(t, queues);
    queues[0].on('global:completed', (id: string) => events.push(id));
    await queues[0].isReady();
    for (const worker of queues.slice(0, replicas.length))
      void worker.process(5, async (job: { data: never }) => runs.note(job.data));
    await inRounds(queues, ROUNDS, (each, id) => each.add(Runs.job(id), { jobId: id, delay: DELAY_MS }));
    return events;
  }),
  queue('Bee-Queue', async (t, { addresses, replicas, tag }, runs) => {
    const events: string[] = [];
    const queues = addresses.map((redis, at) => {
      const isWorker = at < replicas.length;
      const options = { redis: { ...redis }, isWorker, activateDelayedJobs: isWorker, getEvents: at === 0 };
      return new (installed('bee-queue'))(tag, options);
    });
    closeAll(t, queues);
    await Promise.all(queues.map((each) => each.ready()));
    queues[0].on('job succeeded', (id: string) => events.push(id));
    for (const worker of queues.slice(0, replicas.length))
      worker.process(5, async (job: { data: never }) => runs.note(job.data));
    await inRounds(queues, ROUNDS, (each, id) => {
      const job = Runs.job(id);
      return each.createJob(job).setId(id).delayUntil(job.dueMs).save();
    });
    return events;
  }),
];

/** A message's id and its visibility come from the TIME of a transaction. Its scripts pass times as keys. */
const rsmq: Scenario = {
  name: 'RSMQ gives each message to one receiver, and keeps the order of a sender',
  refusedIn: ['placed', 'semisync', 'merging'],
  async run(t, { addresses, tag }) {
    const qname = 'jobs';
    const clients = addresses.map(({ db, host, port }) => new (installed('rsmq'))({ host, port, db, ns: tag }));
    t.teardown(() => Promise.all(clients.map((client) => client.quitAsync())));
    await clients[0].createQueueAsync({ qname, vt: 3600 });
    const ids = await inRounds(clients, ROUNDS, (client, message): Promise<string> =>
      client.sendMessageAsync({ qname, message }),
    );
    const falls = ids.filter((id, at) => at % ROUNDS > 0 && id <= (ids[at - 1] ?? ''));
    t.strictSame(falls, [], 'the ids of a sender rise');
    const received = await inRounds(
      clients,
      ROUNDS,
      async (client) => (await client.receiveMessageAsync({ qname })).message,
    );
    t.strictSame(received.map(String).sort(), idsOf(ROUNDS), 'a message that was sent is visible at every replica');
  },
};

await runScenarios(t, [...LIMITERS, bottleneck, ...LOCKS, ...QUEUES, rsmq]);
