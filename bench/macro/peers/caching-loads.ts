// The loads of client-caching.ts, which node-redis runs in this process.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { RecordableHistogram } from 'node:perf_hooks';
import { BasicClientSideCache, createClient } from 'redis';
import { createPrng } from '../../../src/base/prng.js';
import { createKeyChooser } from '../../../src/lab/workload/keys/chooser.js';
import { createLatencies, recordMs } from '../../../src/lab/workload/latency.js';
import type { Sample } from '../../../src/lab/workload/meter.js';

export const CALLERS = 50;
const KEYS = Array.from({ length: 10_000 }, (_, at) => `key:${at}`);
const FILL_BATCH = 500;
const WRITE_SHARE = 0.01;
const VALUE_BYTES = 256;
const INVALIDATION_MS_MAX = 30_000;

interface Client {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
  sendCommand(words: string[]): Promise<unknown>;
  destroy(): void;
}

interface CachingClient {
  readonly client: Client;
  readonly cache: BasicClientSideCache;
}

export interface MixSample extends Sample {
  readonly hitRate: number;
  /** The latencies of the writes. */
  readonly latencies: RecordableHistogram;
}

export interface DelaySample extends Sample {
  /** The times from sending a write until its invalidation arrives. */
  readonly delays: Readonly<Record<'leader' | 'follower', RecordableHistogram>>;
}

export interface OpenLoad<T extends Sample> {
  run(seconds: number): Promise<T>;
  close(): void;
}

function connect(port: number, clientSideCache?: BasicClientSideCache): Promise<Client> {
  const url = `redis://127.0.0.1:${port}`;
  return createClient({ url, RESP: 3, ...(clientSideCache && { clientSideCache }) }).connect();
}

async function connectCaching(port: number): Promise<CachingClient> {
  const cache = new BasicClientSideCache();
  return { cache, client: await connect(port, cache) };
}

const randomValue = (): string => randomBytes((VALUE_BYTES * 3) / 4).toString('base64');

/** Callers that share one cache. Each writes on a connection of its own, because `confirmation` blocks a connection. */
export async function openMix(port: number, confirmation: string | undefined): Promise<OpenLoad<MixSample>> {
  const { cache, client } = await connectCaching(port);
  const writers = await Promise.all(Array.from({ length: CALLERS }, () => connect(port)));
  for (let at = 0; at < KEYS.length; at += FILL_BATCH) {
    const keys = KEYS.slice(at, at + FILL_BATCH);
    await Promise.all(keys.map((key) => client.set(key, randomValue())));
    await Promise.all(keys.map((key) => client.get(key)));
  }
  const prng = createPrng(1);
  const choose = createKeyChooser('zipfian', KEYS.length, 0);

  const run = async (seconds: number): Promise<MixSample> => {
    const [before, latencies, endMs] = [cache.stats(), createLatencies(), performance.now() + 1000 * seconds];
    let operations = 0;
    const call = async (writer: Client): Promise<void> => {
      for (let startMs = performance.now(); ; operations++) {
        const key = KEYS[choose(prng, KEYS.length)] as string;
        const isWrite = prng.float() < WRITE_SHARE;
        if (isWrite)
          await Promise.all([
            writer.set(key, randomValue()),
            confirmation && writer.sendCommand(confirmation.split(' ')),
          ]);
        else await client.get(key);
        const nowMs = performance.now();
        // The time after the end does not count: the last WAITAOF waits for a timer.
        if (nowMs > endMs) return;
        if (isWrite) recordMs(latencies, nowMs - startMs);
        startMs = nowMs;
      }
    };
    await Promise.all(writers.map(call));
    const hitRate = cache.stats().minus(before).hitRate();
    return { operations, operationsPerSecond: operations / seconds, hitRate, latencies };
  };
  return { run, close: () => [client, ...writers].forEach((each) => each.destroy()) };
}

/** Serial writes at the leader, each to a key that a client of the leader and one of a follower have cached. */
export async function openDelays(leaderPort: number, followerPort: number): Promise<OpenLoad<DelaySample>> {
  const writer = await connect(leaderPort);
  const readers = { leader: await connectCaching(leaderPort), follower: await connectCaching(followerPort) };
  const roles = ['leader', 'follower'] as const;
  let writes = 0;

  const run = async (seconds: number): Promise<DelaySample> => {
    const delays = { leader: createLatencies(), follower: createLatencies() };
    const endMs = performance.now() + 1000 * seconds;
    let operations = 0;
    for (; performance.now() < endMs; operations++) {
      const [key, value] = [KEYS[writes++ % KEYS.length] as string, randomValue()];
      for (const role of roles) await readers[role].client.get(key);
      const signal = AbortSignal.timeout(INVALIDATION_MS_MAX);
      const startMs = performance.now();
      const invalidated = roles.map(async (role) => {
        const [name] = (await once(readers[role].cache, 'invalidate', { signal })) as [Buffer | null];
        if (name?.toString() !== key) throw new Error(`The ${role} has invalidated more than the written key`);
        recordMs(delays[role], performance.now() - startMs);
      });
      await Promise.all([writer.set(key, value), ...invalidated]);
    }
    return { operations, operationsPerSecond: operations / seconds, delays };
  };
  return {
    run,
    close: () => [writer, readers.leader.client, readers.follower.client].forEach((each) => each.destroy()),
  };
}
