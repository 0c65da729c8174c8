import t from 'tap';
import type { GossipDigest } from '../../../../src/engines/leaderless/messages.js';
import { emptyDisk } from './disk.js';
import { originAt, Network } from './network.js';

const A = originAt('a', 1);

function behind(seed: number, engine: 'lww' | 'causal' = 'causal', ids = ['a', 'b', 'c']): Network {
  const net = new Network(ids, seed, { engine });
  net.write('c', 'mine=1');
  net.write('a', 'gone=1');
  net.run(60);
  net.checkpoint('c');
  net.crash('c');
  net.write('a', 'gone');
  for (let at = 0; at < 30; at++) net.write('a', `k${at}=${at}`);
  net.run(20);
  for (const id of ids) if (id !== 'c') net.checkpoint(id);
  return net;
}

/** Everything is delivered, but a full sync does not come to its end. */
function settleWithoutSync(net: Network): void {
  for (let round = 0; round < 50; round++) {
    net.deliverAll();
    for (const { id } of net.members.values()) net.persist(id);
  }
}

/** Until the next attempt begins. */
function ticksToSync(net: Network): number {
  let ticks = 0;
  for (; net.member('c').sync === null && ticks < 1000; ticks++) {
    for (const id of net.ids) net.tick(id);
    settleWithoutSync(net);
  }
  return ticks;
}

t.test('rule G5: who lacks what no log holds any more takes the state, and then goes on by logs', (t) => {
  for (const engine of ['lww', 'causal'] as const) {
    const net = behind(1, engine);
    net.restart('c');
    settleWithoutSync(net);
    const { sync } = net.member('c');
    t.ok(sync);
    t.equal(net.engine('c').state, 'syncing');
    t.ok(net.engine('c').syncing, 'it does not count for levels');
    net.write('c', 'own=1');
    net.write('a', 'during=1');
    settleWithoutSync(net);
    t.equal(net.member('c').machine.live.get('own'), '1', 'own writes go on');
    t.notOk(net.member('c').machine.live.has('during'), 'a write after the missing ones waits');
    net.finishSync('c');
    net.settle();
    t.ok(net.converged);
    t.equal(net.engine('c').state, 'ready');
    t.equal(net.member('a').machine.live.get('own'), '1');
    t.notOk(net.member('c').machine.live.has('gone'));
    t.equal(net.engine('c').status().counters.fullSyncsDone, 1);
    net.run(100);
    for (const { machine } of net.members.values()) t.equal(machine.tombstones, 0);
  }
  t.end();
});

t.test('rule G5: a failed attempt is repeated, later and later', (t) => {
  const net = behind(2);
  net.crash('b'); // Only one member has what is missing.
  net.restart('c');
  settleWithoutSync(net);
  const waits: number[] = [];
  for (let attempt = 0; attempt < 4; attempt++) {
    t.ok(net.member('c').sync, `attempt ${attempt}`);
    net.finishSync('c', false);
    waits.push(ticksToSync(net));
  }
  t.strictSame(
    waits.map((ticks) => Math.round(ticks / 10)),
    [2, 4, 8, 16],
    'gossip intervals',
  );
  net.run(5);
  t.ok(net.converged);
  t.end();
});

t.test('rule G5: after a failed attempt the next one is with another member, one gossip interval later', (t) => {
  const net = behind(7, 'causal', ['a', 'b', 'c', 'd', 'e']);
  net.restart('c');
  settleWithoutSync(net);
  const asked = new Set([net.member('c').sync?.from]);
  while (asked.size < 4) {
    net.finishSync('c', false);
    t.ok(ticksToSync(net) <= 11);
    const from = net.member('c').sync?.from;
    t.notOk(asked.has(from), `${from} has not failed`);
    if (asked.has(from)) break;
    asked.add(from);
  }
  net.settle();
  t.ok(net.converged);
  t.end();
});

t.test('rule G5: a new data directory receives everything, and drops items that were deleted meanwhile', (t) => {
  const net = new Network(['a', 'b', 'c'], 3, { engine: 'lww' });
  net.write('b', 'k=1');
  net.run(20);
  net.write('a', 'k');
  net.run(100);
  t.equal(net.member('a').machine.tombstones, 0, 'the tombstone is gone everywhere');
  // The log that has the delete is cut, the one that has the write is not.
  const cut = new Map([[A, 1]]);
  for (const id of ['a', 'b']) net.step(id, { type: 'checkpointed', cut });
  net.crash('c');
  net.restart('c', emptyDisk(9));
  settleWithoutSync(net);
  net.finishSync('c', false);
  settleWithoutSync(net);
  t.equal(net.member('c').machine.live.get('k'), '1', 'by b’s log');
  for (let tick = 0; net.member('c').sync === null && tick < 100; tick++) {
    for (const id of net.ids) net.tick(id);
    settleWithoutSync(net);
  }
  t.equal(net.member('c').sync?.whole, true, 'only its absence shows the delete');
  net.settle();
  t.notOk(net.member('c').machine.live.has('k'), 'not resurrected');
  net.run(50);
  for (const { machine, mismatches } of net.members.values()) {
    t.notOk(machine.live.has('k'));
    t.equal(mismatches, 0);
  }
  t.end();
});

