/** The graceful shutdown of a replica, which a server and the simulator share. */
import { handOverQuorum } from '../api/http/admin/promote.js';
import type { ReplicaId } from '../base/brand.js';
import type { Scheduler } from '../base/scheduler.js';
import type { Topology } from '../config/topology.js';
import type { Keyspace } from '../replica/router.js';
import { adminOf, membershipsOf, statusOf } from '../replica/routing/keyspace-admin.js';
import type { NodeRouter } from './node-router.js';

export interface ShutdownOptions {
  readonly topology: Topology;
  readonly router: NodeRouter;
  readonly scheduler: Scheduler;
  /** Stops listening for clients. Resolves when their requests in progress are answered. */
  drainPorts(): Promise<unknown>;
}

/** Fails readiness, hands over leadership and finishes requests. The caller then closes the replica. */
export async function drainReplica(options: ShutdownOptions): Promise<void> {
  const { router, scheduler, topology } = options;
  router.leaving = true;
  // Hand over leadership while requests are still accepted, so that they are forwarded to the new leader.
  await Promise.all(router.groups.map((keyspace) => handOver(topology, router, keyspace)));
  // Requests that were received before the ports close are still run, also if a split or an election holds them.
  await new Promise<unknown>((resolve, reject) => {
    const cancel = scheduler.after(topology.timing.drainTimeoutMs, () => resolve(null));
    options.drainPorts().finally(cancel).then(resolve, reject);
  });
  router.draining = true;
  await router.drainForwarded();
}

/** Gives up the leadership of a group, if this replica has it. */
export async function handOver({ timing }: Topology, router: NodeRouter, keyspace: Keyspace): Promise<void> {
  if (keyspace.leader()?.isSelf !== true) return;
  const config = router.configOf(statusOf(keyspace).keyspace);
  // With manual promotion there is no handover: the leader resumes its role when it restarts.
  if (config?.engine === 'semisync' && config.promotion === 'manual') return;
  const handed = keyspace.can.writeQuorum
    ? handOverQuorum(router, keyspace, 2 * timing.electionTimeoutMs[1])
    : adminOf(keyspace).transferLeader(stayingFollower(router, keyspace));
  await handed.then(undefined, () => undefined); // If the handover fails, an election follows.
}

/** The most advanced Raft voter that stays, since one that is being removed, or has a slow disk, would hand the leadership back. Null lets the engine choose. */
function stayingFollower({ departure, health: { slow } }: NodeRouter, keyspace: Keyspace): ReplicaId | null {
  const { engine } = statusOf(keyspace);
  if (engine.engine !== 'raft' || departure.departing.length + slow.length === 0) return null;
  const { voters } = membershipsOf(keyspace).latest.membership;
  const able = engine.progress.filter(
    ({ peer, recentlyActive }) =>
      recentlyActive && voters.includes(peer) && !departure.includes(peer) && !slow.includes(peer),
  );
  return able.toSorted((one, other) => other.matchIndex - one.matchIndex)[0]?.peer ?? null;
}
