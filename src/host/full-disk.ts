import type { ReplicaId } from '../base/brand.js';
import type { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { backgroundScheduler } from '../base/scheduler.js';
import type { EngineMessage } from '../engines/messages.js';
import { acceptsDeletes, DiskSpace } from '../storage/disk-space.js';
import type { ReserveFile } from '../storage/reserve.js';
import type { BlockNotice, Envelope, Transport, TransportHandlers } from '../transport/transport.js';
import { WrappedTransport } from '../transport/wrapped.js';
import { envelopeBytes } from '../wire/codec.js';

/** Minimum interval between leadership handovers, which would circle endlessly if all disks are full. */
const HANDOVER_MS_MIN = 30_000;

/** Interval of the checkpoints that bring deletes to compaction while other writes are refused. */
const FLUSH_MS = 1000;

/** The data of a replica, as far as a full disk concerns it. */
export interface StoredData {
  /** The size of the WAL and the checkpoints. */
  bytes(): number;
  /** Writes the checkpoint of the largest memtable, unless all are empty. */
  flush(): Promise<void>;
}

/**
 * Handles a full disk: the replica refuses writes, keeps serving reads, and hands its leaderships to other replicas.
 * While there is headroom for compaction, it accepts deletes and flushes them, so that they free space.
 */
export class FullDisk {
  readonly #space: DiskSpace;
  #handOver: () => void = () => undefined;
  #handedOverMs = Number.NEGATIVE_INFINITY;
  readonly #dir: string;
  readonly #logger: Logger;
  /** Monotonic time since which deletes are refused too. */
  #fullSinceMs: number | null = null;
  #data: StoredData | null = null;
  #stopFlushing: (() => void) | null = null;
  #isClosed = false;

  constructor(dir: string, reserve: ReserveFile, logger: Logger) {
    this.#dir = dir;
    this.#logger = logger;
    this.#space = new DiskSpace({
      dir,
      reserve,
      scheduler: backgroundScheduler,
      dataBytes: () => this.#data?.bytes() ?? 0,
      onChanged: (refusal) => {
        this.#fullSinceMs = refusal === null || acceptsDeletes(refusal) ? null : performance.now();
        if (refusal !== null && acceptsDeletes(refusal)) this.#flushLater();
        if (refusal === null) {
          logger.warn('disk_has_room', { detail: 'Writes are accepted again' });
        } else {
          logger.error(refusal.code, { detail: refusal.message });
          this.#requestHandOver();
        }
      },
    });
  }

  /** The error with which writes are refused while the disk is full; null while there is space. */
  get refusal(): KvorumError | null {
    return this.#space.refusal;
  }

  /** Free and total disk space; null if unknown. */
  get left(): { readonly dir: string; readonly freeBytes: number; readonly totalBytes: number } | null {
    const { left } = this.#space;
    return left === null || left.totalBytes === 0 ? null : { ...left, dir: this.#dir };
  }

  /** Wraps a transport so that the replica isolates itself when its disk is full and its peers keep writing. */
  guard(transport: Transport): Transport {
    return new FullDiskTransport(transport, {
      fullSinceMs: () => this.#fullSinceMs,
      nowMs: () => performance.now(),
      onIsolated: (isolated) =>
        this.#logger.warn(isolated ? 'left_for_full_disk' : 'back_with_room', {
          detail: isolated
            ? 'The other replicas keep writing: this replica stops replicating until its disk has space'
            : 'The disk has space again: this replica is catching up',
        }),
    });
  }

  watch(data: StoredData): void {
    this.#data = data;
  }

  #flushLater(): void {
    if (!this.#isClosed) this.#stopFlushing ??= backgroundScheduler.after(FLUSH_MS, () => void this.#flush());
  }

  async #flush(): Promise<void> {
    const isDue = (): boolean => this.refusal !== null && acceptsDeletes(this.refusal);
    if (isDue()) await this.#data?.flush();
    this.#stopFlushing = null;
    if (isDue()) this.#flushLater();
  }

  /** Registers the callback that hands over all leaderships of this replica. */
  onHandOver(handOver: () => void): void {
    this.#handOver = handOver;
  }

  /** Called when this replica becomes a leader; with a full disk, it hands over again. */
  onLeading(): void {
    if (this.refusal !== null) this.#requestHandOver();
  }

  #requestHandOver(): void {
    if (performance.now() - this.#handedOverMs < HANDOVER_MS_MIN) return;
    this.#handedOverMs = performance.now();
    setImmediate(() => this.#handOver());
  }

  close(): void {
    this.#isClosed = true;
    this.#stopFlushing?.();
    this.#space.close();
  }
}

