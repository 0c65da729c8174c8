import type { ReplicaId } from '../../../base/brand.js';
import type { Vector } from '../../../base/dot.js';
import { LIMITS } from '../../../base/limits.js';
import type { Logger } from '../../../base/logger.js';
import type {
  FullSyncAck,
  FullSyncEnd,
  FullSyncItems,
  FullSyncRequest,
  LeaderlessMessage,
} from '../../../engines/leaderless/messages.js';
import { vectorOf, type MutableVector } from '../../../engines/leaderless/vector.js';
import type { ItemSource } from '../../../kv/dotted/types.js';
import type { RateLimiter } from '../common/rate-limiter.js';
import { ChunkStreams, type ChunkSource, type SourcedChunk } from '../common/chunk-streams.js';
import type { LeaderlessStats } from './stats.js';

/** Maximum concurrent full syncs, each of which pins a state; further members must ask again later. */
const STREAMS_MAX = 2;

type Chunk = FullSyncItems | FullSyncEnd;

/** The chunks of a pinned state: its items, followed by their version vector. */
class State implements ChunkSource<Chunk> {
  readonly #items: ItemSource;
  readonly #head: Pick<Chunk, 'from' | 'id' | 'to'>;
  readonly #pieceBytes: number;
  readonly #coversCollected: boolean;

  constructor(
    items: ItemSource,
    head: Pick<Chunk, 'from' | 'id' | 'to'>,
    pieceBytes: number,
    coversCollected: boolean,
  ) {
    this.#items = items;
    this.#head = head;
    this.#pieceBytes = pieceBytes;
    this.#coversCollected = coversCollected;
  }

  /** The version vector that the receiver has after this full sync. */
  get vector(): Vector {
    return this.#items.vector;
  }

  chunk(position: number): SourcedChunk<Chunk> {
    const items = this.#items.next(this.#pieceBytes);
    if (items !== null) {
      return { chunk: { type: 'fullSyncItems', ...this.#head, position, items }, bytes: items.length, last: false };
    }
    const { boots, collectedTo, counter } = this.#items;
    const vector = [...this.vector].map(([origin, seq]) => ({ origin, seq, boot: boots.get(origin) ?? 0 }));
    const chunk = { type: 'fullSyncEnd', ...this.#head, position, vector, counter, collectedTo } as const;
    this.close(); // The checkpoint need not stay on disk during the join.
    return { chunk: this.#coversCollected ? { ...chunk, coversCollected: true } : chunk, bytes: 0, last: true };
  }

  close(): void {
    this.#items.close();
  }
}

export interface FullSyncSenderOptions {
  readonly self: ReplicaId;
  readonly logger: Logger;
  readonly stats: LeaderlessStats;
  /** Returns null if the request is to be refused for now. */
  openItems(have: Vector): ItemSource | null;
  /** Whether `have` is known to cover every write that this member may have collected. */
  coversCollected?(have: Vector): boolean;
  readonly pieceBytes?: number;
  /** See ChunkStreamsOptions. */
  readonly defer?: (task: () => void) => void;
  send(message: LeaderlessMessage): void;
  nowMs(): number;
  readonly rateLimiter?: RateLimiter | undefined;
}

/** Sends full syncs: streams the items that a member lacks from the checkpoint that is pinned when the stream begins (rule G5). */
export class FullSyncSender {
  readonly #options: FullSyncSenderOptions;
  readonly #streams: ChunkStreams<Chunk, State>;

  constructor(options: FullSyncSenderOptions) {
    this.#options = options;
    this.#streams = new ChunkStreams({
      nowMs: () => options.nowMs(),
      rateLimiter: options.rateLimiter,
      defer: options.defer,
      send: (chunk) => options.send(chunk),
      onEnded: ({ id, to }, ok) => {
        if (ok) options.stats.fullSyncsSent++;
        else options.stats.fullSyncsFailed++;
        options.logger.info('full_sync_send_ended', { to, id, ok });
      },
    });
  }

  get streams(): number {
    return this.#streams.size;
  }

  /** The lowest position per origin from which a receiver will continue after its sync; null if none is running. */
  get pinned(): Vector | null {
    let pinned: MutableVector | null = null;
    for (const { source } of this.#streams.all()) {
      const { vector } = source;
      if (pinned === null) pinned = new Map(vector);
      else for (const [origin, seq] of pinned) pinned.set(origin, Math.min(seq, vector.get(origin) ?? 0));
    }
    return pinned;
  }

  /** Refuses a request; the receiver may ask another member, or this one later. */
  refuse({ from, id }: FullSyncRequest): void {
    this.#streams.close(from);
    this.#abort(from, id);
  }

  /** Starts a stream. A repeated request means that none of its chunks has arrived, so they are resent. */
  onRequest({ from, id, have }: FullSyncRequest): void {
    const same = this.#streams.to(from);
    if (same?.id === id) {
      if (same.acked < 0) this.#streams.sendAgain(same);
      return;
    }
    this.#streams.close(from);
    if (this.#streams.size >= STREAMS_MAX) return this.#abort(from, id);
    const items = this.#options.openItems(vectorOf(have));
    if (items === null) return this.#abort(from, id);
    this.#options.logger.info('full_sync_send_started', { to: from, id });
    const { pieceBytes = LIMITS.snapshotChunkBytes, self } = this.#options;
    const coversCollected = this.#options.coversCollected?.(vectorOf(have)) === true;
    this.#streams.begin(from, id, new State(items, { from: self, to: from, id }, pieceBytes, coversCollected));
  }

  onAck({ from, id, position, aborted }: FullSyncAck): void {
    const stream = this.#streams.to(from);
    if (stream?.id !== id) {
      if (!aborted) this.#abort(from, id); // The stream has been abandoned.
    } else if (aborted) this.#streams.end(stream, false);
    else {
      // A duplicate acknowledgement means that the following chunks were lost, or that the receiver is still joining.
      if (position === stream.acked) this.#streams.sendAgain(stream);
      this.#streams.onAcknowledged(stream, position);
    }
  }

  #abort(to: ReplicaId, id: number): void {
    this.#options.send({ type: 'fullSyncAck', from: this.#options.self, to, id, position: 0, aborted: true });
  }

  get isSending(): boolean {
    return this.#streams.size > 0;
  }

  check(nowMs: number): void {
    if (!this.isSending) return;
    this.#streams.resume();
    for (const stream of this.#streams.stalled(nowMs)) this.#giveUp(stream.to);
  }

  #giveUp(to: ReplicaId): void {
    const stream = this.#streams.to(to);
    if (stream === undefined) return;
    this.#abort(to, stream.id);
    this.#streams.end(stream, false);
  }

  /** Aborts the stream to `peer`, whose link was lost or refused a chunk. */
  onUnreachable(peer: ReplicaId): void {
    this.#giveUp(peer);
  }

  close(): void {
    for (const { to } of this.#streams.all()) this.#streams.close(to);
  }
}
