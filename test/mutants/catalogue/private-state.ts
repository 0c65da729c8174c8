import { importing } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const RECORDS = { rule: 'none', test: 'test/unit/kv/private-records.test.ts' } as const;
const TARGET = { rule: 'none', test: 'test/unit/transfer/import/target.test.ts' } as const;
const CUT = { rule: 'none', test: 'test/cluster/backup-cut.test.ts' } as const;
const WORLD = { rule: 'none', plan: importing([['checkpoint', { target: 'all' }]], { everyMs: 3000 }) } as const;
const IMPORT = { ...WORLD, by: ['import-once', 'import-continues'] } as const;

/** Bugs in private records, import mode and the importer's target side. */
export const PRIVATE_STATE_MUTANTS: readonly Mutant[] = [
  {
    ...IMPORT,
    name: 'import-batch-unfenced',
    title: 'a repeated request of the importer takes effect again',
    edits: [
      edit('transfer/import/applier/marker', '[PRIVATE_CHECK, this.#name, this.#text]', "['private.get', this.#name]"),
    ],
  },
  {
    ...IMPORT,
    name: 'import-skips-journal',
    title: 'the batch that a kill has interrupted is not completed',
    edits: [edit('transfer/import/applier/finish', 'journal === null', 'true')],
  },
  {
    ...IMPORT,
    name: 'import-mode-expires',
    title: 'keys expire in import mode',
    edits: [edit('kv/state', 'this.#isImporting ? 0 : this.#timeMs', 'this.#timeMs')],
  },
  {
    ...IMPORT,
    name: 'split-divides-group-records',
    title: 'only one child of a split inherits the import',
    edits: [edit('kv/private-records', "name === '' || name.startsWith(PRIVATE.group)", "name === ''")],
  },
  {
    ...WORLD,
    name: 'move-leaves-original',
    title: 'MOVE delivers its copy while the source still has the key',
    by: ['move-once'],
    edits: [edit('api/resp/across/private-side', "'private.take'", "'private.copy'")],
  },
  {
    ...CUT,
    name: 'backup-straddles-move',
    title: 'a backup misses a MOVE between two of its snapshots',
    edits: [edit('api/resp/across/private-side', 'String(this.move.id)', 'String(1)')],
  },
  {
    ...CUT,
    name: 'backup-ignores-transit',
    title: 'a backup takes its snapshots while a key is in transit',
    edits: [edit('transfer/shared/cluster/cut', 'isCarrying(before, names)', 'false')],
  },
  {
    ...RECORDS,
    name: 'private-collection-released',
    title: 'a collection loses its elements when it becomes private',
    edits: [edit('kv/state', 'const id of this.#privateIds(privateChanges)', 'const id of []')],
  },
  {
    ...RECORDS,
    name: 'flush-keeps-private-values',
    title: 'FLUSHDB leaves private collections without their elements',
    edits: [edit('commands/transaction', 'this.deletePrivate(FLUSHED);', '')],
  },
  {
    ...RECORDS,
    name: 'import-mode-revives-keys',
    title: 'import mode begins over keys that have expired',
    edits: [edit('commands/private-calls', 'tx.clear();', '')],
  },
  {
    ...TARGET,
    name: 'import-resumes-behind-rollback',
    title: 'the importer resumes although a partition has lost its last batches',
    edits: [edit('transfer/import/applier/databases', 'if (isBehind)', 'if (false)')],
  },
];