/** Grace period after the disk fills up, for peer messages that were already in flight. */
const IN_FLIGHT_MS = 300;
/** Data accepted after the grace period: enough for a new leader's first entries, without which reads would block. */
const DATA_BYTES_MAX = 1024 * 1024;

/** Types of the messages whose payload is written to the WAL or to a checkpoint. */
const DATA: readonly EngineMessage['type'][] = ['appendRequest', 'snapshotChunk', 'gossipDelta', 'fullSyncItems'];

export interface FullDiskTransportOptions {
  /** Monotonic time at which the disk became full; null while it has space. */
  fullSinceMs(): number | null;
  nowMs(): number;
  /** Called when the replica isolates itself from its peers (true) or rejoins them (false). */
  onIsolated(isolated: boolean): void;
}

/**
 * Isolates a replica with a full disk while its peers keep writing, since replication would use up the space reserved
 * for restarts and elections. The replica neither receives nor answers group messages, as in a network partition, and
 * catches up once it has space. If all disks are full, no replica accepts writes and all stay connected.
 */
export class FullDiskTransport extends WrappedTransport {
  readonly #options: FullDiskTransportOptions;
  #dataBytes = 0;
  #isolated = false;

  constructor(inner: Transport, options: FullDiskTransportOptions) {
    super(inner);
    this.#options = options;
  }

  start(handlers: TransportHandlers): Promise<void> {
    return this.inner.start({
      ...handlers,
      onMessages: (from, envelopes) => {
        if (this.#takes(envelopes)) handlers.onMessages(from, envelopes);
      },
    });
  }

  #takes(envelopes: readonly Envelope[]): boolean {
    const sinceMs = this.#options.fullSinceMs();
    if (sinceMs === null) {
      if (this.#dataBytes > 0) this.#rejoin();
      return true;
    }
    if (this.#isolated) return false;
    if (this.#options.nowMs() - sinceMs < IN_FLIGHT_MS) return true;
    for (const envelope of envelopes) {
      if (DATA.includes(envelope.message.type)) this.#dataBytes += envelopeBytes(envelope);
    }
    if (this.#dataBytes <= DATA_BYTES_MAX) return true;
    this.#isolated = true;
    this.#options.onIsolated(true);
    return false;
  }

  #rejoin(): void {
    this.#dataBytes = 0;
    if (!this.#isolated) return;
    this.#isolated = false;
    this.#options.onIsolated(false);
  }

  override ping(to: ReplicaId, busy?: boolean): void {
    if (!this.#isolated) this.inner.ping(to, busy);
  }

  override reportBlocked(to: ReplicaId, notice: BlockNotice, keepAlives: readonly Envelope[]): void {
    if (!this.#isolated) super.reportBlocked(to, notice, keepAlives);
  }

  /** Reports no received traffic while the replica is isolated, since incoming messages are dropped. */
  override received(peer: ReplicaId): number {
    return this.#isolated ? 0 : this.inner.received(peer);
  }

  override send(to: ReplicaId, envelopes: readonly Envelope[]): boolean {
    if (this.#isolated && this.#options.fullSinceMs() !== null) return false;
    return this.inner.send(to, envelopes);
  }
}
