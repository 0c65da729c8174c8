import { assertDefined } from '../../../base/assert.js';
import type { ReplicaId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { performance, sleep } from '../../../base/timers.js';
import type { Keyspace, Promotion, Router } from '../../../replica/router.js';
import { adminOf, heldGroups } from '../../../replica/routing/keyspace-admin.js';
import { askReplica, failureIn, inEachGroup } from './each-partition.js';
import type { JsonObject } from '../format/json.js';
import { databasesLike, heldViews, notLeader, semisyncView } from '../views/semisync.js';

/** Timeout for a semisync promotion, which waits for the promises of the other members. */
export const PROMOTION_MS_MAX = 60_000;

/** The pause before a database's promotion is repeated, which is shorter than that between its automatic ones. */
const BUSY_PAUSE_MS = 50;

function promotionDocument(keyspace: Keyspace, promotion: Promotion): JsonObject {
  const { epoch, leader, lossPossible, promised, required, writeQuorum } = promotion;
  const how = { promised, required, loss_possible: lossPossible, write_quorum: writeQuorum };
  return { keyspace: keyspace.name, leader, epoch, ...how };
}

/**
 * Promotes this replica in all partitions of a keyspace that it holds. The document shows the promotion with the
 * greatest risk of loss. A forced promotion in the default keyspace includes the undeclared databases, which by
 * themselves follow its leader only if that loses no write.
 */
export async function promoteSelf(
  router: Router,
  keyspace: Keyspace,
  force: boolean,
  writeQuorum: number | undefined,
): Promise<JsonObject> {
  const databases = force ? databasesLike(router, keyspace).filter((each) => heldGroups(each).length > 0) : [];
  const promoteIn = (each: Keyspace): Promise<readonly Promotion[]> => promoteHeld(router, each, force, writeQuorum);
  const [own, others] = await Promise.all([promoteIn(keyspace), Promise.allSettled(databases.map(promoteIn))]);
  const shown = own.reduce((one, other) => (one.lossPossible || other.promised.length === 0 ? one : other));
  const all = [...own, ...others.flatMap((other) => (other.status === 'fulfilled' ? other.value : []))];
  const lossPossible = all.some((promotion) => promotion.lossPossible);
  const loss = lossPossible ? ', and acknowledged writes may be lost' : '';
  const failure = failureIn(databases, others, `${router.self} leads ${keyspace.name}${loss}. It does not lead`);
  if (failure !== null) throw failure;
  return {
    ...promotionDocument(keyspace, { ...shown, lossPossible }),
    ...(keyspace.partitions !== undefined && { partitions: own.length }),
    ...(databases.length > 0 && { databases: databases.map(({ name }) => name) }),
  };
}

async function promoteHeld(
  router: Router,
  keyspace: Keyspace,
  force: boolean,
  writeQuorum: number | undefined,
): Promise<readonly Promotion[]> {
  // An undeclared database is busy while it tries to follow the default keyspace's leader without force.
  const untilMs = force && parseDatabaseName(keyspace.name) !== null ? performance.now() + PROMOTION_MS_MAX / 2 : 0;
  const groups = heldViews(router, keyspace).map((view) => view.keyspace);
  return await inEachGroup(groups, async (group) => {
    for (; ; await sleep(BUSY_PAUSE_MS)) {
      try {
        return await heldViews(router, group)[0].control.promote(force, writeQuorum);
      } catch (error) {
        if (toKvorumError(error).code !== 'busy' || performance.now() >= untilMs) throw error;
      }
    }
  });
}

/**
 * Transfers the leadership of a semisync group. The target collects the promises itself, so the request is sent on to
 * it; the default target is the most advanced follower. `mayAsk` is false for a request that was forwarded already.
 */
export async function promoteTarget(
  router: Router,
  group: Keyspace,
  target: ReplicaId | null,
  mayAsk: boolean,
): Promise<JsonObject> {
  const chosen = target ?? mostAdvanced(router, group);
  if (chosen === router.self) {
    const control = assertDefined(adminOf(group).semisync, 'the group has a write quorum');
    return promotionDocument(group, await control.promote(false));
  }
  if (!mayAsk)
    throw new KvorumError('cannot_connect', `${chosen} has to promote itself, and cannot be asked over HTTP`);
  return await askToLead(router, group, chosen, PROMOTION_MS_MAX);
}

function askToLead(router: Router, group: Keyspace, chosen: ReplicaId, timeoutMs: number): Promise<JsonObject> {
  return askReplica(router, chosen, { path: '/admin/promote', body: { keyspace: group.name }, timeoutMs });
}

/** Asks the most advanced follower to take over from a leader that is shutting down. Rejects if the promotion fails. */
export async function handOverQuorum(router: Router, keyspace: Keyspace, timeoutMs: number): Promise<void> {
  await askToLead(router, keyspace, mostAdvanced(router, keyspace), timeoutMs);
}

function mostAdvanced(router: Router, keyspace: Keyspace): ReplicaId {
  const followers = semisyncView(keyspace)?.engine.followers ?? [];
  if (keyspace.leader()?.isSelf !== true) throw notLeader(router, keyspace);
  // A follower that is being removed refuses the promotion.
  const online = followers.filter(({ peer, state }) => state === 'online' && !router.departure.includes(peer));
  const fast = online.filter(({ peer }) => !router.health.slow.includes(peer));
  const [best] = (fast.length > 0 ? fast : online).toSorted((one, other) => other.durableIndex - one.durableIndex);
  if (best !== undefined) return best.peer;
  throw new KvorumError('transfer_failed', 'No follower keeps up with the leader: name the target to have it tried');
}
