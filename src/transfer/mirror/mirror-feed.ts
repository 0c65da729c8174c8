import { Buffer } from 'node:buffer';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvorumError } from '../../base/errors/error.js';
import type { WatchEvent, WatchOptions } from '../../client/client.js';
import type { CollectionType, KeyString } from '../../kv/types.js';
import { shownKey } from '../shared/key-limits.js';
import type { MirroredKey } from './mirror-target.js';

/** The time for which changes are gathered into one target transaction. */
const GATHER_MS = 5;
/** The batch size at which the watch pauses. The changes of one revision always stay together. */
const BATCH = { changes: 1000, bytes: 4 * 1024 * 1024 };
/** Without changes the position is refreshed this often: the replicas translate it after a split. */
const IDLE_MS = 5000;

/** The operations that a feed needs from the source keyspace. */
export interface FeedSource {
  watch(options: WatchOptions): AsyncIterable<WatchEvent> & { readonly id: string | null };
}

/** Decides about a key that holds a collection: throws to end the feed, or returns to mirror the key as absent. */
export type OnCollection = (key: KeyString, type: CollectionType) => void;

const refuseCollection: OnCollection = (key, type) => {
  const detail = `The key ${shownKey(key)} holds a ${type}, and a mirror copies only strings. --skip-collections leaves such keys out; kvorum export copies them`;
  throw new KvorumError('usage', detail);
};

/** The changes of a keyspace in batches. A position is the id of an event of its watch. */
export class MirrorFeed {
  readonly #source: FeedSource;
  readonly #signal: AbortSignal;
  readonly #onCollection: OnCollection;
  /** The id of the last event that was queued; null if the watch begins with the present state. */
  #id: string | null;
  /** Whether the whole initial state has been queued. */
  #isSynced: boolean;
  /** Returns the watch's own position; set only while every event up to it is queued. */
  #latestId: (() => string | null) | null = null;
  #queue: MirroredKey[] = [];
  #bytes = 0;
  #failure: { readonly error: unknown } | null = null;
  #onQueued: (() => void) | null = null;
  #blockedWatches: (() => void)[] = [];
  #position: string;

  /** Starts the watch at `position`, or with the current state if it is null. `signal` ends the watch. */
  constructor(source: FeedSource, position: string | null, signal: AbortSignal, onCollection = refuseCollection) {
    this.#source = source;
    this.#onCollection = onCollection;
    this.#signal = signal;
    this.#position = position ?? '';
    this.#id = position;
    this.#isSynced = position !== null;
    signal.throwIfAborted();
    signal.addEventListener('abort', () => this.#fail(signal.reason), { once: true });
    this.#pump().catch((error: unknown) => this.#fail(error));
  }

  /** The position after the last batch taken. */
  get position(): string {
    return this.#position;
  }

  /**
   * Yields the batches of the initial state. Applied in order to an empty target, they give the keyspace at `position`.
   */
  async *state(): AsyncGenerator<readonly MirroredKey[], void, undefined> {
    for (let isSynced = false; !isSynced;) {
      await this.#gather();
      isSynced = this.#isSynced;
      yield this.#take();
    }
  }

  /** The next batch; an empty one if nothing has changed for a while. */
  async next(): Promise<readonly MirroredKey[]> {
    await this.#gather();
    return this.#take();
  }

  async #gather(): Promise<void> {
    if (this.#queue.length === 0 && this.#failure === null) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(() => this.#onIdle(), IDLE_MS);
        this.#onQueued = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    if (!this.#isFull) await sleep(GATHER_MS);
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** Advances an idle position. It runs from a timer, so no event is between the watch and the queue. */
  #onIdle(): void {
    if (this.#isSynced) this.#id = this.#latestId?.() ?? this.#id;
    this.#onQueued?.();
  }

  get #isFull(): boolean {
    return this.#queue.length >= BATCH.changes || this.#bytes >= BATCH.bytes;
  }

  #take(): readonly MirroredKey[] {
    const changes = this.#queue;
    this.#queue = [];
    this.#bytes = 0;
    this.#position = this.#id ?? '';
    for (const resume of this.#blockedWatches.splice(0)) resume();
    return changes;
  }

  async #pump(): Promise<void> {
    const start = this.#id === null ? { state: true } : { after: this.#id };
    const watch = this.#source.watch({ prefix: '', ...start, signal: this.#signal });
    this.#latestId = () => watch.id;
    for await (const event of watch) {
      this.#latestId = null;
      while (this.#isFull) await this.#waitForCapacity();
      this.#add(event);
      this.#id = event.id;
      this.#isSynced ||= event.synced === true;
      this.#latestId = () => watch.id;
      this.#onQueued?.();
    }
    throw new KvorumError('watch_ended');
  }

  async #waitForCapacity(): Promise<void> {
    while (this.#isFull && this.#failure === null)
      await new Promise<void>((resume) => this.#blockedWatches.push(resume));
    if (this.#failure !== null) throw this.#failure.error;
  }

  #push(change: MirroredKey): void {
    this.#queue.push(change);
    this.#bytes += change.key.length + (change.value?.length ?? 0);
  }

  /** Queues all changes of an event, or none if a collection is refused. */
  #add({ changes, revision }: WatchEvent): void {
    const keys = changes.map(({ item, keyBytes }): MirroredKey => {
      const key = Buffer.from(keyBytes).toString('latin1');
      const type = item?.type;
      if (type !== undefined) this.#onCollection(key, type);
      const value = type === undefined ? (item?.valueBytes ?? null) : null;
      return { key, revision: item?.revision ?? revision, value, expiresAtMs: item?.expiresAtMs ?? null };
    });
    for (const key of keys) this.#push(key);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#onQueued?.();
    for (const resume of this.#blockedWatches.splice(0)) resume();
  }
}
