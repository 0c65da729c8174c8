import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { assert, assertDefined, InvariantViolation } from '../../base/assert.js';
import { mapSeats, type Seats } from '../../base/seats.js';
import { RECORD_LOADS_LEVEL } from '../feature-level.js';
import { nameOfKey } from '../private-records.js';
import { PREFIX, PREFIX_END, type KvBase } from '../records.js';
import type { CollectionType, Item, KeyString, ValueRef } from '../types.js';
import {
  SUB_KEY_BYTES_MAX,
  type Collection,
  type ElementJournal,
  type RecordRange,
  type SubKey,
  type SubRecord,
} from './collection.js';
import type { DirectWrites } from './direct-writes.js';
import type { PairSpans } from './element-sink.js';
import { ID_BYTES, prefixOf, type ElementScan } from './elements.js';
import { decodeHeader, headerSize, PACKED, writeHeader, type Header } from './header.js';
import { expectRecords, UNMETERED, type Meter } from './meter.js';
import { PackedRecords } from './packed-records.js';
import type { RecordLoader } from './record-load.js';
import { allocateRecord } from './record-slabs.js';

/**
 * The size above which a collection's records leave its key's value, for good. Each write copies a packed collection,
 * but it costs one lookup, and its deletion no range tombstone. A change of this bound needs a new feature level.
 */
export const PACKED_BYTES_MAX = 4096;

/** Work units (commands/budget.ts) of an access to packed records, and the bytes that a search passes for one more. */
const PACKED_WORK = 10;
const SEARCHED_BYTES_PER_UNIT = 64;
/** The measured cost of such an access beyond PACKED_WORK. */
const PACKED_SURCHARGE = 80;
/** The measured cost of copying a record beyond the charges for reading and writing it. */
const COPIED_RECORD_SURCHARGE = 400;
const FIELDS_MAX = 16;
/** The bounds of the records that a copy reads at a time. */
const COPIED_PAGE = { limit: 1000, maxBytes: 4 * 1024 * 1024 } as const;

/** The element map (elements.ts) as one request sees it. All methods charge the request's budget. */
export interface ElementAccess {
  readonly budget: Meter;
  /** See Collection.level. */
  readonly level: number;
  /** See Collection.nowMs. */
  nowMs(): number;
  get(key: string): Uint8Array | null;
  /** See Collection.borrow. */
  borrow?(key: string): Uint8Array | null;
  /** Absent or null unless the request may edit the applied state in place. */
  readonly direct?: DirectWrites | null;
  /** See Collection.chargeRead. */
  chargeRead(record: Uint8Array): void;
  scan(range: ElementScan): readonly SubRecord[];
  /** See Collection.seats. */
  seats?(start: string, end: string): Seats<SubRecord> | null;
  /** Writes a record; null deletes it. */
  set(key: string, value: Uint8Array | null): void;
  /** Takes the next unused id. */
  allocate(): number;
  /** Begins the load of an id that the call has just taken. Absent unless the request stages its changes. */
  loader?(id: number): RecordLoader;
}

/** Adds all records of a collection to a load. `copyRange` scans a range of sub-keys into it. */
export type RecordWalk = (loader: RecordLoader, copyRange: (start: SubKey, end: SubKey | null) => void) => void;

const EMPTY: ValueRef = { source: Uint8Array.of(PACKED, 0, 0), start: 0, end: 3 };

/** A handle of a collection, which hides whether its records are packed or lie in the element map. */
export class OpenCollection implements Collection, Header {
  readonly key: KeyString;
  readonly type: CollectionType;
  readonly fields: number[];
  id: number;
  length: number;
  /** True until a collection that was created has been stored. */
  isNew: boolean;
  declare journal?: ElementJournal;
  readonly #elements: ElementAccess;
  #packed: PackedRecords | null;
  /** The start of the collection's keys in the element map; empty while it is packed. */
  #prefix: string;
  /** The last record that was read from the element map, and its key there: most writes follow a read. */
  #readSubKey: SubKey | null = null;
  #readKey = '';

  /** Opens the collection whose header is `value`, or with null an empty one. */
  constructor(elements: ElementAccess, key: KeyString, type: CollectionType, value: ValueRef | null) {
    const { end, source } = value ?? EMPTY;
    const { fields, id, length, recordsAt } = decodeHeader(value ?? EMPTY);
    this.key = key;
    this.type = type;
    this.fields = fields;
    this.id = id;
    this.length = length;
    this.isNew = value === null;
    this.#elements = elements;
    this.#packed = id === PACKED ? new PackedRecords(source, recordsAt, end) : null;
    this.#prefix = id === PACKED ? '' : prefixOf(id);
  }

  get nowMs(): number {
    return this.#elements.nowMs();
  }

  get level(): number {
    return this.#elements.level;
  }

  field(index: number): number {
    return this.fields[index] ?? 0;
  }

