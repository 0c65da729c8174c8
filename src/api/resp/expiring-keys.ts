import { systemClock } from '../../base/clock.js';
import { firstFieldExpiryOf } from '../../kv/collections/field-expiry.js';
import type { KeyString, KvReader } from '../../kv/types.js';
import type { Keyspace, ReadWaiter } from '../../replica/router.js';
import { statusOf } from '../../replica/routing/keyspace-admin.js';

/** Keys counted per slice, in about a millisecond. A keyspace with no more keys is counted on every request. */
const SLICE_KEYS = 5000;
/** The minimum interval between two counts of a larger keyspace. */
const RECOUNT_MS = 10_000;
const PAGE_BYTES = 4 * 1024 * 1024;

export interface Count {
  keys: number;
  /** The sum of the remaining times to live, for their mean. */
  leftMs: number;
  /** The number of hashes with an expiring field. */
  hashes: number;
}

interface Counted {
  /** The last complete count, or null before the first. */
  last: Count | null;
  countedMs: number;
  running: boolean;
}

/**
 * Counts the keys with an expiry and the hashes with expiring fields, for INFO. The state has no such counters, so a
 * large keyspace is scanned in slices and its last complete count is reported.
 */
export class ExpiringKeys {
  readonly #counted = new Map<string, Counted>();

  /** The count for a keyspace, or null until its first scan is complete. */
  of(keyspace: Keyspace): Readonly<Count> | null {
    if (!keyspace.can.expiry) return { keys: 0, leftMs: 0, hashes: 0 };
    let counted = this.#counted.get(keyspace.name);
    if (counted === undefined) {
      counted = { last: null, countedMs: Number.NEGATIVE_INFINITY, running: false };
      this.#counted.set(keyspace.name, counted);
    }
    const isSmall = statusOf(keyspace).keys <= SLICE_KEYS;
    if (!counted.running && (isSmall || performance.now() - counted.countedMs > RECOUNT_MS)) {
      new Counting(keyspace, counted).go();
    }
    return counted.last;
  }
}

class Counting implements ReadWaiter {
  readonly #keyspace: Keyspace;
  readonly #counted: Counted;
  readonly #count: Count = { keys: 0, leftMs: 0, hashes: 0 };
  #next: KeyString | null = '';

  constructor(keyspace: Keyspace, counted: Counted) {
    this.#keyspace = keyspace;
    this.#counted = counted;
  }

  /** Reads the next slice from local data, which the keyspace serves immediately. */
  go(): void {
    this.#counted.running = true;
    this.#keyspace.read(this.#keyspace.can.aliases.get('one') ?? 'one', this, 0);
  }

  onReadable(_token: number, reader: KvReader): void {
    const nowMs = reader.nowMs ?? systemClock.wallMs();
    for (let left = SLICE_KEYS; left > 0 && this.#next !== null;) {
      const page = reader.scan({
        start: this.#next,
        end: null,
        limit: left,
        maxBytes: PAGE_BYTES,
        expiredMax: SLICE_KEYS,
      });
      // Other replicas hold the rest, and would have to send all of it.
      if (page.items.length === 0 && page.next === this.#next) return this.onError();
      for (const [, item] of page.items) {
        const { expiresAtMs } = item;
        if (firstFieldExpiryOf(item) > 0) this.#count.hashes++;
        if (expiresAtMs === undefined) continue;
        this.#count.keys++;
        this.#count.leftMs += Math.max(0, expiresAtMs - nowMs);
      }
      left = page.items.length === 0 ? 0 : left - page.items.length; // An empty page has passed a slice of expired keys.
      this.#next = page.next;
    }
    if (this.#next !== null) {
      setImmediate(() => this.go());
      return;
    }
    this.#counted.last = this.#count;
    this.#counted.countedMs = performance.now();
    this.#counted.running = false;
  }

  /** Abandons the count. The next request starts a new one. */
  onError(): void {
    this.#counted.running = false;
  }
}

export interface Expired {
  readonly keys: number;
  readonly fields: number;
}

export const NONE_EXPIRED: Expired = { keys: 0, fields: 0 };

/**
 * The numbers of local keys and hash fields that have expired since the replica started. Null if a keyspace does not
 * count them, because it is leaderless or remote.
 */
export function countExpired({ databases }: { readonly databases: readonly (Keyspace | undefined)[] }): Expired | null {
  const sum = { ...NONE_EXPIRED };
  for (const keyspace of databases) {
    if (keyspace === undefined || !keyspace.can.expiry) continue;
    for (const group of keyspace.partitions?.groups ?? [keyspace]) {
      const { expiredFields = 0, expiredKeys } = statusOf(group);
      if (expiredKeys === undefined) return null;
      sum.keys += expiredKeys;
      sum.fields += expiredFields;
    }
  }
  return sum;
}

export function countEvicted(keyspaces: readonly Keyspace[]): number {
  const groups = keyspaces.flatMap((keyspace) => keyspace.partitions?.groups ?? keyspace);
  return groups.reduce((sum, { admin }) => sum + (admin?.status().evictedKeys ?? 0), 0);
}
