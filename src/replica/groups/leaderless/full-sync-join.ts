import { assertDefined } from '../../../base/assert.js';
import { covers } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { decodeBatch } from '../../../engines/leaderless/batch-codec.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { appliedBytes } from '../../../kv/compressed-batch.js';
import type { DottedKv } from '../../../kv/dotted/index.js';
import type { SyncEnd } from '../../../kv/dotted/types.js';
import { bodyOf } from '../../../kv/merged/effects.js';
import type { CheckpointBranch, CheckpointMark, Spool } from '../../../storage/storage.js';
import type { Checkpointer } from '../common/checkpointer.js';
import type { LeaderlessMemberOptions } from './options.js';

/** The share of the heap at which a join flushes its memtable. */
const HEAP_SHARE = 1 / 24;

export interface FullSyncJoinOptions {
  readonly member: LeaderlessMemberOptions;
  readonly kv: DottedKv;
  readonly checkpointer: Checkpointer;
  readonly pieces: Spool;
  readonly end: SyncEnd;
  mark(): Omit<CheckpointMark, 'meta'>;
  isStopped(): boolean;
  /** Throws unless the disk has room for `bytes` more, with which the join has written `totalBytes`. */
  checkRoom(bytes: number, totalBytes: number): void;
  onInstalling(): void;
  /** Called in the turn in which the applied state is replaced. Resolves when the logs have restarted. */
  onPromoted(): Promise<void>;
}

interface Branch {
  readonly store: CheckpointBranch;
  readonly kv: DottedKv;
}

/**
 * Joins a received full sync into a branch of the checkpoint, while the member serves its applied state. The batches
 * that the member applies meanwhile are replayed on the branch, which then replaces the checkpoint in one commit.
 */
export class FullSyncJoin {
  /** From `installing` on, writes wait. A failure before `promoted` leaves the member as it was. */
  phase: 'waiting' | 'joining' | 'replaying' | 'installing' | 'promoted' = 'waiting';
  readonly #options: FullSyncJoinOptions;
  /** The applied batches that the branch lacks. */
  readonly #backlog: Spool;
  /** Takes the place of the backlog from `installing` on, for the batches that the WAL was writing then. */
  readonly #inFlight: OriginBatch[] = [];
  #failure: { readonly error: unknown } | null = null;
  /** The bytes that have entered the backlog during the replay, less half of those that have left it. */
  #leadBytes = 0;
  /** The bytes of the pieces and batches of which the memtable may hold views. */
  #heldBytes = 0;
  #flushedBytes = 0;
  #leaveQueue: (error: KvorumError) => void = () => undefined;

  constructor(options: FullSyncJoinOptions) {
    this.#options = options;
    this.#backlog = options.member.store.openSpool();
  }

  /** True while new batches must wait, or the replay would never end. */
  get throttles(): boolean {
    return this.phase === 'replaying' && this.#leadBytes > this.#options.member.slices.tuning.replaySlackBytes;
  }

