import { latin1Slice } from '../../../native-like/bytes/index.js';
import { assert, InvariantViolation } from '../../base/assert.js';
import type { OriginId, Revision } from '../../base/brand.js';
import { covers, type Dot, type Vector } from '../../base/dot.js';
import { KvorumError } from '../../base/errors/error.js';
import { BatchReader } from '../batch-reader.js';
import type { CacheBudget } from '../cache.js';
import type { DecodedCommand } from '../command-decoder.js';
import { DecodeError } from '../decode-error.js';
import type { PageDigest } from '../page-digest.js';
import type { KvBase } from '../records.js';
import type { FrozenState } from '../records.js';
import type { KeyString, OperationStatus, ResultSink } from '../types.js';
import { ChangedKeys } from './changed-keys.js';
import { collect } from './collector.js';
import { ConflictLog } from './conflict-log.js';
import { digestOf } from './digest.js';
import { DELETED, hasValue, versionsOf, type DottedItem, type Version, type Write } from './item.js';
import { Join, type JoinTarget } from './join.js';
import { itemsOfLeaves, repairItems } from './leaf-repair.js';
import { LastWriter, Siblings, type Merge } from './merge.js';
import { decodeDottedMeta, encodeDottedMeta, NO_META, type StoredMeta } from './meta.js';
import { Origins } from './origins.js';
import { digestPage } from './page-digest.js';
import { PinnedItems } from './pinned-items.js';
import { readable } from './reader.js';
import { SeenMatrix, type SeenRows } from './seen-rows.js';
import { DottedState, type ChangeListener } from './state.js';
import type {
  AppliedBatch,
  ChangeObserver,
  ItemWrite,
  DottedOptions,
  DottedStateMachine,
  ItemSource,
  Overwritten,
  Presence,
  SyncEnd,
} from './types.js';
import { allOf } from '../layers.js';
import { applyMergeBatch, applyMergeSteps, type ApplyHost } from '../merged/apply.js';
import { isMergeBatch } from '../merged/effects.js';
import { piecesOfLeaves, repairKeys, withKeysOfLeaves } from '../merged/leaf-repair.js';
import { digestMergedPage } from '../merged/page-digest.js';
import { GroupReader } from '../merged/reader.js';
import { MergedState } from '../merged/state.js';

/** State shared by the commands of one batch. */
interface BatchContext {
  readonly write: Write;
  /** The batch's dot, as reported to the result sink. */
  readonly dot: Dot;
  readonly counter: number;
  readonly sink: ResultSink | null;
}

/** The read-only part of the state machine. */
export type DottedView = Pick<
  DottedKv,
  | 'boots'
  | 'collectedTo'
  | 'counter'
  | 'digest'
  | 'leaves'
  | 'merged'
  | 'overwritten'
  | 'quarantined'
  | 'retired'
  | 'root'
  | 'tombstones'
  | 'vector'
>;

/**
 * The state machine of one leaderless group. Members with equal vectors have equal items, however the batches of
 * different origins were interleaved.
 */
export class DottedKv implements DottedStateMachine {
  /** `promote` replaces `reader` and `merged`, so neither may be kept beyond a turn. */
  reader!: GroupReader;
  /** The keys that merge batches have written (../merged/DESIGN.md). */
  merged!: MergedState;
  /**
   * Decides whether a write is skipped whose key lookup has met damage; otherwise `apply` throws. The vector then covers
   * a write that the items lack, so the state must be discarded, and serves only reads of its other keys meanwhile.
   */
  skips: (damage: KvorumError) => boolean = () => false;
  readonly #options: DottedOptions;
  readonly #base: KvBase;
  readonly #cacheBudget: CacheBudget | undefined;
  #origins!: Origins;
  #state!: DottedState;
  #seen!: SeenMatrix;
  #conflicts!: ConflictLog;
  #merge!: Merge;
  readonly #vector = new Map<OriginId, number>();
  readonly #boots = new Map<OriginId, number>();
  readonly #retired = new Set<OriginId>();
  #counter = 0;
  #observer: ChangeObserver | null = null;
  /** The version that is being merged, whose timestamp the observer gets. */
  #taking: Version | null = null;
  #itemListener: ChangeListener | null = null;
  readonly #joined = new ChangedKeys();

  private constructor(base: KvBase, meta: StoredMeta, options: DottedOptions, cacheBudget?: CacheBudget) {
    this.#options = options;
    this.#base = base;
    this.#cacheBudget = cacheBudget;
    this.#load(meta);
  }

