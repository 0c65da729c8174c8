import { setTimeout as sleep } from 'node:timers/promises';
import type { Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { createPrng } from '../../../src/base/prng.js';
import type { KvorumClient } from '../../../src/client/client.js';
import { retryUntil } from '../../fixtures/until.js';
import { isolate } from '../faults/partitions.js';
import { ProxyNetwork } from '../network.js';
import { TestCluster, type ClusterOptions } from '../test-cluster.js';
import type { OpenReader, Read, Reader } from './readers.js';

const KEYS = Array.from({ length: 16 }, (_, at) => `price:${at}`);
const READ_PAUSE_MS = 5;

/** Three replicas with a caching reader at each. A step rejects unless the caches become current. */
export class CachedCluster {
  readonly cluster: TestCluster;
  readonly #clients = new Map<string, { readonly reader: Reader; readonly writer: KvorumClient }>();
  #version = 0;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  static async start(t: Test, open: OpenReader, options: ClusterOptions = {}): Promise<CachedCluster> {
    const network = await ProxyNetwork.create(3, createPrng(1));
    const cluster = await TestCluster.start(t, { ...options, network });
    const cached = new CachedCluster(cluster);
    for (const { id, redisPort } of cluster.members)
      cached.#clients.set(id, { reader: await open(t, redisPort), writer: cluster.client(id) });
    await cached.update();
    return cached;
  }

  /** Changes all keys, and waits until the readers at these replicas serve the new values from their caches. */
  async update(ids = this.cluster.ids): Promise<void> {
    await this.#write(ids);
    await this.#untilCurrent(ids);
  }

  async killLeader(): Promise<void> {
    const { id } = await this.cluster.leader();
    const others = this.#except(id);
    await this.#underLoad(others, async () => {
      await this.cluster.kill(id);
      await this.cluster.leader();
    });
    await this.cluster.startAll();
    await this.#untilCurrent([id]);
    await this.update();
  }

  async split(): Promise<void> {
    await this.#underLoad(this.cluster.ids, () => this.#at('n1').writer.splitKeyspace('default'));
  }

  /** The reader of the cut-off replica may fail until the network heals. The others must become current before that. */
  async cutOff(role: 'leader' | 'follower'): Promise<void> {
    const { ids, network } = this.cluster;
    const leader = (await this.cluster.leader()).id;
    const [cut = ''] = role === 'leader' ? [leader] : this.#except(leader);
    isolate(network, cut, 'both');
    try {
      await this.#write(this.#except(cut));
      const isNotStale = ({ value }: Read): boolean => value === null || value === String(this.#version);
      await this.#until(`the end of stale reads at ${cut}`, cut, isNotStale);
      await this.#untilCurrent(this.#except(cut));
    } finally {
      await network.heal();
    }
    await this.#untilCurrent(ids);
    await this.update();
  }

  /** Reads and writes throughout `fault`, so that its invalidations race with replies. */
  async #underLoad(ids: readonly string[], fault: () => Promise<unknown>): Promise<void> {
    const load = new AbortController();
    const repeat = async (step: () => Promise<unknown>): Promise<void> => {
      while (!load.signal.aborted) await Promise.all([step(), sleep(READ_PAUSE_MS)]);
    };
    await Promise.all([
      repeat(() => this.#write(ids)),
      ...ids.map((id) => repeat(() => this.#at(id).reader(KEYS))),
      fault().finally(() => load.abort()),
    ]);
    await this.#untilCurrent(ids);
    await this.update(ids);
  }

  /** Writes the next version of all keys. The replicas take turns. */
  async #write(ids: readonly string[]): Promise<void> {
    const value = String(++this.#version);
    const { writer } = this.#at(ids[this.#version % ids.length] ?? '');
    await Promise.all(KEYS.map((key) => retryUntil(`a write of ${key}`, () => writer.put(key, value))));
  }

  async #untilCurrent(ids: readonly string[]): Promise<void> {
    const current = String(this.#version);
    for (const id of ids)
      await this.#until(`a hit of version ${current} at ${id}`, id, ({ isHit, value }) => isHit && value === current);
  }

  /** Waits until the reads of all keys in one pass satisfy `holds`. */
  async #until(what: string, id: string, holds: (read: Read) => boolean): Promise<void> {
    await retryUntil(what, async () => {
      const reads = await this.#at(id).reader(KEYS);
      if (!reads.every(holds)) throw new Error(JSON.stringify(reads));
      return true;
    });
  }

  #at(id: string): { readonly reader: Reader; readonly writer: KvorumClient } {
    return assertDefined(this.#clients.get(id), `${id} has clients`);
  }

  #except(id: string): string[] {
    return this.cluster.ids.filter((other) => other !== id);
  }
}
