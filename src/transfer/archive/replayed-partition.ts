/** The state of one chain while an archive is replayed. */
import { EVICTION, EXPIRY, type Author } from '../../base/author.js';
import { assertDefined } from '../../base/assert.js';
import type { GroupId, Revision } from '../../base/brand.js';
import { EVICT } from '../../commands/evict.js';
import { RECLAIM_FIELDS } from '../../commands/hash-reclaim.js';
import { ReadTransaction } from '../../commands/read.js';
import { AuthorReader } from '../../kv/batch-authors.js';
import type { BatchReader } from '../../kv/batch-reader.js';
import type { Collection, SubKey } from '../../kv/collections/collection.js';
import { ID_BYTES, idOf } from '../../kv/collections/elements.js';
import { collectionOf } from '../../kv/collections/open-collection.js';
import { uncompressBatch } from '../../kv/compressed-batch.js';
import type { Cause, Change, ChangeHistory } from '../../kv/history.js';
import type { CallRequest, Item, KeyString, KvReader } from '../../kv/types.js';
import type { CopiedKey, StateCopy } from '../../replica/group-admin.js';
import { copiedKey, copyOfOrdered } from '../../replica/groups/common/state-copy.js';
import { atKnownLevel } from '../../replica/groups/ordered/group-level.js';
import { KvStateMachine } from '../../state-machine/index.js';
import type { CheckpointMark, CheckpointStore } from '../../storage/storage.js';
import type { Chain } from './contents.js';
import { MoveHistory } from './move-history.js';

export interface KeyChange {
  readonly key: KeyString;
  readonly kind: 'create' | 'update' | 'delete';
}

/** The atomic change of one command, transaction or script. */
export interface ReplayedWrite {
  /** Null if the log does not name one. */
  readonly author: Author | null;
  /** The log that orders the write, and its place there: a group and a revision, or without a leader a dot. */
  readonly origin: string;
  readonly position: number;
  /** True if the write has deleted all keys of the partition, before `changes`. */
  readonly isFlush: boolean;
  readonly changes: readonly KeyChange[];
  /** See `OrderedReplay.explainSteps`. */
  readonly cause?: Cause | null;
}

/** A key as the state holds it, also if it has expired. It is valid until the next step. */
export interface StoredKey {
  readonly item: Item;
  /** Opens a collection, with its expired fields. */
  readonly open: () => Collection;
}

/** The state is in a store that may exceed memory. Between the steps of a batch it may be read, but not flushed or copied. */
export interface ReplayedPartition {
  readonly chain: Chain;
  /** The last entry that was applied or passed. */
  index: number;
  /** True once the state is that of the wanted time. */
  isDone: boolean;
  /** The time by which a leaderless partition hides expired keys. Each batch sets it to its own, and a replay to the wanted one. */
  nowMs: number;
  /** The chain's place, with the present rule for conflicts. */
  readonly place: Chain['place'];
  /** Null without a leader, since such a keyspace takes part in no MOVE. */
  readonly moves: MoveHistory | null;
  readonly memtableBytes: number;
  /** By origin, the position of the last write that the state has. */
  readonly positions: ReadonlyMap<string, number>;
  /** The applied state of a partition with a leader; otherwise null. */
  readonly reader: KvReader | null;
  /** Applies the next batch. */
  apply(payload: Uint8Array): void;
  /** Like `apply`, and yields the writes of each step. A step has the writes of one author, or the removal of expired keys. */
  steps(payload: Uint8Array): Generator<readonly ReplayedWrite[], void, undefined>;
  /** Returns null for an absent key. The chunks of a collection must be read before the state changes. */
  read(key: KeyString): CopiedKey | null;
  /** Resolves to false if there was nothing to flush. */
  flush(): Promise<boolean>;
  /** The caller closes the copy. */
  copy(): Promise<StateCopy>;
}

/** The authors of the calls that a leader logs by itself. */
const OWN_CALLS: ReadonlyMap<string, Author> = new Map([
  [EVICT, EVICTION],
  [RECLAIM_FIELDS, EXPIRY],
]);

function keyChangeOf({ item, key, revision }: Change): KeyChange {
  return { key, kind: item === null ? 'delete' : item.createRevision === revision ? 'create' : 'update' };
}

/** A partition of a `raft` or `semisync` keyspace, which the production state machine replays. */
export class OrderedReplay implements ReplayedPartition {
  readonly chain: Chain;
  index: number;
  isDone = false;
  nowMs = 0;
  readonly moves: MoveHistory;
  /** The size of the batches since the last flush. */
  #appliedBytes = 0;
  readonly #store: CheckpointStore;
  readonly #mark: CheckpointMark;
  readonly #kv: KvStateMachine;
  /** Null until the first call of `steps`. */
  #history: ChangeHistory | null = null;
  /** The batch at the command of the last step; null after the step that removes expired keys. */
  #command: BatchReader | null = null;
  /** By the id of their collection, the records that the last step has written. See `explainSteps`. */
  readonly written = new Map<number, Set<SubKey>>();

