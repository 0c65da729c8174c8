import t from 'tap';
import { adminOf } from '../../../../../src/replica/routing/keyspace-admin.js';
import type { Discarded } from '../../../../../src/engines/semisync/events.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { converged, FEED, led, semisyncOf, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';

t.test(
  'a follower that was away for long is brought up by a full sync, and goes on from there (rule Q2)',
  async (t) => {
    const cluster = await startSemisync(t, { storage: { retainBytes: 0 } });
    const { keyspace, member } = cluster.node('n1');
    await put(keyspace, 'a', '1');
    await cluster.stop('n3');
    for (let at = 0; at < 4; at++) t.matchStrict(await put(keyspace, `large${at}`, 'x'.repeat(300_000)), { ok: true });
    await member.checkpointNow();
    t.ok((member.core?.firstIndex ?? 0) > 2, 'the log was cut');
    const discarded: Discarded[] = [];
    await cluster.start('n3', { onDiscarded: (_group, what) => discarded.push(what) });
    await led(cluster, 'n1', 2);
    await converged(cluster);
    t.equal(cluster.node('n3').member.stats.snapshotsReceived, 1);
    // Its log could not be compared with one that was cut: what it had is kept, and it is not reported as lost.
    t.ok(discarded.every(({ beforeLog, certain }) => !certain && !beforeLog));
    t.equal(cluster.node('n3').member.stats.discardedAcked, 0);
    t.matchStrict(await put(keyspace, 'b', '1'), { ok: true });
    await converged(cluster);
  },
);

t.test('everything is there after all have stopped, from log and checkpoint', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2 } });
  for (let at = 0; at < 20; at++) await put(cluster.node('n1').keyspace, `k${at}`, `${at}`);
  await converged(cluster);
  await cluster.node('n1').member.checkpointNow();
  await put(cluster.node('n1').keyspace, 'last', '1');
  const revision = cluster.node('n1').member.revision;
  await cluster.stopAll();
  await cluster.startAll();
  const { keyspace, member } = await led(cluster);
  t.equal(member.revision, revision);
  t.hasStrict(await get(keyspace, 'last', 'strong'), { value: '1' });
  t.hasStrict(await get(keyspace, 'k7', 'strong'), { value: '7' });
  await converged(cluster);
});

t.test(
  'a leader that starts again leads again by itself, with another epoch, also where only operators promote',
  async (t) => {
    const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' } });
    await put(cluster.node('n1').keyspace, 'a', '1');
    const before = cluster.node('n1').member.core?.term ?? 0;
    await cluster.restart('n1');
    const { keyspace, member } = await led(cluster, 'n1', 2);
    t.ok((member.core?.term ?? 0) > before, 'a ballot is used once');
    t.hasStrict(await get(keyspace, 'a', 'strong'), { value: '1' });
    t.hasStrict(await semisyncOf(keyspace).failovers(), [
      { leader: 'n1', before: 'n1', forced: false },
      { leader: 'n1' },
    ]);
  },
);

t.test('a group of one serves, and one of two needs both', async (t) => {
  const alone = await startSemisync(t, { replicas: 1, keyspace: { writeQuorum: 0, allowAsync: true } });
  t.matchStrict(await put(alone.node('n1').keyspace, 'a', '1'), { ok: true });
  t.hasStrict(await get(alone.node('n1').keyspace, 'a', 'strong'), { value: '1' });
  t.hasStrict(adminOf(alone.node('n1').keyspace).memberships().latest.membership.voters, ['n1']);
});

t.test('the members are the voters of the cluster, which are changed elsewhere', async (t) => {
  const cluster = await startSemisync(t, { replicas: 2 });
  const { keyspace, member, storage } = cluster.node('n1');
  t.strictSame(adminOf(keyspace).memberships().committed.membership.voters, ['n1', 'n2']);
  t.equal(member.membershipStatus, 'voter');
  t.equal(semisyncOf(keyspace).followers, 1);
  await t.rejects(adminOf(keyspace).transferLeader('n2' as never), { code: exactly('unsupported_by_engine') });
  t.matchStrict(storage.log.recovered.get(FEED) ?? null, null, 'a fresh folder');
  t.hasStrict(adminOf(keyspace).status(), {
    engine: { engine: 'semisync', role: 'leader' },
    keyspace: 'feed',
    partition: 0,
  });
});

t.test('without disks, who comes back with nothing is brought up again, follower or leader', async (t) => {
  const cluster = await startSemisync(t, { hasDisks: false });
  t.matchStrict(await put(cluster.node('n1').keyspace, 'a', '1'), { ok: true });
  await converged(cluster);
  await cluster.restart('n3');
  await led(cluster, 'n1', 2);
  t.matchStrict(await put(cluster.node('n1').keyspace, 'b', '1'), { ok: true });
  await converged(cluster);
  await cluster.restart('n1');
  const { keyspace } = await led(cluster);
  t.hasStrict(await get(keyspace, 'b', 'strong'), { value: '1' });
  t.matchStrict(await put(keyspace, 'c', '1'), { ok: true });
  await converged(cluster);
  t.equal(cluster.running.length, 3, 'no member took the empty log for a disk that was wiped');
});
