import { assert } from '../../../base/assert.js';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Reply } from '../../../commands/types.js';
import type { Item, KeyString, KeyVersion, KvReader, ScanOptions, ScanPage } from '../../../kv/types.js';
import { isGiven, type Fields, type Messages } from '../../../wire/protobuf.js';
import { FRAME_ENTRIES_MAX } from '../../../wire/protocol.js';
import { WireError } from '../../../wire/wire-error.js';
import type { ReadOptions } from '../../router.js';
import { itemFields, readItem, valueBytes } from './answer.js';
import { bytesOfKey, keyOfBytes, readDot, readReplies } from './request.js';

/** Extracts the state that a forwarded read asks for: its keys, or as much of its range as fits an answer. */
export function stateOf(
  reader: KvReader,
  { keys, keysOnly, range }: ReadOptions,
  reply?: Uint8Array,
): Fields<'peer.ClientState'> | KvorumError {
  const { nowMs, revision, size } = reader;
  const state = { size, revision, ...(nowMs !== null && { nowMs }) };
  if (reply !== undefined) return { ...state, reply, keys: versionsOf(reader, keys ?? []) };
  if (keys !== undefined) {
    const found = keysOf(reader, keys);
    return found instanceof KvorumError ? found : { ...state, keys: found };
  }
  if (range === undefined) return state;
  const page = pageOf(reader, range, keysOnly === true);
  return page instanceof KvorumError ? page : { ...state, ...page, ...(range.reverse === true && { reverse: true }) };
}

/** Tracks the bytes and elements used in one answer. */
class ResponseBudget {
  #bytes = 0;
  #elements = 0;

  /** Charges an item to the budget; returns false if it does not fit. */
  take(item: Item | undefined, version: KeyVersion | null): boolean {
    this.#bytes += item === undefined ? 0 : valueBytes(item);
    this.#elements += 1 + (item?.siblings?.length ?? 0) + (version?.dots.length ?? 0);
    return this.#bytes <= LIMITS.requestBytes && this.#elements <= FRAME_ENTRIES_MAX;
  }
}

function keysOf(reader: KvReader, keys: readonly KeyString[]): readonly Fields<'peer.ClientKey'>[] | KvorumError {
  const budget = new ResponseBudget();
  const found: Fields<'peer.ClientKey'>[] = [];
  for (const key of new Set(keys)) {
    const item = reader.get(key);
    const version = reader.version?.(key) ?? null;
    if (item === undefined && version === null) continue;
    if (!budget.take(item, version)) return tooLarge();
    found.push(keyFields(key, item, version));
  }
  return found;
}

/** Extracts only the versions of the keys that a call has read, which its session needs. */
function versionsOf(reader: KvReader, keys: readonly KeyString[]): readonly Fields<'peer.ClientKey'>[] {
  return keys.flatMap((key) => {
    const version = reader.version?.(key) ?? null;
    return version === null ? [] : keyFields(key, undefined, version);
  });
}

function tooLarge(): KvorumError {
  const detail = `The values have more than ${LIMITS.requestBytes} bytes together: ask for fewer keys at once`;
  return new KvorumError('request_too_large', detail);
}

function pageOf(reader: KvReader, range: ScanOptions, keysOnly: boolean): Fields<'peer.ClientState'> | KvorumError {
  const { items, next } = reader.scan({
    ...range,
    keysOnly,
    limit: Math.min(Math.max(range.limit, 1), LIMITS.scanKeys),
    maxBytes: Math.min(range.maxBytes, LIMITS.scanBytes),
    expiredMax: LIMITS.scanKeys, // This bound is not part of the wire request.
  });
  const budget = new ResponseBudget();
  const keys: Fields<'peer.ClientKey'>[] = [];
  for (const [key, whole] of items) {
    const item = keysOnly ? withoutValues(whole) : whole;
    const version = reader.version?.(key) ?? null;
    if (!budget.take(item, version)) return keys.length === 0 ? tooLarge() : { keys, next: bytesOfKey(key) };
    keys.push(keyFields(key, item, version));
  }
  return { keys, ...(next !== null && { next: bytesOfKey(next) }) };
}

function withoutValues({ siblings: _siblings, ...item }: Item): Item {
  // The header of a collection is kept, because it has the number of elements.
  return item.type === undefined ? { ...item, end: item.start } : item;
}

function keyFields(key: KeyString, item: Item | undefined, version: KeyVersion | null): Fields<'peer.ClientKey'> {
  return {
    key: bytesOfKey(key),
    ...(item !== undefined && { item: itemFields(item) }),
    ...(version !== null && { version: versionFields(version) }),
  };
}

/**
 * Encodes a version with its first dot outside the list: most keys have only one, and list elements per frame are
 * bounded.
 */
function versionFields({ counter, dots: [dot, ...others] }: KeyVersion): Fields<'peer.ClientVersion'> {
  return { counter, others, ...(dot !== undefined && { dot }) };
}

