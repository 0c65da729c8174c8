import type { ReplicaId } from '../../../base/brand.js';
import type { LeaderlessKeyspaceConfig } from '../../../config/topology.js';
import type { MemberView } from '../../../engines/leaderless/events.js';
import type { Keyspace } from '../../../replica/router.js';

/**
 * Waits until this replica has the writes of all live members of a leaderless group. Resolves to the members that it has not heard,
 * if a write at the level `writes` can have been acknowledged by them alone; otherwise to none. `members` includes `self`.
 */
export async function catchUp(
  group: Pick<Keyspace, 'read'>,
  self: ReplicaId,
  members: readonly Pick<MemberView, 'alive' | 'id'>[],
  writes: LeaderlessKeyspaceConfig['writes'],
): Promise<readonly ReplicaId[]> {
  const others = members.filter(({ id }) => id !== self);
  const from = others.filter(({ alive }) => alive).map(({ id }) => id);
  const isCaughtUp = await new Promise<boolean>((resolve) => {
    const waiter = { passesRewind: true as const, onReadable: () => resolve(true), onError: () => resolve(false) };
    group.read('bounded', waiter, 0, { maxStalenessMs: 0, here: true, from });
  });
  const unheard = others.map(({ id }) => id).filter((id) => !isCaughtUp || !from.includes(id));
  const majority = Math.floor((others.length + 1) / 2) + 1;
  const holdersMin = { one: 1, local_quorum: 1, quorum: majority, each_quorum: majority, all: others.length + 1 };
  return unheard.length >= holdersMin[writes] ? unheard : [];
}
