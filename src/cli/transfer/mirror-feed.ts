import { Buffer } from 'node:buffer';
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { BackupItem } from '../../backup/items.js';
import type { KvorumClient, WatchEvent, WatchOptions } from '../../client/client.js';
import type { CollectionType, KeyString } from '../../kv/types.js';
import { shownKey } from './key-limits.js';
import { chosenKeyspace, copyKeyspace } from './keyspace-copy.js';
import type { MirroredKey } from './mirror-target.js';

/** The time for which changes are gathered into one target transaction. */
const GATHER_MS = 5;
/** The batch size at which the watches pause. The changes of one revision always stay together. */
const BATCH = { changes: 1000, bytes: 4 * 1024 * 1024 };
/** Without changes the position is refreshed this often: the replicas translate it after a split or an upgrade. */
const IDLE_MS = 5000;

/** The operations that a feed needs from the source keyspace. */
export interface FeedSource {
  watch(options: WatchOptions): AsyncIterable<WatchEvent> & { readonly id: string | null };
  partitions(): Promise<number>;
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
    partitions: async () => (await chosenKeyspace(client, keyspace)).partitions,
    async *copy() {
      // For a watch, a key that a MOVE has taken is deleted.
      return yield* copyKeyspace(client, await chosenKeyspace(client, keyspace), { moving: false });
    },
  };
}

/** One watch: of the whole keyspace, or of the keys that were partition `partition` of `partitions`. */
interface Cursor {
  readonly range: { readonly partition: number; readonly partitions: number } | null;
  /** Id of the last event that was queued; null: the watch begins with the present state. */
  id: string | null;
  /** Whether the whole initial state has been queued. */
  isSynced: boolean;
  /** Returns the watch's own position; set only while every event up to it is queued. */
  latestId: (() => string | null) | null;
}

/**
 * The changes of a keyspace in batches, from one watch if a replica holds all partitions, otherwise from one per
 * partition. A position lists the watches' event ids: `<id>`, or space-separated `<partition>/<partitions>=<id>`.
 */
export class MirrorFeed {
  readonly #source: FeedSource;
  readonly #signal: AbortSignal;
  readonly #onCollection: OnCollection;
  readonly #cursors: Cursor[];
  #queue: MirroredKey[] = [];
  #bytes = 0;
  #failure: { readonly error: unknown } | null = null;
  #onQueued: (() => void) | null = null;
  #blockedWatches: (() => void)[] = [];
  #position: string;

  /** Starts the watches at `position`, or with the current state if it is null. `signal` ends them. */
  constructor(source: FeedSource, position: string | null, signal: AbortSignal, onCollection = refuseCollection) {
    this.#source = source;
    this.#onCollection = onCollection;
    this.#signal = signal;
    this.#position = position ?? '';
    this.#cursors = position === null ? [cursorAt(null, null)] : position.split(' ').map(readCursor);
    signal.throwIfAborted();
    signal.addEventListener('abort', () => this.#fail(signal.reason), { once: true });
    for (const cursor of this.#cursors) this.#start(cursor);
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
      isSynced = this.#cursors.every((cursor) => cursor.isSynced);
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

  /** Advances idle cursors. It runs from a timer, so no event is between a watch and the queue. */
  #onIdle(): void {
    for (const cursor of this.#cursors) if (cursor.isSynced) cursor.id = cursor.latestId?.() ?? cursor.id;
    this.#onQueued?.();
  }

  get #isFull(): boolean {
    return this.#queue.length >= BATCH.changes || this.#bytes >= BATCH.bytes;
  }

  #take(): readonly MirroredKey[] {
    const changes = this.#queue;
    this.#queue = [];
    this.#bytes = 0;
    this.#position = this.#cursors.map(cursorText).join(' ');
    for (const resume of this.#blockedWatches.splice(0)) resume();
    return changes;
  }

  #start(cursor: Cursor): void {
    this.#pump(cursor)
      .catch((error: unknown) => {
        const code = isKvorumError(error) ? error.code : null;
        if (code === 'crosses_partitions') return this.#divide(cursor);
        if (code === 'unsupported_operation' && cursor.range === null && cursor.id === null) return this.#copy(cursor);
        throw error;
      })
      .catch((error: unknown) => this.#fail(error));
  }

  async #pump(cursor: Cursor): Promise<void> {
    const start = cursor.id === null ? { state: true } : { after: cursor.id };
    const watch = this.#source.watch({ prefix: '', ...cursor.range, ...start, signal: this.#signal });
    cursor.latestId = () => watch.id;
    for await (const event of watch) {
      cursor.latestId = null;
      while (this.#isFull) await this.#waitForCapacity();
      this.#add(event);
      cursor.id = event.id;
      cursor.isSynced ||= event.synced === true;
      cursor.latestId = () => watch.id;
      this.#onQueued?.();
    }
    throw new KvorumError('watch_ended');
  }

  async #copy(cursor: Cursor): Promise<void> {
    cursor.latestId = null;
    const pages = this.#source.copy();
    try {
      let page = await pages.next();
      for (; page.done !== true; page = await pages.next()) {
        await this.#waitForCapacity();
        for (const { chunk, key, revision, values } of page.value) {
          if (chunk?.index === 0) this.#onCollection(key, chunk.type);
          for (const { end, expiresAtMs, source, start } of values)
            this.#push({ key, revision, value: source.subarray(start, end), expiresAtMs });
        }
        this.#onQueued?.();
      }
      cursor.id = page.value.join(',');
    } finally {
      await pages.return([]);
    }
    cursor.isSynced = true;
    this.#onQueued?.();
    this.#start(cursor);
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

  /** Replaces a cursor whose keys no single replica holds by one watch per current partition. */
  async #divide(cursor: Cursor): Promise<void> {
    const { partition, partitions: before } = cursor.range ?? { partition: 0, partitions: 1 };
    const partitions = await this.#source.partitions();
    const count = partitions / before;
    const isMidway = cursor.id !== null && !cursor.isSynced;
    if (isMidway || count < 2 || !Number.isInteger(count)) {
      throw new KvorumError('watch_ended', 'Partitions of the keyspace are moving');
    }
    const parts = Array.from({ length: count }, (_, at) =>
      cursorAt({ partition: partition * count + at, partitions }, cursor.id),
    );
    this.#cursors.splice(this.#cursors.indexOf(cursor), 1, ...parts);
    for (const part of parts) this.#start(part);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#onQueued?.();
    for (const resume of this.#blockedWatches.splice(0)) resume();
  }
}

function cursorAt(range: Cursor['range'], id: string | null): Cursor {
  return { range, id, isSynced: id !== null, latestId: null };
}

function readCursor(text: string): Cursor {
  const [, partition, partitions, id] = /^(\d+)\/(\d+)=(.+)$/.exec(text) ?? [];
  if (id === undefined) return cursorAt(null, text);
  return cursorAt({ partition: Number(partition), partitions: Number(partitions) }, id);
}

function cursorText({ id, range }: Cursor): string {
  return range === null ? `${id}` : `${range.partition}/${range.partitions}=${id}`;
}
