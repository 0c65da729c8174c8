import t from 'tap';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import type { WaiterOrder } from '../../../../../src/replica/client-orders.js';
import { ANNOUNCED_MAX, PeerWaiters } from '../../../../../src/replica/streams/blocking/peer-waiters.js';

const PEER = 'n2' as ReplicaId;

/** A replica that is its own peer, with turns and periods that the test ends. */
function open(): { waiters: PeerWaiters; sent: WaiterOrder[]; endTurn: () => void; endPeriod: () => void } {
  const sent: WaiterOrder[] = [];
  const [turn, timers] = [new Set<() => void>(), new Set<() => void>()];
  const waiters: PeerWaiters = new PeerWaiters({
    calls: { *awaitedKeys() {}, hasIdleCalls: () => false, servePushed: () => Promise.resolve() },
    scheduler: {
      after: () => () => undefined,
      nextTurn: (task) => void turn.add(task),
      every: (_ms, task) => {
        timers.add(task);
        return () => void timers.delete(task);
      },
    },
    orders: {
      peerIds: [PEER],
      ask: (to, order) => {
        sent.push(order);
        return waiters.obey(to, order);
      },
    },
    keyspace: () => undefined,
  });
  const endTurn = (): void => {
    for (const task of turn) if (turn.delete(task)) task();
  };
  const endPeriod = (): void => {
    for (const task of timers) task();
  };
  return { waiters, sent, endTurn, endPeriod };
}

t.test('the calls of a worker cause one announcement, which lapses', async (t) => {
  const { endPeriod, endTurn, sent, waiters } = open();
  for (let job = 0; job < 100; job++) {
    waiters.announce('default', 'jobs');
    endTurn();
  }
  t.equal(sent.length, 1);
  t.strictSame([waiters.of('default', 'other'), waiters.of('other', 'jobs')], [[], []]);
  for (let period = 0; period < 3; period++) endPeriod();
  t.strictSame(waiters.of('default', 'jobs'), [PEER]);
  endPeriod();
  t.equal(waiters.exist, false);
  await waiters.serve([{ keyspace: 'default', key: 'jobs', supply: 1 }]);
  t.equal(sent.length, 1, 'no peer is asked to serve');
});

t.test('beyond the bound, every key counts as awaited', async (t) => {
  const { endTurn, sent, waiters } = open();
  for (let key = 0; key < 2 * ANNOUNCED_MAX; key++) waiters.announce('default', `reply:${key}`);
  endTurn();
  t.strictSame(
    sent.map((order) => order.kind === 'await' && order.hashes.length),
    [ANNOUNCED_MAX + 1],
  );
  t.strictSame(waiters.of('default', 'any'), [PEER]);
});
