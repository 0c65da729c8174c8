import t from 'tap';
import type { OriginId, ReplicaId } from '../../../../src/base/brand.js';
import type { Requirement } from '../../../../src/engines/leaderless/events.js';
import { copyDisk, emptyDisk } from './disk.js';
import { originAt, Network } from './network.js';

const A = originAt('a', 1);
const B = originAt('b', 2);

function at(count: number, ...members: string[]): Requirement {
  return [{ members: members as ReplicaId[], count }];
}

function result(net: Network, id: string, request: number): string | undefined {
  return net.member(id).waitOutcomes.get(request)?.result;
}

t.test('rule D4: a session waits for what it has seen, which is fetched at once', (t) => {
  const net = new Network(['a', 'b', 'c'], 1, { engine: 'causal' });
  net.run(5);
  net.lost = ({ to, type }) => to === 'c' && type === 'gossipDelta';
  net.write('a', 'k=1');
  net.settle();
  const seen = [{ origin: A, seq: 1 }];
  const request = net.awaitDots('c', seen);
  t.equal(result(net, 'c', request), undefined);
  net.heal();
  net.settle();
  t.equal(result(net, 'c', request), 'covered');
  t.strictSame(net.member('c').waitOutcomes.get(request)?.missing, []);
  t.equal(result(net, 'c', net.awaitDots('c', seen)), 'covered', 'at once, when it is here');
  t.end();
});

t.test('a session is served by another member when the origin is gone', (t) => {
  const net = new Network(['a', 'b', 'c'], 2, { engine: 'lww' });
  net.run(5);
  net.lost = ({ to, type }) => to === 'c' && type === 'gossipDelta';
  net.write('a', 'k=1');
  net.settle();
  net.crash('a');
  net.heal();
  const request = net.awaitDots('c', [{ origin: A, seq: 1 }]);
  net.settle();
  t.equal(result(net, 'c', request), 'covered', 'b has it, and was asked at once');
  t.end();
});

t.test('rule D4: only writes that no member can ever send are lost', (t) => {
  const net = new Network(['a', 'b', 'c'], 3, { engine: 'causal' });
  net.write('a', 'k=1');
  net.run(5);
  const beyond = net.awaitDots('b', [{ origin: A, seq: 2 }]);
  t.equal(result(net, 'b', beyond), undefined, 'not before its origin was asked');
  net.settle();
  t.equal(result(net, 'b', beyond), 'lost', 'it has never written that');
  t.strictSame(net.member('b').waitOutcomes.get(beyond)?.missing, [{ origin: A, seq: 2 }]);
  t.equal(result(net, 'a', net.awaitDots('a', [{ origin: A, seq: 9 }])), 'lost', 'nor have we, who would know');
  const foreign = net.awaitDots('b', [{ origin: 'z~1' as OriginId, seq: 1 }]);
  net.settle();
  t.equal(result(net, 'b', foreign), 'lost', 'no member has ever seen it');
  net.crash('a');
  const unreachable = net.awaitDots('b', [{ origin: A, seq: 2 }]);
  const unknown = net.awaitDots('b', [{ origin: 'z~1' as OriginId, seq: 1 }]);
  net.run(60);
  t.equal(result(net, 'b', unreachable), undefined, 'its origin may still bring it');
  t.equal(result(net, 'b', unknown), undefined, 'a member that is away may have it');
  net.restart('a', emptyDisk(9));
  net.run(60);
  t.equal(result(net, 'b', unreachable), 'lost', 'the data directory is gone, and all the others have less');
  t.equal(result(net, 'b', unknown), 'lost');
  t.end();
});

t.test('rule D4: an owner that was rolled back cannot report for a member that is away', (t) => {
  const net = new Network(['a', 'b', 'c'], 9, { engine: 'causal', startGraceTicks: 10 });
  net.write('a', 'k=1');
  net.run(20);
  const copy = copyDisk(net.member('a').disk);
  net.lost = ({ to }) => to === 'b';
  net.write('a', 'k=2');
  net.run(20);
  t.equal(net.engine('c').vector.get(A), 2);
  net.crash('c');
  net.crash('a');
  net.heal();
  net.restart('a', copy); // It has one batch, and c cannot report the other one.
  net.run(60);
  t.ok(net.engine('a').writable);
  const request = net.awaitDots('b', [{ origin: A, seq: 2 }]);
  net.run(60);
  t.equal(result(net, 'b', request), undefined, 'c has it');
  net.restart('c');
  net.run(60);
  t.equal(result(net, 'b', request), 'covered');
  t.end();
});

