import { crc32 } from 'node:zlib';
import { assert, assertDefined } from '../../../base/assert.js';
import type { Prng } from '../../../base/prng.js';
import { encodeItem, isHead, PREFIX } from '../../../kv/records.js';
import { pageCount, pageRecord } from '../../../kv/stored-string.js';
import { itemIn } from '../../../kv/string-store.js';
import { encodeMark } from '../../../storage/checkpoint/mark.js';
import type {
  CheckpointBranch,
  CheckpointChange,
  CheckpointMark,
  CheckpointStore,
  KeyRange,
  SnapshotSink,
  SnapshotSource,
  Spool,
} from '../../../storage/storage.js';
import { unlessDamaged, type CheckedDisk } from './damaged-reads.js';

/** The chunk size of snapshot streams; small, so that streams have many chunks. */
const SNAPSHOT_CHUNK_BYTES = 1024;

/** The share of checkpoints that also drop a range and put its pairs again. */
const REWRITE_SHARE = 0.3;

type Pair = readonly [key: string, value: Uint8Array];

export interface CheckpointObserver extends CheckedDisk {
  /** Called when a checkpoint is durable. `installed` marks a received snapshot; `digest` covers mark and state. */
  onWritten(mark: CheckpointMark, installed: boolean, digest?: number): void;
  /** Called if a durable checkpoint exists on open. */
  onFound(mark: CheckpointMark): void;
}

/**
 * The production checkpoint store of a simulated replica. It compares each checkpoint with a map that has received the
 * same changes, and reports it to the checks.
 */
export class ObservedCheckpoint implements CheckpointStore {
  readonly cursor?: NonNullable<CheckpointStore['cursor']>;
  readonly seats?: NonNullable<CheckpointStore['seats']>;
  readonly #store: CheckpointStore;
  readonly #prng: Prng;
  readonly #observer: CheckpointObserver;
  /** The pairs of the last checkpoint; null until a write needs those that a start has found. */
  #pairs: readonly Pair[] | null = null;

  constructor(store: CheckpointStore, prng: Prng, observer: CheckpointObserver) {
    this.#store = store;
    this.#prng = prng;
    this.#observer = observer;
    if (store.cursor) this.cursor = store.cursor.bind(store);
    if (store.seats) this.seats = store.seats.bind(store);
    if (store.mark !== null) observer.onFound(store.mark);
  }

  get mark(): CheckpointMark | null {
    return this.#store.mark;
  }

  get bytes(): number {
    return this.#store.bytes;
  }

  get(key: string): Uint8Array | undefined {
    return this.#store.get(key);
  }

  peek(key: string): Uint8Array | undefined {
    const store = this.#store;
    return store.peek === undefined ? store.get(key) : store.peek(key);
  }

  has(key: string): boolean {
    return this.#store.has(key);
  }

  range(...bounds: Parameters<CheckpointStore['range']>): ReturnType<CheckpointStore['range']> {
    return this.#store.range(...bounds);
  }

