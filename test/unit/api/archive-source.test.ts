import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import t from 'tap';
import { archivesOf, ARCHIVES_MAX, forgetArchive } from '../../../src/api/archive-records.js';
import { localSource } from '../../../src/api/archive-source.js';
import { submitted } from '../../../src/api/resp/keyspace-promises.js';
import { CLAIM_MS, type Break, type Cursor, type LogPage, type Report } from '../../../src/transfer/archive/source.js';
import { assertDefined } from '../../../src/base/assert.js';
import { replicaId } from '../../../src/base/brand.js';
import { isKvorumError } from '../../../src/base/errors/error.js';
import { READER_BYTES_MAX } from '../../../src/replica/groups/common/log-retention.js';
import type { Router } from '../../../src/replica/router.js';
import { adminOf, groupsOf } from '../../../src/replica/routing/keyspace-admin.js';
import { VirtualCluster, type VirtualNode } from '../../fixtures/virtual-cluster.js';

const SEMISYNC = { keyspaces: { default: { engine: 'semisync', writeQuorum: 1 } } };
const REPORT: Report = {
  target: 's3://b/a',
  writer: 'a',
  reports: 0,
  restorableToMs: null,
  trouble: null,
  isLast: false,
};

function put({ keyspace }: Pick<VirtualNode, 'keyspace'>, key: string, bytes = 1): Promise<unknown> {
  return submitted(keyspace, { operations: [{ op: 'put', key, value: randomBytes(bytes) }] });
}

async function cursorOf({ router }: VirtualNode, partition = 'default'): Promise<Cursor> {
  const snapshot = await localSource(router).openSnapshot(partition);
  snapshot.close();
  return snapshot.cursor;
}

/** Repeats the read while it fails with an error that an archiver would retry. */
async function read(
  cluster: VirtualCluster,
  name: string,
  cursor: Cursor,
  partition = 'default',
): Promise<LogPage | Break> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await localSource(cluster.node(name).router).readLog(partition, cursor);
    } catch (error) {
      if (!isKvorumError(error) || error.spec.retry === 'never' || attempt > 100) throw error;
      await cluster.sleep(100);
    }
  }
}

/** The keys named `key-<letter>` in a page, or the break. */
function keysOf(page: LogPage | Break): readonly string[] | Break {
  if (typeof page === 'string') return page;
  return page.batches.flatMap(
    ({ payload }) =>
      Buffer.from(payload)
        .toString('latin1')
        .match(/key-[a-z]/g) ?? [],
  );
}

function whole(page: LogPage | Break): LogPage {
  if (typeof page === 'string') throw new Error(`the log is ${page}`);
  return page;
}

t.test('a cursor continues at every replica and through a change of leader, with timestamps', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true });
  const first = await cluster.lead('n1');
  await put(first, 'key-a');
  const snapshot = await localSource(cluster.node('n2').router).openSnapshot('default');
  let chunks = 0;
  for await (const chunk of snapshot.chunks) chunks += Math.sign(chunk.length);
  t.ok(chunks > 0);
  t.hasStrict(snapshot.place, { keyspace: 'default', engine: 'raft', partitions: 1, partition: 0 });
  t.equal(first.keyspace.reader?.revision, 1, 'beginning the timestamps takes no revision');
  const beforeMs = Math.floor(first.router.nowMs());
  await put(first, 'key-b');
  await put(await cluster.lead('n3'), 'key-c');
  for (const name of ['n1', 'n2', 'n3']) {
    const askedMs = Math.floor(cluster.node(name).router.nowMs());
    const page = whole(await read(cluster, name, snapshot.cursor));
    t.strictSame(keysOf(page), ['key-b', 'key-c']);
    t.hasStrict(page, { completeMs: askedMs, revision: 3 });
    t.ok(page.groupMs >= beforeMs && page.groupMs <= first.router.nowMs() + 1);
    t.ok(page.batches.every(({ timeMs }) => timeMs >= beforeMs && timeMs <= first.router.nowMs() + 1));
    t.strictSame(keysOf(await read(cluster, 'n1', page.cursor)), []);
  }
  const { index, termId } = snapshot.cursor;
  t.equal(await read(cluster, 'n2', { ...snapshot.cursor, termId: termId + 1 }), 'diverged', 'a reused term');
  t.equal(await read(cluster, 'n2', { ...snapshot.cursor, index: index + 100 }), 'diverged', 'a lost end');
  cluster.isolate('n1');
  await t.rejects(localSource(first.router).readLog('default', snapshot.cursor), /leader|time/);
});

