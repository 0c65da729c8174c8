// In a keyspace without a single leader each sentinel names itself, so no election tells clients of a failure. A replica
// that cannot serve names a peer instead, and a replica that loses a peer calls that peer's clients over.

import type { ReplicaId } from '../../base/brand.js';
import type { Keyspace, Router } from '../../replica/router.js';
import { membershipsOf } from '../../replica/routing/keyspace-admin.js';
import { SWITCH_DELAY_MS } from './sentinel-switches.js';
import { isLeaving, isSlow, isUp } from './shards.js';

export function hasSingleLeader(keyspace: Keyspace): boolean {
  return keyspace.can.order && keyspace.partitions === undefined;
}

function votersOf(router: Router): readonly ReplicaId[] {
  return membershipsOf(router.system?.group ?? router.defaultKeyspace).latest.membership.voters;
}

/** Orders replicas as the topology does, but those of one region first. */
function nearFirst(router: Router, ids: readonly ReplicaId[], near = router.region): readonly ReplicaId[] {
  const listed = router.replicas.filter(({ id }) => ids.includes(id));
  return [...listed.filter(({ region }) => region === near), ...listed].map(({ id }) => id);
}

/** The voters that stay and can take the clients of a leaving replica, the best first. */
export function successorsOf(router: Router, near = router.region): readonly ReplicaId[] {
  const able = nearFirst(
    router,
    votersOf(router).filter((id) => isUp(router, id) && !isLeaving(router, id)),
    near,
  );
  return [...able.filter((id) => !isSlow(router, id)), ...able];
}

interface Standing {
  /** Whether this replica served all partitions at the last check, and since when that has been so. */
  serves: boolean;
  sinceMs: number;
  /** Follows `serves` with a delay, so that neither an election nor a brief recovery moves clients. */
  isAble: boolean;
  standIn: ReplicaId | null;
}

/** Chooses the peer that takes this replica's clients while it has a slow disk, or cannot serve all partitions. */
export class StandIns {
  readonly #router: Router;
  readonly #downAfterMs: number;
  readonly #hasAddress: (id: ReplicaId) => boolean;
  readonly #standings = new Map<string, Standing>();

  constructor(router: Router, downAfterMs: number, hasAddress: (id: ReplicaId) => boolean) {
    this.#router = router;
    this.#downAfterMs = downAfterMs;
    this.#hasAddress = hasAddress;
  }

  /** Null if this replica is fit, or no peer is fitter. Undefined while the peers have yet to answer. */
  choose({ name }: Keyspace, nowMs: number): ReplicaId | null | undefined {
    const router = this.#router;
    const { health } = router;
    const serves = health.serves(name);
    const standing = this.#standings.get(name) ?? { serves, sinceMs: nowMs, isAble: serves, standIn: null };
    this.#standings.set(name, standing);
    if (serves !== standing.serves) Object.assign(standing, { serves, sinceMs: nowMs });
    const delayMs = !serves ? this.#downAfterMs / 2 : standing.standIn === null ? 0 : this.#downAfterMs;
    if (nowMs - standing.sinceMs >= delayMs) standing.isAble = serves;
    if (standing.isAble && !isSlow(router, router.self)) return (standing.standIn = null);
    const serving = health.peersServing(name);
    if (serving === null) return undefined;
    const isUsable = (id: ReplicaId): boolean =>
      this.#hasAddress(id) && isUp(router, id) && !isLeaving(router, id) && !isSlow(router, id);
    const able = nearFirst(router, serving.filter(isUsable));
    // The stand-in stays through an election of its own, unless another peer serves.
    const kept = standing.standIn !== null && isUsable(standing.standIn) ? standing.standIn : null;
    return (standing.standIn = kept !== null && able.includes(kept) ? kept : (able[0] ?? kept));
  }

  /** Whether the last choice for the keyspace was a peer. */
  has({ name }: Keyspace): boolean {
    return (this.#standings.get(name)?.standIn ?? null) !== null;
  }

  forgetAllBut(keyspaces: readonly Keyspace[]): void {
    const names = new Set(keyspaces.map(({ name }) => name));
    for (const name of this.#standings.keys()) if (!names.has(name)) this.#standings.delete(name);
  }
}

interface Loss {
  readonly peer: ReplicaId;
  readonly keyspace: string;
  readonly atMs: number;
  /** Publishes the switch away from the peer. Returns false if the keyspace has no master to name yet. */
  readonly announce: (keyspace: Keyspace) => boolean;
  isAnnounced: boolean;
}

/**
 * Times the `+switch-master` events for lost peers. A replica that is cut off cannot tell that from the death of the others,
 * and a leaderless keyspace lets it go on serving. The majority therefore announces first, and again after the minority has.
 */
export class LostPeers {
  readonly #router: Router;
  readonly #downAfterMs: number;
  #losses: readonly Loss[] = [];

  constructor(router: Router, downAfterMs: number) {
    this.#router = router;
    this.#downAfterMs = Math.max(downAfterMs, 2 * SWITCH_DELAY_MS.election);
  }

  add(loss: Omit<Loss, 'isAnnounced'>): void {
    this.#losses = [...this.#losses, { ...loss, isAnnounced: false }];
  }

  check(nowMs: number): void {
    if (this.#losses.length === 0) return;
    const router = this.#router;
    const voters = votersOf(router);
    const hasMajority = 2 * voters.filter((id) => isUp(router, id)).length > voters.length;
    this.#losses = this.#losses.filter((loss) => {
      const keyspace = router.keyspace(loss.keyspace);
      if (keyspace === undefined || isUp(router, loss.peer) || (loss.isAnnounced && !hasMajority)) return false;
      const firstMs = hasMajority ? SWITCH_DELAY_MS.election : this.#downAfterMs;
      if (nowMs - loss.atMs < (loss.isAnnounced ? 2 * this.#downAfterMs : firstMs)) return true;
      if ((!hasMajority && !router.health.serves(keyspace.name)) || !loss.announce(keyspace)) return true;
      const isRepeated = !loss.isAnnounced && !keyspace.can.order;
      loss.isAnnounced = true;
      return isRepeated;
    });
  }
}
