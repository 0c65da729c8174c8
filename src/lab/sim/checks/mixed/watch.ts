import { Violation } from '../../world/types.js';
import { tagOf, type AcknowledgedWrite, type HistoryId, type Shown } from './ledger.js';

export interface WatchedChange {
  readonly key: string;
  /** Null: it was deleted, or has expired. */
  readonly shown: Shown | null;
  readonly hasExpired?: true;
}

export interface WatchCheckOptions {
  readonly client: string;
  readonly history: HistoryId;
  /** When the client learned that the watch had begun: it must get every write that is sent later. Null: it begins with the state. */
  readonly openedMs: number | null;
  /** Whether the key was among those watched when the watch began. A split must not change that. */
  covers(key: string): boolean;
}

/** One watch, across all its connections: each change comes once, and in order. Every method throws Violation. */
export class WatchCheck {
  readonly #options: WatchCheckOptions;
  /** The revision of the last event, by tag. */
  readonly #positions = new Map<string, number>();
  /** The last version of each key; 0: it was deleted. */
  readonly #versions = new Map<string, number>();
  /** Keys whose last version has a time to live: one that is written again before its removal has no event of its expiry. */
  readonly #expiring = new Set<string>();
  readonly #seen = new Set<string>();
  readonly #state = new Map<string, Shown | null>();
  #sinceMs: number;

  constructor(options: WatchCheckOptions) {
    this.#options = options;
    this.#sinceMs = options.openedMs ?? Infinity;
  }

  get history(): HistoryId {
    return this.#options.history;
  }

  /** A replica has accepted the id of the last event. */
  resumed(history: HistoryId): void {
    if (history === this.history) return;
    const detail = `the watch of ${this.#options.client} began in the keyspace created at ${this.history}, and goes on in that created at ${history}`;
    throw new Violation('position-names-history', detail);
  }

  /** A page of the state that the watch begins with. */
  state(changes: readonly WatchedChange[]): void {
    for (const { key, shown } of changes) {
      if (!this.#options.covers(key)) throw this.#broken('watch-own-keys', `gets ${key}, which it does not watch`);
      this.#state.set(key, shown);
      this.#note(key, shown);
      this.#positions.set(tagOf(key), Math.max(this.#positions.get(tagOf(key)) ?? 0, shown?.revision ?? 0));
    }
  }

  /** The state is whole. `check` is given each watched one of `keys`, as the state has it. */
  synced(nowMs: number, keys: readonly string[], check: (key: string, shown: Shown | null) => void): void {
    this.#sinceMs = nowMs;
    for (const key of keys) if (this.#options.covers(key)) check(key, this.#state.get(key) ?? null);
  }

  event(revision: number, changes: readonly WatchedChange[]): void {
    for (const tag of new Set(changes.map(({ key }) => tagOf(key)))) {
      const last = this.#positions.get(tag) ?? 0;
      if (revision <= last) throw this.#broken('watch-in-order', `gets revision ${revision} of ${tag} after ${last}`);
      this.#positions.set(tag, revision);
    }
    for (const change of changes) this.#change(revision, change);
  }

  #change(revision: number, { hasExpired, key, shown }: WatchedChange): void {
    if (!this.#options.covers(key)) throw this.#broken('watch-own-keys', `gets ${key}, which it does not watch`);
    // A key that the state has not had did not exist, or had expired and was not removed yet.
    const wasAbsent = this.#options.openedMs === null && hasExpired !== true;
    const before = this.#versions.get(key) ?? (wasAbsent ? 0 : undefined);
    const version = shown?.version ?? 0;
    const isReborn = version === 1 && this.#expiring.has(key);
    if (before !== undefined && !isReborn && (shown === null ? before === 0 : version !== before + 1)) {
      const detail = `gets version ${version} of ${key} at revision ${revision}, after version ${before} (0: deleted)`;
      throw this.#broken('watch-complete', detail);
    }
    this.#note(key, shown);
    this.#seen.add(`${revision} ${key}`);
  }

  #note(key: string, shown: Shown | null): void {
    this.#versions.set(key, shown?.version ?? 0);
    if (shown?.expires === true) this.#expiring.add(key);
    else this.#expiring.delete(key);
  }

  /** The acknowledged writes that the watch has not delivered yet. */
  missing(writes: readonly AcknowledgedWrite[]): readonly AcknowledgedWrite[] {
    return writes.filter(
      ({ calledMs, key, revision }) =>
        calledMs > this.#sinceMs && !this.#seen.has(`${revision} ${key}`) && this.#options.covers(key),
    );
  }

  /** A watch that has ended with an error must have skipped nothing before its last events. */
  checkNoGap(writes: readonly AcknowledgedWrite[]): void {
    this.checkComplete(writes.filter(({ key, revision }) => revision <= (this.#positions.get(tagOf(key)) ?? 0)));
  }

  /** A watch that has had the time to catch up must have delivered every write. */
  checkComplete(writes: readonly AcknowledgedWrite[]): void {
    const [first, ...others] = this.missing(writes);
    if (first === undefined) return;
    const detail = `misses the write of ${first.key} at revision ${first.revision}, and ${others.length} more`;
    throw this.#broken('watch-complete', detail);
  }

  #broken(invariant: string, detail: string): Violation {
    return new Violation(invariant, `the watch of ${this.#options.client} ${detail}`);
  }
}
