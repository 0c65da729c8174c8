import t from 'tap';
import { replicaOf } from '../../../../../src/base/brand.js';
import {
  converged,
  met,
  prepareLeaderless,
  startLeaderless,
  type LeaderlessCluster,
} from '../../../../fixtures/replica/engine-clusters.js';
import { del, put, read } from '../../../../fixtures/replica/leaderless-caller.js';

/** The replica's next start finds only what is durable now. */
function losePower(cluster: LeaderlessCluster, id: string): void {
  cluster.disks.set(id, cluster.diskOf(id).crash({ survives: () => false }));
}

for (const engine of ['lww', 'causal'] as const) {
  t.test(`${engine}: all replicas lose their power at once, and have what was acknowledged`, async (t) => {
    const cluster = await startLeaderless(t, { keyspace: { engine }, hasDisks: true });
    const acknowledged: string[] = [];
    const writing = { stopped: false };
    const writers = cluster.running.map(async ({ id, keyspace }) => {
      for (let at = 0; !writing.stopped; at++) {
        const key = `${id}-${at}`;
        if ((await put(keyspace, key, key)).ok && !writing.stopped) acknowledged.push(key);
      }
    });
    await cluster.until('writes', () => acknowledged.length > 300);
    writing.stopped = true;
    for (const id of cluster.ids) losePower(cluster, id);
    await cluster.stopAll();
    await Promise.all(writers);
    await cluster.startAll();
    await met(cluster);
    for (const key of acknowledged) {
      const [owner = ''] = key.split('-');
      t.equal((await read(cluster.node(owner).keyspace, key)).value, key, 'at the replica that acknowledged it');
    }
    await converged(cluster);
    for (const { keyspace } of cluster.running) {
      for (const key of acknowledged) t.equal((await read(keyspace, key)).value, key);
    }
    t.matchStrict(await put(cluster.node('n1').keyspace, 'after', '1'), { ok: true });
  });
}

t.test('a killed replica goes on as the same origin, and takes no position twice (rule G1)', async (t) => {
  const cluster = await startLeaderless(t, { hasDisks: true });
  for (let round = 0; round < 4; round++) {
    const n1 = cluster.node('n1');
    const { dot } = await put(n1.keyspace, `k${round}`, `${round}`);
    t.equal(dot?.seq, round + 1);
    t.equal(n1.member.core.boot, round + 1);
    void put(n1.keyspace, 'in flight', 'x'); // Never acknowledged: it may be there afterwards, or not.
    losePower(cluster, 'n1');
    await cluster.restart('n1');
    await met(cluster);
  }
  await converged(cluster);
  t.equal(cluster.node('n2').member.kv.vector.size, 1, 'one origin');
});

t.test('a replica that was away for longer than logs reach gets a full sync (rule G5)', async (t) => {
  const storage = { checkpointBytes: 256 * 1024, retainBytes: 0 };
  const cluster = await startLeaderless(t, { hasDisks: true, storage });
  const [n1, n2] = ['n1', 'n2'].map((id) => cluster.node(id));
  const value = 'v'.repeat(1000);
  await put(cluster.node('n3').keyspace, 'mine', '3');
  await put(n1?.keyspace as never, 'gone', value);
  await converged(cluster);
  await cluster.stop('n3');
  for (let at = 0; at < 2000; at += 100) {
    await Promise.all(
      Array.from({ length: 100 }, (_, more) => put((more % 2 ? n1 : n2)?.keyspace as never, `k${at + more}`, value)),
    );
  }
  await del(n1?.keyspace as never, 'gone');
  await converged(cluster);
  await Promise.all([n1?.member.checkpointNow(), n2?.member.checkpointNow()]);
  const n3 = await cluster.start('n3');
  await converged(cluster);
  await cluster.until('that it is durable there', () => n3.member.stats.fullSyncsReceived >= 1);
  const sent = (): number => (n1?.member.stats.fullSyncsSent ?? 0) + (n2?.member.stats.fullSyncsSent ?? 0);
  await cluster.until('that the sender knows', () => sent() >= 1);
  t.matchStrict(await read(n3.keyspace, 'gone'), { value: null });
  t.hasStrict(await read(n3.keyspace, 'mine'), { value: '3' });
  t.matchStrict(await put(n3.keyspace, 'next', 'w', { level: 'all' }), { ok: true });
  await cluster.until('it is ready', () => n3.member.caughtUp);
  await put(n1?.keyspace as never, 'later', 'x', { level: 'all' });
  await cluster.stop('n3');
  const again = await cluster.start('n3');
  t.equal(again.member.reader.size, 2000 + 3, 'and finds all of it on its own disk');
  await converged(cluster);
});

