import type { LogIndex, ReplicaId } from '../../base/brand.js';
import { relayOrder, type Regions } from '../regions.js';
import type { LogProgress } from './progress.js';

/**
 * Entries that several followers of another region lack cross the distance once: the leader sends the request to one of them, the relay,
 * with the names of the others. The relay passes it on in the leader's name, and the answers go to the leader directly.
 *
 * A request that was passed on is one that the leader has sent, late or never: nothing that links do not do as well. Where one is lost
 * the next one is rejected, and the follower is sent everything directly for a while.
 */

/** A relay has answered within this many heartbeats. */
const SILENT_HEARTBEATS_MAX = 3;
/** A follower that a relay has failed is sent everything directly for so many election timeouts. */
const DIRECT_TIMEOUTS = 10;

type Follower = LogProgress<string>;

/** What relays depend on, of the state of a core. */
interface Leader<P extends Follower = Follower> {
  readonly options: {
    readonly regions?: Regions | undefined;
    readonly heartbeatTicks: number;
    readonly electionTicks: readonly [min: number, max: number];
  };
  readonly tick: number;
  readonly log: { readonly lastIndex: LogIndex };
  readonly progress: ReadonlyMap<ReplicaId, P>;
}

/** The members of each other region that has several, in the order in which they are preferred as relays. */
export interface DistantFollowers<Members> {
  /** Of which they were computed. */
  readonly members: Members;
  readonly byRegion: readonly (readonly ReplicaId[])[];
}

export function followersByRegion(
  regions: Regions,
  ids: readonly ReplicaId[],
  self: ReplicaId,
): readonly (readonly ReplicaId[])[] {
  const orders = ids.map((id) => relayOrder(regions, ids, self, id));
  return orders.filter((order, at) => order.length > 1 && order[0] === ids[at]);
}

/** Those of one region that can share the next append. Null when no two of them are at the same position, or there is nothing to send. */
export function nextShared<P extends Follower>(
  state: Leader<P>,
  ids: readonly ReplicaId[],
): { readonly relay: P; readonly others: readonly P[] } | null {
  const ready = ids.flatMap((id) => {
    const progress = state.progress.get(id);
    return progress !== undefined && takesPart(state, progress) ? [progress] : [];
  });
  const silentTick = state.tick - SILENT_HEARTBEATS_MAX * state.options.heartbeatTicks;
  const relay = ready.find((each) => each.activeTick >= silentTick && !awaitsRelay(state, each));
  const others = ready.filter((each) => each !== relay && each.next === relay?.next);
  return relay === undefined || others.length === 0 || waitsForOthers(state, relay) ? null : { relay, others };
}

function takesPart({ log, options, tick }: Leader, progress: Follower): boolean {
  const { directUntilTick, inflight, next, peer } = progress;
  if (progress.state !== 'replicate' || inflight.full || next > log.lastIndex) return false;
  return tick >= directUntilTick && options.regions?.relays(peer) === true;
}

/** An append went to `relay`, which passes it on to `others`. */
export function noteShared({ tick }: Leader, relay: Follower, others: readonly Follower[]): void {
  const shared = { tick, relay, followers: [relay, ...others] };
  for (const follower of shared.followers) follower.shared = shared;
}

/** The follower has rejected an append. True when a relay may have lost the one before. */
export function noteRejected({ options, tick }: Leader, progress: Follower): boolean {
  if (progress.shared === null) return false;
  progress.directUntilTick = tick + DIRECT_TIMEOUTS * options.electionTicks[1];
  return true;
}

/** Entries went to it through a relay within a heartbeat interval. */
function wasShared({ options, tick }: Leader, { shared }: Follower): boolean {
  return shared !== null && tick - shared.tick < options.heartbeatTicks;
}

/** What is on its way through a relay takes longer than what is sent directly, which would come first and be rejected. */
export function awaitsRelay(state: Leader, progress: Follower): boolean {
  return wasShared(state, progress) && progress.shared?.relay !== progress && progress.inflight.count > 0;
}

/**
 * The windows of others in its region are full, and their acknowledgements are due: if it went ahead, each one would have to be sent
 * everything by itself.
 */
export function waitsForOthers(state: Leader, progress: Follower): boolean {
  if (!wasShared(state, progress)) return false;
  return progress.shared?.followers.some(({ inflight, next }) => inflight.full && next === progress.next) === true;
}
