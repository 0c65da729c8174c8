/** Real clients while hosts are added, replaced, restarted and removed. Prints the longest pause of each client. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { redisSnippet } from '../fixtures/redis-page.js';
import { PATIENCE_MS, until } from '../fixtures/until.js';
import { addressesOf } from './network.js';
import { writeDocumentedFile } from './queues/replicas.js';
import { TestCluster, type Replica } from './test-cluster.js';

/** Debian's packages are for its own Python. */
const PYTHON = '/usr/bin/python3';
/** The pause between two requests of a client. */
const PACE_MS = 50;
const CHANGE = { timeoutMs: 4 * PATIENCE_MS };
const KEYSPACES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' },
  likes: { engine: 'lww', conflicts: 'merge' },
};

interface SentinelOptions {
  readonly sentinels: { host: string; port: number }[];
  readonly name: string;
}

/** The successes and failures of one client. */
class Progress {
  count = 0;
  longestPauseMs = 0;
  readonly failures: string[] = [];
  #lastMs = Infinity;

  readonly succeed = (): void => {
    const nowMs = performance.now();
    this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.count++;
  };

  readonly fail = (error: unknown): void => void this.failures.push(String(error));

  /** Counts a success whose value must be the number of successes. */
  expectNext(value: string): void {
    this.succeed();
    if (value !== String(this.count)) this.fail(`${value} instead of ${this.count}`);
    this.count = Number(value) || this.count - 1;
  }
}

class Application {
  readonly clients = new Map<string, Progress>();
  readonly #loops: Promise<void>[] = [];
  readonly #closers: (() => unknown)[] = [];
  #isStopped = false;

  progressOf(name: string): Progress {
    const progress = this.clients.get(name) ?? new Progress();
    this.clients.set(name, progress);
    return progress;
  }

  /** Repeats a request, which gets its number, counted from 1. */
  #repeat(name: string, request: (number: number) => Promise<unknown>): void {
    const progress = this.progressOf(name);
    const loop = async (): Promise<void> => {
      for (; !this.#isStopped; await sleep(PACE_MS))
        await request(progress.count + 1).then(progress.succeed, progress.fail);
    };
    this.#loops.push(loop());
  }

