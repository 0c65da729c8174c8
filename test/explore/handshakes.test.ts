/** In whichever order the handshakes of a start arrive, all replicas record one history id, without any write by a client. */
import t from 'tap';
import { createPrng } from '../../src/base/prng.js';
import type { AnyMember } from '../../src/replica/groups/any-member.js';
import { effort } from '../fixtures/effort.js';
import type { HandshakeStep } from '../fixtures/memory-network.js';
import { put } from '../fixtures/replica/leaderless-caller.js';
import { VirtualCluster } from '../fixtures/virtual-cluster.js';

/** The time between two steps, in which a replica acts on all that it has learned. */
const STEP_MS = 500;
const SETTLE_MS = 5000;
/** Three replicas have millions of orders, so they are sampled. */
const SAMPLES = effort(4, 100);

type Connections = readonly (readonly HandshakeStep[])[];

function connectionsOf(replicas: number): Connections {
  const ids = Array.from({ length: replicas }, (_, at) => `n${at + 1}`);
  return ids.flatMap((from) =>
    ids.flatMap((to) => (from === to ? [] : [[`${from} ${to} hello`, `${from} ${to} answer`] as const])),
  );
}

function withoutFirst(connections: Connections, at: number): Connections {
  return connections.with(at, connections[at]?.slice(1) ?? []).filter((steps) => steps.length > 0);
}

/** All interleavings of the steps. */
function ordersOf(connections: Connections): (readonly HandshakeStep[])[] {
  if (connections.length === 0) return [[]];
  return connections.flatMap((steps, at) =>
    ordersOf(withoutFirst(connections, at)).map((rest) => [...steps.slice(0, 1), ...rest]),
  );
}

function drawnOrder(connections: Connections, seed: number): readonly HandshakeStep[] {
  const prng = createPrng(seed);
  const order: HandshakeStep[] = [];
  for (let left = connections; left.length > 0;) {
    const at = prng.between(0, left.length - 1);
    order.push(...(left[at]?.slice(0, 1) ?? []));
    left = withoutFirst(left, at);
  }
  return order;
}

interface Start {
  readonly engine: string;
  readonly replicas: number;
  /** The replica that has lost its disk since an earlier start; absent for the first start. */
  readonly wiped?: string;
}

/** Starts all replicas with their handshakes in this order, and returns the history ids that they end with. */
async function historiesAfter({ engine, replicas, wiped }: Start, order: readonly HandshakeStep[]): Promise<unknown[]> {
  const cluster = new VirtualCluster<AnyMember>(
    { teardown: () => undefined, error: (error, message) => t.error(error, message) },
    { hasDisks: true, setup: () => ({ disk: undefined }), topology: { replicas, keyspaces: { default: { engine } } } },
  );
  const earlier: unknown[] = [];
  if (wiped !== undefined) {
    await cluster.startAll();
    await cluster.ready();
    await put(cluster.node('n1').keyspace, 'k', 'v');
    await cluster.sleep(SETTLE_MS);
    earlier.push(cluster.node('n1').storage.history);
    await cluster.stopAll();
    cluster.disks.delete(wiped);
  }
  for (const step of order) cluster.network.hold(step, true);
  await cluster.startAll();
  for (const step of order) {
    cluster.network.hold(step, false);
    await cluster.sleep(STEP_MS);
  }
  await cluster.sleep(SETTLE_MS);
  const histories = cluster.running.map(({ storage }) => storage.history);
  await cluster.stopAll();
  return [...new Set([...earlier, ...histories])];
}

const STARTS: readonly Start[] = [
  { engine: 'lww', replicas: 2 },
  { engine: 'lww', replicas: 2, wiped: 'n1' },
  { engine: 'lww', replicas: 2, wiped: 'n2' },
  { engine: 'raft', replicas: 2 },
  { engine: 'causal', replicas: 3 },
  { engine: 'lww', replicas: 3, wiped: 'n1' },
];

for (const start of STARTS) {
  t.test(JSON.stringify(start), async (t) => {
    const connections = connectionsOf(start.replicas);
    const drawn = Array.from({ length: SAMPLES }, (_, at) => drawnOrder(connections, at + 1));
    for (const order of start.replicas === 2 ? ordersOf(connections) : drawn) {
      const kinds = (await historiesAfter(start, order)).map((id) => typeof id);
      t.strictSame(kinds, ['string'], order.join(', '));
    }
  });
}