  async write(
    mark: CheckpointMark,
    changes: Iterable<CheckpointChange>,
    given: readonly KeyRange[] = [],
  ): Promise<void> {
    const before = (this.#pairs ??= this.#readAll());
    if (before === null) {
      await this.#store.write(mark, changes, given);
      return this.#observer.onWritten(mark, false);
    }
    const isKept = ([key]: Pair): boolean => !given.some(([start, end]) => key >= start && (end === null || key < end));
    const expected = new Map(before.filter(isKept));
    const rewrite = given.length === 0 ? this.#drawRewrite(before) : null;
    const all = recorded(rewrite?.pairs ?? [], changes, expected);
    await this.#store.write(mark, all, rewrite === null ? given : [rewrite.range]);
    const pairs = (this.#pairs = this.#readAll());
    if (pairs === null) return this.#observer.onWritten(mark, false);
    const isExpected = ([key, value]: Pair): boolean => {
      const wanted = expected.get(key);
      return wanted !== undefined && Buffer.compare(wanted, value) === 0;
    };
    assert(
      pairs.length === expected.size && pairs.every(isExpected),
      'flushes and merges keep exactly the written pairs',
    );
    this.#observer.onWritten(mark, false, digestOf(mark, pairs));
  }

  /** Returns null if a table is damaged. */
  #readAll(): readonly Pair[] | null {
    return unlessDamaged(this.#observer, () => [...this.#store.range('', null)]);
  }

  /** Simulated clients never empty a keyspace, so range tombstones come from rewrites that leave the state as it is. */
  #drawRewrite(pairs: readonly Pair[]): { readonly range: KeyRange; readonly pairs: readonly Pair[] } | null {
    const prng = this.#prng;
    if (pairs.length === 0 || prng.float() >= REWRITE_SHARE) return null;
    const from = prng.between(0, pairs.length - 1);
    const end = prng.between(from + 1, pairs.length);
    return { range: [pairs[from]?.[0] ?? '', pairs[end]?.[0] ?? null], pairs: pairs.slice(from, end) };
  }

  interrupt(): void {
    this.#store.interrupt?.();
  }

  openSnapshot(...format: Parameters<CheckpointStore['openSnapshot']>): SnapshotSource {
    const source = this.#store.openSnapshot(...format);
    return {
      mark: source.mark,
      reader: source.reader,
      next: (maxBytes) => source.next(Math.min(maxBytes, SNAPSHOT_CHUNK_BYTES)),
      close: () => source.close(),
    };
  }

  openSpool(): Spool {
    return this.#store.openSpool();
  }

  openBranch(): CheckpointBranch {
    const branch = this.#store.openBranch();
    const promote = branch.promote.bind(branch);
    branch.promote = async (): Promise<void> => {
      await promote();
      const mark = assertDefined(this.mark, 'a promoted branch has a checkpoint');
      this.#pairs = this.#readAll();
      this.#observer.onWritten(mark, false, this.#pairs === null ? undefined : digestOf(mark, this.#pairs));
    };
    return branch;
  }

  openInstall(): SnapshotSink {
    const sink = this.#store.openInstall();
    return {
      write: (chunk) => sink.write(chunk),
      finish: async () => {
        const mark = await sink.finish();
        this.#pairs = this.#readAll();
        this.#observer.onWritten(mark, true, this.#pairs === null ? undefined : digestOf(mark, this.#pairs));
        return mark;
      },
      abort: () => sink.abort(),
    };
  }

  close(): Promise<void> {
    return this.#store.close();
  }
}

/** Yields `first` and then `changes`, which it also applies to `model`. */
function* recorded(
  first: readonly Pair[],
  changes: Iterable<CheckpointChange>,
  model: Map<string, Uint8Array>,
): Generator<CheckpointChange> {
  yield* first;
  for (const change of changes) {
    const [key, value] = change;
    if (value === null) model.delete(key);
    else model.set(key, Uint8Array.from(value));
    yield change;
  }
}

/**
 * Replaces the records of each paged string by the one that holds it whole. The pages depend on when a replica has flushed,
 * and so does the conversion of an older record.
 */
function withWholeStrings(pairs: readonly Pair[]): Iterable<Pair> {
  const marks = pairs.filter(([name]) => name.startsWith(PREFIX.paged));
  const records = new Map(pairs);
  const base = { get: (name: string) => records.get(name), has: (name: string) => records.has(name), range: () => [] };
  for (const [mark] of marks) {
    const key = mark.slice(PREFIX.paged.length);
    const head = records.get(PREFIX.data + key);
    assert(head !== undefined && isHead(head), 'a marked key has a head');
    const item = itemIn(base, key, head);
    records.set(PREFIX.data + key, encodeItem(item));
    records.delete(mark);
    for (let page = 0; page < pageCount(item.end); page++) records.delete(pageRecord(key, page));
  }
  for (const name of records.keys()) assert(!name.startsWith(PREFIX.page), 'each page belongs to a marked string');
  return records;
}

function digestOf(mark: CheckpointMark, pairs: readonly Pair[]): number {
  let digest = crc32(encodeMark(mark));
  for (const [key, value] of withWholeStrings(pairs)) digest = crc32(value, crc32(`${key.length} ${key}`, digest));
  return digest;
}
