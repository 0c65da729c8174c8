import type { KeyProbe } from '../../native-like/key-table/index.js';
import { assert, assertDefined } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { isKvorumError } from '../base/errors/error.js';
import type { BatchReader } from './batch-reader.js';
import { Cache, type CacheBudget } from './cache.js';
import { ElementStore } from './collections/element-store.js';
import { FIRST_ID, type ElementChanges } from './collections/elements.js';
import type { RecordLoad } from './collections/record-load.js';
import { endOf, fieldsEndingKey, firstFieldExpiryOf, isExpired } from './collections/field-expiry.js';
import { collectionId, PACKED } from './collections/header.js';
import { renewSlabs } from './collections/record-slabs.js';
import { localError } from './containment.js';
import { Expiries, FIELD_EXPIRIES, KEY_EXPIRIES } from './expiries.js';
import { PAGED_STRINGS_LEVEL, PRIVATE_RECORDS_LEVEL, REWIND_LEVEL } from './feature-level.js';
import { FlushedKeys } from './flushed-keys.js';
import type { ChangeHistory } from './history.js';
import { stageOf } from './closing.js';
import { ItemMemtable } from './item-memtable.js';
import { allOf, Layers } from './layers.js';
import type { ChangeSetReader } from './change-set.js';
import { commitChangeSet, type VacatedKey } from './commit-change-set.js';
import { isTransientKeyOf05 } from './legacy/state-keys.js';
import { PROGRESS_CHANGES, type Overlay } from './overlay.js';
import { loaded } from './paged-string.js';
import {
  IMPORT_MODE,
  PRIVATE,
  privateItem,
  privateItems,
  SWEPT,
  type PrivateEntry,
  REWIND,
  rewindStateOf,
} from './private-records.js';
import type { FrozenRecords, KvBase, KvMeta } from './records.js';
import { scanLayers } from './scan.js';
import { StringStore } from './string-store.js';
import type { Closing, Item, KeyString, KvReader, ListedExpiries, Renewal, ScanOptions, ScanPage } from './types.js';
import { LIMITS } from '../base/limits.js';
import type { EvictionPolicy } from '../base/eviction.js';
import { ASKED_LOCKS_LEVEL, LOCK_MARK_LEVEL } from './feature-level.js';
import { holdsLock, prolonged, renewed } from './locks.js';
import { MetadataCache } from './metadata-cache.js';
import { Usage } from './eviction/usage.js';
import type { SharedUses } from './eviction/victims.js';
import { mapSeats, type Seats } from '../base/seats.js';
import type { RisingClock } from '../base/rising-clock.js';

/** The marks that can be read in the time of looking up one hash. */
const HASH_LOOKUP_MARKS = 4;
/** The bytes of long keys that one entry removes as expired, which is part of the replicated state, or lists for a flush. */
const LONG_KEYS_BYTES_MAX = 4 * 1024 * 1024;

/** The number of blind puts that `sizeEstimate` looks up, in a few milliseconds. With fewer the estimate is exact. */
const ESTIMATE_SETTLES = 2000;

/** Shorter values do not count in `valueBytes`: the number of changes bounds their memory. */
const COUNTED_VALUE_BYTES = 1024;

const NO_NAMES: readonly string[] = [];

/** The location of a put's key and value in its batch. */
type PutBytes = Pick<BatchReader, 'source' | 'keyStart' | 'keyEnd' | 'valueStart' | 'valueEnd'>;

/** The changes of one command. */
export interface CommandChanges {
  /** The new items; null is a deletion. */
  readonly changes: ReadonlyMap<KeyString, Item | null>;
  readonly elementChanges: ElementChanges;
  /** Records of new collections, which precede `elementChanges`. */
  readonly elementLoads?: readonly RecordLoad[];
  /** The change in the number of live keys, which the command knows from its lookups. */
  readonly sizeDelta: number;
  /** True if all keys are deleted before the changes apply. */
  readonly clears: boolean;
  /** The number of expired hash fields that the command has removed. */
  readonly expiredFields: number;
  /** The names of the private records among `elementChanges`. */
  readonly privateChanges?: readonly string[];
}

/** The size of an item in the cache. A closure of the constructor would let the cache budget retain the whole state. */
function bytesOf({ end, start }: Item): number {
  return end - start;
}

/** The collection ids in [from, to). */
function idsIn(from: number, to: number): Set<number> {
  const ids = new Set<number>();
  for (let id = from; id < to; id++) ids.add(id);
  return ids;
}

function liveAt(timeMs: number, stored: Item | null, downtimeMs: number): Item | null {
  const item = stored?.downtimeMs === undefined ? stored : prolonged(stored, downtimeMs);
  return isExpired(item, timeMs) ? null : item;
}

/**
 * The keys and values of one group, stored in layers (layers.ts).
 *
 * Memtable items point into the payloads of the log entries that wrote them, so applying copies no value. One live
 * value pins a whole payload, but only until its memtable is dropped.
 *
 * Only entries advance the time (rule X2). A key that has expired by the last entry's time is absent for all commands,
 * and is removed a little later. So is a hash whose last field has expired. In import mode the time advances, and nothing expires.
 *
 * Whatever replaces or removes the item of an unpacked collection releases its records, unless the same command gives
 * them to another key.
 *
 * Looking up the old item in the checkpoint is the most expensive part of a put. No client waits for results while the
 * log is replayed after a start, so puts are then blind: the lookup is deferred to `settle` or to the first read. A
 * blind item holds the revision of its first blind put in `createRevision`, and their negated count in `version`.
 * Readers never see such an item.
 */
