import t, { type Test } from 'tap';
import type { LogIndex, ReplicaId, Term } from '../../../../../src/base/brand.js';
import type { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { startRaft, type EngineOptions, type RaftNode } from '../../../../fixtures/replica/engine-clusters.js';
import { loneMember, SELF, turnOf } from '../../../../fixtures/replica/lone-member.js';
import type { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const LEASED = { keyspace: { reads: 'lease' } };

async function started(t: Test, options: EngineOptions): Promise<[VirtualCluster, RaftNode]> {
  const cluster = await startRaft(t, options);
  const leader = await cluster.leader();
  await new Caller().put(leader.keyspace, 'k', 'v');
  return [cluster, leader];
}

function isServedAtOnce({ keyspace }: RaftNode): boolean {
  let isServed = false;
  keyspace.read('lease', { onReadable: () => void (isServed = true), onError: () => undefined }, 0);
  return isServed;
}

for (const [option, options] of Object.entries({ reads: LEASED, 'raft.leaseReads': { raft: { leaseReads: true } } })) {
  t.test(`with the option ${option} alone, steady lease reads take no round`, async (t) => {
    const [cluster, leader] = await started(t, options);
    await cluster.until('a lease', () => isServedAtOnce(leader));
    const { readRounds } = leader.member.stats;
    let delayed = 0;
    // The reads fall between the ticks, and outlast the time after which an idle group becomes quiescent.
    for (let count = 0; count < 200; count++) {
      await cluster.sleep(3);
      if (!isServedAtOnce(leader)) delayed++;
    }
    t.equal(delayed, 0);
    t.equal(leader.member.stats.readRounds, readRounds);
    t.equal(isServedAtOnce(await cluster.follower()), false, 'a follower has no lease');
  });
}

t.test('by default a lease read takes a round', async (t) => {
  const [, leader] = await started(t, {});
  await new Caller().read(leader.keyspace, 'k');
  t.equal(isServedAtOnce(leader), false);
});

const [LEADER, OTHER] = ['n2', 'n3'] as [ReplicaId, ReplicaId];
const ROUTE = { to: SELF, term: 1 as Term };

function follower(): RaftMember {
  const voters = [SELF, LEADER, OTHER];
  return loneMember({ voters, electionTicks: [10, 20], heartbeatTicks: 4, leaseReads: true });
}

function heartbeat(member: RaftMember, quiesce: boolean): ReturnType<typeof turnOf> {
  member.onMessage({ type: 'heartbeat', from: LEADER, ...ROUTE, commit: 0 as LogIndex, readRound: 1, quiesce });
  return turnOf(member).filter(({ type }) => type === 'heartbeatResponse');
}

t.test('an offer of quiescence gets no promise', async (t) => {
  t.matchStrict(heartbeat(follower(), true), [{ promiseMs: undefined }]);
});

t.test('rule L10: the ticks of a stall before a heartbeat do not count towards its promise', async (t) => {
  const member = follower();
  const grantsVote = (): boolean => {
    const log = { lastIndex: 0 as LogIndex, lastTerm: 0 as Term };
    const request = { from: OTHER, ...ROUTE, term: 2 as Term, preVote: true, transfer: false, ...log };
    member.onMessage({ type: 'voteRequest', ...request });
    return turnOf(member).some((message) => message.type === 'voteResponse' && message.granted);
  };
  heartbeat(member, false);
  member.tick(4, 0);
  for (let tick = 0; tick < 9; tick++) member.tick(1, 0);
  t.equal(grantsVote(), false);
  member.tick(1, 0);
  t.equal(grantsVote(), true);
});
