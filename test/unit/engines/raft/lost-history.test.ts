import t from 'tap';
import type { LogIndex } from '../../../../src/base/brand.js';
import { EMPTY } from '../../../fixtures/patterns.js';
import { entriesOf, Solo } from './solo.js';

/** A follower that knows entries 1 to 3 of term 1 to be committed. */
function holder(): Solo {
  const solo = new Solo({ terms: [1, 1, 1, 1], commit: 3 });
  solo.persist();
  return solo;
}

t.test('an append that contradicts what is committed here proves that it was lost', (t) => {
  const cases = {
    'the entry before it': [[3, 2], [2]],
    'an entry that it carries': [
      [1, 1],
      [1, 2],
    ],
    'the entry that opens the term, at a committed index': [[2, 1], [2]],
    'an older log that was cut short': [[1, 1], [2]],
  } as const;
  for (const [name, [prev, terms]] of Object.entries(cases)) {
    const solo = holder();
    solo.append('b', 2, prev, terms);
    t.hasStrict(solo.raft.lostHistory, { holder: 'a', leader: 'b', acknowledgedBy: EMPTY }, name);
    t.hasStrict(
      solo.persist(),
      [{ type: 'appendResponse', rejected: true, diverged: true, term: 2 }],
      'the leader is notified',
    );
    t.equal(solo.raft.lastIndex, 4, 'nothing is discarded');
  }
  t.end();
});

t.test('a snapshot that contradicts what is committed here proves it as well', (t) => {
  const solo = holder();
  const piece = { streamId: 1, sequence: 0, last: true, data: new Uint8Array(1) };
  solo.receive('b', 3, 'snapshotChunk', { index: 2, indexTerm: 2, ...piece });
  t.hasStrict(solo.raft.lostHistory, { index: 2, holder: 'a', leader: 'b' });
  t.strictSame(solo.last?.snapshotChunks, []);
  t.end();
});

t.test('it is proof also where the committed entry was cut away: no earlier one can have a later term', (t) => {
  const solo = holder();
  solo.raft.step({ type: 'checkpointed', index: 3 as LogIndex, cutIndex: 3 as LogIndex });
  solo.append('b', 2, [0, 0], [1, 2]);
  t.hasStrict(solo.raft.lostHistory, { index: 2, holder: 'a' });
  t.end();
});

t.test('who has the proof answers nothing more, and does not vote', (t) => {
  const solo = holder();
  solo.append('b', 2, [3, 2], []);
  solo.persist();
  solo.now = [];
  solo.append('b', 2, [3, 2], []);
  solo.receive('b', 2, 'heartbeat', { commit: 3, readRound: 1 });
  solo.persist();
  t.strictSame(solo.now, [], 'no endless exchange of messages');
  solo.receive('c', 3, 'voteRequest', { preVote: false, lastIndex: 9, lastTerm: 2, transfer: true });
  solo.persist();
  t.matchStrict(solo.sent('voteResponse'), [{ granted: false }]);
  solo.tick(50);
  t.equal(solo.raft.role, 'follower', 'nor does it stand');
  t.end();
});

t.test('what is not known to be committed may be replaced as ever', (t) => {
  const solo = holder();
  solo.append('b', 2, [3, 1], [2]);
  t.equal(solo.raft.lostHistory, null);
  t.equal(solo.raft.termOf(4 as LogIndex), 2);
  t.end();
});

t.test('a former leader names who acknowledged the entry', (t) => {
  const solo = new Solo().lead('b');
  solo.ack('b', 1);
  t.equal(solo.raft.commitIndex, 1);
  const term = solo.raft.term + 1;
  solo.append('c', term, [0, 0], [term]);
  t.hasStrict(solo.raft.lostHistory, { index: 1, holder: 'a', leader: 'c', acknowledgedBy: ['b'] });
  t.end();
});

t.test('no member votes for a log that ends before what is committed', (t) => {
  const solo = holder();
  solo.receive('b', 5, 'voteRequest', { preVote: false, lastIndex: 2, lastTerm: 4, transfer: false });
  solo.persist();
  t.matchStrict(solo.sent('voteResponse'), [{ granted: false, term: 5 }]);
  t.end();
});

t.test('a member that led reminds others of what they acknowledged', (t) => {
  const solo = new Solo().lead('b');
  solo.ack('b', 1);
  solo.receive('c', solo.raft.term + 1, 'heartbeat', { commit: 0, readRound: 1 });
  solo.persist();
  solo.now = [];
  solo.raft.step({ type: 'reachable', peer: 'c' as never });
  solo.drain();
  solo.persist();
  t.strictSame(solo.now, [], 'c never acknowledged anything');
  solo.raft.step({ type: 'reachable', peer: 'b' as never });
  solo.drain();
  solo.persist();
  t.hasStrict(solo.sent('voteResponse'), [{ to: 'b', term: 0, granted: false, preVote: true, acknowledged: 1 }]);
  solo.tick(20).now = [];
  solo.receive('b', solo.raft.term + 1, 'voteRequest', { preVote: true, lastIndex: 0, lastTerm: 0, transfer: false });
  solo.persist();
  t.hasStrict(solo.sent('voteResponse'), [{ to: 'b', granted: false, acknowledged: 1 }]);
  t.end();
});

