import type { ReplicaId } from '../../base/brand.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { LinkTimings } from './timings.js';

/** The ping intervals in which a peer that has replied to a probe must answer on the link itself. A pong is due in each. */
const PROOF_INTERVALS = 1.5;
/** The ping intervals between two attempts to dial directly while a tunnel is in use. */
const TRIAL_TICKS = 2;
/**
 * A direct path that fails again within RELAPSE_TICKS passes handshakes but no traffic, as with a wrong MTU. Each relapse
 * keeps the tunnel RELAPSE_FACTOR times as long, up to HOLD_TICKS_MAX.
 */
const RELAPSE_TICKS = 60;
const RELAPSE_FACTOR = 8;
const HOLD_TICKS_MAX = 600;

/** The state and the actions of an outbound link that a detour needs. */
export interface DetouredLink {
  /** False while the peer refuses this replica, which no other path would change, or a tunnel is being opened. */
  mayDetour(): boolean;
  isTunnelled(): boolean;
  /** Tries the link's own path now, and probes the paths through other replicas. */
  probe(): void;
  openTunnel(via: ReplicaId): void;
  /** Dials the peer directly, beside the tunnel, unless such a trial is in progress. */
  tryDirect(): void;
}

/**
 * Decides when an outbound link moves into a tunnel, and when it tries to move back. A link moves only if the peer replies
 * through a third replica and then still does not answer on the link, so a dead or paused peer changes nothing.
 */
export class Detour {
  readonly #timings: LinkTimings;
  readonly #scheduler: Scheduler;
  readonly #link: DetouredLink;
  #unansweredTicks = 0;
  /** True from a probe until the peer answers on the link. */
  #isDoubted = false;
  #hasProbedSinceTick = false;
  #cancelProof: (() => void) | null = null;
  #holdTicks = TRIAL_TICKS;
  #ticksUntilTrial = 0;
  #ticksSinceReturn = Infinity;

  constructor(timings: LinkTimings, scheduler: Scheduler, link: DetouredLink) {
    this.#timings = timings;
    this.#scheduler = scheduler;
    this.#link = link;
  }

  /** Called once per ping interval. */
  tick(): void {
    this.#hasProbedSinceTick = false;
    this.#ticksSinceReturn++;
    if (++this.#unansweredTicks * this.#timings.pingIntervalMs >= this.#timings.probeAfterMs) this.probe();
    if (!this.#link.isTunnelled() || --this.#ticksUntilTrial > 0) return;
    this.#ticksUntilTrial = TRIAL_TICKS;
    this.#link.tryDirect();
  }

  /** Also called for a probe from the peer, so that both directions move together and no answer is lost in between. */
  probe(): void {
    if (this.#hasProbedSinceTick || this.#cancelProof !== null || !this.#link.mayDetour()) return;
    this.#hasProbedSinceTick = this.#isDoubted = true;
    this.#link.probe();
  }

  onProbeReply(via: ReplicaId): void {
    if (!this.#isDoubted) return;
    this.#cancelProof ??= this.#scheduler.after(PROOF_INTERVALS * this.#timings.pingIntervalMs, () => {
      this.#cancelProof = null;
      this.#isDoubted = false;
      if (!this.#link.mayDetour()) return;
      const isRelapse = this.#ticksSinceReturn < RELAPSE_TICKS;
      this.#holdTicks = isRelapse ? Math.min(RELAPSE_FACTOR * this.#holdTicks, HOLD_TICKS_MAX) : TRIAL_TICKS;
      this.#ticksUntilTrial = this.#holdTicks;
      this.#ticksSinceReturn = Infinity;
      this.#link.openTunnel(via);
    });
  }

  /** Reports that the peer has answered on the link. */
  onAnswered(): void {
    this.#unansweredTicks = 0;
    this.#isDoubted = false;
    this.stop();
  }

  /** Reports that the link has moved from its tunnel back to the direct path. */
  onReturned(): void {
    this.#ticksSinceReturn = 0;
  }

  stop(): void {
    this.#cancelProof?.();
    this.#cancelProof = null;
  }
}
