import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId } from '../../base/brand.js';
import { InflightWindow } from './inflight.js';

/** An append sent once for several followers: the relay forwards it to the others (relays.ts). */
interface RelayedAppend {
  readonly tick: number;
  readonly relay: LogProgress<string>;
  readonly followers: readonly LogProgress<string>[];
}

/**
 * The leader's replication progress for one follower, in one of these states:
 *
 *     probe       searching for the match point: one append at a time, until it or a heartbeat is answered
 *     replicate   pipelined appends within the in-flight window; `next` runs ahead of `match`
 *
 * `Other` names an engine's additional states, in which the follower needs compacted entries or has a divergent log. No
 * append is sent in them until a snapshot has reconnected the logs.
 */
export abstract class LogProgress<Other extends string> {
  readonly peer: ReplicaId;
  readonly inflight: InflightWindow;
  state: 'probe' | 'replicate' | Other = 'probe';
  /** Raft's matchIndex: the highest index known to be durable on the follower and equal to the leader's. */
  match: LogIndex = 0 as LogIndex;
  /** Raft's nextIndex: the next index to send, always above `match` (rule A3). */
  next: LogIndex;
  /** True while a probe is unanswered; no further append is sent. */
  paused = false;
  /** Requests an append even without entries, to learn the follower's position (rule A4). */
  wantsEmpty = false;
  /** Highest heartbeat round that the follower acknowledged (rule L2). */
  ackedRound = 0;
  /** Tick of the follower's last message, or of the start of tracking. Snapshots require recent activity (rule S12). */
  activeTick: number;
  /** The last relayed append that included this follower; null if there was none since it left the probe state. */
  shared: RelayedAppend | null = null;
  /** Tick until which this follower bypasses relays, because a relayed append was lost. */
  directUntilTick = 0;

  constructor(peer: ReplicaId, next: LogIndex, tick: number, window: { messages: number; bytes: number }) {
    this.peer = peer;
    this.next = next;
    this.activeTick = tick;
    this.inflight = new InflightWindow(window.messages, window.bytes);
  }

  /** The stream of the checkpoint at `index` has ended. After a failure a heartbeat response is awaited, to avoid a tight loop of snapshots. */
  onSnapshotSent(index: LogIndex, ok: boolean): void {
    this.becomeProbe(indexAfter(ok && index > this.match ? index : this.match));
    if (!ok) this.paused = true;
  }

  becomeProbe(next: LogIndex = indexAfter(this.match)): void {
    assert(next > this.match, 'A3: next stays above match');
    this.begin('probe', next);
    this.shared = null;
  }

  becomeReplicate(): void {
    this.begin('replicate');
  }

  protected begin(state: 'probe' | 'replicate' | Other, next: LogIndex = indexAfter(this.match)): void {
    this.state = state;
    this.next = next;
    this.paused = false;
    this.inflight.clear();
  }

  /** Records that an append with `entries`, ending at `lastIndex`, was sent. */
  noteSent(lastIndex: LogIndex, entries: readonly { readonly payload: Uint8Array }[]): void {
    this.wantsEmpty = false;
    if (this.state === 'probe') this.paused = true;
    else if (entries.length > 0) {
      let bytes = 0;
      for (const entry of entries) bytes += entry.payload.length;
      this.inflight.add(lastIndex, bytes);
      this.next = indexAfter(lastIndex);
    }
  }

  /** Discards the follower's acknowledgements and probes again. Lowering `match` is always safe. */
  reset(): void {
    const { next } = this;
    this.match = 0 as LogIndex;
    this.becomeProbe(next);
  }

  /** Records an acknowledgement up to `index`. Returns true if `match` advanced. */
  acknowledge(index: LogIndex): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = indexAfter(index);
    return true;
  }
}