t.test(
  'rule D4: the report of an owner that was rolled back does not count before every member has reported to it',
  (t) => {
    const net = new Network(['a', 'b', 'c'], 12, { engine: 'causal', startGraceTicks: 10 });
    net.write('a', 'k=1');
    net.run(20);
    const copy = copyDisk(net.member('a').disk);
    net.lost = ({ to }) => to === 'b';
    net.write('a', 'k=2');
    net.run(20);
    net.crash('a');
    net.lost = ({ from, to }) => from === 'c' || to === 'c';
    net.restart('a', copy);
    net.run(60);
    t.ok(net.engine('a').writable, 'it goes on without c');
    const request = net.awaitDots('a', [{ origin: A, seq: 2 }]);
    net.run(20);
    t.equal(result(net, 'a', request), undefined, 'c has it');
    net.heal();
    net.run(60);
    t.equal(result(net, 'a', request), 'covered');
    t.end();
  },
);

t.test("rule D4: batches of an owner's previous writerId may still arrive", (t) => {
  const net = new Network(['a', 'b', 'c'], 13, { engine: 'lww', startGraceTicks: 10 });
  net.write('a', 'k=1');
  net.run(20);
  const copy = copyDisk(net.member('a').disk);
  net.write('a', 'k=2');
  net.persist('a');
  const late = net.wire.filter(({ to, type }) => to === 'c' && type === 'gossipDelta');
  t.equal(late.length, 1);
  net.crash('a');
  net.lost = ({ from, to }) => (from === 'a' && to === 'c') || (from === 'c' && to === 'a');
  net.restart('a', copy);
  net.run(60);
  t.ok(net.engine('a').writable, 'it goes on without c');
  const request = net.awaitDots('b', [{ origin: A, seq: 2 }]);
  net.run(60);
  t.equal(result(net, 'b', request), undefined, 'c has reported nothing, and is about to receive it');
  for (const message of late) net.deliver(message);
  net.run(20);
  t.equal(result(net, 'b', request), 'covered');
  net.heal();
  net.run(60);
  t.not(net.engine('a').origin, A);
  t.end();
});

t.test('rule D4: a write that no member has is lost once every member has reported to its rolled back owner', (t) => {
  const net = new Network(['a', 'b', 'c'], 14, { engine: 'causal', startGraceTicks: 10 });
  net.write('a', 'k=1');
  net.run(20);
  const copy = copyDisk(net.member('a').disk);
  net.write('a', 'k=2');
  net.persist('a');
  net.crash('a');
  net.lost = ({ from, to }) => (from === 'a' && to === 'c') || (from === 'c' && to === 'a');
  net.restart('a', copy);
  net.run(60);
  const seen = [{ origin: A, seq: 2 }];
  const requests = [net.awaitDots('a', seen), net.awaitDots('b', seen)] as const;
  net.run(60);
  t.equal(result(net, 'a', requests[0]), undefined);
  t.equal(result(net, 'b', requests[1]), undefined);
  net.heal();
  net.run(40);
  t.equal(net.engine('a').origin, A, 'no member has more of it');
  t.equal(result(net, 'a', requests[0]), 'lost');
  t.equal(result(net, 'b', requests[1]), 'lost');
  t.end();
});

t.test('rule D4: nothing is lost while a member has it in memory', (t) => {
  const net = new Network(['a', 'b', 'c'], 10, { engine: 'lww' });
  net.run(20);
  net.lost = ({ to, type }) => to === 'c' && type === 'gossipDelta';
  net.write('a', 'k=1');
  net.persist('a');
  net.deliverAll();
  const request = net.awaitDots('c', [{ origin: A, seq: 1 }]);
  net.crash('a');
  net.wipe('a');
  for (let tick = 0; tick < 60; tick++) {
    for (const id of ['a', 'b', 'c']) net.tick(id);
    net.deliverAll();
    for (const id of ['a', 'c']) net.persist(id);
  }
  t.equal(net.engine('b').vector.get(A), undefined, 'its disk takes long');
  t.not(net.engine('a').origin, A);
  t.equal(result(net, 'c', request), undefined, 'b is about to have it');
  net.heal();
  net.run(40);
  t.equal(result(net, 'c', request), 'covered');
  t.end();
});

t.test('rule D4: nothing is lost by the report of a member that may still receive it', (t) => {
  const net = new Network(['a', 'b', 'c'], 11, { engine: 'lww' });
  net.run(20);
  net.lost = ({ type }) => type === 'gossipDelta';
  net.write('a', 'k=1');
  net.persist('a');
  const request = net.awaitDots('c', [{ origin: A, seq: 1 }]);
  for (let round = 0; round < 5; round++) net.deliverAll(); // b reports that it has nothing.
  net.lost = ({ from, to, type }) => to === 'c' && (from === 'b' || type === 'gossipDelta');
  net.run(40);
  t.equal(net.engine('b').vector.get(A), 1);
  net.crash('a');
  net.lost = ({ from, to, type }) => type === 'gossipDelta' || (from === 'b' && to === 'c');
  net.wipe('a');
  net.run(40);
  t.ok(net.engine('a').writable);
  t.equal(result(net, 'c', request), undefined, 'b has got it since');
  net.heal();
  net.run(40);
  t.equal(result(net, 'c', request), 'covered');
  t.end();
});