  /** Reads the checkpoint in the base, with empty memtables and caches. */
  #load(meta: StoredMeta): void {
    const [base, options, cacheBudget] = [this.#base, this.#options, this.#cacheBudget];
    this.#origins = new Origins(meta.origins);
    this.#state = new DottedState(base, this.#origins, meta, cacheBudget);
    this.#state.leaves.load(meta.leaves, 0);
    this.#seen = new SeenMatrix(meta.seen);
    this.#conflicts = new ConflictLog(options.conflictLog, this.#seen);
    this.#vector.clear();
    this.#boots.clear();
    for (const [origin, seq] of meta.vector) this.#vector.set(origin, seq);
    for (const [origin, boot] of meta.boots) this.#boots.set(origin, boot);
    for (const origin of this.#retired) this.retire(origin);
    for (const origin of meta.retired) this.#retired.add(origin);
    this.#counter = meta.counter;
    this.#merge =
      options.conflicts === 'lww'
        ? new LastWriter(this.#state, this.#conflicts)
        : new Siblings(this.#state, this.#conflicts, this.#vector, this.#seen);
    const shared = {
      base,
      origins: this.#origins,
      plain: this.#state,
      leaves: this.#state.leaves,
      conflicts: this.#conflicts,
      cacheBudget,
    };
    this.merged = new MergedState(shared, meta.merged ?? null);
    this.reader = new GroupReader(this.#state, this.merged, this);
  }

  /**
   * Opens the state of a checkpoint: `base` holds its records, and `meta` comes from `freeze` (null for an empty
   * group). Throws `checkpoint_corrupt`, or `config_invalid` if the keyspace was created with another `conflicts`
   * option.
   */
  static open(base: KvBase, meta: Uint8Array | null, options: DottedOptions, cacheBudget?: CacheBudget): DottedKv {
    const stored = meta === null ? NO_META : decodeDottedMeta(meta);
    if (meta !== null && stored.conflicts !== options.conflicts) {
      const detail = `The keyspace keeps its items for conflicts: ${stored.conflicts}; it can't become ${options.conflicts}. With conflicts: merge, set switchedFrom: ${stored.conflicts}.`;
      throw new KvorumError('config_invalid', detail);
    }
    return new DottedKv(base, stored, options, cacheBudget);
  }

  get vector(): Vector {
    return this.#vector;
  }

  get boots(): Vector {
    return this.#boots;
  }

  get counter(): number {
    return this.#counter;
  }

  get collectedTo(): number {
    return this.#state.collectedTo;
  }

  get retired(): ReadonlySet<OriginId> {
    return this.#retired;
  }

  get quarantined(): number {
    return this.#merge.quarantined;
  }

  get tombstones(): { readonly count: number; readonly bytes: number } {
    const { tombstoneBytes, tombstones } = this.merged.counts;
    return { count: this.#state.tombstones + tombstones, bytes: this.#state.tombstoneBytes + tombstoneBytes };
  }

  /** Sets or removes the one observer of changes. */
  observe(observer: ChangeObserver | null): void {
    const state = this.#state;
    this.#observer = observer;
    if (this.#itemListener !== null) state.listeners.delete(this.#itemListener);
    this.merged.onCommand = observer && ((keys, events, stamp) => observer.onCommand(keys, events, stamp));
    this.reader.onExpiring = observer?.onExpiring;
    this.#itemListener = observer && {
      beforeChange: (key, before, after) => {
        if (valueStamps(before) === valueStamps(after)) return; // Only tombstones or indexes change.
        const stamp =
          this.#taking === null ? undefined : { counter: this.#taking.counter, origin: this.#taking.write.origin };
        const presence = presenceOf(before, state.nowMs);
        observer.onItem(key, presence, stamp);
        observer.onWrite?.(key, presence, this.#taking && itemWriteOf(this.#taking, after), before?.expiresAtMs ?? 0);
      },
    };
    if (this.#itemListener !== null) state.listeners.add(this.#itemListener);
  }

  apply(batch: AppliedBatch, sink: ResultSink | null): void {
    const context = this.#begin(batch, sink);
    const applied = isMergeBatch(batch.payload)
      ? applyMergeBatch(this.merged, { ...batch, origin: context.dot.origin }, this.#hostOf(context.write), sink)
      : this.#applyCommands(batch.payload, context);
    assert(applied === batch.commands, 'a batch has as many commands as its header counts');
  }

  /** Like `apply`, and yields after each command, when the state may be read. Throws DecodeError. */
  *applyInSteps(batch: AppliedBatch): Generator<void, void> {
    const context = this.#begin(batch, null);
    if (isMergeBatch(batch.payload)) {
      yield* applyMergeSteps(this.merged, { ...batch, origin: context.dot.origin }, this.#hostOf(context.write));
      return;
    }
    const reader = new BatchReader(batch.payload);
    for (let position = 0; this.#applyNext(reader, position, context); position++) yield;
  }

  #begin(batch: AppliedBatch, sink: ResultSink | null): BatchContext {
    const { seq, boot, counter, commands } = batch;
    const number = this.#origins.number(batch.origin);
    const origin = this.#origins.id(number);
    assert(seq === (this.#vector.get(origin) ?? 0) + 1, 'batches of an origin are applied without a gap');
    assert(counter >= 1 && commands >= 1, 'a batch has commands with counters');
    this.#seen.learn(origin, batch.dependencies);
    for (const dependency of batch.dependencies) this.#origins.number(dependency.origin);
    // The vector rises first, so that a context that covers this batch leaves no dots pending.
    this.#vector.set(origin, seq);
    this.#boots.set(origin, boot);
    this.#counter = Math.max(this.#counter, counter + commands - 1);
    return { write: this.#origins.write(number, seq, batch.wallMs), dot: { origin, seq }, counter, sink };
  }

  #hostOf(write: Write): ApplyHost {
    const hasSeen = (dot: Dot): boolean => this.#seen.had(write.origin, dot);
    return {
      hasSeen,
      unreadable: this.#state.unreadable,
      dropItem: (key, counter) => {
        try {
          this.merged.stragglers.beforeDrop(key, hasSeen, this.merged.isNew(key));
          this.#merge.take(key, { source: DELETED, start: 0, end: 0, write, counter, expiresAtMs: 0 }, undefined);
        } catch (error) {
          this.#skip(key, error, true);
        }
      },
      skip: (key, error) => this.#skip(key, error, false),
    };
  }

  #applyCommands(payload: Uint8Array, context: BatchContext): number {
    try {
      const reader = new BatchReader(payload);
      let position = 0;
      while (this.#applyNext(reader, position, context)) position++;
      return position;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw new InvariantViolation(`a logged batch does not decode: ${error.message}`, { cause: error });
    }
  }

  /** Returns false at the end of the batch. */
  #applyNext(reader: BatchReader, position: number, context: BatchContext): boolean {
    const form = reader.next();
    if (form === 'end') return false;
    if (form === 'put') {
      const { write, dot, sink } = context;
      const { source, valueStart: start, valueEnd: end } = reader;
      const key = latin1Slice(source, reader.keyStart, reader.keyEnd);
      const counter = context.counter + position;
      const existed = this.#take(key, { source, start, end, write, counter, expiresAtMs: 0 }, undefined);
      sink?.onPut(position, !existed, counter as Revision, dot);
    } else this.#applyCommand(reader.decode(), position, context);
    return true;
  }

  /** A skipped write counts as replacing a value. No client sees that guess: writes that report it look their keys up first. */
  #take(key: KeyString, version: Version, context: readonly Dot[] | undefined): boolean {
    try {
      if (this.merged.isUsed) this.merged.stragglers.onWrite(key, version);
      this.#taking = version;
      return this.#merge.take(key, version, context);
    } catch (error) {
      return this.#skip(key, error, version.source === DELETED);
    } finally {
      this.#taking = null;
    }
  }

  #skip(key: KeyString, error: unknown, isDeleted: boolean): boolean {
    if (!(error instanceof KvorumError) || error.code !== 'checkpoint_corrupt' || !this.skips(error)) throw error;
    const { unreadable } = this.#state;
    const existed = unreadable.get(key)?.isDeleted !== true;
    unreadable.set(key, { damage: error, isDeleted });
    this.#observer?.onGap();
    return existed;
  }

  #applyCommand({ operations, session }: DecodedCommand, position: number, context: BatchContext): void {
    const [operation] = operations;
    const { write, dot, sink } = context;
    const isWrite = operation?.op === 'put' || operation?.op === 'delete';
    // Members apply batches in different orders, so only the form of a command can fail on all of them alike.
    if (!isWrite || operations.length !== 1 || session !== null || operation.condition !== undefined) {
      const detail = 'A keyspace without a leader applies only single puts and deletes without a condition';
      return sink?.onFailed?.(position, new KvorumError('unsupported_operation', detail));
    }
    const revision = (context.counter + position) as Revision;
    const previous =
      sink !== null && operation.returnPrevious === true ? this.reader.outline(operation.key) : undefined;
    const existed =
      operation.op === 'put'
        ? this.#take(
            operation.key,
            {
              source: operation.value,
              start: 0,
              end: operation.value.length,
              write,
              counter: revision,
              expiresAtMs: operation.expiresAtMs ?? 0,
            },
            operation.context,
          )
        : this.#take(
            operation.key,
            { source: DELETED, start: 0, end: 0, write, counter: revision, expiresAtMs: 0 },
            operation.context,
          );
    if (sink === null) return;
    if (operation.op === 'put' && operation.returnPrevious !== true) {
      sink.onPut(position, !existed, revision, dot);
      return;
    }
    const status = statusOf(operation.op, existed);
    const result = { status, previous: previous ?? null, integer: null, revision };
    sink.onResult(position, { revision, operations: [result], error: null, duplicate: false, dot });
  }

  collect(counter: number, nowMs: number, limit: number, fromMs = 0): boolean {
    return collect(this.#state, counter, nowMs, limit, fromMs) && this.merged.collect(this.collectedTo, limit);
  }

  get hasGarbage(): boolean {
    if (this.merged.isUsed && this.merged.hasGarbage) return true;
    return [this.#state.garbage, this.#state.expiring].some((index) => {
      const cursor = index.cursor('', null);
      const hasMark = cursor.key !== null;
      cursor.close();
      return hasMark;
    });
  }

  retire(origin: OriginId): void {
    this.#retired.add(origin);
    this.#origins.number(origin);
    this.#seen.forget(origin);
  }

  reinstate(origin: OriginId): void {
    this.#retired.delete(origin);
  }

  openItems(have: Vector): ItemSource {
    this.#state.checkComplete();
    return new PinnedItems(this.#state, this, have, this.#seen.copy());
  }

  /** Opens a copy of this state's checkpoint, which continues the conflict log. */
  branch(base: KvBase, meta: Uint8Array | null): DottedKv {
    const branch = DottedKv.open(base, meta, this.#options, this.#cacheBudget);
    branch.#inherit(this);
    branch.#state.nowMs = this.#state.nowMs;
    return branch;
  }

  #inherit(other: DottedKv): void {
    this.#conflicts.inherit(other.#conflicts);
    this.#merge.quarantined = other.quarantined;
  }

  /**
   * Becomes `branch`, whose last checkpoint has replaced the base and has `meta`. `later` are the batches that were applied
   * here since that checkpoint. The observer has seen them, and is told only of the join.
   */
  promote(branch: DottedKv, meta: Uint8Array, later: readonly AppliedBatch[]): void {
    const { nowMs } = this.#state;
    const { onProgress, onUnarranged } = this.merged;
    const applied = new Map(this.#vector);
    this.#load(decodeDottedMeta(meta));
    this.#inherit(branch);
    this.#state.nowMs = nowMs;
    this.merged.onProgress = onProgress;
    this.merged.onUnarranged = onUnarranged;
    for (const batch of later) if (!covers(this.#vector, batch)) this.apply(batch, null);
    this.observe(this.#observer);
    if (this.#observer !== null) branch.#joined.report(this.#observer, applied);
  }

  join(pieces: Iterable<Uint8Array>, end: SyncEnd): Generator<void> {
    const target: JoinTarget = {
      state: this.#state,
      merged: this.merged,
      conflicts: this.#options.conflicts,
      conflictLog: this.#conflicts,
      vector: this.#vector,
      adopt: (item) => this.#adopt(item),
      onKey: (key, writes) => this.#joined.add(key, null, writes),
      onItem: (key, before, after) => {
        if (!this.#joined.isListed || valueStamps(before) === valueStamps(after)) return;
        // A whole sync may also remove a sibling whose tombstone is gone.
        const mayLackWrite = end.whole === true && before !== null && this.#options.conflicts !== 'lww';
        const writes = (after === null || mayLackWrite ? [] : versionsOf(after))
          .filter(({ write }) => !covers(this.#vector, write))
          .map(({ counter, write: { origin, seq } }) => ({ origin, seq, counter }));
        this.#joined.add(key, presenceOf(before, this.#state.nowMs), writes);
      },
      learn: (rows) => this.#learn(rows),
      advance: () => this.#advance(end),
    };
    return new Join(target, end).steps(pieces);
  }

  /** Numbers the item's origins, because records refer to origins by number. */
  #adopt(item: DottedItem): void {
    for (const { write } of versionsOf(item)) this.#origins.number(write.origin);
    for (const { origin } of item.pending ?? []) this.#origins.number(origin);
  }

  #learn(rows: SeenRows): void {
    this.#seen.join(rows);
    for (const row of rows.values()) for (const origin of row.keys()) this.#origins.number(origin);
    for (const origin of rows.keys()) this.#origins.number(origin);
  }

  #advance({ vector, boots, counter }: SyncEnd): void {
    for (const [origin, seq] of vector) {
      this.#origins.number(origin);
      if ((this.#vector.get(origin) ?? 0) >= seq) continue;
      this.#vector.set(origin, seq);
      this.#boots.set(origin, boots.get(origin) ?? 0);
    }
    this.#counter = Math.max(this.#counter, counter);
  }

  root(): { readonly hash: string; readonly collectedTo: number } {
    this.#state.checkComplete();
    return { hash: this.#state.leaves.root, collectedTo: this.#state.collectedTo };
  }

  leaves(): Uint8Array {
    return this.#state.leaves.encode();
  }

  itemsOfLeaves(leaves: readonly number[]): Uint8Array {
    const plain = itemsOfLeaves(this.#state, leaves);
    return this.merged.isUsed ? withKeysOfLeaves(plain, this.merged, this.#state, leaves) : plain;
  }

  mergeItems(items: Uint8Array): number {
    const { merged, plain } = piecesOfLeaves(items);
    const repaired = repairItems(this.#state, plain, (item) => this.#adopt(item));
    return merged === null ? repaired : repaired + repairKeys(this.merged, merged, this);
  }

  overwritten(limit: number): { readonly total: number; readonly entries: readonly Overwritten[] } {
    return { total: this.#conflicts.total, entries: this.#conflicts.last(limit) };
  }

  get heapBytes(): number {
    return this.#state.heapBytes + this.merged.heapBytes;
  }

  get changes(): number {
    return this.#state.changes + this.merged.changes;
  }

  get flushBytes(): number {
    return this.#state.flushBytes + this.merged.flushBytes;
  }

  get hasDeletes(): boolean {
    return this.#state.hasDeletes || this.merged.hasDeletes;
  }

  get valueBytes(): number {
    return this.merged.valueBytes;
  }

  freeze(): FrozenState {
    this.#state.checkComplete();
    const { merged } = this;
    if (merged.isUsed) merged.commit(); // A join has open drafts.
    const records = allOf([this.#state.freeze(), merged.freeze()]);
    const { size, tombstones, tombstoneBytes, collectedTo } = this.#state;
    const meta = encodeDottedMeta({
      conflicts: this.#options.conflicts,
      vector: this.#vector,
      boots: this.#boots,
      counter: this.#counter,
      collectedTo,
      retired: [...this.#retired],
      size,
      tombstones,
      tombstoneBytes,
      origins: this.#origins.ids,
      seen: this.#seen.rows,
      leaves: this.#state.leaves.encode(),
      ...(merged.isUsed && { merged: merged.meta }),
    });
    return { ...records, meta, revision: this.#counter as Revision };
  }

  thaw(): void {
    this.#state.thaw();
    this.merged.thaw();
  }

  abandonFreeze(): void {
    this.#state.abandonFreeze();
    this.merged.abandonFreeze();
  }

  /** Hashes the values of a bounded range of keys (page-digest.ts). Throws `checkpoint_corrupt`. */
  digestPage(start: string): PageDigest | null {
    return this.merged.isUsed ? digestMergedPage(this.#state, this.merged, start) : digestPage(this.#state, start);
  }

  digest(collectedTo = this.collectedTo): string {
    assert(collectedTo >= this.collectedTo, 'a digest cannot cover tombstones that were collected');
    this.#state.checkComplete();
    return digestOf(this.#state, this.merged, this.#vector, this.#counter, collectedTo);
  }
}

function presenceOf(item: DottedItem | null, nowMs: number): Presence {
  if (item === null || !hasValue(item)) return 'absent';
  return readable(item, nowMs) === null ? 'expired' : 'present';
}

function itemWriteOf(
  { counter, expiresAtMs, source, write: { origin } }: Version,
  after: DottedItem | null,
): ItemWrite {
  if (source !== DELETED) return { counter, origin, kind: expiresAtMs === 0 ? 'put' : 'expiring put' };
  return { counter, origin, kind: after !== null && hasValue(after) ? 'sibling' : 'delete' };
}

/** Identifies the values of an item. */
function valueStamps(item: DottedItem | null): string {
  const values = item === null ? [] : versionsOf(item).filter(({ source }) => source !== DELETED);
  return values.map(({ counter, write }) => `${counter}@${write.origin}`).join();
}

function statusOf(op: 'put' | 'delete', existed: boolean): OperationStatus {
  if (op === 'put') return existed ? 'replaced' : 'created';
  return existed ? 'deleted' : 'absent';
}
