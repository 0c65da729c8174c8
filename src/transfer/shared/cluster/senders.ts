import { randomInt } from 'node:crypto';
import { ITEMS_BYTES } from '../../backup/format/frames.js';
import { beginsKey, ItemWriter, type BackupItem } from '../../backup/format/items.js';
import type { RestoredItems } from '../../../client/admin.js';
import { abandoning, LOAD_ID_MAX } from '../../../commands/chunks.js';
import { isWhole, type CollectionChunk } from '../../../kv/collections/chunk.js';
import { FrameSender, type RestoringClient } from './frame-sender.js';

/** Bound on the keys tracked to keep writes to the same key in order. */
const REMEMBERED_KEYS = 100_000;

/**
 * The frames of small collections in one burst. The leader must project the unapplied strings before each burst, which
 * a long burst amortizes.
 */
const HELD_FRAMES = 32;

/** A collection of several chunks that is being sent. Its frames hold nothing else. */
interface Load {
  readonly id: number;
  readonly keyspace: string;
  readonly first: BackupItem & { readonly chunk: CollectionChunk };
  readonly writer: ItemWriter;
}

/**
 * Packs items into frames. The last of several items with the same key wins. A collection that ends before its last
 * chunk is discarded, and leaves its key as it was.
 */
export class ItemSender {
  readonly #frames: FrameSender;
  readonly #open = new Map<string, ItemWriter>();
  readonly #openCollections = new Map<string, ItemWriter>();
  /** Full frames of small collections that await their burst. */
  readonly #held: (readonly [keyspace: string, body: Uint8Array])[] = [];
  /** The keys of frames that may be queued or in flight. A namesake in another keyspace only causes a needless wait. */
  readonly #sent = new Set<string>();
  /** The keys of frames that are still being filled. */
  readonly #waiting = new Set<string>();
  #load: Load | null = null;

  constructor(client: RestoringClient, onProgress: (keys: number) => void) {
    this.#frames = new FrameSender(client, onProgress);
  }

  /**
   * Like `add`, for items whose keys come only once, so that their order is free. Small collections get frames of their
   * own, which go in bursts: the leader then need not run the strings between them.
   */
  async addDistinct(keyspace: string, items: readonly BackupItem[]): Promise<void> {
    const [strings, collections] = [writerOf(this.#open, keyspace), writerOf(this.#openCollections, keyspace)];
    for (const item of items) {
      const { chunk } = item;
      const isSmall = chunk === undefined || (isWhole(chunk) && chunk.elements.length <= ITEMS_BYTES);
      if (!isSmall || this.#load !== null) await this.add(keyspace, item);
      else {
        (chunk === undefined ? strings : collections).add(item);
        if (strings.bytes >= this.#frames.frameBytes) await this.#frames.send(keyspace, strings.take());
        if (collections.bytes >= this.#frames.frameBytes) this.#held.push([keyspace, collections.take()]);
        if (this.#held.length === HELD_FRAMES) await this.#release();
      }
    }
  }

  async #release(): Promise<void> {
    for (const [keyspace, body] of this.#held.splice(0)) await this.#frames.send(keyspace, body);
  }

  async add(keyspace: string, item: BackupItem): Promise<void> {
    const { chunk, key: name } = item;
    if (this.#load !== null && beginsKey(item)) await this.#abandon(this.#load);
    if (chunk !== undefined && !isWhole(chunk)) return await this.#addChunk(keyspace, { ...item, chunk }, name);
    // The largest element fits a request only if little else is in it.
    if (chunk !== undefined && chunk.elements.length > ITEMS_BYTES) await this.#flush();
    if (this.#mayBeInFlight(name)) await this.#drain();
    const writer = writerOf(this.#open, keyspace);
    writer.add(item);
    this.#waiting.add(name);
    if (writer.bytes >= this.#frames.frameBytes) await this.#flush();
  }

  /** Also true when the tracked keys exceed their bound, so that `#drain` forgets them. */
  #mayBeInFlight(name: string): boolean {
    return this.#sent.has(name) || this.#sent.size > REMEMBERED_KEYS;
  }

  async #drain(): Promise<void> {
    await this.#frames.idle();
    this.#sent.clear();
  }

  async #addChunk(keyspace: string, item: Load['first'], name: string): Promise<void> {
    if (this.#waiting.has(name)) await this.#flush();
    if (this.#mayBeInFlight(name)) await this.#drain();
    const load = (this.#load ??= { id: randomInt(1, LOAD_ID_MAX), keyspace, first: item, writer: new ItemWriter() });
    const { elements, isLast } = item.chunk;
    if (load.writer.items > 0 && load.writer.bytes + elements.length > ITEMS_BYTES) await this.#sendLoad(load);
    load.writer.add(item);
    if (!isLast) return;
    await this.#sendLoad(load);
    this.#sent.add(name);
    this.#load = null;
  }

  async #sendLoad({ id, keyspace, writer }: Load): Promise<void> {
    await this.#frames.send(keyspace, writer.take(), id);
  }

  async #abandon({ first, id, keyspace }: Load): Promise<void> {
    this.#load = null;
    await this.#frames.idle();
    const writer = new ItemWriter();
    writer.add({ ...first, chunk: abandoning(first.chunk.type) });
    await this.#frames.write(keyspace, writer.take(), id);
  }

  async #flush(): Promise<void> {
    for (const name of this.#waiting) this.#sent.add(name);
    this.#waiting.clear();
    await this.#release();
    for (const [keyspace, writer] of [...this.#open, ...this.#openCollections]) {
      if (writer.items > 0) await this.#frames.send(keyspace, writer.take());
    }
  }

  async finish(): Promise<RestoredItems> {
    if (this.#load !== null) await this.#abandon(this.#load);
    await this.#flush();
    return await this.#frames.idle();
  }
}

function writerOf(writers: Map<string, ItemWriter>, keyspace: string): ItemWriter {
  const writer = writers.get(keyspace) ?? new ItemWriter();
  writers.set(keyspace, writer);
  return writer;
}
