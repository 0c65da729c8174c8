import type { ReplicaId } from '../base/brand.js';

/** The regions of a group's members. Data for several members of a remote region is sent there once, to a relay. */
export interface Regions {
  /** True while all members are in one region. */
  readonly isSingle?: boolean;
  /** The region of `member`, or null if unknown; such a member never relays and is served directly. */
  of(member: ReplicaId): string | null;
  /** True if `member` can relay now, because it is connected. */
  relays(member: ReplicaId): boolean;
}

export function areSeveral(regions: Regions | undefined): regions is Regions {
  return regions !== undefined && regions.isSingle !== true;
}

export function isSameRegion(regions: Regions, a: ReplicaId, b: ReplicaId): boolean {
  const region = regions.of(a);
  return region !== null && region === regions.of(b);
}

/**
 * The members of `member`'s region, in the order in which the remote `sender` prefers them as relays. The order is
 * rotated per sender to spread the load, and every member computes the same one.
 */
export function relayOrder(
  regions: Regions,
  members: readonly ReplicaId[],
  sender: ReplicaId,
  member: ReplicaId,
): readonly ReplicaId[] {
  if (isSameRegion(regions, sender, member)) return [];
  const sorted = [...members].sort();
  const there = sorted.filter((other) => isSameRegion(regions, other, member));
  const first = there.length === 0 ? 0 : sorted.indexOf(sender) % there.length;
  return [...there.slice(first), ...there.slice(0, first)];
}

/** The members that `sender` prefers to `member` as relay. */
export function preferredTo(
  regions: Regions,
  members: readonly ReplicaId[],
  sender: ReplicaId,
  member: ReplicaId,
): readonly ReplicaId[] {
  const order = relayOrder(regions, members, sender, member);
  return order.slice(0, Math.max(0, order.indexOf(member)));
}
