import type { Mutant } from '../mutant.js';

/** Bugs in the import of RDB files, and in MOVE between keyspaces. */
export const TRANSFER_MUTANTS: readonly Mutant[] = [
  {
    name: 'zero-byte-disables-checksum',
    title: 'an RDB checksum with one zero byte counts as absent',
    rule: 'none',
    test: 'test/unit/cli/redis-files.test.ts',
    edits: [
      {
        file: 'src/cli/transfer/redis-files/rdb-file.js',
        find: 'stored.every((byte) => byte === 0)',
        replace: 'stored.some((byte) => byte === 0)',
      },
    ],
  },
  {
    name: 'expiry-seconds-as-milliseconds',
    title: 'an RDB expiry in seconds is read as milliseconds',
    rule: 'none',
    test: 'test/unit/cli/redis-files.test.ts',
    edits: [
      {
        file: 'src/cli/transfer/redis-files/rdb-file.js',
        find: '1000 * Number(reader.signed(4))',
        replace: 'Number(reader.signed(4))',
      },
    ],
  },
  {
    name: 'stalled-move-answers-1',
    title: 'MOVE answers 1 although a sweep has given the key back',
    rule: 'none',
    test: 'test/unit/api/resp/commands/move.test.ts',
    edits: [{ file: 'src/api/resp/across/move.js', find: "? 'moved' : 'unknown'", replace: "? 'moved' : 'moved'" }],
  },
  {
    name: 'cancelled-move-stores-copy',
    title: 'MOVE stores its copy after a sweep has deleted the records',
    rule: 'none',
    test: 'test/unit/api/resp/commands/move.test.ts',
    edits: [
      {
        file: 'src/api/resp/across/private-side.js',
        find: "this.#check('open')",
        replace: "['private.get', this.record]",
      },
    ],
  },
  {
    name: 'refused-move-counts-as-delivered',
    title: 'MOVE deletes the original after a sweep has refused the copy',
    rule: 'none',
    test: 'test/unit/api/resp/commands/move.test.ts',
    edits: [{ file: 'src/api/resp/across/move.js', find: "await destination.isIn('refused')", replace: 'false' }],
  },
];
