import { isKvorumError } from '../../../base/errors/error.js';
import { PRIVATE } from '../../../kv/private-records.js';
import type { Command, TargetCluster } from './cluster.js';
import { Fenced, Marker, type Swapped } from './marker.js';
import type { Position } from './stream.js';

const HEARTBEAT_MS = 500;
/** The time without a heartbeat after which an importer that was loading a snapshot counts as dead. */
const LEASE_MS = 3000;
/** Keeps `ownSyncs` between imports. Otherwise an earlier import would look like a Redis replica that has left. */
const SYNCS_RECORD = `${PRIVATE.import}syncs{0}`;

export function checkpointMarker(cluster: TargetCluster): Swapped<CheckpointState> {
  return new Marker(cluster, cluster.home, `${PRIVATE.import}checkpoint{0}`);
}

/** The name of a chunk of the journal (journal.ts), in the checkpoint's hash slot. */
export function journalRecord(index: number): string {
  return `${PRIVATE.import}journal${index}{0}`;
}

export function journalRemovals({ journalChunks: length = 0 }: CheckpointState): Command[] {
  return Array.from({ length }, (_, index) => ['private.del', journalRecord(index)]);
}

export interface Batch {
  readonly master: number;
  readonly endOffset: number;
  readonly arrivalMs: number;
}

export interface CheckpointState {
  /** For each master, a position that all partitions have reached; null while the cluster is no copy of the source. */
  readonly positions: readonly Position[] | null;
  /** The slots of a Redis Cluster's masters. */
  readonly layout: string;
  /** The databases that the importer owns, with the progress that each partition had at `positions`. */
  readonly databases: Readonly<Record<number, readonly number[]>>;
  /** The part of a stream that the journal holds. */
  readonly batch: Batch | null;
  readonly journalChunks?: number;
  /** True once the copy has caught up, and has only to leave import mode. */
  readonly isCaughtUp: boolean;
  /** True once `--finish` has reported that the batch may conflict with other writes. */
  readonly isConflictReported: boolean;
  /** The patterns of `--exclude`. */
  readonly excluded?: readonly string[];
  /** The replicas of each master, and whether they have answered the importer, by host (master-watch.ts). */
  readonly replicas?: Readonly<Record<string, Readonly<Record<string, boolean>>>>;
  /** The PSYNCs of this import and of earlier ones, by the server's `run_id`. */
  readonly ownSyncs?: Readonly<Record<string, number>>;
  /** By `run_id`: the count of changes of a master that may have been deposed before the import, or null for any other. */
  readonly suspects?: Readonly<Record<string, number | null>>;
  /** The function libraries that came from the source. */
  readonly libraries: readonly string[];
}

const INITIAL: CheckpointState = {
  positions: null,
  layout: '',
  databases: {},
  batch: null,
  isCaughtUp: false,
  isConflictReported: false,
  libraries: [],
};

/** The importer's durable state, in a private record of the default keyspace. Its last writer owns the import. */
export class Checkpoint implements Disposable {
  state: CheckpointState;
  readonly isNew: boolean;
  readonly #cluster: TargetCluster;
  readonly #marker: Swapped<CheckpointState>;
  readonly #stopHeartbeat: () => void;
  #saved: Promise<unknown> = Promise.resolve();
  #failure: unknown = null;
  #renewal: Promise<void> | null = null;
  #renewedMs = -Infinity;

  private constructor(cluster: TargetCluster, marker: Swapped<CheckpointState>, state: CheckpointState | null) {
    this.#cluster = cluster;
    this.#marker = marker;
    this.state = state ?? INITIAL;
    this.isNew = state === null;
    this.#stopHeartbeat = cluster.every(
      HEARTBEAT_MS,
      () => void this.#renew().catch((error: unknown) => (this.#failure = error)),
    );
  }

  /**
   * Takes the import over, from a live importer only if `deposes`. Never deposes an importer that is loading a
   * snapshot, because those writes are unconditional.
   */
  static async claim(
    cluster: TargetCluster,
    deposes: boolean,
    marker = checkpointMarker(cluster),
  ): Promise<Checkpoint> {
    for (;;) {
      const state = await marker.read();
      const yields = !deposes || (state?.positions ?? null) === null;
      if (state !== null && yields) await cluster.sleep(LEASE_MS);
      try {
        await marker.commit(state ?? INITIAL);
        return new Checkpoint(cluster, marker, state);
      } catch (error) {
        if (!(error instanceof Fenced) || yields) throw error;
      }
    }
  }

  /** Takes over `ownSyncs` from the last import. */
  async recallSyncs(): Promise<void> {
    if (this.state.ownSyncs !== undefined) return;
    const [text] = (await this.#cluster.home.run([['private.get', SYNCS_RECORD]])).replies;
    if (isKvorumError(text)) throw text;
    if (typeof text === 'string') this.note({ ownSyncs: JSON.parse(text) as Record<string, number> });
  }

  /** Throws if a heartbeat has failed. */
  check(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  /** Changes the state, which the next heartbeat stores. */
  note(change: Partial<CheckpointState>): void {
    this.state = { ...this.state, ...change };
  }

  /** Stores the state, in one log entry with `commands`. No earlier heartbeat stores `change`. */
  async save(change: Partial<CheckpointState> = {}, commands: readonly Command[] = []): Promise<void> {
    this.#saved = this.#saved.then(() => this.#commit(change, commands));
    await this.#saved;
  }

  async #commit(change: Partial<CheckpointState>, commands: readonly Command[]): Promise<void> {
    const startMs = this.#cluster.monotonicMs();
    this.note(change);
    const failure = (await this.#marker.commit(this.state, commands)).find(isKvorumError);
    if (failure !== undefined) throw failure;
    this.#renewedMs = startMs;
  }

  /**
   * Call before an unconditional write. An importer that was deposed while it was suspended must not send that write.
   */
  async checkLease(): Promise<void> {
    if (this.#cluster.monotonicMs() - this.#renewedMs > LEASE_MS / 2) await this.#renew();
  }

  #renew(): Promise<void> {
    return (this.#renewal ??= this.save().finally(() => (this.#renewal = null)));
  }

  async remove(): Promise<void> {
    this.#stopHeartbeat();
    await this.#saved;
    const { ownSyncs } = this.state;
    const kept: Command[] = ownSyncs === undefined ? [] : [['private.set', SYNCS_RECORD, JSON.stringify(ownSyncs)]];
    await this.#marker.commit(null, [...journalRemovals(this.state), ...kept]);
  }

  [Symbol.dispose](): void {
    this.#stopHeartbeat();
  }
}
