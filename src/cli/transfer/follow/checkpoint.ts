import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError } from '../../../base/errors/error.js';
import { FOLLOW_PREFIX } from '../../../base/reserved-keys.js';
import type { KvorumClient } from '../../../client/client.js';
import type { Command } from '../../../client/collections.js';
import type { Position } from './context.js';
import { Fenced, Marker } from './marker.js';

const HEARTBEAT_MS = 500;
/** The time without a heartbeat after which an importer that was loading a snapshot counts as dead. */
const LEASE_MS = 3000;

/** A list in the checkpoint's partition (journal.ts). */
export const JOURNAL_KEY = `${FOLLOW_PREFIX}:journal{${FOLLOW_PREFIX}}`;

/** Whether a key is the checkpoint or its journal. They describe all partitions at one instant, which no backup or export does. */
export function isCheckpointKey(key: string): boolean {
  return key === FOLLOW_PREFIX || key === JOURNAL_KEY;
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
  /** The databases that the importer owns, with the unmarked revisions of each partition after its load. */
  readonly databases: Readonly<Record<number, readonly number[]>>;
  /** The part of a stream that the journal holds. */
  readonly batch: Batch | null;
  /** True once the copy has caught up, and lacks only its true expiries. */
  readonly isCaughtUp: boolean;
  /** True once `--finish` has reported that the batch may conflict with other writes. */
  readonly isConflictReported: boolean;
  /** The patterns of `--exclude`. */
  readonly excluded?: readonly string[];
  /** The replicas of each master, and whether they have answered the importer, by host (master-watch.ts). */
  readonly replicas?: Readonly<Record<string, Readonly<Record<string, boolean>>>>;
  /** The function libraries that came from the source. */
  readonly libraries: readonly string[];
  /** No key expires in the cluster before this time (held-expiries.ts). */
  readonly heldUntilMs: number;
  /** How far `heldUntilMs` is set ahead at most. */
  readonly horizonMs: number;
}

const INITIAL: CheckpointState = {
  positions: null,
  layout: '',
  databases: {},
  batch: null,
  isCaughtUp: false,
  isConflictReported: false,
  libraries: [],
  heldUntilMs: 0,
  horizonMs: 0,
};

/** The importer's durable state, in the default keyspace. Its last writer owns the import. */
export class Checkpoint implements Disposable {
  state: CheckpointState;
  readonly isNew: boolean;
  readonly #marker: Marker<CheckpointState>;
  readonly #timer: NodeJS.Timeout;
  #saved: Promise<unknown> = Promise.resolve();
  #failure: unknown = null;
  #renewal: Promise<void> | null = null;
  #renewedMs = -Infinity;

  private constructor(marker: Marker<CheckpointState>, state: CheckpointState | null) {
    this.#marker = marker;
    this.state = state ?? INITIAL;
    this.isNew = state === null;
    this.#timer = setInterval(
      () => void this.#renew().catch((error: unknown) => (this.#failure = error)),
      HEARTBEAT_MS,
    );
  }

  /** Takes the import over: from a live importer only if `deposes`, and never during a load, which no marker fences. */
  static async claim(client: KvorumClient, deposes: boolean): Promise<Checkpoint> {
    const marker = new Marker<CheckpointState>(client, '');
    for (;;) {
      const state = await marker.read();
      const yields = !deposes || (state?.positions ?? null) === null;
      if (state !== null && yields) await sleep(LEASE_MS);
      try {
        await marker.commit(state ?? INITIAL);
        return new Checkpoint(marker, state);
      } catch (error) {
        if (!(error instanceof Fenced) || yields) throw error;
      }
    }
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
    const startMs = performance.now();
    this.note(change);
    const failure = (await this.#marker.commit(this.state, commands)).find(isKvorumError);
    if (failure !== undefined) throw failure;
    this.#renewedMs = startMs;
  }

  /** Precedes an unconditional write, so that an importer that was suspended and deposed does not send it. */
  async checkLease(): Promise<void> {
    if (performance.now() - this.#renewedMs > LEASE_MS / 2) await this.#renew();
  }

  #renew(): Promise<void> {
    return (this.#renewal ??= this.save().finally(() => (this.#renewal = null)));
  }

  async remove(): Promise<void> {
    clearInterval(this.#timer);
    await this.#saved;
    await this.#marker.commit(null, [['DEL', JOURNAL_KEY]]);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
