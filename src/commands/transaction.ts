import { assert, assertDefined } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { pinHiddenClass } from '../base/hidden-class.js';
import { LIMITS } from '../base/limits.js';
import { createPrng, type Prng } from '../base/prng.js';
import { SmallMap } from '../base/small-map.js';
import type { Collection } from '../kv/collections/collection.js';
import type { DirectWrites } from '../kv/collections/direct-writes.js';
import type { ElementChanges, ElementReader } from '../kv/collections/elements.js';
import { EXPIRY_FIELD, firstFieldExpiryOf, hasOnlyExpiredFields } from '../kv/collections/field-expiry.js';
import { copyLiveFields, Hash } from '../kv/collections/hash.js';
import { List } from '../kv/collections/list.js';
import { OpenCollection, type ElementAccess, type RecordWalk } from '../kv/collections/open-collection.js';
import type { RecordLoad } from '../kv/collections/record-load.js';
import { SortedSet } from '../kv/collections/sorted-set.js';
import { Stream } from '../kv/collections/stream.js';
import { PAGED_STRINGS_LEVEL } from '../kv/feature-level.js';
import { CHANGE_BYTES, Overlay } from '../kv/overlay.js';
import { LARGE_VALUE_BYTES, lengthOf, PAGE_BYTES, pagedItem, PagedString, type Patch } from '../kv/paged-string.js';
import {
  encodePrivate,
  FLUSHED,
  isPrivateKey,
  nameOfKey,
  privateItem,
  privateItems,
  recordOf,
  type PrivateRange,
} from '../kv/private-records.js';
import type {
  CallRequest,
  CollectionType,
  Item,
  KeyEvent,
  KeyNotice,
  KeyString,
  ScanOptions,
  ScanPage,
  ScriptMessage,
} from '../kv/types.js';
import type { Reply } from '../lua/reply.js';
import { valueOf } from './arguments.js';
import { STAGED_CHANGE_HEAP_BYTES, SURCHARGE, WORK, type Budget } from './budget.js';
import { StagedElements } from './metered-elements.js';
import { ReadAhead, sieveOf } from './read-ahead.js';
import { WrongType } from './replies.js';
import { EVENT, expiryTimeOf } from './values.js';
import type { Sketch } from '../kv/hyperloglog.js';

/**
 * The keys that a command works on, as of its position in the log. A transaction has no clock, randomness or I/O, so
 * every replica that applies the same entries gets the same replies and the same state. Its methods charge the budget
 * for lookups and writes; a command charges for its own loops and copies.
 */
