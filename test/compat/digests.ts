import { loadTopology } from '../../src/config/load.js';
import { createCluster } from '../../src/host/cluster.js';
import { isLeaderless } from '../../src/replica/groups/any-member.js';
import type { TestCluster } from '../cluster/test-cluster.js';
import { until } from '../fixtures/until.js';

/** Opens the data directories of stopped replicas in this process, and returns the distinct digests of each leader-based group. */
export async function digestsOf(stopped: TestCluster): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  const { topology } = loadTopology({ file: stopped.file('n1') });
  await using cluster = await createCluster({
    topology: { ...topology, local: topology.replicas.map(({ id }) => id) },
  });
  await until('readiness', () => cluster.nodes.every(({ router }) => router.readiness().every(({ ok }) => ok)));
  const digests = new Map<string, ReadonlySet<string>>();
  for (const { group } of cluster.nodes[0]?.replica.members.values() ?? []) {
    const members = cluster.nodes.map(({ replica }) => replica.member(group)).filter((member) => !isLeaderless(member));
    if (members.length === 0) continue;
    await until(`${group} converges`, () => new Set(members.map((member) => member.appliedIndex)).size === 1);
    digests.set(group, new Set(members.map((member) => member.digest())));
  }
  return digests;
}
