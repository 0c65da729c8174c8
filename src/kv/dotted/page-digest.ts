import { Hasher } from '../hasher.js';
import { PageHasher, preparePage, type PageDigest } from '../page-digest.js';
import type { KeyString } from '../types.js';
import { isTombstone, versionsOf, type Version } from './item.js';
import type { DottedState } from './state.js';

/** The number of versions that a page lists, which bounds its message however many siblings its keys have. */
const VERSIONS_MAX = 2048;

/**
 * Hashes each value on the page at `start`; null while the memtables are not sorted. A version is immutable, so members
 * that both hold it must agree on its contents, whatever their version vectors.
 */
export function digestPage({ items }: DottedState, start: KeyString): PageDigest | null {
  if (!preparePage(items)) return null;
  const hasher = new PageHasher();
  const next = hasher.walk(items, start, (key, item) => {
    let bytes = 0;
    for (const version of versionsOf(item)) {
      if (isTombstone(version) || hasher.versions.length === 2 * VERSIONS_MAX) continue;
      hasher.versions.push(identityOf(version), contentsOf(key, version));
      bytes += version.end - version.start;
    }
    return bytes;
  });
  for (const hash of hasher.versions) hasher.number(hash);
  return hasher.page(next);
}

/** The time tells two writes apart that got the same dot from a data directory that was rolled back. */
function identityOf({ counter, write }: Version): number {
  const hasher = new Hasher();
  hasher.text(write.origin);
  hasher.number(write.seq);
  hasher.number(counter);
  hasher.number(write.wallMs);
  return hasher.uint53();
}

function contentsOf(key: KeyString, { end, expiresAtMs, source, start }: Version): number {
  const hasher = new Hasher();
  hasher.text(key);
  hasher.number(expiresAtMs);
  hasher.bytes(source, start, end);
  return hasher.uint53();
}