export class KvState implements KvReader {
  closingLevel: number;
  level: number;
  /** The revision at which the group reached LOCK_MARK_LEVEL; 0 before. */
  unmarkedRevision: number;
  /** The lead of the entry being applied. It is not part of the state. */
  leadMs = 0;
  /** The sum of the group's downtimes since its first registration (LEASES.md); undefined before that. */
  downtimeMs: number | undefined;
  /** The number of expired keys removed since the state was opened, including during replay. */
  expiredKeys = 0;
  /** The number of expired hash fields removed. A hash that ends with its last field is not an expired key. */
  expiredFields = 0;
  /** The number of evicted keys, counted like `expiredKeys`. */
  evictedKeys = 0;
  /** The stored bytes and the uses of keys; null unless they are tracked. */
  usage: Usage | null = null;
  readonly elements: ElementStore;
  /** Whether puts may be blind, deferring their lookup in the checkpoint. */
  defers = false;
  /** The history that records all changes; null if no watch or keyspace event needs them. */
  history: ChangeHistory | null = null;
  /** The current time for readers, which may be later than the last entry's. */
  clock: (() => number) | null = null;
  /** The latest TIME that a logged request has seen, in microseconds since 1970; 0 if none has asked. */
  scriptTimeUs: number;
  scriptClock: RisingClock | undefined;
  /** Callback for every few milliseconds of long work on this state, so that the replica keeps sending heartbeats. */
  onProgress: (() => void) | undefined;
  readonly #layers: Layers<Item, ItemMemtable>;
  readonly #strings: StringStore;
  readonly #expiries: Expiries;
  readonly #fieldExpiries: Expiries;
  /** See KvMeta. No command depends on it. */
  awaitsFloor: boolean;
  /** The revisions that `raise` has left out since the state was opened. */
  skippedRevisions = 0;
  /** The key that is being written. Each lookup by key in the layers changes it. */
  readonly #probe: KeyProbe;
  /** The number of stored keys, including expired ones that await removal. Keys with blind puts count once settled. */
  #keys: number;
  /** The number of keys with blind puts. */
  #blind = 0;
  /** The entry of the active memtable at which `settle` continues. */
  #settleAt = 0;
  #largeValueBytes = 0;
  /** The number of the active memtable, from 1. */
  #memtable = 1;
  #hasDeletes = false;
  /** The counts of the frozen memtable, which apply again if its freeze is abandoned. */
  #atFreeze = { largeValueBytes: 0, hasDeletes: false };
  #revision: Revision;
  #timeMs: number;
  #lag: number;
  /** The time of the entry being applied and its lag; 0 if it has none. */
  #entryMs = 0;
  #entryLag = 0;
  /** The time before the entry being applied. */
  #previousMs = 0;
  /** The time by which commands judge expiry: `#timeMs`, or 0 in import mode. */
  #expiryMs = 0;
  /** The time by which readers judge expiry: `#expiryMs`, or later after `hideUntil`. */
  #shownMs = 0;
  #isImporting: boolean;
  /** See KvReader. */
  rewindId = 0;
  isRewinding = false;
  /** False while no load or move has a record, which spares the sweep a sort of the memtable. */
  #mayBeUnsettled = true;

  constructor(
    base: KvBase,
    {
      awaitsFloor = false,
      closed = 0,
      downtimeMs,
      lag = 0,
      level = 0,
      revision,
      scriptTimeUs = 0,
      size,
      timeMs = 0,
      unmarkedRevision = 0,
    }: Pick<KvMeta, 'revision' | 'size'> & Partial<KvMeta>,
    cacheBudget?: CacheBudget,
  ) {
    assert(Number.isSafeInteger(size) && size >= 0, 'a state has a number of keys');
    const cache = cacheBudget && new Cache(cacheBudget, bytesOf);
    this.#strings = new StringStore(base, (bytes) => (this.#largeValueBytes += bytes));
    this.#layers = new Layers(base, this.#strings, ItemMemtable, cache, cacheBudget && new MetadataCache(cacheBudget));
    this.#probe = this.#layers.probe;
    this.#layers.onProgress = () => this.onProgress?.();
    this.#expiries = new Expiries(base, this.#layers, KEY_EXPIRIES);
    this.#fieldExpiries = new Expiries(base, this.#layers, FIELD_EXPIRIES);
    this.elements = new ElementStore(base, this.#layers.onProgress, cacheBudget);
    this.#keys = size;
    this.#revision = revision;
    this.#timeMs = timeMs;
    this.#isImporting = level >= PRIVATE_RECORDS_LEVEL && privateItem(this.elements, IMPORT_MODE) !== null;
    if (level >= REWIND_LEVEL) this.#readRewind();
    this.#resetExpiryTime();
    this.#lag = lag;
    this.closingLevel = closed;
    this.level = level;
    this.unmarkedRevision = unmarkedRevision;
    this.downtimeMs = downtimeMs;
    this.scriptTimeUs = scriptTimeUs;
    this.awaitsFloor = awaitsFloor;
  }

  /** The number of keys. As in Redis, expired keys count until they are removed. Settles all blind puts. */
  get size(): number {
    try {
      this.settle(Number.POSITIVE_INFINITY);
    } catch (error) {
      throw localError(error);
    }
    return this.#keys;
  }

  /** Estimates the number of keys in bounded time: keys whose blind puts are still unsettled count as new. */
  get sizeEstimate(): number {
    try {
      this.settle(ESTIMATE_SETTLES);
    } catch (error) {
      // Status and metrics must work for a damaged copy too. The store reports the damage itself.
      if (!isKvorumError(error) || error.code !== 'checkpoint_corrupt') throw error;
    }
    return this.#keys + this.#blind;
  }

  get isImporting(): boolean {
    return this.#isImporting;
  }

  #readRewind(): void {
    ({ id: this.rewindId, isClosed: this.isRewinding } = rewindStateOf(privateItem(this.elements, REWIND)));
  }

