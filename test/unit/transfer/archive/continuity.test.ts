/** A production archiver beside a virtual cluster: the times around creations, splits, drops and forced promotions. */
import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { archivesOf, forgetArchive } from '../../../../src/api/archive-records.js';
import { localSource } from '../../../../src/api/archive-source.js';
import { archiveViews, archiveWarnings } from '../../../../src/api/archive-status.js';
import { submitted } from '../../../../src/api/resp/keyspace-promises.js';
import { Archiver, type ArchiverOptions } from '../../../../src/transfer/archive/archiver.js';
import type { Overview } from '../../../../src/transfer/archive/cluster/overview.js';
import { recordsOf, type Contents } from '../../../../src/transfer/archive/contents.js';
import { deletionsOf, planAt, restorableSpans } from '../../../../src/transfer/archive/coverage.js';
import { backupAt } from '../../../../src/transfer/archive/replay.js';
import { openArchive, readSegment } from '../../../../src/transfer/archive/segments.js';
import { DOUBTFUL_BREAKS, type ArchiveSource } from '../../../../src/transfer/archive/source.js';
import { neededObjects } from '../../../../src/transfer/archive/survey.js';
import type { ArchiveTarget } from '../../../../src/transfer/archive/target.js';
import { ArchiveTail } from '../../../../src/transfer/revert/archive-tail.js';
import { LogFollower } from '../../../../src/transfer/revert/log-follower.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { commandOf } from '../../../../src/api/resp/across/move-side.js';
import { frozenTarget } from '../../../../src/lab/sim/clients/archive/target.js';
import { adminOf } from '../../../../src/replica/routing/keyspace-admin.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../src/storage/runs/index.js';
import { run } from '../../../cli/program.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { VirtualCluster, type TopologyFields } from '../../../fixtures/virtual-cluster.js';

/** Times in the archive are whole milliseconds, and a batch may be moved behind the end of a read. */
const ROUNDING_MS = 2;
const DAY_MS = 86_400_000;

t.setTimeout(300_000);

