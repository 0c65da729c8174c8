import t, { type Test } from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { replicaId } from '../../src/base/brand.js';
import { raftStatus } from '../../src/engines/engine.js';
import type { MembersChanged } from '../../src/client/members.js';
import type { ReplicaNode } from '../../src/host/node.js';
import { membershipsOf, statusOf, transferLeader } from '../../src/replica/routing/keyspace-admin.js';
import { exactly } from '../fixtures/patterns.js';
import { Caller } from '../fixtures/replica/caller.js';
import { retryUntil, until } from '../fixtures/until.js';
import { Appenders } from './appenders.js';
import { addressesOf } from './network.js';
import { TestCluster } from './test-cluster.js';

const WRITERS = 4;

/**
 * The results of a change that is asked for until it is done: on a busy machine it may come while a leader is elected,
 * which says nothing of members.
 */
async function changed(what: string, change: () => Promise<MembersChanged>): Promise<MembersChanged['results']> {
  const { results } = await retryUntil(what, change);
  return results;
}

/** No replica runs yet. */
function growingCluster(t: Test, replicas: number, electionTimeoutMs = [300, 600]): Promise<TestCluster> {
  const timing = { tickMs: 5, heartbeatMs: 20, electionTimeoutMs, requestTimeoutMs: 2500 };
  return TestCluster.of(t, { hosts: 'this thread', replicas, settings: { timing, storage: { fsync: false } } });
}

/** Starts a replica whose topology names only `others`. If there are any, it waits to be added. */
async function start(cluster: TestCluster, id: string, others: readonly string[]): Promise<ReplicaNode> {
  const joining = others.length > 0;
  const replicas = [...others, id].map((it) => ({
    ...addressesOf(cluster.replica(it)),
    joining: joining && it === id,
  }));
  await cluster.start(id, { settings: { replicas } });
  return cluster.node(id);
}

function nodesOf(cluster: TestCluster): ReplicaNode[] {
  return cluster.running.map(({ id }) => cluster.node(id));
}

function leads(node: ReplicaNode): boolean {
  return node.router.defaultKeyspace.leader()?.isSelf === true;
}

async function leaderOf(cluster: TestCluster): Promise<ReplicaNode> {
  return retryUntil('a leader', () => nodesOf(cluster).find(leads));
}

function votersOf(node: ReplicaNode): string[] {
  return [...membershipsOf(node.router.defaultKeyspace).committed.membership.voters].sort();
}

/** Resolves when every running replica knows, as committed, that these vote. */
async function agreed(cluster: TestCluster, ...voters: readonly string[]): Promise<void> {
  await retryUntil(`voters ${voters.join(' ')} everywhere`, () =>
    nodesOf(cluster).every((node) => votersOf(node).join() === voters.join()),
  );
}

/** Every key holds what its writer was promised, in the order in which it was. */
async function promised(t: Test, { router }: ReplicaNode, { expected }: Appenders): Promise<void> {
  const caller = new Caller();
  for (const [key, value] of expected) {
    const read = await retryUntil(`a read of ${key}`, async () => {
      const answer = await caller.read(router.defaultKeyspace, key);
      return answer.ok ? answer : undefined;
    });
    t.hasStrict(read, { ok: true, value }, `${key} as it was promised`);
  }
}

t.test('a cluster grows from 1 to 5 and shrinks to 1 while clients write', async (t) => {
  const cluster = await growingCluster(t, 5);
  await start(cluster, 'n1', []);
  await leaderOf(cluster);
  const writers = new Appenders(WRITERS, () => nodesOf(cluster));
  const progress = async (): Promise<void> => {
    const enough = writers.acknowledged + 200;
    await until('writes go on', () => writers.acknowledged >= enough);
  };
  await progress();

  const grow = async (id: string, others: readonly string[], asked: string): Promise<void> => {
    const node = await start(cluster, id, others);
    t.notOk(
      node.router.readiness().every(({ ok }) => ok),
      `${id} is not ready before it is added`,
    );
    const { peer, http } = addressesOf(cluster.replica(id));
    const client = cluster.client(asked);
    const results = await changed(`${id} joins`, () => client.addMember({ id, peer, http }, { promote: true }));
    t.hasStrict(results, [{ keyspace: 'default', ok: true }], `${id}, asked of ${asked}`);
    await retryUntil(`${id} votes`, async () => votersOf(await leaderOf(cluster)).includes(id));
    await progress();
  };
  await grow('n2', ['n1'], 'n1');
  await grow('n3', ['n1', 'n2'], 'n2');
  await agreed(cluster, 'n1', 'n2', 'n3');
  await cluster.kill('n3');
  await grow('n4', ['n1', 'n2', 'n3'], 'n1');
  await start(cluster, 'n3', ['n1', 'n2', 'n4']);
  await grow('n5', ['n1', 'n2', 'n3', 'n4'], 'n3');
  await agreed(cluster, 'n1', 'n2', 'n3', 'n4', 'n5');

  const left = ['n1', 'n2', 'n3', 'n4', 'n5'];
  while (left.length > 1) {
    // The leader goes first, asked of another; then one that follows, asked of itself; and so on.
    const leader = (await leaderOf(cluster)).id;
    const follower = assertDefined(
      left.find((id) => id !== leader),
      'one that follows',
    );
    const [gone, asked] = left.length % 2 === 1 ? [leader, follower] : [follower, follower];
    const results = await changed(`${gone} leaves`, () => cluster.client(asked).removeMember(gone));
    t.hasStrict(results, [{ keyspace: 'default', ok: true }], `${gone}, asked of ${asked}; ${leader} led`);
    left.splice(left.indexOf(gone), 1);
    const removed = cluster.node(gone);
    await retryUntil(`${gone} knows`, () =>
      removed.router.readiness().some(({ detail }) => detail === 'removed from the cluster'),
    );
    t.hasStrict(await new Caller().read(removed.router.defaultKeyspace, 'w1:0', 'stale'), {
      ok: false,
      code: 'not_member',
    });
    t.ok(
      removed.router.liveness().every(({ ok }) => ok),
      'there is no reason to start it again',
    );
    await cluster.kill(gone);
    await agreed(cluster, ...left);
    await progress();
  }

  await writers.stop();
  const last = await leaderOf(cluster);
  await promised(t, last, writers);
  t.strictSame([...writers.caller.answeredTwice], []);
  const client = cluster.client(last.id);
  await t.rejects(client.removeMember(last.id), { code: exactly('last_voter') });
  const back = last.id === 'n5' ? 'n4' : 'n5';
  await t.rejects(client.addMember({ id: back, peer: addressesOf(cluster.replica(back)).peer }), {
    code: exactly('id_removed'),
  });
  t.comment(`${writers.acknowledged} appends, ${writers.retries} repeated`);
});

