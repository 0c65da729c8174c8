import { LIMITS } from '../../base/limits.js';
import { copyOfValue } from '../byte-writer.js';
import type { KeyString } from '../types.js';
import { DELETED, type Version } from './item.js';
import type { SeenMatrix } from './seen-rows.js';
import type { Overwritten } from './types.js';

/**
 * A ring of the most recent values lost to a concurrent write (rule G9). Last-writer-wins discards acknowledged writes
 * by design, and this log shows which.
 *
 * An overwrite is recorded unless the winner's origin provably had the loser: both have the same origin, or the
 * dependencies of the winner's batches include the loser. So no concurrent loss is missed. A loser that arrives after
 * its winner is always recorded. In a causal group that is always a conflict; in an lww group it is occasionally a
 * false positive.
 */
export class ConflictLog {
  readonly #capacity: number;
  readonly #entries: Overwritten[] = [];
  #keyBytes = 0;
  #total = 0;
  readonly #seen: SeenMatrix;

  constructor(capacity: number, seen: SeenMatrix) {
    this.#capacity = capacity;
    this.#seen = seen;
  }

  /** The number of overwrites recorded since the state was opened. */
  get total(): number {
    return this.#total;
  }

  /** Starts an empty log with the entries of `other`. */
  inherit(other: ConflictLog): void {
    for (const entry of other.#entries) this.#entries.push(entry);
    this.#keyBytes = other.#keyBytes;
    this.#total = other.#total;
  }

  /** Reports that `winner`, from the last applied batch of its origin, replaces `loser`. */
  replaced(key: KeyString, winner: Version, loser: Version): void {
    if (!this.#seen.had(winner.write.origin, loser.write)) this.record(key, winner, loser);
  }

  /** Reports that `loser` arrived after `winner`. */
  lost(key: KeyString, winner: Version, loser: Version): void {
    if (winner.write.origin !== loser.write.origin) this.record(key, winner, loser);
  }

  record(key: KeyString, winner: Version, loser: Version): void {
    this.#total++;
    if (this.#capacity === 0) return;
    const valueBytes = loser.end - loser.start;
    const kept = Math.min(valueBytes, LIMITS.conflictValueBytes);
    const isDelete = loser.source === DELETED;
    const entries = this.#entries;
    entries.push({
      key,
      winner: plain(winner),
      loser: plain(loser),
      // A view would keep the whole batch in memory, so the value is copied.
      value: isDelete ? null : copyOfValue({ ...loser, end: loser.start + kept }),
      valueBytes,
    });
    this.#keyBytes += key.length;
    // Long keys displace several entries each.
    const keyBytesMax = Math.max(LIMITS.keyBytesCeiling, this.#capacity * LIMITS.shortKeyBytes);
    while (entries.length > this.#capacity || this.#keyBytes > keyBytesMax)
      this.#keyBytes -= entries.shift()?.key.length ?? 0;
  }

  /** Returns up to `limit` entries of the conflict log, newest first. */
  last(limit: number): readonly Overwritten[] {
    return this.#entries.slice(Math.max(0, this.#entries.length - limit)).reverse();
  }
}

function plain({ write, counter }: Version): Overwritten['winner'] {
  const { origin, seq, wallMs } = write;
  return { origin, seq, counter, wallMs };
}
