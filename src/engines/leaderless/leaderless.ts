import type { OriginId, ReplicaId } from '../../base/brand.js';
import type { Engine } from '../engine.js';
import type { LeaderlessEffects, LeaderlessEvent, LeaderlessStatus } from './events.js';
import type { Dot, OriginBatch, Vector } from './types.js';

/** One member of a leaderless group (DESIGN.md): `step` and `drain`, plus cheap accessors for the driver. */
export interface Leaderless extends Engine<LeaderlessEvent, LeaderlessEffects, LeaderlessStatus> {
  readonly engine: 'lww' | 'causal';
  /** The origin that this replica writes under now. */
  readonly origin: OriginId;
  readonly boot: number;
  /** A random 32-bit id of this run of the process. */
  readonly run: number;
  readonly members: readonly ReplicaId[];
  readonly state: LeaderlessStatus['state'];
  /** True if writes are accepted at once instead of being parked. */
  readonly writable: boolean;
  /** True while a local batch is not durable, or a durable batch is not drained. */
  readonly hasUndelivered: boolean;
  /** True once the member has all that its peers' first digests reported, and is not in a full sync. */
  readonly ready: boolean;
  /** True during a full sync, and after a start until the member may write. */
  readonly syncing: boolean;
  /** True if the member needs no ticks and no gossip rounds until its next event. */
  readonly quiescent: boolean;
  /** True if `peer` is a member whose link is believed to be up. */
  isConnected(peer: ReplicaId): boolean;
  /** The version vector of durable batches, all delivered by the next drain. Mutated in place; copy it to keep it. */
  readonly vector: Vector;
  /** A new map with the boot count of each origin's last durable batch. */
  readonly boots: Vector;
  /** Boot count of the retained batch at a position; 0 if unknown. */
  bootOf(origin: OriginId, seq: number): number;
  /** The durable batch at a position; undefined if it is not retained. */
  batchAt(origin: OriginId, seq: number): OriginBatch | undefined;
  /** Current value of the Lamport clock. */
  readonly counter: number;
  /** The highest Lamport counter among locally durable batches. */
  readonly durableCounter: number;
  readonly stable: number;
  /** A version vector that covers every write up to `stable`. */
  readonly stableVector: Vector;
  /** True if every batch of `vector` that is missing here is known to be above `counter`. */
  lacksOnlyAbove(vector: Vector, counter: number): boolean;
  /** Counter up to which tombstones may have been collected here. */
  readonly collectedTo: number;
  /** Counter up to which every write is applied here and no further write can arrive. */
  readonly closedTo: number;
  /** True while a batch below the collection point is missing. Neither side can then prove that a difference is enough. */
  readonly lacksLateBatch: boolean;
  /** The peers whose range hash differs at the same vector, although a scrub has run. */
  readonly differing: readonly ReplicaId[];
  /** Retired origins, which have no writer and are fully replicated. The checkpoint stores the list. */
  readonly retired: readonly OriginId[];
  isRetired(origin: OriginId): boolean;
  /** Number and size of the batches in the origin logs, which a checkpoint may compact. */
  readonly retained: { readonly batches: number; readonly bytes: number };
  /** A new vector of the positions durable on every member; compacting to it forces no full sync. */
  heldByAll(): Vector;
  /** The retained batches that some member is not known to hold, in the order of each origin. */
  unreplicated(): readonly OriginBatch[];
  /** Whether a salvaged batch is next in its origin, or is not durable yet. */
  readonly isSalvaging: boolean;
  /** Members that are not suspected of being down, self included. */
  aliveMembers(): readonly ReplicaId[];
  /** Members (self included) that are known to hold all of `dots` durably. */
  coverage(dots: readonly Dot[]): readonly ReplicaId[];
  /** The subset of `dots` that is not locally durable. */
  missing(dots: readonly Dot[]): readonly Dot[];
}
