/**
 * Where each term begins in a log, and with which id. Log matching assumes that two entries with the same index and term
 * are equal. That fails if a majority is put back to older data directories: it forgets term 5, elects another leader for
 * term 5, and writes other entries under that term. Each leader therefore draws a random **term id**, and writes the id
 * into its first entry. The two uses of term 5 then have different ids.
 */
import type { LogIndex, Term } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import type { Prng } from '../../base/prng.js';

export interface TermStart {
  /** The term's first entry; with UNKNOWN_ID, the first one that is known. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly id: number;
}

/** The id of a term whose first entry was compacted by a release without term ids. It matches every id. */
export const UNKNOWN_ID = 0;
/** The id of a term whose first entry carries none. */
const NO_ID = 1;
const ID_BYTES = 4;
/**
 * The suffix of a no-op is a zero byte, then the id. Releases up to 0.7 compare each no-op with their own batches, and
 * parse the payload's first byte as the tag of a field. The zero keeps them from reading a random byte of the id as a tag.
 */
const SUFFIX_BYTES = 1 + ID_BYTES;

/** Appends a new term id to the payload of a no-op, which has at most two bytes. */
export function withTermId(payload: Uint8Array, prng: Prng): Uint8Array {
  const marked = new Uint8Array(payload.length + SUFFIX_BYTES);
  marked.set(payload);
  new DataView(marked.buffer).setUint32(marked.length - ID_BYTES, prng.between(NO_ID + 1, 0xffff_ffff), true);
  return marked;
}

/** The payload of a no-op without its term id. */
export function withoutTermId(payload: Uint8Array): Uint8Array {
  return payload.length < SUFFIX_BYTES ? payload : payload.subarray(0, -SUFFIX_BYTES);
}

/** The id that a term gets from its first entry. */
export function termIdOf({ kind, payload }: { readonly kind: string; readonly payload: Uint8Array }): number {
  if (kind !== 'noop' || payload.length < SUFFIX_BYTES) return NO_ID;
  return new DataView(payload.buffer, payload.byteOffset).getUint32(payload.length - ID_BYTES, true);
}

/** The start of the term of the entry at `index`; undefined if `starts` begin later. */
export function startAt(starts: readonly TermStart[], index: LogIndex): TermStart | undefined {
  return starts.findLast((start) => start.index <= index);
}

export function startsUpTo(starts: readonly TermStart[], index: LogIndex): TermStart[] {
  return starts.filter((start) => start.index <= index);
}

/** The latest term starts of one log. Checkpoints store them, so that compacted entries can still be compared. */
export class TermStarts {
  /** Ascending in index and term. Terms before the first start are unknown. */
  #starts: TermStart[] = [];

  get all(): readonly TermStart[] {
    return this.#starts;
  }

  /**
   * Restarts at a log's base, the position (`index`, `term`). `stored` are the starts of a checkpoint at or beyond the
   * base. The stored starts up to the base are kept if the last of them has the base's term. Otherwise only the base is known.
   */
  reset(index: LogIndex, term: Term, stored: readonly TermStart[]): void {
    const known = startsUpTo(stored, index);
    this.#starts = known.at(-1)?.term === term ? known : [{ index, term, id: UNKNOWN_ID }];
  }

  begin(start: TermStart): void {
    this.#starts.push(start);
    if (this.#starts.length > LIMITS.termStarts) this.#starts.shift();
  }

  truncateFrom(index: LogIndex): void {
    while ((this.#starts.at(-1)?.index ?? 0) >= index) this.#starts.pop();
  }
}
