import { ConflictLog } from '../dotted/conflict-log.js';
import { LeafSums } from '../dotted/leaf-sums.js';
import { Origins } from '../dotted/origins.js';
import { NO_ROWS, SeenMatrix } from '../dotted/seen-rows.js';
import type { KvBase } from '../records.js';
import { MergedState } from './state.js';

export const NO_RECORDS: KvBase = { get: () => undefined, has: () => false, range: () => [] };

/** An empty merged state in memory, which belongs to no member. */
export function scratchState(origins = new Origins(), leaves = new LeafSums()): MergedState {
  return new MergedState(
    { base: NO_RECORDS, origins, leaves, conflicts: new ConflictLog(0, new SeenMatrix(NO_ROWS)) },
    null,
  );
}
