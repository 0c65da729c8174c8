import t from 'tap';
import { Network } from './network.js';

const HEARTBEAT_TICKS = 5;

/** `a` leads on a saturated replica. All followers have just had an entry, and `b` acknowledged it first. */
function saturated(options: { readonly leaseReads?: boolean } = {}): Network {
  const network = new Network(['a', 'b', 'c'], 1, { thrifty: true, heartbeatTicks: HEARTBEAT_TICKS, ...options });
  network.elect('a');
  network.step('a', { type: 'saturated', isSaturated: true });
  network.run(2 * HEARTBEAT_TICKS);
  network.propose('a');
  network.settle();
  network.recording = true;
  return network;
}

function sent({ log }: Network): readonly string[] {
  return log.splice(0).map(({ from, to, type }) => `${from}${to} ${type}`);
}

/** Proposes at `a` in each of `ticks` ticks. */
function write(network: Network, ticks: number): void {
  for (let tick = 0; tick < ticks; tick++) {
    network.propose('a');
    network.run(1);
  }
}

t.test('a forwarded entry goes to its proposer alone, who does not acknowledge the commit notice', async (t) => {
  const network = saturated();
  network.propose('c');
  network.settle();
  t.strictSame(sent(network), [
    'ca forwardProposal',
    'ac forwardProposalResponse',
    'ac appendRequest',
    'ca appendResponse',
    'ac appendRequest',
  ]);
  t.equal(network.raft('c').commitIndex, network.raft('a').lastIndex);
});

t.test('a commit notice that does not match the log is rejected', async (t) => {
  const network = saturated();
  network.propose('c');
  network.settle();
  const notice = network.log.findLast(({ type }) => type === 'appendRequest');
  t.matchStrict(notice, { isNotice: true });
  if (notice !== undefined) network.deliver({ ...notice, to: network.member('b').id });
  network.settle();
  t.ok(network.log.some((message) => message.type === 'appendResponse' && message.rejected));
});

t.test('the follower outside the quorum gets one append per heartbeat interval, and no heartbeat', async (t) => {
  const network = saturated();
  write(network, 10 * HEARTBEAT_TICKS);
  const messages = sent(network);
  const appends = messages.filter((message) => message.endsWith('appendRequest')).length;
  t.ok(appends <= 10 * (HEARTBEAT_TICKS + 2), `${appends} appends`);
  t.notOk(messages.some((message) => message.endsWith('heartbeat')));
  network.run(2 * HEARTBEAT_TICKS);
  for (const id of ['b', 'c']) t.equal(network.raft(id).commitIndex, network.raft('a').lastIndex, `${id} catches up`);
});

t.test('heartbeats go on for a lease, and for a follower that does not answer', async (t) => {
  const leased = saturated({ leaseReads: true });
  write(leased, 10 * HEARTBEAT_TICKS);
  t.ok(leased.raft('a').leaseValid());
  const network = saturated();
  network.isolate('c');
  write(network, 2 * HEARTBEAT_TICKS);
  t.ok(sent(network).includes('ac heartbeat'));
});

t.test('when the follower of the quorum stalls, a write waits for two ticks', async (t) => {
  const network = saturated();
  const leader = network.raft('a');
  network.isolate('b');
  network.propose('a');
  network.run(1);
  t.equal(leader.commitIndex, leader.lastIndex - 1);
  network.run(1);
  t.equal(leader.commitIndex, leader.lastIndex);
});

t.test('all followers are served while a client waits for all, and once saturation ends', async (t) => {
  for (const event of [{ type: 'sendToAll' }, { type: 'saturated', isSaturated: false }] as const) {
    const network = saturated();
    network.run(2);
    network.step('a', event);
    network.propose('a');
    t.strictSame(sent(network), ['ab appendRequest', 'ac appendRequest']);
  }
});
