import { connect as connectTls } from 'node:tls';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { AbstractConnector, Redis } from 'ioredis';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { retryUntil, until } from '../../fixtures/until.js';
import { PATIENCE_MS } from './machines.js';

const PAUSE_MS = 700;
const COUNTER = 'counter';

export interface Access {
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly user: string;
  readonly password: string;
}

/** A BullMQ queue in the default keyspace, and at every host writes to the merging keyspace `likes`, which that host alone acknowledges. */
export class Load {
  readonly jobs: string[] = [];
  readonly keys: string[] = [];
  readonly increments = { sent: 0, acknowledged: 0 };
  readonly #access: Access;
  readonly #writers = new Map<string, () => Promise<void>>();
  readonly #hosts: string[] = [];
  readonly #processed = new Set<string>();
  readonly #redis: Redis;
  readonly #queue: Queue;
  readonly #worker: Worker;
  readonly #stopJobs: () => Promise<void>;

  constructor(access: Access, first: string) {
    this.#access = access;
    this.include(first);
    const hosts = this.#hosts;
    let attempts = 0;
    /** Stands in for a load balancer. */
    class Connector extends AbstractConnector {
      constructor() {
        super(0);
      }

      async connect(): ReturnType<AbstractConnector['connect']> {
        return (this.stream = connectTls({ ...access.tls, host: hosts[attempts++ % hosts.length], port: 6101 }));
      }
    }
    const { password, tls, user: username } = access;
    const connection = new Redis({ Connector, tls, username, password, maxRetriesPerRequest: null });
    this.#redis = connection.on('error', ignore);
    this.#queue = new Queue('mail', { connection }).on('error', ignore);
    // A job whose reply was lost with a replica returns to the queue as stalled.
    const stalls = { lockDuration: 5000, stalledInterval: 2000, maxStalledCount: 100, runRetryDelay: 500 };
    const work = async ({ name }: { readonly name: string }): Promise<void> => void this.#processed.add(name);
    this.#worker = new Worker('mail', work, { connection, ...stalls }).on('error', ignore);
    this.#stopJobs = repeat(async (count) => {
      const name = `job-${count}`;
      await this.#queue.add(name, {}, { jobId: name });
      this.jobs.push(name);
    });
  }

  #likesAt(host: string): KvorumClient {
    return connect({ ...this.#access, node: `https://${host}:8101`, keyspace: 'likes', retryWrites: false });
  }

  include(host: string): void {
    const client = this.#likesAt(host);
    const stop = repeat(async (count) => {
      await client.put(`${host}-${count}`, 'x', { consistency: 'one' });
      this.keys.push(`${host}-${count}`);
      this.increments.sent++;
      await client.incr(COUNTER, 1, { consistency: 'one' });
      this.increments.acknowledged++;
    });
    this.#hosts.push(host);
    this.#writers.set(host, () => stop().then(() => client.close()));
  }

  async exclude(host: string): Promise<void> {
    this.#hosts.splice(this.#hosts.indexOf(host), 1);
    await this.#writers.get(host)?.();
  }

  /** Resolves once `host` has all merging writes that were acknowledged before the call, and to its counter. */
  async replicatedTo(host: string): Promise<number> {
    const [client, keys, { acknowledged }] = [this.#likesAt(host), [...this.keys], this.increments];
    return await retryUntil(
      `all merging writes at ${host}`,
      async () => {
        const found = new Map<string | null, string | null>();
        for await (const { key, value } of client.entries()) found.set(key, value);
        const [missing, counter] = [keys.filter((key) => !found.has(key)), Number(found.get(COUNTER))];
        if (missing.length === 0 && counter >= acknowledged) return counter;
        throw new Error(`${counter} of ${acknowledged} increments; missing keys: ${missing.join(' ')}`);
      },
      { timeoutMs: PATIENCE_MS },
    ).finally(() => client.close());
  }

  async goesOn(): Promise<void> {
    const [jobs, keys] = [this.#processed.size, this.keys.length];
    await until('further jobs and writes', () => this.#processed.size > jobs && this.keys.length > keys, {
      timeoutMs: PATIENCE_MS,
    });
  }

  /** Stops writing, and resolves to the acknowledged jobs that the drained queue has not completed. */
  async finish(): Promise<readonly string[]> {
    await Promise.all([this.#stopJobs, ...this.#writers.values()].map((stop) => stop()));
    await retryUntil('an empty queue', async () => (await this.#queue.getJobCountByTypes('waiting', 'active')) === 0, {
      timeoutMs: PATIENCE_MS,
    });
    const completed = new Set(await this.#queue.getRanges(['completed'], 0, -1));
    return this.jobs.filter((name) => !completed.has(name) || !this.#processed.has(name));
  }

  async close(): Promise<void> {
    for (const stop of [this.#stopJobs, ...this.#writers.values()]) void stop();
    await this.#worker.close(true);
    this.#redis.disconnect();
  }
}

/** Requests fail while replicas are killed; only acknowledged ones count. */
function ignore(): void {}

/** Repeats a request until the returned function is called. */
function repeat(request: (count: number) => Promise<void>): () => Promise<void> {
  const stopping = new AbortController();
  const done = (async (): Promise<void> => {
    for (let count = 0; !stopping.signal.aborted; count++) {
      await request(count).catch(ignore);
      await sleep(PAUSE_MS);
    }
  })();
  return () => {
    stopping.abort();
    return done;
  };
}
