/** A production archiver beside a virtual cluster with a leaderless keyspace. */
import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { localSource } from '../../../../src/api/archive-source.js';
import { partsOf } from '../../../../src/base/author.js';
import type { OriginId } from '../../../../src/base/brand.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { encodeBatch } from '../../../../src/engines/leaderless/batch-codec.js';
import { frozenTarget } from '../../../../src/lab/sim/clients/archive/target.js';
import { cursorAt, deltasAfter } from '../../../../src/replica/groups/leaderless/delta-order.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../src/storage/runs/index.js';
import { Archiver } from '../../../../src/transfer/archive/archiver.js';
import { recordsOf, type Contents } from '../../../../src/transfer/archive/contents.js';
import { deletionsOf, planAt, restorableSpans } from '../../../../src/transfer/archive/coverage.js';
import { install, replayChains, type ReplayOptions } from '../../../../src/transfer/archive/replay.js';
import { batchesOf, openArchive, readSegment, segmentsBetween } from '../../../../src/transfer/archive/segments.js';
import { DOUBTFUL_BREAKS, type ArchiveSource } from '../../../../src/transfer/archive/source.js';
import { VirtualCluster, type TopologyFields } from '../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../fixtures/virtual-redis.js';

t.setTimeout(120_000);

const MERGING = { engine: 'lww', conflicts: 'merge' };

class Archived {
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

