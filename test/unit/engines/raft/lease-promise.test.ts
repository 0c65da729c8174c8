import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { createPrng } from '../../../../src/base/prng.js';
import type { RaftOptions } from '../../../../src/engines/raft/events.js';
import { Solo } from './solo.js';

const LEADER = 'b' as ReplicaId;
const REQUEST = { lastIndex: 1, lastTerm: 1, transfer: false };

/** A follower with election timeouts of 10 to 20 ticks, which has just answered a round. */
function following(options: Partial<RaftOptions> = {}): Solo {
  const solo = new Solo({ terms: [1], options: { leaseReads: true, ...options } });
  solo.tick(10).receive(LEADER, 1, 'heartbeat', { commit: 0, readRound: 1 }).persist();
  return solo;
}

function grantsVote(solo: Solo, request: { readonly preVote: boolean; readonly transfer?: boolean }): boolean {
  const answers = solo.receive('c', 2, 'voteRequest', { ...REQUEST, ...request }).persist();
  return answers.some((answer) => answer.type === 'voteResponse' && answer.granted);
}

function loseLeader(solo: Solo): Solo {
  solo.raft.step({ type: 'unreachable', peer: LEADER });
  return solo;
}

t.test('rule L10: a follower promises only if its options allow leases, and only for a round', (t) => {
  const promises = (solo: Solo): boolean => solo.sent('heartbeatResponse').at(-1)?.promiseMs === 100;
  t.equal(promises(following()), true);
  t.equal(promises(following({ leaseReads: false })), false);
  t.equal(promises(following().receive(LEADER, 1, 'heartbeat', { commit: 0, readRound: 0 })), false);
  t.end();
});

t.test('rule L10: a leader has no lease without the promise of a quorum', (t) => {
  const solo = new Solo({ options: { leaseReads: true } }).lead('b').ack('b', 1);
  const round = (): number => solo.tick(2).sent('heartbeat').at(-1)?.readRound ?? -1;
  solo.receive('b', 1, 'heartbeatResponse', { readRound: round() });
  t.equal(solo.raft.leaseValid(), false);
  solo.receive('b', 1, 'heartbeatResponse', { readRound: round(), promiseMs: 100 });
  t.equal(solo.raft.leaseValid(), true);
  t.equal(solo.raft.leaseValid(8), true, 'a late timer does not end it');
  t.equal(solo.raft.leaseValid(9), false, 'rule L6: uncounted ticks count');
  t.end();
});

/** The ticks for which a leader with a minimum election timeout of 1 s holds its lease after these answers. */
function leaseTicksAfter(answers: Record<string, object>): number {
  const voters = ['a', 'b', 'c', 'd', 'e'];
  const solo = new Solo({ voters, options: { leaseReads: true, electionTicks: [100, 110] } });
  solo.tick(99).lead('b', 'c').ack('b', 1).ack('c', 1);
  const readRound = solo.tick(2).sent('heartbeat').at(-1)?.readRound ?? -1;
  for (const [peer, answer] of Object.entries(answers))
    solo.receive(peer, 1, 'heartbeatResponse', { readRound, ...answer });
  let ticks = 0;
  while (solo.raft.leaseValid(ticks)) ticks++;
  return ticks;
}

t.test('rule L10: a lease lasts nine tenths of the shortest promise in its quorum', (t) => {
  t.equal(leaseTicksAfter({ b: { promiseMs: 1000 }, c: { promiseMs: 1000 } }), 90);
  t.equal(leaseTicksAfter({ b: { promiseMs: 1000 }, c: { promiseMs: 300 } }), 27);
  t.equal(leaseTicksAfter({ b: { promiseMs: 5000 }, c: { promiseMs: 5000 } }), 90, "the leader's timeout caps it");
  t.equal(leaseTicksAfter({ b: { promiseMs: 1000 }, c: {} }), 0, 'one promise is no quorum');
  t.end();
});

t.test('rule E9: a restarted member keeps the promise of its previous run, whatever its options are now', (t) => {
  const solo = new Solo({ terms: [1], options: { leaseReads: false, earlierPromiseTicks: 50 } }).tick(49);
  t.equal(solo.raft.role, 'follower');
  t.equal(grantsVote(solo, { preVote: true }), false);
  t.equal(grantsVote(solo.tick(), { preVote: true }), true);
  t.end();
});

t.test('rule L10: a closed link ends no promise, and the vote is free when the promise ends', (t) => {
  const solo = loseLeader(following()).tick(10);
  t.equal(grantsVote(solo, { preVote: true }), false);
  t.equal(grantsVote(solo.tick(), { preVote: true }), true);
  t.end();
});

t.test('rule L10: a newer term ends no promise, and a transfer does', (t) => {
  const inNewerTerm = (): Solo => following().receive('c', 2, 'heartbeatResponse', { readRound: 0 });
  t.equal(grantsVote(inNewerTerm(), { preVote: false }), false);
  t.equal(grantsVote(inNewerTerm(), { preVote: false, transfer: true }), true);
  const asked = inNewerTerm();
  asked.raft.step({ type: 'stand' });
  t.equal(asked.raft.role, 'follower');
  t.end();
});

t.test('rule L10: ticks that may have passed before the promise do not shorten it', (t) => {
  const solo = loseLeader(following());
  solo.raft.step({ type: 'overdue', ticks: 1 });
  t.equal(grantsVote(solo.tick(11), { preVote: true }), false);
  solo.raft.step({ type: 'overdue', ticks: 1 });
  t.equal(grantsVote(solo.tick(), { preVote: true }), true, 'later ones count');
  t.end();
});

t.test('rule L10: after a closed link, followers campaign soon after their promises, and not all at once', (t) => {
  const waits = new Set<number>();
  for (let seed = 1; seed <= 60; seed++) {
    const solo = loseLeader(following({ prng: createPrng(seed) }));
    let ticks = 0;
    for (; solo.raft.role === 'follower'; ticks++) solo.tick();
    waits.add(ticks);
  }
  t.strictSame(waits, new Set([12, 13, 14, 15]));
  t.end();
});

t.test('a follower becomes quiescent only when its promise has ended', (t) => {
  const solo = following({ quiesces: true });
  const offer = (readRound: number): void => {
    solo.receive(LEADER, 1, 'heartbeat', { commit: 1, readRound, quiesce: true }).persist();
  };
  for (let round = 2; round < 13; round++) {
    offer(round);
    t.equal(solo.raft.quiescent, false);
    solo.tick().persist();
  }
  offer(13);
  t.equal(solo.raft.quiescent, true);
  t.equal(grantsVote(loseLeader(solo), { preVote: true }), true, 'so that its failover waits for no lease');
  t.end();
});
