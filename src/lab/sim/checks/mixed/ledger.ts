import { Violation } from '../../world/types.js';

/** One creation of the keyspace: the revision of the system group that created it, or 0 for a keyspace of the topology. */
export type HistoryId = number;

/** A key as a read or a watch has shown it. */
export interface Shown {
  readonly value: string;
  /** In a keyspace without a leader: the Lamport counter. */
  readonly revision: number;
  readonly createRevision: number;
  readonly version: number;
  /** The key has a time to live. */
  readonly expires?: true;
}

export interface AcknowledgedWrite {
  readonly key: string;
  readonly revision: number;
  /** When the client first sent it. */
  readonly calledMs: number;
}

/** Keys of one tag are in one partition after any number of splits, so their revisions have one order. */
export function tagOf(key: string): string {
  return /\{[^}]+\}/.exec(key)?.[0] ?? key;
}

/** The joint knowledge of all clients about one history: acknowledged writes, and the value of each revision. */
export class HistoryLedger {
  readonly writes: AcknowledgedWrite[] = [];
  /** The highest acknowledged revision, by key. */
  readonly newest = new Map<string, number>();
  /** By revision and key. */
  readonly values = new Map<string, string>();
}

/** Checks that no acknowledged write is lost, whichever client wrote it and whichever reads it. */
export class Ledger {
  readonly #isOrdered: boolean;
  readonly #histories = new Map<HistoryId, HistoryLedger>();
  readonly #transient = new Set<string>();

  constructor(isOrdered: boolean) {
    this.#isOrdered = isOrdered;
  }

  of(history: HistoryId): HistoryLedger {
    const known = this.#histories.get(history) ?? new HistoryLedger();
    this.#histories.set(history, known);
    return known;
  }

  /** All keys with an acknowledged write, in any history. */
  get keys(): readonly string[] {
    return [...new Set([...this.#histories.values()].flatMap(({ newest }) => [...newest.keys()]))];
  }

  /** A client deletes the key, or gives it a time to live: from now on a read may find it absent. */
  mayVanish(key: string): void {
    this.#transient.add(key);
  }

  /** Whether `shown` is older than the write of `key` at `revision`. */
  misses(key: string, shown: Shown | null, revision: number): boolean {
    return shown === null ? revision > 0 && !this.#transient.has(key) : shown.revision < revision;
  }

  acknowledged(history: HistoryId, write: AcknowledgedWrite): void {
    const { newest, writes } = this.of(history);
    writes.push(write);
    newest.set(write.key, Math.max(newest.get(write.key) ?? 0, write.revision));
  }

  /** With a leader, a revision of a key has one value. Throws Violation. */
  sighted(history: HistoryId, key: string, { revision, value }: Pick<Shown, 'revision' | 'value'>): void {
    if (!this.#isOrdered) return;
    const { values } = this.of(history);
    const known = values.get(`${revision} ${key}`) ?? value;
    if (known !== value) {
      throw new Violation('one-value', `${key} is ${value} at revision ${revision}, and was ${known} there before`);
    }
    values.set(`${revision} ${key}`, value);
  }

  /** To be called before a read that must show every acknowledged write. The result checks its answer, and throws Violation. */
  beforeStrongRead(keys: readonly string[]): (history: HistoryId, key: string, shown: Shown | null) => void {
    const floors = new Map(
      [...this.#histories].map(([id, { newest }]) => [id, new Map(keys.map((key) => [key, newest.get(key) ?? 0]))]),
    );
    return (history, key, shown) => {
      const floor = floors.get(history)?.get(key) ?? 0;
      if (!this.misses(key, shown, floor)) return;
      const detail = `${key} is ${describeShown(shown)}, although its write of revision ${floor} was acknowledged`;
      throw new Violation('acknowledged-present', detail);
    };
  }
}

export function describeShown(shown: Shown | null): string {
  return shown === null ? 'absent' : `at revision ${shown.revision}`;
}