t.test('a write that was just made elsewhere is not lost because of an older digest', (t) => {
  const net = new Network(['a', 'b'], 4, { engine: 'lww' });
  net.run(5);
  net.lost = ({ type }) => type === 'gossipDelta';
  net.step('a', { type: 'dropped', peer: 'b' as ReplicaId });
  for (let tick = 0; tick < 12; tick++) net.tick('a');
  const stale = net.wire; // a reports that it has written nothing.
  t.ok(stale.some(({ type }) => type === 'gossipDigest'));
  net.wire = [];
  net.write('a', 'k=1');
  net.persist('a');
  const request = net.awaitDots('b', [{ origin: A, seq: 1 }]);
  for (const message of stale) net.deliver(message);
  t.equal(result(net, 'b', request), undefined);
  net.heal();
  net.run(40);
  t.equal(result(net, 'b', request), 'covered');
  t.end();
});

t.test('rule G9 levels: a write counts a member when it is durable there', (t) => {
  const net = new Network(['a', 'b', 'c'], 5, { engine: 'lww' });
  net.run(5);
  net.write('a', 'k=1');
  const dot = [{ origin: A, seq: 1 }];
  const quorum = net.awaitDots('a', dot, at(2, 'a', 'b', 'c'));
  const all = net.awaitDots('a', dot, at(3, 'a', 'b', 'c'));
  net.persist('a');
  net.deliverAll();
  net.deliverAll();
  t.equal(result(net, 'a', quorum), undefined, 'received is not durable');
  net.persist('b');
  net.deliverAll();
  t.equal(result(net, 'a', quorum), 'covered');
  t.equal(result(net, 'a', all), undefined);
  net.persist('c');
  net.deliverAll();
  t.equal(result(net, 'a', all), 'covered');
  t.end();
});

t.test('rule G9 read repair: whole ranges of the original writes are sent to those who were read', (t) => {
  const net = new Network(['a', 'b', 'c'], 6, { engine: 'lww' });
  net.run(5);
  net.lost = ({ to }) => to === 'c';
  for (let each = 1; each <= 5; each++) net.write('a', `k=${each}`);
  net.settle();
  net.crash('a');
  net.heal();
  const request = net.awaitDots('b', [{ origin: A, seq: 5 }], at(2, 'b', 'c'));
  net.settle();
  t.equal(result(net, 'b', request), 'covered');
  t.equal(net.member('c').machine.live.get('k'), '5');
  t.equal(net.engine('c').status().counters.gaps, 0);
  t.end();
});

t.test('requests that wait are bounded, and one that was released is never answered', (t) => {
  const net = new Network(['a', 'b'], 7, { engine: 'lww', limits: { ensures: 2 } });
  net.run(5);
  net.lost = ({ type }) => type === 'gossipDelta';
  net.write('b', 'k=1');
  net.settle();
  const dot = [{ origin: B, seq: 1 }];
  const [one, two, three] = [net.awaitDots('a', dot), net.awaitDots('a', dot), net.awaitDots('a', dot)];
  t.equal(result(net, 'a', three), 'busy');
  net.step('a', { type: 'release', id: one });
  net.heal();
  net.run(30);
  t.equal(result(net, 'a', two), 'covered');
  t.equal(result(net, 'a', one), undefined);
  t.end();
});

t.test('rule D4: an answer to a digest of a previous run does not count for later requests', (t) => {
  const net = new Network(['a', 'b', 'c'], 8, { engine: 'causal' });
  net.write('a', 'k=1');
  net.run(30);
  const digest = net.log.findLast(({ from, to, type }) => from === 'a' && to === 'c' && type === 'gossipDigest');
  t.equal(digest?.type, 'gossipDigest', 'a has sent c a digest');
  if (digest?.type !== 'gossipDigest') return;
  net.lost = ({ to }) => to === 'c';
  net.write('a', 'k=2');
  net.settle();
  const request = net.awaitDots('c', [{ origin: A, seq: 2 }]);
  // Each run numbers its rounds from a random number: those of the previous run may be higher.
  net.step('c', { type: 'message', message: { ...digest, round: digest.round + 1, answers: 2 ** 33 } });
  net.settle();
  t.equal(result(net, 'c', request), undefined, 'it may have been written since');
  net.heal();
  net.run(40);
  t.equal(result(net, 'c', request), 'covered');
  t.end();
});
