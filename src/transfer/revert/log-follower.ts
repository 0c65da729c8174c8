/** Replays the partitions of an archive through a span of time, across renewals of their chains and splits. */
import { KvorumError } from '../../base/errors/error.js';
import type { CheckpointStore } from '../../storage/storage.js';
import { partitionOf } from '../../base/hash-slot.js';
import type { KeyString } from '../../kv/types.js';
import { isUsable, recordsOf, type Chain } from '../archive/contents.js';
import { originOf } from '../archive/names.js';
import { CHECKED_BYTES, flushIfFull, install } from '../archive/replay.js';
import type { ReplayedPartition, ReplayedWrite } from '../archive/replayed-partition.js';
import { batchesOf, bytesOfSegment, segmentReader, segmentsBetween, type Segment } from '../archive/segments.js';
import type { LoggedBatch } from '../archive/source.js';
import type { ArchiveTail } from './archive-tail.js';

/** The temporary stores of a replay. */
export interface Scratch {
  newStore(): CheckpointStore;
  discard(store: CheckpointStore): Promise<void>;
}

export interface FollowerOptions {
  readonly tail: ArchiveTail;
  readonly scratch: Scratch;
  readonly keyspaces: readonly string[];
  /** The replay begins with snapshots that are not later than this, and ends with the batches of `toMs`. */
  readonly fromMs: number;
  readonly toMs: number;
  /** True for the chains that need a second state, which the caller keeps a step behind. */
  readonly needsTwin?: (chain: Chain) => boolean;
  /** Reports the bytes of the archive that were read. */
  readonly onProgress?: ((bytes: number) => void) | undefined;
}

/** A chain under replay. */
export interface Track {
  readonly partition: ReplayedPartition;
  readonly twin: ReplayedPartition | null;
  /** False for a write that the chain has in common with the one that it renews. */
  isNew(write: ReplayedWrite): boolean;
}

interface OpenTrack extends Track {
  readonly stores: readonly CheckpointStore[];
  /** The number of the next segment that may hold its entries. */
  sequence: number;
}

export interface TrackedBatch extends LoggedBatch {
  readonly track: Track;
}

function bytesOf({ partition, twin }: Track): number {
  return partition.memtableBytes + (twin?.memtableBytes ?? 0);
}

/** Whether two chains can hold the same key. */
function overlap({ place: one }: Chain, { place: other }: Chain): boolean {
  return one.keyspace === other.keyspace && (one.partitions !== other.partitions || one.partition === other.partition);
}

export function holds({ hash_seed: hashSeed, partition, partitions }: Chain['place'], key: KeyString): boolean {
  return partitionOf(key, partitions, hashSeed) === partition;
}

/** A chain is replayed only after all earlier chains that overlap it, so the writes of each key come in their order. */
export class LogFollower {
  readonly #options: FollowerOptions;
  readonly #tracks = new Map<string, OpenTrack>();
  /** The last positions of the chains that were replayed to their ends, by their ids. */
  readonly #ended = new Map<string, ReadonlyMap<string, number>>();

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  /** The present partitions of a keyspace. After a drop, those of its last state. */
  partitionsOf(keyspace: string): readonly ReplayedPartition[] {
    const all = [...this.#tracks.values()].map(({ partition }) => partition);
    return all.filter(({ chain }) => chain.place.keyspace === keyspace);
  }

  #record(id: string): Chain {
    const record = this.#options.tail.contents.records.get(id);
    if (record?.kind === 'chain') return record;
    throw new KvorumError(
      'time_not_archived',
      `The retention of ${this.#options.tail.target.address} has just deleted that time`,
    );
  }

