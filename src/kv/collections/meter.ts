/** The budget of a request (commands/budget.ts), as the code that loops over elements uses it. */
export interface Meter {
  /** Charges work units that decide how logged calls of feature levels 1 and 2 end. The amounts must never change. */
  charge(work: number): void;
  /** Charges the measured cost of a step beyond `charge`. A loop calls it for each step, so that heartbeats go on. */
  chargeLocal(work: number): void;
  /** Accounts for memory that grows with the data and stays in use until the call ends. */
  hold(heapBytes: number): void;
  /** Refuses a call before it does work that cannot fit. The amounts are lower bounds. */
  expect(demand: { readonly work?: number; readonly changes?: number; readonly heapBytes?: number }): void;
}

const ignore = (): void => undefined;

export const UNMETERED = { charge: ignore, chargeLocal: ignore, hold: ignore, expect: ignore } as const satisfies Meter;

/** Heap bytes of the parts of working sets, without their contents (Node 20, 64 bits). */
export const HEAP = {
  /** A slot of an array that grows, with its spare capacity. */
  slot: 12,
  /** An object of up to four fields, or an array of two, with its slot. */
  object: 72,
  /** A Uint8Array that is a view of another one's buffer. */
  view: 104,
  /** A Uint8Array with a buffer of its own. */
  bytes: 216,
  /** An entry of a Map or Set, with its share of the table's next growth. */
  entry: 64,
  string: 32,
} as const;

/** The records that a collection may have while it is packed, and so stages no change for them. */
export const PACKED_RECORDS_MAX = 4096;
/** The least work of writing a record. */
const RECORD_WORK_MIN = 150;

/** Refuses a call that cannot write a new collection of `records` records, with a working set of `heapBytes`. */
export function expectRecords(meter: Meter, records: number, heapBytes = 0): void {
  if (records > PACKED_RECORDS_MAX) meter.expect({ changes: records, work: RECORD_WORK_MIN * records, heapBytes });
}

/** Work units of a comparison, most of which are cache misses. */
const COMPARISON_WORK = 30;
/** The bytes that a comparison passes for one more unit. */
const COMPARED_BYTES_PER_UNIT = 16;

/** Sorts in place, and charges for each comparison. `bytesOf` bounds the bytes that comparing an item reads. */
export function sortMetered<T>(
  items: T[],
  meter: Meter,
  compare: (one: T, other: T) => number,
  bytesOf?: (item: T) => number,
): T[] {
  if (items.length < 2) return items;
  // V8 sorts a copy of the array, and merges through a second one.
  meter.hold(HEAP.slot * items.length);
  return items.sort((one, other) => {
    const bytes = bytesOf === undefined ? 0 : Math.min(bytesOf(one), bytesOf(other));
    meter.chargeLocal(COMPARISON_WORK + Math.floor(bytes / COMPARED_BYTES_PER_UNIT));
    return compare(one, other);
  });
}

/** Work units for creating a small object or a view. */
export const ALLOCATION_WORK = 40;

/** Maps each item to a small object of `heapBytes`, and accounts for both time and memory. */
export function mapMetered<T, Mapped>(
  items: readonly T[],
  meter: Meter,
  heapBytes: number,
  map: (item: T) => Mapped,
): Mapped[] {
  meter.hold(heapBytes * items.length);
  return items.map((item) => {
    meter.chargeLocal(ALLOCATION_WORK);
    return map(item);
  });
}

const COPIED_ITEM_WORK = 5;

/** Joins lists. `Array.prototype.flat` is ten times slower, and reports no progress. */
export function concatenated<T>(lists: readonly (readonly T[])[], meter: Meter): T[] {
  const items: T[] = [];
  for (const list of lists) {
    meter.chargeLocal(COPIED_ITEM_WORK * (1 + list.length));
    for (const item of list) items.push(item);
  }
  return items;
}

/** The bytes that a loop in JavaScript passes between two charges: well below a millisecond of work. */
export const STRIDE_BYTES = 64 * 1024;