  #resetExpiryTime(): void {
    this.#expiryMs = this.#shownMs = this.#isImporting ? 0 : this.#timeMs;
  }

  unsettledRecords(limit: number): readonly PrivateEntry[] {
    const entries: PrivateEntry[] = [];
    if (!this.#mayBeUnsettled) return entries;
    for (const entry of privateItems(this.elements, SWEPT)) if (entries.push(entry) >= limit) break;
    this.#mayBeUnsettled = entries.length > 0;
    return entries;
  }

  /** The stored items, expired and blind ones included. */
  get layers(): Layers<Item> {
    return this.#layers;
  }

  raiseLevel(level: number): void {
    if (level <= this.level) return;
    if (!this.marksLocks && level >= LOCK_MARK_LEVEL) this.unmarkedRevision = this.#revision;
    this.level = level;
  }

  get marksLocks(): boolean {
    return this.level >= LOCK_MARK_LEVEL;
  }

  get guessesLocks(): boolean {
    return this.level < ASKED_LOCKS_LEVEL;
  }

  /**
   * True for the lease of a lock, and for the keys of a MOVE or load that began below feature level 5. Raising the level changes
   * the answer for no stored item, so the count of evictable keys stays exact.
   */
  readonly #isLock = (key: KeyString, item: Item): boolean => {
    const unmarked = this.marksLocks ? this.unmarkedRevision : Number.POSITIVE_INFINITY;
    return holdsLock(key, item, unmarked) || (item.createRevision <= unmarked && isTransientKeyOf05(key));
  };

  /** Begins to track the usage anew for `policy`, or ends that with null. */
  trackUsage(policy: EvictionPolicy | null, shared?: SharedUses): Usage | null {
    this.usage = this.elements.usage =
      policy && new Usage(this.#layers, this.elements.layers, policy, this.#isLock, shared);
    return this.usage;
  }

  /** True if no blind put awaits its lookup. */
  get isSettled(): boolean {
    return this.#blind === 0;
  }

  /** The number of changes in the memtables, including one that a checkpoint is writing. */
  get changes(): number {
    return this.#layers.changes + this.elements.changes;
  }

  /** An estimate of the heap that the memtables hold. */
  get heapBytes(): number {
    return this.#layers.heapBytes + this.elements.heapBytes;
  }

  /**
   * About how many bytes of large values and elements commands have added to the active memtables. The log does not
   * bound them: a SETRANGE or COPY of a few bytes makes a large value.
   */
  get valueBytes(): number {
    return this.#largeValueBytes + this.elements.valueBytes;
  }

  /** An upper estimate of the bytes that flushing the memtables writes. Each mark repeats its key. */
  get flushBytes(): number {
    const { active, flushBytes, frozen } = this.#layers;
    const keyBytes = active.keys.keyBytes + (frozen?.keys.keyBytes ?? 0);
    const marks = Number(this.#expiries.mayHaveKeys) + Number(this.#fieldExpiries.mayHaveKeys);
    return flushBytes + marks * keyBytes + this.elements.flushBytes;
  }

  /** True if the active memtables hold the tombstone of a key or an element. */
  get hasDeletes(): boolean {
    return this.#hasDeletes || this.elements.hasDeletes;
  }

  /** The highest entry time, in milliseconds since 1970; 0 until a command has needed the time. */
  get timeMs(): number {
    return this.#timeMs;
  }

  /** The code of that time's lag behind the cluster time (batch-time.ts). */
  get lag(): number {
    return this.#lag;
  }

  /** The time up to which keys have expired: `timeMs`, or 0 in import mode. */
  get expiryMs(): number {
    return this.#expiryMs;
  }

  get nowMs(): number | null {
    const clockMs = this.clock?.() ?? null;
    return this.#timeMs === 0 ? clockMs : Math.max(this.#timeMs, this.#shownMs, clockMs ?? 0);
  }

  /**
   * The earliest expiry of a live key or field; null if there is none. The index does not know the next expiry of a hash
   * with expired fields, so until they are reclaimed it is taken to be the next millisecond.
   */
  get nextExpiryMs(): number | null {
    if (this.#isImporting) return null;
    const timeMs = this.#timeMs;
    const keyMs = this.#expiries.after(timeMs);
    if (this.#fieldExpiries.isEmpty) return keyMs;
    const fieldMs = this.#fieldExpiries.hasUntil(timeMs) ? timeMs + 1 : this.#fieldExpiries.after(timeMs);
    return keyMs === null ? fieldMs : Math.min(keyMs, fieldMs ?? keyMs);
  }

  /** Up to `limit` hashes with expired fields that are not reclaimed yet. Replicas may list different ones. */
  hashesWithExpiredFields(limit: number): readonly KeyString[] {
    return this.#fieldExpiries.hasUntil(this.#expiryMs) ? this.#fieldExpiries.listUntil(this.#expiryMs, limit) : [];
  }

  listExpiries(limit: number): ListedExpiries | null {
    const times = this.#expiries.all(limit);
    const withFields = times && this.#fieldExpiries.all(limit / HASH_LOOKUP_MARKS);
    if (times === null || withFields === null) return null;
    // The index has a registration under its stored expiry, which downtime may have outdated.
    if (this.downtimeMs !== undefined) {
      const due = [...times].filter(([, atMs]) => atMs <= this.#shownMs);
      if (due.length > limit / HASH_LOOKUP_MARKS) return null;
      for (const [key] of due) times.set(key, this.findAt(key, this.#shownMs)?.expiresAtMs ?? 0);
    }
    let hashes = 0;
    // The index has a hash under the end of its last field, which is no expiry of the key. Its item is only a header.
    for (const key of withFields.keys()) {
      const item = this.findAt(key, this.#shownMs);
      if (item !== null) hashes++;
      times.set(key, item?.expiresAtMs ?? 0);
    }
    return { timesMs: [...times.values()].filter((atMs) => atMs > this.#shownMs), hashes };
  }

  /** True if a key or a field has an expiry. */
  get #hasExpiries(): boolean {
    return !this.#expiries.isEmpty || !this.#fieldExpiries.isEmpty;
  }

  /** True if expired keys await removal. */
  get hasExpired(): boolean {
    return this.#expiries.hasUntil(this.#expiryMs);
  }

  get hidesExpired(): boolean {
    return this.#expiries.hasUntil(this.#shownMs);
  }

  get closed(): 0 | Closing {
    return stageOf(this.closingLevel);
  }

  /** Starts an entry. Time stands still in a closed group, because its members copy it at different log positions. */
  begin(timeMs: number, lag = 0, leadMs = 0): void {
    renewSlabs();
    this.leadMs = leadMs;
    this.#entryMs = timeMs;
    this.#entryLag = lag;
    this.#previousMs = this.#timeMs;
    if (this.#timeMs > 0 && timeMs >= this.#timeMs && this.closed === 0) {
      this.#timeMs = timeMs;
      this.#lag = lag;
    }
    this.#resetExpiryTime();
  }

  /** Ends an entry, and copies the records that it has written out of their slabs (collections/record-slabs.ts). */
  end(): void {
    this.#largeValueBytes += this.#layers.active.detach();
    this.elements.detach();
  }

  /** Returns the time to a command that depends on it. From then on the time is part of the replicated state. */
  useTime(): number {
    if (this.#timeMs === 0) {
      this.#timeMs = Math.max(1, this.#entryMs);
      this.#resetExpiryTime();
      this.#lag = this.#entryLag;
    }
    return this.#timeMs;
  }

  /** Returns the sum of the downtimes to a command that creates a registration. From then on the leader logs them. */
  useDowntime(): number {
    return (this.downtimeMs ??= 0);
  }

  /** Prolongs all registrations, by no more than the current entry has advanced the time: no expired one returns. */
  addDowntime(downtimeMs: number): void {
    if (this.downtimeMs !== undefined) this.downtimeMs += Math.min(downtimeMs, this.#timeMs - this.#previousMs);
    this.#previousMs = this.#timeMs;
  }

  /** The downtime by which readers judge registrations. A group that can log no time (`hideUntil`) takes no renewal either. */
  get #shownDowntimeMs(): number {
    return (this.downtimeMs ?? 0) + this.#shownMs - this.#expiryMs;
  }

  /** True for a registration that lives although its stored expiry has passed. */
  #isProlonged(item: Item | null): boolean {
    return item?.downtimeMs !== undefined && liveAt(this.#expiryMs, item, this.downtimeMs ?? 0) !== null;
  }

  /** Applies a renewal, which takes no revision and is not in the history. Returns false if the lease is gone. */
  renew(renewal: Renewal): boolean {
    const item = renewed(this.find(renewal.key), renewal, this.#timeMs + this.leadMs);
    if (item !== null) this.#write(renewal.key, item, true);
    return item !== null;
  }

  /** Hides keys that expire up to `timeMs` from readers until the next entry or command. */
  hideUntil(timeMs: number): void {
    if (!this.#isImporting) this.#shownMs = Math.max(this.#shownMs, timeMs);
  }

  /** The time of the entry being applied, in milliseconds since 1970; 0 if it has none. */
  get entryMs(): number {
    return this.#entryMs;
  }

  get revision(): Revision {
    return this.#revision;
  }

  /** Makes readers judge expiry by the last entry's time again, undoing `hideUntil`. */
  showAll(): void {
    this.#shownMs = this.#expiryMs;
  }

  get(key: KeyString, isLazy = false): Item | undefined {
    const item = this.useAt(key, this.#shownMs);
    return (isLazy ? item : loaded(item)) ?? undefined;
  }

  elementsOf(): ElementStore {
    return this.elements;
  }

  expiryTimeOf(): number {
    return this.#shownMs;
  }

  has(key: KeyString): boolean {
    if (this.usage !== null) return this.get(key, true) !== undefined;
    return this.#expiries.isEmpty ? this.#layers.has(key) : this.find(key) !== null;
  }

  /** The live item of `key`, or null. Like those of `useAt` and `findAt`, the item is lazy (KvReader.get). */
  find(key: KeyString): Item | null {
    return this.findAt(key, this.#shownMs);
  }

  /** Like `findAt`, for a client: the lookup counts as a use of the key. */
  useAt(key: KeyString, timeMs: number, downtimeMs?: number): Item | null {
    const item = this.findAt(key, timeMs, downtimeMs);
    if (item !== null) this.usage?.read(key);
    return item;
  }

  /** The item of `key` if it is live at `timeMs`, after `downtimeMs` in all; or null. */
  findAt(key: KeyString, timeMs: number, downtimeMs = this.#shownDowntimeMs): Item | null {
    try {
      const item = this.#layers.find(key);
      return liveAt(timeMs, item !== null && item.version < 0 ? this.#settledItem(key) : item, downtimeMs);
    } catch (error) {
      throw localError(error);
    }
  }

  /**
   * True if the key has expired and awaits removal. Always false at feature level 0: release 0.2 counted such a key
   * twice once a transaction rewrote it, and a logged script can store that count.
   */
  countsExpired(key: KeyString): boolean {
    if (this.level === 0 || !this.hasExpired) return false;
    return isExpired(this.findAt(key, 0), this.#expiryMs);
  }

  /** Scans with the uncommitted changes of `above` applied. */
  scan(options: ScanOptions, above: Overlay<Item> | null = null): ScanPage {
    return this.scanAt(options, above === null ? [] : [above], this.#shownMs);
  }

  /** Scans the keys that are live at `timeMs`, with the changes of `above` (topmost first) applied. */
  scanAt(
    options: ScanOptions,
    above: readonly Overlay<Item>[],
    timeMs: number,
    downtimeMs = this.#shownDowntimeMs,
  ): ScanPage {
    const layers = this.#layers;
    const cursor: Layers<Item>['cursor'] = (start, end, reverse) =>
      layers.cursor(start, end, reverse, above, options.keysOnly, options.mayOmit);
    try {
      return scanLayers({ cursor }, options, (item, key) => {
        return liveAt(timeMs, item.version < 0 ? this.#settledItem(key) : item, downtimeMs);
      });
    } catch (error) {
      throw localError(error);
    }
  }

  seats(): Seats<KeyString> | null {
    const seats = this.#layers.seats('', null, true);
    // A blind put has no expiry, so its item need not be settled.
    return (
      seats &&
      mapSeats(seats, ([key, item]) => (liveAt(this.#shownMs, item, this.#shownDowntimeMs) === null ? null : key))
    );
  }

  /** Scans the frozen state (see Layers.frozenCursor) as of `timeMs` and `downtimeMs`. */
  scanFrozen(options: ScanOptions, timeMs: number, downtimeMs = 0): ScanPage {
    const layers = this.#layers;
    const cursor: Layers<Item>['cursor'] = (start, end, reverse) => layers.frozenCursor(start, end, reverse);
    return scanLayers({ cursor }, options, (item) => liveAt(timeMs, item, downtimeMs));
  }

  /**
   * Applies a plain put whose command starts at offset `command` of its batch; the hot path. `expiresAtMs` is 0, or
   * after the state's time. Returns true if the key was absent.
   */
  put(put: PutBytes, command: number, expiresAtMs: number): boolean {
    const probe = this.#probe.setBytes(put.source, put.keyStart, put.keyEnd);
    return this.#put(this.#layers.active.find(probe), put, command, expiresAtMs);
  }

  /** `found` is the entry of the probe's key in the active memtable, or -1. */
  #put(found: number, put: PutBytes, command: number, expiresAtMs: number): boolean {
    const { active } = this.#layers;
    let below: Item | null = null;
    // The usage needs the size of the old value, which the metadata cache lacks.
    if (found < 0)
      below = this.usage === null ? this.#layers.replacedValue(this.#probe) : this.#layers.metadataBelow(this.#probe);
    if (below?.type !== undefined) this.#release(below);
    else if (found >= 0 && active.isCollectionAt(found)) this.#release(active.valueAt(found));
    const entry = found < 0 ? this.#addOver(below) : found;
    this.usage?.remove(active.keys.keyAt(entry), below ?? active.valueAt(entry));
    if (active.versionAt(entry) < 0) this.#settle(entry);
    const oldVersion = below === null ? active.versionAt(entry) : below.version;
    const oldMs = below === null ? active.expiryAt(entry) : active.expiryBelowAt(entry);
    const hasExpired = oldMs > 0 && oldMs <= this.#expiryMs && !this.#isProlonged(below ?? active.valueAt(entry));
    if (hasExpired) this.#countExpired(below ?? active.valueAt(entry));
    const isNew = oldVersion === 0 || hasExpired;
    const modRevision = (this.#revision = (this.#revision + 1) as Revision);
    const createRevision = isNew ? modRevision : (below?.createRevision ?? active.createRevisionAt(entry));
    const version = isNew ? 1 : oldVersion + 1;
    active.setValue(entry, put.source, put.valueStart, put.valueEnd);
    active.setMetadata(entry, createRevision, modRevision, version, expiresAtMs);
    active.writtenBytes += put.valueEnd - command;
    if (oldVersion === 0) this.#keys++;
    this.usage?.add(active.keys.keyAt(entry), active.valueAt(entry));
    this.history?.put(put.source, command, createRevision, version, expiresAtMs);
    return isNew;
  }

  /** Deletes the records of a replaced item, if it has any. Its value must still be readable (Layers.metadataBelow). */
  #release(item: Item | null): void {
    const id = collectionId(item);
    if (id !== PACKED) this.elements.release(id);
  }

  /** Adds an entry for the probe's key, which has the item `below` in the layers below. */
  #addOver(below: Item | null): number {
    return this.#add(endOf(below), firstFieldExpiryOf(below));
  }

  /** Adds an entry for the probe's key, whose marks in the layers below have these times, or 0. */
  #add(belowMs: number, fieldsBelowMs = 0): number {
    if (belowMs > 0) this.#expiries.supersede(this.#probe);
    if (fieldsBelowMs > 0) this.#fieldExpiries.supersede(this.#probe);
    return this.#layers.active.add(this.#probe, belowMs, fieldsBelowMs);
  }

  /** Applies a plain put whose result nobody needs, and defers its lookup in the checkpoint if possible. */
  putBlind(put: PutBytes, command: number): void {
    const { active } = this.#layers;
    const probe = this.#probe.setBytes(put.source, put.keyStart, put.keyEnd);
    const found = active.find(probe);
    const mayDefer = this.usage === null && this.defers && !this.#hasExpiries;
    if (!mayDefer || (found < 0 ? this.#layers.isChanged(probe) : active.versionAt(found) >= 0)) {
      this.#put(found, put, command, 0);
      return;
    }
    const before = found < 0 ? null : active.valueAt(found);
    const entry = found < 0 ? this.#add(0) : found;
    const modRevision = (this.#revision = (this.#revision + 1) as Revision);
    active.setValue(entry, put.source, put.valueStart, put.valueEnd);
    active.setMetadata(entry, before?.createRevision ?? modRevision, modRevision, (before?.version ?? 0) - 1, 0);
    active.writtenBytes += put.valueEnd - command;
    if (before === null) this.#blind++;
    this.history?.putBlind(put.source, command, before?.modRevision ?? null);
  }

  /** Looks up at most `limit` keys with blind puts. */
  settle(limit: number): void {
    const { active } = this.#layers;
    for (let count = 0; this.#blind > 0 && count < limit; count++, this.#settleAt++) {
      assert(this.#settleAt < active.keys.size, 'keys with blind puts are in the active memtable');
      if (active.versionAt(this.#settleAt) < 0) this.#settle(this.#settleAt);
    }
  }

  /** The item of a key that had blind puts. */
  #settledItem(key: KeyString): Item | null {
    const { active } = this.#layers;
    const entry = active.find(this.#probe.setText(key));
    if (active.versionAt(entry) < 0) this.#settle(entry);
    return active.valueAt(entry);
  }

  /** Completes a blind entry from the checkpoint. No key had an expiry when the blind puts ran. */
  #settle(entry: number): void {
    const { active } = this.#layers;
    const blind = assertDefined(active.valueAt(entry), 'a blind entry has a value');
    const before = this.#layers.metadataInBase(active.keys.keyAt(entry));
    this.#release(before);
    const { createRevision } = before ?? blind;
    const { modRevision } = blind;
    const version = (before?.version ?? 0) - blind.version;
    active.setMetadata(entry, createRevision, modRevision, version, 0);
    if (before === null) this.#keys++;
    this.#blind--;
    this.history?.settle({ createRevision, modRevision, version });
  }

  /** Commits the changes of one command under the next revision. Private records alone take none. */
  commit({
    changes,
    clears,
    elementChanges,
    elementLoads,
    expiredFields,
    privateChanges = NO_NAMES,
    sizeDelta,
  }: CommandChanges): void {
    const changesKeys = changes.size > 0 || clears;
    assert(changesKeys || privateChanges.length > 0, 'a command that changes nothing is not committed');
    assert(Math.abs(sizeDelta) <= changes.size, 'a change creates or deletes at most one key');
    if (changesKeys) this.#revision = (this.#revision + 1) as Revision;
    const deleted = clears ? this.#keysForHistory() : [];
    const unlisted = deleted === null ? this.#pinKeys() : null;
    const firstNewId = this.elements.nextId;
    const oldPrivateIds = privateChanges.length === 0 ? null : this.#privateIds(privateChanges);
    if (elementLoads !== undefined) for (const load of elementLoads) this.elements.load(load);
    if (elementChanges.size > 0) this.elements.commit(elementChanges);
    let orphans = firstNewId < this.elements.nextId ? idsIn(firstNewId, this.elements.nextId) : null;
    if (clears) {
      if (this.history !== null) this.history.flushed = this.#revision;
      this.#hasDeletes = true;
      this.elements.release(FIRST_ID, firstNewId);
      this.#layers.drop('', null);
      this.#expiries.clear();
      this.#fieldExpiries.clear();
      this.usage?.clear(orphans ?? []);
      this.#keys = this.#blind = this.#settleAt = 0;
    }
    // Without expiries, unpacked collections and a usage, the old items need no second lookup.
    const needsOld = this.usage !== null || this.elements.isUsed || this.#hasExpiries;
    this.#keys += sizeDelta;
    this.expiredFields += expiredFields;
    let count = 0;
    changes.forEach((item, key) => {
      assert(item === null || item.modRevision === this.#revision, 'an item carries the revision of its command');
      const oldId = this.#write(key, item, needsOld);
      if (oldId !== PACKED && oldId !== collectionId(item)) (orphans ??= new Set()).add(oldId);
      if (++count % PROGRESS_CHANGES === 0) this.onProgress?.();
    });
    if (oldPrivateIds !== null) {
      orphans = new Set([...(orphans ?? []), ...oldPrivateIds]);
      for (const id of this.#privateIds(privateChanges)) orphans.delete(id);
      this.#notePrivate(privateChanges);
    }
    if (orphans !== null) {
      for (const item of changes.values()) orphans.delete(collectionId(item));
      for (const id of orphans) this.elements.release(id);
    }
    assert(this.#keys + this.#blind >= 0, 'the number of keys is not negative');
    if (deleted === null) this.history?.commitUnlisted(unlisted, changes);
    else if (changesKeys) this.history?.commit(deleted.length === 0 ? changes : new Map([...deleted, ...changes]));
  }

  /** The ids of the unpacked collections in these private records. */
  #privateIds(names: readonly string[]): number[] {
    return names.map((name) => collectionId(privateItem(this.elements, name))).filter((id) => id !== PACKED);
  }

  #notePrivate(changed: readonly string[]): void {
    this.#mayBeUnsettled ||= changed.some((name) => name >= PRIVATE.load && name < PRIVATE.transit);
    if (changed.includes(REWIND)) this.#readRewind();
    if (!changed.includes(IMPORT_MODE)) return;
    this.#isImporting = privateItem(this.elements, IMPORT_MODE) !== null;
    this.#resetExpiryTime();
  }

  /** Stores an item, and returns the collection id of the one that it replaces. */
  #write(key: KeyString, item: Item | null, needsOld: boolean): number {
    const { active } = this.#layers;
    const probe = this.#probe.setText(key);
    const found = active.find(probe);
    const below = found < 0 && needsOld ? this.#layers.metadataBelow(probe) : null;
    const oldMs = found >= 0 ? active.expiryAt(found) : endOf(below);
    const oldId = collectionId(found >= 0 && active.isCollectionAt(found) ? active.valueAt(found) : below);
    const entry = found < 0 ? this.#addOver(below) : found;
    this.usage?.remove(key, below ?? active.valueAt(entry));
    // The command took an expired key for absent, so its size delta counts the key again.
    if (oldMs > 0 && oldMs <= this.#expiryMs && !this.#isProlonged(below ?? active.valueAt(entry))) {
      this.#keys--;
      this.#countExpired(below ?? active.valueAt(entry));
    }
    this.#store(entry, key, item);
    return oldId;
  }

  #store(entry: number, key: KeyString, item: Item | null): void {
    const { active } = this.#layers;
    const bytes = item === null ? 0 : item.end - item.start;
    const pages = item?.pages;
    // The versions of a paged string are counted together, and pin no log entry.
    const newBytes = pages?.takeUncountedBytes(this.#memtable) ?? bytes;
    const growth = Math.max(0, newBytes - (active.isPagedAt(entry) ? 0 : active.valueBytesAt(entry)));
    if (bytes >= COUNTED_VALUE_BYTES) this.#largeValueBytes += growth;
    active.writtenBytes += pages === undefined ? key.length + bytes : growth;
    if (pages !== undefined && pages.stored !== null) this.#strings.hold(pages.stored, this.#revision);
    active.store(entry, item);
    this.usage?.add(key, item);
    if (item === null) this.#hasDeletes = true;
  }

  /** Commits a change set, and returns the revision after each of its commands. */
  commitSet(set: ChangeSetReader): Revision[] {
    const revisions = commitChangeSet(set, this, (key) => this.#vacate(key));
    this.#revision = assertDefined(revisions.at(-1), 'a change set has a command');
    return revisions;
  }

  #vacate(key: KeyString): VacatedKey {
    const { active } = this.#layers;
    const probe = this.#probe.setText(key);
    const found = active.find(probe);
    if (found >= 0 && active.versionAt(found) < 0) this.#settle(found);
    const old = found < 0 ? this.#layers.metadataBelow(probe) : active.valueAt(found);
    const oldId = collectionId(old);
    const live = liveAt(this.#expiryMs, old, this.downtimeMs ?? 0);
    if (live === null && old !== null) this.#countExpired(old);
    if (old !== null) this.#keys--;
    this.usage?.remove(key, old);
    const entry = found < 0 ? this.#addOver(old) : found;
    const store = (item: Item | null): void => {
      this.#store(entry, key, item);
      if (item !== null) this.#keys++;
    };
    return { oldId, createRevision: live?.createRevision ?? 0, store };
  }

  /** Counts the removal of an expired item, which may be null unless it is a hash with expiring fields. */
  #countExpired(item: Item | null): void {
    const fields = fieldsEndingKey(item);
    if (fields === 0) this.expiredKeys++;
    else this.expiredFields += fields;
  }

  /** Raises the state's revision to at least `revision`, without changing a key. */
  raise(revision: Revision): void {
    if (revision <= this.#revision) return;
    this.history?.jump(revision);
    this.skippedRevisions += revision - this.#revision;
    this.#revision = revision;
    this.awaitsFloor = false;
  }

  /**
   * Removes up to `limit` expired keys, earliest first, under one revision. Among them are hashes whose last field has
   * expired. A prolonged registration is stored with its true expiry instead. Every member does the same at the same log position.
   */
  removeExpired(limit: number): void {
    if (!this.hasExpired || this.closed !== 0) return;
    this.showAll();
    const { active } = this.#layers;
    const removed = new Map<KeyString, null>();
    const emptied = new Set<KeyString>();
    const needsOld =
      this.usage !== null || this.elements.isUsed || !this.#fieldExpiries.isEmpty || this.downtimeMs !== undefined;
    for (let count = 1, longBytes = 0; count <= limit && longBytes < LONG_KEYS_BYTES_MAX; count++) {
      const first = this.#expiries.firstUntil(this.#expiryMs);
      if (first === null) break;
      if (first.key.length > LIMITS.shortKeyBytes) longBytes += first.key.length;
      const found = active.find(this.#probe.setText(first.key));
      const old = !needsOld ? null : found < 0 ? this.#layers.metadataBelow(this.#probe) : active.valueAt(found);
      if (this.#isProlonged(old)) {
        this.#write(first.key, this.find(first.key), true);
        continue;
      }
      this.#release(old);
      active.store(found < 0 ? this.#add(first.atMs, firstFieldExpiryOf(old)) : found, null);
      this.#keys--;
      this.#countExpired(old);
      this.usage?.remove(first.key, old);
      removed.set(first.key, null);
      if (fieldsEndingKey(old) > 0) emptied.add(first.key);
      if (count % PROGRESS_CHANGES === 0) this.onProgress?.();
    }
    if (removed.size === 0) return;
    this.#revision = (this.#revision + 1) as Revision;
    this.#hasDeletes = true;
    this.history?.commit(removed);
    this.history?.markExpired(emptied);
  }

  /** Keeps the keys that the current command flushes readable; null if no watch needs them. */
  #pinKeys(): FlushedKeys | null {
    const pinned = this.history?.pinBase() ?? null;
    return pinned && new FlushedKeys(this.#revision, this.#layers.cursorsBeforeDrop(pinned.base), pinned);
  }

  /**
   * Lists all keys as deletions for the history; null if there is no history or there are too many. Keys that await their
   * removal as expired are among them, since no other event would report their end.
   */
  #keysForHistory(): readonly (readonly [KeyString, null])[] | null {
    if (this.history === null || this.#keys + this.#blind > this.history.listedMax) return null;
    const keys: (readonly [KeyString, null])[] = [];
    let longBytes = 0;
    for (let start: KeyString | null = ''; start !== null;) {
      const options: ScanOptions = {
        start,
        end: null,
        limit: LIMITS.scanKeys,
        maxBytes: LIMITS.scanBytes,
        keysOnly: true,
      };
      const page = this.scanAt(options, [], 0);
      for (const [key] of page.items) {
        keys.push([key, null]);
        if (key.length > LIMITS.shortKeyBytes) longBytes += key.length;
      }
      if (longBytes > LONG_KEYS_BYTES_MAX) return null;
      start = page.next;
    }
    return keys;
  }

  freeze(): FrozenRecords {
    assert(this.isSettled, 'blind puts are settled before a checkpoint');
    this.#atFreeze = { largeValueBytes: this.#largeValueBytes, hasDeletes: this.#hasDeletes };
    this.#largeValueBytes = this.#settleAt = 0;
    this.#hasDeletes = false;
    this.#memtable++;
    const { active } = this.#layers;
    const retainedFrom = this.history?.first ?? Number.POSITIVE_INFINITY;
    let items = this.#layers.freeze();
    if (this.level >= PAGED_STRINGS_LEVEL) items = this.#strings.freeze(active, items, this.#revision, retainedFrom);
    return allOf([items, this.#expiries.frozenMarks(), this.#fieldExpiries.frozenMarks(), this.elements.freeze()]);
  }

  thaw(): void {
    this.#expiries.thaw();
    this.#fieldExpiries.thaw();
    this.#layers.thaw();
    this.#strings.thaw();
    this.elements.thaw();
  }

  abandonFreeze(): void {
    this.#layers.abandonFreeze();
    this.elements.abandonFreeze();
    this.#largeValueBytes += this.#atFreeze.largeValueBytes;
    this.#hasDeletes ||= this.#atFreeze.hasDeletes;
    this.#settleAt = 0;
  }
}