  /** The chains that the span needs, oldest first. */
  #wanted(): readonly Chain[] {
    const { fromMs, keyspaces, tail } = this.#options;
    const usable = recordsOf(tail.contents, 'chain').filter(
      (chain) => keyspaces.includes(chain.place.keyspace) && isUsable(chain) && chain.fromMs <= this.#options.toMs,
    );
    const isOutdated = (chain: Chain, at: number): boolean =>
      (chain.end !== null && Math.max(chain.toMs, chain.lastMs) < fromMs) ||
      usable.slice(at + 1).some((later) => later.fromMs <= fromMs && overlap(chain, later));
    return usable.filter(
      (chain, at) => this.#tracks.has(chain.id) || this.#ended.has(chain.id) || !isOutdated(chain, at),
    );
  }

  #isBehind({ partition }: OpenTrack): boolean {
    return !partition.isDone && partition.index < this.#record(partition.chain.id).cursor.index;
  }

  /** Opens the chains whose predecessors are over, in their place. */
  async #succeed(): Promise<void> {
    const wanted = this.#wanted();
    for (const [at, chain] of wanted.entries()) {
      if (this.#tracks.has(chain.id) || this.#ended.has(chain.id)) continue;
      const earlier = wanted.slice(0, at).filter((each) => overlap(each, chain));
      const isOver = ({ cursor, end, id }: Chain): boolean =>
        this.#ended.has(id) || (end !== null && this.#tracks.get(id)?.partition.index === cursor.index);
      if (!earlier.every(isOver) || this.#awaitsSiblings(chain, wanted)) continue;
      for (const { id } of earlier) await this.#end(id);
      const renewed = earlier.at(-1);
      await this.#open(chain, renewed?.end === 'renewed' ? this.#ended.get(renewed.id) : undefined);
    }
  }

  /** A follower of the present keeps the partitions of a split until the archive has all their children, whose keys would seem absent. */
  #awaitsSiblings({ place: { keyspace, partitions } }: Chain, wanted: readonly Chain[]): boolean {
    const places = wanted.flatMap(({ place }) => (place.keyspace === keyspace ? place : []));
    const children = new Set(places.flatMap((place) => (place.partitions === partitions ? place.partition : [])));
    const isLastSplit = places[0]?.partitions !== partitions && places.at(-1)?.partitions === partitions;
    return this.#options.toMs === Infinity && isLastSplit && children.size < partitions;
  }

  async #end(id: string): Promise<void> {
    const track = this.#tracks.get(id);
    if (track === undefined) return;
    this.#ended.set(id, new Map(track.partition.positions));
    this.#tracks.delete(id);
    for (const store of track.stores) await this.#options.scratch.discard(store);
  }

  async #open(chain: Chain, seen: ReadonlyMap<string, number> | undefined): Promise<void> {
    const { needsTwin, onProgress, scratch, tail } = this.#options;
    const stores: CheckpointStore[] = [];
    const newStore = (): CheckpointStore => stores[stores.push(scratch.newStore()) - 1] as CheckpointStore;
    const options = { target: tail.target, contents: tail.contents, newStore, onProgress };
    const partition = await install(chain, options);
    const twin = needsTwin?.(chain) === true ? await install(chain, options) : null;
    const isNew = ({ origin, position }: ReplayedWrite): boolean => position > (seen?.get(origin) ?? 0);
    this.#tracks.set(chain.id, { partition, twin, isNew, stores, sequence: chain.firstSequence });
  }

  /** Yields the batches that the archive has now, which the caller applies. Those of one segment are in the order of their times. */
  async *batches(): AsyncGenerator<TrackedBatch, void, undefined> {
    const { onProgress, tail } = this.#options;
    const read = segmentReader(tail.target, (sequence) => segmentsBetween(tail.contents, sequence + 1, Infinity));
    let uncheckedBytes = 0;
    for (await this.#succeed(); ; await this.#succeed()) {
      const behind = [...this.#tracks.values()].filter((track) => this.#isBehind(track));
      if (behind.length === 0) return;
      const first = behind.reduce((lowest, { sequence }) => Math.min(lowest, sequence), Infinity);
      const [name] = segmentsBetween(tail.contents, first, Infinity);
      if (name === undefined) throw this.#incomplete(behind[0] as OpenTrack);
      const sequence = originOf(name)?.sequence ?? first;
      const tracks = behind.filter((track) => track.sequence <= sequence);
      const segment = await read(name);
      onProgress?.(bytesOfSegment(segment));
      for (const batch of this.#batchesIn(segment, tracks)) {
        const before = bytesOf(batch.track);
        yield batch;
        if ((uncheckedBytes += bytesOf(batch.track) - before) < CHECKED_BYTES) continue;
        uncheckedBytes = 0;
        await flushIfFull(
          [...this.#tracks.values()].flatMap(({ partition, twin }) => (twin ? [partition, twin] : partition)),
        );
      }
      for (const track of tracks) track.sequence = sequence + 1;
    }
  }

  #batchesIn({ blocks, records }: Segment, tracks: readonly OpenTrack[]): readonly TrackedBatch[] {
    const byChain = new Map(tracks.map((track) => [track.partition.chain.id, track]));
    const batches: TrackedBatch[] = [];
    for (const block of blocks) {
      const track = byChain.get(block.chain);
      if (track === undefined || !this.#isBehind(track)) continue;
      const { partition } = track;
      if (block.after !== partition.index) throw this.#incomplete(track);
      for (const { payload, timeMs } of batchesOf(block)) {
        if ((partition.isDone = timeMs > this.#options.toMs)) break;
        batches.push({ track, payload, timeMs });
      }
      if (!partition.isDone) partition.index = block.last;
    }
    // An idle partition would otherwise make the replay read on to its next write.
    for (const record of records) {
      const track = byChain.get(record.id);
      if (track !== undefined && record.kind === 'chain' && record.toMs > this.#options.toMs)
        track.partition.isDone = true;
    }
    return batches.sort((one, other) => one.timeMs - other.timeMs);
  }

  #incomplete({ partition: { chain } }: OpenTrack): KvorumError {
    const { address } = this.#options.tail.target;
    return new KvorumError(
      'archive_damaged',
      `${address} lacks entries of ${chain.place.keyspace}/${chain.place.partition}`,
    );
  }
}
