import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import type { RaftEvent } from '../../../../src/engines/raft/events.js';
import { leading } from './leading.js';
import { Network } from './network.js';
import { add, Solo, type SoloOptions } from './solo.js';

/** Election timeouts of 10 to 20 ticks, a heartbeat every 2. */
const QUIESCES: SoloOptions = { options: { quiesces: true, leaseReads: true } };
const B = 'b' as ReplicaId;

/** The newest round of heartbeats; whether it offers quiescence. */
function round(solo: Solo): { readonly number: number; readonly offers: boolean } {
  const last = solo.sent('heartbeat').at(-1);
  return { number: last?.readRound ?? 0, offers: last?.quiesce === true };
}

function answer(solo: Solo, from: string, readRound: number, quiesce: boolean): void {
  solo.receive(from, solo.raft.term, 'heartbeatResponse', { readRound, quiesce, ...(!quiesce && { promiseMs: 100 }) });
}

/** `a` leads, has everything on its disk, and offers quiescence: the round that does so. */
function offering(options: SoloOptions = QUIESCES): { readonly solo: Solo; readonly number: number } {
  const solo = leading(options);
  for (let tick = 0; tick < 60; tick++) {
    solo.persist();
    solo.tick();
    const { number, offers } = round(solo);
    solo.now = [];
    if (offers) return { solo, number };
    for (const peer of ['b', 'c']) if (number > 0) answer(solo, peer, number, false);
  }
  throw new Error('it never offers quiescence');
}

function quiescentLeader(): Solo {
  const { solo, number } = offering();
  answer(solo, 'b', number, true);
  answer(solo, 'c', number, true);
  return solo;
}

function heartbeat(solo: Solo, readRound: number, quiesce: boolean, commit: number = solo.raft.lastIndex): void {
  solo.receive('b', solo.raft.term, 'heartbeat', { commit, readRound, quiesce });
}

function agreements(solo: Solo): readonly boolean[] {
  return solo.sent('heartbeatResponse').map(({ quiesce }) => quiesce === true);
}

/** `a` follows `b`, which has sent one entry and then offered quiescence. */
function quiescentFollower(): Solo {
  const solo = new Solo(QUIESCES).append('b', 1, [0, 0], [1], 1);
  solo.persist();
  for (let number = 1; number < 9 && !solo.raft.quiescent; number++) {
    heartbeat(solo, number, true);
    solo.tick(2);
    solo.persist();
  }
  solo.sent('heartbeatResponse');
  return solo;
}

t.test('a leader is quiescent when all members have agreed', (t) => {
  const { solo, number } = offering();
  answer(solo, 'b', number, true);
  t.equal(solo.raft.quiescent, false);
  answer(solo, 'c', number, true);
  t.equal(solo.raft.quiescent, true);
  solo.tick(100);
  t.strictSame(solo.now, [], 'it sends nothing, and stays in office without answers');
  t.equal(solo.raft.role, 'leader');
  t.end();
});

t.test('one that does not agree keeps it awake', (t) => {
  const { solo, number } = offering();
  answer(solo, 'b', number, true);
  answer(solo, 'c', number, false);
  t.equal(solo.raft.quiescent, false);
  t.end();
});

t.test('nothing is offered without the option', (t) => {
  t.throws(() => offering({}));
  t.end();
});

t.test('an agreement to what was before the last event is void', (t) => {
  const { solo, number } = offering();
  solo.raft.step({ type: 'propose', id: 1, payload: new Uint8Array(1) });
  solo.drain();
  solo.persist();
  for (const peer of ['b', 'c']) solo.ack(peer, solo.raft.lastIndex);
  solo.persist();
  for (const peer of ['b', 'c']) answer(solo, peer, number, true);
  t.equal(solo.raft.quiescent, false);
  t.end();
});

