import t from 'tap';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import { loneMember, SELF } from '../../../../fixtures/replica/lone-member.js';

t.test('a persist from before the rejoin does not complete one of the new engine', async (t) => {
  const leader = replicaId('n2');
  const voters = [SELF, leader, replicaId('n3')];
  const floor = { index: logIndex(1), term: term(1) };
  // The child of a split starts with a floor, whose term it persists even while it is silent.
  const member = loneMember({ voters, floor, electionTicks: [10, 20], heartbeatTicks: 2 });
  const former = member.drain()?.persist?.batch ?? 0;
  t.equal(former, 1);
  member.rejoin({ founders: votersOnly(voters), floor: { ...floor, ballot: floor.term } });
  const entries = [{ ...floor, kind: 'noop', payload: new Uint8Array() } as const];
  const position = { prevIndex: logIndex(0), prevTerm: term(0), commit: logIndex(0) };
  member.onMessage({ type: 'appendRequest', from: leader, to: SELF, term: floor.term, ...position, entries });
  const own = member.drain()?.persist?.batch ?? 0;
  member.onPersisted(former);
  t.equal(member.raft.persistedIndex, 0);
  member.onPersisted(own);
  t.equal(member.raft.persistedIndex, 1);
});
