import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import type { MemberView } from '../../../../src/engines/leaderless/events.js';
import { copyDisk } from './disk.js';
import { Network, type NetworkOptions } from './network.js';

/** Twenty gossip rounds of the test network. */
const SETTLE_TICKS = 200;
const [B, C] = ['b', 'c'] as [ReplicaId, ReplicaId];

function quiescent(net: Network): string[] {
  return [...net.members.values()].filter(({ alive, engine }) => alive && engine.quiescent).map(({ id }) => id);
}

/** A group of three that holds `k=1` and is quiescent. */
function quiescentGroup(options: Partial<NetworkOptions> = {}): Network {
  const net = new Network(['a', 'b', 'c'], 1, { engine: 'lww', quiesces: true, ...options });
  net.run(5);
  net.write('a', 'k=1');
  net.run(SETTLE_TICKS);
  if (quiescent(net).length < 3) throw new Error('the group is not quiescent');
  return net;
}

function valuesOf(net: Network, key: string): (string | undefined)[] {
  return [...net.members.values()].map(({ machine }) => machine.live.get(key));
}

function viewOf(net: Network, id: string, peer: ReplicaId): MemberView | undefined {
  const { members } = net.engine(id).status();
  return members.find((member) => member.id === peer);
}

for (const engine of ['lww', 'causal'] as const) {
  t.test(`rule G11: a quiescent ${engine} group sends nothing and suspects no peer`, (t) => {
    const net = quiescentGroup({ engine });
    const sent = net.log.length;
    net.run(SETTLE_TICKS);
    net.step('a', { type: 'idleTicks', ticks: 1_000_000 });
    t.equal(net.log.length, sent);
    t.matchStrict(viewOf(net, 'a', B), { alive: true, phi: 0, lastHeardMs: 0, lag: 0 });
    net.write('a', 'k=2');
    net.settle();
    t.strictSame(valuesOf(net, 'k'), ['2', '2', '2'], 'the next write is pushed without a tick');
    t.end();
  });
}

t.test('a write whose pushes and digests are all lost keeps its origin gossiping', (t) => {
  const net = quiescentGroup();
  net.isolate('a');
  net.write('a', 'k=2');
  net.run(SETTLE_TICKS);
  t.strictSame(quiescent(net), ['b', 'c']);
  net.heal();
  net.run(3 * SETTLE_TICKS);
  t.strictSame(valuesOf(net, 'k'), ['2', '2', '2']);
  t.strictSame(quiescent(net), ['a', 'b', 'c']);
  t.end();
});

t.test('a quiescent member that missed a push gets it from a third member when the origin is gone', (t) => {
  const net = quiescentGroup();
  net.isolate('c');
  net.write('a', 'k=2');
  net.settle();
  net.crash('a');
  net.heal();
  net.run(SETTLE_TICKS);
  t.equal(net.member('c').machine.live.get('k'), '2');
  t.end();
});

t.test('tombstones are collected before the group quiesces, whichever digest is lost (rule G6)', (t) => {
  for (let lost = 0; lost < 40; lost++) {
    const net = quiescentGroup();
    let digests = 0;
    net.lost = ({ type }) => type === 'gossipDigest' && digests++ === lost;
    net.write('b', 'k');
    net.run(SETTLE_TICKS);
    const tombstones = [...net.members.values()].map(({ machine }) => machine.tombstones);
    t.strictSame([tombstones, quiescent(net).length], [[0, 0, 0], 3], `digest ${lost}`);
  }
  t.end();
});

t.test('a wiped and a rolled back member catch up from a quiescent group (rule G1)', (t) => {
  const net = quiescentGroup();
  const older = copyDisk(net.member('a').disk);
  net.write('a', 'k=2');
  net.run(SETTLE_TICKS);
  net.crash('a');
  net.run(SETTLE_TICKS);
  net.restart('a', older);
  net.run(SETTLE_TICKS);
  t.equal(net.member('a').renewals.length, 1);
  net.crash('c');
  net.wipe('c');
  net.run(SETTLE_TICKS);
  t.strictSame(valuesOf(net, 'k'), ['2', '2', '2']);
  t.strictSame(quiescent(net), ['a', 'b', 'c']);
  t.equal(net.engine('b').retired.length, 2, 'both abandoned origins are retired first');
  t.end();
});

t.test('a group quiesces without a disconnected member, whose silence keeps counting', (t) => {
  const net = quiescentGroup();
  net.isolate('c');
  for (const id of ['a', 'b']) net.step(id, { type: 'peerDown', peer: C });
  net.write('a', 'k');
  net.run(SETTLE_TICKS);
  t.strictSame(quiescent(net), ['a', 'b', 'c']);
  net.step('a', { type: 'idleTicks', ticks: 800 });
  t.matchStrict(viewOf(net, 'a', C), { alive: false, lag: 1, lastHeardMs: 10_000 });
  t.equal(net.member('a').machine.tombstones, 1);
  net.heal();
  net.step('a', { type: 'peerUp', peer: C });
  net.step('b', { type: 'peerUp', peer: C });
  net.run(SETTLE_TICKS);
  t.strictSame(valuesOf(net, 'k'), [undefined, undefined, undefined]);
  t.equal(net.member('a').machine.tombstones, 0);
  t.end();
});

t.test('a silent link wakes the member, and suspicion counts from the start of the silence (rule G8)', (t) => {
  const net = quiescentGroup();
  net.isolate('c');
  net.step('a', { type: 'silent', peer: C, ticks: 150 });
  net.run(40);
  t.matchStrict(viewOf(net, 'a', C), { alive: false, lastHeardMs: 1900 });
  t.notOk(net.engine('a').quiescent);
  net.heal();
  net.run(3 * SETTLE_TICKS);
  t.matchStrict(viewOf(net, 'a', C), { alive: true });
  t.ok(net.engine('a').quiescent);
  t.end();
});

t.test('members whose range hashes differ keep gossiping until they are repaired (rule G7)', (t) => {
  const net = quiescentGroup();
  const { machine } = net.member('c');
  const { origin, stable } = net.engine('c');
  machine.items.set('rot', { value: '?', origin, seq: 1, ts: { counter: stable + 1, origin } });
  net.step('a', { type: 'askAll' });
  net.run(SETTLE_TICKS);
  t.strictSame(quiescent(net), []);
  t.ok(net.member('a').mismatches > 0);
  machine.items.delete('rot');
  net.run(SETTLE_TICKS);
  t.strictSame(quiescent(net), ['a', 'b', 'c']);
  t.end();
});
