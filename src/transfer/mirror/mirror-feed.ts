import { Buffer } from 'node:buffer';
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { BackupItem } from '../backup/format/items.js';
import type { KvorumClient, WatchEvent, WatchOptions } from '../../client/client.js';
import type { CollectionType, KeyString } from '../../kv/types.js';
import { shownKey } from '../shared/key-limits.js';
import { chosenKeyspace, copyKeyspace } from '../shared/cluster/keyspace-copy.js';
import type { MirroredKey } from './mirror-target.js';

/** The time for which changes are gathered into one target transaction. */
const GATHER_MS = 5;
/** The batch size at which the watch pauses. The changes of one revision always stay together. */
const BATCH = { changes: 1000, bytes: 4 * 1024 * 1024 };
/** Without changes the position is refreshed this often: the replicas translate it after a split or an upgrade. */
const IDLE_MS = 5000;

/** The key of a lock or an election from feature level 7 on. A watch of 0.8 states its first expiry, and no renewal. */
const QUEUED_KEY = /(lock|election):\{[^{}]+\}:~\d{16}$/;

/** The operations that a feed needs from the source keyspace. */
export interface FeedSource {
  watch(options: WatchOptions): AsyncIterable<WatchEvent> & { readonly id: string | null };
  /** Pages of all keys, and the revision of each partition: for replicas of version 0.2.0, whose watches cannot begin with the state. */
  copy(): AsyncGenerator<readonly BackupItem[], readonly number[], undefined>;
}

/** Decides about a key that holds a collection: throws to end the feed, or returns to mirror the key as absent. */
export type OnCollection = (key: KeyString, type: CollectionType) => void;

const refuseCollection: OnCollection = (key, type) => {
  const detail = `The key ${shownKey(key)} holds a ${type}, and a mirror copies only strings. --skip-collections leaves such keys out; kvorum export copies them`;
  throw new KvorumError('usage', detail);
};

/** Adapts a client that is bound to `keyspace`. */
export function feedSource(client: KvorumClient, keyspace: string): FeedSource {
  return {
    watch: (options) => client.watch(options),
    async *copy() {
      // For a watch, a key that a MOVE has taken is deleted.
      return yield* copyKeyspace(client, await chosenKeyspace(client, keyspace), { moving: false });
    },
  };
}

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
    this.#start();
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

  #start(): void {
    this.#pump()
      .catch((error: unknown) => {
        if (isKvorumError(error) && error.code === 'unsupported_operation' && this.#id === null) return this.#copy();
        throw error;
      })
      .catch((error: unknown) => this.#fail(error));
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

  async #copy(): Promise<void> {
    this.#latestId = null;
    const pages = this.#source.copy();
    try {
      let page = await pages.next();
      for (; page.done !== true; page = await pages.next()) {
        await this.#waitForCapacity();
        for (const { chunk, key, revision, values } of page.value) {
          if (chunk?.index === 0) this.#onCollection(key, chunk.type);
          // No event reports the renewal of a lease, but one reports its end.
          for (const { end, expiresAtMs, isLock, source, start } of values)
            this.#push({ key, revision, value: source.subarray(start, end), expiresAtMs: isLock ? null : expiresAtMs });
        }
        this.#onQueued?.();
      }
      this.#id = page.value.join(',');
    } finally {
      await pages.return([]);
    }
    this.#isSynced = true;
    this.#onQueued?.();
    this.#start();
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
      const expiresAtMs = QUEUED_KEY.test(key) ? null : (item?.expiresAtMs ?? null);
      return { key, revision: item?.revision ?? revision, value, expiresAtMs };
    });
    for (const key of keys) this.#push(key);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#onQueued?.();
    for (const resume of this.#blockedWatches.splice(0)) resume();
  }
}
