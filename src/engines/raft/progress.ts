import type { LogIndex } from '../../base/brand.js';
import type { PeerProgress } from '../engine.js';
import { LogProgress } from '../log/progress.js';

/** A removed member counts nowhere. It still gets the entry that removed it, once that is committed. */
export interface Leaving {
  readonly index: LogIndex;
  readonly sinceTick: number;
}

/** What a leader knows of one follower. */
export class Progress extends LogProgress<'snapshot'> {
  /** Probe: our logs differ where ours is cut away, so that a snapshot must wait for one more answer. */
  compares = false;
  /** It has committed entries that our log lacks (lost-history.ts). */
  diverged = false;
  /** It has answered since we began to track it: what a change of membership relies on (rules M6, M8). */
  hasResponded = false;
  /** The commit index that the follower has, once everything on its way arrives. */
  commitSent: LogIndex = 0 as LogIndex;
  /** The last round of heartbeats in whose answer it agreed to quiescence; 0: it has not, or not any more. */
  quiescentRound = 0;
  /** The entry that brought it in, where this leader appended that; 0: it was a member before. */
  joinedAt = 0 as LogIndex;
  /** Set when the membership in force does not list it any more; see Leaving. */
  leaving: Leaving | null = null;
  /** The follower waits (forwarded proposal, read) for the commit index to reach this. */
  commitToSend: LogIndex = 0 as LogIndex;
  /** It had acknowledged the last commit index when that was reached (thrift.ts). */
  inCommitQuorum = true;
  /** It had answered the last confirmed round when that was confirmed. */
  inRoundQuorum = true;
  /** When it was last sent all entries that it lacked. */
  entriesTick = -1;
  /** When it was last sent a heartbeat. */
  roundTick = -1;

  noteReceived(tick: number): void {
    this.activeTick = tick;
    this.hasResponded = true;
  }

  override becomeProbe(next?: LogIndex): void {
    super.becomeProbe(next);
    this.commitSent = Math.min(this.commitSent, this.match) as LogIndex;
  }

  override reset(): void {
    this.commitSent = 0 as LogIndex;
    super.reset();
  }

  becomeSnapshot(): void {
    this.begin('snapshot');
  }

  status(activeSinceTick: number): PeerProgress {
    return {
      peer: this.peer,
      state: this.state,
      matchIndex: this.match,
      nextIndex: this.next,
      inflightMessages: this.inflight.count,
      recentlyActive: this.activeTick >= activeSinceTick,
    };
  }
}
