import t from 'tap';
import type { LogIndex, ReplicaId, Term } from '../../../../src/base/brand.js';
import type { RaftOptions } from '../../../../src/engines/raft/events.js';
import { commit, inForce, leading, pass } from './leading.js';
import { add, promote, remove, Solo } from './solo.js';

/** It was in the group before: entry 5 of term 3 ended that. */
const options: Partial<Omit<RaftOptions, 'limits'>> = {
  returns: true,
  floor: { index: 5 as LogIndex, term: 3 as Term },
};

/** `c` has left, and is a learner again by entry 5. All of it is committed. */
function withReturned(): Solo {
  const solo = leading({ options: { returns: true } });
  solo.change(remove('c'));
  commit(solo, 'b', 'c');
  commit(solo, 'b', 'c');
  t.hasStrict(inForce(solo), { voters: 'ab', outgoing: '', removed: '' });
  solo.raft.step({ type: 'propose', id: 1, payload: new Uint8Array(1) });
  commit(solo, 'b');
  t.equal(solo.change(add('c')), null);
  t.hasStrict(inForce(solo), { voters: 'ab', learners: 'c' });
  return commit(solo, 'b');
}

t.test('rule M3: where members return, ids are not used up', (t) => {
  const solo = withReturned();
  t.equal(solo.raft.lastIndex, 5);
  t.equal(solo.change(remove('c')), null);
  commit(solo, 'b');
  t.hasStrict(inForce(solo), { voters: 'ab', learners: '', removed: '' });
  t.equal(solo.change(remove('c')), 'unknown_member');
  t.equal(solo.change(add('c')), null);
  t.end();
});

t.test('a leader does not rely on what a learner acknowledged in an earlier stay', (t) => {
  const solo = withReturned();
  solo.sent('appendRequest');
  solo.ack('c', 4);
  t.hasStrict(solo.sent('appendRequest'), [{ to: 'c', prevIndex: 4 }], 'it is sent what follows');
  t.equal(solo.change(promote('c')), 'not_caught_up');
  solo.sent('heartbeat');
  pass(solo, 2, 'b');
  t.matchStrict(solo.sent('heartbeat').find(({ to }) => to === 'c')?.commit, 0);

  solo.sent('appendRequest');
  solo.receive('c', 1, 'appendResponse', { rejected: true, index: 4, hintIndex: 0, hintTerm: 0 });
  t.hasStrict(solo.sent('appendRequest'), [{ to: 'c', prevIndex: 0 }], 'it rejects that, and gets everything');
  solo.ack('c', 5);
  t.equal(solo.change(promote('c')), null);
  t.end();
});

t.test('a former leader holds nobody to what was acknowledged in an earlier stay', (t) => {
  const solo = leading({ options: { returns: true } });
  solo.change(remove('c'));
  commit(solo, 'b', 'c');
  commit(solo, 'b', 'c');
  solo.receive('b', 2, 'heartbeat', { commit: 0, readRound: 1 });
  solo.persist();
  solo.now = [];
  for (const peer of ['b', 'c'] as ReplicaId[]) solo.raft.step({ type: 'reachable', peer });
  solo.drain();
  solo.persist();
  t.hasStrict(solo.sent('voteResponse'), [{ to: 'b', acknowledged: 3 }]);
  t.end();
});

t.test('a returned member is in the term of its floor, on its disk too, before it says anything', (t) => {
  const solo = new Solo({ voters: [], options });
  t.equal(solo.raft.term, 3);
  t.matchStrict(solo.last?.persist, { hardState: { term: 3, vote: null }, mustSync: true });
  solo.append('b', 2, [0, 0], [1]);
  t.strictSame(solo.now, []);
  t.matchStrict(solo.persist(), [{ rejected: true, term: 3 }], 'it follows no leader of before');
  t.equal(solo.raft.lastIndex, 0);
  t.equal(new Solo({ terms: [1, 4], options }).raft.term, 4);
  t.end();
});

t.test('it votes for nobody who lacks the floor', (t) => {
  const cases = [
    [5, 2, false],
    [4, 3, false],
    [5, 3, true],
    [1, 4, true],
  ] as const;
  for (const [lastIndex, lastTerm, granted] of cases) {
    const solo = new Solo({ voters: [], options });
    solo.receive('b', 5, 'voteRequest', { preVote: false, lastIndex, lastTerm, transfer: false });
    solo.persist();
    t.matchStrict(solo.sent('voteResponse'), [{ granted }], `${lastIndex}@${lastTerm}`);
  }
  t.end();
});

t.test('it stands for election when its log does not end before the floor', (t) => {
  const solo = new Solo({ terms: [1, 1, 3, 3], options });
  solo.tick(100);
  t.equal(solo.raft.role, 'follower', 'although it believes to be a voter');
  solo.append('b', 3, [4, 3], [3]);
  solo.persist();
  solo.tick(25);
  t.equal(solo.raft.role, 'pre-candidate');
  const recovered = new Solo({ voters: ['a'], terms: [1, 4], options });
  recovered.tick(25).persist();
  t.equal(recovered.raft.role, 'leader', 'after kvorum recover the floor may be lost');
  t.end();
});

t.test('what others remember of the earlier stay does not mean that its disk lost entries (rule C4)', (t) => {
  const solo = new Solo({ voters: [], options });
  solo.append('b', 3, [0, 0], [1, 1]);
  solo.receive('b', 3, 'heartbeat', { commit: 5, readRound: 1 });
  solo.receive('c', 0, 'voteResponse', { preVote: true, granted: false, acknowledged: 5 as LogIndex });
  t.equal(solo.raft.logLost, false);
  solo.receive('b', 3, 'heartbeat', { commit: 2, readRound: 2 });
  t.equal(solo.raft.commitIndex, 0, 'nor that its log is that of the leader');
  solo.append('b', 3, [2, 1], [2, 3, 3]);
  solo.receive('b', 3, 'heartbeat', { commit: 5, readRound: 3 });
  t.equal(solo.raft.commitIndex, 5);
  solo.receive('b', 3, 'heartbeat', { commit: 6, readRound: 4 });
  t.equal(solo.raft.logLost, true, 'beyond the floor it does');
  t.end();
});
