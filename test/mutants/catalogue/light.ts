import { leaderboards } from '../directed.js';
import type { Mutant } from '../mutant.js';

const CALM = {
  rule: 'none',
  plan: leaderboards([['checkpoint', { target: 'all' }]], { everyMs: 2500 }),
  by: ['leaderboard-exact'],
} as const;
const EDITOR = 'src/kv/collections/tree-editor.js';

/** Bugs in the path of light calls, in edits of tree nodes in place, and in cached reads. */
export const LIGHT_MUTANTS: readonly Mutant[] = [
  {
    ...CALM,
    name: 'light-call-keeps-undo-log',
    title: 'a light call that changes nothing also undoes the records of earlier calls',
    edits: [{ file: 'src/commands/light-transaction.js', find: 'direct.commit();', replace: '' }],
  },
  {
    ...CALM,
    name: 'light-call-keeps-deleted-record',
    title: 'a light call does not write its tombstones',
    edits: [
      {
        file: 'src/kv/collections/direct-writes.js',
        find: 'this.#store.set(key, value);',
        replace: 'if (value !== null) this.#store.set(key, value);',
      },
    ],
  },
  {
    name: 'in-place-edit-uncounted',
    title: 'an edit in place does not change the stored bytes of a cache',
    rule: 'none',
    test: 'test/unit/kv/eviction/usage.test.ts',
    edits: [{ file: 'src/kv/collections/element-store.js', find: 'node.length - length', replace: '0' }],
  },
  {
    ...CALM,
    name: 'in-place-keeps-counts',
    title: "a removal in place does not lower the counts of the leaf's ancestors",
    edits: [{ file: EDITOR, find: '(step, step.at, growth)', replace: '(step, step.at, Math.max(0, growth))' }],
  },
  {
    name: 'in-place-keeps-separator',
    title: 'a leaf that gets a new first element in place keeps its separator',
    rule: 'none',
    test: 'test/unit/kv/collections/in-place.test.ts',
    edits: [{ file: EDITOR, find: 'isHead || at === 0', replace: 'isHead' }],
  },
  {
    ...CALM,
    name: 'abandoned-edit-stays',
    title: 'an edit in place that gives up is repeated on copies without a rollback',
    edits: [{ file: 'src/kv/collections/counted-tree.js', find: 'writes.rollBack(mark);', replace: '' }],
  },
  {
    ...CALM,
    name: 'shared-node-edited',
    title: 'a leaf is edited in place although a reply holds views of its elements',
    edits: [{ file: 'src/kv/collections/element-memtable.js', find: 'value.share()', replace: 'value.borrow()' }],
  },
  {
    name: 'stale-cardinality',
    title: 'PFCOUNT reuses the count of another sketch of the same length',
    rule: 'none',
    test: 'test/unit/commands/cardinalities.test.ts',
    edits: [
      {
        file: 'src/commands/cardinalities.js',
        find: 'known.content === latin1Slice(bytes, 0, bytes.length)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'stale-scan',
    title: 'HGETALL answers from a scan that precedes a write',
    rule: 'none',
    test: 'test/unit/commands/range-reply.test.ts',
    edits: [{ file: 'src/kv/collections/element-store.js', find: 'this.#scans?.invalidate(key);', replace: '' }],
  },
  {
    name: 'failed-light-call-stays',
    title: 'a light call that throws keeps the records that it has written',
    rule: 'none',
    test: 'test/unit/commands/light-transaction.test.ts',
    edits: [
      {
        file: 'src/commands/light-transaction.js',
        find: 'catch (error) {',
        replace: 'catch (error) { direct.commit();',
      },
    ],
  },
  {
    name: 'light-call-in-closed-group',
    title: 'a group that a split has closed still applies light calls',
    rule: 'none',
    test: 'test/unit/commands/light-transaction.test.ts',
    edits: [
      {
        file: 'src/state-machine/state-machine.js',
        find: 'state.closed === 0 && !state.isRewinding ? reader.soleCall',
        replace: 'true ? reader.soleCall',
      },
    ],
  },
  {
    name: 'light-call-passes-hold',
    title: 'a light call overtakes the requests that a split holds',
    rule: 'none',
    test: 'test/unit/replica/routing/routed-keyspace.test.ts',
    edits: [
      {
        file: 'src/replica/routing/routed-keyspace.js',
        find: 'this.#held === null && this.#target.call',
        replace: 'this.#target.call',
      },
    ],
  },
  {
    name: 'sieved-seek-drops-live-keys',
    title: "a seek takes the keys that a script's SCAN omits for tombstones, and drops their range",
    rule: 'none',
    test: 'test/unit/commands/read-ahead.test.ts',
    edits: [{ file: 'src/kv/layers.js', find: ' || span.mayOmit !== undefined', replace: '' }],
  },
];
