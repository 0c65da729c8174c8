import { BACKLOG_MS } from './backlog.js';
import type { MessagePosition } from './codec.js';

/** For how long a group's last position is remembered: longer than any replica keeps a copy. */
const REMEMBERED_MS = 4 * BACKLOG_MS;

interface Delivered {
  position: MessagePosition;
  /** The highest timestamp among the delivered entries. */
  timeMs: number;
  /** The monotonic time of the last delivery. */
  atMs: number;
}

/** Recognizes the second copy of a committed message. Every sender sends in log order, so one position per group suffices. */
export class DeliveredPositions {
  readonly #groups = new Map<string, Delivered>();
  #sweptMs = 0;

  has(position: MessagePosition): boolean {
    const last = this.#groups.get(position.group);
    return last !== undefined && isCovered(position, last);
  }

  /** Returns false if the message, or a later one of its group, was delivered before. */
  add(position: MessagePosition, nowMs: number): boolean {
    if (nowMs - this.#sweptMs > REMEMBERED_MS) this.#sweep(nowMs);
    const { group, timeMs } = position;
    const last = this.#groups.get(group);
    if (last === undefined) {
      this.#groups.set(group, { position, timeMs, atMs: nowMs });
      return true;
    }
    if (isCovered(position, last)) return false;
    last.position = position;
    last.timeMs = Math.max(last.timeMs, timeMs);
    last.atMs = nowMs;
    return true;
  }

  #sweep(nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const [group, { atMs }] of this.#groups) if (nowMs - atMs > REMEMBERED_MS) this.#groups.delete(group);
  }
}

function isCovered({ index, ordinal, term, timeMs }: MessagePosition, last: Delivered): boolean {
  const order = term - last.position.term || index - last.position.index || ordinal - last.position.ordinal;
  // A keyspace that is created again begins a new log under the same name, with lower positions but later times.
  return order <= 0 && timeMs <= last.timeMs;
}
