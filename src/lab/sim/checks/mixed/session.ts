import { Violation } from '../../world/types.js';
import { describeShown, type HistoryId, type Ledger, type Shown } from './ledger.js';
import type { MissingWrite } from './lost-writes.js';

/** A session's state at the time it sent a request. */
export interface Past {
  /** The history that the session has observed; null if none. */
  readonly history: HistoryId | null;
  /** Whether the session has observed a write. If not, any history may serve it. */
  readonly hasSeenWrites: boolean;
  /** The highest revision that the session has observed for each key of the request. */
  readonly floors: ReadonlyMap<string, number>;
}

export interface SessionCheckOptions {
  readonly client: string;
  readonly ledger: Pick<Ledger, 'misses'>;
  /** Whether the system group has committed the drop of `history`. */
  isDropped(history: HistoryId): boolean;
  /** Whether the last copy of a leaderless write has been destroyed. */
  isLost(write: MissingWrite): boolean;
}

/**
 * Checks a session token's guarantees: read-your-writes, monotonic reads, and refusal exactly if its history is gone.
 */
export class SessionCheck {
  readonly #options: SessionCheckOptions;
  #history: HistoryId | null = null;
  readonly #floors = new Map<string, number>();

  constructor(options: SessionCheckOptions) {
    this.#options = options;
  }

  get history(): HistoryId | null {
    return this.#history;
  }

  before(keys: readonly string[]): Past {
    const floors = new Map(keys.map((key) => [key, this.#floors.get(key) ?? 0]));
    return { history: this.#history, hasSeenWrites: this.#floors.size > 0, floors };
  }

  /** Resets the check after the session has discarded its token. */
  forget(): void {
    this.#history = null;
    this.#floors.clear();
  }

  /** Binds the session to `history`. Returns false if a concurrent call has bound it to another one. */
  enter(history: HistoryId): boolean {
    if (this.#floors.size === 0) this.#history = history;
    return this.#history === history;
  }

  /** Throws Violation if a session that has observed writes was served by another history. */
  served(past: Past, history: HistoryId): void {
    if (!past.hasSeenWrites || past.history === history) return;
    const detail = `${this.#options.client} has seen the keyspace created at ${past.history}, and is served by the one created at ${history}`;
    throw new Violation('position-names-history', detail);
  }

  read(past: Past, history: HistoryId, key: string, shown: Shown | null): void {
    const { client, ledger } = this.#options;
    const floor = past.floors.get(key) ?? 0;
    if (ledger.misses(key, shown, floor)) {
      const detail = `${client} has seen ${key} at revision ${floor}, and finds it ${describeShown(shown)}`;
      throw new Violation('session-reads', detail);
    }
    if (shown !== null) this.saw(history, key, shown.revision);
  }

  /** Checks that a write is ordered after everything its session has observed, so that the session can read it. */
  wrote(past: Past, history: HistoryId, key: string, revision: number): void {
    const floor = past.floors.get(key) ?? 0;
    if (revision <= floor) {
      const detail = `${this.#options.client} has seen ${key} at revision ${floor}, and its write gets ${revision}`;
      throw new Violation('session-writes', detail);
    }
    this.saw(history, key, revision);
  }

  /** Checks a `causal_history_lost` response. `missing` are the leaderless writes that the replica lacks; one must be lost. */
  refused({ history }: Pick<Past, 'history'>, detail: string, missing: readonly MissingWrite[] = []): void {
    if (history !== null && this.#options.isDropped(history)) return;
    if (history !== null && missing.some((write) => this.#options.isLost(write))) return;
    throw new Violation('true-refusal', `${this.#options.client} is told that its history is lost: ${detail}`);
  }

  saw(history: HistoryId, key: string, revision: number): void {
    if (history === this.#history) this.#floors.set(key, Math.max(this.#floors.get(key) ?? 0, revision));
  }
}
