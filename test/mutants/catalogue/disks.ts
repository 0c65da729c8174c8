import type { Mutant } from '../mutant.js';

/** Bugs in the handling of full disks and write stalls. */
export const DISK_MUTANTS: readonly Mutant[] = [
  {
    name: 'log-fails-on-full-disk',
    title: 'a full disk stops the replica, instead of releasing the reserve file to the write-ahead log',
    rule: 'none',
    plan: 'test/mutants/plans/log-fails-on-full-disk.json',
    by: ['full-disk-survived'],
    edits: [{ file: 'src/storage/wal/segmented-log.js', find: 'if (!isOutOfSpace(error))', replace: 'if (true)' }],
  },
  {
    name: 'full-sync-fails-on-full-disk',
    title: 'a disk that is full when a merged full sync is flushed stops the replica',
    rule: 'none',
    test: 'test/unit/replica/groups/leaderless/merging.test.ts',
    edits: [{ file: 'src/replica/groups/leaderless/transfers.js', find: 'isDiskFull(error) || ', replace: '' }],
  },
  {
    name: 'snapshot-fails-on-full-disk',
    title: 'a disk that is full when a received snapshot is committed stops the replica',
    rule: 'none',
    test: 'test/unit/replica/groups/ordered/snapshot-stream.test.ts',
    edits: [{ file: 'src/replica/groups/ordered/snapshot-receiver.js', find: ' && !isDiskFull(error)', replace: '' }],
  },
  {
    name: 'stall-starts-no-flush',
    title: 'a write stall waits for a flush that only the next applied entry would start',
    rule: 'none',
    plan: 'test/mutants/plans/stall-starts-no-flush.json',
    by: ['liveness', 'convergence'],
    edits: [
      {
        file: 'src/replica/groups/common/checkpointer.js',
        find: 'const isNeeded = (',
        replace: 'const isNeeded = false && (',
      },
    ],
  },
];