export interface Transaction {
  /** The time that the leader gave the entry, in milliseconds since 1970. */
  readonly nowMs: number;
  /** By how much a time to live starts after `nowMs`, while the time is about to jump (`ttlStartOf` in values.ts). */
  readonly leadMs?: number;
  /** True in import mode, in which nothing expires (`expiryTimeOf` in values.ts). */
  readonly isImporting?: boolean;
  /** True once the request has changed a key, and so takes a revision. */
  readonly changesKeys?: boolean;
  /** The number of keys. */
  readonly size: number;
  /** True if the keyspace is partitioned, so that keys with another hash tag may be elsewhere. */
  readonly isPartition: boolean;
  /** The longest key that a command may create, in bytes. */
  readonly keyBytes: number;
  /** The longest value that a command may produce, in bytes. */
  readonly valueBytes: number;
  /** The reply size in bytes beyond which a command that reads many values may give up; unbounded if absent. */
  readonly replyBytes?: number;
  readonly budget: Budget;
  /** The feature level by whose rules the call runs. */
  readonly level: number;
  /**
   * Random numbers for commands that only read. A write must not use them: they differ between the run of a script and
   * the replay of its write calls.
   */
  readonly random: Prng;
  /** Returns the item of a key of any type; null if the key is absent or expired. */
  get(key: KeyString): Item | null;
  /** Like `get`, but throws WrongType for a collection. */
  string(key: KeyString): Item | null;
  /** Opens a collection; null if the key is absent. Throws WrongType for a key of another type. */
  collection(key: KeyString, type: CollectionType): Collection | null;
  /** Opens an empty collection without expiry. It replaces what the key holds once it is stored. */
  create(key: KeyString, type: CollectionType): Collection;
  /**
   * Ends the call's writes to a collection, and publishes `event` in the class of its type. An empty collection other
   * than a stream is deleted, and `del` is published, too. `expiredFields` counts the fields of a hash that the call has
   * removed for their expiry.
   */
  store(collection: Collection, event?: string, expiredFields?: number): void;
  /** Changes the expiry of an existing key of any type; null makes the key persistent. */
  setExpiry(key: KeyString, expiresAtMs: number | null): void;
  /** Moves an existing key of any type, with its expiry, to another key, in constant time. */
  rename(from: KeyString, to: KeyString): void;
  /** Copies an existing key of any type, with its expiry, to another key. */
  copy(from: KeyString, to: KeyString): void;
  /** Tells whether a key exists, if possible without reading its value. */
  has(key: KeyString): boolean;
  /** Replaces a key's value; `value` must not change afterwards. A null expiry makes the key persistent. */
  put(key: KeyString, value: Uint8Array, expiresAtMs: number | null, isRaw?: boolean): void;
  /**
   * Zero-extends a string to at least `length` bytes, and writes patches within them. The key keeps its expiry. Below
   * PAGED_STRINGS_LEVEL, items read earlier may show the patches, and the command must not fail afterwards.
   */
  edit(key: KeyString, length: number, patches: Iterable<Patch>): void;
  /** Deletes a key. Returns false if it was absent. */
  delete(key: KeyString): boolean;
  /** Deletes all keys, and the loads and moves in progress. */
  clear(): void;
  /** Deletes the private records of a range that existed before the request. */
  deletePrivate?(range: PrivateRange): void;
  /** Tells whether a private record exists, without a charge that a released level lacks. */
  hasPrivate?(name: string): boolean;
  scan(options: ScanOptions): ScanPage;
  /** Records a keyspace event, which is published after the commit. */
  notify(event: KeyEvent, key: KeyString): void;
  /**
   * Replaces the arguments with which the running call is logged. Their replay must have the same effect as this run.
   */
  logAs?(args: readonly Uint8Array[]): void;
  /** Replaces `delete` for a write whose absolute expiry has passed, which a merging keyspace replicates with that expiry. */
  deleteExpired?(key: KeyString, expiresAtMs: number, value?: Uint8Array): boolean;
  /** Precedes the `put` of a HyperLogLog, whose registers a merging keyspace replicates. */
  beforeSketch?(key: KeyString, sketch: Sketch): void;
  /** The progress of loads into a merging keyspace (chunks.ts). */
  readonly loadMarks?:
    | { nextChunk(key: KeyString, load: number): number; markLoad(key: KeyString, load: number, next: number): void }
    | undefined;
  /** Returns a key's idle time. Absent for logged calls, whose replies must not depend on replica-local state. */
  idleSeconds?(key: KeyString): number;
}

/** Copying into fresh memory costs this many plain copies, because of page faults and garbage collection. */
const ALLOCATION_FACTOR = 3;
/** Bytes of large values that a transaction keeps after reading them. */
const KEPT_READ_BYTES = LIMITS.replyBytes;

/** Meters the reads of the stored state, for read-only and for staged transactions. */
export abstract class MeteredReads {
  readonly budget: Budget;
  /** Null until the request scans keys. */
  protected readAhead: ReadAhead<Item> | null = null;
  #kept: Map<KeyString, Item> | null = null;
  #keptBytes = 0;

  constructor(budget: Budget) {
    this.budget = budget;
  }

  protected abstract find(key: KeyString): Item | null;
  /** The element map that holds the records of a key's collection. */
  protected abstract elementsOf(key: KeyString): ElementAccess;
  abstract get(key: KeyString): Item | null;

  string(key: KeyString): Item | null {
    const item = this.get(key);
    if (item?.type !== undefined) throw new WrongType();
    return item;
  }

  collection(key: KeyString, type: CollectionType): Collection | null {
    const item = this.get(key);
    if (item === null) return null;
    if (item.type !== type) throw new WrongType();
    return new OpenCollection(this.elementsOf(key), key, type, item);
  }