t.test('a page is not complete up to a time that the replica takes back during the read', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true });
  const leader = await cluster.lead('n1');
  await put(leader, 'key-a');
  const cursor = await cursorOf(leader);
  // A replica that has just started goes by its own clock, here an hour ahead, until it hears a peer.
  const aheadMs = [3_600_000];
  const nowMs = () => leader.router.nowMs() + (aheadMs.pop() ?? 0);
  const router = { nowMs, keyspace: (name: string) => leader.router.keyspace(name) } as Router;
  const page = whole(await localSource(router).readLog('default', cursor));
  t.equal(page.completeMs, Math.floor(leader.router.nowMs()));
});

t.test('a cursor continues through a move, and ends with a split or a drop', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: 4 } });
  const system = assertDefined(cluster.node('n1').router.system, 'there is a system group');
  const keyspace = await system.create('placed', { replicationFactor: 3 });
  const holds = ({ router }: VirtualNode): boolean => groupsOf(router.keyspace('placed')!)[0]?.admin !== null;
  const holder = cluster.running.findLast(holds)!;
  const other = cluster.running.find((node) => !holds(node))!;
  await put({ keyspace }, 'key-a');
  const cursor = await cursorOf(holder, 'placed');
  await t.rejects(localSource(other.router).readLog('placed', cursor), { code: /^not_member$/ });
  await system.placement.rebalance({ drain: [holder.id], undrain: [], dryRun: false });
  await cluster.until('the move', () => holds(other) && !holds(holder));
  const moved = await cursorOf(other, 'placed');
  t.equal(moved.group, cursor.group);
  await put({ keyspace }, 'key-b');
  const stayed = cluster.running.find((node) => node !== other && holds(node))!;
  t.strictSame(keysOf(await read(cluster, stayed.id, cursor, 'placed')), ['key-b']);
  t.strictSame(keysOf(await read(cluster, stayed.id, moved, 'placed')), ['key-b']);
  await cluster.until('the end of the rebalance', () =>
    system.placement.progress.keyspaces.every(({ running }) => running.length === 0),
  );
  await system.split('placed');
  t.equal(await read(cluster, stayed.id, moved, 'placed'), 'replaced');
  t.equal(await read(cluster, stayed.id, moved, 'placed/0'), 'replaced');
  const children = [await cursorOf(stayed, 'placed/0'), await cursorOf(stayed, 'placed/1')];
  await put({ keyspace }, 'key-c');
  const pages = await Promise.all(children.map((child, at) => read(cluster, other.id, child, `placed/${at}`)));
  t.strictSame(pages.flatMap(keysOf), ['key-c']);
  await system.drop('placed');
  t.equal(await read(cluster, stayed.id, children[0]!, 'placed/0'), 'replaced');
});

t.test('each partition begins its timestamps, at a semisync follower too', async (t) => {
  const keyspaces = { default: { ...SEMISYNC.keyspaces.default, partitions: 4 } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces } });
  const node = cluster.node('n2');
  for (const [at, { admin }] of groupsOf(node.keyspace).entries()) {
    t.equal(await admin?.log?.openSnapshot(), null);
    t.equal((await cursorOf(node, `default/${at}`)).group, admin?.status().group);
  }
});

t.test('a forced promotion ends the cursors of the writes that it loses, and no others', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: SEMISYNC });
  const leader = await cluster.lead('n1');
  const survivor = cluster.node('n3');
  await t.rejects(cursorOf(survivor), { code: /^not_leader$/ });
  await cursorOf(leader);
  const kept = await cursorOf(survivor);
  cluster.isolate('n3');
  await put(leader, 'key-a');
  const lost = whole(await read(cluster, 'n1', kept)).cursor;
  await Promise.all([cluster.stop('n1'), cluster.stop('n2')]);
  cluster.isolate('n3', false);
  await adminOf(survivor.keyspace)
    .semisync?.promote(true, 1)
    .catch(() => undefined);
  await cluster.start('n2');
  await cluster.until('the new leader', () => cluster.node('n2').keyspace.leader()?.id === replicaId('n3'));
  await put(survivor, 'key-b');
  for (const name of ['n3', 'n2']) t.equal(await read(cluster, name, lost), 'diverged');
  t.strictSame(keysOf(await read(cluster, 'n3', kept)), ['key-b']);
});

