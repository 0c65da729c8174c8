import t from 'tap';
import { commit, inForce, leading, pass, withLearner } from './leading.js';
import { add, infoOf, membershipEntry, membershipOf, promote, remove, Solo } from './solo.js';

t.test('rule M1: no change while two sets decide', (t) => {
  const solo = leading();
  solo.change(remove('c'));
  t.hasStrict(inForce(solo), { voters: 'ab', outgoing: 'abc' });
  t.equal(solo.change(add('d')), 'change_pending');
  commit(solo, 'b');
  t.hasStrict(inForce(solo), { voters: 'ab', outgoing: '' }, 'the final one is appended without being asked for');
  t.equal(solo.change(add('d')), 'change_pending', 'and is a change of its own until it is committed');
  commit(solo, 'b');
  t.equal(solo.change(add('d')), null);
  t.end();
});

t.test('promote: two sets decide, then the new one; the folder is recorded (rule M4)', (t) => {
  const solo = withLearner();
  t.equal(solo.change(promote('d', 'folder-of-d')), null);
  t.hasStrict(inForce(solo), { voters: 'abcd', outgoing: 'abc', learners: '' });
  t.hasStrict(solo.raft.membership.membership.members, [{}, {}, {}, { ...infoOf('d'), folder: 'folder-of-d' }]);
  commit(solo, 'b', 'd');
  t.hasStrict(inForce(solo), { voters: 'abcd', outgoing: '' });
  t.equal(solo.raft.membership.membership.members.length, 4);
  t.end();
});

t.test('rule C5: while two sets decide, an entry is committed by majorities of both', (t) => {
  const solo = new Solo({ voters: ['a', 'b', 'c', 'd', 'e'] }).lead('b', 'c', 'd', 'e');
  for (const peer of ['b', 'c', 'd', 'e']) solo.ack(peer, 1);
  solo.change(remove('e'));
  solo.persist();
  solo.ack('b', 2).ack('e', 2);
  t.equal(solo.raft.commitIndex, 1, 'abe is a majority of abcde and not of abcd');
  solo.ack('c', 2);
  t.equal(solo.raft.commitIndex, 2);
  t.end();
});

t.test('rule C5: while two sets decide, the new set alone commits nothing', (t) => {
  const solo = withLearner();
  solo.change(promote('d'));
  solo.persist();
  const { lastIndex } = solo.raft;
  solo.ack('d', lastIndex);
  t.not(solo.raft.commitIndex, lastIndex, 'ad is no majority of abc');
  solo.ack('b', lastIndex);
  t.equal(solo.raft.commitIndex, lastIndex, 'abd is one of abcd, ab of abc');
  t.end();
});

t.test('rule M7: a leader that is removed does not count itself, and leads until the change is committed', (t) => {
  const solo = leading();
  solo.change(remove('a'));
  solo.persist();
  solo.ack('b', 2);
  t.equal(solo.raft.commitIndex, 1, 'ab is a majority of abc, b alone is none of bc');
  solo.ack('c', 2);
  t.hasStrict(inForce(solo), { voters: 'bc', outgoing: '', removed: 'a' });
  solo.persist();
  solo.ack('b', 3);
  t.equal(solo.raft.commitIndex, 2, 'a and b have it, but a is none of bc');
  t.equal(solo.raft.role, 'leader');
  solo.ack('c', 3);
  t.equal(solo.raft.commitIndex, 3);
  t.matchStrict(solo.sent('timeoutNow'), [{ term: 1 }], 'it hands over');
  t.equal(solo.raft.role, 'follower');
  t.matchStrict(solo.raft.status(), { voter: false });
  solo.tick(100);
  t.equal(solo.raft.role, 'follower', 'and never stands again');
  solo.receive('b', 1, 'timeoutNow', {});
  t.equal(solo.raft.role, 'follower', 'not even when asked');
  t.end();
});

t.test('rule M7: it waits until a voter has everything, and gives up after an election timeout', (t) => {
  for (const catchesUp of [true, false]) {
    const solo = leading();
    solo.change(remove('a'));
    commit(solo, 'b', 'c');
    solo.raft.step({ type: 'propose', id: 1, payload: new Uint8Array(1) });
    solo.drain();
    solo.persist();
    solo.ack('b', 3).ack('c', 3);
    t.equal(solo.raft.commitIndex, 3);
    t.equal(solo.raft.role, 'leader', 'entry 4 is only here');
    t.strictSame(solo.sent('timeoutNow'), []);
    if (catchesUp) {
      solo.ack('c', 4);
      t.strictSame(solo.sent('timeoutNow'), [], 'the one that it chose is asked');
      solo.ack('b', 4);
      t.hasStrict(solo.sent('timeoutNow'), [{ to: 'b' }]);
    } else pass(solo, 20, 'b', 'c');
    t.equal(solo.raft.role, 'follower');
  }
  t.end();
});

t.test('rule M1: a new leader finishes the change that it finds, once its own term has begun', (t) => {
  const joint = membershipOf('ab', { outgoing: 'abc' });
  for (const committed of [0, 2]) {
    const solo = new Solo({ term: 1 });
    solo.appendEntries('b', 1, [0, 0], [membershipEntry(1, 1, joint)], 0);
    solo.append('b', 1, [1, 1], [1], committed);
    solo.persist();
    solo.lead('b');
    t.equal(solo.raft.role, 'leader');
    solo.tick(3);
    t.hasStrict(inForce(solo), { outgoing: 'abc' }, 'nothing yet');
    t.equal(solo.raft.lastIndex, 3);
    solo.persist();
    solo.ack('b', 3);
    t.equal(solo.raft.commitIndex, 3);
    t.hasStrict(inForce(solo), { voters: 'ab', outgoing: '', removed: 'c' });
    t.equal(solo.raft.lastIndex, 4);
  }
  t.end();
});

t.test('L4, C5: while two sets decide, reads and leases take majorities of both', (t) => {
  const solo = new Solo({ voters: ['a', 'b', 'c', 'd', 'e'], options: { leaseReads: true } }).lead('b', 'c', 'd', 'e');
  for (const peer of ['b', 'c', 'd', 'e']) solo.ack(peer, 1);
  solo.change(remove('e'));
  solo.persist();
  pass(solo, 2);
  t.equal(solo.raft.leaseValid(), false);
  solo.raft.step({ type: 'readIndex', id: 1, lease: false });
  solo.drain();
  const readRound = Math.max(...solo.sent('heartbeat').map((heartbeat) => heartbeat.readRound));
  for (const peer of ['b', 'e']) solo.receive(peer, 1, 'heartbeatResponse', { readRound, promiseMs: 100 });
  t.equal(solo.raft.leaseValid(), false, 'abe is no majority of abcd');
  t.strictSame(solo.reads, []);
  solo.receive('c', 1, 'heartbeatResponse', { readRound, promiseMs: 100 });
  t.equal(solo.raft.leaseValid(), true);
  t.matchStrict(solo.reads, [{ id: 1, refused: null }]);
  t.end();
});

t.test('rule C5: while two sets decide, a leader without responses of a majority of the old one steps down', (t) => {
  const solo = new Solo({ voters: ['a', 'b', 'c', 'd'] }).lead('b', 'c', 'd');
  for (const peer of ['b', 'c', 'd']) solo.ack(peer, 1);
  t.equal(solo.change(remove('d')), null);
  pass(solo, 30, 'b', 'c');
  t.equal(solo.raft.role, 'leader');
  pass(solo, 30, 'b');
  t.equal(solo.raft.role, 'follower', 'ab is a majority of abc and not of abcd');
  t.end();
});