  /**
   * Reads a key, and charges for its value's bytes wherever it is stored: only some replicas have to copy it from the
   * checkpoint.
   */
  protected read(key: KeyString): Item | null {
    const item = this.#kept?.get(key);
    if (item !== undefined) return item;
    const found = this.find(key);
    const bytes = found === null ? 0 : found.end - found.start;
    this.budget.chargeBytes(bytes);
    this.budget.chargeLocal(SURCHARGE.lookup);
    if (found !== null && bytes > LARGE_VALUE_BYTES && this.#keptBytes + bytes <= KEPT_READ_BYTES) {
      (this.#kept ??= new Map()).set(key, found);
      this.#keptBytes += bytes;
    }
    return found;
  }

  /** Scans one page, and charges for it afterwards, since the options bound its size. */
  protected meteredScan(options: ScanOptions, scan: (options: ScanOptions) => ScanPage): ScanPage {
    const onSkipped = (keys: number): void => this.budget.chargeLocal(WORK.scannedKey * keys);
    const pattern = options.readsAhead;
    const ahead =
      pattern &&
      (this.readAhead ??= new ReadAhead()).page(options, (limit) =>
        scan({ ...options, limit, onSkipped, mayOmit: sieveOf(pattern, this.budget) }),
      );
    const page = ahead ?? scan({ ...options, onSkipped });
    let bytes = 0;
    for (const [key, { end, start }] of page.items) bytes += key.length + end - start;
    this.budget.charge(WORK.scan + WORK.scannedKey * page.items.length);
    this.budget.chargeBytes(bytes);
    return page;
  }
}

/** The state that a transaction reads beneath its own staged changes. */
export interface KeysBelow {
  readonly size: number;
  readonly revision: Revision;
  /** The time that the leader gave the entry, in milliseconds since 1970; 0 if it has none. */
  readonly entryMs: number;
  /** As `Transaction.leadMs`. */
  readonly leadMs?: number;
  readonly elements: ElementReader;
  /** True if puts mark the items of locks. Absent in a projection, so no logged command may depend on the mark. */
  readonly marksLocks?: boolean;
  /** True if a put also gets the mark by the name of its key (kv/locks.ts). */
  readonly guessesLocks?: boolean;
  /** See KvState.useDowntime. Absent in a projection. */
  useDowntime?(): number;
  readonly isImporting?: boolean;
  /** Returns milliseconds since 1970. Called only by commands that depend on the time. */
  useTime(): number;
  find(key: KeyString): Item | null;
  /** True if `size` counts the key although it has expired, so that writing the key does not add one. */
  countsExpired(key: KeyString): boolean;
  /** Scans with the changes of `above` applied. */
  scan(options: ScanOptions, above: Overlay<Item>): ScanPage;
}

export interface StagingOptions {
  /** The feature level of the calls; 0 if absent. */
  readonly level?: number;
  readonly isPartition?: boolean;
  readonly keyBytes?: number;
  readonly valueBytes: number;
  readonly budget: Budget;
  /** True if keyspace events have a listener. Otherwise `notify` drops them. */
  readonly keepsEvents?: boolean;
  /** The number of events beyond which `notify` drops them; EVENTS_MAX if absent. */
  readonly eventsMax?: number | undefined;
  /** Lets the calls edit tree nodes of the applied state in place. The caller rolls them back unless it commits. */
  readonly direct?: DirectWrites | undefined;
}

type Changes = Map<KeyString, Item | null>;
/** The staged items of keys before they were changed; undefined for a key that was not staged. */
type UndoLog = Map<KeyString, Item | null | undefined>;

/** The state that `rollBack` restores. */
interface Savepoint {
  readonly changes: Changes;
  readonly clears: boolean;
  /** True if nothing was staged at the savepoint, so that no undo log is needed. */
  readonly wasEmpty: boolean;
  readonly sizeDelta: number;
  readonly sizeBelow: number | null;
  readonly stagedBytes: number;
  readonly expiredFields: number;
  readonly messages: number;
  readonly events: number;
  readonly done: number;
  undo: UndoLog | null;
}

const CREATED: KeyEvent = { type: 'n', name: 'new' };
/** The class of each type's events in notify-keyspace-events. */
const EVENT_CLASSES: Readonly<Record<CollectionType, string>> = {
  hash: 'h',
  list: 'l',
  set: 's',
  zset: 'z',
  stream: 't',
};
const NO_NAMES: readonly string[] = [];
const NO_LOADS: readonly RecordLoad[] = [];
const NO_ELEMENTS: ElementChanges = new Map();
/** Keyspace events that one transaction keeps, about 30 MiB of heap. A script of level 0 can cause many millions. */
export const EVENTS_MAX = 400_000;
/** The events that the leader's run keeps. Only a change set needs them, and a larger request joins none. */
export const LEADER_EVENTS_MAX = 2048;

/** The fastest way to read all records of a collection for its copy. */
function walkOf(source: Collection): RecordWalk {
  return (loader, copyRange) => {
    if (source.type === 'list') new List(source).copyTo(loader);
    else if (source.type === 'zset') new SortedSet(source).copyTo(loader);
    else if (source.type === 'stream') new Stream(source).copyTo(loader, copyRange);
    else if (source.type === 'hash' && source.field(EXPIRY_FIELD.count) === 0) new Hash(source).copyTo(loader);
    else copyRange('', null);
  };
}

/** Builds the items and keyspace events of a command's writes. A subclass holds the items until the commit. */
export abstract class KeyWrites extends MeteredReads {
  /** The number of expired hash fields that the staged changes remove, for INFO. */
  expiredFields = 0;
  /** Keyspace events in order; null if they have no listener. */
  events: KeyNotice[] | null = null;

