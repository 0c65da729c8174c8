import { directed, repeated } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** The order of fsyncs in the run store. A replica that loses a checkpoint refuses to start, whatever it has lost. */
export const RUN_STORE_MUTANTS: readonly Mutant[] = [
  {
    name: 'table-not-synced',
    title: 'a manifest names a table that is not fsynced',
    rule: 'S3',
    faults: ['power', 'crash', 'checkpoint'],
    by: ['sound-disk-refused'],
    edits: [{ file: 'src/storage/runs/table-builder.js', find: 'await this.#sync(1);', replace: '' }],
  },
  {
    name: 'manifest-rename-not-synced',
    title: 'a checkpoint counts as durable before the rename of its manifest is',
    rule: 'W4',
    by: ['sound-disk-refused'],
    plan: directed(repeated(2, ['power-in-checkpoints', { rounds: 8, everyMs: 60, target: 'any', loss: 'unsynced' }])),
    edits: [
      {
        file: 'src/storage/runs/directory.js',
        find: `            isRenamed = true;
            await syncDir(fs, this.path);`,
        replace: '            isRenamed = true;',
      },
    ],
  },
  {
    name: 'received-table-not-synced',
    title: 'a snapshot is installed before its last table is fsynced',
    rule: 'S3',
    by: ['sound-disk-refused'],
    plan: directed([['power-after-install', { target: 'follower', loss: 'unsynced' }]]),
    edits: [
      {
        file: 'src/storage/runs/snapshot.js',
        find: 'const file = output.takeUnsynced();',
        replace: 'const file = null;',
      },
    ],
  },
];