t.test('nothing is offered while a member lacks something', (t) => {
  const solo = leading(QUIESCES);
  solo.change(add('d'));
  for (const peer of ['b', 'c']) solo.ack(peer, solo.raft.lastIndex);
  for (let tick = 0; tick < 60; tick++) {
    solo.persist();
    solo.tick();
    const { number, offers } = round(solo);
    t.equal(offers, false);
    for (const peer of ['b', 'c']) if (number > 0) answer(solo, peer, number, false);
  }
  t.end();
});

t.test('rule L4: a quiescent leader has no lease, nor when it is woken, until a round is confirmed', (t) => {
  const { solo, number } = offering();
  answer(solo, 'b', number, true);
  t.equal(solo.raft.leaseValid(), true);
  answer(solo, 'c', number, true);
  t.equal(solo.raft.leaseValid(), false);
  solo.raft.step({ type: 'readIndex', id: 1, lease: true });
  solo.drain();
  t.equal(solo.raft.quiescent, false);
  t.strictSame(solo.reads, []);
  const next = round(solo);
  t.equal(next.offers, false, 'which wakes the followers');
  answer(solo, 'b', next.number, false);
  t.matchStrict(solo.reads, [{ id: 1, refused: null }]);
  t.equal(solo.raft.leaseValid(), true);
  t.end();
});

const LEADER_WAKES: Readonly<Record<string, RaftEvent>> = {
  'a proposal': { type: 'propose', id: 1, payload: new Uint8Array(1) },
  'a read': { type: 'readIndex', id: 1, lease: false },
  'a change of membership': { type: 'changeMembership', id: 1, change: add('d') },
  'a transfer of leadership': { type: 'transfer', target: B },
  'a lost link': { type: 'unreachable', peer: B },
  'a silent link': { type: 'silent', peer: B, ticks: 8 },
  'a vote request': {
    type: 'message',
    message: {
      type: 'voteRequest',
      from: B,
      to: 'a' as ReplicaId,
      term: 2 as never,
      preVote: true,
      lastIndex: 1 as never,
      lastTerm: 1 as never,
      transfer: false,
    },
  },
};

for (const [what, event] of Object.entries(LEADER_WAKES)) {
  t.test(`a leader is woken by ${what}, and wakes the others`, (t) => {
    const solo = quiescentLeader();
    t.equal(solo.raft.quiescent, true);
    solo.raft.step(event);
    solo.drain();
    t.equal(solo.raft.quiescent, false);
    solo.tick();
    t.matchStrict(round(solo), { offers: false });
    t.end();
  });
}

t.test('a leader is woken by a follower that asks for a heartbeat, not by late agreements', (t) => {
  const solo = quiescentLeader();
  answer(solo, 'b', 1, true);
  t.equal(solo.raft.quiescent, true);
  answer(solo, 'b', 0, false);
  t.equal(solo.raft.quiescent, false);
  solo.tick();
  t.matchStrict(round(solo), { offers: false });
  t.end();
});

t.test('a follower agrees when it has everything, on its disk too', (t) => {
  const solo = new Solo(QUIESCES).append('b', 1, [0, 0], [1], 0);
  heartbeat(solo, 1, true, 0);
  solo.persist();
  t.strictSame(agreements(solo), [false]);
  heartbeat(solo, 2, true, 1);
  t.strictSame(agreements(solo), [false], 'the commit index is not on its disk');
  solo.tick(2);
  solo.persist();
  heartbeat(solo, 3, true, 1);
  t.strictSame(agreements(solo), [true]);
  solo.tick(100);
  t.equal(solo.raft.role, 'follower', 'it does not stand for election');
  t.equal(solo.raft.leader, 'b');
  t.end();
});

t.test('a follower is woken by a heartbeat without an offer', (t) => {
  const solo = quiescentFollower();
  heartbeat(solo, 20, false);
  t.equal(solo.raft.quiescent, false);
  t.strictSame(agreements(solo), [false]);
  solo.tick(21);
  t.equal(solo.raft.role, 'pre-candidate');
  t.end();
});

