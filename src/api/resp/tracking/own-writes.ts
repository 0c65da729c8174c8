import type { KeyChange, WriteStamp } from '../../../replica/streams/invalidation/invalidations.js';
import { CHANGE_BYTES } from './broadcasts.js';

/** The bounds of one connection. Beyond them, a client is told of its own changes too. */
const STAMPS_MAX = 1024;
const HELD_BYTES_MAX = 128 * 1024;

interface Held {
  /** The number of the connection's writes whose replies the changes wait for. */
  readonly writes: number;
  readonly bytes: number;
  readonly deliver: () => void;
  isOld: boolean;
}

/**
 * Recognizes a connection's own changes, for NOLOOP. Only a write's result tells its stamp, and the change may be
 * reported first, so changes wait for the replies of the writes that were in flight at their arrival.
 */
export class OwnWrites {
  /** The reply slot of each recent write, by its stamp: those since the last tick, and those of the tick before. */
  #slots = new Map<string, number>();
  #olderSlots = new Map<string, number>();
  /** The revision of the last write to each group. */
  readonly #revisions = new Map<string, number>();
  readonly #held: Held[] = [];
  #heldBytes = 0;
  #started = 0;
  #answered = 0;

  onStarted(): void {
    this.#started++;
  }

  add(stamp: WriteStamp, slot: number): void {
    if (this.#slots.size >= STAMPS_MAX) this.#age();
    this.#slots.set(textOf(stamp), slot);
    this.#revisions.set(groupOf(stamp), stamp.revision);
  }

  /** A lagging copy may show the value that an own write has replaced. The report of that write must then reach the client. */
  onRead(shown: Omit<WriteStamp, 'origin'>): void {
    if (shown.revision < (this.#revisions.get(groupOf(shown)) ?? 0)) this.forget();
  }

  onAnswered(): void {
    this.#answered++;
    this.#releaseWhile(({ writes }) => writes <= this.#answered);
  }

  /** The reply slot of the write that has made a change; undefined for that of another client. */
  slotOf(change: KeyChange): number | undefined {
    if (this.#slots.size + this.#olderSlots.size === 0) return undefined;
    const text = textOf(change);
    return this.#slots.get(text) ?? this.#olderSlots.get(text);
  }

  /** Calls `deliver` once `slotOf` knows whether the changes are the connection's own, or after two ticks. */
  whenKnown(changes: readonly KeyChange[], deliver: () => void): void {
    if (this.#answered === this.#started) return deliver();
    const bytes = changes.reduce((sum, { key }) => sum + CHANGE_BYTES + key.length, 0);
    this.#held.push({ writes: this.#started, bytes, deliver, isOld: false });
    this.#heldBytes += bytes;
    this.#releaseWhile(() => this.#heldBytes > HELD_BYTES_MAX);
  }

  /** Lets the client be told of its writes so far. A gap needs this, since a rollback or a split may reuse their revisions. */
  forget(): void {
    this.#slots.clear();
    this.#olderSlots.clear();
    this.#revisions.clear();
  }

  tick(): void {
    this.#releaseWhile(({ isOld }) => isOld);
    for (const held of this.#held) held.isOld = true;
    this.#age();
  }

  #age(): void {
    this.#olderSlots = this.#slots;
    this.#slots = new Map();
  }

  #releaseWhile(isDue: (held: Held) => boolean): void {
    for (let [held] = this.#held; held !== undefined && isDue(held); [held] = this.#held) {
      this.#held.shift();
      this.#heldBytes -= held.bytes;
      held.deliver();
    }
  }
}

function groupOf({ keyspace, partition }: Pick<WriteStamp, 'keyspace' | 'partition'>): string {
  return `${partition} ${keyspace}`;
}

function textOf({ keyspace, origin, partition, revision }: WriteStamp): string {
  return `${revision} ${origin} ${partition} ${keyspace}`;
}
