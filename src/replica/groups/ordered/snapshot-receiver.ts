import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { messageOf } from '../../../base/errors/is-error.js';
import type { Logger } from '../../../base/logger.js';
import type { SnapshotChunk, SnapshotChunkResponse } from '../../../engines/raft/messages.js';
import { isDiskFull } from '../../../storage/machine-failure.js';
import type { CheckpointMark, CheckpointStore, SnapshotSink } from '../../../storage/storage.js';
import type { MemberStats } from '../common/stats.js';
import type { TransferRoom } from '../common/transfer-room.js';
import { BackOff } from './back-off.js';
import { isProbe, RETRANSMIT } from './snapshot-probes.js';

/**
 * An incoming stream without a chunk for this long is aborted, because it holds the maintenance lock (rules S8, S10).
 */
const STALL_MS_MAX = 10_000;
/**
 * The backoff during which snapshots are refused after one could not be stored. It is shorter than the sender's
 * backoff, so that the sender's retries are accepted.
 */
const PAUSE_MS = { min: 50, max: 5000 };

/** A snapshot chunk. With `replaces`, the snapshot replaces a diverged history and may lie behind the applied index. */
export type ReceivedChunk = SnapshotChunk & { readonly replaces?: boolean };

interface Incoming {
  readonly from: ReplicaId;
  readonly term: Term;
  readonly streamId: number;
  readonly index: LogIndex;
  readonly replaces: boolean;
  readonly sink: SnapshotSink;
  nextSequence: number;
  receivedBytes: number;
  /** The bytes that the disk has left for the stream. The room itself is measured too rarely for a fast one. */
  roomBytes: number;
  progressMs: number;
  /** True from the last chunk on, while the store turns the snapshot into its checkpoint. */
  finishing: boolean;
}

/** A restarted sender reuses its stream ids, so term and index are compared too. */
function isOfStream(chunk: ReceivedChunk, { from, index, streamId, term }: Incoming): boolean {
  return chunk.from === from && chunk.streamId === streamId && chunk.term === term && chunk.index === index;
}

export interface SnapshotReceiverOptions {
  readonly self: ReplicaId;
  readonly store: CheckpointStore;
  readonly clock: Clock;
  readonly stats: MemberStats;
  readonly logger: Logger;
  send(message: SnapshotChunkResponse): void;
  /** Acquires the member's maintenance lock (rule S8); false while a checkpoint is being written. */
  tryLock(): boolean;
  unlock(): void;
  appliedIndex(): LogIndex;
  /** The bytes that a snapshot may take on the disk now; unlimited if absent. */
  roomBytes?(): number;
  readonly room?: TransferRoom;
  /**
   * Gates the installation of a complete snapshot, which is abandoned if the promise rejects. Without it, the snapshot
   * is installed at once.
   */
  readyToInstall?(chunk: ReceivedChunk): Promise<void>;
  /** Called when the snapshot is durable and has become the group's checkpoint. */
  onInstalled(mark: CheckpointMark, chunk: ReceivedChunk): void;
  /** Called when a partly or fully received snapshot will not be installed. */
  onAborted(): void;
  /** Called when the store has failed while replacing its checkpoint, which leaves its content unknown. */
  onFailed(error: unknown): void;
}

