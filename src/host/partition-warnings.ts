/** The texts about placed partitions that are out of service, have fewer copies than they should, or too many in one rack. */
import { listed } from '../base/listed.js';
import { majorityRack } from '../engines/racks.js';
import type { Warning } from '../observe/warnings.js';
import { copiesOf } from '../replica/control/placement/first-placement.js';
import type { AddressChangeGuard } from '../replica/control/members/addresses/change-guard.js';
import type { Replica } from '../replica/loop/replica.js';
import type { UnavailablePartition } from '../replica/system-control.js';

/**
 * Says which partitions cannot go on and why, and gives the command that recovers them with its price. `refused` are the
 * replicas that seem down only because their new addresses are not followed.
 */
export function unavailableText(
  partitions: readonly UnavailablePartition[],
  refused: AddressChangeGuard['refused'] = [],
): string {
  const union = (of: (each: UnavailablePartition) => readonly string[]): readonly string[] =>
    [...new Set(partitions.flatMap(of))].sort();
  const [lost, down] = [union((each) => each.lost), union((each) => each.down)];
  const moved = down.filter((id) => refused.some(([each]) => each === id));
  const stopped = down.filter((id) => !moved.includes(id));
  const namesOf = (some: readonly UnavailablePartition[]): string =>
    listed(some.map(({ keyspace, partition }) => `${keyspace}/${partition}`));
  const causes = [
    ...(lost.length > 0
      ? [`the ${lost.length > 1 ? 'copies' : 'copy'} on ${lost.join(', ')} ${lost.length > 1 ? 'are' : 'is'} missing`]
      : []),
    ...(stopped.length > 0 ? [`${stopped.join(', ')} ${stopped.length > 1 ? 'are' : 'is'} down`] : []),
    ...moved.map((id) => `${id} is refused at its new address`),
  ];
  const empty = partitions.filter(({ survivors }) => survivors.length === 0);
  const prices = [
    ...(empty.length < partitions.length
      ? [`continues from ${union((each) => each.survivors).join(', ')}, which may lack the latest writes`]
      : []),
    ...(empty.length > 0 ? [`starts ${namesOf(empty)} empty, for a restore or an import`] : []),
  ];
  const command = `kvorum keyspace recover${down.length > 0 ? ` --lost ${down.join(',')}` : ''}`;
  const mount = lost.length > 0 ? `, and mount the disk of ${lost.join(', ')} if it still exists` : '';
  const remedy = stopped.length > 0 ? `Start ${stopped.join(', ')}` : 'Follow the advice of address_not_followed';
  const first =
    down.length > 0
      ? `${remedy}${mount}. If that is impossible`
      : 'If a disk is only not mounted, mount it. If the data is gone for good';
  const has = partitions.length > 1 ? 'have' : 'has';
  return `${namesOf(partitions)} ${has} too few copies to go on: ${causes.join(', and ')}. ${first}, \`${command}\` ${prices.join(', and ')}`;
}

/** The warnings about the cluster's placed partitions. Only the leader of the system group gives them, so that they appear once. */
export function partitionWarnings({ cluster, moveGuard, regions, system }: Replica): Warning[] {
  if (system?.store.leads !== true) return [];
  const { unavailable } = system;
  const warnings: Warning[] = [];
  if (unavailable.length > 0)
    warnings.push({ name: 'partitions_unavailable', detail: unavailableText(unavailable, moveGuard?.refused) });
  const removed = cluster.committed?.removed ?? [];
  const short = system.records.flatMap(({ assignment = [], config, recoveries = [], target }) =>
    assignment.flatMap((holders, partition) => {
      const copies = holders.filter((id) => !removed.includes(id)).length;
      if (copies === 0 || copies >= copiesOf(config, holders.length, regions)) return [];
      const planned = recoveries.find((each) => each.partition === partition)?.refill ?? target?.[partition];
      const isPlanned = (planned ?? []).filter((id) => !removed.includes(id)).length > copies;
      return { name: `${config.name}/${partition}`, isPlanned };
    }),
  );
  if (short.length === 0) return warnings;
  const remedy = short.every(({ isPlanned }) => isPlanned)
    ? 'They are being made: kvorum rebalance --status'
    : 'Add replicas if there are too few, then run kvorum rebalance';
  const names = listed(short.map(({ name }) => name));
  const detail = `${names} ${short.length > 1 ? 'have' : 'has'} fewer copies than the replication factor. ${remedy}`;
  return [...warnings, { name: 'copies_missing', detail }];
}

/** Names the `raft` groups that can commit within one rack. Only the leader of the system group gives the warning. */
export function rackWarnings({ racks, system }: Replica): Warning[] {
  if (system?.store.leads !== true || !racks.areShared) return [];
  const { voters } = system.member.memberships.committed.membership;
  const crowded = majorityRack(voters, racks);
  const placed = system.records.flatMap(({ assignment = [], config, target = assignment }) =>
    config.engine === 'raft'
      ? target.flatMap((holders, at) => (majorityRack(holders, racks) === null ? [] : `${config.name}/${at}`))
      : [],
  );
  const names = [...(crowded === null ? [] : [`the cluster (${crowded.join(', ')})`]), ...placed];
  if (names.length === 0) return [];
  const detail = `one rack has a majority of ${listed(names)}, so its loss can take acknowledged raft writes. Add or remove replicas until no rack has a majority, then run kvorum rebalance`;
  return [{ name: 'majority_in_one_rack', detail }];
}
