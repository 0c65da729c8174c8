import { setTimeout as sleep } from 'node:timers/promises';
import type { KvorumClient } from '../../../client/client.js';
import type { Position } from './context.js';
import { Fenced, Marker } from './marker.js';

const HEARTBEAT_MS = 500;
/** The time without a heartbeat after which an importer that was loading a snapshot counts as dead. */
const LEASE_MS = 3000;

export interface CheckpointState {
  /** For each master, a position that all partitions have reached; null while the cluster is no copy of the source. */
  readonly positions: readonly Position[] | null;
  /** The slots of a Redis Cluster's masters. */
  readonly layout: string;
  /** The databases that the importer owns, with their numbers of partitions. */
  readonly partitions: Readonly<Record<number, number>>;
  /** The function libraries that came from the source. */
  readonly libraries: readonly string[];
  /** No key expires in the cluster before this time (held-expiries.ts). */
  readonly heldUntilMs: number;
  /** How far `heldUntilMs` is set ahead. */
  readonly horizonMs: number;
}

const INITIAL: CheckpointState = {
  positions: null,
  layout: '',
  partitions: {},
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

  private constructor(marker: Marker<CheckpointState>, state: CheckpointState | null) {
    this.#marker = marker;
    this.state = state ?? INITIAL;
    this.isNew = state === null;
    this.#timer = setInterval(() => void this.save().catch((error: unknown) => (this.#failure = error)), HEARTBEAT_MS);
  }

  /** Takes the import over. No marker fences the writes of a snapshot, so a live importer that loads one prevails. */
  static async claim(client: KvorumClient): Promise<Checkpoint> {
    const marker = new Marker<CheckpointState>(client, '');
    for (;;) {
      const state = await marker.read();
      if (state?.positions === null) await sleep(LEASE_MS);
      try {
        await marker.commit(state ?? INITIAL);
        return new Checkpoint(marker, state);
      } catch (error) {
        if (!(error instanceof Fenced) || (state?.positions ?? null) === null) throw error;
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

  async save(change: Partial<CheckpointState> = {}): Promise<void> {
    this.note(change);
    this.#saved = this.#saved.then(() => this.#marker.commit(this.state));
    await this.#saved;
  }

  async remove(): Promise<void> {
    clearInterval(this.#timer);
    await this.#saved;
    await this.#marker.commit(null);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
