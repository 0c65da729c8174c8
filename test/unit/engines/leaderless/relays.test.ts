import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import type { GossipDelta, LeaderlessMessage } from '../../../../src/engines/leaderless/messages.js';
import { preferredTo } from '../../../../src/engines/regions.js';
import { LIMITS, Network, type NetworkOptions } from './network.js';

const IDS = ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'];

function started(seed: number, options: Partial<NetworkOptions> = {}): Network {
  const net = new Network(IDS, seed, { engine: 'causal', regions: {}, ...options });
  net.run(20);
  net.log.length = 0;
  return net;
}

/** The sender and receiver of each batch, sorted. */
function ways(log: readonly LeaderlessMessage[]): string[] {
  const deltas = log.filter((message): message is GossipDelta => message.type === 'gossipDelta');
  return deltas.flatMap(({ batches, from, to }) => batches.map(() => `${from} ${to}`)).sort();
}

function distant(log: readonly LeaderlessMessage[]): string[] {
  return ways(log).filter((way) => way.charAt(0) !== way.charAt(3));
}

t.test('a batch crosses the distance to each region once, and all have it without a digest', (t) => {
  const net = started(1);
  net.write('a1', 'k=1');
  net.settle();
  t.ok(net.converged, 'without a tick');
  t.strictSame(ways(net.log), ['a1 a2', 'a1 b1', 'a1 c1', 'b1 b2', 'c1 c2']);
  t.notOk(net.log.some(({ type }) => type === 'gossipDigest'));
  t.equal(net.engine('a1').coverage([{ origin: net.engine('a1').origin, seq: 1 }]).length, 6, 'for levels');
  net.log.length = 0;
  net.write('a2', 'k=2');
  net.settle();
  t.strictSame(distant(net.log), ['a2 b2', 'a2 c2'], 'another origin has other relays');
  t.end();
});

t.test('it is acknowledged for a member when that has it on its disk, whoever passed it on', (t) => {
  const net = started(2);
  net.write('a1', 'k=1');
  const dot = { origin: net.engine('a1').origin, seq: 1 };
  net.persist('a1');
  net.deliverAll();
  t.notOk(
    net.wire.some(({ from }) => from === 'b1'),
    'b1 passes on nothing that its own disk may lose',
  );
  net.persist('b1');
  net.deliverAll();
  t.strictSame(net.engine('a1').coverage([dot]), ['a1', 'b1']);
  net.persist('b2');
  net.deliverAll();
  t.strictSame(net.engine('a1').coverage([dot]), ['a1', 'b1', 'b2']);
  t.end();
});

t.test('another member is the relay as soon as the first is down, or does not acknowledge', (t) => {
  const net = started(3);
  net.crash('b1');
  net.write('a1', 'k=1');
  net.settle();
  t.equal(net.member('b2').machine.live.get('k'), '1', 'at once');
  net.restart('b1');
  net.run(20);
  t.ok(net.converged);
  // Its links stay open.
  net.lost = ({ from }) => from === 'b1';
  net.write('a1', 'k=2');
  net.run(25);
  net.log.length = 0;
  net.write('a1', 'k=3');
  net.settle();
  t.ok(ways(net.log).includes('a1 b2'));
  t.equal(net.member('b2').machine.live.get('k'), '3');
  net.heal();
  net.run(60);
  t.ok(net.converged);
  t.end();
});

t.test('what a relay fails to pass on is repaired by the digests', (t) => {
  const net = started(4);
  net.lost = ({ from, to, type }) => from === 'b1' && to === 'b2' && type === 'gossipDelta';
  net.write('a1', 'k=1');
  net.settle();
  t.notOk(net.converged);
  t.ok(net.converge(30) <= 20, 'also while it goes on to fail');
  t.end();
});

t.test('a member that was away fetches from its own region what that has', (t) => {
  const net = started(5);
  net.crash('b1');
  for (let at = 0; at < 100; at++) {
    net.write('a1', `k${at}=1`);
    if (at % 10 === 0) net.settle();
  }
  net.run(10);
  net.log.length = 0;
  net.wipe('b1');
  net.run(30);
  t.ok(net.converged);
  t.ok(distant(net.log).length <= LIMITS.deltaBatches, 'but for one answer, to a request before it knew what b2 has');
  t.end();
});

t.test('members that cannot relay pass nothing on, and get everything directly', (t) => {
  const net = started(6, { regions: { old: ['b1', 'c2'] } });
  net.write('a1', 'k=1');
  net.settle();
  t.ok(net.converged);
  t.strictSame(distant(net.log), ['a1 b1', 'a1 b2', 'a1 c1', 'a1 c2']);
  t.end();
});

t.test('with one member in each region everything is as without regions', (t) => {
  const run = (regions: NetworkOptions['regions']): string => {
    const net = new Network(['a', 'b', 'c'], 7, { engine: 'lww', ...(regions && { regions }) });
    for (let at = 0; at < 60; at++) {
      net.write((['a', 'b', 'c'] as const)[at % 3] as string, `k${at % 4}=${at}`);
      if (at === 20) net.crash('b');
      if (at === 40) net.restart('b');
      net.lost = () => at % 7 === 0;
      net.run(3);
    }
    return JSON.stringify(net.log, (_key, value: unknown) => (value instanceof Uint8Array ? [...value] : value));
  };
  t.equal(run({}), run(undefined));
  t.end();
});

t.test('senders prefer different relays', (t) => {
  const regions = { of: (id: string) => id.charAt(0), relays: () => true };
  const members = ['b3', 'a1', 'a2', 'a3', 'b1', 'b2'] as ReplicaId[];
  const first = (sender: string): string | undefined =>
    members.find((id) => id.startsWith('b') && preferredTo(regions, members, sender as ReplicaId, id).length === 0);
  t.strictSame(['a1', 'a2', 'a3'].map(first), ['b1', 'b2', 'b3']);
  t.strictSame(preferredTo(regions, members, 'a2' as ReplicaId, 'b1' as ReplicaId), ['b2', 'b3']);
  t.strictSame(
    preferredTo(regions, members, 'a2' as ReplicaId, 'a1' as ReplicaId),
    [],
    'in its own region it needs none',
  );
  t.end();
});
