import type { RestoredItems } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import { ITEMS_BYTES } from '../../backup/format/frames.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../retries.js';

/**
 * The window of frames in flight. It grows while requests end within `latencyMs`, to keep the replicas supplied while
 * they wait for their disks, and shrinks otherwise, so that requests do not time out behind a slow link.
 */
const WINDOW = { min: 4, max: 16, latencyMs: 500 } as const;
/**
 * The share of their full sizes that the backlog and a new frame have. It begins small, doubles with each request that ends within
 * `fastMs`, and halves with each that takes `slowMs`: a slow cluster would apply a window of full frames only after their timeout.
 */
const SHARE = { min: 1 / 8, fastMs: 2000, slowMs: 8000 } as const;
/** The most bytes of unwritten frames at which `send` waits. Below it, the source is read while the cluster writes. */
export const BACKLOG_BYTES = 16 * 1024 * 1024;
/** The least that a frame counts in the backlog, which bounds the length of the queue. */
const FRAME_BYTES_MIN = 32 * 1024;
const NOTHING: Promise<RestoredItems> = Promise.resolve({ keys: 0, expired: 0 });

export type RestoringClient = Pick<KvorumClient, 'restoreItems'>;

interface Frame {
  readonly keyspace: string;
  readonly body: Uint8Array;
  /** The id of the load, if the frame holds chunks of a large collection. */
  readonly load: number | undefined;
}

/**
 * Writes frames of items concurrently, retrying each until it succeeds. The frames of one load go one at a time, in
 * order. After a failure no further frame is begun.
 */
export class FrameSender {
  readonly #client: RestoringClient;
  readonly #onProgress: (keys: number) => void;
  readonly #queue: Frame[] = [];
  readonly #inFlight = new Map<Frame, Promise<void>>();
  #window: number = WINDOW.min;
  #share: number = SHARE.min;
  #backlogBytes = 0;
  #failure: unknown = null;
  #keys = 0;
  #expired = 0;
  /** The number of keys that existed; undefined unless the client keeps those. */
  #kept: number | undefined;
  /** The loads that have found their key, and whose further frames are dropped. */
  readonly #ended = new Set<number | undefined>();

  constructor(client: RestoringClient, onProgress: (keys: number) => void) {
    this.#client = client;
    this.#onProgress = onProgress;
  }

  /** The size at which a frame should end. */
  get frameBytes(): number {
    return ITEMS_BYTES * this.#share;
  }

  /**
   * Queues a frame, and resolves when there is room for another. `body` is retained. Rejects if an earlier frame failed.
   */
  async send(keyspace: string, body: Uint8Array, load?: number): Promise<void> {
    this.#queue.push({ keyspace, body, load });
    this.#backlogBytes += Math.max(body.length, FRAME_BYTES_MIN);
    this.#fillWindow();
    while (this.#backlogBytes >= BACKLOG_BYTES * this.#share && this.#failure === null)
      await Promise.race(this.#inFlight.values());
    this.#check();
  }

  /** Writes one frame at once, without counting its keys. */
  write(keyspace: string, body: Uint8Array, load: number | undefined): Promise<RestoredItems> {
    return withRetries(RETRY_TIMEOUT_MS, () => this.#client.restoreItems(keyspace, body, { load }));
  }

  /** Resolves when all that was sent is written. */
  async idle(): Promise<RestoredItems> {
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight.values());
    this.#check();
    return { keys: this.#keys, expired: this.#expired, ...(this.#kept !== undefined && { kept: this.#kept }) };
  }

  #fillWindow(): void {
    while (this.#inFlight.size < this.#window && this.#failure === null) {
      const busyLoads = Array.from(this.#inFlight.keys(), ({ load }) => load);
      const at = this.#queue.findIndex(({ load }) => load === undefined || !busyLoads.includes(load));
      const [frame] = at === -1 ? [] : this.#queue.splice(at, 1);
      if (frame === undefined) return;
      this.#inFlight.set(frame, this.#run(frame));
    }
  }

  async #run(frame: Frame): Promise<void> {
    const { body, keyspace, load } = frame;
    const startMs = performance.now();
    try {
      const { expired, kept, keys } = await (this.#ended.has(load) ? NOTHING : this.write(keyspace, body, load));
      if (kept !== undefined) this.#kept = (this.#kept ?? 0) + kept;
      if (load !== undefined && (kept ?? 0) > 0) this.#ended.add(load);
      this.#keys += keys;
      this.#expired += expired;
      this.#onProgress(this.#keys + (this.#kept ?? 0));
    } catch (error) {
      this.#failure ??= error;
    }
    const tookMs = performance.now() - startMs;
    if (tookMs <= SHARE.fastMs) this.#share = Math.min(1, 2 * this.#share);
    else if (tookMs >= SHARE.slowMs) this.#share = Math.max(SHARE.min, this.#share / 2);
    const step = tookMs <= WINDOW.latencyMs ? 1 : -1;
    this.#window = Math.max(WINDOW.min, Math.min(this.#window + step, WINDOW.max));
    this.#backlogBytes -= Math.max(body.length, FRAME_BYTES_MIN);
    this.#inFlight.delete(frame);
    this.#fillWindow();
  }

  #check(): void {
    if (this.#failure !== null) throw this.#failure;
  }
}