t.test('a dead voter is replaced, whichever replica dies meanwhile', async (t) => {
  const cluster = await growingCluster(t, 5);
  await start(cluster, 'n1', []);
  for (const [id, others] of [
    ['n2', ['n1']],
    ['n3', ['n1', 'n2']],
  ] as const) {
    await start(cluster, id, others);
    await changed(`${id} joins`, () =>
      cluster.client('n1').addMember({ id, peer: addressesOf(cluster.replica(id)).peer }, { promote: true }),
    );
  }
  const writers = new Appenders(WRITERS, () => nodesOf(cluster));
  await agreed(cluster, 'n1', 'n2', 'n3');

  const first = await leaderOf(cluster);
  const [asked = '', other = ''] = ['n1', 'n2', 'n3'].filter((id) => id !== first.id);
  await start(cluster, 'n4', ['n1', 'n2', 'n3']);
  const n4 = { id: 'n4', peer: addressesOf(cluster.replica('n4')).peer };
  const interrupted = cluster.client(asked).addMember(n4, { promote: true });
  interrupted.catch(() => undefined); // It may be done, refused, or not known to be done.
  await retryUntil('n4 is a member, at least one that learns', () => {
    const { learners, voters } = membershipsOf(first.router.defaultKeyspace).latest.membership;
    return [...learners, ...voters].some((id) => id === 'n4');
  });
  await cluster.kill(first.id);
  await interrupted.catch(() => undefined);
  await changed('the request, repeated', () => cluster.client(asked).addMember(n4, { promote: true }));
  await agreed(cluster, 'n1', 'n2', 'n3', 'n4');
  const results = await changed('the dead one goes', () => cluster.client(other).removeMember(first.id));
  t.matchStrict(results, [{ ok: true }]);
  await agreed(cluster, ...[asked, other, 'n4'].sort());

  // Two of three: what would leave one of two voters is refused (rule M8), the dead one may go.
  await writers.stop();
  await cluster.kill('n4');
  const leader = await leaderOf(cluster);
  const follower = leader.id === asked ? other : asked;
  await retryUntil('n4 is missed', () => {
    const engine = raftStatus(statusOf(leader.router.defaultKeyspace).engine);
    return engine.progress.some(({ peer, recentlyActive }) => peer === 'n4' && !recentlyActive);
  });
  await t.rejects(cluster.client(leader.id).removeMember(follower), {
    code: exactly('would_lose_quorum'),
    message: /\(no response from n4\)/,
  });
  t.matchStrict(await changed('n4 goes', () => cluster.client(follower).removeMember('n4')), [{ ok: true }]);

  await promised(t, leader, writers);
  t.comment(`${writers.acknowledged} appends, ${writers.retries} repeated`);
});

t.test('a replica that was away follows a leader that it does not know', async (t) => {
  const cluster = await growingCluster(t, 4, [1000, 2000]);
  const grow = async (id: string, others: readonly string[]): Promise<void> => {
    await start(cluster, id, others);
    const { peer, http } = addressesOf(cluster.replica(id));
    await changed(`${id} joins`, () => cluster.client('n1').addMember({ id, peer, http }, { promote: true }));
  };
  await start(cluster, 'n1', []);
  await leaderOf(cluster);
  await grow('n2', ['n1']);
  await grow('n3', ['n1', 'n2']);
  await agreed(cluster, 'n1', 'n2', 'n3');
  await cluster.kill('n3');
  await grow('n4', ['n1', 'n2', 'n3']);
  await retryUntil('n4 leads', async () => {
    const leader = await leaderOf(cluster);
    if (leader.id === 'n4') return true;
    await transferLeader(leader.router.defaultKeyspace, replicaId('n4')).catch(() => undefined);
    return undefined;
  });
  const leader = cluster.node('n4').router.defaultKeyspace;
  const { term } = raftStatus(statusOf(leader).engine);

  // Its topology, and its log, are of the time before n4: n1 and n2, which are no leaders, introduce n4.
  const n3 = await start(cluster, 'n3', ['n1', 'n2']);
  await retryUntil('n3 knows its leader', () => n3.router.defaultKeyspace.leader()?.id === 'n4');
  await retryUntil('n3 is ready', () => n3.router.readiness().every(({ ok }) => ok));
  await agreed(cluster, 'n1', 'n2', 'n3', 'n4');
  t.ok(leads(cluster.node('n4')), 'no leader had to step down');
  t.equal(raftStatus(statusOf(leader).engine).term, term, 'and there was no election');
  t.matchStrict(await new Caller().put(n3.router.defaultKeyspace, 'k', 'v'), { ok: true }, 'n3 reaches it as well');
});
