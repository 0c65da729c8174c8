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

t.test('a follower outside of the quorum gets the entries of a tick in one append', (t) => {
  const network = busy();
  const before = network.raft('a').commitIndex;
  for (let count = 0; count < 3; count++) {
    network.propose('a');
    t.strictSame(receivers(network), ['b']);
    network.settle();
  }
  t.equal(network.raft('a').commitIndex, before + 3);
  network.tick('a');
  t.hasStrict(network.wire, [{ type: 'appendRequest', to: 'c', entries: arrayWith({ length: 3 }) }]);
  t.end();
});

t.test('the first entry and the first round of a tick go to all', (t) => {
  const network = busy();
  network.tick('a');
  network.propose('a');
  network.read('a');
  t.strictSame(receivers(network), ['b', 'c', 'b', 'c']);
  t.end();
});

t.test('without the option everything goes to all', (t) => {
  const network = busy(false);
  network.propose('a');
  network.read('a');
  t.strictSame(receivers(network), ['b', 'c', 'b', 'c']);
  t.end();
});

t.test('when the follower of the quorum stalls, one write waits for one tick', (t) => {
  const network = busy();
  const leader = network.raft('a');
  network.isolate('b');
  network.propose('a');
  network.settle();
  t.equal(leader.commitIndex, leader.lastIndex - 1);
  network.run(1);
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
  network.run(1);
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