  readonly #eventsMax: number;

  constructor(budget: Budget, eventsMax = EVENTS_MAX) {
    super(budget);
    this.#eventsMax = eventsMax;
  }

  /** The revision that the changes get at the commit. */
  protected abstract readonly revision: Revision;
  /** The item of a key, with the command's changes. */
  protected abstract current(key: KeyString): Item | null;
  protected abstract stage(key: KeyString, before: Item | null, item: Item | null): void;

  get(key: KeyString): Item | null {
    this.budget.charge(WORK.lookup);
    return this.current(key);
  }

  has(key: KeyString): boolean {
    return this.get(key) !== null;
  }

  put(key: KeyString, value: Uint8Array, expiresAtMs: number | null, isRaw = false): void {
    this.write(key, value, value.length, expiresAtMs, isRaw ? 'raw' : undefined);
  }

  create(key: KeyString, type: CollectionType): Collection {
    return new OpenCollection(this.elementsOf(key), key, type, null);
  }

  store(collection: Collection, event?: string, expiredFields = 0): void {
    assert(collection instanceof OpenCollection, 'a stored collection was opened by a transaction');
    const { isNew, key, length, type } = collection;
    const isEmpty = length === 0 ? type !== 'stream' : hasOnlyExpiredFields(collection);
    this.expiredFields += expiredFields + (isEmpty ? length : 0);
    if (!isEmpty) {
      const value = collection.encode();
      this.write(key, value, value.length, isNew ? null : (this.current(key)?.expiresAtMs ?? null), type);
      collection.isNew = false;
    }
    if (this.events !== null && event !== undefined && !(isNew && isEmpty)) {
      this.notify({ type: EVENT_CLASSES[type], name: event }, key);
    }
    if (isEmpty && this.delete(key)) this.notify(EVENT.del, key);
  }

  protected write(
    key: KeyString,
    source: Uint8Array | PagedString,
    end: number,
    expiresAtMs: number | null,
    kind?: 'raw' | CollectionType,
  ): void {
    const before = this.current(key);
    const modRevision = this.revision;
    const createRevision = before === null ? modRevision : before.createRevision;
    const version = before === null ? 1 : before.version + 1;
    const item: { -readonly [Field in keyof Item]: Item[Field] } =
      source instanceof PagedString
        ? pagedItem(source, createRevision, modRevision, version, expiresAtMs ?? 0)
        : expiresAtMs === null
          ? { source, start: 0, end, createRevision, modRevision, version }
          : { source, start: 0, end, createRevision, modRevision, version, expiresAtMs };
    if (kind === 'raw') item.isRaw = true;
    else if (kind !== undefined) item.type = kind;
    if (before === null) this.notify(CREATED, key);
    this.stage(key, before, item);
  }

  delete(key: KeyString): boolean {
    const before = this.get(key);
    if (before !== null) this.stage(key, before, null);
    return before !== null;
  }