  static async start(t: Test, likes: object, more: TopologyFields = {}): Promise<Archived> {
    const topology = { keyspaces: { default: {}, likes }, ...more };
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
      tuning: { busyMs: 300, idleMs: 300 },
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
  async ask(replica: string, name: string, ...commands: readonly string[]): Promise<readonly string[]> {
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

  async caughtUp(): Promise<Contents> {
    const nowMs = await this.between();
    return await this.cluster.until('the archive', async () => {
      const { contents } = await openArchive(this.#target);
      return contents !== null && (restorableSpans(contents).at(-1)?.[1] ?? 0) > nowMs && contents;
    });
  }

  #optionsFor(contents: Contents): ReplayOptions {
    const fs = new SimulatedFileSystem();
    const host = new RunHost({ fs, scheduler: this.cluster.time.scheduler, jobs: 'none' });
    const stores = this.#stores;
    const newStore = (): RunStore => {
      fs.makeDirSync(`/${stores.length}`);
      return stores[stores.push(new RunStore(host, `/${stores.length}`)) - 1]!;
    };
    return { target: this.#target, contents, newStore };
  }

  /** The strings of `likes` at a time, as `key=value`. */
  async valuesAt(atMs: number): Promise<readonly string[]> {
    const contents = await this.caughtUp();
    const chains = planAt(contents, atMs, ['likes']).choices.flatMap((choice) =>
      'chains' in choice ? choice.chains : [],
    );
    const values: string[] = [];
    for (const partition of await replayChains(chains, atMs, this.#optionsFor(contents))) {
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
    const partition = await install(chain, this.#optionsFor(contents));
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

t.test('a merging keyspace is restored at any time, and its writes have their authors', async (t) => {
  const archived = await Archived.start(t, MERGING);
  await archived.ask('n1', 'ann', 'INCRBY post 1', 'SADD fans x');
  const first = await archived.between();
  await archived.ask('n2', 'bob', 'INCRBY post 999', 'MSET a 1 b 2', 'SREM fans x', 'SET brief 1 PX 500');
  const second = await archived.between();
  await archived.cluster.sleep(600);
  const third = await archived.between();
  await archived.ask('n3', 'cy', 'MULTI', 'FLUSHDB', 'EXEC');
  t.strictSame(await archived.valuesAt(first), ['post=1']);
  t.strictSame(await archived.valuesAt(second), ['a=1', 'b=2', 'brief=1', 'post=1000']);
  t.strictSame(await archived.valuesAt(third), ['a=1', 'b=2', 'post=1000']);
  t.strictSame(await archived.valuesAt(Infinity), []);
  t.strictSame(await archived.writes(), [
    'ann at n1: create post',
    'ann at n1: create fans',
    'bob at n2: update post',
    'bob at n2: create a, create b',
    'bob at n2: delete fans (gone)',
    'bob at n2: create brief',
    'cy at n3: delete a (gone), delete b (gone), delete post (gone)',
  ]);
  const deletions = deletionsOf(await archived.caughtUp());
  t.strictSame(
    deletions.map(({ action, keyspaces }) => `${action} ${keyspaces.join()}`),
    ['flush likes'],
  );
});

t.test('the plain writes of a keyspace with siblings have their authors', async (t) => {
  const archived = await Archived.start(t, { engine: 'causal', conflicts: 'siblings' });
  await archived.ask('n1', 'ann', 'SET a 1', 'SET b 1');
  await archived.between();
  await archived.ask('n2', 'bob', 'SET a 2', 'DEL a b');
  t.strictSame(await archived.writes(), [
    'ann at n1: create a',
    'ann at n1: create b',
    'bob at n2: update a',
    'bob at n2: delete a (gone)',
    'bob at n2: delete b (gone)',
  ]);
});

t.test('a FLUSHALL is one row, and the time before it has every key of a placed keyspace', async (t) => {
  const archived = await Archived.start(t, { ...MERGING, partitions: 4, replicationFactor: 2 });
  const keys = Array.from({ length: 2500 }, (_, at) => `k${at}`);
  await archived.ask('n1', 'ann', ...keys.map((key) => `SET ${key} v`), 'SELECT 0', 'SET a v');
  await archived.between();
  t.strictSame(await archived.ask('n2', 'bob', 'FLUSHALL', 'SET newer v'), ['+OK', '+OK']);
  const deletions = deletionsOf(await archived.caughtUp());
  t.strictSame(
    deletions.map(({ action, keyspaces }) => `${action} ${keyspaces.join()}`),
    ['flush default,likes'],
  );
  t.equal((await archived.valuesAt(deletions[0]!.beforeMs)).length, keys.length);
  t.strictSame(await archived.valuesAt(Infinity), ['newer=v']);
});

t.test('a chain goes on at another member, and reads both sides of a network partition', async (t) => {
  const archived = await Archived.start(t, MERGING);
  const { cluster } = archived;
  cluster.isolate('n1');
  await cluster.sleep(3000);
  await archived.ask('n1', 'ann', 'INCRBY post 1');
  await archived.ask('n2', 'bob', 'INCRBY post 10');
  t.strictSame(await archived.valuesAt(await archived.between()), ['post=11']);

  archived.reached = ['n2', 'n3'];
  await archived.ask('n1', 'ann', 'INCRBY post 100');
  const unreached = await archived.between();
  await cluster.sleep(5000);
  cluster.isolate('n1', false);
  await cluster.until('the late write', async () => (await archived.ask('n2', 'bob', 'GET post'))[0] === '111');
  await cluster.stop('n2');
  await archived.ask('n3', 'cy', 'INCRBY post 1000');
  t.strictSame(await archived.valuesAt(await archived.between()), ['post=1111']);
  t.strictSame(await archived.valuesAt(unreached), ['post=11'], 'a late write counts from its arrival');
  const contents = await archived.caughtUp();
  t.strictSame([restorableSpans(contents).length, recordsOf(contents, 'chain').length], [1, 2]);
});

t.test('a chain ends if the cluster has lost a write that the archive has', async (t) => {
  const archived = await Archived.start(t, MERGING);
  const { cluster } = archived;
  cluster.isolate('n1');
  await archived.ask('n1', 'ann', 'SET lost v');
  const atMs = await archived.between();
  await archived.caughtUp();
  await cluster.wipe('n1');
  cluster.isolate('n1', false);
  await cluster.start('n1');
  await cluster.ready();
  await cluster.sleep(3000);
  t.strictSame([await archived.valuesAt(atMs), await archived.valuesAt(Infinity)], [['lost=v'], []]);
});

t.test('batches are ordered by their timestamps, and never before their causes', (t) => {
  const batchOf = (name: string, counter: number, wallMs: number, after?: string) => {
    const dotOf = (dot: string) => ({ origin: `${dot[0]}~1` as OriginId, seq: Number(dot[1]) });
    const dependencies = after === undefined ? [] : [dotOf(after)];
    return encodeBatch({ ...dotOf(name), boot: 1, counter, commands: 1, dependencies, wallMs }, Buffer.from(name));
  };
  const all = [
    batchOf('a1', 1, 30),
    batchOf('a2', 2, 50),
    batchOf('b1', 7, 10),
    batchOf('b2', 8, 20, 'a1'),
    batchOf('b3', 9, 45, 'a2'),
  ];
  const logs = {
    vector: new Map(all.map(({ origin, seq }) => [origin, seq])),
    batchAt: (origin: OriginId, seq: number) => all.find((each) => each.origin === origin && each.seq === seq),
  };
  const orderOf = (heldMs: number): string | undefined =>
    deltasAfter(logs, cursorAt('g', []), { bytes: Infinity, isHeld: ({ wallMs }) => wallMs === heldMs })
      ?.entries.map(({ payload }) => Buffer.from(payload.subarray(-2)).toString())
      .join(' ');
  t.strictSame([orderOf(0), orderOf(50)], ['b1 a1 b2 a2 b3', 'b1 a1 b2']);
  t.equal(
    deltasAfter({ ...logs, batchAt: () => undefined }, cursorAt('g', []), { bytes: 1, isHeld: () => false }),
    null,
  );
  t.end();
});
