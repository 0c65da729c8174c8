import t from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { Network } from './network.js';
import { arrayWith } from '../../../fixtures/patterns.js';

/** `a` leads. In this tick `b` and `c` got an entry and a round of heartbeats, and `b` answered both first. */
function busy(thrifty = true): Network {
  const network = new Network(['a', 'b', 'c'], 1, { thrifty, heartbeatTicks: 5 });
  network.elect('a');
  network.run(1);
  network.propose('a');
  network.settle();
  network.read('a');
  network.settle();
  return network;
}

function receivers({ wire }: Network): readonly string[] {
  return wire.map(({ to }) => to);
}

t.test('a follower outside of the quorum gets the entries of a burst in one append', (t) => {
  const network = busy();
  const before = network.raft('a').commitIndex;
  for (let count = 0; count < 3; count++) {
    network.propose('a');
    t.strictSame(receivers(network), ['b']);
    network.settle();
  }
  t.equal(network.raft('a').commitIndex, before + 3);
  network.tick('a');
  network.tick('a');
  t.hasStrict(network.wire, [{ type: 'appendRequest', to: 'c', entries: arrayWith({ length: 3 }) }]);
  t.end();
});

t.test('the first entry after a pause goes to all', (t) => {
  const network = busy();
  network.run(2);
  network.propose('a');
  t.strictSame(receivers(network), ['b', 'c']);
  t.end();
});

/** Makes one request in each of 20 ticks, and returns the types of the messages that `c` has to answer. */
function stream(network: Network, request: 'propose' | 'read', atTick = (): void => undefined): readonly string[] {
  const types: string[] = [];
  for (let step = 0; step < 40; step++) {
    if (step % 2 > 0) network[request]('a');
    else {
      network.tick('a');
      atTick();
    }
    types.push(
      ...network.wire.filter((message) => message.to === 'c' && !('isNotice' in message)).map(({ type }) => type),
    );
    network.settle();
  }
  return types;
}

t.test('a stream of requests costs a spare follower one message per heartbeat interval', (t) => {
  t.strictSame(stream(busy(), 'propose'), Array(4).fill('appendRequest'));
  t.strictSame(stream(busy(), 'read'), Array(4).fill('heartbeat'));
  t.end();
});

t.test('two ticks after a stream, all followers know the last commit', (t) => {
  const network = busy();
  stream(network, 'propose');
  network.run(2);
  for (const id of ['b', 'c']) t.equal(network.raft(id).commitIndex, network.raft('a').lastIndex, id);
  t.end();
});

t.test('a spare follower with watchers gets an append at every tick', (t) => {
  const network = busy();
  let ticks = 0;
  const ask = (): void => {
    if (ticks++ % 5 === 0) network.step('a', { type: 'expedite', peer: 'c' as ReplicaId });
  };
  t.equal(stream(network, 'propose', ask).length, 20);
  t.end();
});

t.test('a spare follower may take over the leadership during a stream, unless it has stalled', (t) => {
  const network = busy();
  const keepsUp = (): boolean => network.raft('a').keepsUp('c' as ReplicaId);
  stream(network, 'propose');
  const seen = new Set<boolean>();
  stream(network, 'propose', () => void seen.add(keepsUp()));
  t.strictSame([...seen], [true]);
  network.isolate('c');
  stream(network, 'propose');
  t.equal(keepsUp(), false);
  t.end();
});

t.test('at most 128 entries stay deferred after a tick', (t) => {
  const network = busy();
  for (let count = 0; count < 200; count++) {
    network.propose('a');
    network.settle();
  }
  network.run(1);
  t.ok(network.raft('a').lastIndex - network.raft('c').lastIndex <= 128);
  t.end();
});

t.test('a spare follower gets its deferred entries before they are compacted', (t) => {
  for (const hasDeferralEnded of [false, true]) {
    const network = busy();
    network.propose('a');
    network.settle();
    const { lastIndex } = network.raft('a');
    t.equal(network.raft('c').lastIndex, lastIndex - 1);
    if (hasDeferralEnded) network.raft('a').step({ type: 'sendToAll' }); // No drain follows.
    network.step('a', { type: 'checkpointed', index: lastIndex, cutIndex: lastIndex });
    t.hasStrict(network.wire, [{ type: 'appendRequest', to: 'c', entries: [{ index: lastIndex }] }]);
  }
  t.end();
});

t.test('without the option everything goes to all', (t) => {
  const network = busy(false);
  network.propose('a');
  network.read('a');
  t.strictSame(receivers(network), ['b', 'c', 'b', 'c']);
  t.end();
});

t.test('when the follower of the quorum stalls, one write waits for at most two ticks', (t) => {
  const network = busy();
  const leader = network.raft('a');
  network.isolate('b');
  network.propose('a');
  network.settle();
  t.equal(leader.commitIndex, leader.lastIndex - 1);
  network.run(2);
  t.equal(leader.commitIndex, leader.lastIndex);
  network.propose('a');
  network.settle();
  t.equal(leader.commitIndex, leader.lastIndex, 'the next one does not');
  t.end();
});

t.test('the same for reads', (t) => {
  const network = busy();
  const { readsAsked } = network.member('a');
  network.isolate('b');
  network.read('a');
  network.settle();
  t.equal(readsAsked.size, 1);
  network.run(2);
  t.equal(readsAsked.size, 0);
  network.read('a');
  network.settle();
  t.equal(readsAsked.size, 0, 'the next one does not');
  t.end();
});

t.test('a follower whose client waits is served at once', (t) => {
  for (const request of ['propose', 'read'] as const) {
    const network = busy();
    network.propose('a');
    network.settle();
    network[request]('c');
    network.settle();
    t.equal(network.raft('c').commitIndex, network.raft('a').lastIndex, request);
  }
  t.end();
});

t.test('after sendToAll all are served at once, for a heartbeat interval', (t) => {
  const network = busy();
  const twoWrites = (): readonly string[] => {
    network.propose('a');
    network.settle();
    network.propose('a');
    return receivers(network);
  };
  t.strictSame(twoWrites(), ['b']);
  network.step('a', { type: 'sendToAll' });
  t.strictSame(receivers(network), ['b', 'c']);
  t.strictSame(twoWrites(), ['b', 'c']);
  network.run(5);
  t.strictSame(twoWrites(), ['b']);
  t.end();
});

t.test('a transfer of leadership waits for no tick', (t) => {
  const network = busy();
  network.propose('a');
  network.step('a', { type: 'transfer', target: 'c' as ReplicaId });
  network.settle();
  t.equal(network.leader?.id, 'c');
  t.end();
});