t.test('a learner that may come back with an empty data directory is not reminded of what the one before had', (t) => {
  const solo = new Solo().lead('b');
  solo.ack('b', 1);
  solo.receive('c', solo.raft.term + 1, 'heartbeat', { commit: 0, readRound: 1 });
  solo.raft.step({ type: 'unreachable', peer: 'b' as never, directoryReplaced: true });
  solo.raft.step({ type: 'reachable', peer: 'b' as never });
  solo.drain();
  solo.persist();
  t.strictSame(solo.sent('voteResponse'), []);
  t.end();
});

t.test('rule C4: who is reminded of more than its log holds was rolled back: it takes no part any more', (t) => {
  const reminder = { preVote: true, granted: false };
  const solo = new Solo({ terms: [1, 1] });
  solo.receive('b', 0, 'voteResponse', { ...reminder, acknowledged: 2 as LogIndex });
  t.equal(solo.raft.logLost, false);
  solo.receive('b', 0, 'voteResponse', { ...reminder, acknowledged: 3 as LogIndex });
  t.equal(solo.raft.logLost, true);
  solo.receive('c', 2, 'voteRequest', { preVote: false, lastIndex: 9, lastTerm: 1, transfer: false });
  solo.persist();
  t.matchStrict(solo.sent('voteResponse'), [{ granted: false }]);

  const leader = new Solo().lead('b');
  leader.receive('c', 0, 'voteResponse', { ...reminder, acknowledged: 3 as LogIndex });
  t.equal(leader.raft.role, 'follower', 'also a leader that was elected by others who lack it');

  const volatile = new Solo({ terms: [1], options: { volatile: true } });
  volatile.receive('b', 0, 'voteResponse', { ...reminder, acknowledged: 3 as LogIndex });
  t.equal(volatile.raft.logLost, false, 'a member that keeps nothing may forget');
  t.end();
});

t.test('a leader does not count an acknowledgement of another entry than its own', (t) => {
  const solo = new Solo({ terms: [1, 2] }).lead('c');
  const { term } = solo.raft;
  solo.sent('appendRequest');
  const accepted = { rejected: false, index: 2, hintIndex: 2 };
  solo.receive('b', term, 'appendResponse', { ...accepted, hintTerm: 1 });
  t.hasStrict(solo.raft.lostHistory, { index: 2, holder: 'b', leader: 'a' });
  t.equal(solo.raft.status().progress.find(({ peer }) => peer === 'b')?.matchIndex, 0);
  t.hasStrict(solo.sent('appendRequest'), [{ to: 'b', prevIndex: 2, prevTerm: 2 }], 'b is shown what is here');

  // One that cannot compare goes on from what it has, and rejects it.
  for (let round = 0; round < 10; round++) {
    solo.receive('b', term, 'appendResponse', { rejected: true, index: 2, hintIndex: 1, hintTerm: 1 });
    solo.receive('b', term, 'appendResponse', { ...accepted, hintTerm: 1 });
  }
  t.ok(solo.sent('appendRequest').length <= 2, 'no endless exchange of messages');
  t.end();
});

t.test('a leader shows what it had, before a snapshot replaces what a follower has', (t) => {
  const solo = new Solo({ terms: [1, 2, 2, 2], commit: 4 }).lead('c');
  solo.ack('c', 5);
  solo.raft.step({ type: 'checkpointed', index: 5 as LogIndex, cutIndex: 5 as LogIndex });
  const { term } = solo.raft;
  solo.sent('appendRequest');
  const reject = (index: number, hintIndex: number, hintTerm: number) =>
    solo.receive('b', term, 'appendResponse', { rejected: true, index, hintIndex, hintTerm });

  reject(4, 3, 1); // Its third entry is of term 1, ours was of term 2.
  t.hasStrict(solo.sent('appendRequest'), [{ to: 'b', prevIndex: 3, prevTerm: 2, entries: EMPTY }]);
  t.strictSame(solo.last?.sendSnapshots, []);
  reject(3, 2, 2); // It was not committed there. Before it our logs agree.
  t.strictSame(solo.last?.sendSnapshots, [{ to: 'b', term }]);
  t.end();
});

