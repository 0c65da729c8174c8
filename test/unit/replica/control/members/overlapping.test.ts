/** Membership changes that are requested while another one is under way. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import type { MemberRequest } from '../../../../../src/replica/member-control.js';
import { VirtualCluster, type VirtualNode } from '../../../../fixtures/virtual-cluster.js';
import { add, controlOf, REPLICAS } from './support.js';

const FEED = groupId('feed', 0);
const CHUNK_MS = 3000;

async function record(cluster: VirtualCluster, ...requests: readonly MemberRequest[]): Promise<void> {
  for (const request of requests) await controlOf(cluster, 'n1').members.change(request, null);
}

function settled(cluster: VirtualCluster): Promise<boolean> {
  const { members } = controlOf(cluster, 'n1');
  return cluster.until('the end of all changes', () => members.changes.length === 0, { timeoutMs: 200_000 });
}

/** Lets one snapshot chunk of `feed` through to each peer per CHUNK_MS. Returns the ids of the streams, by peer. */
function slowSnapshots({ replica: { transport }, time }: VirtualNode): Map<string, Set<number>> {
  const streams = new Map<string, Set<number>>();
  const freeMs = new Map<string, number>();
  const send = transport.send.bind(transport);
  transport.send = (to, envelopes) => {
    const others = envelopes.filter((envelope) => {
      const { group, message } = envelope;
      if (group !== FEED || message.type !== 'snapshotChunk') return true;
      streams.set(to, (streams.get(to) ?? new Set<number>()).add(message.streamId));
      const nowMs = time.clock.monotonicMs();
      const atMs = Math.max(nowMs, freeMs.get(to) ?? 0) + (message.data.length > 100_000 ? CHUNK_MS : 0);
      freeMs.set(to, atMs);
      time.scheduler.after(atMs - nowMs, () => void send(to, [envelope]));
      return false;
    });
    return others.length === 0 || send(to, others);
  };
  return streams;
}

t.test('two additions copy a semisync keyspace one after the other, however long a copy takes', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 } };
  const storage = { compression: 'none', retainBytes: 0 };
  const cluster = await VirtualCluster.start(t, { topology: { replicas: REPLICAS, keyspaces, storage } });
  const leader = cluster.node('n1');
  const member = leader.replica.semisyncMember(FEED);
  for (let at = 0; at < 30; at++) {
    const operations = [{ op: 'put', key: `k${at}`, value: Buffer.alloc(100_000) }] as const;
    await new Promise((resolve, reject) => {
      const waiter = { onPut: resolve, onResult: resolve, onError: (_: number, error: Error) => reject(error) };
      leader.router.keyspace('feed')?.submit({ operations }, waiter, 0);
    });
  }
  await member.checkpointNow();
  const streams = slowSnapshots(leader);
  for (const id of ['n4', 'n5']) await cluster.start(id);
  await record(cluster, add('n4'), add('n5'));
  await settled(cluster);
  t.strictSame(member.memberships.committed.membership.voters.toSorted(), ['n1', 'n2', 'n3', 'n4', 'n5']);
  t.strictSame(
    ['n4', 'n5'].map((id) => streams.get(id)?.size),
    [1, 1],
    'no copy began twice',
  );
});

for (const hasRun of [false, true]) {
  t.test(
    `a repeated replacement withdraws a successor that has ${hasRun ? 'begun to join' : 'never run'}`,
    async (t) => {
      const cluster = await VirtualCluster.start(t, { topology: { replicas: REPLICAS } });
      await record(cluster, add('n4', 'n3'));
      if (hasRun) {
        const { system } = cluster.node('n1').replica;
        await cluster.start('n4');
        await cluster.until('a learner', () => system?.reconciler.cluster.learners.includes(replicaId('n4')));
        await cluster.stop('n4');
      }
      await record(cluster, add('n5', 'n3'));
      await cluster.start('n5');
      await settled(cluster);
      const { learners, removed, voters } = cluster.node('n1').member.memberships.committed.membership;
      t.strictSame(
        [voters.toSorted(), learners, removed.toSorted()],
        [['n1', 'n2', 'n5'], [], hasRun ? ['n3', 'n4'] : ['n3']],
      );
    },
  );
}

t.test('a successor stays while another replacement names it', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { replicas: REPLICAS } });
  await record(cluster, add('n4', 'n2'), add('n4', 'n3'), add('n5', 'n2'));
  const { changes } = controlOf(cluster, 'n1').members;
  t.strictSame(changes.map(({ id, replacedBy }) => `${id} ${replacedBy}`).sort(), [
    'n2 n5',
    'n3 n4',
    'n4 null',
    'n5 null',
  ]);
});

t.test('a new replica calls its changes current only once it knows of its own addition', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { replicas: REPLICAS } });
  await record(cluster, add('n4', 'n3'));
  await cluster.start('n4');
  const { members } = controlOf(cluster, 'n4');
  t.equal(members.isCurrent, false);
  await cluster.until('that n4 is current', () => members.isCurrent);
  t.ok(members.changes.some(({ id }) => id === 'n3'));
});
