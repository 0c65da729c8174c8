import { isExpired } from '../kv/collections/field-expiry.js';
import { PageHasher, preparePage, type PageDigest } from '../kv/page-digest.js';
import type { KvState } from '../kv/state.js';
import { hashItem } from './state-digest.js';

/** The first character of a page's start, which names its map. The rest is a key of that map. */
const ITEMS = 'i';
const ELEMENTS = 'e';

/**
 * Hashes the page at `start` of the items, followed by the element map. Members that have applied the same entries get
 * equal pages, whatever their checkpoints and clocks. Returns null while the memtables are not sorted, or blind puts
 * have yet to release the elements that they replaced.
 */
export function digestPage(state: KvState, start: string): PageDigest | null {
  const { elements, expiryMs, layers } = state;
  if (!state.isSettled || !preparePage(layers) || !preparePage(elements.layers)) return null;
  const hasher = new PageHasher();
  hasher.number(state.revision);
  const isInElements = start.startsWith(ELEMENTS);
  if (!isInElements) {
    const next = hasher.walk(layers, start.slice(1), (key, item) => {
      if (!isExpired(item, expiryMs)) hashItem(hasher, key, item);
      return item.end - item.start;
    });
    if (next !== null) return hasher.page(ITEMS + next);
  }
  const next = hasher.walk(elements.layers, isInElements ? start.slice(1) : '', (key, record) => {
    hasher.text(key);
    hasher.bytes(record);
    return record.length;
  });
  return hasher.page(next === null ? null : ELEMENTS + next);
}
