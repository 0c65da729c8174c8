import { loadTopology } from '../../src/config/load.js';
import { createCluster } from '../../src/host/cluster.js';
import { isLeaderless } from '../../src/replica/groups/any-member.js';
import { until } from '../fixtures/replica/local-cluster.js';
import type { Hosts } from './hosts.js';

/** Opens the data directories of stopped hosts in this process, and returns the distinct digests of each group. */
export async function digestsOf(hosts: Hosts): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  await using cluster = await createCluster({ topology: loadTopology({ file: hosts.topology }).topology });
  await until(
    'readiness',
    () => cluster.nodes.every(({ router }) => router.readiness().every(({ ok }) => ok)) || undefined,
  );
  const digests = new Map<string, ReadonlySet<string>>();
  for (const { group } of cluster.nodes[0]?.replica.members.values() ?? []) {
    const members = cluster.nodes.map(({ replica }) => replica.member(group)).filter((member) => !isLeaderless(member));
    await until(
      `${group} converges`,
      () => new Set(members.map((member) => member.appliedIndex)).size === 1 || undefined,
    );
    digests.set(group, new Set(members.map((member) => member.digest())));
  }
  return digests;
}
