import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { OrderedStatus } from '../../../engines/engine.js';
import type { Entry } from '../../../engines/entry.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { HardState } from '../../../engines/raft/events.js';
import type { MembershipPair } from '../../../engines/raft/membership.js';
import type { ReceivedChunk } from './snapshot-receiver.js';
import type { TransferEvent } from './transfers.js';
import type { MemberView } from '../../../engines/log/member.js';

/** The events that the raft and semisync engines have in common. */
export type OrderedEvent =
  | TransferEvent
  | { readonly type: 'tick' }
  | { readonly type: 'propose'; readonly id: number; readonly payload: Uint8Array }
  | { readonly type: 'stalled' }
  | { readonly type: 'forget'; readonly peer: ReplicaId }
  | { readonly type: 'persisted'; readonly batch: number }
  | { readonly type: 'applied'; readonly index: LogIndex };

/** The effects that the raft and semisync engines have in common. */
export interface OrderedEffects {
  readonly messages: readonly EngineMessage[];
  readonly afterPersist: readonly EngineMessage[];
  readonly persist: OrderedPersist | null;
  readonly committed: readonly Entry[];
  readonly sendSnapshots: readonly { readonly to: ReplicaId; readonly term: Term }[];
  readonly snapshotChunks: readonly ReceivedChunk[];
  readonly changed: { readonly role: string; readonly term: Term; readonly leader: ReplicaId | null } | null;
}

export interface OrderedPersist {
  readonly batch: number;
  readonly hardState: HardState | null;
  /** The memberships to store with the hard state; absent for an engine that does not report them. */
  readonly memberships?: MembershipPair | null;
  readonly entries: readonly Entry[];
  readonly mustSync: boolean;
}

/** A leader-based engine, as OrderedMember drives it. */
export interface OrderedEngine<Event, Effects extends OrderedEffects> extends MemberView {
  readonly hasEffects: boolean;
  /** True if the engine needs no ticks until its next event. Absent for an engine that always needs them. */
  readonly quiescent?: boolean;
  /** Not null while a leader has too few followers to commit. Absent for an engine whose leader then steps down. */
  shortage?(): object | null;
  step(event: Event | OrderedEvent): void;
  drain(): Effects;
  status(): OrderedStatus;
}
