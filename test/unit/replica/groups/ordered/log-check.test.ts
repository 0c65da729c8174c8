import t from 'tap';
import { groupId, logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import type { CompareRequest, CompareResponse } from '../../../../../src/engines/log/comparison.js';
import type { EngineMessage } from '../../../../../src/engines/messages.js';
import { LogCheck, type CheckedMessage } from '../../../../../src/replica/groups/ordered/log-check.js';
import type { LogStatus } from '../../../../../src/engines/engine.js';

interface Side {
  /** The id of term 2, which has the entries 1 to 3. */
  readonly id: number;
  readonly forcedTerm?: number;
}

function sideOf(name: string, role: LogStatus['role'], { forcedTerm = 0, id }: Side) {
  const seen = {
    sent: [] as (CompareRequest | CompareResponse)[],
    delivered: [] as EngineMessage[],
    confirmations: [] as (() => void)[],
    events: [] as string[],
    isUp: true,
  };
  const termStarts = [{ index: logIndex(1), term: term(2), id }];
  const log = { role, term: term(2), commitIndex: logIndex(3), lastIndex: logIndex(3), termStarts };
  const check = new LogCheck({
    group: groupId('default', 0),
    self: replicaId(name),
    logger: silentLogger,
    log: () => ({ ...log, termOf: () => term(2) }),
    forcedTerm: () => term(forcedTerm),
    compares: true,
    isUp: () => seen.isUp,
    send: (message) => seen.sent.push(message),
    deliver: (message) => seen.delivered.push(message),
    confirm: (onConfirmed) => seen.confirmations.push(onConfirmed),
    onReplaced: () => seen.events.push('replaced'),
    onFailed: ({ code }) => seen.events.push(code),
  });
  return Object.assign(seen, { check });
}

/** The member b, whose term 2 has the id 7, and its peer a. */
function meet(peer: Side, role: LogStatus['role'] = 'leader') {
  const [a, b] = [sideOf('a', role, peer), sideOf('b', 'follower', { id: 7 })];
  const exchange = (): void => {
    for (const request of b.sent.splice(0)) a.check.onRequest(request as CompareRequest);
    for (const response of a.sent.splice(0)) b.check.onResponse(response as CompareResponse);
  };
  return { a, b, exchange };
}

const ROUTE = { from: replicaId('a'), to: replicaId('b') };

function heartbeat(readRound: number, of = 2): CheckedMessage {
  return { type: 'heartbeat', ...ROUTE, term: term(of), commit: logIndex(0), readRound };
}

function promise(lastIndex: number): CheckedMessage {
  const known = { commit: logIndex(0), writeQuorum: 1, quorums: [], forcedTerm: term(0) };
  const tail = { lastIndex: logIndex(lastIndex), lastTerm: term(2), ...known };
  return { type: 'promiseResponse', ...ROUTE, term: term(3), ask: false, granted: true, tail };
}

t.test("a leader's messages wait for the comparison, which holds until its link closes", (t) => {
  const { b, exchange } = meet({ id: 7 });
  for (const round of [1, 2]) b.check.onMessage(heartbeat(round));
  t.strictSame([b.delivered, b.sent.length], [[], 2], 'each message repeats the request');
  exchange();
  t.strictSame(b.delivered, [heartbeat(1), heartbeat(2)]);
  t.strictSame([b.check.peer, b.check.term], ['a', 2]);
  b.check.onPeerDown(ROUTE.from);
  t.equal(b.check.peer, null);
  t.end();
});

t.test('a member stops only once a quorum has confirmed the leader that lacks its entries', (t) => {
  const { a, b, exchange } = meet({ id: 8 });
  b.check.onMessage(heartbeat(1));
  exchange();
  t.strictSame([b.delivered, b.events], [[], []]);
  for (const confirm of a.confirmations) confirm();
  exchange();
  t.strictSame([b.delivered, b.events], [[], ['history_lost']]);
  t.end();
});

t.test('a peer gets no further vote once its log has conflicted', (t) => {
  const { b, exchange } = meet({ id: 8 });
  const end = { lastIndex: logIndex(3), lastTerm: term(2) };
  const request = { type: 'voteRequest', ...ROUTE, term: term(3), ...end, preVote: true, transfer: false } as const;
  for (const message of [request, heartbeat(1), request]) {
    b.check.onMessage(message);
    exchange();
  }
  t.strictSame(b.delivered, [request]);
  t.end();
});

t.test('a forced epoch that uses a term again replaces the log', (t) => {
  const { a, b, exchange } = meet({ id: 8, forcedTerm: 2 });
  b.check.onMessage(heartbeat(1));
  exchange();
  t.strictSame([b.delivered, b.events, a.confirmations], [[heartbeat(1)], ['replaced'], []]);
  t.end();
});

t.test('a candidate adopts no log of another history', (t) => {
  for (const forcedTerm of [0, 2]) {
    const { a, b, exchange } = meet({ id: 8, forcedTerm }, 'follower');
    b.check.onMessage(promise(3));
    b.check.onMessage(promise(4));
    exchange();
    t.strictSame([b.delivered, b.events, a.confirmations], [[promise(3)], [], []]);
  }
  t.end();
});

t.test('an older term passes, and a disconnected peer waits', (t) => {
  const { b } = meet({ id: 8 });
  b.check.onMessage(heartbeat(1, 1));
  b.isUp = false;
  b.check.onMessage(heartbeat(2));
  t.strictSame([b.delivered, b.sent], [[heartbeat(1, 1)], []]);
  b.isUp = true;
  b.check.onMessage(heartbeat(3));
  t.strictSame([b.delivered.length, b.sent.map(({ type }) => type)], [1, ['compareRequest']]);
  t.end();
});
