import { unreachable } from '../../../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../../../base/brand.js';
import type { RecoveredGroup } from '../../../../storage/storage.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { keyOf } from './histories.js';

export interface ImagePosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * A model of one disk's contents for the group, rebuilt from durable records. Unlike a Raft log, this log may lose
 * committed entries, when a full sync replaces it after a forced promotion.
 */
export class SemisyncImage {
  term = 0 as Term;
  /**
   * The promised candidate. Null with a nonzero term means that the member is rebuilding and its promises do not count.
   */
  vote: ReplicaId | null = null;
  /** The position of the newest checkpoint, which covers all entries up to it. */
  checkpoint: ImagePosition = { index: 0 as LogIndex, term: 0 as Term };
  #base: ImagePosition = { index: 0 as LogIndex, term: 0 as Term };
  /** Epochs of the entries after the base. */
  #terms: Term[] = [];
  readonly #everHeld = new Set<number>();
  /** The highest index that was ever durable. */
  everLast = 0 as LogIndex;

  get lastIndex(): LogIndex {
    return (this.#base.index + this.#terms.length) as LogIndex;
  }

  get baseIndex(): LogIndex {
    return this.#base.index;
  }

  get rebuilding(): boolean {
    return this.term > 0 && this.vote === null;
  }

  /** The epoch at `index`; null if the entry is compacted or missing. */
  termOf(index: LogIndex): Term | null {
    if (index === this.#base.index) return this.#base.term;
    return this.#terms[index - this.#base.index - 1] ?? null;
  }

  everHeld(at: ImagePosition): boolean {
    return this.#everHeld.has(keyOf(at));
  }

  /** Applies a durable record and returns the entries that it discards, not counting compacted ones. */
  apply(record: StoredRecord): readonly ImagePosition[] {
    switch (record.kind) {
      case 'hardState':
        this.term = record.hardState.term;
        this.vote = record.hardState.vote;
        return [];
      case 'entry':
        return this.#append(record.entry);
      case 'checkpoint':
        return record.replaces === true ? this.#restart(record) : this.#checkpoint(record);
      case 'cut':
        return this.#cut(record);
      default:
        return unreachable(record);
    }
  }

  /** Adopts the recovered log, which may exceed the known durable state if unsynced writes survived. */
  recover({ hardState, baseIndex, baseTerm, entries }: RecoveredGroup): readonly ImagePosition[] {
    this.term = hardState?.term ?? (0 as Term);
    this.vote = hardState?.vote ?? null;
    const before = this.#positions();
    this.#base = { index: baseIndex, term: baseTerm };
    this.#terms = [];
    for (const entry of entries) this.#append(entry);
    return before.filter(({ index, term }) => index > baseIndex && this.termOf(index) !== term);
  }

  #positions(from: number = this.#base.index + 1): ImagePosition[] {
    return this.#terms
      .map((term, at) => ({ index: (this.#base.index + at + 1) as LogIndex, term }))
      .filter(({ index }) => index >= from);
  }

  #append({ index, term }: ImagePosition): readonly ImagePosition[] {
    if (this.termOf(index) === term && index > this.#base.index) return [];
    const gone = this.#positions(index);
    this.#terms.length = Math.max(0, Math.min(this.#terms.length, index - this.#base.index - 1));
    this.#terms.push(term);
    this.#everHeld.add(keyOf({ index, term }));
    if (index > this.everLast) this.everLast = index;
    return gone;
  }

  /** A checkpoint record voids the log only if it lies beyond it or conflicts with it, as in recovery (rule S5). */
  #checkpoint(position: ImagePosition): readonly ImagePosition[] {
    const known = this.termOf(position.index);
    const agrees = position.index <= this.lastIndex && (known === null || known === position.term);
    return agrees || position.index < this.#base.index ? [] : this.#restart(position);
  }

  #cut(position: ImagePosition): readonly ImagePosition[] {
    if (position.index <= this.#base.index) return [];
    if (this.termOf(position.index) !== position.term) return this.#restart(position);
    this.#terms = this.#terms.slice(position.index - this.#base.index);
    this.#base = { index: position.index, term: position.term };
    return [];
  }

  #restart({ index, term }: ImagePosition): readonly ImagePosition[] {
    const gone = this.#positions();
    this.#base = { index, term };
    this.#terms = [];
    return gone;
  }
}
