import { assert } from '../../../src/base/assert.js';
import { retryUntil } from '../../fixtures/until.js';
import type { ProxyNetwork } from '../network.js';
import type { MembershipStatus } from '../status.js';
import type { TestCluster } from '../test-cluster.js';

/** Requests are given up early, and files are small, so that a run of seconds has many of both. */
export const FAULT_SETTINGS = {
  keyspaces: {
    default: { engine: 'raft', reads: 'linearizable' },
    loose: { engine: 'raft', reads: 'stale' },
  },
  timing: { requestTimeoutMs: 1200 },
  repair: { auto: false }, // The operator of these tests replaces a wiped replica.
  storage: { segmentBytes: 1024 * 1024, checkpointBytes: 2 * 1024 * 1024, retainBytes: 256 * 1024 },
  supervisor: { crashLoopCount: 1000 },
};

/** A replica that dials another address than its topology names, such as one from the membership, would evade every fault. */
export async function checkLinks(cluster: TestCluster): Promise<void> {
  for (const id of cluster.ids) {
    const { links } = await cluster.status(id);
    for (const { address, peer } of links) {
      assert(address === cluster.network.dialled(id, peer), `${id} dials ${peer} at ${address}, past the faults`);
    }
    const dialled = new Set([id, ...links.map(({ peer }) => peer)]);
    for (const other of cluster.ids) assert(dialled.has(other), `${id} dials ${other}`);
  }
}

/** Ends all faults of the network and of processes. Resolves when all members are ready. */
export async function heal(cluster: TestCluster): Promise<void> {
  await cluster.network.heal();
  for (const { process } of cluster.replicas) if (process.paused) process.resume();
  await cluster.startAll();
}

/** Resolves when every member has committed that the members, and no others, vote in every keyspace. */
export async function agreed(cluster: TestCluster): Promise<void> {
  const expected = [...cluster.ids].sort().join();
  const isExpected = ({ committed, joint, learners, voters }: MembershipStatus): boolean =>
    committed && !joint && learners.length === 0 && [...voters].sort().join() === expected;
  await retryUntil(`the membership ${expected}`, async () => {
    const statuses = await Promise.all(cluster.ids.map((id) => cluster.status(id)));
    const views = statuses.map(({ keyspaces }) => keyspaces.map(({ membership }) => membership));
    return views.every((view) => view.length > 0 && view.every(isExpected));
  });
}

/** Replaces the removed spare replicas by `count` new ones. All replicas restart in turn, to learn the proxies of the new ones. */
export async function restock(cluster: TestCluster, network: ProxyNetwork, count: number): Promise<void> {
  const gone = cluster.inStage('removed').filter(({ joining }) => joining);
  await network.abandon(new Set(gone.map(({ id }) => id)));
  await network.extend(count);
  cluster.followNetwork();
  for (const { id } of cluster.replicas) {
    await cluster.drain(id);
    await cluster.startAll();
  }
  await checkLinks(cluster);
}

/** Repeats a request that may meet an election, which needs no fault on a busy machine. */
export async function served<T>(what: string, request: () => Promise<T>): Promise<T> {
  return (await retryUntil(what, async () => ({ answer: await request() }))).answer;
}