  constructor(chain: Chain, store: CheckpointStore, mark: CheckpointMark) {
    this.chain = chain;
    this.index = chain.snapshotIndex;
    this.#store = store;
    this.#mark = mark;
    this.#kv = atKnownLevel(this.#group, () => KvStateMachine.open(store, mark.meta));
    this.moves = new MoveHistory(() => this.reader, chain.snapshotIndex === 0 ? -Infinity : chain.fromMs);
  }

  get place(): Chain['place'] {
    return this.chain.place;
  }

  get #group(): GroupId {
    return this.chain.cursor.group as GroupId;
  }

  get memtableBytes(): number {
    return this.#kv.heapBytes + this.#kv.valueBytes + this.#appliedBytes;
  }

  get reader(): KvReader {
    return this.#kv.reader;
  }

  get positions(): ReadonlyMap<string, number> {
    return new Map([[this.#group, this.reader.revision]]);
  }

  apply(payload: Uint8Array): void {
    // Values are views of their batch, and a view of the segment would keep all of it in memory.
    const batch = uncompressBatch(new Uint8Array(payload));
    const noteMoves = this.moves.before(batch);
    atKnownLevel(this.#group, () => this.#kv.applyBatch(batch, null));
    noteMoves?.();
    this.#appliedBytes += batch.length;
    this.#history?.trim(0, 0);
  }

  *steps(payload: Uint8Array): Generator<readonly ReplayedWrite[], void, undefined> {
    const history = (this.#history ??= this.#keepHistory());
    const batch = uncompressBatch(new Uint8Array(payload));
    const noteMoves = this.moves.before(batch);
    const [authors, steps] = [new AuthorReader(batch), this.#kv.applyInSteps(batch)];
    this.#appliedBytes += batch.length;
    for (;;) {
      if (this.written.size > 0) this.written.clear();
      const { done, value } = atKnownLevel(this.#group, () => steps.next());
      this.#command = value?.reader ?? null;
      if (done === true) noteMoves?.();
      if (done === true) return yield this.#takeWrites(history, EXPIRY);
      const author = authors.next() ?? ownAuthorOf(value.reader);
      for (let rest = value.commands - 1; rest > 0; rest--) authors.next();
      yield this.#takeWrites(history, author);
    }
  }

  /** From now on, each write of `steps` has its cause, and `written` the records of the step. */
  explainSteps(): void {
    (this.#history ??= this.#keepHistory()).keepsCauses = true;
    this.#kv.onElementSet = (key) => {
      const subKeys = this.written.get(idOf(key)) ?? new Set<SubKey>();
      if (key.length > ID_BYTES) this.written.set(idOf(key), subKeys.add(key.slice(ID_BYTES)));
    };
  }

  /** The calls of the last step. A change set has none. */
  calls(): readonly CallRequest[] {
    return this.#command?.changeSet() === null ? (this.#command.decode().calls?.list ?? []) : [];
  }

  /** The time by which keys and fields have expired. */
  get expiryMs(): number {
    return this.reader.expiryTimeOf?.('') ?? 0;
  }

  stored(key: KeyString): StoredKey | null {
    const state = this.#kv.projectionBase;
    const item = state.useAt(key, 0);
    return item && { item, open: () => collectionOf(state.elements, key, item) };
  }

  /** The history lists no key of a flush, since there may be millions. */
  #keepHistory(): ChangeHistory {
    const history = this.#kv.keepHistory();
    history.listedMax = 0;
    history.pinBase = () => ({ base: this.#store, close: () => undefined });
    return history;
  }

  #takeWrites(history: ChangeHistory, author: Author | null): readonly ReplayedWrite[] {
    const writes: ReplayedWrite[] = [];
    for (let position: number = history.first; position <= history.last; position++) {
      const changes = history.at(position as Revision).map(keyChangeOf);
      const cause = history.keepsCauses ? history.causeOf(position as Revision) : null;
      writes.push({ author, origin: this.#group, position, isFlush: position === history.flushed, changes, cause });
    }
    history.trim(0, 0);
    return writes;
  }

  read(key: KeyString): CopiedKey | null {
    const { reader } = this;
    const item = reader.get(key);
    if (item === undefined) return null;
    const { type = 'hash' } = item;
    const open = (): Collection => assertDefined(new ReadTransaction(reader).collection(key, type), 'the key exists');
    return copiedKey(key, item, 0, open);
  }

  async flush(): Promise<boolean> {
    if (this.#appliedBytes === 0) return false;
    const frozen = this.#kv.freeze();
    await this.#store.write({ ...this.#mark, meta: frozen.meta }, frozen.changes(), frozen.dropped);
    this.#kv.thaw();
    this.#appliedBytes = 0;
    return true;
  }

  async copy(): Promise<StateCopy> {
    await this.flush();
    return copyOfOrdered(this.#store.openSnapshot(), this.#group);
  }
}

function ownAuthorOf(reader: BatchReader): Author | null {
  return OWN_CALLS.get(reader.soleCall(Infinity)?.name ?? '') ?? null;
}
