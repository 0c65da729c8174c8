import type { ReplicaId } from '../../../base/brand.js';
import type { RateLimiter } from './rate-limiter.js';
import { isDamage } from '../../damage-errors.js';

/** The unacknowledged chunks per stream: enough to keep a disk busy, few enough to let other messages pass. */
const WINDOW_CHUNKS = 4;
/**
 * A stream without an acknowledgement for this long is aborted. The timeout applies per chunk, not to the whole
 * transfer (rule S10).
 */
const STALL_MS_MAX = 10_000;

export interface SourcedChunk<Chunk> {
  readonly chunk: Chunk;
  /** The size of the payload as it is sent. Manifests, ends of tables and compressed or filtered chunks are short. */
  readonly bytes: number;
  readonly last: boolean;
}

/** An immutable snapshot that is read chunk by chunk. */
export interface ChunkSource<Chunk> {
  /** Returns the chunk at `position`. Called with 0, 1, 2, … until a chunk is the last. */
  chunk(position: number): SourcedChunk<Chunk>;
  close(): void;
}

export interface ChunkStream<Chunk, Source extends ChunkSource<Chunk>> {
  readonly to: ReplicaId;
  readonly id: number;
  readonly source: Source;
  next: number;
  /** The position of the last acknowledged chunk; -1 before the first. */
  acked: number;
  ended: boolean;
  progressMs: number;
  /** The chunks that are sent and not acknowledged, in order; at most one window. */
  readonly unacked: { readonly position: number; readonly chunk: Chunk }[];
}

export interface ChunkStreamsOptions<Chunk, Source extends ChunkSource<Chunk>> {
  nowMs(): number;
  send(chunk: Chunk): void;
  /** Called when a stream has ended and its source is closed. */
  onEnded(stream: ChunkStream<Chunk, Source>, ok: boolean): void;
  /** The rate limit for chunks. Without it only the receiver's acknowledgements limit the rate. */
  readonly rateLimiter?: RateLimiter | undefined;
  /** Runs the encoding of one chunk in a later turn. Without it a whole window is encoded at once. */
  readonly defer?: ((task: () => void) => void) | undefined;
}

/** Sends snapshots in acknowledged chunks with a sliding window, at most one stream per replica. */
export class ChunkStreams<Chunk, Source extends ChunkSource<Chunk>> {
  readonly #options: ChunkStreamsOptions<Chunk, Source>;
  readonly #streams = new Map<ReplicaId, ChunkStream<Chunk, Source>>();
  readonly #deferred = new Set<ChunkStream<Chunk, Source>>();

  constructor(options: ChunkStreamsOptions<Chunk, Source>) {
    this.#options = options;
  }

  get size(): number {
    return this.#streams.size;
  }

  all(): IterableIterator<ChunkStream<Chunk, Source>> {
    return this.#streams.values();
  }

  to(replica: ReplicaId): ChunkStream<Chunk, Source> | undefined {
    return this.#streams.get(replica);
  }

  begin(to: ReplicaId, id: number, source: Source): void {
    const progressMs = this.#options.nowMs();
    const stream = { to, id, source, next: 0, acked: -1, ended: false, progressMs, unacked: [] };
    this.#streams.set(to, stream);
    this.#pump(stream);
  }

  #pump(stream: ChunkStream<Chunk, Source>): void {
    const { defer } = this.#options;
    if (defer === undefined) while (this.#maySend(stream)) this.#sendNext(stream);
    else if (!this.#deferred.has(stream) && this.#maySend(stream)) {
      this.#deferred.add(stream);
      defer(() => {
        this.#deferred.delete(stream);
        if (this.#maySend(stream)) this.#sendNext(stream);
        this.#pump(stream);
      });
    }
  }

  #maySend(stream: ChunkStream<Chunk, Source>): boolean {
    if (this.#streams.get(stream.to) !== stream || stream.ended) return false;
    return stream.next - stream.acked <= WINDOW_CHUNKS && this.#options.rateLimiter?.maySend() !== false;
  }

  #sendNext(stream: ChunkStream<Chunk, Source>): void {
    const position = stream.next++;
    const sourced = chunkOf(stream.source, position);
    // Sending changes no state, so the member goes on serving its intact keys.
    if (sourced === null) return this.end(stream, false);
    const { bytes, chunk, last } = sourced;
    this.#options.rateLimiter?.charge(bytes);
    stream.ended = last;
    stream.unacked.push({ position, chunk });
    this.#options.send(chunk);
  }

  /** Sends the chunks that the rate limit has held back. Called periodically. */
  resume(): void {
    if (this.#options.rateLimiter === undefined) return;
    for (const stream of this.#streams.values()) this.#pump(stream);
  }

  /** Advances the window after the receiver has acknowledged all chunks up to `position`. */
  onAcknowledged(stream: ChunkStream<Chunk, Source>, position: number): void {
    stream.acked = Math.max(stream.acked, Math.min(position, stream.next - 1));
    while ((stream.unacked[0]?.position ?? Number.POSITIVE_INFINITY) <= stream.acked) stream.unacked.shift();
    stream.progressMs = this.#options.nowMs();
    if (stream.ended && stream.acked === stream.next - 1) this.end(stream, true);
    else this.#pump(stream);
  }

  /** Retransmits the unacknowledged chunks, for receivers that request missing ones. */
  sendAgain({ unacked }: ChunkStream<Chunk, Source>): void {
    for (const { chunk } of unacked) this.#options.send(chunk);
  }

  end(stream: ChunkStream<Chunk, Source>, ok: boolean): void {
    this.close(stream.to);
    this.#options.onEnded(stream, ok);
  }

  /** The streams that have had no acknowledgement for STALL_MS_MAX. */
  stalled(nowMs: number): readonly ChunkStream<Chunk, Source>[] {
    return [...this.#streams.values()].filter(({ progressMs }) => nowMs - progressMs >= STALL_MS_MAX);
  }

  /** Closes the stream to a replica without calling `onEnded`. */
  close(to: ReplicaId): void {
    this.#streams.get(to)?.source.close();
    this.#streams.delete(to);
  }
}

/** Null if the chunk is damaged. */
function chunkOf<Chunk>(source: ChunkSource<Chunk>, position: number): SourcedChunk<Chunk> | null {
  try {
    return source.chunk(position);
  } catch (error) {
    if (isDamage(error)) return null;
    throw error;
  }
}