t.test('a wiped replica comes back as another origin, and fetches its own writes (rule G1)', async (t) => {
  const cluster = await startLeaderless(t, { hasDisks: true });
  const before = cluster.node('n3').member.core.origin;
  await put(cluster.node('n3').keyspace, 'mine', '3');
  await put(cluster.node('n1').keyspace, 'other', '1');
  await converged(cluster);
  await cluster.stop('n3');
  await cluster.wipe('n3');
  const n3 = await cluster.start('n3');
  await met(cluster);
  t.equal(replicaOf(n3.member.core.origin), 'n3');
  t.not(n3.member.core.origin, before);
  await converged(cluster);
  t.hasStrict(await read(n3.keyspace, 'mine'), { value: '3' });
  t.matchStrict(await put(n3.keyspace, 'mine', '4'), { ok: true });
  await converged(cluster);
  for (const { keyspace } of cluster.running) t.equal((await read(keyspace, 'mine')).value, '4', 'the later one wins');
});

t.test(
  'a data directory that was rolled back begins a new origin, and loses nothing that others have (rule G1)',
  async (t) => {
    const cluster = await startLeaderless(t, { hasDisks: true });
    await put(cluster.node('n3').keyspace, 'old', '1');
    await converged(cluster);
    await cluster.stop('n3');
    const copy = cluster.diskOf('n3').clone();
    const later = await cluster.start('n3');
    const before = later.member.core.origin;
    await met(cluster);
    for (let at = 0; at < 20; at++) await put(later.keyspace, `new${at}`, `${at}`);
    await converged(cluster);
    await cluster.stop('n3');
    cluster.disks.set('n3', copy);
    const n3 = await cluster.start('n3');
    await met(cluster);
    t.not(n3.member.core.origin, before, 'positions that others have are not used again');
    t.matchStrict(await put(n3.keyspace, 'after', '2'), { ok: true });
    await converged(cluster);
    for (const { keyspace } of cluster.running) {
      t.equal((await read(keyspace, 'old')).value, '1');
      t.equal((await read(keyspace, 'new19')).value, '19');
      t.equal((await read(keyspace, 'after')).value, '2');
    }
    await cluster.stop('n3');
    const again = await cluster.start('n3');
    t.equal(again.member.core.origin, n3.member.core.origin, 'and stays that one');
  },
);

t.test('one replica alone starts and serves without the others', async (t) => {
  const cluster = prepareLeaderless(t, { hasDisks: true });
  await cluster.startAll();
  await met(cluster);
  await put(cluster.node('n1').keyspace, 'k', 'v');
  await cluster.stopAll();
  const n1 = await cluster.start('n1');
  t.hasStrict(await read(n1.keyspace, 'k'), { value: 'v' });
  t.matchStrict(await put(n1.keyspace, 'k', 'w'), { ok: true }, 'after the grace of a start');
});

t.test('with an empty data directory no key is said to be absent before others have answered', async (t) => {
  const cluster = await startLeaderless(t, { hasDisks: true });
  await put(cluster.node('n1').keyspace, 'k', 'v');
  await converged(cluster);
  await cluster.stopAll();
  await cluster.wipe('n3');
  const n3 = await cluster.start('n3');
  t.hasStrict(await read(n3.keyspace, 'k'), { ok: false, code: 'starting' });
  await cluster.start('n1');
  await met(cluster);
  t.hasStrict(await read(n3.keyspace, 'k'), { value: 'v' });
});

t.test('a replica that keeps nothing is filled again by the others, and brings nothing deleted back', async (t) => {
  const cluster = await startLeaderless(t);
  const n1 = cluster.node('n1');
  await put(cluster.node('n3').keyspace, 'mine', '3', { level: 'all' });
  await put(n1.keyspace, 'gone', '1', { level: 'all' });
  for (let round = 0; round < 3; round++) {
    await cluster.stop('n3');
    await del(n1.keyspace, 'gone');
    await put(n1.keyspace, 'round', `${round}`);
    const n3 = await cluster.start('n3');
    await met(cluster);
    t.matchStrict(await put(n3.keyspace, `from n3 ${round}`, 'x', { level: 'all' }), { ok: true });
    await converged(cluster);
    t.hasStrict(await read(n3.keyspace, 'mine'), { value: '3' });
    t.matchStrict(await read(n3.keyspace, 'gone'), { value: null });
    t.hasStrict(await read(n3.keyspace, 'round'), { value: `${round}` });
    await put(n1.keyspace, 'gone', `${round}`, { level: 'all' });
  }
  await cluster.until('origins of previous writer ids are folded', () => {
    const { retired } = n1.member.core;
    return retired.length >= 3;
  });
});
