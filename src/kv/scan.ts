import { assert } from '../base/assert.js';
import type { LayerCursor } from './layer-cursor.js';
import type { Layers } from './layers.js';
import type { Item, KeyString, KvReader, ScanOptions, ScanPage } from './types.js';
import type { Overlay } from './overlay.js';

/** The options for the page after one that ended at `next`. */
export function restOf(options: ScanOptions, next: KeyString): ScanOptions {
  return options.reverse === true ? { ...options, end: `${next}\0` } : { ...options, start: next };
}

/** Reads one page of a scan. `liveItem` returns the item that a reader sees, or null to skip the key. */
export function scanLayers<T>(
  layers: Pick<Layers<T>, 'cursor'>,
  options: ScanOptions,
  liveItem: (value: T, key: KeyString) => Item | null,
): ScanPage {
  const { start, end, limit, maxBytes, reverse = false } = options;
  assert(limit >= 1, 'a page has at least one item');
  assert(maxBytes >= 0, 'a page has a bound in bytes');
  if (end !== null && end <= start) return { items: [], next: null };
  const cursor = layers.cursor(start, end, reverse, [], options.keysOnly, options.mayOmit);
  try {
    const page = readPage(cursor, options, liveItem);
    options.onSkipped?.(cursor.skipped);
    return page;
  } finally {
    cursor.close();
  }
}

function readPage<T>(
  cursor: LayerCursor<T>,
  { expiredMax = Number.POSITIVE_INFINITY, keysOnly = false, limit, maxBytes, onSkipped }: ScanOptions,
  liveItem: (value: T, key: KeyString) => Item | null,
): ScanPage {
  const items: [KeyString, Item][] = [];
  let bytes = 0;
  let expired = 0;
  for (; cursor.key !== null; cursor.advance()) {
    const { key } = cursor;
    const item = liveItem(cursor.value, key);
    if (item === null) {
      if (++expired > expiredMax) return { items, next: key };
      onSkipped?.(1);
      continue;
    }
    const itemBytes = key.length + item.end - item.start;
    const isFull = items.length >= limit || bytes + itemBytes > maxBytes;
    if (isFull && items.length > 0) return { items, next: key };
    items.push([key, keysOnly ? withoutValue(item) : withValue(item)]);
    bytes += itemBytes;
  }
  return { items, next: null };
}

const NO_BYTES = new Uint8Array(0);

/** An ordinary item in place of a paged one, whose `source` a spread copy would read. */
function withSource({ createRevision, end, expiresAtMs, modRevision, version }: Item, source: Uint8Array): Item {
  return {
    source,
    start: 0,
    end,
    createRevision,
    modRevision,
    version,
    ...(expiresAtMs !== undefined && { expiresAtMs }),
  };
}

/** Detaches an item from the checkpoint. A memtable must not keep what a scan of all its strings has read. */
function withValue(item: Item): Item {
  return item.pages === undefined || item.pages.unreadBytes === 0 ? item : withSource(item, item.pages.readOnce());
}

/** Detaches an item from a borrowed record. A collection keeps its header, which has its length and its expiries. */
function withoutValue(item: Item): Item {
  if (item.pages !== undefined) return withSource(item, NO_BYTES);
  const { end, siblings, source, start, type } = item;
  if (type !== undefined)
    return { ...item, source: new Uint8Array(source.subarray(start, end)), start: 0, end: end - start };
  return siblings === undefined ? { ...item, source: NO_BYTES } : { ...item, source: NO_BYTES, siblings: [] };
}

/** Changes on top of a page; a null item is a deletion. */
interface ChangePage {
  readonly items: Iterable<readonly [KeyString, Item | null]>;
  readonly next: KeyString | null;
}

/** Merges two pages of one scan, up to where the first of them ends. `choose` decides about each key of `other`. */
export function mergePages(
  page: ScanPage,
  other: ChangePage,
  { end, limit, maxBytes, reverse = false, start }: ScanOptions,
  choose: (item: Item | null, otherItem: Item | null) => Item | null,
): ScanPage {
  const isBefore = (a: KeyString, b: KeyString | null): boolean => b === null || (reverse ? a > b : a < b);
  const next = page.next !== null && isBefore(page.next, other.next) ? page.next : other.next;
  const merged = new Map<KeyString, Item | null>(page.items);
  for (const [key, item] of other.items) {
    if (key >= start && (end === null || key < end) && isBefore(key, next))
      merged.set(key, choose(merged.get(key) ?? null, item));
  }
  const items: [KeyString, Item][] = [];
  let bytes = 0;
  for (const [key, item] of [...merged].sort(([a], [b]) => (isBefore(a, b) ? -1 : 1))) {
    if (item === null || !isBefore(key, next)) continue;
    bytes += key.length + item.end - item.start;
    if (items.length >= limit || (bytes > maxBytes && items.length > 0)) return { items, next: key };
    items.push([key, item]);
  }
  return { items, next };
}

/** Scans a state that has no cursor, with the changes of `above` (topmost first) applied. */
export function scanAbove(
  state: Pick<KvReader, 'scan'>,
  options: ScanOptions,
  above: readonly Overlay<Item>[],
): ScanPage {
  const [top, ...rest] = above;
  if (top === undefined) return state.scan(options);
  for (let range = options; ;) {
    const below = top.hidesBelow ? { items: [], next: null } : scanAbove(state, range, rest);
    options.onSkipped?.(top.items.size >>> 4);
    const page = mergePages(below, { items: top.items, next: null }, range, (_, changed) => changed);
    if (page.items.length > 0 || page.next === null || below.items.length === 0) return page;
    range = restOf(range, page.next);
  }
}