const FOLLOWER_WAKES: Readonly<Record<string, RaftEvent>> = {
  'a proposal': { type: 'propose', id: 1, payload: new Uint8Array(1) },
  'a read': { type: 'readIndex', id: 1, lease: false },
  'a lost link to the leader': { type: 'unreachable', peer: B },
  'a doubtful link to the leader': { type: 'silent', peer: B, ticks: 0 },
};

for (const [what, event] of Object.entries(FOLLOWER_WAKES)) {
  t.test(`a follower is woken by ${what}, asks for a heartbeat, and stands for election without one`, (t) => {
    const solo = quiescentFollower();
    t.equal(solo.raft.quiescent, true);
    solo.raft.step(event);
    solo.drain();
    t.equal(solo.raft.quiescent, false);
    t.hasStrict(solo.sent('heartbeatResponse'), [{ to: 'b', readRound: 0 }]);
    solo.tick(9);
    t.equal(solo.raft.role, 'follower', 'not before an election timeout');
    solo.tick(12);
    t.equal(solo.raft.role, 'pre-candidate');
    t.end();
  });
}

t.test('rule E12: the silence of the leader counts as time without heartbeats', (t) => {
  const solo = quiescentFollower();
  solo.raft.step({ type: 'silent', peer: 'c' as ReplicaId, ticks: 30 });
  t.equal(solo.raft.quiescent, true, 'that of others does not matter');
  solo.raft.step({ type: 'silent', peer: B, ticks: 20 });
  solo.tick();
  t.equal(solo.raft.role, 'pre-candidate');
  t.end();
});

t.test('a vote request of another member wakes a follower, which asks its leader first', (t) => {
  const solo = quiescentFollower();
  solo.receive('c', 2, 'voteRequest', { preVote: true, lastIndex: 1, lastTerm: 1, transfer: false });
  t.strictSame(solo.sent('voteResponse'), [], 'rule E4');
  t.hasStrict(solo.sent('heartbeatResponse'), [{ to: 'b', readRound: 0 }]);
  t.end();
});

/** Three idle members, quiescent. */
function idleGroup(): Network {
  const network = new Network(['a', 'b', 'c'], 5, { quiesces: true });
  network.elect('a');
  network.run(60);
  return network;
}

t.test('an idle group sends nothing, and commits at once when it has to', (t) => {
  const network = idleGroup();
  t.ok([...network.members.values()].every(({ raft }) => raft.quiescent));
  network.recording = true;
  network.run(100);
  t.strictSame(network.log, []);
  network.propose('b');
  network.settle();
  t.equal(network.member('a').applied, 2);
  network.run(60);
  t.ok([...network.members.values()].every(({ raft }) => raft.quiescent));
  t.equal(network.raft('a').role, 'leader');
  t.end();
});

t.test('a quiescent group elects another leader when its own is gone', (t) => {
  const network = idleGroup();
  network.crash('a');
  network.run(60);
  t.not(network.leader, undefined);
  network.propose('b');
  network.run(5);
  t.equal(network.member('c').applied, 3, 'an empty entry, and what was proposed');
  t.end();
});

t.test('a restarted member that has everything, and gets no append, learns that from an offer', (t) => {
  const solo = new Solo({ ...QUIESCES, terms: [1], term: 1, commit: 1 });
  heartbeat(solo, 1, false);
  t.equal(solo.raft.groupCommitIndex, null, 'the leader may have more');
  heartbeat(solo, 2, true);
  t.equal(solo.raft.groupCommitIndex, 1);
  t.end();
});

t.test('terms that became quiescent are not short, although few ticks counted in them: timeouts do not grow', (t) => {
  const solo = quiescentFollower();
  for (let term = solo.raft.term + 1; term < 10; term++) {
    solo.receive('b', term, 'heartbeat', { commit: solo.raft.lastIndex, readRound: 0, quiesce: false });
    solo.persist();
    heartbeat(solo, 2, true);
    t.equal(solo.raft.quiescent, true);
  }
  solo.raft.step({ type: 'silent', peer: B, ticks: 20 });
  solo.tick();
  t.equal(solo.raft.role, 'pre-candidate');
  t.end();
});
