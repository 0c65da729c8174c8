import { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { labelName } from '../../../base/session-format.js';
import { tooManyWait } from '../../groups/common/session-waits.js';
import type { Keyspace, KeyspaceLineage, Lineage, Marks, Parents, Position } from '../../router.js';
import { locate, newHistory, type History } from './position.js';

/** Maximum number of requests waiting for a creation or a split, as for a revision; further ones fail with `busy`. */
const WAITING_MAX = 1024;
/** How long the change feeds of split parents stay in memory: long enough for a watch to reconnect. */
const PARENTS_MS = 60_000;

export interface LineageTrackerOptions {
  readonly name: string;
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** The default and maximum wait of a request (session.waitMs). */
  readonly waitMs: number;
  /** Whether the cluster has a system group, and so will get an identity. */
  readonly hasIdentity: boolean;
}

/**
 * The lineage of one creation of a keyspace at this replica, and the requests and watches that depend on its changes.
 */
export class LineageTracker implements KeyspaceLineage {
  readonly #options: LineageTrackerOptions;
  readonly #listeners = new Set<() => void>();
  #current: Lineage;
  #label: string;
  #ended: KvorumError | null = null;
  #waiting = 0;
  #parents: Parents | null = null;
  #keepParents: (() => void) | undefined;

  constructor(lineage: Lineage, options: LineageTrackerOptions) {
    this.#options = options;
    this.#current = lineage;
    this.#label = labelName(options.name, lineage);
  }

  get current(): Lineage {
    return this.#current;
  }

  get history(): History {
    return this.#current.history;
  }

  /** The lineage as a session token names it. */
  get label(): string {
    return this.#label;
  }

  /** The error for requests after the keyspace was dropped; null while it exists. */
  get ended(): KvorumError | null {
    return this.#ended;
  }

  /** The parents of the last split; null if it was too long ago, or there was none since the replica started. */
  get parents(): Parents | null {
    return this.#parents;
  }

  /** Retains the groups that a split is about to replace, for watches that resume: the children's feeds start empty. */
  retire(groups: readonly Keyspace[]): void {
    this.#keepParents?.();
    this.#parents = { lineage: this.#current, groups: [...groups] };
    this.#keepParents = this.#options.scheduler.after(PARENTS_MS, () => (this.#parents = null));
  }

  /**
   * Adopts the lineage after a metadata change. Listeners are called even if it is unchanged: a partition may have
   * moved.
   */
  follow(lineage: Lineage): void {
    this.#current = lineage;
    this.#label = labelName(this.#options.name, lineage);
    this.#notify();
  }

  /** Marks the keyspace as dropped. `successor` is the history of a new keyspace with the same name, if any. */
  end(successor: History | null): void {
    const { name } = this.#options;
    this.#ended =
      successor === null
        ? new KvorumError('unknown_keyspace', `The keyspace ${name} was deleted`)
        : newHistory(name, this.history, successor);
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` after each `follow` and `end`; returns a function that unsubscribes. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Calls `done` with the position's marks in the current layout, once this replica has reached its history and layout.
   * Calls `fail` if the history is lost or the wait times out.
   */
  reach(
    position: Position,
    waitMs: number | undefined,
    done: (marks: Marks) => void,
    fail: (error: KvorumError) => void,
  ): void {
    const where = (): ReturnType<typeof locate> => locate(position, this.#current, this.#options.name);
    const answer = (): void => {
      const located = where();
      if (located.kind === 'here') done(located.marks);
      else fail(located.error);
    };
    if (where().kind !== 'ahead') answer();
    else if (this.#waiting >= WAITING_MAX) fail(tooManyWait());
    else this.#until(() => where().kind !== 'ahead', waitMs, answer);
  }

  /**
   * Calls `then` once the cluster's identity is known, shortly after its first start, or at the latest after `waitMs`.
   */
  whenIdentified(then: () => void): void {
    const isKnown = (): boolean => this.history.cluster !== null;
    if (isKnown() || !this.#options.hasIdentity || this.#waiting >= WAITING_MAX) then();
    else this.#until(isKnown, undefined, then);
  }

  #until(condition: () => boolean, waitMs: number | undefined, then: () => void): void {
    const { scheduler, waitMs: longestMs } = this.#options;
    const finish = (): void => {
      this.#waiting--;
      stopListening();
      cancel();
      then();
    };
    this.#waiting++;
    const stopListening = this.listen(() => {
      if (this.#ended !== null || condition()) finish();
    });
    const cancel = scheduler.after(Math.min(waitMs ?? longestMs, longestMs), finish);
  }
}
