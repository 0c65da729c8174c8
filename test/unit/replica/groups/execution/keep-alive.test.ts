import t from 'tap';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';
import type { Envelope, PeerLinkStatus } from '../../../../../src/transport/transport.js';
import { KeepAlive } from '../../../../../src/replica/loop/keep-alive.js';
import { converged, GROUP, led, startRaft, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { call, run } from '../../../../fixtures/replica/scripts.js';

/** Far more than an election timeout, and than the time after which a leader without a quorum steps down. */
const BLOCKED_TICKS = 1000;

interface Node {
  readonly id: ReplicaId;
  readonly member: Exclude<AnyMember, { readonly engine: 'lww' | 'causal' }>;
}

/** Lets `awake` tick while it hears nothing of the `blocked` replicas but their keep-alives. */
function tickThrough(awake: Node, blocked: readonly Node[], nowMs: number): void {
  for (let tick = 0; tick < BLOCKED_TICKS; tick++) {
    const messages = blocked.flatMap(({ member }) => member.keepAlives());
    for (const message of messages) if (message.to === awake.id) awake.member.onMessage(message);
    awake.member.tick(1, nowMs);
  }
}

t.test('raft: keep-alives stop a follower from campaigning and a leader from stepping down', async (t) => {
  const cluster = await startRaft(t);
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  await run(leader.keyspace, call('set', 'k', 'v'));
  await converged(cluster);
  tickThrough(follower, [leader], cluster.nowMs);
  t.equal(follower.member.raft.leader, leader.id);
  tickThrough(leader, [follower], cluster.nowMs);
  t.equal(leader.member.raft.role, 'leader');
});

t.test('semisync: keep-alives do the same', async (t) => {
  const cluster = await startSemisync(t, { hasDisks: false, keyspace: { promotion: 'auto' } });
  const leader = await led(cluster);
  const followers = cluster.running.filter((node) => node !== leader);
  await run(leader.keyspace, call('set', 'k', 'v'));
  await converged(cluster);
  for (const follower of followers) {
    tickThrough(follower, [leader], cluster.nowMs);
    t.equal(follower.member.core?.leader, leader.id);
  }
  tickThrough(leader, followers, cluster.nowMs);
  t.equal(leader.member.core?.role, 'leader');
});

t.test(
  'keep-alives leave once per half heartbeat interval while no tick runs, and other peers get a ping',
  async (t) => {
    const [from, to, stranger] = [replicaId('n1'), replicaId('n2'), replicaId('n3')];
    const message = { type: 'heartbeatResponse', from, to, term: 1, readRound: 0 } as ReturnType<
      Node['member']['keepAlives']
    >[number];
    const sent: string[] = [];
    let nowMs = 0;
    const { onProgress: keepAlive } = new KeepAlive({
      members: new Map([[GROUP, { group: GROUP, keepAlives: () => [message] }]]),
      transport: {
        status: () => [to, stranger].map((peer) => ({ peer }) as PeerLinkStatus),
        send: (peer, envelopes: readonly Envelope[]) => sent.push(`${nowMs} ${peer} ${envelopes.length}`) > 0,
        reportBlocked: (peer, { blockedMs }) => void sent.push(`${nowMs} ${peer} blocked for ${blockedMs}`),
        isUp: () => true,
        queuedBytes: () => 0,
        ping: (peer) => void sent.push(`${nowMs} ${peer} ping`),
      },
      clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
      ticks: { lastMs: 0 },
      heartbeatMs: 50,
      commandTimeMs: 1000,
      onBlocked: () => undefined,
      nameFor: (_peer, group) => group,
    });
    for (; nowMs <= 60; nowMs += 5) keepAlive();
    t.strictSame(sent, [
      '25 n2 1',
      '25 n3 ping',
      '50 n2 1',
      '50 n2 blocked for 25',
      '50 n3 ping',
      '50 n3 blocked for 25',
    ]);
  },
);

t.test('a large value is announced to the reachable peers, until it has left their links', async (t) => {
  const [up, down] = [replicaId('n2'), replicaId('n3')];
  const notices: string[] = [];
  const repeats: number[] = [];
  let nowMs = 0;
  const keepAlive = new KeepAlive({
    members: new Map(),
    transport: {
      status: () => [up, down].map((peer) => ({ peer }) as PeerLinkStatus),
      send: () => true,
      reportBlocked: (peer, { repeatMs }) => {
        notices.push(`${peer}@${nowMs}`);
        repeats.push(repeatMs);
      },
      isUp: (peer) => peer === up,
      queuedBytes: () => (nowMs <= 1000 ? 8 * 1024 * 1024 : 0),
      ping: () => undefined,
    },
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
    ticks: { lastMs: 0 },
    heartbeatMs: 500,
    commandTimeMs: 1000,
    onBlocked: () => undefined,
    nameFor: (_peer, group) => group,
  });
  keepAlive.tick(nowMs);
  t.strictSame(notices, []);
  keepAlive.onLargeData();
  for (; nowMs < 5000; nowMs += 100) keepAlive.tick(nowMs);
  t.strictSame(notices, ['n2@0', 'n2@500', 'n2@1000', 'n2@1500']);
  t.strictSame(new Set(repeats.splice(0)), new Set([2000]));

  keepAlive.onCatchUp();
  for (; nowMs < 10_000; nowMs += 100) keepAlive.tick(nowMs);
  t.strictSame(notices.slice(4), ['n2@5000', 'n2@5500', 'n2@6000'], 'a catch-up is announced too');
  t.strictSame(new Set(repeats), new Set([1500]), 'with a bound that no command time limit raises');
});
