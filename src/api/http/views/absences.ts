import type { ReplicaId } from '../../../base/brand.js';
import { hasLeader } from '../../../base/engines.js';
import type { Router } from '../../../replica/router.js';
import { heldGroups, leaderlessControlOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { changesDocument } from './members.js';

/** Builds the fields of /status about replicas that are down, joining or leaving. */
export function absencesDocument(router: Router): Record<string, unknown> {
  const placement = router.system?.placement;
  return {
    downtimes: (placement?.downtimes ?? []).map(({ replica, untilMs }) => ({ replica, until_ms: untilMs })),
    dead_replicas: placement?.dead ?? [],
    member_changes: changesDocument(router),
    tombstones_held: tombstonesHeld(router),
  };
}

/** The disconnected members that keep local groups from collecting their tombstones. */
function tombstonesHeld(router: Router): readonly Record<string, unknown>[] {
  const connected = new Set(router.links().flatMap(({ connected: isUp, peer }) => (isUp ? peer : [])));
  const held = new Map<ReplicaId, Set<string>>();
  for (const keyspace of router.keyspaces.filter(({ can }) => !can.order)) {
    for (const group of heldGroups(keyspace)) {
      if ((leaderlessControlOf(group)?.tombstones.count ?? 0) === 0) continue;
      const { engine } = statusOf(group);
      if (hasLeader(engine)) continue;
      for (const { id } of engine.members) {
        if (id !== router.self && !connected.has(id)) held.set(id, (held.get(id) ?? new Set()).add(keyspace.name));
      }
    }
  }
  return [...held].map(([replica, names]) => ({ replica, keyspaces: [...names], remedy: remedyOf(router, replica) }));
}

/** How to take a member out of the leaderless groups for good. */
function remedyOf({ system }: Router, id: ReplicaId): string {
  if (system === undefined) {
    return `delete ${id} from \`replicas\` in every topology file, and restart the other replicas one at a time (kvorum start)`;
  }
  return `kvorum member remove ${id}`;
}
