import sortedBtree, { type default as BTree } from 'sorted-btree';
import { assert } from '../../base/assert.js';
import { nextTurn } from '../../base/timers.js';
import { createSnapshotSource, SnapshotChunkReader } from '../checkpoint/snapshot-chunks.js';
import type {
  CheckpointBranch,
  CheckpointChange,
  CheckpointMark,
  CheckpointStore,
  KeyRange,
  SnapshotSink,
  SnapshotSource,
  Spool,
} from '../storage.js';

type Tree = BTree.default<string, Uint8Array>;
type Pair = readonly [key: string, value: Uint8Array];
type TreeClass = typeof sortedBtree.default;

/**
 * The B-tree class. This CommonJS package's default import is its exports in Node, but the class in Vite and Vitest.
 */
const SortedTree = 'default' in sortedBtree ? sortedBtree.default : (sortedBtree as TreeClass);

/** Changes per time slice: far less than a millisecond of work. */
const SLICE_CHANGES = 256;

/**
 * A checkpoint store in memory, lost when the process ends. It is a copy-on-write B-tree: a published tree is immutable
 * and replaced as a whole, so scans and snapshot streams survive the next checkpoint.
 */
export class MemoryCheckpoint implements CheckpointStore {
  #tree = createTree();
  #mark: CheckpointMark | null = null;
  #bytes = 0;
  #busy = false;

  get mark(): CheckpointMark | null {
    return this.#mark;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(key: string): Uint8Array | undefined {
    return this.#tree.get(key);
  }

  has(key: string): boolean {
    return this.#tree.has(key);
  }

  *range(start: string, end: string | null, isReverse = false): Iterable<Pair> {
    if (isReverse) {
      for (const [key, value] of this.#tree.entriesReversed(end ?? undefined, undefined, end !== null)) {
        if (key < start) return;
        yield [key, value];
      }
      return;
    }
    for (const [key, value] of this.#tree.entries(start)) {
      if (end !== null && key >= end) return;
      yield [key, value];
    }
  }

  async write(
    mark: CheckpointMark,
    changes: Iterable<CheckpointChange>,
    dropped: readonly KeyRange[] = [],
  ): Promise<void> {
    assert(!this.#busy, 'one checkpoint or install at a time');
    this.#busy = true;
    try {
      const copy = copyOf(mark);
      const tree = this.#tree.clone();
      let count = 0;
      await nextTurn();
      for (const range of dropped) drop(tree, range);
      for (const [key, value] of changes) {
        assert(key.length > 0, 'a key is not empty');
        if (value === null) tree.delete(key);
        else tree.set(key, Uint8Array.from(value));
        if (++count % SLICE_CHANGES === 0) await nextTurn();
      }
      this.#publish(tree, copy);
    } finally {
      this.#busy = false;
    }
  }

  openSnapshot(): SnapshotSource {
    const mark = this.#mark;
    assert(mark !== null, 'there is a checkpoint to stream');
    const reader = new MemoryCheckpoint();
    reader.#tree = this.#tree;
    return { ...createSnapshotSource(mark, this.#tree.entries(), () => undefined), reader };
  }

  openSpool(): Spool {
    const records: Uint8Array[] = [];
    return {
      push: (record) => void records.push(record),
      shift: () => records.shift() ?? null,
      close: () => void records.splice(0),
    };
  }

  openBranch(): CheckpointBranch {
    const branch = new MemoryCheckpoint();
    branch.#copyFrom(this);
    const promote = async (): Promise<void> => {
      assert(!this.#busy, 'one checkpoint or install at a time');
      await nextTurn();
      this.#copyFrom(branch);
    };
    return Object.assign(branch, { promote });
  }

  #copyFrom(other: MemoryCheckpoint): void {
    this.#tree = other.#tree;
    this.#mark = other.#mark;
    this.#bytes = other.#bytes;
  }

  openInstall(): SnapshotSink {
    assert(!this.#busy, 'one checkpoint or install at a time');
    this.#busy = true;
    const incoming = new Incoming();
    return {
      write: (chunk): void => incoming.read(chunk),
      finish: async (): Promise<CheckpointMark> => {
        const mark = incoming.finish();
        await nextTurn(); // An install must not become visible synchronously.
        this.#publish(incoming.tree, mark);
        this.#busy = false;
        return mark;
      },
      abort: (): void => {
        this.#busy = false;
      },
    };
  }

  async close(): Promise<void> {
    this.#tree = createTree();
  }

  #publish(tree: Tree, mark: CheckpointMark): void {
    this.#tree = tree;
    this.#mark = mark;
    this.#bytes = 0;
    for (const [key, value] of tree.entries()) this.#bytes += key.length + value.length;
  }
}

/** A snapshot being received into a new tree. */
class Incoming {
  readonly tree = createTree();
  readonly #reader = new SnapshotChunkReader();

  read(chunk: Uint8Array): void {
    this.#reader.read(chunk, (key, value) => this.tree.set(key, Uint8Array.from(value)));
  }

  /** Returns a copy of the snapshot's mark, since the chunk's buffer belongs to the sender. */
  finish(): CheckpointMark {
    return copyOf(this.#reader.finish());
  }
}

function drop(tree: Tree, [start, end]: KeyRange): void {
  const high = end ?? tree.maxKey();
  if (high !== undefined && start <= high) tree.deleteRange(start, high, end === null);
}

function createTree(): Tree {
  return new SortedTree<string, Uint8Array>(undefined, compare);
}

/** JavaScript compares strings by UTF-16 unit, which for byte strings is byte order. */
function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}

function copyOf(mark: CheckpointMark): CheckpointMark {
  return { ...mark, meta: Uint8Array.from(mark.meta) };
}
