import type { Status } from '../client/status.js';

/** Upgrade notes for operators, by version. CHANGELOG.md lists the changes for users. */
const NOTES: Readonly<Record<string, readonly string[]>> = {
  '0.2.0': [
    'Replicas of 0.1 and 0.2 work together. What 0.1 does not know is refused until all replicas run 0.2.',
    'Data directories of 0.1 open as they are. Before the way back to 0.1: make a backup, as what 0.2 has written may not open there.',
  ],
  '0.3.0': [
    'Replicas of 0.2 and 0.3 work together. Watch ids name their history, and restores raise revisions, once all replicas run 0.3.',
    'A cluster without users answers on loopback only to its own names: add those of a proxy to api.allowedHosts.',
    'Make a backup first. A replica can go back to its old version only until the last one has started with 0.3: then the cluster rises to feature level 2, and older versions can neither open its data directories nor connect.',
    'After that rise each replica copies its checkpoints to a new format, in the background and one partition at a time. That takes free disk space for its largest partition; without it, the partition stays as it is.',
    'A replica that 0.3 has started on an empty data directory cannot go back to an older version.',
    'Scripts keep the behaviour of 0.2 until then. A member that is down holds the feature level back: `kvorum status` names it.',
  ],
  '0.4.0': [
    'Replicas of 0.1 to 0.3 work together with 0.4.',
    'Make a backup first. A replica can go back to 0.3 only until the last one has started with 0.4: then the cluster rises to feature level 3, and 0.3 can neither open its data directories nor connect.',
    'An application that is configured with an undeclared Redis database, such as db: 2, has worked in database 0, and will now find its database empty. Before the upgrade, set it to database 0; docs/upgrading.md shows how to move its keys afterwards.',
    'From feature level 3 the smallest heap among the replicas bounds what one request may write, and a script or transaction that meets a limit changes nothing.',
  ],
  '0.5.0': [
    'Replicas of 0.1 to 0.4 work together with 0.5.',
    'Make a backup first. A replica can go back to 0.4 only until the last one has started with 0.5: then the cluster rises to feature level 4, and 0.4 can neither open its data directories nor connect.',
    'From feature level 4 keys may have 64 KiB, unless the topology sets limits.keyBytes.',
    'From feature level 4 a script passes the number 0.1 to a command as 0.1, not as 0.10000000000000001. If scripts use such numbers as keys, fields or members, skip 0.5, and add redis: { luaNumberFormat: 17-digits } to the topology of each replica as you upgrade it.',
  ],
  '0.6.0': [
    'Replicas of 0.1 to 0.5 work together with 0.6.',
    'Make a backup first. A replica can go back to 0.5 only until the last one has started with 0.6: then the cluster rises to feature level 5, and 0.5 can neither open its data directories nor connect.',
  ],
  '0.7.0': [
    'Replicas of 0.1 to 0.6 work together with 0.7.',
    'Make a backup first. A replica can go back to 0.6 only until the last one has started with 0.7: then the cluster rises to feature level 6, and 0.6 can neither open its data directories nor connect.',
  ],
  '0.8.0': [
    'Replicas of 0.1 to 0.7 work together with 0.8.',
    'Make a backup first. A replica can go back to 0.7 only until the last one has started with 0.8: then the cluster rises to feature level 7, and 0.7 can neither open its data directories nor connect.',
  ],
  '0.9.0': [
    'Replicas of 0.1 to 0.8 work together with 0.9.',
    'Make a backup first. A replica can go back to 0.8 only until the last one has started with 0.9: then the cluster rises to feature level 8, and 0.8 can neither open its data directories nor connect.',
  ],
  '0.10.0': [
    'Replicas of 0.1 to 0.9 work together with 0.10.',
    'Make a backup first. A replica can go back to 0.9 only until the last one has started with 0.10: then the cluster rises to feature level 9, and 0.9 can neither open its data directories nor connect.',
    'Defaults change: CLUSTER is refused unless api.redisCluster is set, repair.auto and boundScripts are true, and semisync reads are strong. MSET across partitions is refused. CHANGELOG.md has the step for each.',
  ],
};

export interface UpgradeStep {
  readonly id: string;
  readonly version: string;
  /** The keyspaces that the replica leads, with the count of partitions where there are several. */
  readonly leads: readonly string[];
}

export interface UpgradePlan {
  /** The restart order: leaders last, to minimize leadership changes. */
  readonly steps: readonly UpgradeStep[];
  readonly notes: readonly string[];
}

/** Plans the restarts that bring every replica to `version`. */
export function upgradePlan(replicas: readonly Status[], version: string): UpgradePlan {
  const steps = replicas
    .filter((status) => status.version !== version)
    .map((status) => ({ id: status.id, version: status.version, leads: ledBy(status) }))
    .toSorted((a, b) => a.leads.length - b.leads.length);
  const oldest = steps.map((step) => step.version).toSorted(compareVersions)[0] ?? version;
  const crossed = Object.entries(NOTES).filter(
    ([since]) => compareVersions(oldest, since) < 0 && compareVersions(since, version) <= 0,
  );
  return { steps, notes: crossed.flatMap(([, notes]) => notes) };
}

function ledBy({ id, keyspaces }: Status): string[] {
  return keyspaces.flatMap(({ keyspace, leader, leaders }) => {
    const led = leaders?.[id] ?? 0;
    if (led > 0) return `${keyspace} (${led} partitions)`;
    return leader === id ? keyspace : [];
  });
}

function compareVersions(a: string, b: string): number {
  const [left, right] = [a, b].map((text) => text.split(/[.-]/).map(Number));
  for (let at = 0; at < 3; at++) {
    const difference = (left?.[at] ?? 0) - (right?.[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
