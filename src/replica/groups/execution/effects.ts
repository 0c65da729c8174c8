import { LEADER_EVENTS_MAX, type StagedTransaction } from '../../../commands/transaction.js';
import type { ByteWriter } from '../../../kv/byte-writer.js';
import { ChangeSetWriter } from '../../../kv/change-set-writer.js';
import { writeCommand } from '../../../kv/command-encoder.js';
import type { CallRequest, Calls, Command, Item } from '../../../kv/types.js';

/** A change set is logged if it has at most this many times the bytes of the write commands that it replaces. */
const GROWTH_MAX = 2;
/** A command beyond these bounds is logged as write commands, whose encoding and applying report their progress. */
const JOINS = { changesMax: 1024, bytesMax: 64 * 1024 } as const;
/** The keys from which a joined DEL takes no more. */
const JOINED_KEYS = 256;
/** The least framing of a command, of its limits, of a call and of an argument in the log. */
const FRAMING = { command: 8, limits: 8, call: 4, argument: 2 } as const;

type Staged = Pick<
  StagedTransaction,
  | 'changes'
  | 'clears'
  | 'done'
  | 'elementChanges'
  | 'elementLoads'
  | 'events'
  | 'expiredFields'
  | 'hasChanges'
  | 'privateChanges'
>;
type Limits = Pick<Calls, 'keyBytes' | 'level' | 'valueBytes'>;

/** A command that changes nothing, in place of calls that were refused or have written nothing. */
export function emptyCommand({ level = 0 }: Pick<Calls, 'level'>): Pick<Command, 'level' | 'operations'> {
  return { operations: [], level };
}

/**
 * The command that carries write commands. One without any changes nothing: its commit proves that what the calls have
 * read is committed, and that the leader still led.
 */
export function effectsCommand(list: readonly CallRequest[], { keyBytes, level = 0, valueBytes }: Limits): Command {
  if (list.length === 0) return emptyCommand({ level });
  const logged = list.length > JOINS.changesMax ? withJoinedDeletes(list) : list;
  return { operations: [], calls: { list: logged, keyBytes, valueBytes, level, isEffects: true } };
}

/** Joins the consecutive DELs of a loop, so that the replicas decode and dispatch one call for many keys. */
function withJoinedDeletes(list: readonly CallRequest[]): CallRequest[] {
  const joined: CallRequest[] = [];
  let keys: Uint8Array[] | null = null;
  for (const call of list) {
    if ((call.name !== 'del' && call.name !== 'unlink') || call.args.length > JOINED_KEYS) {
      keys = null;
      joined.push(call);
    } else if (keys !== null && keys.length < JOINED_KEYS) keys.push(...call.args);
    else joined.push({ name: 'del', args: (keys = [...call.args]) });
  }
  return joined;
}

function bytesOf(list: readonly CallRequest[]): number {
  let bytes = FRAMING.command + (list.length === 0 ? 0 : FRAMING.limits);
  for (const { args, name } of list) {
    bytes += FRAMING.call + name.length;
    for (const { length } of args) bytes += FRAMING.argument + length;
  }
  return bytes;
}

/** Shared, since a thread encodes one slice at a time and its buffer is costly to allocate. */
const changeSet = new ChangeSetWriter();

/** Encodes the effects of consecutive commands: as one change set, or as their write commands if those are much shorter. */
export class Effects {
  readonly #writer: ByteWriter;
  readonly #allowsChangeSets: boolean;
  /** The commands that are in `changeSet`, and not yet in the writer. */
  #pending: Command[] = [];
  #pendingBytes = 0;
  #level = 0;
  #stringBytes = 0;
  /** False once `changeSet` lacks one of the pending commands. */
  #isComplete = true;

  constructor(writer: ByteWriter, allowsChangeSets: boolean) {
    this.#writer = writer;
    this.#allowsChangeSets = allowsChangeSets;
  }

  /** The bytes that the entry has so far, with the pending commands counted as write commands. */
  get bytes(): number {
    return this.#writer.at + this.#pendingBytes;
  }

  /** Adds a command's effects. Returns false if it cannot join a change set: the caller then flushes, and writes it. */
  defer(tx: Staged, limits: Limits): boolean {
    const { level = 0 } = limits;
    if (!this.#allowsChangeSets || tx.clears) return false;
    // A change set releases collections by their keys, and knows no import mode.
    if (tx.privateChanges.length > 0) return false;
    // Members count expired fields as they remove them, and records do not tell those from deleted ones.
    if (tx.expiredFields > 0) return false;
    // A load has far more bytes than the call that has made it.
    if (tx.elementLoads.length > 0) return false;
    const { changes, done, events } = tx;
    if (events === null || events.length >= LEADER_EVENTS_MAX) return false;
    if (Math.max(done.length, changes.size + tx.elementChanges.size) > JOINS.changesMax) return false;
    const bytes = bytesOf(done);
    this.#stringBytes = 0;
    changes.forEach(this.#countString);
    // A SETBIT or an APPEND stages the whole value.
    if (bytes > JOINS.bytesMax || this.#stringBytes > GROWTH_MAX * bytes) return false;
    if (this.#pending.length === 0) changeSet.clear();
    this.#pending.push(effectsCommand(done, limits));
    this.#pendingBytes += bytes;
    this.#level = Math.max(this.#level, level);
    if (!tx.hasChanges) changeSet.addEmpty();
    else this.#isComplete &&= changeSet.add(tx);
    return true;
  }

  readonly #countString = (item: Item | null): void => {
    if (item !== null && item.type === undefined) this.#stringBytes += item.end - item.start;
  };

  /** Writes the pending commands. `usesTime` is true if the state has a time once they are applied. */
  flush(usesTime: boolean): void {
    const pending = this.#pending;
    if (pending.length === 0) return;
    const bytes = this.#isComplete ? changeSet.measure() : Number.POSITIVE_INFINITY;
    if (bytes <= GROWTH_MAX * this.#pendingBytes) changeSet.writeTo(this.#writer, bytes, this.#level, usesTime);
    else for (const command of pending) writeCommand(this.#writer, command, true);
    changeSet.clear();
    this.#pending = [];
    this.#pendingBytes = this.#level = 0;
    this.#isComplete = true;
  }
}
