import { Violation } from '../../world/types.js';
import { describeShown, type HistoryId, type Ledger, type Shown } from './ledger.js';

/** The past of a session when it sent a request. */
export interface Past {
  /** Null: nothing. */
  readonly history: HistoryId | null;
  /** A session that has seen no write has nothing to lose, and any history may serve it. */
  readonly hasSeenWrites: boolean;
  /** The revisions of the keys of the request. */
  readonly floors: ReadonlyMap<string, number>;
}

export interface SessionCheckOptions {
  readonly client: string;
  readonly ledger: Pick<Ledger, 'misses'>;
  /** Whether the system group has committed the drop of that history. */
  isDropped(history: HistoryId): boolean;
}

/** The promises of a session token: read your writes, monotonic reads, and a refusal exactly when its history is gone. */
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

  /** The session has given up its token. */
  forget(): void {
    this.#history = null;
    this.#floors.clear();
  }

  /** False: another call of the session has seen another history meanwhile, and this answer is no part of the session. */
  enter(history: HistoryId): boolean {
    if (this.#floors.size === 0) this.#history = history;
    return this.#history === history;
  }

  /** Throws Violation, as the following do. */
  served(past: Past, history: HistoryId): void {
    if (!past.hasSeenWrites || past.history === history) return;
    const detail = `${this.#options.client} has seen the keyspace created at ${past.history}, and is served by that created at ${history}`;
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

  /** A write is ordered after what its session has seen; otherwise the session could not read it. */
  wrote(past: Past, history: HistoryId, key: string, revision: number): void {
    const floor = past.floors.get(key) ?? 0;
    if (revision <= floor) {
      const detail = `${this.#options.client} has seen ${key} at revision ${floor}, and its write gets ${revision}`;
      throw new Violation('session-writes', detail);
    }
    this.saw(history, key, revision);
  }

  /** The answer was `causal_history_lost`. No disk is destroyed in these worlds, so only a drop makes that true. */
  refused({ history }: Pick<Past, 'history'>, detail: string): void {
    if (history !== null && this.#options.isDropped(history)) return;
    throw new Violation('true-refusal', `${this.#options.client} is told that its history is lost: ${detail}`);
  }

  saw(history: HistoryId, key: string, revision: number): void {
    if (history === this.#history) this.#floors.set(key, Math.max(this.#floors.get(key) ?? 0, revision));
  }
}