class Archived {
  readonly cluster: VirtualCluster;
  readonly notices: string[] = [];
  /** The acknowledged writes, with the cluster times of their requests and replies. */
  readonly writes: { readonly key: string; readonly sentMs: number; readonly doneMs: number }[] = [];
  readonly objects = new Map<string, Uint8Array>();
  readonly #target: ArchiveTarget = {
    ...frozenTarget(this.objects),
    server: 'near',
    put: (name, content) =>
      this.bytes + content.length > this.quota
        ? Promise.reject(new KvorumError('external_refused', 'QuotaExceeded'))
        : Promise.resolve(void this.objects.set(name, content)),
    delete: (names) =>
      this.refusedDeletions === null
        ? Promise.resolve(names.forEach((name) => this.objects.delete(name)))
        : Promise.reject(new KvorumError('external_refused', `AccessDenied ${++this.refusedDeletions}`)),
  };
  quota = Infinity;
  /** The count of refused deletions; null if deletions are allowed. */
  refusedDeletions: number | null = null;
  #writers = 0;
  catalogAheadMs = 0;
  /** The partition whose snapshots fail. */
  failing = '';
  /** Makes the cluster answer as if nothing had been archived, like a restarted one without a system group. */
  hasLostRecord = false;
  stop = (): Promise<void> => Promise.resolve();

  constructor(cluster: VirtualCluster) {
    this.cluster = cluster;
  }

  static async start(t: Test, topology: TopologyFields = {}): Promise<Archived> {
    const archived = new Archived(await VirtualCluster.start(t, { hasDisks: true, topology }));
    t.teardown(() => archived.stop());
    void archived.run();
    await archived.caughtUp();
    return archived;
  }

  get bytes(): number {
    return [...this.objects.values()].reduce((sum, { length }) => sum + length, 0);
  }

  get warnings(): string {
    return archiveWarnings(this.router)
      .map(({ detail, name }) => `${name}: ${detail}`)
      .join('\n');
  }

  get router() {
    return this.cluster.running.at(-1)!.router;
  }

  get nowMs(): number {
    return Math.floor(this.router.nowMs());
  }

  /** Asks one replica after another, as the archiver's client does. */
  async #ask<T>(call: (source: ArchiveSource) => Promise<T>): Promise<T> {
    const poor: T[] = [];
    let failure: unknown;
    for (const { router } of this.cluster.running.toReversed()) {
      try {
        const answer = await call(localSource(router));
        const rank = DOUBTFUL_BREAKS.indexOf(answer as never);
        if (rank < 0) return answer;
        poor[rank] = answer;
      } catch (error) {
        failure = error;
      }
    }
    if (poor.length > 0) return Object.values(poor)[0]!;
    throw failure;
  }

  run(keepMs?: number, more: Partial<ArchiverOptions> = {}): Promise<void> {
    const archiver = new Archiver({
      ...this.cluster.time,
      source: {
        catalog: async () => {
          const catalog = await this.#ask((source) => source.catalog());
          return { ...catalog, completeMs: catalog.completeMs && catalog.completeMs + this.catalogAheadMs };
        },
        libraries: () => this.#ask((source) => source.libraries()),
        report: async (report) => {
          const verdict = await this.#ask((source) => source.report(report));
          return this.hasLostRecord && verdict.kind === 'granted'
            ? { kind: 'granted', reports: verdict.reports }
            : verdict;
        },
        openSnapshot: (name, prefersOrigin) =>
          name === this.failing
            ? Promise.reject(new KvorumError('busy'))
            : this.#ask((source) => source.openSnapshot(name, prefersOrigin)),
        readLog: (...args) => this.#ask((source) => source.readLog(...args)),
      },
      target: this.#target,
      keepMs,
      newWriter: () => `w${++this.#writers}`,
      onNotice: (text) => this.notices.push(text),
      tuning: { busyMs: 300, idleMs: 300, auditMs: 2000 },
      ...more,
    });
    const running = archiver.run();
    this.stop = () => (archiver.stop(), running.catch(() => undefined));
    return running;
  }

  async contents(): Promise<Contents | null> {
    return (await openArchive(this.#target)).contents;
  }

  /** A time that lies after all writes so far, and before any further one. */
  async between(): Promise<number> {
    await this.cluster.sleep(10);
    const { nowMs } = this;
    await this.cluster.sleep(10);
    return nowMs;
  }

  /** Resolves to the contents once they restore a time after the call. */
  caughtUp(): Promise<Contents> {
    const { nowMs } = this;
    return this.cluster.until('the archive', async () => {
      const contents = await this.contents();
      return contents !== null && (restorableSpans(contents).at(-1)?.[1] ?? 0) > nowMs + ROUNDING_MS && contents;
    });
  }

  async put(keyspace: string, value = Buffer.from('v')): Promise<void> {
    const [key, sentMs] = [`key-${this.writes.length}-`, this.nowMs];
    await submitted(this.router.keyspace(keyspace)!, { operations: [{ op: 'put', key, value }] });
    this.writes.push({ key, sentMs, doneMs: this.nowMs });
  }

  /** Writes every 10 ms until `event` is over, and five times more. */
  async writeDuring(keyspace: string, event: Promise<unknown>): Promise<void> {
    let left = Infinity;
    const over = event.finally(() => (left = 5));
    for (; left-- > 0; await this.cluster.sleep(10)) await this.put(keyspace);
    await over;
  }

  async keysAt(contents: Contents, atMs: number): Promise<ReadonlySet<string>> {
    const fs = new SimulatedFileSystem();
    const host = new RunHost({ fs, scheduler: this.cluster.time.scheduler, jobs: 'none' });
    const stores: RunStore[] = [];
    const newStore = (): RunStore => {
      fs.makeDirSync(`/${stores.length}`);
      return stores[stores.push(new RunStore(host, `/${stores.length}`)) - 1]!;
    };
    const options = { target: this.#target, contents, newStore, isForRestore: true, withUsers: true };
    const frames: Uint8Array[] = [];
    for await (const bytes of backupAt(planAt(contents, atMs).choices, atMs, options)) frames.push(bytes);
    for (const store of stores) await store.close();
    return new Set(
      Buffer.concat(frames)
        .toString('latin1')
        .match(/key-\d+-/g),
    );
  }

  /** The times between the writes whose restores lack an earlier write, or have a later one. */
  async wrongTimes(contents: Contents): Promise<readonly number[]> {
    const wrong: number[] = [];
    for (const atMs of this.writes.map(({ doneMs }) => doneMs + ROUNDING_MS + 1)) {
      const keys = await this.keysAt(contents, atMs);
      const isWrong = this.writes.some(({ doneMs, key, sentMs }) =>
        keys.has(key) ? sentMs > atMs + ROUNDING_MS : doneMs < atMs - ROUNDING_MS,
      );
      if (isWrong) wrong.push(atMs);
    }
    return wrong;
  }
}

for (const engine of ['raft', 'semisync', 'lww']) {
  t.test(`${engine}: a creation and two splits leave no gap, and a drop loses no write`, async (t) => {
    const archived = await Archived.start(t);
    const system = archived.router.system!;
    await system.create('shop', { engine, partitions: 2 });
    await archived.writeDuring('shop', Promise.resolve());
    for (let split = 0; split < 2; split++) {
      await archived.caughtUp();
      await archived.writeDuring('shop', system.split('shop'));
    }
    const before = await archived.caughtUp();
    t.equal(restorableSpans(before).length, 1);
    t.strictSame(await archived.wrongTimes(before), []);

    await archived.writeDuring('shop', Promise.resolve());
    await archived.put('shop');
    await system.drop('shop');
    await archived.cluster.sleep(1000);
    const after = await archived.caughtUp();
    const [drop, ...others] = deletionsOf(after);
    t.strictSame([drop?.action, drop?.keyspaces, drop?.detail, others], ['drop', ['shop'], '', []]);
    t.equal(restorableSpans(after)[0]?.[1], drop?.beforeMs);
    t.strictSame(await archived.keysAt(after, drop!.beforeMs), new Set(archived.writes.map(({ key }) => key)));
    t.strictSame(archived.notices, ['archiving cluster local to s3://simulated/archive, keeping 7d']);
  });
}

t.test('a follower of the present leaves the partitions of a split only for all their children', async (t) => {
  const archived = await Archived.start(t);
  const { cluster, objects, router } = archived;
  await router.system!.create('shop', { partitions: 2 });
  await archived.put('shop');
  const fromMs = await archived.between();
  await archived.caughtUp();
  const present = async (contents: Contents): Promise<readonly string[]> => {
    const fs = new SimulatedFileSystem();
    const host = new RunHost({ fs, scheduler: cluster.time.scheduler, jobs: 'none' });
    let stores = 0;
    const newStore = (): RunStore => (fs.makeDirSync(`/${++stores}`), new RunStore(host, `/${stores}`));
    const [tail, scratch] = [new ArchiveTail(frozenTarget(objects), contents), { newStore, discard: async () => {} }];
    const follower = new LogFollower({ tail, scratch, keyspaces: ['shop'], fromMs, toMs: Infinity });
    for await (const { payload, track } of follower.batches()) track.partition.apply(payload);
    return follower
      .partitionsOf('shop')
      .map(({ place }) => `${place.partition} of ${place.partitions}`)
      .sort();
  };
  archived.failing = 'shop/3';
  await router.system!.split('shop');
  await cluster.sleep(2000);
  const partial = (await archived.contents())!;
  t.equal(recordsOf(partial, 'chain').filter(({ place }) => place.partitions === 4).length, 3);
  t.strictSame(await present(partial), ['0 of 2', '1 of 2']);
  archived.failing = '';
  t.strictSame(await present(await archived.caughtUp()), ['0 of 4', '1 of 4', '2 of 4', '3 of 4']);
});

for (const before of [null, 'raft', 'lww']) {
  t.test(
    `a keyspace that only exists while no archiver runs is a gap, after a namesake of engine ${before}`,
    async (t) => {
      const archived = await Archived.start(t);
      const system = archived.router.system!;
      if (before !== null) await system.create('brief', { engine: before });
      await archived.caughtUp();
      await archived.stop();
      if (before !== null) await system.drop('brief');
      await system.create('brief', {});
      await archived.put('brief');
      const atMs = await archived.between();
      await system.drop('brief');
      if (before === null) await system.create('brief', {});
      void archived.run();
      const contents = await archived.caughtUp();
      const has = (names: readonly string[]) =>
        restorableSpans(contents, names).some(([a, b]) => a <= atMs && atMs <= b);
      t.strictSame([has([]), has(['brief']), has(['default'])], [false, false, true]);
      t.strictSame(planAt(contents, atMs).lacking, ['brief']);
    },
  );
}

t.test('a child does not continue the parent of a dropped namesake with the same revision', async (t) => {
  const archived = await Archived.start(t);
  const system = archived.router.system!;
  await system.create('shop', {});
  await archived.caughtUp();
  await archived.stop();
  await archived.put('shop');
  await system.split('shop');
  const atMs = await archived.between();
  await system.drop('shop');
  await system.create('shop', {});
  await archived.put('shop');
  await system.split('shop');
  void archived.run();
  t.strictSame(planAt(await archived.caughtUp(), atMs).lacking, ['shop']);
});

t.test('the newest state takes no partition of a dropped namesake', async (t) => {
  const archived = await Archived.start(t);
  const system = archived.router.system!;
  await system.create('shop', { partitions: 2 });
  await archived.caughtUp();
  archived.failing = 'shop/1';
  await archived.writeDuring('shop', Promise.resolve());
  await system.drop('shop');
  await system.create('shop', { partitions: 2 });
  await archived.cluster.sleep(3000);
  t.strictSame(planAt((await archived.contents())!, Infinity).lacking, ['shop']);
});

t.test('the tails of a large keyspace do not displace each other', async (t) => {
  const archived = await Archived.start(t, { replicas: 1, storage: { retainBytes: 256 * 1024 * 1024 } });
  const system = archived.router.system!;
  await system.create('shop', { partitions: 8 });
  const value = randomBytes(1_000_000);
  for (let count = 0; count < 80; count++) await archived.put('shop', value);
  await archived.caughtUp();
  await archived.writeDuring('shop', system.split('shop'));
  t.equal(restorableSpans(await archived.caughtUp()).length, 1);
});

t.test('after a forced promotion the past has the lost write, and the newest state is the survivor', async (t) => {
  const archived = await Archived.start(t, { keyspaces: { default: { engine: 'semisync', writeQuorum: 1 } } });
  const { cluster } = archived;
  const put = (name: string, key: string) =>
    submitted(cluster.node(name).keyspace, { operations: [{ op: 'put', key, value: Buffer.from('v') }] });
  await cluster.lead('n1');
  await put('n1', 'key-1-');
  await archived.caughtUp();
  await cluster.stop('n3');
  await put('n1', 'key-2-');
  const lostMs = restorableSpans(await archived.caughtUp()).at(-1)![1];
  await Promise.all([cluster.stop('n1'), cluster.stop('n2')]);
  const survivor = await cluster.start('n3');
  await adminOf(survivor.keyspace).semisync!.promote(true, 1);
  await cluster.start('n2');
  await cluster.until('the new leader', () => cluster.node('n2').keyspace.leader()?.id === survivor.id);
  await put('n3', 'key-3-');
  const contents = await archived.caughtUp();
  t.strictSame(
    recordsOf(contents, 'chain').map(({ end }) => end),
    ['diverged', null],
  );
  t.strictSame(await archived.keysAt(contents, lostMs), new Set(['key-1-', 'key-2-']));
  t.strictSame(await archived.keysAt(contents, Infinity), new Set(['key-1-', 'key-3-']));
});

for (const folder of ['', 'data/', 'log/']) {
  t.test(
    `an archiver stores the present state again after its target has lost ${folder || 'everything'}`,
    async (t) => {
      const archived = await Archived.start(t, { keyspaces: { default: {}, loose: { engine: 'lww' } } });
      await archived.put('loose');
      await archived.writeDuring('default', archived.caughtUp());
      for (const name of archived.objects.keys()) if (name.startsWith(folder)) archived.objects.delete(name);
      await archived.cluster.sleep(3000);
      await archived.put('default');
      const keys = await archived.keysAt(await archived.caughtUp(), Infinity);
      t.strictSame(keys, new Set(archived.writes.map(({ key }) => key)));
      await archived.cluster.sleep(5000);
      t.equal(archived.notices.filter((text) => text.includes('has lost objects')).length, 1);
    },
  );
}

t.test('flushes of two keyspaces share a row only if no write lies between them', async (t) => {
  const archived = await Archived.start(t, { keyspaces: { default: {}, other: {} } });
  const flush = (name: string) => submitted(archived.router.keyspace(name)!, commandOf([['flushdb']]));
  for (const hasWrite of [false, true]) {
    await archived.put('default');
    await archived.put('other');
    await flush('default');
    await archived.cluster.sleep(10);
    if (hasWrite) await archived.put('other');
    await archived.cluster.sleep(300);
    await flush('other');
    await archived.cluster.sleep(2000);
  }
  t.strictSame(
    deletionsOf(await archived.caughtUp()).map(({ keyspaces }) => keyspaces),
    [['default', 'other'], ['default'], ['other']],
  );
});

t.test('a drop during a long outage of the archiver says that writes are missing', async (t) => {
  const archived = await Archived.start(t);
  await archived.router.system!.create('shop', {});
  await archived.caughtUp();
  await archived.stop();
  await archived.router.system!.drop('shop');
  await archived.cluster.sleep(70_000);
  void archived.run();
  t.matchStrict(deletionsOf(await archived.caughtUp())[0]?.detail, /^up to 7\d s later/);
});

t.test(
  'an archiver that starts on an empty mount point waits, and continues a short archive that returns',
  async (t) => {
    const archived = await Archived.start(t);
    await archived.put('default');
    const pastMs = await archived.between();
    await archived.caughtUp();
    await archived.stop();
    const mounted = new Map(archived.objects);
    archived.objects.clear();
    void archived.run();
    await archived.put('default');
    await archived.cluster.sleep(20_000);
    t.equal(archived.objects.size, 0);
    t.equal(archived.notices.filter((text) => text.includes('is empty')).length, 1);
    t.hasStrict(archivesOf(archived.router), [{ writer: null, trouble: archived.notices.at(-1) }]);
    for (const [name, object] of mounted) archived.objects.set(name, object);
    const contents = await archived.caughtUp();
    t.strictSame(await archived.keysAt(contents, pastMs), new Set(['key-0-']));
    t.strictSame(await archived.keysAt(contents, Infinity), new Set(['key-0-', 'key-1-']));
  },
);

t.test('an archiver begins anew on an emptied target once the cluster has forgotten the archive', async (t) => {
  const archived = await Archived.start(t);
  await archived.put('default');
  await archived.stop();
  archived.objects.clear();
  void archived.run();
  await archived.cluster.sleep(1000);
  t.equal(archived.objects.size, 0);
  t.equal(await forgetArchive(archived.router, archivesOf(archived.router)[0]!.target), true);
  t.strictSame(await archived.keysAt(await archived.caughtUp(), Infinity), new Set(['key-0-']));
});

t.test('an archiver that began on an empty mount point continues the archive that returns', async (t) => {
  const archived = await Archived.start(t);
  await archived.put('default');
  const pastMs = await archived.between();
  await archived.cluster.sleep(6000);
  await archived.stop();
  const mounted = new Map(archived.objects);
  archived.objects.clear();
  archived.hasLostRecord = true;
  void archived.run();
  await archived.caughtUp();
  archived.objects.clear();
  for (const [name, object] of mounted) archived.objects.set(name, object);
  await archived.put('default');
  await archived.cluster.sleep(2000);
  const contents = await archived.caughtUp();
  t.strictSame(await archived.keysAt(contents, Infinity), new Set(['key-0-', 'key-1-']));
  t.strictSame(await archived.keysAt(contents, pastMs), new Set(['key-0-']));
});

t.test('an archiver refuses a target whose contents are unreadable', async (t) => {
  const archived = await Archived.start(t);
  await archived.stop();
  archived.objects.delete([...archived.objects.keys()].find((name) => name.startsWith('log/'))!);
  await t.rejects(archived.run(), { code: /^archive_damaged$/, message: /new prefix/ });
});

t.test('the archive remembers its retention for a run and a standby that are given none', async (t) => {
  const archived = await Archived.start(t);
  const lastNotice = async (): Promise<string | undefined> => {
    await archived.caughtUp();
    return archived.notices.at(-1)?.replace(/^.*s3:\/\/simulated\/archive[,.] /, '');
  };
  const restart = async (keepMs?: number): Promise<string | undefined> => {
    await archived.stop();
    void archived.run(keepMs, { shortenFromMs: 30 * DAY_MS });
    return await lastNotice();
  };
  t.equal(await lastNotice(), 'keeping 7d');
  t.equal(await restart(30 * DAY_MS), "keeping 30d instead of the archive's 7d");
  t.equal(await restart(), 'keeping 30d');
  t.equal(await restart(30 * DAY_MS), 'keeping 30d');

  const stopWriter = archived.stop;
  for (const [keepMs, said] of [
    [DAY_MS, "keeping 1d instead of the archive's 30d, which deletes the older times"],
    [undefined, 'keeping 30d'],
  ] as const) {
    const count = archived.notices.length;
    void archived.run(keepMs, { shortenFromMs: 30 * DAY_MS });
    await archived.cluster.until('the standby', () => archived.notices.length > count);
    t.equal(await lastNotice(), `This one would go on ${said}`);
    if (keepMs !== undefined) await archived.stop();
  }
  await stopWriter();
  t.equal(await lastNotice(), 'keeping 30d');

  // A window of seconds shows that the remembered retention is also the one by which times expire.
  t.equal(await restart(4000), "keeping 4s instead of the archive's 30d, which deletes the older times");
  t.equal(await restart(), 'keeping 4s');
  const pastMs = await archived.between();
  await archived.cluster.until('the expiry', async () => (await archived.contents())!.summary.fromMs > pastMs);
});

t.test('a shorter retention is applied only if the present one is named', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  for (const shortenFromMs of [undefined, DAY_MS]) {
    await archived.stop();
    void archived.run(360_000, { shortenFromMs });
    await archived.cluster.sleep(3000);
    t.equal((await archived.caughtUp()).summary.keepMs, 7 * DAY_MS);
    t.matchStrict(archived.warnings, /^archive_failing: .*keeping 6 minutes deletes history.*--shorten-from 7d$/);
  }
});

t.test('a target without any room is freed by a shorter retention', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  await archived.stop();
  void archived.run(undefined, { tuning: { busyMs: 300, idleMs: 300, chainMs: 2000 } });
  for (let count = 0; count < 3; count++) await archived.put('default', randomBytes(500_000));
  await submitted(archived.router.keyspace('default')!, commandOf([['flushdb']]));
  await archived.cluster.sleep(8000);
  archived.quota = archived.bytes;
  await archived.put('default');
  await archived.cluster.until('the warning', () => /archive_failing.*QuotaExceeded/.test(archived.warnings));
  await archived.stop();
  void archived.run(2000, { shortenFromMs: 7 * DAY_MS });
  t.strictSame(await archived.keysAt(await archived.caughtUp(), Infinity), new Set(['key-3-']));
  await archived.cluster.sleep(3000);
  const names = [...neededObjects(await archived.caughtUp())];
  t.strictSame([names.filter((name) => !archived.objects.has(name)), archived.warnings], [[], '']);
});