t.test('rule G5: who knows of everything that was collected takes only the difference', (t) => {
  const net = behind(4);
  net.restart('c');
  settleWithoutSync(net);
  t.equal(net.member('a').machine.collectedTo <= net.engine('c').closedTo, net.member('c').sync?.whole === false);
  t.equal(net.member('c').sync?.whole, false);
  t.ok((net.member('c').sync?.have.size ?? 0) > 0);
  net.settle();
  t.ok(net.converged);
  t.end();
});

t.test('rule G5: deliveries go on during a full sync, until it is installed', (t) => {
  const net = behind(8, 'lww');
  net.restart('c');
  settleWithoutSync(net);
  const { machine, sync } = net.member('c');
  net.step('c', { type: 'fullSyncReceived', from: sync!.from, vector: sync!.state.vector });
  net.write('b', 'joining=1');
  settleWithoutSync(net);
  net.step('c', { type: 'fullSyncInstalling' });
  net.write('b', 'installing=1');
  settleWithoutSync(net);
  t.strictSame([machine.live.has('joining'), machine.live.has('installing')], [true, false]);
  net.settle();
  t.ok(net.converged);
  t.end();
});

t.test('rule G6: a data directory that was rolled back behind a collected delete is synced whole', (t) => {
  const net = new Network(['a', 'b', 'c'], 9, { engine: 'lww' });
  net.write('a', 'k=1');
  net.run(60);
  const older = structuredClone(net.member('c').disk);
  net.write('a', 'k');
  net.run(100);
  t.equal(net.member('a').machine.tombstones, 0);
  for (const id of ['a', 'b']) net.checkpoint(id);
  net.crash('c');
  net.restart('c', older);
  t.ok(net.member('c').machine.live.has('k'));
  net.run(100);
  t.notOk(net.member('c').machine.live.has('k'));
  t.end();
});

t.test('rule G1: a received full sync that is not durable yet is reported as pending', (t) => {
  const net = behind(6);
  net.restart('c');
  settleWithoutSync(net);
  const lastDigest = (): GossipDigest => {
    net.tick('c', 20);
    return net.log.findLast(
      (message): message is GossipDigest => message.type === 'gossipDigest' && message.from === 'c',
    )!;
  };
  const { sync } = net.member('c');
  t.strictSame(lastDigest().pending, []);
  t.ok(lastDigest().root);
  net.step('c', { type: 'fullSyncReceived', from: sync!.from, vector: sync!.state.vector });
  t.strictSame(lastDigest().pending, [A], 'only this origin has more');
  t.equal(lastDigest().vector.find(({ origin }) => origin === A)?.seq, net.engine('c').vector.get(A));
  t.equal(lastDigest().root, null, 'the state need not be that of the vector');
  net.settle();
  t.strictSame(lastDigest().pending, []);
  t.ok(lastDigest().root);
  t.ok(net.converged);
  t.end();
});

t.test('a state that was pinned before more was collected is refused, and fetched whole', (t) => {
  const net = behind(5);
  net.restart('c');
  settleWithoutSync(net);
  const member = net.member('c');
  member.sync = { ...member.sync!, coversCollected: false, state: { ...member.sync!.state, collectedTo: 1000 } };
  net.finishSync('c');
  t.equal(net.engine('c').state, 'behind');
  for (let tick = 0; member.sync === null && tick < 100; tick++) {
    for (const id of net.ids) net.tick(id);
    settleWithoutSync(net);
  }
  t.equal(net.member('c').sync?.whole, true);
  net.settle();
  t.ok(net.converged);
  t.end();
});

t.test('a new member that the logs have left behind during its first sync fetches only the difference', async (t) => {
  const net = new Network(['a', 'b', 'c'], 1, { engine: 'lww' });
  const writeAndCompact = (): void => {
    net.write('a', 'k=1');
    settleWithoutSync(net);
    for (const id of ['a', 'b']) net.checkpoint(id);
  };
  net.run(60);
  net.crash('c');
  writeAndCompact();
  net.wipe('c');
  ticksToSync(net);
  const { id: c } = net.member('c');
  const deliver = net.deliver.bind(net);
  // Without a root, a digest does not tell how far its sender has collected.
  net.deliver = (message) => {
    if (message.to !== c) deliver(message);
    else if (message.type === 'gossipDigest') deliver({ ...message, root: null });
  };
  writeAndCompact();
  net.finishSync('c');
  ticksToSync(net);
  t.equal(net.member('c').sync?.whole, false);
});
