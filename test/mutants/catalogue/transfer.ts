import type { Mutant } from '../mutant.js';

/** Bugs in the import of RDB files, and in MOVE between keyspaces. */
export const TRANSFER_MUTANTS: readonly Mutant[] = [
  {
    name: 'zero-byte-disables-checksum',
    title: 'an RDB checksum with one zero byte counts as absent',
    rule: 'none',
    test: 'test/unit/transfer/import/redis-files.test.ts',
    edits: [
      {
        file: 'src/transfer/import/redis-files/rdb-file.js',
        find: 'stored.every((byte) => byte === 0)',
        replace: 'stored.some((byte) => byte === 0)',
      },
    ],
  },
  {
    name: 'silent-replica-confirms-master',
    title: 'an import finishes although a replica may have been promoted',
    rule: 'none',
    test: 'test/unit/transfer/import/source-rules.test.ts',
    edits: [{ file: 'src/transfer/import/follow/source-rules.js', find: "other === 'silent'", replace: 'false' }],
  },
  {
    name: 'promoted-replica-goes-unnoticed',
    title: 'an import finishes at a master whose replica has been promoted',
    rule: 'none',
    test: 'test/unit/transfer/import/source-rules.test.ts',
    edits: [
      { file: 'src/transfer/import/follow/source-rules.js', find: "other.get('role') === 'master'", replace: 'false' },
    ],
  },
  {
    name: 'restarted-successor-goes-unnoticed',
    title: 'an import finishes at a master whose promoted replica has restarted',
    rule: 'none',
    test: 'test/unit/transfer/import/source-rules.test.ts',
    edits: [{ file: 'src/transfer/import/follow/source-rules.js', find: '[...other.keys()]', replace: '[]' }],
  },
  {
    name: 'earlier-promotion-goes-unnoticed',
    title: 'a save counts as a write to a master that its replicas have left',
    rule: 'none',
    test: 'test/unit/transfer/import/source-rules.test.ts',
    edits: [
      { file: 'src/transfer/import/follow/source-rules.js', find: 'changes > before', replace: 'changes !== before' },
    ],
  },
  {
    name: 'start-over-keeps-offsets',
    title: 'an importer skips the commands of a new stream up to the offsets of the old one',
    rule: 'none',
    test: 'test/unit/transfer/import/target.test.ts',
    edits: [
      {
        file: 'src/transfer/import/applier/partition.js',
        find: 'this.#change(BEGUN,',
        replace: 'this.#change(this.#state ?? BEGUN,',
      },
    ],
  },
  {
    name: 'full-sync-drops-load-marks',
    title: 'a load into a merging keyspace cannot continue after a full sync',
    rule: 'none',
    test: 'test/unit/kv/merged/chunks.test.ts',
    edits: [
      {
        file: 'src/kv/merged/generation-draft.js',
        find: 'joinEntries(next.loads, theirs.loads, sides)',
        replace: 'next.loads',
      },
    ],
  },
  {
    name: 'oversized-backlog-is-created',
    title: 'PSYNC creates a backlog that makes Redis evict',
    rule: 'none',
    test: 'test/unit/transfer/import/source-rules.test.ts',
    edits: [
      {
        file: 'src/transfer/import/redis/source-memory.js',
        find: "isActive ? 'growing' : 'harmful'",
        replace: "'growing'",
      },
    ],
  },
  {
    name: 'expiry-seconds-as-milliseconds',
    title: 'an RDB expiry in seconds is read as milliseconds',
    rule: 'none',
    test: 'test/unit/transfer/import/redis-files.test.ts',
    edits: [
      {
        file: 'src/transfer/import/redis-files/rdb-file.js',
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