  #connect(options: SentinelOptions, db = 0): Redis {
    // The event reports a failed connection attempt. A failed command rejects.
    const redis = new Redis({ ...options, db }).on('error', () => undefined);
    this.#closers.push(() => redis.disconnect());
    return redis;
  }

  /** Returns the connection to each keyspace. */
  startCounters({ sentinels }: SentinelOptions): ReadonlyMap<string, Redis> {
    const counters = new Map(
      Object.keys(KEYSPACES).map((name, db) => [`ioredis in ${name}`, this.#connect({ sentinels, name }, db)]),
    );
    for (const [name, redis] of counters) this.#repeat(name, () => redis.incr('ioredis'));
    return counters;
  }

  async startSubscriber({ name, sentinels }: SentinelOptions): Promise<void> {
    const [publisher, subscriber] = [this.#connect({ name, sentinels }), this.#connect({ name, sentinels })];
    await subscriber.on('message', this.progressOf('subscriber').succeed).subscribe('news');
    this.#repeat('publisher', () => publisher.publish('news', 'x'));
  }

  startQueue(documented: SentinelOptions): void {
    // The detector's connections outlive BullMQ's `close`. By default they would return to a removed replica only after a minute.
    const connection = { ...documented, sentinelReconnectStrategy: () => (this.#isStopped ? null : 5000) };
    const { fail, succeed } = this.progressOf('BullMQ worker');
    const queue = new Queue('jobs', { connection }).on('error', fail);
    const worker = new Worker('jobs', async () => undefined, { connection, concurrency: 4 });
    worker.on('completed', succeed).on('error', fail).on('stalled', fail);
    this.#closers.push(
      () => queue.close(),
      () => worker.close(true),
    );
    this.#repeat('BullMQ producer', (number) => queue.add('job', number, { removeOnComplete: true }));
  }

  startPython({ sentinels }: SentinelOptions): void {
    const progress = this.progressOf('redis-py');
    const connecting = redisSnippet(
      'python',
      'Sentinel',
      sentinels.map(({ port }) => port),
    );
    const python = spawn(PYTHON, ['-c', connecting + readFileSync('test/fixtures/sentinel_counter.py', 'utf8')]);
    createInterface(python.stdout).on('line', (line) => progress.expectNext(line));
    python.stderr.on('data', progress.fail);
    this.#closers.push(() => python.kill());
  }

  /** Starts a writer and a watch that are given only one replica. */
  async startHttp(url: string): Promise<void> {
    const progress = this.progressOf('HTTP watch');
    const [watcher, writer] = [connect({ nodes: [url] }), connect({ nodes: [url] })];
    const watch = watcher.watch({ key: 'http' });
    await watch.ready;
    const follow = async (): Promise<void> => {
      for await (const { changes } of watch) for (const { item } of changes) progress.expectNext(String(item?.value));
    };
    follow().catch(progress.fail);
    this.#closers.push(
      () => watcher.close(),
      () => writer.close(),
    );
    this.#repeat('HTTP client', (number) => writer.put('http', String(number)));
  }

  /** Waits until each client has had further successes, and returns the longest pauses since the last call. */
  async proceed(): Promise<string> {
    const pauses = [...this.clients].map(async ([name, progress]) => {
      const goal = progress.count + 10;
      await until(`the progress of ${name}`, () => progress.count >= goal || progress.failures.length > 0);
      const { longestPauseMs } = progress;
      progress.longestPauseMs = 0;
      return `${name} ${Math.round(longestPauseMs)}`;
    });
    return (await Promise.all(pauses)).join(', ');
  }

  async stopRequests(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    await Promise.allSettled(this.#closers.map(async (close) => close()));
  }
}

async function join(cluster: TestCluster, id: string, replaced?: Replica): Promise<void> {
  const replica = cluster.replica(id);
  const operator = cluster.client(cluster.ids.find((each) => each !== replaced?.id) ?? '');
  if (replaced === undefined) await operator.addMember(addressesOf(replica), { promote: true, detach: true });
  else await operator.replaceMember(replaced.id, addressesOf(replica), { detach: true });
  await cluster.start(id);
  await operator.waitForMembers(CHANGE);
  replica.stage = 'member';
  if (replaced !== undefined) replaced.stage = 'removed';
}

/** Removes the leader and an added host. redis-py learns no new sentinels, so one of the first three hosts must stay. */
async function shrink(cluster: TestCluster): Promise<void> {
  const leader = await cluster.leader();
  const added = cluster.members.find((replica) => replica.joining && replica !== leader);
  assert(added !== undefined);
  leader.stage = added.stage = 'removed';
  const operator = cluster.client(cluster.ids[0] ?? '');
  for (const { id } of [leader, added]) await operator.removeMember(id, { detach: true });
  await operator.waitForMembers(CHANGE);
}

/** The steps of the operator. Removed replicas run until the last step. */
const STEPS: Readonly<Record<string, (cluster: TestCluster) => Promise<unknown>>> = {
  'the leader restarts': async (cluster) => {
    await cluster.drain((await cluster.leader()).id);
    await cluster.startAll();
  },
  'three hosts grow to five': (cluster) => Promise.all([join(cluster, 'n4'), join(cluster, 'n5')]),
  "the leader's host is replaced": async (cluster) => join(cluster, 'n6', await cluster.leader()),
  'five hosts shrink to three': shrink,
  'the removed hosts stop': (cluster) => Promise.all(cluster.inStage('removed').map(({ id }) => cluster.drain(id))),
};

if (spawnSync(PYTHON, ['-c', 'import redis']).status === 0) {
  t.test('planned work fails no command, and loses or doubles no write', async (t) => {
    const replicas = [1, 2, 3, 4, 5, 6].map((number) => ({ id: `n${number}`, joining: number > 3 }));
    const cluster = await TestCluster.start(t, {
      replicas,
      settings: { api: { redisStandalone: true }, keyspaces: KEYSPACES },
    });
    const file = pathToFileURL(writeDocumentedFile(cluster, 'connection.mjs'));
    const { connection } = (await import(file.href)) as { connection: SentinelOptions };
    const application = new Application();
    t.teardown(() => application.close());
    const counters = application.startCounters(connection);
    application.startQueue(connection);
    application.startPython(connection);
    await application.startSubscriber(connection);
    await application.startHttp((await cluster.leader()).http);
    await application.proceed();

    for (const [step, run] of Object.entries(STEPS)) {
      await run(cluster);
      t.comment(`longest pauses in ms while ${step}: ${await application.proceed()}`);
      const failed = [...application.clients].flatMap(([name, { failures }]) =>
        failures.splice(0).map((text) => `${name}: ${text}`),
      );
      t.strictSame(failed, [], step);
    }

    await application.stopRequests();
    const countOf = (name: string): number => application.progressOf(name).count;
    for (const [name, redis] of counters) t.equal(Number(await redis.get('ioredis')), countOf(name), name);
    await until('the last job', () => countOf('BullMQ worker') >= countOf('BullMQ producer'));
    t.equal(countOf('BullMQ worker'), countOf('BullMQ producer'), 'each job ran once');
  });
} else {
  t.plan(0, 'redis-py is not installed');
}
