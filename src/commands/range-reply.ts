import type { ByteSource, NestedSink } from '../kv/collections/element-sink.js';
import { CommandAborted } from '../kv/containment.js';
import type { Budget } from './budget.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';

/** The kind of Reply for which a range stands. The parts of `map` and `pairs` alternate between names and values. */
export type RangeShape = 'list' | 'set' | 'map' | 'pairs';

/** Work units for finding a part, and for encoding it later. */
const PART_WORK = 40;

/**
 * The reply of a range read, as spans of stored records, which an encoder copies straight to its output. Later writes
 * leave those records unchanged. It has the size limits of the Reply for which it stands, because a replica that has
 * forwarded the read decodes it as one.
 */
export class RangeReply implements NestedSink {
  readonly shape: RangeShape;
  /** The source of each string, or the score; null begins a list within a reply of the shape `list`. */
  readonly parts: (ByteSource | number | null)[] = [];
  /** The start and the end of each part in its source; for a list, 0 and its length. */
  readonly bounds: number[] = [];
  readonly #hasPairs: boolean;
  readonly #budget: Budget;
  readonly #room = new ReplyRoom();
  /** The number of parts that are elements of inner lists. */
  #nested = 0;

  constructor(shape: RangeShape, budget: Budget) {
    this.shape = shape;
    this.#hasPairs = shape === 'map' || shape === 'pairs';
    this.#budget = budget;
    this.#room.takeObject(0);
  }

  /** The number of elements or pairs. */
  get length(): number {
    return this.#hasPairs ? this.parts.length / 2 : this.parts.length - this.#nested;
  }

  bytes(source: ByteSource, start: number, end: number): void {
    if (this.#hasPairs && this.parts.length % 2 === 0) this.#room.takePair();
    this.#add(source, start, end, this.#room.takeObject(end - start));
  }

  score(score: number): void {
    this.#add(score, 0, 0, this.#room.takeDouble());
  }

  list(length: number): void {
    this.#nested += length;
    this.#add(null, 0, length, length === 2 ? this.#room.takePair() : this.#room.takeObject(0));
  }

  #add(part: ByteSource | number | null, start: number, end: number, fits: boolean): void {
    if (!fits) throw new CommandAborted(REPLY_TOO_LARGE.error);
    this.#budget.chargeLocal(PART_WORK);
    this.parts.push(part);
    this.bounds.push(start, end);
  }
}
