import t from 'tap';
import type { LogIndex, ReplicaId, Term } from '../../../../src/base/brand.js';
import { Solo } from './solo.js';

const floor = { index: 2 as LogIndex, term: 3 as Term };
const forget = (solo: Solo, peer: string): void => solo.raft.step({ type: 'forget', peer: peer as ReplicaId });

function grants(solo: Solo, term: number, [lastIndex, lastTerm]: readonly [number, number]): boolean | undefined {
  solo.receive('c', term, 'voteRequest', { preVote: false, lastIndex, lastTerm, transfer: true }).persist();
  return solo.sent('voteResponse').at(-1)?.granted;
}

t.test('rule M10: a new incarnation neither votes nor confirms reads until it holds its floor', async (t) => {
  const solo = new Solo({ options: { floor, hasLostVotes: true } });
  const confirmed = (): number | undefined => {
    solo.receive('b', 4, 'heartbeat', { commit: 0, readRound: 7 }).persist();
    return solo.sent('heartbeatResponse').at(-1)?.readRound;
  };
  t.equal(grants(solo, 4, [9, 3]), false);
  t.equal(confirmed(), 0);
  t.notOk(solo.raft.confirmsLeader('b' as ReplicaId, 4 as Term));
  solo.append('b', 4, [0, 0], [3, 3]).persist();
  t.equal(confirmed(), 7);
  t.equal(grants(solo, 5, [9, 3]), true);
});

t.test('a member that lost only its checkpoint votes as if it held its former log', async (t) => {
  const solo = new Solo({ options: { floor } });
  t.equal(grants(solo, 4, [1, 3]), false);
  t.equal(grants(solo, 5, [2, 3]), true);
});

for (const index of [2, 5]) {
  t.test(`a heartbeat commits the entry that has replaced an uncommitted floor at ${index}`, async (t) => {
    const solo = new Solo({ options: { floor: { ...floor, index: index as LogIndex } } });
    solo.append('b', 4, [0, 0], [3, 4]).persist();
    solo.receive('b', 4, 'heartbeat', { commit: 2, readRound: 1 });
    t.equal(solo.raft.commitIndex, 2);
  });
}

t.test('below the floor, a heartbeat commits no entry of an earlier leader', async (t) => {
  const solo = new Solo({ options: { floor } });
  solo.append('b', 4, [0, 0], [3, 4]).persist();
  solo.receive('c', 5, 'heartbeat', { commit: 2, readRound: 1 });
  t.equal(solo.raft.commitIndex, 0);
});

t.test('rule M10: a candidate does not count the vote of a replaced directory', async (t) => {
  const solo = new Solo({ voters: ['a', 'b', 'c', 'd', 'e'] });
  while (solo.raft.role === 'follower') solo.tick();
  for (const voter of ['b', 'c']) solo.receive(voter, 1, 'voteResponse', { preVote: true, granted: true });
  solo.persist();
  solo.receive('b', 1, 'voteResponse', { preVote: false, granted: true });
  forget(solo, 'b');
  solo.receive('c', 1, 'voteResponse', { preVote: false, granted: true });
  t.equal(solo.raft.role, 'candidate');
  solo.receive('d', 1, 'voteResponse', { preVote: false, granted: true });
  t.equal(solo.raft.role, 'leader');
});

t.test('rule M10: a leader does not count the acknowledgement of a replaced directory', async (t) => {
  const solo = new Solo({ voters: ['a', 'b', 'c', 'd', 'e'] }).lead('b', 'c').ack('b', 1);
  forget(solo, 'b');
  t.equal(solo.ack('c', 1).raft.commitIndex, 0);
  t.equal(solo.ack('d', 1).raft.commitIndex, 1);
});

t.test(
  'rule M10: only one of two voters can state a floor without a quorum, and only with its own log whole',
  async (t) => {
    t.equal(new Solo({ voters: ['a', 'b'] }).raft.isInEveryQuorum, true);
    t.equal(new Solo({ voters: ['a', 'b', 'c'] }).raft.isInEveryQuorum, false);
    t.equal(new Solo({ voters: ['a', 'b'], options: { floor } }).raft.isInEveryQuorum, false);
  },
);
