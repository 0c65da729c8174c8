import t from 'tap';
import type { LogIndex, ReplicaId } from '../../../../../src/base/brand.js';
import type { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import { loneMember, SELF, turnOf } from '../../../../fixtures/replica/lone-member.js';

/** A replica that is short of processor time, as with hundreds of groups that elect at once: each turn takes longer than an election timeout. */
const TICKS_PER_TURN = 40;
const PEER = 'n2' as ReplicaId;

/** Returns it in the turn in which it has asked for pre-votes. */
function preCandidate(): RaftMember {
  const member = loneMember({ voters: [SELF, PEER, 'n3' as ReplicaId], electionTicks: [15, 30], heartbeatTicks: 5 });
  while (member.raft.role === 'follower') member.tick(1, 0);
  turnOf(member);
  return member;
}

function slowTurn(member: RaftMember): ReturnType<typeof turnOf> {
  member.tick(TICKS_PER_TURN, 0);
  return turnOf(member);
}

function grant(member: RaftMember, preVote: boolean): void {
  const term = (member.raft.term + Number(preVote)) as typeof member.raft.term;
  const acknowledged = 0 as LogIndex;
  member.onMessage({ type: 'voteResponse', from: PEER, to: SELF, term, preVote, granted: true, acknowledged });
  turnOf(member);
}

t.test('an election that takes a dozen slow turns is not begun again', async (t) => {
  const member = preCandidate();
  grant(member, true);
  for (let turn = 0; turn < 12; turn++) t.strictSame(slowTurn(member), []);
  grant(member, false);
  t.hasStrict(member.raft.status(), { role: 'leader', term: 1 });
});

t.test('a leader sends one round of heartbeats per slow turn, and waits some turns for the answers', async (t) => {
  const member = preCandidate();
  grant(member, true);
  grant(member, false);
  for (let turn = 0; turn < 4; turn++) {
    t.equal(slowTurn(member).filter(({ to, type }) => to === PEER && type === 'heartbeat').length, 1);
    t.equal(member.raft.role, 'leader');
  }
  for (let turn = 0; turn < 4; turn++) slowTurn(member);
  t.not(member.raft.role, 'leader', 'without a quorum it steps down all the same');
});
