import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import { LIMITS } from '../../../base/limits.js';
import type { SnapshotChunk, SnapshotChunkResponse } from '../../../engines/raft/messages.js';
import type { CheckpointMark, CheckpointStore, SnapshotSource } from '../../../storage/storage.js';
import type { MemberStats } from '../common/stats.js';
import { BackOff } from './back-off.js';
import type { RateLimiter } from '../common/rate-limiter.js';
import { compressChunk, MANIFEST_CHUNK } from '../../../storage/checkpoint/snapshot-chunks.js';
import { ChunkStreams, type ChunkSource, type ChunkStream, type SourcedChunk } from '../common/chunk-streams.js';
import { probeOf, RETRANSMIT } from './snapshot-probes.js';

/** The backoff between snapshots to a follower that cannot store them, for example on a full disk. */
const PAUSE_MS = { min: 100, max: 15_000 };
/** The time without an acknowledgement before the first probe. Each further probe waits until that time has doubled. */
const PROBE_MS = 100;

type Chunk<Extra> = SnapshotChunk & Extra;

/** An outgoing snapshot. It reads one chunk ahead, so that the last chunk can be marked as such. */
class Snapshot<Extra extends object> implements ChunkSource<Chunk<Extra>> {
  readonly term: Term;
  readonly mark: CheckpointMark;
  probedMs = Number.NEGATIVE_INFINITY;
  /** True from a probe to the next retransmission, so that several queued probes cause only one. */
  mayRetransmit = false;
  readonly #source: SnapshotSource;
  readonly #head: Omit<SnapshotChunk, 'sequence' | 'last' | 'data'> & Extra;
  readonly #packs: boolean;
  #ahead: Uint8Array | null;

  constructor(source: SnapshotSource, head: Omit<SnapshotChunk, 'sequence' | 'last' | 'data'> & Extra, packs: boolean) {
    this.#packs = packs;
    this.#source = source;
    this.#head = head;
    this.term = head.term;
    this.mark = source.mark;
    this.#ahead = source.next(LIMITS.snapshotChunkBytes);
  }

  chunk(sequence: number): SourcedChunk<Chunk<Extra>> {
    const data = this.#ahead === null ? new Uint8Array(0) : this.#packs ? compressChunk(this.#ahead) : this.#ahead;
    this.#ahead = this.#ahead === null ? null : this.#source.next(LIMITS.snapshotChunkBytes);
    const last = this.#ahead === null;
    return { chunk: { ...this.#head, sequence, last, data }, bytes: data.length, last };
  }

  close(): void {
    this.#source.close();
  }
}

export interface SnapshotSenderOptions<Extra> {
  readonly self: ReplicaId;
  readonly store: CheckpointStore;
  readonly stats: MemberStats;
  readonly logger: Logger;
  send(chunk: Chunk<Extra>): void;
  /** Called when the stream of the checkpoint at `index` has ended. */
  onSent(peer: ReplicaId, index: LogIndex, ok: boolean): void;
  nowMs(): number;
  /** Whether chunks are compressed; false if absent. */
  readonly compresses?: boolean;
  readonly rateLimiter?: RateLimiter | undefined;
}

/**
 * Streams the last checkpoint to members whose next entry is compacted, at most one stream per member. `Extra` is the
 * engine's additional fields in each chunk.
 */
export class SnapshotSender<Extra extends object = object> {
  readonly #options: SnapshotSenderOptions<Extra>;
  readonly #streams: ChunkStreams<Chunk<Extra>, Snapshot<Extra>>;
  readonly #backOff = new BackOff<ReplicaId>(PAUSE_MS.min, PAUSE_MS.max);
  /** The streams that wait for their receiver's backoff to end. */
  readonly #postponed = new Map<ReplicaId, { readonly term: Term; readonly extra: Extra }>();
  /** The members whose store has refused the format `runs`, until they have installed a snapshot. */
  readonly #needPairs = new Set<ReplicaId>();
  #nextStreamId = 1;

  constructor(options: SnapshotSenderOptions<Extra>) {
    this.#options = options;
    this.#streams = new ChunkStreams({
      nowMs: () => options.nowMs(),
      rateLimiter: options.rateLimiter,
      send: (chunk) => options.send(chunk),
      onEnded: ({ source, to }, ok) => this.#onEnded(to, source.mark.index, ok),
    });
  }

  /** The mark of the oldest outgoing snapshot. The entries after it must stay in the log (rule S2). */
  get oldestMark(): CheckpointMark | null {
    let oldest: CheckpointMark | null = null;
    for (const { source } of this.#streams.all()) {
      if (oldest === null || source.mark.index < oldest.index) oldest = source.mark;
    }
    return oldest;
  }

