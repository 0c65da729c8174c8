import { assertDefined } from '../../base/assert.js';
import type { StoredRecord } from './unit-encoder.js';

/** One append waiting to be written. */
export interface PendingUnit {
  readonly records: readonly StoredRecord[];
  readonly sync: boolean;
  /** True if the append is fsynced even in a log without fsync. */
  readonly isForced?: boolean;
  readonly done: () => void;
}

/** Maximum size of one group commit, so that the backlog of a disk stall does not become one giant write. */
const WRITE_BYTES_MAX = 32 * 1024 * 1024;
/** Upper bound on a record's encoded size, excluding an entry's payload. */
const RECORD_OVERHEAD_BYTES = 256;

/** The group commit queue: appends that accumulate during an fsync, oldest first. */
export class PendingUnits {
  #units: PendingUnit[] = [];

  get length(): number {
    return this.#units.length;
  }

  push(unit: PendingUnit): void {
    this.#units.push(unit);
  }

  clear(): void {
    this.#units = [];
  }

  /** Dequeues units up to WRITE_BYTES_MAX, and at least one. */
  take(): PendingUnit[] {
    let bytes = 0;
    let count = 0;
    while (count < this.#units.length) {
      bytes += sizeOf(assertDefined(this.#units[count], 'the index is within the pending units'));
      if (count > 0 && bytes > WRITE_BYTES_MAX) break;
      count++;
    }
    if (count < this.#units.length) return this.#units.splice(0, count);
    const all = this.#units;
    this.#units = [];
    return all;
  }
}

/** An upper bound on the encoded size of a unit. */
export function sizeOf(unit: PendingUnit): number {
  let bytes = RECORD_OVERHEAD_BYTES;
  for (const record of unit.records) {
    bytes += RECORD_OVERHEAD_BYTES;
    if (record.kind === 'entry') bytes += record.entry.payload.length;
  }
  return bytes;
}
