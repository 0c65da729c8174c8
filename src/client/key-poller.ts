import type { Bytes } from './bytes.js';
import type { LockContext, LockItem } from './lock-context.js';

/** The pause between two rounds. */
const ROUND_MS = 250;
/** The pause after a refused read or watch, which leaves the client's rate limit to its other calls. */
export const REFUSED_MS = 5000;
/** The keys and values of one round. A read returns the values, which may have 16 KiB each. */
const ROUND_BYTES = 256 * 1024;
/** The size of one request. A replica takes a body of up to 16 KiB even when its buffers are full. */
const BATCH = { keys: 512, bytes: 15 * 1024 };
/** The JSON of one key besides its text. */
const KEY_BYTES = 16;

export interface PolledLease {
  readonly storedKey: Bytes;
  readonly valueBytes: number;
  /** Whether the key's item shows that the lease was deleted. */
  isDeleted(item: LockItem | null): boolean;
}

export interface PollerOptions<Lease> {
  /** The most keys of one round. Further keys take turns, so the load does not grow with their number. */
  readonly roundKeys: number;
  /** The number of leases above which none is read. Without it there is no such limit. */
  readonly leasesMax?: number;
  /** `isAll` is true if the request had several keys, and found none of them. */
  readonly onDeleted: (leases: readonly Lease[], isAll: boolean) => void;
}

/** Reads the keys of held leases in rounds, one request at a time. */
export class KeyPoller<Lease extends PolledLease> {
  readonly #context: LockContext;
  readonly #options: PollerOptions<Lease>;
  /** In the order of their next reads. */
  readonly #leases = new Set<Lease>();
  #isRunning = false;

  constructor(context: LockContext, options: PollerOptions<Lease>) {
    this.#context = context;
    this.#options = options;
  }

  get leases(): ReadonlySet<Lease> {
    return this.#leases;
  }

  add(lease: Lease): void {
    this.#leases.add(lease);
    if (!this.#isRunning) void this.#run();
  }

  remove(lease: Lease): void {
    this.#leases.delete(lease);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let pauseMs = ROUND_MS; this.#leases.size > 0;) {
      await new Promise<void>((resolve) => this.#context.background.after(pauseMs, resolve));
      pauseMs = await this.#round().then(
        () => ROUND_MS,
        () => REFUSED_MS,
      );
    }
    this.#isRunning = false;
  }

  async #round(): Promise<void> {
    if (this.#leases.size > (this.#options.leasesMax ?? Infinity)) return;
    for (const batch of this.#nextBatches()) {
      // A read for leases that have ended would reopen a closed client.
      const leases = batch.filter((lease) => this.#leases.has(lease));
      if (leases.length === 0) continue;
      const keys = leases.map(({ storedKey }) => storedKey);
      const items = await this.#context.store.mget(keys, { consistency: 'strong' });
      const deleted = leases.filter((lease, at) => this.#leases.has(lease) && lease.isDeleted(items[at] ?? null));
      this.#options.onDeleted(deleted, deleted.length > 1 && deleted.length === leases.length);
    }
  }

  /** Takes the leases of a round, and moves them to the end of the order. */
  #nextBatches(): Lease[][] {
    const batches: Lease[][] = [];
    let batch: Lease[] = [];
    let [batchBytes, roundBytes, roundKeys] = [Infinity, 0, 0];
    for (const lease of this.#leases) {
      const bytes = KEY_BYTES + this.#context.store.keyBytes(lease.storedKey);
      if (batch.length === BATCH.keys || batchBytes + bytes > BATCH.bytes) {
        [batch, batchBytes] = [[], 0];
        batches.push(batch);
      }
      batch.push(lease);
      batchBytes += bytes;
      roundBytes += bytes + lease.valueBytes;
      if (++roundKeys === this.#options.roundKeys || roundBytes >= ROUND_BYTES) break;
    }
    for (const lease of batches.flat()) {
      this.#leases.delete(lease);
      this.#leases.add(lease);
    }
    return batches;
  }
}