/**
 * Receives a snapshot chunk by chunk beside the current state, which stays unchanged until the last chunk is durable
 * (rule S3).
 */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #incoming: Incoming | null = null;
  #installing: Promise<void> = Promise.resolve();
  readonly #backOff = new BackOff<'store'>(PAUSE_MS.min, PAUSE_MS.max);
  #trouble: string | null = null;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** True while the store may already show the snapshot, so that no entry may be applied to the old state. */
  get finishing(): boolean {
    return this.#incoming?.finishing === true;
  }

  /** The reason why the last snapshot could not be stored; null if none has failed since the last success. */
  get trouble(): string | null {
    return this.#trouble;
  }

  onChunk(chunk: ReceivedChunk): void {
    if (this.finishing) return;
    if (chunk.sequence === 0 && !this.#begin(chunk)) {
      this.#refuse(chunk);
      return;
    }
    const incoming = this.#incoming;
    if (incoming === null || !isOfStream(chunk, incoming)) {
      this.#refuse(chunk); // The chunk belongs to an aborted stream (rule S11).
      return;
    }
    if (isProbe(chunk)) {
      const isStored = chunk.sequence < incoming.nextSequence;
      this.#respond(isStored ? chunk : { ...chunk, sequence: RETRANSMIT }, isStored);
    } else if (chunk.sequence === incoming.nextSequence) this.#store(incoming, chunk);
    else if (chunk.last) {
      // Other chunks after a gap wait for the sender's probe, but the last one has frozen the engine's log.
      this.#abort('a chunk is missing');
      this.#refuse(chunk);
    }
  }

  /**
   * Rejects a chunk. After a last chunk the engine waits for the installation, so it must learn that none will come.
   */
  #refuse(chunk: ReceivedChunk): void {
    this.#respond(chunk, false);
    if (chunk.last) this.#options.onAborted();
  }

  #begin(chunk: ReceivedChunk): boolean {
    if (this.#incoming !== null) this.#abort('a newer stream began');
    const { from, term, streamId, index, replaces = false } = chunk;
    const behind = index <= this.#options.appliedIndex() && !replaces;
    const progressMs = this.#options.clock.monotonicMs();
    const isPaused = this.#options.room?.isHeld === true || this.#backOff.paused('store', progressMs);
    if (behind || isPaused || !this.#options.tryLock()) return false;
    this.#options.room?.onAllowance();
    const sink = this.#openSink();
    if (sink === null) return false;
    this.#incoming = {
      from,
      term,
      streamId,
      index,
      replaces,
      sink,
      nextSequence: 0,
      receivedBytes: 0,
      roomBytes: Infinity,
      progressMs,
      finishing: false,
    };
    this.#options.logger.info('snapshot_receive_started', { from: chunk.from, index: chunk.index });
    return true;
  }

  /** Opens the store's sink for a snapshot; null if the disk refuses. */
  #openSink(): SnapshotSink | null {
    try {
      return this.#options.store.openInstall();
    } catch (error) {
      this.#options.unlock();
      this.#cannotStore(error);
      this.#options.logger.warn('snapshot_receive_aborted', { reason: this.#trouble });
      return null;
    }
  }

  #cannotStore(error: unknown): void {
    this.#trouble = messageOf(error);
    const { room } = this.#options;
    const isFull = isDiskFull(error) || (isKvorumError(error) && error.code === 'disk_full');
    if (isFull && room !== undefined) room.shortAtBytes = this.#incoming?.receivedBytes ?? 0;
    this.#backOff.failed('store', this.#options.clock.monotonicMs());
  }

  #store(incoming: Incoming, chunk: ReceivedChunk): void {
    incoming.roomBytes = Math.min(incoming.roomBytes, this.#options.roomBytes?.() ?? Infinity) - chunk.data.length;
    try {
      if (incoming.roomBytes < 0) throw new KvorumError('disk_full', 'The disk has no room for the snapshot');
      if (chunk.data.length > 0) incoming.sink.write(chunk.data);
    } catch (error) {
      this.#cannotStore(error);
      this.#abort(String(error));
      this.#refuse(chunk);
      return;
    }
    incoming.nextSequence++;
    incoming.receivedBytes += chunk.data.length;
    this.#options.stats.transferBytesReceived += chunk.data.length;
    incoming.progressMs = this.#options.clock.monotonicMs();
    if (!chunk.last) {
      this.#respond(chunk, true);
      return;
    }
    incoming.finishing = true;
    this.#installing = this.#finish(incoming, chunk);
  }

  async #finish(incoming: Incoming, chunk: ReceivedChunk): Promise<void> {
    let mark: CheckpointMark;
    try {
      if (this.#options.readyToInstall !== undefined) await this.#options.readyToInstall(chunk);
      mark = await incoming.sink.finish();
    } catch (error) {
      incoming.finishing = false;
      this.#cannotStore(error);
      this.#abort(String(error));
      this.#refuse(chunk);
      // A full disk leaves the old checkpoint intact, and the leader sends the snapshot again.
      if (isKvorumError(error) && error.code === 'storage_failed' && !isDiskFull(error)) this.#options.onFailed(error);
      return;
    }
    this.#incoming = null;
    this.#trouble = null;
    if (this.#options.room !== undefined) this.#options.room.shortAtBytes = null;
    this.#backOff.succeeded('store');
    this.#options.unlock();
    this.#options.stats.snapshotsReceived++;
    this.#options.logger.info('snapshot_installed', { from: chunk.from, index: mark.index });
    this.#options.onInstalled(mark, chunk);
    this.#respond(chunk, true);
  }

  #respond(chunk: ReceivedChunk, ok: boolean): void {
    this.#options.send({
      type: 'snapshotChunkResponse',
      from: this.#options.self,
      to: chunk.from,
      term: chunk.term,
      streamId: chunk.streamId,
      sequence: chunk.sequence,
      ok,
    });
  }

  #abort(reason: string): void {
    if (this.#incoming === null) return;
    this.#options.logger.warn('snapshot_receive_aborted', { from: this.#incoming.from, reason });
    this.#options.stats.snapshotsFailed++;
    this.#incoming.sink.abort();
    this.#incoming = null;
    this.#options.unlock();
    this.#options.onAborted();
  }

  /** Aborts a stream that has stalled or that log replication has overtaken, because its lock blocks checkpoints. */
  check(nowMs: number): void {
    const incoming = this.#incoming;
    if (incoming === null || incoming.finishing) return;
    const overtaken = !incoming.replaces && incoming.index <= this.#options.appliedIndex();
    if (overtaken) this.#abort('log replication has overtaken the snapshot');
    else if (nowMs - incoming.progressMs >= STALL_MS_MAX) this.#abort('no chunk has arrived for too long');
  }

  /** Aborts an incomplete stream, and resolves when a running installation has ended. */
  async close(): Promise<void> {
    if (this.#incoming?.finishing === false) this.#abort('the replica stops');
    await this.#installing;
  }
}
