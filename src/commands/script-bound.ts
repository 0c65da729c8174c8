import { CommandAborted } from '../kv/containment.js';
import type { KeyString } from '../kv/types.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
import type { ErrorReply } from './replies.js';
import type { Transaction } from './transaction.js';
import type { CallSpec } from './types.js';

/** The longest value of a lease, and the longest life of a new one, which bound the bytes that leases add. */
const LEASE = { valueBytes: 128, lifeMs: 5 * 60_000 } as const;
/** The most bytes in the arguments of a note. */
const NOTE_BYTES = 4096;
const UNIT_MS: ReadonlyMap<string, number> = new Map([
  ['px', 1],
  ['ex', 1000],
]);

/** A keyspace that the leader finds full. */
export interface FullKeyspace {
  /** The error for a script that adds data. */
  readonly refusal: ErrorReply;
  /** False once notes have used up their reserve. */
  admitsNote(): boolean;
}

/**
 * Judges the commands of one script in a full keyspace. As in Redis, the first write decides: it is refused if it may
 * add data. Unlike in Redis, a move between keys, a lease and a note pass, because a queue's workers begin with those.
 */
export class ScriptBound {
  readonly #tx: Transaction;
  readonly #full: FullKeyspace;
  #isAdmitted = false;
  #hasLease = false;
  /** The key of the script's last EXISTS. */
  #checked: KeyString | null = null;

  constructor(tx: Transaction, full: FullKeyspace) {
    this.#tx = tx;
    this.#full = full;
  }

  /** Lets all further commands pass. */
  admit(): void {
    this.#isAdmitted = true;
  }

  /** The error for a command, or null. A refusal after a lease throws, so that the script is undone as a whole. */
  refusalOf(spec: CallSpec, flags: readonly string[], args: readonly Uint8Array[]): ErrorReply | null {
    if (spec.name === 'exists') this.#checked = stringOf(args[0]);
    if (this.#isAdmitted || !spec.writes) return null;
    if (
      spec.removes !== undefined ||
      !flags.includes('denyoom') ||
      (this.#isNote(spec, args) && this.#full.admitsNote())
    )
      this.admit();
    else if (spec.name === 'set' && this.#isLease(args)) this.#hasLease = true;
    else if (this.#hasLease) throw new CommandAborted(this.#full.refusal.error);
    else return this.#full.refusal;
    return null;
  }

  /** True for a short addition to a hash that the script has found, or to its log. A refusal would fail every job that reports progress. */
  #isNote({ name }: CallSpec, args: readonly Uint8Array[]): boolean {
    const hash = this.#checked;
    if (hash === null || args.reduce((sum, { length }) => sum + length, 0) > NOTE_BYTES) return false;
    const key = stringOf(args[0]);
    const isOfHash = name === 'hset' ? key === hash : name === 'rpush' && key.startsWith(hash);
    return isOfHash && this.#tx.get(hash)?.type === 'hash';
  }

  #isLease([key, value, ...options]: readonly Uint8Array[]): boolean {
    const at = options.findIndex((option) => UNIT_MS.has(wordOf(option)));
    if (at === -1 || value === undefined || value.length > LEASE.valueBytes) return false;
    const lifeMs = Number(integerOf(options[at + 1])) * (UNIT_MS.get(wordOf(options[at])) ?? 1);
    return lifeMs <= LEASE.lifeMs || this.#tx.has(stringOf(key));
  }
}