t.test('a full target is freed of the entries in its last full segment', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  await archived.stop();
  // The first segment of a tenure is full, and these writes wait for it.
  for (let count = 0; count < 3; count++) await archived.put('default', randomBytes(500_000));
  await submitted(archived.router.keyspace('default')!, commandOf([['flushdb']]));
  void archived.run(undefined, { tuning: { busyMs: 300, idleMs: 300, chainMs: 2000 } });
  await archived.cluster.sleep(8000);
  await archived.stop();
  archived.quota = archived.bytes;
  t.ok(archived.quota > 1_500_000);
  void archived.run(2000, { shortenFromMs: 7 * DAY_MS });
  await archived.cluster.until('the room', () => archived.bytes < 500_000);
  await archived.put('default');
  t.strictSame(await archived.keysAt(await archived.caughtUp(), Infinity), new Set(['key-3-']));
});

t.test('refused deletions are a warning, and are repeated with long pauses', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  await archived.stop();
  archived.refusedDeletions = 0;
  void archived.run(4000, { shortenFromMs: 7 * DAY_MS });
  await archived.cluster.until('a deletion', () => archived.refusedDeletions === 1);
  await archived.cluster.sleep(20_000);
  t.matchStrict(archived.warnings, /^archive_failing: .*deleting old objects fails: .*AccessDenied 2$/);
  archived.refusedDeletions = null;
  await archived.cluster.sleep(30_000);
  t.equal(archived.warnings, '');
});