  notify(event: KeyEvent, key: KeyString): void {
    if (this.events !== null && this.events.length < this.#eventsMax && !isPrivateKey(key))
      this.events.push([event, key]);
  }
}

/** Stages the changes of one log command. Without `direct`, the underlying state is untouched until the commit. */
export class StagedTransaction extends KeyWrites implements Transaction {
  readonly level: number;
  readonly isPartition: boolean;
  readonly keyBytes: number;
  readonly valueBytes: number;
  replyBytes = Number.POSITIVE_INFINITY;
  /** A counter of staged changes, which shows whether a call has written. */
  writeCount = 0;
  /** The calls that changed something, including those of scripts. Filled only in the leader's run. */
  readonly done: CallRequest[] = [];
  /** The arguments that the running call has given to `logAs`. */
  loggedArguments: readonly Uint8Array[] | null = null;
  /** Messages of scripts, in order. */
  readonly published: ScriptMessage[] = [];
  readonly #below: KeysBelow;
  readonly #direct: DirectWrites | undefined;
  protected readonly revision: Revision;
  #changes: Changes = new SmallMap();
  #clears = false;
  /** An ordered index of `#changes`, built by the first scan. */
  #indexed: Overlay<Item> | null = null;
  #sizeDelta = 0;
  /** The number of underlying keys, without the expired ones that `#changes` replaces; counted by the first `size`. */
  #sizeBelow: number | null = null;
  #stagedBytes = 0;
  /** The number of staged keys that `#changes` cannot hash. A lookup of such a key may compare it with each of them. */
  #unhashedKeys = 0;
  #savepoint: Savepoint | null = null;
  /** The last lookup in the underlying state, cached because most writes follow a read of the same key. */
  #readKey: KeyString | null = null;
  #readItem: Item | null = null;
  /** Buffers from `#editedWhole` that only one staged item refers to. */
  #editable: Set<ArrayBufferLike> | null = null;

  /** The staged records of collections; null until one is opened. */
  #elements: StagedElements | null = null;
  /** The names of the private records that were written, also by calls that were undone. */
  #privateNames: Set<string> | null = null;
  #random: Prng | null = null;

  constructor(
    below: KeysBelow,
    { budget, direct, eventsMax, isPartition, keepsEvents, keyBytes, level = 0, valueBytes }: StagingOptions,
  ) {
    super(budget, eventsMax);
    this.isPartition = isPartition === true;
    this.keyBytes = keyBytes ?? LIMITS.keyBytes;
    this.level = level;
    this.valueBytes = valueBytes;
    this.events = keepsEvents === true ? [] : null;
    this.#below = below;
    this.#direct = direct;
    this.revision = (below.revision + 1) as Revision;
    pinHiddenClass(this);
  }

  /** Seeds a script's random numbers. It includes the entry's time, so it also varies while nothing is written. */
  get seed(): number {
    return this.revision + this.#changes.size + this.#below.entryMs;
  }

