import { join } from 'node:path';
import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { groupId, replicaId } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import type { Keyspace } from '../../../src/replica/router.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { adminOf, membershipsOf, statusOf } from '../../../src/replica/routing/keyspace-admin.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { get, put } from '../../fixtures/replica/semisync-caller.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { until } from '../../fixtures/until.js';

const IDS = ['n1', 'n2', 'n3'];

async function topologyOf(t: Test, keyspaces: Record<string, unknown>): Promise<Topology> {
  const ids = [...IDS, 'n4'];
  const ports = await portsBelowEphemeral(ids.length);
  const text = JSON.stringify({
    cluster: 'c',
    dataDir: join(testDirectory(t), 'data'),
    replicas: ids.map((id, at) => ({ id, peer: `127.0.0.1:${ports[at]}`, joining: id === 'n4' })),
    keyspaces,
    timing: CALM,
  });
  return loadTopology({ text }).topology;
}

function start(topology: Topology, id: string): Promise<ReplicaNode> {
  return startNode({ topology, replica: replicaId(id), incarnation: 1, logger: silentLogger, clock: THREAD_CLOCK });
}

function feed({ router }: ReplicaNode): Keyspace {
  return assertDefined(router.keyspace('feed'), 'the topology has it');
}

t.test(
  'the members are the voters of the cluster: a learner holds nothing, and one that was removed stops',
  async (t) => {
    const topology = await topologyOf(t, {
      default: { engine: 'raft' },
      likes: { engine: 'lww' },
      feed: { engine: 'semisync', leader: 'n2', writeQuorum: 1 },
    });
    const nodes = await Promise.all(IDS.map((id) => start(topology, id)));
    t.teardown(() => Promise.all(nodes.map((node) => node.close())));
    await untilReady(nodes);
    const [n1, n2, n3] = nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
    t.hasStrict(feed(n1).leader(), { id: 'n2', isSelf: false });
    await until('a follower', () => (statusOf(feed(n2)).engine as { available: number }).available === 2);
    t.matchStrict(await put(feed(n2), 'k', '1'), { ok: true });
    const n4 = await start(topology, 'n4');
    t.teardown(() => n4.close());
    const peer = assertDefined(topology.replicas[3]?.peer.advertise.port, 'n4 has a port');
    const info = {
      id: replicaId('n4'),
      region: null,
      peer: `127.0.0.1:${peer}`,
      http: null,
      redis: null,
      folder: null,
    };
    await n1.replica.raftMember(groupId('default', 0)).changeMembership({ op: 'add', member: info });
    await untilReady([n4]);
    const feedCheck = n4.router.readiness().find(({ name }) => name === 'group feed/0');
    t.matchStrict(feedCheck, { ok: true, detail: /not a member of the group yet/ });
    t.hasStrict(await put(feed(n4), 'k', '2'), { ok: false, code: 'not_member' });
    t.hasStrict(await get(feed(n4), 'k', 'follower'), { ok: false, code: 'not_member' });
    await t.rejects(assertDefined(adminOf(feed(n4)).semisync, 'it has a write quorum').promote(true), {
      code: exactly('not_member'),
    });
    await n1.replica
      .raftMember(groupId('default', 0))
      .changeMembership({ op: 'promote', replica: replicaId('n4'), untilCaughtUp: true });
    const members = (...ids: string[]): Promise<true> =>
      until(
        `members ${ids.join(' ')}`,
        () => membershipsOf(feed(n2)).committed.membership.voters.join() === ids.join(),
      );
    await members('n1', 'n2', 'n3', 'n4');
    t.hasStrict(await get(feed(n4), 'k', 'follower'), { ok: true, value: '1' });
    await n1.replica.raftMember(groupId('default', 0)).changeMembership({ op: 'remove', replica: replicaId('n3') });
    await until('that n3 knows', () => n3.replica.raftMembers[0]?.membershipStatus === 'removed');
    await until('that it takes nothing', () => n3.replica.semisyncMembers[0]?.membershipStatus === 'removed');
    t.hasStrict(await get(feed(n3), 'k', 'follower'), { ok: false, code: 'not_member' });
    await members('n1', 'n2', 'n4');
    t.matchStrict(await put(feed(n2), 'k', '3'), { ok: true });
  },
);

t.test('a removed replica is disconnected also when a leader-follower group is the last to remove it', async (t) => {
  const topology = await topologyOf(t, {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n2', writeQuorum: 2 },
  });
  const nodes = await Promise.all(IDS.map((id) => start(topology, id)));
  t.teardown(() => Promise.all(nodes.map((node) => node.close())));
  await untilReady(nodes);
  const [n1, n2, n3] = nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
  await until('followers', () => (statusOf(feed(n2)).engine as { available: number }).available === 2);
  t.matchStrict(await put(feed(n2), 'k', '1'), { ok: true });
  await n1.replica.raftMember(groupId('default', 0)).changeMembership({ op: 'remove', replica: replicaId('n3') });
  const hasRemoved = ({ replica }: ReplicaNode): boolean =>
    [...replica.members.values()].every(
      (member) => member.engine !== 'raft' || member.memberships.committed.membership.removed.length === 1,
    );
  await until('the removal from all raft groups', () => [n1, n2].every(hasRemoved));
  t.matchStrict(await put(feed(n2), 'k', '2'), { ok: true }, 'the write quorum needs n3, so it stays in this group');
  await assertDefined(adminOf(feed(n2)).semisync, 'it has a write quorum').setWriteQuorum(1);
  await until('the refusal of n3', () => n3.replica.semisyncMembers[0]?.membershipStatus === 'removed');
  t.hasStrict(await get(feed(n3), 'k', 'follower'), { ok: false, code: 'not_member' });
  t.matchStrict(await put(feed(n2), 'k', '3'), { ok: true });
});

t.test('a scrape has the write quorum, the followers and the discarded writes; a keyspace may be alone', async (t) => {
  const topology = await topologyOf(t, { default: { engine: 'semisync', writeQuorum: 2 } });
  const nodes = await Promise.all(IDS.map((id) => start(topology, id)));
  t.teardown(() => Promise.all(nodes.map((node) => node.close())));
  await untilReady(nodes);
  const [n1, n2] = nodes as [ReplicaNode, ReplicaNode];
  await until('followers', () => {
    const { engine } = statusOf(n1.router.defaultKeyspace);
    return engine.engine === 'semisync' && engine.available === 2;
  });
  t.matchStrict(await put(n1.router.defaultKeyspace, 'k', '1'), { ok: true });
  const metrics = await n1.router.metricsText();
  t.matchStrict(metrics, /kvorum_semisync_write_quorum\{keyspace="default",replica="n1"\} 2/);
  t.matchStrict(metrics, /kvorum_semisync_followers_available\{keyspace="default",replica="n1"\} 2/);
  t.matchStrict(metrics, /kvorum_semisync_follower_lag_entries\{keyspace="default",peer="n2",replica="n1"\} \d/);
  t.matchStrict(metrics, /kvorum_semisync_epoch\{keyspace="default",replica="n1"\} 64/);
  t.matchStrict(metrics, /kvorum_failover_discarded_total\{keyspace="default",acked="yes",replica="n1"\} 0/);
  t.matchStrict(await n2.router.metricsText(), /kvorum_semisync_is_leader\{keyspace="default",replica="n2"\} 0/);
});