t.test('a clock that jumps ahead expires nothing, and its correction is a warning', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  const { catalogMs } = (await archived.caughtUp()).summary;
  archived.catalogAheadMs = 365 * DAY_MS;
  await archived.cluster.sleep(1000);
  const { unseen = [] } = (await archived.contents())!.summary;
  t.strictSame(
    unseen.map(([fromMs, toMs]) => [fromMs >= catalogMs, Math.round((toMs - fromMs) / DAY_MS)]),
    [[true, 365]],
  );
  archived.catalogAheadMs = 0;
  await archived.cluster.until('the warning', () => archived.warnings.includes("the cluster's clock has not reached"));
});

t.test('an archive is known by its id and its server, and not by its address', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  await archived.cluster.sleep(6000);
  const noticeAt = async (target: ArchiveTarget): Promise<string> => {
    const { length } = archived.notices;
    const stopFirst = archived.stop;
    void archived.run(undefined, { target });
    await archived.cluster.until('a notice', () => archived.notices.length > length);
    await archived.stop();
    archived.stop = stopFirst;
    return archived.notices[length]!;
  };
  const copy = new Map(archived.objects);
  await archived.cluster.sleep(6000);
  t.matchStrict(await noticeAt({ ...frozenTarget(archived.objects), address: '/link' }), /^standby/);
  t.matchStrict(await noticeAt({ ...frozenTarget(copy), address: '/copy' }), /it is a copy/);
  t.matchStrict(await noticeAt(frozenTarget(new Map())), /here is empty/);
  const far = { ...frozenTarget(new Map()), server: 'far', put: () => Promise.resolve() };
  t.matchStrict(await noticeAt(far), /^archiving/);
  t.strictSame(
    archiveViews(archived.router)
      .map(({ target }) => target)
      .sort(),
    ['s3://simulated/archive (far)', 's3://simulated/archive (near)'],
  );
});