  get random(): Prng {
    return (this.#random ??= createPrng(this.seed));
  }

  get nowMs(): number {
    return this.#below.useTime();
  }

  get leadMs(): number {
    return this.#below.leadMs ?? 0;
  }

  get isImporting(): boolean {
    return this.#below.isImporting === true;
  }

  get size(): number {
    return this.#sizeDelta + (this.#clears ? 0 : (this.#sizeBelow ??= this.#countBelow()));
  }

  #countBelow(): number {
    this.budget.chargeLocal(WORK.lookup * this.#changes.size);
    let { size } = this.#below;
    for (const key of this.#changes.keys()) if (this.#below.countsExpired(key)) size--;
    return size;
  }

  /** The change in the number of keys; counted from 0 if `clears` is set. */
  get sizeDelta(): number {
    return this.#sizeDelta;
  }

  /** The staged items; null is a deletion. */
  get changes(): ReadonlyMap<KeyString, Item | null> {
    return this.#changes;
  }

  get elementChanges(): ElementChanges {
    return this.#elements?.changes ?? NO_ELEMENTS;
  }

  /** Records of new collections, which precede `elementChanges`. */
  get elementLoads(): readonly RecordLoad[] {
    const loads = this.#elements?.loads ?? null;
    return loads === null ? NO_LOADS : [...loads.values()];
  }

  /** The names of the private records among `elementChanges`. */
  get privateChanges(): readonly string[] {
    if (this.#privateNames === null) return NO_NAMES;
    return [...this.#privateNames].filter((name) => this.elementChanges.has(recordOf(name)));
  }

  /** False if the transaction leaves every key and private record as it was, and so needs no commit. */
  get hasChanges(): boolean {
    return this.changesKeys || this.privateChanges.length > 0;
  }

  get changesKeys(): boolean {
    return this.#changes.size > 0 || this.#clears;
  }

  /** True if all keys are deleted before `changes` apply. */
  get clears(): boolean {
    return this.#clears;
  }

  protected find(key: KeyString): Item | null {
    return this.#below.find(key);
  }

  protected elementsOf(): StagedElements {
    return (this.#elements ??= new StagedElements(
      this.#below.elements,
      this,
      () => expiryTimeOf(this),
      () => this.#onWrite(),
      this.#direct,
    ));
  }

  protected current(key: KeyString): Item | null {
    if (key.length > LIMITS.hashedChars) this.budget.chargeLocal((1 + this.#unhashedKeys) * (key.length >>> 7));
    const staged = this.#changes.get(key);
    if (staged !== undefined) return staged;
    if (isPrivateKey(key)) return this.#privateItem(nameOfKey(key));
    if (this.#clears) return null;
    if (key !== this.#readKey) {
      this.#readItem = this.read(key);
      this.#readKey = key;
    }
    return this.#readItem;
  }

  /** The lookup is charged only locally, because a load of a released level makes it too. */
  #privateItem(name: string): Item | null {
    const get = (record: string): Uint8Array | null => {
      const staged = this.elementChanges.get(record);
      return staged === undefined ? this.#below.elements.get(record) : staged;
    };
    this.budget.chargeLocal(WORK.elementRead);
    return privateItem({ get }, name);
  }

  hasPrivate(name: string): boolean {
    return this.#privateItem(name) !== null;
  }

  #stagePrivate(name: string, item: Item | null): void {
    (this.#privateNames ??= new Set()).add(name);
    this.elementsOf().set(recordOf(name), item && encodePrivate(item));
  }

  deletePrivate(range: PrivateRange): void {
    this.budget.chargeLocal(WORK.elementScan);
    for (const [name] of privateItems(this.#below.elements, range)) this.#stagePrivate(name, null);
  }

  override put(key: KeyString, value: Uint8Array, expiresAtMs: number | null, isRaw = false): void {
    this.#editable?.delete(value.buffer);
    super.put(key, value, expiresAtMs, isRaw);
  }

  /** A key that SCAN has just returned needs no lookup. */
  override delete(key: KeyString): boolean {
    const scanned = this.readAhead?.recent(key);
    if (scanned === undefined || this.#changes.has(key)) return super.delete(key);
    // Every replica looks the key up when it applies the delete.
    this.budget.chargeStep(WORK.lookup, SURCHARGE.lookup);
    this.budget.chargeBytes(lengthOf(scanned));
    this.stage(key, scanned, null);
    return true;
  }

  setExpiry(key: KeyString, expiresAtMs: number | null): void {
    const item = this.#existing(key);
    if (item.type === undefined && this.isPaged(lengthOf(item)))
      this.write(key, PagedString.of(item, this.revision), lengthOf(item), expiresAtMs, item.isRaw && 'raw');
    else this.#putLike(item, key, valueOf(item), expiresAtMs);
  }

  rename(from: KeyString, to: KeyString): void {
    const item = this.#existing(from);
    if (item.type !== undefined) new OpenCollection(this.elementsOf(), from, item.type, item).setOwner(to);
    if (item.type === undefined && this.isPaged(lengthOf(item))) {
      const pages = PagedString.of(item, this.revision).renamed(this.revision);
      this.write(to, pages, pages.length, item.expiresAtMs ?? null, item.isRaw && 'raw');
    } else this.#putLike(item, to, valueOf(item), item.expiresAtMs ?? null);
    this.delete(from);
  }

  copy(from: KeyString, to: KeyString): void {
    const item = this.#existing(from);
    const value = item.type === undefined ? valueOf(item) : this.#encodeCopy(from, item, item.type, to);
    this.#putLike(item, to, value, item.expiresAtMs ?? null);
  }

  #encodeCopy(from: KeyString, item: Item, type: CollectionType, to: KeyString): Uint8Array {
    const source = new OpenCollection(this.elementsOf(), from, type, item);
    const firstMs = firstFieldExpiryOf(item);
    if (firstMs === 0 || firstMs > expiryTimeOf(this)) return source.encodeCopy(to, item, walkOf(source));
    // Only the live fields are copied, because millions of expired ones may not be reclaimed yet.
    const copy = new OpenCollection(this.elementsOf(), to, type, null);
    copyLiveFields(new Hash(source), new Hash(copy));
    return copy.encode();
  }

  #existing(key: KeyString): Item {
    return assertDefined(this.current(key), 'the command has checked that the key exists');
  }

  /** Stores `value` with the type and encoding of `model`. */
  #putLike(model: Item, key: KeyString, value: Uint8Array, expiresAtMs: number | null): void {
    if (model.type === undefined) this.put(key, value, expiresAtMs, model.isRaw);
    else this.write(key, value, value.length, expiresAtMs, model.type);
  }

  /** True if a string of this length is edited, renamed and given an expiry by pages, and so without `put`. */
  protected isPaged(length: number): boolean {
    return length > LARGE_VALUE_BYTES && this.level >= PAGED_STRINGS_LEVEL;
  }

  edit(key: KeyString, length: number, patches: Iterable<Patch>): void {
    const before = this.current(key);
    const end = Math.max(lengthOf(before), length);
    const source = this.isPaged(end)
      ? this.#editedPages(key, before, end, patches)
      : this.#editedWhole(before, end, patches);
    this.write(key, source, end, before?.expiresAtMs ?? null, 'raw');
  }

  #editedPages(key: KeyString, before: Item | null, end: number, patches: Iterable<Patch>): PagedString {
    const { budget } = this;
    const old = PagedString.of(before, this.revision);
    // A join has no budget at hand. Each further one in a request follows a growth or an edit, which pays for it.
    if (old.isJoined && this.#changes.has(key)) budget.chargeLocalBytes(ALLOCATION_FACTOR * old.length);
    budget.chargeBytes(ALLOCATION_FACTOR * (end - old.length));
    return old.patched(end, patches, this.revision, () => budget.chargeBytes(ALLOCATION_FACTOR * PAGE_BYTES));
  }

  /** Below PAGED_STRINGS_LEVEL, the edits of a large value in one transaction share one copy. Logged charges depend on that. */
  #editedWhole(before: Item | null, end: number, patches: Iterable<Patch>): Uint8Array {
    const oldLength = lengthOf(before);
    const isEditable = before !== null && this.#editable?.has(before.source.buffer) === true;
    let source = before?.source;
    if (source === undefined || !isEditable || end > source.length) {
      // A value that grows twice in one transaction is likely to grow again.
      const capacity = isEditable ? Math.max(end, Math.min(oldLength + (oldLength >> 1), this.valueBytes)) : end;
      this.budget.chargeBytes(ALLOCATION_FACTOR * capacity);
      if (isEditable) this.#editable?.delete(before.source.buffer);
      source = new Uint8Array(capacity);
      if (before !== null) source.set(before.source.subarray(before.start, before.end));
      if (end > LARGE_VALUE_BYTES) (this.#editable ??= new Set()).add(source.buffer);
    }
    for (const [at, bytes] of patches) {
      if (typeof bytes === 'number') source[at] = bytes;
      else source.set(bytes, at);
    }
    return source;
  }

  /** Protects the values that `reply` refers to from later edits. */
  share(reply: Reply): void {
    if (this.#editable === null || reply === null || typeof reply !== 'object') return;
    if (reply instanceof Uint8Array) this.#editable.delete(reply.buffer);
    else if ('length' in reply) for (const part of reply) this.share(part);
    else if ('map' in reply) this.share(reply.map);
  }

  /** Stages `item`, or a deletion, in place of `before`, which is the key's current item. */
  stage(key: KeyString, before: Item | null, item: Item | null): void {
    if (isPrivateKey(key)) return this.#stagePrivate(nameOfKey(key), item);
    const staged = this.#changes.get(key);
    const savepoint = this.#savepoint;
    if (savepoint !== null && !savepoint.wasEmpty && savepoint.changes === this.#changes) {
      savepoint.undo ??= new SmallMap();
      if (!savepoint.undo.has(key)) savepoint.undo.set(key, staged);
    }
    if (this.#indexed === null) this.#changes.set(key, item);
    else this.#indexed.set(key, item);
    this.readAhead?.onWritten(key);
    if (this.#sizeBelow !== null && staged === undefined && this.#below.countsExpired(key)) this.#sizeBelow--;
    this.#sizeDelta += Number(item !== null) - Number(before !== null);
    this.#stagedBytes +=
      this.#bytesOf(item) + (staged === undefined ? CHANGE_BYTES + key.length : -this.#bytesOf(staged));
    if (staged === undefined && key.length > LIMITS.hashedChars) this.#unhashedKeys++;
    if (staged === undefined) this.budget.retain(STAGED_CHANGE_HEAP_BYTES + key.length);
    this.budget.chargeStep(WORK.write, SURCHARGE.write);
    this.#onWrite();
  }

  /** The memory of a staged value. Only a local budget meets a paged one, whose bytes in memory differ between replicas. */
  #bytesOf(item: Item | null): number {
    return item?.pages?.bytesTakenAt(this.revision) ?? lengthOf(item);
  }

  #onWrite(): void {
    this.writeCount++;
    this.budget.checkStaged(this.#stagedBytes + (this.#elements?.bytes ?? 0));
  }

  clear(): void {
    this.deletePrivate(FLUSHED);
    if (this.#sizeDelta + (this.#clears ? 0 : this.#below.size) === 0) return;
    this.#replace(new SmallMap(), true);
    this.writeCount++;
    this.#sizeDelta = this.#stagedBytes = 0;
  }

  #replace(changes: Changes, clears: boolean): void {
    this.#changes = changes;
    this.#clears = clears;
    this.#indexed = this.readAhead = this.#editable = this.#sizeBelow = null;
  }

  scan(options: ScanOptions): ScanPage {
    if (this.#indexed === null) this.budget.charge(WORK.scannedKey * this.#changes.size);
    const onIndexed = (): void => this.budget.chargeLocal(SURCHARGE.indexedChange);
    const above = (this.#indexed ??= new Overlay(this.#clears, this.#changes, onIndexed));
    return this.meteredScan(options, (metered) => this.#below.scan(metered, above));
  }

  logAs(args: readonly Uint8Array[]): void {
    this.loggedArguments = args;
  }

  /** Precedes each call, also those of scripts. It may throw CommandAborted. */
  beginCall?(spec: { readonly name: string; readonly writes: boolean }, args: readonly Uint8Array[]): void;

  /** Sets the savepoint for `rollBack`, before each call. A script may fail after an edit, so it edits copies. */
  save(isScript: boolean): void {
    if (isScript) this.#editable = null;
    this.#elements?.save();
    this.#savepoint = {
      changes: this.#changes,
      clears: this.#clears,
      wasEmpty: this.#changes.size === 0,
      sizeDelta: this.#sizeDelta,
      sizeBelow: this.#sizeBelow,
      stagedBytes: this.#stagedBytes,
      expiredFields: this.expiredFields,
      messages: this.published.length,
      events: this.events?.length ?? 0,
      done: this.done.length,
      undo: null,
    };
  }

  /** Undoes everything since `save`. */
  rollBack(): void {
    const savepoint = this.#savepoint;
    if (savepoint === null) return;
    const { changes, undo } = savepoint;
    if (savepoint.wasEmpty) changes.clear();
    else {
      for (const [key, item] of undo ?? []) {
        if (item === undefined) changes.delete(key);
        else changes.set(key, item);
      }
    }
    this.#elements?.rollBack();
    this.#replace(changes, savepoint.clears);
    this.#sizeDelta = savepoint.sizeDelta;
    this.#sizeBelow = savepoint.sizeBelow;
    this.#stagedBytes = savepoint.stagedBytes;
    this.#truncate(savepoint);
  }

  /** Undoes the whole transaction. */
  discard(): void {
    this.#replace(new SmallMap(), false);
    this.#elements = null;
    this.#sizeDelta = this.#stagedBytes = 0;
    this.#truncate({ expiredFields: 0, messages: 0, events: 0, done: 0 });
  }

  #truncate(to: Pick<Savepoint, 'expiredFields' | 'messages' | 'events' | 'done'>): void {
    this.expiredFields = to.expiredFields;
    this.published.length = to.messages;
    if (this.events !== null) this.events.length = to.events;
    this.done.length = to.done;
    this.#savepoint = null;
  }
}
