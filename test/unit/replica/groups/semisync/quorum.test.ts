import t from 'tap';
import { exactly } from '../../../../fixtures/patterns.js';
import {
  converged,
  led,
  semisyncOf,
  startSemisync,
  type SemisyncCluster,
} from '../../../../fixtures/replica/engine-clusters.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';

/** Stops all replicas, and starts them with another write quorum in their topology. */
async function restartWithQuorum(cluster: SemisyncCluster, writeQuorum: number): Promise<void> {
  const keyspaces = { feed: { engine: 'semisync', leader: 'n1', maxLagMs: 600, writeQuorum } };
  await cluster.stopAll();
  for (const id of cluster.ids) await cluster.start(id, { topology: { keyspaces } });
}

t.test('a change is in force for the next write, and reports what it means (rule Q3)', async (t) => {
  const cluster = await startSemisync(t, { replicas: 6, keyspace: { writeQuorum: 1 } });
  const { keyspace, member } = cluster.node('n1');
  const semisync = semisyncOf(keyspace);
  t.equal(semisync.followers, 5);
  const change = await semisync.setWriteQuorum(3);
  t.matchStrict(change, { before: 1, writeQuorum: 3, failoverTolerance: 2 }, '6 members, of which 4 must promise');
  t.equal(member.core?.status().writeQuorum, 3);
  t.ok(member.appliedIndex >= change.effectiveIndex, 'it is committed');
  t.matchStrict(await put(keyspace, 'a', '1'), { ok: true });
  const lowered = await semisync.setWriteQuorum(1);
  t.matchStrict(lowered, { before: 3, writeQuorum: 1, failoverTolerance: 1 });
  t.equal(member.stats.quorumChanges, 3, 'with the one that the topology asked for');
});

t.test('numbers that make no sense are refused, and so is asking a follower', async (t) => {
  const cluster = await startSemisync(t);
  const semisync = semisyncOf(cluster.node('n1').keyspace);
  for (const number of [0, -1, 3, 1.5, Number.NaN]) {
    await t.rejects(semisync.setWriteQuorum(number), { code: exactly('bad_request') }, `${number}`);
  }
  const follower = semisyncOf(cluster.node('n2').keyspace);
  await t.rejects(follower.setWriteQuorum(2), { code: exactly('not_leader'), extra: { leader: exactly('n1') } });
});

t.test('with allowAsync a write quorum of 0 answers when the leader has it', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { allowAsync: true, promotion: 'manual' } });
  const { keyspace } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  t.matchStrict(await semisyncOf(keyspace).setWriteQuorum(0), { before: 1, writeQuorum: 0 });
  cluster.isolate('n1');
  t.matchStrict(await put(keyspace, 'a', '2'), { ok: true }, 'no other member receives it');
  t.hasStrict(await get(keyspace, 'a'), { value: '2' });
});

t.test('it survives another leader and restarts, and an edited topology changes nothing', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2 } });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await semisyncOf(cluster.node('n2').keyspace).promote(false);
  const { member } = await led(cluster, 'n2');
  t.equal(member.core?.status().writeQuorum, 2);
  await restartWithQuorum(cluster, 1);
  const { keyspace, member: leader } = await led(cluster);
  t.matchStrict(await put(keyspace, 'a', '2'), { ok: true });
  t.equal(leader.core?.status().writeQuorum, 2);
});

t.test('what the topology said at first stays, also when it was 1', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 1 } });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await restartWithQuorum(cluster, 2);
  const { member } = await led(cluster);
  t.equal(member.core?.status().writeQuorum, 1);
});

t.test('it is in the checkpoint when the log does not hold it any more', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2 }, storage: { retainBytes: 0 } });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await converged(cluster);
  for (const { member } of cluster.running) await member.checkpointNow();
  for (const { storage } of cluster.running) {
    t.matchStrict(storage.checkpoint(cluster.node('n1').member.group).mark?.quorum, { writeQuorum: 2, forcedTerm: 0 });
  }
  await cluster.stopAll();
  await cluster.startAll();
  const { member, keyspace } = await led(cluster);
  t.equal(member.core?.status().writeQuorum, 2);
  await put(keyspace, 'b', '1');
  t.equal(member.stats.quorumChanges, 0, 'it was not established again');
});

t.test('a change that finds no followers is refused; one that loses them has an unknown outcome', async (t) => {
  const cluster = await startSemisync(t, {
    keyspace: { maxLagMs: 5000, promotion: 'manual' },
    timing: { requestTimeoutMs: 100 },
  });
  const { keyspace, member } = cluster.node('n1');
  t.hasStrict(await put(keyspace, 'a', '1'), { ok: true });
  for (const id of ['n2', 'n3']) cluster.network.pause(id, true);
  await t.rejects(semisyncOf(keyspace).setWriteQuorum(2), { code: exactly('outcome_unknown') });
  for (const id of ['n2', 'n3']) cluster.network.pause(id, false);
  await cluster.until('that it is committed', () => member.core?.status().promises === 2);
  cluster.isolate('n1');
  await cluster.until('that no follower is left', () => member.core?.status().available === 0);
  t.hasStrict(await t.rejects(semisyncOf(keyspace).setWriteQuorum(1)), {
    code: 'not_enough_replicas',
    extra: { required: 2 },
  });
});