t.test('a reader keeps the log for a minute and up to a size, and a cursor at its base continues', async (t) => {
  const MIB = 1024 * 1024;
  const topology = { replicas: 1, storage: { retainBytes: MIB } };
  const cluster = await VirtualCluster.start(t, { topology });
  const node = cluster.node('n1');
  const fill = async (bytes: number): Promise<void> => {
    for (let done = 0; done < bytes; done += MIB / 2) await put(node, 'key-a', MIB / 2);
    await node.member.checkpointNow();
  };
  const cursor = await cursorOf(node);
  await fill(6 * MIB);
  const full = whole(await read(cluster, 'n1', cursor));
  t.strictSame([full.batches.length, full.completeMs], [8, 0]);
  t.equal(whole(await read(cluster, 'n1', full.cursor)).batches.length, 4);
  await cluster.sleep(70_000);
  await fill(MIB);
  t.equal(await read(cluster, 'n1', cursor), 'compacted');
  const base = { ...cursor, index: node.member.raft.firstIndex - 1 };
  t.equal(await read(cluster, 'n1', { ...base, index: base.index - 1 }), 'compacted');
  t.not(whole(await read(cluster, 'n1', base)).batches.length, 0);
  await fill(READER_BYTES_MAX - 2 * MIB);
  t.equal(whole(await read(cluster, 'n1', base)).batches.length, 8);
  await fill(4 * MIB);
  t.equal(await read(cluster, 'n1', base), 'compacted');
});

t.test('one archiver has the claim to a target, and the records are bounded', async (t) => {
  const cluster = await VirtualCluster.start(t);
  const [one, other] = [cluster.node('n1').router, cluster.node('n2').router];
  const report = (change: Partial<Report>, router = one): Promise<unknown> =>
    localSource(router).report({ ...REPORT, ...change });
  t.strictSame(await report({ reports: 7, restorableToMs: 5 }), { kind: 'granted', reports: 8, written: true });
  t.strictSame(await report({ reports: 8, trouble: 'full' }), { kind: 'granted', reports: 9, written: true });
  const before = archivesOf(one);
  t.hasStrict(before[0], { restorableToMs: 5, trouble: 'full' });
  t.strictSame(await report({ writer: 'b' }, other), { kind: 'standby', storedMs: 5 });
  t.strictSame(await report({ reports: 10 }, other), { kind: 'foreign' });
  t.strictSame(archivesOf(other), before);
  await cluster.sleep(CLAIM_MS);
  t.strictSame(await report({ writer: 'b', isLast: true }, other), { kind: 'granted', reports: 10, written: true });
  const racing = await Promise.all([report({ writer: 'c' }), report({ writer: 'd' }, other)]);
  t.strictSame(racing.map((verdict) => JSON.stringify(verdict)).sort(), [
    '{"kind":"granted","reports":11,"written":true}',
    '{"kind":"standby","storedMs":5}',
  ]);
  for (let at = 1; at < ARCHIVES_MAX; at++) await report({ target: `/t${at}` });
  await t.rejects(report({ target: '/more' }), /kvorum archive forget/);
  t.strictSame([await forgetArchive(other, '/t1'), await forgetArchive(other, '/t1')], [true, false]);
  t.strictSame(await report({ target: '/more' }), { kind: 'granted', reports: 1 });
});

t.test('a leaderless cluster gives its settings, and keeps its record at the replica', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces: { default: { engine: 'lww' } } } });
  const node = cluster.node('n1');
  const source = localSource(node.router);
  await put(node, 'key-a');
  t.strictSame(Object.keys((await source.catalog()).settings.keyspaces), ['default']);
  t.strictSame(await source.report(REPORT), { kind: 'granted', reports: 1 });
  t.strictSame(await source.report({ ...REPORT, reports: 5 }), { kind: 'granted', reports: 6 });
  t.strictSame(await source.report({ ...REPORT, writer: 'b' }), { kind: 'standby' });
});
