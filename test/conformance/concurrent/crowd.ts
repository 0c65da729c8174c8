/**
 * Runs what a library promises from fifty connections at once: first against Redis as the control, and then in each kind
 * of keyspace that has scripts. Comparing single replies cannot show these faults, because each reply alone is plausible.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Redis } from 'ioredis';
import type { Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { startReferenceRedis } from '../../fixtures/redis-server.js';
import { until } from '../../fixtures/until.js';

export const CALLERS = 50;

export interface Address {
  readonly host: string;
  readonly port: number;
  readonly db: number;
}

/** The callers of one scenario, and the addresses for the connections that a library opens itself. */
export interface Crowd {
  /** A hash tag of the scenario's own, which keeps its keys in one partition. */
  readonly tag: string;
  readonly callers: readonly Redis[];
  /** The address of each caller. */
  readonly addresses: readonly Address[];
  /** The address of each replica. */
  readonly replicas: readonly Address[];
}

export interface Scenario {
  /** The library, and its promise. */
  readonly name: string;
  /** The keyspaces that answer the library with an error: a merging one lacks lists and conditions, and partitions need hash tags. */
  readonly refusedIn?: readonly Kind[];
  run(t: Test, crowd: Crowd): Promise<void>;
}

/** The order gives the database numbers. With two copies of a partition, one of the three replicas forwards. */
const KEYSPACES = {
  default: { engine: 'raft' },
  placed: { engine: 'raft', partitions: 4, replicationFactor: 2 },
  // Without partitions, followers would answer -READONLY.
  semisync: { engine: 'semisync', partitions: 2 },
  merging: { engine: 'lww', conflicts: 'merge' },
};
export type Kind = keyof typeof KEYSPACES;
const KINDS = Object.keys(KEYSPACES) as readonly Kind[];

export function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

/** Lets each caller do `work` for some rounds, one after the other. Returns the results of all callers. */
export async function inRounds<C, T>(
  callers: readonly C[],
  rounds: number,
  work: (caller: C, id: string) => Promise<T>,
): Promise<T[]> {
  const results = await Promise.all(
    callers.map(async (caller, at) => {
      const own: T[] = [];
      for (let round = 0; round < rounds; round++) own.push(await work(caller, `${at}.${round}`));
      return own;
    }),
  );
  return results.flat();
}

/** The ids that `inRounds` passes, sorted. */
export function idsOf(rounds: number): string[] {
  return times(CALLERS * rounds, (at) => `${Math.floor(at / rounds)}.${at % rounds}`).sort();
}

export async function connectTo(t: Test, address: Address): Promise<Redis> {
  const redis = new Redis({ ...address, lazyConnect: true, maxRetriesPerRequest: null });
  t.teardown(() => redis.disconnect());
  await redis.connect();
  return redis;
}

/** Subscribes at each replica. Returns a function that resolves to the messages of each subscriber, once each has `count`. */
export async function listen(
  t: Test,
  { replicas }: Crowd,
  channel: string,
): Promise<(count: number) => Promise<string[][]>> {
  const heard = await Promise.all(
    replicas.map(async (address) => {
      const messages: string[] = [];
      const subscriber = await connectTo(t, address);
      await subscriber.on('message', (_, message: string) => messages.push(message)).subscribe(channel);
      return messages;
    }),
  );
  return async (count) => {
    await until(`${count} messages at each replica`, () => heard.every(({ length }) => length >= count));
    return heard;
  };
}

/** Counts the holders of a lock or semaphore. */
export class Holders {
  most = 0;
  #now = 0;

  /** Holds for a round trip, so that a second holder would overlap. */
  async hold(redis: Redis): Promise<void> {
    this.most = Math.max(this.most, ++this.#now);
    await redis.ping();
    await nextTurn();
    this.#now--;
  }
}

async function runAt(
  t: Test,
  scenarios: readonly Scenario[],
  replicas: readonly Address[],
  entrances: readonly Address[],
): Promise<void> {
  const addresses = times(CALLERS, (at) => assertDefined(entrances[at % entrances.length], 'there is a replica'));
  const callers = await Promise.all(addresses.map((address) => connectTo(t, address)));
  for (const [at, scenario] of scenarios.entries()) {
    await t.test(scenario.name, (t) => scenario.run(t, { tag: `{s${at}}`, callers, addresses, replicas }));
  }
}

export async function runScenarios(t: Test, scenarios: readonly Scenario[]): Promise<void> {
  await t.test('Redis, the control', async (t) => {
    const server = await startReferenceRedis();
    if (server === null) return t.plan(0, 'redis-server-7.4 is not installed');
    t.teardown(() => server.stop());
    const replicas = times(3, () => ({ host: '127.0.0.1', port: server.port, db: 0 }));
    await runAt(t, scenarios, replicas, replicas);
  });
  await t.test('Kvorum', async (t) => {
    const cluster = await TestCluster.start(t, { hosts: 'one process', settings: { keyspaces: KEYSPACES } });
    for (const kind of KINDS) {
      const replicas = cluster.replicas.map(({ host, redisPort: port }) => ({ host, port, db: KINDS.indexOf(kind) }));
      // The scripts of a merging keyspace are isolated only at one replica, so its callers share one. Subscribers do not.
      const merges = kind === 'merging';
      const offered = scenarios.filter(({ refusedIn = [] }) => !refusedIn.includes(kind));
      await t.test(kind, (t) => runAt(t, offered, replicas, merges ? replicas.slice(0, 1) : replicas));
    }
  });
}
