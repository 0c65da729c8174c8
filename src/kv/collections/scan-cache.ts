import { Cache, type CacheBudget } from '../cache.js';
import type { SubRecord } from './collection.js';
import { ID_BYTES, type ElementScan } from './elements.js';

/** The heap of a record besides its bytes: a pair, a string and a view. */
const RECORD_BYTES = 256;
/** A larger result would displace too many point reads. */
const RESULT_BYTES_MAX = 1024 * 1024;

interface Result extends Pick<ElementScan, 'end' | 'limit' | 'start'> {
  /** Null after the first scan: a collection that changes between all its reads is not worth the copy. */
  readonly records: readonly SubRecord[] | null;
  readonly bytes: number;
}

const bytesOf = ({ bytes }: Result): number => bytes;

/** Keeps the last scan of a collection until its next write. A cursor reads the checkpoint's blocks each time. */
export class ScanCache {
  /** The results by the prefix of their collection. */
  readonly #results: Cache<Result>;

  constructor(budget: CacheBudget) {
    this.#results = new Cache(budget, bytesOf);
  }

  /** Returns the records of an ascending range within one collection, which `scan` reads unless they are cached. */
  read({ end, limit, onRecord, start }: ElementScan, scan: () => SubRecord[]): SubRecord[] {
    const prefix = start.slice(0, ID_BYTES);
    const last = this.#results.get(prefix);
    const isRepeated = last?.start === start && last.end === end && last.limit === limit;
    if (isRepeated && last.records !== null) {
      for (const record of last.records) onRecord?.(record[0].length + record[1].length);
      return [...last.records];
    }
    const records = scan();
    const bytes = isRepeated
      ? records.reduce((sum, [key, value]) => sum + RECORD_BYTES + key.length + value.length, 0)
      : 0;
    if (bytes <= RESULT_BYTES_MAX)
      this.#results.set(prefix, { start, end, limit, records: isRepeated ? copied(records) : null, bytes });
    return records;
  }

  /** Forgets the collection of a record. */
  invalidate(key: string): void {
    if (!this.#results.isEmpty) this.#results.delete(key.slice(0, ID_BYTES));
  }

  clear(): void {
    this.#results.clear();
  }
}

/** Copies the values into one block, so that they retain none of a memtable's. */
function copied(records: readonly SubRecord[]): SubRecord[] {
  const block = new Uint8Array(records.reduce((sum, [, { length }]) => sum + length, 0));
  let at = 0;
  return records.map(([key, value]) => {
    block.set(value, at);
    return [key, block.subarray(at, (at += value.length))];
  });
}
