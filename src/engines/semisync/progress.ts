import { indexAfter, type LogIndex } from '../../base/brand.js';
import { LogProgress } from '../log/progress.js';
import type { FollowerStatus } from './semisync.js';

/** What a leader knows of one follower. */
export class Progress extends LogProgress<'fullsync'> {
  /** It applied what we do not have; until the snapshot that replaces its state was sent, nothing that it said counts. */
  replaces = false;
  /** It is probed because a relay lost an append. The follower itself is in order, and takes entries again after one round trip. */
  resumes = false;
  /** Last time that it had everything, or took something more. Not at all in this epoch: -Infinity. */
  keptUpTick = Number.NEGATIVE_INFINITY;
  /** Its clock, as of its last answer. */
  clock = 0;
  /** See Heartbeat. */
  fresh: { readonly commit: LogIndex; readonly clock: number } = { commit: 0 as LogIndex, clock: 0 };

  override becomeReplicate(): void {
    this.resumes = false;
    super.becomeReplicate();
  }

  becomeFullsync(replaces: boolean): void {
    this.resumes = false;
    if (replaces) this.match = 0 as LogIndex;
    this.replaces = replaces;
    this.begin('fullsync');
  }

  /**
   * rule Q1: it follows, in our epoch, and its acknowledgements keep up. One that answers heartbeats while its
   * disk is stalled is not available.
   */
  isAvailable(tick: number, maxLagTicks: number): boolean {
    return (this.state === 'replicate' || this.resumes) && tick - this.keptUpTick <= maxLagTicks;
  }

  status(tick: number, maxLagTicks: number): FollowerStatus {
    const follows = this.isAvailable(tick, maxLagTicks) ? 'online' : 'lagging';
    return {
      peer: this.peer,
      state: this.state === 'replicate' ? follows : this.state,
      durableIndex: this.match,
      sentIndex: indexAfter(this.next, -1),
      silentTicks: tick - this.activeTick,
    };
  }
}
