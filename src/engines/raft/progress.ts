import type { LogIndex } from '../../base/brand.js';
import type { PeerProgress } from '../engine.js';
import { LogProgress } from '../log/progress.js';

/** A removed member, which counts in no quorum but is still sent its removal entry and that entry's commit. */
export interface Leaving {
  readonly index: LogIndex;
  readonly sinceTick: number;
}

/** A Raft leader's replication progress for one follower. */
export class Progress extends LogProgress<'snapshot'> {
  /** True if the logs differ in the leader's compacted prefix, so that one comparison must precede a snapshot. */
  compares = false;
  /** True if the follower holds committed entries that the leader lacks (lost-history.ts). */
  diverged = false;
  /** True once the follower has answered this leader; membership changes require that (rules M6, M8). */
  hasResponded = false;
  /** The commit index that the follower will know once all messages in flight arrive. */
  commitSent: LogIndex = 0 as LogIndex;
  /** The last heartbeat round in which the follower accepted quiescence; 0 if it does not currently accept. */
  quiescentRound = 0;
  /** The last heartbeat round that the follower has answered with the promise for a lease. */
  promisedRound = 0;
  /** The length of that promise. */
  promiseMs = 0;
  /** Index of the entry that added the follower, if this leader appended it; otherwise 0. */
  joinedAt = 0 as LogIndex;
  /** Set once the active membership no longer lists the follower. */
  leaving: Leaving | null = null;
  /** The commit index that the follower is waiting for, to answer a forwarded proposal or a read. */
  commitToSend: LogIndex = 0 as LogIndex;
  /** True if the follower was in the quorum that last advanced the commit index (deferred-replication.ts). */
  inCommitQuorum = true;
  /** True if the follower was in the quorum that confirmed the last heartbeat round. */
  inRoundQuorum = true;
  /** Tick at which the follower was last sent the log up to its end. */
  entriesTick = -1;
  /** Tick at which the follower last asked for a commit index on behalf of its clients. */
  expeditedTick = Number.NEGATIVE_INFINITY;

  /** The follower holds every entry that the leader had at this tick. */
  currentAtTick = Number.NEGATIVE_INFINITY;
  /** The leader's last index at `#markTick`, whose acknowledgement advances `currentAtTick`. */
  #markIndex = 0;
  #markTick = Number.NEGATIVE_INFINITY;

  /** Measures the follower's lag in ticks, after its match index has advanced. */
  noteAdvanced(lastIndex: LogIndex, tick: number): void {
    if (this.match < this.#markIndex) return;
    this.currentAtTick = this.#markTick;
    this.#markIndex = lastIndex;
    this.#markTick = tick;
  }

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