t.test('of two clusters that begin in one target, one is refused', async (t) => {
  const archived = await Archived.start(t, { replicas: 1 });
  await archived.stop();
  archived.objects.clear();
  await forgetArchive(archived.router, archivesOf(archived.router)[0]!.target);
  const source = localSource(archived.router);
  const other: ArchiveSource = {
    ...source,
    catalog: async () => ({ ...(await source.catalog()), cluster: 'other' }),
    report: () => Promise.resolve({ kind: 'granted', reports: 1 }),
  };
  const refused: string[] = [];
  for (const [name, each] of Object.entries({ local: source, other })) {
    archived.run(undefined, { source: each }).catch(({ code }: KvorumError) => refused.push(`${name} ${code}`));
    t.teardown(archived.stop);
  }
  await archived.cluster.sleep(20_000);
  const loser = (await archived.caughtUp()).summary.cluster === 'local' ? 'other' : 'local';
  t.strictSame(refused, [`${loser} archive_of_other_cluster`]);
});

t.test('verify names each lost object, and lists the times that are left', async (t) => {
  const archived = await Archived.start(t);
  const segments = (): string[] => [...archived.objects.keys()].filter((name) => name.startsWith('log/')).sort();
  /** Resolves to the segment that holds the write. */
  const write = async (keyspace: string): Promise<string> => {
    await archived.put(keyspace);
    await archived.caughtUp();
    const { key } = archived.writes.at(-1)!;
    for (const name of segments()) {
      const { blocks } = await readSegment(frozenTarget(archived.objects), name);
      if (blocks.some(({ batches }) => Buffer.from(batches).includes(key))) return name;
    }
    throw new Error(`no segment has ${key}`);
  };
  await write('default');
  const lost = await write('default');
  await write('default');
  // An intact chain that begins later makes the replay go on past the lost segment.
  await archived.router.system!.create('late', {});
  await write('late');
  await archived.stop();
  void archived.run();
  await archived.caughtUp();
  const full = segments().find((name) => name.endsWith('w2'))!;
  for (let count = 0; count < 3; count++) await write('late');
  await archived.router.system!.create('last', {});
  await write('last');
  await archived.stop();

  const verify = async (t: Test, missing: readonly string[], damaged: readonly string[]) => {
    const folder = testDirectory(t);
    for (const [name, object] of archived.objects) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      if (!missing.includes(name)) writeFileSync(join(folder, name), damaged.includes(name) ? 'torn' : object);
    }
    const { exit, stdout } = await run(['archive', 'verify', folder, '-o', 'json']);
    t.equal(exit, 9);
    const { damage, restorable } = JSON.parse(stdout) as Overview;
    const named = damage.map((text) => text.replace(/^The object (\S+) of .* is /, '$1 ')).sort();
    return { folder, named, restorable };
  };
  for (const what of ['missing', 'damaged']) {
    await t.test(`a ${what} segment before a full one`, async (t) => {
      const { folder, named, restorable } = await (what === 'missing' ? verify(t, [lost], []) : verify(t, [], [lost]));
      t.strictSame([named, restorable.length], [[`${lost} ${what}`], 1]);
      const { stdout } = await run(['export', folder, '--at', restorable[0]!.to]);
      t.strictSame(stdout.match(/key-\d+-/g), ['key-0-']);
      t.matchStrict((await run(['archive', 'show', folder])).stdout, /only kvorum archive verify reads them all/);
    });
  }
  await t.test('objects behind the end of the contents', async (t) => {
    const [one = '', other = ''] = segments().filter((name) => name > full);
    const chain = recordsOf((await archived.contents())!, 'chain').find(({ place }) => place.keyspace === 'last');
    const blob = `${chain?.snapshot?.name}.0`;
    const { named, restorable } = await verify(t, [one, other], [blob]);
    t.strictSame(named, [`${blob} damaged`, `${one.replace('w2', '*')} missing`, `${other} missing`]);
    t.equal(restorable.length, 1);
  });
  await t.test('all full segments', async (t) => {
    const [first = ''] = segments();
    const { named, restorable } = await verify(t, [first], [full]);
    t.strictSame([named, restorable], [[`${first} missing`, `${full} damaged`], []]);
  });
});
