import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { ClockMessage } from '../../../engines/messages.js';

/** Maximum offset between clocks that count as agreeing: a delayed report makes its sender's clock look this late. */
export const AGREE_MS = 2000;
/** How long after its start or a sleep a leader holds writes, while it waits for the peers' clocks. */
export const ALONE_MS_MAX = 5000;
/** How long after a sleep other requests wait for those clocks. */
export const CONFIRM_MS_MAX = 1000;
/** The interval at which a replica that waits requests the missing clock reports. */
export const ASK_AGAIN_MS = 100;

/** The cluster's time (leaderless/cluster-time.ts), as groups with a leader use it. All times are milliseconds since 1970. */
export interface AgreedTime {
  /** The median of the known clocks; of two middle clocks that differ, the earlier one. */
  nowMs(): number;
  /** The cluster time if most clocks are known and agree, otherwise 0. */
  agreedMs(): number;
  /** The cluster time less all clock steps that may be recent, so that its advance proves elapsed time (TIME.md). */
  floorMs(): number;
  /** The cluster time, or the later of two middle clocks that differ; 0 while only the local clock is known. */
  latestMs(): number;
  /** The forward step of most clocks that `nowMs` omits so far, and that a new time to live must include; otherwise 0. */
  stepMs(): number;
  /** For how long the peers have left a sleep or clock step of this machine undecided; null without one. `nowMs` omits it. */
  undecidedMs(): number | null;
  /** Records a peer's clock report: its wall clock, its `agreedMs` and its `floorMs`. */
  observe(from: ReplicaId, wallMs: number, agreedMs: number, floorMs?: number): void;
  /** Detects a jump of this replica's clock. Called at each tick. */
  check(): void;
  /** Whether this replica has a sample of the peer's clock. */
  knows(peer: ReplicaId): boolean;
  /**
   * True if a clock report to `to` is due, however many groups ask. Reports go out every second with `hasExpiries`, and
   * otherwise only when the peer needs an update, so that an idle cluster stays idle.
   */
  isDue(to: ReplicaId, hasExpiries: boolean): boolean;
}

/** This replica's clock readings for a peer. `asks` requests the peer's in return. */
export function clockReport(
  time: AgreedTime,
  clock: Clock,
  from: ReplicaId,
  to: ReplicaId,
  asks: boolean,
): ClockMessage {
  const wallMs = Math.max(0, Math.floor(clock.wallMs()));
  const agreedMs = time.agreedMs();
  const floorMs = agreedMs === 0 ? 0 : Math.max(0, time.floorMs());
  return { type: 'clockReport', from, to, wallMs, agreedMs, floorMs, asks };
}

/** A cluster time that follows the local clock alone, for a member without peers. */
export function ownTime(clock: Clock): AgreedTime {
  const nowMs = (): number => Math.max(1, clock.wallMs());
  return {
    nowMs,
    agreedMs: nowMs,
    floorMs: nowMs,
    latestMs: nowMs,
    stepMs: () => 0,
    undecidedMs: () => null,
    observe: () => undefined,
    check: () => undefined,
    knows: () => true,
    isDue: () => false,
  };
}
