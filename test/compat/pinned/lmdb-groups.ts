/** The recorded checkpoints of a replica that 0.9 was migrating from LMDB. The recorder and the tests share these definitions. */
import { groupId, type GroupId } from '../../../src/base/brand.js';
import type { CheckpointChange, KeyRange } from '../../../src/storage/storage.js';
import { deletes, keyOf, puts, stateAfter } from '../../fixtures/data-directory.js';

export const LMDB_RECORDING = 'clusters/35f55927-lmdb';

/** Only in LMDB, with the leftovers of a snapshot and of a full sync. */
export const WAITING = groupId('waiting', 0);
/** Runs above an LMDB file. */
export const HALF = groupId('half', 0);
/** Migrated, but its LMDB file is not deleted yet. */
export const COPIED = groupId('copied', 0);
/** A file without a checkpoint. */
export const EMPTY = groupId('empty', 0);

/** The checkpoint 1 of each group, which LMDB holds. The long values are compressed. */
export const IN_LMDB: readonly CheckpointChange[] = [
  ['\0', Buffer.alloc(0)],
  ...puts(0, 60, 'old'),
  ...puts(60, 62, 'long', 5000),
  ['\xff'.repeat(1900), Buffer.from('last')],
];
/** The checkpoint 2 of `HALF` and `COPIED`, which is in runs. */
export const IN_RUNS: readonly CheckpointChange[] = [
  ...puts(50, 70, 'new'),
  ...deletes(0, 10),
  ...puts(25, 26, 'back'),
];
export const DROPPED: KeyRange = [keyOf(20), keyOf(30)];

const LATER = `2 ${stateAfter(IN_LMDB, deletes(20, 30), IN_RUNS)}`;
/** The index of each group's checkpoint, and its pairs. */
export const STATES: ReadonlyMap<GroupId, string> = new Map([
  [WAITING, `1 ${stateAfter(IN_LMDB)}`],
  [HALF, LATER],
  [COPIED, LATER],
  [EMPTY, 'undefined '],
]);
