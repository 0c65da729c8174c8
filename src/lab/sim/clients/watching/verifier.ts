import { Buffer } from 'node:buffer';
import type { Change } from '../../../../state-machine/index.js';
import { MARK_END, type Transaction } from '../../../check/transactions/types.js';
import { Violation } from '../../world/types.js';

/** A watch event: all changes of one revision to the watched keys. */
export interface Event {
  readonly revision: number;
  readonly lists: ReadonlyMap<string, string>;
}

/** Builds an event from the changes to `keys`, which hold the transactions' lists. */
export function eventOf(changes: readonly Change[], keys: readonly string[]): Event {
  const lists = changes.flatMap(({ item, key }) => {
    if (!keys.includes(key)) return [];
    const value = item === null ? '' : Buffer.from(item.source.subarray(item.start, item.end)).toString('latin1');
    return [[key, value] as const];
  });
  return { revision: changes[0]?.revision ?? 0, lists: new Map(lists) };
}

/**
 * Checks the event stream of one watch across reconnects. Each transaction appends one mark, so a list that grows by
 * exactly one mark per event proves that none was skipped, repeated or reordered.
 */
export class WatchVerifier {
  readonly #name: string;
  readonly #keys: readonly string[];
  readonly #lists = new Map<string, string>();
  /** Each key's list before its first event. */
  readonly #before = new Map<string, string>();
  #revision: number;
  /** The tick at which the watch was confirmed; null until then. */
  begunAt: number | null = null;
  /** The event that must arrive first, because the watch asked for its revision. */
  #first: Event | null;

  constructor(name: string, keys: readonly string[], first: Event | null) {
    this.#name = name;
    this.#keys = keys;
    this.#first = first;
    this.#revision = first === null ? 0 : first.revision - 1;
  }

  /** Checks the next event. Throws Violation. */
  take(event: Event): void {
    const { lists, revision } = event;
    if (revision <= this.#revision) throw this.#wrong(`revision ${revision} comes after ${this.#revision}`);
    if (this.#first !== null && revision !== this.#first.revision) {
      throw this.#wrong(`the stream begins with revision ${revision} instead of ${this.#first.revision}`);
    }
    this.#first = null;
    this.#revision = revision;
    const marks = new Set<string>();
    for (const [key, list] of lists) {
      const from = list.lastIndexOf(MARK_END, list.length - 2) + 1;
      const before = list.slice(0, from);
      const known = this.#lists.get(key);
      if (known === undefined) this.#before.set(key, before);
      else if (known !== before) throw this.#wrong(`${key} was ${known}, and is ${list} in the next event`);
      this.#lists.set(key, list);
      marks.add(list.slice(from));
    }
    if (marks.size > 1) throw this.#wrong(`revision ${revision} mixes several transactions: ${[...marks].join(' ')}`);
  }

  /** Checks that the events add up to `finals`, the lists at the end of the run. Throws Violation. */
  check(finals: ReadonlyMap<string, string | number>, transactions: readonly Transaction[]): void {
    const { begunAt } = this;
    if (begunAt === null) return;
    const later = new Set(
      transactions.filter(({ call, mark }) => mark !== '' && call > begunAt).map(({ mark }) => mark),
    );
    const unanswered = new Set(transactions.filter((each) => each.return === null).map(({ mark }) => mark));
    for (const key of this.#keys) {
      const final = finals.get(key);
      const list = this.#lists.get(key);
      if (list !== undefined && final !== undefined && !extendsBy(list, String(final), unanswered)) {
        throw this.#wrong(`${key} ends as ${final}, and the last event says ${list}`);
      }
      // A key without events has not changed since the watch began.
      const before = this.#before.get(key) ?? String(final ?? '');
      const missed = before.split(MARK_END).find((mark) => later.has(mark + MARK_END));
      if (missed !== undefined)
        throw this.#wrong(`no event says that ${key} was changed by ${missed}, after the watch had begun`);
    }
  }

  #wrong(detail: string): Violation {
    return new Violation('watch-complete', `${this.#name}: ${detail}`);
  }
}

/** True if `list` is `final` followed only by `marks`: a transaction without an answer may commit after the final read. */
function extendsBy(list: string, final: string, marks: ReadonlySet<string>): boolean {
  const added = list.slice(final.length).split(MARK_END).slice(0, -1);
  return list.startsWith(final) && added.every((mark) => marks.has(mark + MARK_END));
}