  /** Whether a stream to the member is open. `check` ends a stream that has stalled. */
  isSendingTo(peer: ReplicaId): boolean {
    return this.#streams.to(peer) !== undefined;
  }

  /** The number of chunks of the open stream that the member has acknowledged; 0 without a stream. */
  chunksAckedBy(peer: ReplicaId): number {
    return (this.#streams.to(peer)?.acked ?? -1) + 1;
  }

  start(to: ReplicaId, term: Term, extra: Extra): void {
    this.#close(to);
    if (this.#backOff.paused(to, this.#options.nowMs())) this.#postponed.set(to, { term, extra });
    else this.#begin(to, term, extra);
  }

  #begin(to: ReplicaId, term: Term, extra: Extra): void {
    const source = this.#options.store.openSnapshot(this.#needPairs.has(to) ? 'pairs' : 'runs');
    const { index, term: indexTerm } = source.mark;
    const streamId = this.#nextStreamId++;
    const from = this.#options.self;
    const head = { type: 'snapshotChunk', from, to, term, streamId, index, indexTerm, ...extra } as const;
    this.#options.logger.info('snapshot_send_started', { to, index });
    this.#streams.begin(to, streamId, new Snapshot(source, head, this.#options.compresses === true));
  }

  onResponse({ from, ok, sequence, streamId }: SnapshotChunkResponse): void {
    const stream = this.#streams.to(from);
    if (stream?.id !== streamId) return; // The response belongs to an older stream (rule S11).
    if (!ok && sequence === MANIFEST_CHUNK) this.#needPairs.add(from);
    if (ok) this.#streams.onAcknowledged(stream, sequence);
    else if (sequence !== RETRANSMIT) this.#streams.end(stream, false);
    else if (stream.source.mayRetransmit) {
      stream.source.mayRetransmit = false;
      this.#streams.sendAgain(stream);
    }
  }

  /**
   * Probes a silent stream. A receiver that lacks the first chunk refuses the probe, which ends the stream: its engine
   * drops chunks while it adopts the previous snapshot.
   */
  #probe(stream: ChunkStream<Chunk<Extra>, Snapshot<Extra>>, nowMs: number): void {
    const { ended, progressMs, source, unacked } = stream;
    const newest = unacked.at(-1);
    // A probe for the first chunk would restart the stream, and a refused one for the manifest would change the format.
    if (newest === undefined || newest.position <= MANIFEST_CHUNK) return;
    // A probe that arrives after the installation would make the receiver discard its history again.
    if (ended && 'replaces' in newest.chunk && newest.chunk.replaces === true) return;
    if (nowMs - progressMs < Math.max(PROBE_MS, 2 * (source.probedMs - progressMs))) return;
    source.probedMs = nowMs;
    source.mayRetransmit = true;
    this.#options.send(probeOf(newest.chunk));
  }

  #onEnded(to: ReplicaId, index: LogIndex, ok: boolean): void {
    this.#postponed.delete(to);
    if (ok) {
      this.#options.stats.snapshotsSent++;
      this.#needPairs.delete(to);
      this.#backOff.succeeded(to);
    } else {
      this.#options.stats.snapshotsFailed++;
      this.#backOff.failed(to, this.#options.nowMs());
    }
    this.#options.logger.info('snapshot_send_ended', { to, ok });
    this.#options.onSent(to, index, ok);
  }

  #close(to: ReplicaId): void {
    this.#streams.close(to);
    this.#postponed.delete(to);
  }

  /** Aborts the streams that have stalled or belong to another term than `term`; all streams if it is null. */
  check(term: Term | null, nowMs: number): void {
    if (this.#streams.size === 0 && this.#postponed.size === 0) return; // Nearly every tick ends here.
    this.#streams.resume();
    const old = [...this.#streams.all()].filter(({ source }) => source.term !== term);
    for (const stream of new Set([...old, ...this.#streams.stalled(nowMs)])) this.#streams.end(stream, false);
    for (const stream of this.#streams.all()) this.#probe(stream, nowMs);
    for (const [to, postponed] of this.#postponed) {
      if (postponed.term !== term) this.#postponed.delete(to);
      else if (!this.#backOff.paused(to, nowMs)) this.start(to, term, postponed.extra);
    }
  }

  /** Aborts the stream to a disconnected peer and resets its backoff, because it may return with a larger disk. */
  onUnreachable(peer: ReplicaId): void {
    const stream = this.#streams.to(peer);
    if (stream !== undefined) this.#streams.end(stream, false);
    else if (this.#postponed.delete(peer)) this.#options.onSent(peer, 0 as LogIndex, false);
    this.#backOff.succeeded(peer);
  }

  close(): void {
    for (const { to } of this.#streams.all()) this.#streams.close(to);
    this.#postponed.clear();
  }
}
