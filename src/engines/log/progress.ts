import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId } from '../../base/brand.js';
import { InflightWindow } from './inflight.js';

/** Entries that were sent to several followers at once: to the relay, which passes them on to the others (relays.ts). */
interface SharedAppend {
  readonly tick: number;
  readonly relay: LogProgress<string>;
  readonly followers: readonly LogProgress<string>[];
}

/**
 * How far a leader knows its log to be on one follower.
 *
 *   probe      where do our logs meet? One append at a time, then wait for its answer or a heartbeat's
 *   replicate  pipelined appends within the window; `next` runs ahead of `match`
 *
 * `Other`: entries that it needs were cut away, or it has another history. Nothing is appended until a snapshot has reconnected the logs.
 */
export abstract class LogProgress<Other extends string> {
  readonly peer: ReplicaId;
  readonly inflight: InflightWindow;
  state: 'probe' | 'replicate' | Other = 'probe';
  /** Highest index known to be durable on the follower and equal to ours: what a commit counts. */
  match: LogIndex = 0 as LogIndex;
  /** The next index to send; always > match (rule A3). */
  next: LogIndex;
  /** Probe: an append is out and unanswered. */
  paused = false;
  /** An append must go out even if it carries no entries: to learn where the follower stands (rule A4). */
  wantsEmpty = false;
  /** Highest heartbeat round that the follower acknowledged (rule L2). */
  ackedRound = 0;
  /** Tick of the last message from the follower, or of when the leader began to track it. Only active ones get snapshots (rule S12). */
  activeTick: number;
  /** The last entries that went through a relay, to it or by it; null: none since it began to replicate. */
  shared: SharedAppend | null = null;
  /** A relay did not pass on everything: until then the follower is sent everything directly. */
  directUntilTick = 0;

  constructor(peer: ReplicaId, next: LogIndex, tick: number, window: { messages: number; bytes: number }) {
    this.peer = peer;
    this.next = next;
    this.activeTick = tick;
    this.inflight = new InflightWindow(window.messages, window.bytes);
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

  /** An append with `entries`, up to `lastIndex`, is on its way. */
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

  /** Nothing that the follower acknowledged can be relied on any more. Knowing less is always safe. */
  reset(): void {
    const { next } = this;
    this.match = 0 as LogIndex;
    this.becomeProbe(next);
  }

  /** True when the acknowledgement has advanced `match`. */
  acknowledge(index: LogIndex): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = indexAfter(index);
    return true;
  }
}
