import type { Hasher } from '../hasher.js';
import { generationsOf } from './archive.js';
import type { MergedCollection } from './collection.js';
import { deadlineOf, partCount, sketchOf, stringOf, type Generation } from './generation.js';
import { isEmptyKey, latestWrite, valueBytesOf } from './key.js';
import { recordsOf } from './pinned-keys.js';
import { registersOf } from './sketches.js';
import type { MergedState } from './state.js';

/** Hashes the values of all types under all keys. Layouts, folded shares and empty keys differ between members. */
export function hashMergedState(hasher: Hasher, state: MergedState): void {
  for (const [key, stored] of recordsOf(state.keys, valueBytesOf)) {
    if (isEmptyKey(stored)) continue;
    hasher.text(key);
    hasher.number(latestWrite(stored).counter);
    for (const generation of generationsOf(state.elements, key, stored)) {
      const collections = generation.collections.map((each) => state.open(key, each));
      if (partCount(generation) > 0) hashGeneration(hasher, generation, collections);
    }
  }
}

function hashGeneration(hasher: Hasher, generation: Generation, collections: readonly MergedCollection[]): void {
  hasher.number(deadlineOf(generation));
  const [string, sketch] = [stringOf([generation]), sketchOf([generation])];
  if (string !== undefined) hasher.bytes(string);
  if (sketch !== undefined) hasher.bytes(registersOf(sketch));
  for (const collection of collections) {
    hasher.text(collection.type);
    for (const [member] of collection.entries()) {
      hasher.bytes(member);
      hasher.bytes(collection.valueOf(member));
    }
  }
}
