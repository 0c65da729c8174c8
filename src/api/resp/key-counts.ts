import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import {
  countPage,
  expiryCountCall,
  PAGE_KEYS,
  pageIn,
  type ExpiryCount,
  type ExpiryPage,
} from '../../commands/expiry-count.js';
import type { Reply } from '../../commands/types.js';
import type { KeyString, KvReader } from '../../kv/types.js';
import { asReadError } from '../../replica/damage-errors.js';
import type { Keyspace, ReadWaiter } from '../../replica/router.js';
import { statusOf } from '../../replica/routing/keyspace-admin.js';

/**
 * A database of more than a page is counted again after `afterMs`, or once its size has changed by this share. The wait
 * grows with the pages of the last count, so that counting takes about 1 % of the thread at most.
 */
const RECOUNT = { afterMs: 10_000, msPerPage: 500, changedShare: 0.25 } as const;
/** The longest wait for other replicas. Clients send INFO when they connect, and monitors need it most during a failure. */
const WAIT_MS = 500;
const NONE: Readonly<ExpiryCount> = { keys: 0, expiring: 0, leftMs: 0, hashes: 0 };

interface Timers {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

/**
 * The counts of the section Keyspace of INFO. The state has no counter of expiring keys, so a partition whose expiry
 * index does not serve is scanned in pages between other work, and what is known is scaled to the current number of keys.
 */
export class KeyCounts {
  readonly #timers: Timers;
  readonly #counters = new WeakMap<Keyspace, PartitionCounter>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Updates the counts of one database's partitions. Returns the waits for those that other replicas hold. */
  refresh(groups: readonly Keyspace[]): Promise<void>[] {
    const isSmall = groups.reduce((sum, group) => sum + statusOf(group).keys, 0) <= PAGE_KEYS;
    return groups.flatMap((group) => {
      const counter = this.#counters.get(group) ?? new PartitionCounter(group, this.#timers);
      this.#counters.set(group, counter);
      return counter.refresh(isSmall, isSmall ? PAGE_KEYS : Math.ceil(PAGE_KEYS / groups.length)) ?? [];
    });
  }

  /** The sum over one database's partitions. Keys are spread by their hashes, so an uncounted partition resembles the others. */
  of(groups: readonly Keyspace[]): Readonly<ExpiryCount> {
    let [counted, total] = [NONE, 0];
    for (const group of groups) {
      const [{ keys }, sample] = [statusOf(group), this.#counters.get(group)?.sample ?? NONE];
      total += keys;
      if (sample.keys > 0) counted = sumOf(counted, scaled(sample, keys));
    }
    return scaled(counted, total);
  }
}

function sumOf(a: ExpiryCount, b: ExpiryCount): ExpiryCount {
  return {
    keys: a.keys + b.keys,
    expiring: a.expiring + b.expiring,
    leftMs: a.leftMs + b.leftMs,
    hashes: a.hashes + b.hashes,
  };
}

function scaled({ expiring, hashes, keys: sampled, leftMs }: ExpiryCount, keys: number): ExpiryCount {
  const factor = keys / Math.max(1, sampled);
  return {
    keys,
    expiring: Math.round(factor * expiring),
    leftMs: factor * leftMs,
    hashes: Math.round(factor * hashes),
  };
}

/** Counts one partition, with one read in flight at a time. */
class PartitionCounter implements ReadWaiter {
  /** The last complete count, or the running one if that is outdated. */
  sample = NONE;
  readonly #group: Keyspace;
  readonly #timers: Timers;
  #running = NONE;
  /** The start of the next page; null while only the number of keys is read. */
  #next: KeyString | null = null;
  #pageKeys = PAGE_KEYS;
  #pages = 0;
  #counted = { atMs: Number.NEGATIVE_INFINITY, keys: 0, pages: 0 };
  #isReading = false;
  /** False from a failed or late answer until the next good one. INFO does not wait meanwhile. */
  #isResponsive = true;
  #wait: Promise<void> | null = null;
  #endWait: (() => void) | null = null;

  constructor(group: Keyspace, timers: Timers) {
    this.#group = group;
    this.#timers = timers;
  }

  refresh(isSmall: boolean, pageKeys: number): Promise<void> | null {
    if (this.#isReading) return this.#wait;
    const { clock, scheduler } = this.#timers;
    const { atMs, pages } = this.#counted;
    const isDue =
      (isSmall && pages <= 1) || clock.monotonicMs() - atMs > Math.max(RECOUNT.afterMs, pages * RECOUNT.msPerPage);
    this.#pages = 0;
    this.#pageKeys = pageKeys;
    this.#running = NONE;
    if (this.#group.isRemote === true && this.#isResponsive) {
      this.#wait = new Promise((resolve) => {
        const cancel = scheduler.after(WAIT_MS, () => this.#onAnswered(false));
        this.#endWait = () => {
          cancel();
          resolve();
        };
      });
    }
    this.#read(isDue ? '' : null);
    return this.#wait;
  }

  #read(start: KeyString | null): void {
    const { can, isRemote } = this.#group;
    const call = start !== null && { call: expiryCountCall(start) };
    this.#next = start;
    this.#isReading = true;
    // A monotonic read includes the writes that this replica has forwarded.
    this.#group.read(
      can.aliases.get('one') ?? 'one',
      this,
      0,
      isRemote === true ? { ...call, isMonotonic: true } : undefined,
    );
  }

  onReadable(_token: number, reader: KvReader, reply?: Reply): void {
    const { keys } = statusOf(this.#group);
    const isOutdated = Math.abs(keys - this.#counted.keys) > RECOUNT.changedShare * this.#counted.keys;
    if (this.#next === null && isOutdated) return this.#read('');
    const page = this.#pageOf(reader, reply);
    this.#onAnswered(true);
    // A fetched state has no keys, so its page ends where it starts.
    if (page === null || page.next === this.#next) {
      this.#isReading = false;
      return;
    }
    this.#running = sumOf(this.#running, page);
    this.#pages++;
    if (page.next !== null) {
      if (isOutdated) this.sample = this.#running;
      return this.#timers.scheduler.nextTurn(() => this.#read(page.next));
    }
    // A scan skips the expired keys that `keys` still includes.
    this.sample = { ...this.#running, keys: Math.max(keys, this.#running.keys) };
    this.#counted = { atMs: this.#timers.clock.monotonicMs(), keys, pages: this.#pages };
    this.#isReading = false;
  }

  #pageOf(reader: KvReader, reply: Reply | undefined): ExpiryPage | null {
    if (this.#next === null) return null;
    try {
      return reply === undefined ? countPage(reader, this.#next, this.#pageKeys) : pageIn(reply);
    } catch (error) {
      asReadError(error); // Throws again unless the copy is damaged.
      return null;
    }
  }

  /** Abandons the count. The next request starts a new one. */
  onError(): void {
    this.#isReading = false;
    this.#onAnswered(false);
  }

  #onAnswered(isResponsive: boolean): void {
    this.#isResponsive = isResponsive;
    this.#endWait?.();
    this.#wait = this.#endWait = null;
  }
}
