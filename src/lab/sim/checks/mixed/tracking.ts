import { Violation } from '../../world/types.js';

/** The bounds of docs/client-caching.md, at a replica with and without a copy. */
export const STALE_MS = { local: 4000, remote: 7000 } as const;

interface Entry {
  readonly value: string;
  readonly boundMs: number;
  /** The time since which an invalidation is due; Infinity while the value may be current. */
  staleMs: number;
  invariant: 'cached-current' | 'cached-in-time';
}

/** The cache of one tracking connection, with the evidence that its values are stale. */
export class TrackingCheck {
  readonly #entries = new Map<string, Entry>();

  get keys(): readonly string[] {
    return [...this.#entries.keys()];
  }

  isStale(key: string): boolean {
    return (this.#entries.get(key)?.staleMs ?? Infinity) < Infinity;
  }

  store(key: string, value: string, boundMs: number): void {
    this.#entries.set(key, { value, boundMs, staleMs: Infinity, invariant: 'cached-current' });
  }

  /** Drops the keys, or all for null. Returns the number of dropped values. */
  invalidate(keys: readonly string[] | null): number {
    return (keys ?? this.keys).filter((key) => this.#entries.delete(key)).length;
  }

  /** Returns the callback for the write's acknowledgement. Only a value that was cached before the write is sure to precede it. */
  beforeWrite(key: string): (nowMs: number) => void {
    const entry = this.#entries.get(key);
    return (nowMs) => {
      if (entry === undefined) return;
      entry.staleMs = Math.min(entry.staleMs, nowMs);
      entry.invariant = 'cached-in-time';
    };
  }

  /** Judges the cache at the reply that follows the acknowledgement of the connection's own write. */
  afterOwnWrite(key: string): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined)
      throw new Violation('cached-own-write', `${key} is cached as ${entry.value} after the client's own write`);
  }

  /** Compares a cached value with an uncached read of the healed cluster, which may lag for a moment itself. */
  compare(key: string, value: string, nowMs: number): void {
    const entry = this.#entries.get(key);
    if (entry?.invariant === 'cached-current')
      entry.staleMs = entry.value === value ? Infinity : Math.min(entry.staleMs, nowMs);
  }

  /**
   * Judges the cache at the reply to a request of `sentMs`, which all earlier pushes precede. A frozen replica can send
   * nothing, so a bound starts at `resumedMs` at the earliest.
   */
  answered(sentMs: number, resumedMs: number): void {
    for (const [key, { boundMs, invariant, staleMs, value }] of this.#entries) {
      if (sentMs > Math.max(staleMs, resumedMs) + boundMs)
        throw new Violation(invariant, `${key} is cached as ${value}, stale since ${Math.round(staleMs)} ms`);
    }
  }
}
