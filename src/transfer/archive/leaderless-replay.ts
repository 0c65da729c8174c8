import { withoutDeletion } from '../../base/author.js';
import { covers } from '../../base/dot.js';
import { decodeBatch } from '../../engines/leaderless/batch-codec.js';
import type { OriginBatch } from '../../engines/leaderless/types.js';
import { collectionOf } from '../../kv/collections/open-collection.js';
import { appliedBytes } from '../../kv/compressed-batch.js';
import { DecodeError } from '../../kv/decode-error.js';
import { DottedKv } from '../../kv/dotted/index.js';
import { decodeDottedMeta } from '../../kv/dotted/meta.js';
import { outlinesOf } from '../../kv/dotted/outlines.js';
import { bodyOf, isMergeBatch } from '../../kv/merged/effects.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey, StateCopy } from '../../replica/group-admin.js';
import { copiedKey, copyOfLeaderless } from '../../replica/groups/common/state-copy.js';
import type { CheckpointMark, CheckpointStore } from '../../storage/storage.js';
import type { Chain } from './contents.js';
import type { KeyChange, ReplayedPartition, ReplayedWrite } from './replayed-partition.js';

/** A partition of an `lww` or `causal` keyspace, which the production state machine replays. It collects no tombstones. */
export class LeaderlessReplay implements ReplayedPartition {
  readonly chain: Chain;
  readonly reader = null;
  readonly moves = null;
  index: number;
  isDone = false;
  nowMs: number;
  /** The size of the batches since the last flush. */
  #appliedBytes = 0;
  readonly #store: CheckpointStore;
  readonly #mark: CheckpointMark;
  readonly #kv: DottedKv;

  constructor(chain: Chain, store: CheckpointStore, mark: CheckpointMark) {
    this.chain = chain;
    this.index = chain.snapshotIndex;
    this.nowMs = chain.fromMs;
    this.#store = store;
    this.#mark = mark;
    this.#kv = DottedKv.open(store, mark.meta, { conflicts: decodeDottedMeta(mark.meta).conflicts, conflictLog: 0 });
  }

  /** The keyspace may have been switched to merging since the snapshot. */
  get place(): Chain['place'] {
    return this.#kv.merged.isUsed ? { ...this.chain.place, conflicts: 'merge' } : this.chain.place;
  }

  get memtableBytes(): number {
    return this.#kv.heapBytes + this.#kv.valueBytes + this.#appliedBytes;
  }

  get positions(): ReadonlyMap<string, number> {
    return new Map(this.#kv.vector);
  }

  /** Returns null for a batch that the state has already. */
  #admit(payload: Uint8Array): OriginBatch | null {
    // Values are views of their batch, and a view of the segment would keep all of it in memory.
    const batch = decodeBatch(new Uint8Array(payload));
    if (batch === null) throw new DecodeError('not a batch of an origin');
    const { vector } = this.#kv;
    if (covers(vector, batch)) return null;
    if (batch.seq !== (vector.get(batch.origin) ?? 0) + 1) throw new DecodeError('a gap in the log of an origin');
    this.#appliedBytes += appliedBytes({ kind: 'commands', payload: bodyOf(batch.payload) });
    this.nowMs = Math.min(batch.wallMs, this.chain.lastMs);
    return batch;
  }

  apply(payload: Uint8Array): void {
    const batch = this.#admit(payload);
    if (batch !== null) this.#kv.apply(batch, null);
  }

  /** A step is one command. Expiry is no write here: a key only ceases to be shown. */
  *steps(payload: Uint8Array): Generator<readonly ReplayedWrite[], void, undefined> {
    const batch = this.#admit(payload);
    if (batch === null) return;
    const { reader } = this.#kv;
    const steps = this.#kv.applyInSteps(batch);
    for (const { author, keys } of outlinesOf(batch.payload)) {
      reader.nowMs = this.nowMs;
      const before = keys.map((key) => this.#shownVersionOf(key));
      steps.next();
      const changes = keys.flatMap((key, at): KeyChange[] => {
        const after = this.#shownVersionOf(key);
        if (after === before[at] && (after === null || !isMergeBatch(batch.payload))) return [];
        return [{ key, kind: after === null ? 'delete' : before[at] === null ? 'create' : 'update' }];
      });
      const write = { author: withoutDeletion(author), origin: batch.origin, position: batch.seq, isFlush: false };
      if (changes.length > 0) yield [{ ...write, changes }];
    }
    steps.next();
  }

  /** Null for an absent key. A plain write that loses to an earlier one leaves the version as it is. */
  #shownVersionOf(key: KeyString): string | null {
    const { reader } = this.#kv;
    return reader.has(key) ? JSON.stringify(reader.version(key)) : null;
  }

  read(key: KeyString): CopiedKey | null {
    const { reader } = this.#kv;
    reader.nowMs = this.nowMs;
    const item = reader.get(key);
    if (item === undefined) return null;
    const { expiresAtMs = null, modRevision: revision, siblings } = item;
    if (siblings === undefined) return copiedKey(key, item, 0, () => collectionOf(reader.elementsOf(), key, item));
    return { key, revision, values: siblings.map(({ end, source, start }) => ({ source, start, end, expiresAtMs })) };
  }

  async flush(): Promise<boolean> {
    if (this.#appliedBytes === 0 && this.#kv.changes === 0) return false;
    const frozen = this.#kv.freeze();
    await this.#store.write({ ...this.#mark, meta: frozen.meta }, frozen.changes(), frozen.dropped);
    this.#kv.thaw();
    this.#appliedBytes = 0;
    return true;
  }

  async copy(): Promise<StateCopy> {
    await this.flush();
    return copyOfLeaderless(this.#store.openSnapshot(), this.nowMs);
  }
}
