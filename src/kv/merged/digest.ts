import type { Hasher } from '../hasher.js';
import { deadlineOf, latestWrite, partCount, sketchOf, stringOf, valueBytesOf } from './key.js';
import { recordsOf } from './pinned-keys.js';
import { registersOf } from './sketches.js';
import type { MergedState } from './state.js';

/** Hashes the values of all types under all keys. Layouts, folded shares and empty keys differ between members. */
export function hashMergedState(hasher: Hasher, state: MergedState): void {
  for (const [key, stored] of recordsOf(state.keys, valueBytesOf)) {
    if (partCount(stored) === 0) continue;
    hasher.text(key);
    hasher.number(latestWrite(stored).counter);
    hasher.number(deadlineOf(stored));
    const [string, sketch] = [stringOf(stored), sketchOf(stored)];
    if (string !== undefined) hasher.bytes(string);
    if (sketch !== undefined) hasher.bytes(registersOf(sketch));
    for (const collection of stored.collections.map((each) => state.open(key, each))) {
      hasher.text(collection.type);
      for (const [member] of collection.entries()) {
        hasher.bytes(member);
        hasher.bytes(collection.valueOf(member));
      }
    }
  }
}
