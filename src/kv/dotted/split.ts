import type { LayerCodec } from '../layers.js';
import { parseMark } from '../marks.js';
import { cutRecords, keyOfCuts } from '../merged/cut-log.js';
import { keyRecords } from '../merged/records.js';
import { NO_RECORDS, scratchState } from '../merged/scratch.js';
import { PREFIX, type KvBase } from '../records.js';
import { keysOfRecords, type KeyOfRecord } from '../split.js';
import type { KeyString } from '../types.js';
import { decodeDottedMeta, encodeDottedMeta } from './meta.js';
import { Origins } from './origins.js';
import { itemRecords } from './records.js';
import { DottedState } from './state.js';

const ITEMS_PER_STEP = 1000;

/** Computes, in steps, the checkpoint meta of each child partition of a leaderless group. Compare ../split.ts. */
export function* dottedMetas(
  base: KvBase,
  meta: Uint8Array,
  parts: number,
  partOf: (key: KeyString) => number,
): Generator<undefined, readonly Uint8Array[]> {
  const whole = decodeDottedMeta(meta);
  const origins = new Origins(whole.origins);
  const nothing = { size: 0, tombstones: 0, tombstoneBytes: 0, collectedTo: whole.collectedTo };
  // These states serve only as counters; their items are dropped after each step.
  const counted = Array.from({ length: parts }, () => {
    const plain = new DottedState(NO_RECORDS, origins, nothing);
    return { plain, merged: scratchState(origins, plain.leaves) };
  });
  let seen = 0;
  function* count<T>(codec: LayerCodec<T>, add: (key: KeyString, value: T) => void): Generator<undefined> {
    for (const [record, value] of base.range(codec.prefix, codec.prefixEnd)) {
      const key = record.slice(codec.prefix.length);
      add(key, codec.decode(key, value));
      if (++seen % ITEMS_PER_STEP !== 0) continue;
      for (const state of counted.flatMap(({ merged, plain }) => [merged, plain])) {
        state.freeze();
        state.thaw();
      }
      yield;
    }
  }
  yield* count(itemRecords(origins), (key, item) => counted[partOf(key)]?.plain.replace(key, null, item));
  yield* count(keyRecords(origins), (key, state) => counted[partOf(key)]?.merged.replace(key, null, state));
  yield* count(cutRecords(origins), (record, cuts) =>
    counted[partOf(keyOfCuts(record))]?.merged.logCuts(keyOfCuts(record), cuts),
  );
  return counted.map(({ merged, plain: { leaves, size, tombstoneBytes, tombstones } }) =>
    encodeDottedMeta({
      ...whole,
      size,
      tombstones,
      tombstoneBytes,
      leaves: leaves.encode(),
      ...(whole.merged && { merged: { ...whole.merged, ...merged.counts } }),
    }),
  );
}

/** Finds the keys of the records in records.ts and ../merged/records.ts. `base` must not change while the result is in use. */
export function keysOfDotted(base: KvBase): KeyOfRecord {
  const ownerOf = keysOfRecords(base);
  return (record) => {
    const [prefix, rest] = [record[0], record.slice(1)];
    if (prefix === 'i' || prefix === 'k') return rest;
    if (prefix === PREFIX.element) return ownerOf(record);
    return prefix === 'c' ? keyOfCuts(rest) : parseMark(rest).key;
  };
}