  onApplied(batch: OriginBatch): void {
    if (this.phase === 'installing') this.#inFlight.push(batch);
    if ((this.phase !== 'joining' && this.phase !== 'replaying') || this.#failure !== null) return;
    if (this.phase === 'replaying') this.#leadBytes += batch.encoded.length;
    try {
      this.#backlog.push(batch.encoded);
    } catch (error) {
      this.#failure = { error };
    }
  }

  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#leaveQueue = reject;
      this.#options.member.slices.joins.run(() => this.#run()).then(resolve, reject);
    });
  }

  /** Rejects `run` at the next slice, or at once if it waits for the joins of other groups. */
  abort(): void {
    const error = new KvorumError('draining');
    this.#failure ??= { error };
    if (this.phase === 'waiting') this.#leaveQueue(error);
  }

  #throwIfFailed(): void {
    if (this.#options.isStopped()) this.abort();
    if (this.#failure !== null) throw this.#failure.error;
  }

  async #run(): Promise<void> {
    const { checkpointer, end, kv, member } = this.#options;
    let store: CheckpointBranch | undefined;
    try {
      this.#throwIfFailed();
      this.phase = 'joining';
      // The sender has left out what the memtable held at the request, so the branch needs that before the join.
      if (kv.vector.size > 0) await this.#locked(() => checkpointer.write());
      store = member.store.openBranch();
      const branch = { store, kv: kv.branch(store, store.mark?.meta ?? null) };
      branch.kv.merged.onProgress = kv.merged.onProgress;
      await this.#inSlices(branch, branch.kv.join(this.#pieces(), end));
      this.phase = 'replaying';
      await this.#inSlices(branch, this.#replay(branch));
      this.#leadBytes = 0;
      await this.#flush(branch); // Shortens the flush for which writes wait.
      await this.#locked(() => this.#install(branch));
    } finally {
      this.abort();
      this.#backlog.close();
      await store?.close();
    }
  }

  async #locked(task: () => Promise<void>): Promise<void> {
    const { checkpointer, member } = this.#options;
    while (!checkpointer.tryLock()) await checkpointer.idle();
    try {
      this.#throwIfFailed();
      await task();
    } finally {
      checkpointer.unlock();
      member.wake();
    }
  }

  /** The lock keeps the batches in flight in the log, from which a restart applies them to the promoted checkpoint. */
  async #install(branch: Branch): Promise<void> {
    const options = this.#options;
    this.phase = 'installing';
    options.onInstalling();
    await this.#inSlices(branch, this.#replay(branch));
    const meta = await this.#flush(branch);
    await branch.store.promote();
    this.phase = 'promoted';
    options.kv.promote(branch.kv, meta, this.#inFlight);
    await options.onPromoted();
  }

  *#pieces(): Generator<Uint8Array> {
    for (let piece; (piece = this.#options.pieces.shift()) !== null;) {
      this.#heldBytes += piece.length;
      yield piece;
    }
  }

  *#replay({ kv }: Branch): Generator<void> {
    for (let encoded; (encoded = this.#backlog.shift()) !== null; yield) {
      const batch = assertDefined(decodeBatch(encoded), 'an applied batch decodes');
      if (this.throttles) this.#options.member.wake();
      this.#leadBytes -= encoded.length / 2;
      this.#heldBytes += batchBytes(batch);
      if (!covers(kv.vector, batch)) kv.apply(batch, null);
    }
  }

  async #inSlices(branch: Branch, steps: Iterator<void>): Promise<void> {
    const { heapBytes = Infinity, slices } = this.#options.member;
    const { flushBytes, flushChanges } = slices.tuning;
    const { kv } = branch;
    const progress = { isDone: false };
    const holdsMuch = (): boolean => Math.max(this.#heldBytes, kv.valueBytes) >= flushBytes;
    while (!progress.isDone) {
      await slices.run(() => {
        this.#throwIfFailed();
        progress.isDone = steps.next().done === true;
        return !progress.isDone && !holdsMuch();
      });
      if (holdsMuch() || kv.changes >= flushChanges || kv.heapBytes >= heapBytes * HEAP_SHARE)
        await this.#flush(branch);
    }
  }

  /** Resolves to the meta of the branch's new checkpoint. */
  async #flush({ kv, store }: Branch): Promise<Uint8Array> {
    const frozen = kv.freeze();
    this.#options.checkRoom(kv.flushBytes, (this.#flushedBytes += kv.flushBytes));
    await store.write({ ...this.#options.mark(), meta: frozen.meta }, frozen.changes(), frozen.dropped);
    kv.thaw();
    this.#heldBytes = 0;
    this.#throwIfFailed();
    return frozen.meta;
  }
}

/** The memory that a batch takes once it is applied. */
export function batchBytes({ encoded, payload }: OriginBatch): number {
  return encoded.length - payload.length + appliedBytes({ kind: 'commands', payload: bodyOf(payload) });
}
