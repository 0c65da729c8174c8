import type { Vector } from '../../base/dot.js';
import { Hasher } from '../hasher.js';
import { isTombstone, versionsOf, type Version } from './item.js';
import type { DottedState } from './state.js';
import { hashMergedState } from '../merged/digest.js';
import type { MergedState } from '../merged/state.js';

/**
 * Hashes all state that affects later results. Members with equal vectors and `collectedTo` get equal digests, whatever
 * the order of their batches and checkpoints. Expiring values up to `collectedTo` are left out, because each member
 * collects them by its own clock.
 */
export function digestOf(
  state: DottedState,
  merged: MergedState,
  vector: Vector,
  counter: number,
  collectedTo: number,
): string {
  const hasher = new Hasher();
  for (const [origin, seq] of [...vector].sort(([a], [b]) => (a < b ? -1 : 1))) {
    hasher.text(origin);
    hasher.number(seq);
  }
  hasher.number(counter);
  hasher.number(collectedTo);
  const cursor = state.items.cursor('', null);
  try {
    for (; cursor.key !== null; cursor.advance()) {
      const { key, value } = cursor;
      for (const version of versionsOf(value)) {
        const isLasting = version.expiresAtMs === 0 && !isTombstone(version);
        if (isLasting || version.counter > collectedTo) hashVersion(hasher, key, version);
      }
      for (const { origin, seq } of value.pending ?? []) {
        hasher.text(origin);
        hasher.number(seq);
      }
    }
  } finally {
    cursor.close();
  }
  if (merged.isUsed) hashMergedState(hasher, merged);
  return hasher.hex();
}

function hashVersion(hasher: Hasher, key: string, version: Version): void {
  const { write, counter, expiresAtMs, source, start, end } = version;
  hasher.text(key);
  hasher.text(write.origin);
  for (const value of [write.seq, counter, expiresAtMs, isTombstone(version) ? 1 : 0]) hasher.number(value);
  hasher.bytes(source, start, end);
}