/** Dates a fetched state among the other answers for its partition (route/read-floor.ts). */
export interface FetchOrigin {
  readonly partition: { readonly generation: number };
  /** The partition's generation when the read was sent. */
  readonly generation: number;
  readonly holder: ReplicaId | undefined;
  /** The number of the answer. A holder's answers arrive in the order of their states. */
  readonly sequence: number;
}

/**
 * A reader over the part of a partition that another replica has sent; unlike a local reader it stays valid. It knows
 * nothing of keys and ranges that were not requested: a scan of them returns no items and a `next` key.
 */
export class PartialReader implements KvReader {
  origin: FetchOrigin | null = null;
  readonly size: number;
  readonly dataBytes: number;
  readonly executedMs: number;
  readonly revision: Revision;
  readonly nowMs: number | null;
  /** The result of `ReadOptions.call`; undefined if the other replica did not run it. */
  readonly reply: Reply | undefined;
  /** Keys that were looked up although they were not fetched; null stands for a scan beyond the fetched range. */
  readonly misses = new Set<KeyString | null>();
  readonly onProgress: KvReader['onProgress'];
  readonly #fetched: ReadonlySet<KeyString>;
  readonly #items = new Map<KeyString, Item>();
  readonly #versions = new Map<KeyString, KeyVersion>();
  /** The requested range; null if the read asked for none. */
  readonly #range: ScanOptions | null;
  /** The key at which the fetched part of the range ends; null if the whole range was fetched. */
  readonly #next: KeyString | null;

  /** Validates and indexes the received state. Throws WireError. */
  constructor(
    state: Messages['peer.ClientState'],
    { keys, range }: Pick<ReadOptions, 'keys' | 'range'>,
    onProgress?: () => void,
  ) {
    const reverse = range?.reverse === true;
    this.reply = isGiven(state.reply) ? readReplies(state.reply, onProgress)[0] : undefined;
    this.onProgress = onProgress;
    this.#fetched = new Set(keys);
    this.size = state.size;
    this.dataBytes = state.bytes;
    this.executedMs = state.executedUs / 1000;
    this.revision = state.revision as Revision;
    this.nowMs = state.nowMs ?? null;
    this.#range = range ?? null;
    this.#next = !isGiven(state.next) ? null : keyOfBytes(state.next);
    let before: KeyString | null = null;
    for (const { item, key, version } of state.keys) {
      const name = keyOfBytes(key);
      if (range !== undefined && before !== null && (reverse ? name >= before : name <= before)) {
        throw new WireError('protocol_violation', 'the keys of a range are out of order');
      }
      before = name;
      if (item !== null) this.#items.set(name, readItem(item));
      if (version !== null) this.#versions.set(name, readVersion(version));
    }
  }

  get(key: KeyString): Item | undefined {
    const item = this.#items.get(key);
    if (item === undefined && !this.#fetched.has(key)) this.misses.add(key);
    return item;
  }

  has(key: KeyString): boolean {
    return this.get(key) !== undefined;
  }

  version(key: KeyString): KeyVersion | null {
    return this.#versions.get(key) ?? null;
  }

  scan(options: ScanOptions): ScanPage {
    const { end, limit, maxBytes, start } = options;
    if (end !== null && end <= start) return { items: [], next: null };
    if (options.reverse === true) return this.#scanInReverse(options);
    const range = this.#range;
    if (range === null || start < range.start) {
      this.misses.add(null);
      return { items: [], next: start };
    }
    const items: (readonly [KeyString, Item])[] = [];
    let bytes = 0;
    for (const entry of this.#items) {
      const [key, item] = entry;
      if (key < start) continue;
      if (end !== null && key >= end) return { items, next: null };
      bytes += key.length + item.end - item.start;
      if (items.length > 0 && (items.length >= limit || bytes > maxBytes)) return { items, next: key };
      items.push(entry);
    }
    const known = this.#next ?? range.end;
    if (known === null || (end !== null && known >= end)) return { items, next: null };
    return { items, next: known > start ? known : start };
  }

  /** Scans the fetched range, or the rest of it after an earlier page. */
  #scanInReverse({ end, limit, maxBytes, start }: ScanOptions): ScanPage {
    assert(this.#range?.reverse === true && start === this.#range.start, 'a reverse scan declares its range');
    const items: (readonly [KeyString, Item])[] = [];
    let bytes = 0;
    for (const entry of this.#items) {
      const [key, item] = entry;
      if (end !== null && key >= end) continue;
      bytes += key.length + item.end - item.start;
      if (items.length > 0 && (items.length >= limit || bytes > maxBytes)) return { items, next: key };
      items.push(entry);
    }
    return { items, next: this.#next };
  }
}

function readVersion({ counter, dot, others }: Messages['peer.ClientVersion']): KeyVersion {
  return { counter, dots: [...(dot === null ? [] : [dot]), ...others].map(readDot) };
}