t.test('a killed member remembers what was committed: it is written in a quiet moment, without a sync', (t) => {
  const solo = new Solo();
  solo.append('b', 1, [0, 0], [1, 1], 0);
  solo.persist();
  solo.receive('b', 1, 'heartbeat', { commit: 2, readRound: 1 });
  solo.tick(3);
  t.matchStrict(solo.last?.persist, { hardState: { commit: 2, term: 1 }, entries: EMPTY, mustSync: false });
  const { batch } = solo;
  solo.persist();
  solo.tick(5);
  t.equal(solo.batch, batch, 'once');

  const restarted = new Solo({ terms: [1, 1], commit: 2 });
  restarted.appendEntries('c', 2, [1, 1], entriesOf([2], 1));
  t.hasStrict(restarted.raft.lostHistory, { index: 2, holder: 'a' });
  t.end();
});

t.test('a leader accepts the report of a follower that knows another entry to be committed', (t) => {
  const solo = new Solo({ terms: [1, 2] }).lead('c');
  const answer = { rejected: true, index: 2, hintIndex: 2, hintTerm: 1, diverged: true };
  solo.receive('b', solo.raft.term, 'appendResponse', answer);
  t.hasStrict(solo.raft.lostHistory, { index: 2, holder: 'b', leader: 'a' });
  t.end();
});

t.test(
  'a follower that acknowledges another entry is shown what the leader had there, also when that is cut away',
  (t) => {
    const solo = new Solo({ terms: [1, 2, 2, 2], commit: 4 }).lead('c');
    solo.ack('c', 5);
    solo.raft.step({ type: 'checkpointed', index: 5 as LogIndex, cutIndex: 5 as LogIndex });
    solo.sent('appendRequest');
    solo.receive('b', solo.raft.term, 'appendResponse', { rejected: false, index: 3, hintIndex: 3, hintTerm: 1 });
    t.hasStrict(solo.sent('appendRequest'), [{ to: 'b', prevIndex: 3, prevTerm: 2, entries: EMPTY }]);
    t.strictSame(solo.last?.sendSnapshots, []);
    t.end();
  },
);

t.test('who has the proof takes no snapshot, which would replace it', (t) => {
  const solo = holder();
  solo.append('b', 2, [3, 2], []);
  const piece = { streamId: 1, sequence: 0, last: true, data: new Uint8Array(1) };
  solo.receive('b', 2, 'snapshotChunk', { index: 9, indexTerm: 2, ...piece });
  t.strictSame(solo.last?.snapshotChunks ?? [], []);
  t.end();
});

t.test('a member that takes no part resends nothing, and one without storage expects none', (t) => {
  for (const volatile of [false, true]) {
    const solo = new Solo({ options: { volatile } }).lead('b');
    solo.ack('b', 1);
    solo.receive('c', solo.raft.term + 1, 'heartbeat', { commit: 0, readRound: 1 });
    if (!volatile) solo.receive('c', solo.raft.term, 'heartbeat', { commit: 9, readRound: 2 });
    t.equal(solo.raft.logLost, !volatile);
    solo.raft.step({ type: 'reachable', peer: 'b' as never });
    solo.drain();
    solo.persist();
    t.strictSame(solo.sent('voteResponse'), []);
  }
  t.end();
});

t.test('a reminder does not count while a snapshot is taking the place of the log', (t) => {
  const solo = new Solo({ terms: [1] });
  const piece = { streamId: 1, sequence: 0, last: true, data: new Uint8Array(1) };
  solo.receive('b', 1, 'snapshotChunk', { index: 9, indexTerm: 1, ...piece });
  solo.receive('c', 0, 'voteResponse', { preVote: true, granted: false, acknowledged: 9 as LogIndex });
  t.equal(solo.raft.logLost, false);
  t.end();
});

t.test('a follower knows how far the group is by what leaders say, whether or not it has it', (t) => {
  const solo = new Solo({ terms: [1] });
  t.equal(solo.raft.groupCommitIndex, null);
  solo.append('b', 1, [7, 1], [], 7);
  t.equal(solo.raft.groupCommitIndex, 7);
  const piece = { streamId: 1, sequence: 0, last: false, data: new Uint8Array(1) };
  solo.receive('b', 1, 'snapshotChunk', { index: 9, indexTerm: 1, ...piece });
  t.equal(solo.raft.groupCommitIndex, 9);
  t.end();
});

t.test('a member that has committed an entry of a leader since its start ignores the reminder of a minority', (t) => {
  const solo = new Solo().lead('b');
  solo.ack('b', 1);
  solo.receive('b', solo.raft.term + 1, 'heartbeat', { commit: 0, readRound: 1 });
  solo.receive('c', 0, 'voteResponse', { preVote: true, granted: false, acknowledged: 9 as LogIndex });
  t.strictSame([solo.raft.role, solo.raft.logLost], ['follower', false]);
  t.end();
});
