import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { EngineMessage } from '../../engines/messages.js';
import type { PageDigest } from '../../kv/page-digest.js';
import type { KvReader } from '../../kv/types.js';
import type { LogRecord } from '../../storage/storage.js';
import type { ReclaimOrder } from './common/log-retention.js';

/** The messages and WAL records that one drain of a member produces. */
export interface MemberOutput {
  /** Messages that may be sent at once. */
  readonly messages: readonly EngineMessage[];
  /** Messages that wait until all WAL records so far, including this drain's, are durable. */
  readonly afterPersist: readonly EngineMessage[];
  readonly persist: MemberRecords | null;
}

export interface MemberRecords {
  /** The number that `onPersisted` reports once the records are durable. */
  readonly batch: number;
  readonly records: readonly LogRecord[];
  readonly mustSync: boolean;
}

/** One replica's instance of one group, for any engine, as loop/turns.ts drives it. */
export interface GroupMember {
  readonly group: GroupId;
  /** The live keys of the applied state, valid only within the current turn. */
  readonly reader: KvReader;
  /** True if this member has applied all writes that it knows to exist. */
  readonly caughtUp: boolean;
  /**
   * True if the member needs only an occasional tick until its next event. Absent for engines that never become
   * quiescent.
   */
  readonly quiescent?: boolean;
  /** True if a quiescent member has keys that expire, and so needs ticks more often. */
  readonly waitsForTime?: boolean;
  /** True once the copy is known to differ from the majority's and awaits its rebuild. No peer then gets a snapshot of it. */
  withholdsState: boolean;
  /** Hashes a bounded part of the applied state; null if that is not possible now. Throws `checkpoint_corrupt`. */
  digestPage(start: string): PageDigest | null;
  onMessage(message: EngineMessage): void;
  onPeerUp(peer: ReplicaId): void;
  onPeerDown(peer: ReplicaId): void;
  /** Voids the votes and acknowledgements of a peer that has lost its state. */
  forget(peer: ReplicaId): void;
  /** Reports that `peer` has been silent for `ticks`, or for an unknown time (0). */
  onSilent?(peer: ReplicaId, ticks: number): void;
  /** Reports a message that the peer link did not accept. */
  onDropped(message: EngineMessage): void;
  /** Reports that peers refuse this replica because it was removed from the cluster. */
  onRemoved(): void;
  /** Voids leases and other time-based guarantees, because the event loop has stalled. */
  onStalled(): void;
  /** Sends the clock reports that are due, without waiting for a tick. */
  exchangeClocks(nowMs: number): void;
  /**
   * Messages that tell the group that this member is alive while the event loop is blocked. They change no state here,
   * and confirm no read and no lease.
   */
  keepAlives?(): readonly EngineMessage[];
  /** Advances the engine by `ticks` and checks client deadlines. With 0 ticks only the deadlines are checked. */
  tick(ticks: number, nowMs: number): void;
  /** The ticks until the member needs `tick`, at least 1. It gets one per heartbeat interval in any case. */
  readonly dueTicks: number;
  /** True while the engine needs `advance` at each tick, to notice a peer that does not answer a request. */
  readonly awaitsAnswers?: boolean;
  /** Advances only the engine, by ticks that precede `dueTicks`. */
  advance(ticks: number): void;
  /** Seals the open batches and takes the engine's effects; null if there are none. */
  drain(): MemberOutput | null;
  onPersisted(batch: number): void;
  /** Applies committed entries and answers their waiters. */
  apply(): void;
  /** Frees the disk space that the member's memtable and log hold. Resolves when that is durable. */
  reclaim(order: ReclaimOrder): Promise<void>;
  /** Aborts the maintenance that waits for the WAL, which has failed. */
  cancelMaintenance(): void;
  /**
   * Takes a state that lacks committed changes out of use: it is never stored, hashed or sent to a peer. The engine keeps
   * running, so that the writes in flight complete. Reads that the state cannot serve get `refusal`.
   */
  halt(damage: KvorumError, refusal: KvorumError): void;
  /** Stops the member. Waiting requests that may have taken effect get `unknown`, the others `certain`. */
  stop(unknown: KvorumError, certain: KvorumError): void;
  close(): Promise<void>;
}
