import t from 'tap';
import { Caller } from '../../fixtures/replica/caller.js';
import { GROUP, startRaft } from '../../fixtures/replica/engine-clusters.js';
import type { VirtualCluster } from '../../fixtures/virtual-cluster.js';

const PARTITIONED = { keyspace: { partitions: 2 } };

function quiescent(cluster: VirtualCluster): Promise<boolean> {
  return cluster.until('quiescence', () =>
    cluster.running.every(({ replica }) => replica.raftMembers.every((member) => member.quiescent)),
  );
}

t.test('idle groups of a partitioned keyspace are quiescent, take writes at once, and are again', async (t) => {
  const cluster = await startRaft(t, PARTITIONED);
  const leader = await cluster.leader();
  await quiescent(cluster);
  const { term } = leader.member.raft;
  const caller = new Caller();
  for (const { id, keyspace } of cluster.running) {
    t.matchStrict(await caller.put(keyspace, id, 'v'), { ok: true }, `put through ${id}`);
    t.hasStrict(await caller.read(keyspace, id), { value: 'v' });
    await quiescent(cluster);
  }
  t.equal(leader.member.raft.term, term, 'no election was needed');
});

t.test('quiescent groups elect others in place of a lost leader', async (t) => {
  const cluster = await startRaft(t, PARTITIONED);
  const { id } = await cluster.leader();
  await quiescent(cluster);
  cluster.isolate(id);
  const others = cluster.running.filter((node) => node.id !== id);
  const next = await cluster.leader(GROUP, others);
  t.not(next.id, id);
  t.matchStrict(await new Caller().put(next.keyspace, 'k', 'v'), { ok: true });
  cluster.isolate(id, false);
  await quiescent(cluster);
});

t.test('idle replicas wake each other for a write, and replace a leader that was lost meanwhile', async (t) => {
  const cluster = await startRaft(t, PARTITIONED);
  const idle = new Set<string>();
  const woken = new Set<string>();
  for (const { id, replica } of cluster.running) {
    replica.onIdle((isIdle) => {
      if (isIdle) idle.add(id);
      else if (idle.delete(id)) woken.add(id);
    });
  }
  const allIdle = (): Promise<boolean> => cluster.until('all are idle', () => idle.size === cluster.running.length);
  await allIdle();
  woken.clear();
  t.matchStrict(await new Caller().put((await cluster.leader()).keyspace, 'k', 'v'), { ok: true });
  await cluster.until('all were woken', () => woken.size === cluster.running.length);
  await allIdle();
  const { id } = await cluster.leader();
  cluster.isolate(id);
  const next = await cluster.leader(
    GROUP,
    cluster.running.filter((node) => node.id !== id),
  );
  t.not(next.id, id);
  t.hasStrict(await new Caller().read(next.keyspace, 'k'), { value: 'v' });
});
