import t, { type Test } from 'tap';
import type { RaftMember } from '../../../src/replica/groups/raft/member.js';
import { bytes, valueOf } from '../../fixtures/replica/caller.js';
import { startRaft } from '../../fixtures/replica/engine-clusters.js';
import type { VirtualCluster } from '../../fixtures/virtual-cluster.js';

/** Whole replicas in this thread, on virtual time. */

const PARTITIONS = 16;

async function started(t: Test): Promise<VirtualCluster> {
  const cluster = await startRaft(t, { keyspace: { partitions: PARTITIONS } });
  await quiescent(cluster);
  return cluster;
}

function membersOf({ running }: VirtualCluster): readonly RaftMember[] {
  return running.flatMap(({ replica }) => replica.raftMembers);
}

function quiescent(cluster: VirtualCluster): Promise<boolean> {
  return cluster.until('quiescence', () => membersOf(cluster).every((member) => member.quiescent));
}

function put({ writes }: RaftMember, key: string, value: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    writes.put(
      bytes(key),
      bytes(value),
      { onPut: resolve, onResult: resolve, onError: (_, error) => reject(error) },
      0,
    );
  });
}

function get({ reads }: RaftMember, key: string): Promise<string | null> {
  return new Promise((resolve, reject) => {
    reads.read(
      { onReadable: (_, reader) => resolve(valueOf(reader, key)), onError: (_, error) => reject(error) },
      0,
      false,
    );
  });
}

t.test('reads of all partitions cost one request per peer, and leave the groups quiescent', async (t) => {
  const cluster = await started(t);
  const { raftMembers, stats } = cluster.node('n1').replica;
  const before = stats.messagesSent;
  await Promise.all(raftMembers.map((member) => get(member, 'k')));
  t.equal(stats.messagesSent - before, 2);
  t.ok(membersOf(cluster).every(({ raft }) => raft.quiescent));
});

t.test('a read at any replica sees a write that another has just acknowledged', async (t) => {
  const cluster = await started(t);
  for (const { id, member: writer } of cluster.running) {
    for (const { id: other, member: reader } of cluster.running) {
      await put(writer, 'k', id + other);
      t.equal(await get(reader, 'k'), id + other);
    }
  }
});

t.test('an isolated leader of a quiescent group serves no read', async (t) => {
  const cluster = await started(t);
  const { id, member } = await cluster.leader();
  cluster.isolate(id);
  await t.rejects(get(member, 'k'), { code: /no_leader|read_timeout/ });
});

t.test('writes that trickle in behind a busy round share entries, in order', async (t) => {
  const cluster = await started(t);
  const { raftMembers } = cluster.node('n1').replica;
  const answers = raftMembers.flatMap((member) => [1, 2, 3, 4].map(() => put(member, 'k', 'first')));
  const [member] = raftMembers as [RaftMember];
  for (const value of ['second', 'third', 'last']) {
    await new Promise<void>((resolve) => cluster.time.scheduler.nextTurn(resolve));
    answers.push(put(member, 'k', value));
  }
  await Promise.all(answers);
  t.equal(member.stats.proposalsCommitted, 2);
  t.equal(await get(member, 'k'), 'last');
  await quiescent(cluster);
});
