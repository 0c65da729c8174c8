/** A production archiver beside a virtual cluster with the keyspaces `default` and `likes`, which Redis clients write. */
import type { Test } from 'tap';
import { Buffer } from 'node:buffer';
import { localSource } from '../../../../src/api/archive-source.js';
import { partsOf } from '../../../../src/base/author.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { frozenTarget } from '../../../../src/lab/sim/clients/archive/target.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../src/storage/runs/index.js';
import { Archiver } from '../../../../src/transfer/archive/archiver.js';
import { recordsOf, type Contents } from '../../../../src/transfer/archive/contents.js';
import { planAt, restorableSpans } from '../../../../src/transfer/archive/coverage.js';
import { install, replayChains, type ReplayOptions } from '../../../../src/transfer/archive/replay.js';
import { batchesOf, openArchive, readSegment, segmentsBetween } from '../../../../src/transfer/archive/segments.js';
import { DOUBTFUL_BREAKS, type ArchiveSource } from '../../../../src/transfer/archive/source.js';
import { ArchiveTail } from '../../../../src/transfer/revert/archive-tail.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../fixtures/virtual-redis.js';
import type { ReplayedPartition } from '../../../../src/transfer/archive/replayed-partition.js';

export class Archived {
  readonly cluster: VirtualCluster;
  /** The replicas that the archiver reaches, in the order in which it asks them. */
  reached = ['n1', 'n2', 'n3'];
  readonly #objects = new Map<string, Uint8Array>();
  readonly #target = {
    ...frozenTarget(this.#objects),
    put: (name: string, content: Uint8Array) => Promise.resolve(void this.#objects.set(name, content)),
  };
  readonly #stores: RunStore[] = [];

  constructor(cluster: VirtualCluster) {
    this.cluster = cluster;
  }

  static async start(t: Test, likes: object, segmentMs = 300): Promise<Archived> {
    const topology = { keyspaces: { default: {}, likes } };
    const archived = new Archived(await VirtualCluster.start(t, { hasDisks: true, topology }));
    const archiver = new Archiver({
      ...archived.cluster.time,
      source: {
        catalog: () => archived.#ask((source) => source.catalog()),
        libraries: () => archived.#ask((source) => source.libraries()),
        report: (report) => archived.#ask((source) => source.report(report)),
        openSnapshot: (...args) => archived.#ask((source) => source.openSnapshot(...args)),
        readLog: (...args) => archived.#ask((source) => source.readLog(...args)),
      },
      target: archived.#target,
      keepMs: undefined,
      newWriter: () => 'w',
      onNotice: () => undefined,
      tuning: { busyMs: segmentMs, idleMs: segmentMs },
    });
    const running = archiver.run();
    t.teardown(async () => {
      archiver.stop();
      await running;
      for (const store of archived.#stores) await store.close();
    });
    await archived.caughtUp();
    return archived;
  }

  async #ask<T>(call: (source: ArchiveSource) => Promise<T>): Promise<T> {
    let [poor, failure]: [T | undefined, unknown] = [undefined, new KvorumError('cannot_connect')];
    for (const name of this.reached.filter((each) => this.cluster.has(each))) {
      try {
        const answer = await call(localSource(this.cluster.node(name).router));
        const isPoor =
          DOUBTFUL_BREAKS.includes(answer as never) ||
          (answer as { drops?: object; completeMs?: number }).completeMs === 0;
        if (!isPoor) return answer;
        poor ??= answer;
      } catch (error) {
        failure = error;
      }
    }
    if (poor === undefined) throw failure;
    return poor;
  }

  /** Runs commands in `likes` through a replica, as the client `name`. */
  async ask(
    replica: string,
    name: string,
    ...commands: readonly (string | readonly string[])[]
  ): Promise<readonly string[]> {
    const socket = connectTo(this.cluster.node(replica));
    const replies: string[] = [];
    socket.send(`CLIENT SETNAME ${name}`, 'SELECT likes', ...commands);
    await this.cluster.until('the replies', () => replies.push(...socket.take()) === commands.length + 2);
    socket.destroy();
    return replies.slice(2);
  }

  /** A time that lies after all writes so far, and before any further one. */
  async between(): Promise<number> {
    await this.cluster.sleep(10);
    const nowMs = this.cluster.running[0]!.router.nowMs();
    await this.cluster.sleep(10);
    return nowMs;
  }

  async tail(): Promise<ArchiveTail> {
    return new ArchiveTail(this.#target, await this.caughtUp());
  }

  async caughtUp(): Promise<Contents> {
    const nowMs = await this.between();
    return await this.cluster.until('the archive', async () => {
      const { contents } = await openArchive(this.#target);
      return contents !== null && (restorableSpans(contents).at(-1)?.[1] ?? 0) > nowMs && contents;
    });
  }

  optionsFor(contents: Contents): ReplayOptions {
    const fs = new SimulatedFileSystem();
    const host = new RunHost({ fs, scheduler: this.cluster.time.scheduler, jobs: 'none' });
    const stores = this.#stores;
    const newStore = (): RunStore => {
      fs.makeDirSync(`/${stores.length}`);
      return stores[stores.push(new RunStore(host, `/${stores.length}`)) - 1]!;
    };
    return { target: this.#target, contents, newStore };
  }

  async replay(keyspace: string, atMs: number): Promise<readonly ReplayedPartition[]> {
    const contents = await this.caughtUp();
    const { choices } = planAt(contents, atMs, [keyspace]);
    const chains = choices.flatMap((choice) => ('chains' in choice ? choice.chains : []));
    return await replayChains(chains, atMs, this.optionsFor(contents));
  }

  /** The strings of `likes` at a time, as `key=value`. */
  async valuesAt(atMs: number): Promise<readonly string[]> {
    const values: string[] = [];
    for (const partition of await this.replay('likes', atMs)) {
      const copy = await partition.copy();
      for (let page = copy.next(1 << 20); page !== null; page = copy.next(1 << 20))
        for (const item of page)
          for (const { end, source, start } of 'values' in item ? item.values : [])
            values.push(`${item.key}=${Buffer.from(source.subarray(start, end)).toString()}`);
      copy.close();
    }
    return values.sort();
  }

  /** The writes of the only chain of `likes`. Each batch is given twice. */
  async writes(): Promise<readonly string[]> {
    const contents = await this.caughtUp();
    const chain = recordsOf(contents, 'chain').find(({ place }) => place.keyspace === 'likes')!;
    const partition = await install(chain, this.optionsFor(contents));
    const writes: string[] = [];
    for (const name of segmentsBetween(contents, 0, Infinity)) {
      const blocks = (await readSegment(this.#target, name)).blocks.filter((block) => block.chain === chain.id);
      for (const { payload } of blocks.flatMap((block) => [...batchesOf(block), ...batchesOf(block)]))
        for (const step of partition.steps(payload))
          for (const { author, changes, origin } of step) {
            const keys = changes.map(
              ({ key, kind }) => `${kind} ${key}${partition.read(key) === null ? ' (gone)' : ''}`,
            );
            writes.push(`${partsOf(author).client} at ${origin.slice(0, 2)}: ${keys.join(', ')}`);
          }
    }
    return writes;
  }
}