  setField(index: number, value: number): void {
    assert(index < FIELDS_MAX && Number.isSafeInteger(value) && value >= 0, 'a header has a few natural numbers');
    while (this.fields.length < index) this.fields.push(0);
    this.fields[index] = value;
  }

  charge(work: number): void {
    this.#elements.budget.charge(work);
  }

  chargeLocal(work: number): void {
    this.#elements.budget.chargeLocal(work);
  }

  hold(heapBytes: number): void {
    this.#elements.budget.hold(heapBytes);
  }

  expect(demand: Parameters<Meter['expect']>[0]): void {
    this.#elements.budget.expect(demand);
  }

  #chargeSearch({ bytes }: PackedRecords): void {
    this.charge(PACKED_WORK + Math.floor(bytes / SEARCHED_BYTES_PER_UNIT));
    this.chargeLocal(PACKED_SURCHARGE);
  }

  get(subKey: SubKey): Uint8Array | null {
    if (this.#packed === null) {
      this.#readSubKey = subKey;
      return this.#elements.get((this.#readKey = this.#prefix + subKey));
    }
    this.#chargeSearch(this.#packed);
    return this.#packed.get(subKey);
  }

  borrow(subKey: SubKey): Uint8Array | null {
    const elements = this.#elements;
    return this.#packed !== null || elements.borrow === undefined
      ? this.get(subKey)
      : elements.borrow(this.#prefix + subKey);
  }

  mutableNodes(prefix: SubKey, nodeBytes: number): DirectWrites | null {
    const { direct } = this.#elements;
    return this.#packed === null && direct?.select(this.id, prefix, nodeBytes) === true ? direct : null;
  }

  chargeRead(record: Uint8Array): void {
    if (this.#packed === null) this.#elements.chargeRead(record);
    else this.#chargeSearch(this.#packed);
  }

  set(subKey: SubKey, value: Uint8Array): void {
    assert(subKey.length > 0 && subKey.length <= SUB_KEY_BYTES_MAX, 'a sub-key is within its bounds');
    this.#change(subKey, value);
  }

  delete(subKey: SubKey): void {
    this.#change(subKey, null);
  }

  beginLoad(): RecordLoader | null {
    assert(this.isNew && this.#packed?.bytes === 0, 'only an empty collection is loaded');
    // A journal may read the elements that the call has written so far.
    if (this.journal !== undefined || !this.#canLoad) return null;
    this.#unpack(this.#packed);
    return this.#elements.loader?.(this.id) ?? null;
  }

  get #canLoad(): boolean {
    return this.#elements.loader !== undefined && this.level >= RECORD_LOADS_LEVEL;
  }

  #change(subKey: SubKey, value: Uint8Array | null): void {
    const packed = this.#packed;
    // V8 flattens each new concatenation in its runtime, which costs more than the lookup.
    if (packed === null)
      return this.#elements.set(subKey === this.#readSubKey ? this.#readKey : this.#prefix + subKey, value);
    this.charge(PACKED_WORK);
    this.chargeLocal(PACKED_SURCHARGE);
    if (value !== null && value.length > PACKED_BYTES_MAX) {
      this.#unpack(packed);
      return this.#change(subKey, value);
    }
    packed.set(subKey, value);
    // Twice the limit leaves room for a call that adds records before it deletes others.
    if (packed.bytes > 2 * PACKED_BYTES_MAX) this.#unpack(packed);
  }

  scan(range: RecordRange): readonly SubRecord[] {
    if (this.#packed !== null) {
      this.#chargeSearch(this.#packed);
      const records = this.#packed.scan(range);
      this.charge(PACKED_WORK * records.length);
      this.chargeLocal(PACKED_SURCHARGE * records.length);
      return records;
    }
    // The owner record has the empty sub-key.
    const start = this.#prefix + (range.start === '' ? '\0' : range.start);
    const end = range.end === null ? prefixOf(this.id + 1) : this.#prefix + range.end;
    return this.#elements.scan({ ...range, start, end }).map(([key, value]) => [key.slice(ID_BYTES), value]);
  }

  seats(start: SubKey, end: SubKey): Seats<SubRecord> | null {
    const seats = this.#packed === null ? this.#elements.seats?.(this.#prefix + start, this.#prefix + end) : null;
    return seats ? mapSeats(seats, ([key, value]): SubRecord => [key.slice(ID_BYTES), value]) : null;
  }

  visit(prefix: number, pageRecords: number, onRecord: (record: PairSpans) => void): void {
    if (this.#packed !== null) {
      this.#chargeSearch(this.#packed);
      return this.#packed.visit(prefix, onRecord);
    }
    const end = this.#prefix + String.fromCharCode(prefix + 1);
    for (let start = this.#prefix + String.fromCharCode(prefix); ; start += '\0') {
      const records = this.#elements.scan({ start, end, limit: pageRecords, isCached: true });
      for (const [key, value] of records) {
        onRecord({ key, keyStart: ID_BYTES, keyEnd: key.length, value, valueStart: 0, valueEnd: value.length });
        start = key;
      }
      if (records.length < pageRecords) return;
    }
  }

  #unpack(packed: PackedRecords): void {
    this.#packed = null;
    this.#takeId(this.key);
    for (const [subKey, value] of packed.scan({ start: '', end: null, limit: Number.POSITIVE_INFINITY })) {
      this.#elements.set(this.#prefix + subKey, value);
    }
  }

  #takeId(owner: KeyString): void {
    this.id = this.#elements.allocate();
    this.#prefix = prefixOf(this.id);
    this.#readSubKey = null;
    this.setOwner(owner);
  }

  /** Records that the key `owner` holds the collection from now on. */
  setOwner(owner: KeyString): void {
    if (this.#packed === null) this.#elements.set(this.#prefix, latin1ToBytes(nameOfKey(owner)));
  }

  /** Encodes the value of the collection's key. Records that have outgrown it are moved to the element map. */
  encode(): Uint8Array {
    if (this.#packed !== null) {
      this.#chargeSearch(this.#packed);
      if (this.#packed.bytes > PACKED_BYTES_MAX) this.#unpack(this.#packed);
    }
    const value = allocateRecord(headerSize(this) + (this.#packed?.bytes ?? 0));
    const recordsAt = writeHeader(value, this);
    this.#packed?.write(value, recordsAt);
    return value;
  }

  /** Encodes the value of a copy that belongs to the key `owner`. `walk` copies the records, unless they are packed. */
  encodeCopy(owner: KeyString, value: ValueRef, walk: RecordWalk): Uint8Array {
    const copy = new OpenCollection(this.#elements, owner, this.type, value);
    if (this.#packed !== null) return copy.encode();
    // The other types keep many elements in one record.
    if (this.type !== 'list' && this.type !== 'stream') expectRecords(this, this.length);
    copy.#takeId(owner);
    const loader = this.#canLoad ? this.#elements.loader?.(copy.id) : undefined;
    if (loader === undefined) this.#copyEach(copy);
    else {
      walk(loader, (start, end) => this.#scanInto(loader, start, end));
      loader.end();
    }
    return copy.encode();
  }

  #scanInto(loader: RecordLoader, from: SubKey, to: SubKey | null): void {
    // The owner record has the empty sub-key.
    let start = this.#prefix + (from === '' ? '\0' : from);
    const end = to === null ? prefixOf(this.id + 1) : this.#prefix + to;
    for (;;) {
      const records = this.#elements.scan({ start, end, ...COPIED_PAGE });
      let bytes = 0;
      for (const [key, record] of records) {
        loader.addStored(key, ID_BYTES, record);
        bytes += record.length;
      }
      if (records.length < COPIED_PAGE.limit && bytes < COPIED_PAGE.maxBytes) return;
      start = `${records.at(-1)?.[0]}\0`;
    }
  }

  /** The copy below RECORD_LOADS_LEVEL, whose charges are logged. */
  #copyEach(copy: OpenCollection): void {
    for (let start: SubKey | null = ''; start !== null;) {
      const records = this.scan({ start, end: null, ...COPIED_PAGE });
      for (const [subKey, record] of records) {
        this.chargeLocal(COPIED_RECORD_SURCHARGE);
        copy.set(subKey, record);
      }
      start = records.length === 0 ? null : `${records.at(-1)?.[0]}\0`;
    }
  }
}

/** Opens the checkpoint's `item` of `key` for reading, without a budget. Expired fields are included. */
export function collectionIn(base: KvBase, key: KeyString, item: Item): Collection {
  const elements: Pick<ElementAccess, 'get' | 'scan'> = {
    get: (record) => base.get(PREFIX.element + record) ?? null,
    scan({ end, limit, reverse, start }) {
      const records: SubRecord[] = [];
      const to = end === null ? PREFIX_END.element : PREFIX.element + end;
      for (const [record, value] of base.range(PREFIX.element + start, to, reverse)) {
        if (records.push([record.slice(PREFIX.element.length), value]) >= limit) break;
      }
      return records;
    },
  };
  return collectionOf(elements, key, item);
}

/** Like `collectionIn`, for any element map. */
export function collectionOf(map: Pick<ElementAccess, 'get' | 'scan'>, key: KeyString, item: Item): Collection {
  const elements: ElementAccess = {
    get: (record) => map.get(record),
    scan: (range) => map.scan(range),
    chargeRead: () => undefined,
    set: refuseWrite,
    allocate: refuseWrite,
    budget: UNMETERED,
    level: Number.POSITIVE_INFINITY,
    nowMs: () => 0,
  };
  return new OpenCollection(elements, key, assertDefined(item.type, 'the item is a collection'), item);
}

function refuseWrite(): never {
  throw new InvariantViolation('a collection of a checkpoint is not written');
}
