import { KvorumError } from '../base/errors/error.js';
import type { Status } from '../client/status.js';
import { VERSION } from '../version.js';

/** The oldest version that this one works with. */
const PREVIOUS_VERSION = '0.10.0';

/** The notes for an upgrade from the previous release. CHANGELOG.md lists the changes for users. */
const NOTES: readonly string[] = [
  'Make a backup first. A replica can go back to 0.10 only until the last one has started with 0.11: then the cluster rises to feature level 10, and 0.10 can neither open its data directories nor connect.',
];

/** Returns the status, or throws with the way to upgrade if the replica is older than the previous release. */
export function checkRelease(status: Status): Status {
  if (compareReleases(status.version, PREVIOUS_VERSION) >= 0) return status;
  const detail =
    `${status.id} runs ${status.version}, and ${VERSION} works only with ${PREVIOUS_VERSION} and later. ` +
    `Stop all replicas and start them with ${VERSION}, or upgrade one at a time to ${PREVIOUS_VERSION} first (docs/upgrading.md)`;
  throw new KvorumError('unsupported_operation', detail);
}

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
  return { steps, notes: steps.some((step) => compareReleases(step.version, version) < 0) ? NOTES : [] };
}

function ledBy({ id, keyspaces }: Status): string[] {
  return keyspaces.flatMap(({ keyspace, leader, leaders }) => {
    const led = leaders?.[id] ?? 0;
    if (led > 0) return `${keyspace} (${led} partitions)`;
    return leader === id ? keyspace : [];
  });
}

/** Compares two versions by their major and minor numbers. */
function compareReleases(a: string, b: string): number {
  const [left, right] = [a, b].map((text) => text.split(/[.-]/).map(Number));
  for (let at = 0; at < 2; at++) {
    const difference = (left?.[at] ?? 0) - (right?.[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
