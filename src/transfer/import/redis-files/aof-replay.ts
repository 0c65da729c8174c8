/**
 * Replays append-only files into scratch databases, whose final state is then imported. The cluster thus never sees a
 * command of the files: FLUSHALL cannot touch its other data, and no retry repeats an INCR.
 */
import { LIMITS } from '../../../base/limits.js';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { check } from '../../../commands/algorithms/rdb.js';
import { decodeLibraries } from '../../../commands/function-dump.js';
import { isError } from '../../../commands/replies.js';
import { CALLS, hasArity, keysOf } from '../../../commands/table.js';
import { databaseOf, keysOfUnknown, WITHOUT_EFFECT, replayedArguments } from '../applier/propagated.js';
import { UNMETERED } from '../../../kv/collections/meter.js';
import { DEFAULT_CALLER } from '../../../kv/script-caller.js';
import type { KeyString } from '../../../kv/types.js';
import { scriptCache } from '../../../lua/index.js';
import type { Findings } from '../../shared/findings.js';
import { libraryOf, type Library } from '../import-source.js';
import type { ScratchDisk } from '../../shared/files/scratch-disk.js';
import { readCommand, type LoggedCommand } from './aof-file.js';
import { Truncated, type FileReader } from './file-reader.js';
import { isRdb, PERMANENT_MEMBERS, readRdb, type Loss, type StoredKey } from './rdb-file.js';
import { BEFORE_ALL_EXPIRIES_MS, ScratchDatabase } from './scratch-database.js';

type Words = readonly Uint8Array[];

/** The commands or keys between two progress reports and turns of the event loop. */
const STEPS_PER_TURN = 1000;
const RELATIVE_EXPIRY: ReadonlySet<string> = new Set(['expire', 'pexpire', 'setex', 'psetex', 'hexpire', 'hpexpire']);
/** The position of the first option of commands that take EX and PX. */
const OPTIONS_AT: ReadonlyMap<string, number> = new Map([
  ['set', 2],
  ['getex', 1],
]);

/** True if a command has a time to live. Redis logs such commands with a Unix time, except in old versions. */
function hasTimeToLive(name: string, args: Words): boolean {
  if (name === 'restore') return stringOf(args[1]) !== '0' && !args.slice(3).some((word) => wordOf(word) === 'absttl');
  const from = OPTIONS_AT.get(name);
  return from === undefined ? RELATIVE_EXPIRY.has(name) : args.slice(from).some((word) => /^[ep]x$/.test(wordOf(word)));
}

export class AofReplay {
  /** True if an expiry may depend on the time of the replay. */
  hasRelativeTimes = false;
  readonly #libraries = new Map<string, Library>();
  readonly #databases = new Map<number, ScratchDatabase>();
  readonly #disk: ScratchDisk;
  readonly #findings: Findings;
  readonly #nowMs: number;
  /** The first failure of each command or script. It stands for the later ones, which bounds the report. */
  readonly #reasons = new Map<string, string>();
  #selected = 0;
  #steps = 0;

  /** `nowMs` is the time from which times to live count, as they do from the time at which Redis loads the file. */
  constructor(disk: ScratchDisk, findings: Findings, nowMs: number) {
    this.#disk = disk;
    this.#findings = findings;
    this.#nowMs = Math.floor(nowMs);
  }

  get libraries(): readonly Library[] {
    return [...this.#libraries.values()];
  }

  /** The number of keys of each database that has any, in ascending order. */
  get sizes(): ReadonlyMap<number, number> {
    const sizes = [...this.#databases].map(([number, { size }]) => [number, size] as const);
    return new Map(sizes.filter(([, size]) => size > 0).sort(([one], [other]) => one - other));
  }

  *keys(): Generator<StoredKey, void, undefined> {
    for (const number of this.sizes.keys()) yield* this.#database(number).keys(number);
  }

  /** Replays one file. As in Redis, only the last one may end in the middle of a command or transaction. */
  async replay(reader: FileReader, isLast: boolean, onTurn: () => Promise<void>): Promise<void> {
    if (isRdb(reader.ahead(9))) await this.#loadPreamble(reader, onTurn);
    this.#selected = 0;
    let transaction: LoggedCommand[] | null = null;
    let wholeUpTo = reader.offset;
    try {
      while (reader.offset < reader.size) {
        const command = readCommand(reader);
        const name = command === null ? null : wordOf(command.words[0]);
        if (name === 'multi') transaction ??= [];
        else if (name === 'exec' || name === 'discard') {
          for (const queued of name === 'exec' ? (transaction ?? []) : []) await this.#run(queued, onTurn);
          transaction = null;
        } else if (command !== null && transaction !== null) transaction.push(command);
        else if (command !== null) await this.#run(command, onTurn);
        if (transaction === null) wholeUpTo = reader.offset;
      }
      if (transaction !== null) throw new Truncated();
    } catch (error) {
      if (!(error instanceof Truncated && isLast)) {
        throw reader.failureOf(error, ` (in the command or transaction that begins at offset ${wholeUpTo})`);
      }
      const tail = `the last ${reader.size - wholeUpTo} bytes are ignored, as Redis does`;
      this.#findings.warn(
        `${reader.name} ends in an unfinished command or transaction at offset ${wholeUpTo}: ${tail}`,
      );
    }
  }

  async #loadPreamble(reader: FileReader, onTurn: () => Promise<void>): Promise<void> {
    for (const record of readRdb(reader)) {
      if (record.kind === 'key') {
        if (this.#isStorable(record.key)) await this.#database(record.database).put(record);
      } else if ('text' in record) this.#findings.add(record);
      else if (record.kind === 'memberExpiry') {
        if (record.isFirstLost) this.#findings.leaveOut(record.key, PERMANENT_MEMBERS);
      } else if (record.kind === 'script') scriptCache.add(record.code);
      else this.#addLibrary(record.code);
      await this.#step(onTurn);
    }
  }

  /** Keeps the memtables of all databases within one bound. */
  async #step(onTurn: () => Promise<void>): Promise<void> {
    if (++this.#steps % STEPS_PER_TURN === 0) await onTurn();
    let fill = 0;
    for (const database of this.#databases.values()) fill += database.fill;
    if (fill >= 1) for (const database of this.#databases.values()) await database.flush();
  }

  #database(number = this.#selected): ScratchDatabase {
    const database = this.#databases.get(number) ?? new ScratchDatabase(this.#disk.newStore());
    this.#databases.set(number, database);
    return database;
  }

  /** Lists a key whose name no keyspace takes. */
  #isStorable(key: KeyString): boolean {
    if (key !== '' && key.length <= LIMITS.keyBytesCeiling) return true;
    const name = key === '' ? 'an empty name' : `a name of more than ${LIMITS.keyBytesCeiling} bytes`;
    this.#findings.leaveOut(key, { subject: `writes to keys with ${name}` });
    return false;
  }

  async #run({ hasGap, words }: LoggedCommand, onTurn: () => Promise<void>): Promise<void> {
    const [name, args] = [wordOf(words[0]), words.slice(1)];
    const copiesTo = name === 'copy' ? args.findIndex((word, at) => at >= 2 && wordOf(word) === 'db') + 1 : 0;
    if (hasGap) this.#lose(name, args, { loss: 'size' });
    else if (name === 'select') this.#selected = databaseOf(args[0]);
    else if (name === 'flushall') for (const database of this.#databases.values()) database.run({ name, args: [] });
    else if (name === 'swapdb') this.#swap(databaseOf(args[0]), databaseOf(args[1]));
    else if (name === 'move') await this.#move(stringOf(args[0]), databaseOf(args[1]));
    else if (copiesTo > 0 && databaseOf(args[copiesTo]) !== this.#selected)
      await this.#copy(args, databaseOf(args[copiesTo]));
    else if (copiesTo > 0) this.#runCall(name, args.toSpliced(copiesTo - 1, 2));
    else if (name === 'function') this.#runFunction(wordOf(args[0]), args.slice(1));
    else if (name === 'eval' || name === 'evalsha' || name === 'script') this.#runScript(name, args);
    else if (!WITHOUT_EFFECT.has(name)) this.#runCall(name, replayedArguments(name, args));
    await this.#step(onTurn);
  }

  #runCall(name: string, args: Words): void {
    const spec = CALLS.get(name);
    if (spec === undefined) return this.#fail(name, args, 'which Kvorum lacks');
    const isRelative = hasTimeToLive(name, args);
    this.hasRelativeTimes ||= isRelative;
    // XCLAIM refuses a time of delivery in the future, and a consumer's time is that of the command.
    const nowMs = isRelative || name.startsWith('x') ? this.#nowMs : BEFORE_ALL_EXPIRIES_MS;
    const reply = this.#database().run({ name, args }, nowMs);
    if (isError(reply)) this.#fail(name, args, `which failed here with "${reply.error}"`);
  }

  #fail(name: string, args: Words, why: string): void {
    this.#lose(name, args, { loss: 'command', reason: this.#firstReason(name, `${name.toUpperCase()}, ${why}`) });
  }

  #firstReason(name: string, reason: string): string {
    if (!this.#reasons.has(name)) this.#reasons.set(name, reason);
    return this.#reasons.get(name) ?? reason;
  }

  /** Marks the keys that a command has written in Redis, and not here. */
  #lose(name: string, args: Words, loss: Loss): void {
    const spec = CALLS.get(name);
    const known = spec !== undefined && hasArity(spec, args) ? keysOf(spec, args) : null;
    const named = known ?? keysOfUnknown(name, args).map(stringOf);
    const written = name.endsWith('store') ? named.slice(0, 1) : named;
    if (written.length === 0) this.#findings.omit(`the effect of the command ${name.toUpperCase()}`);
    for (const key of written) if (this.#isStorable(key)) this.#database().lose(key, loss);
  }

  #swap(one: number, other: number): void {
    const [first, second] = [this.#database(one), this.#database(other)];
    this.#databases.set(one, second).set(other, first);
  }

  async #move(key: KeyString, to: number): Promise<void> {
    const stored = this.#database().get(key, to);
    if (stored === null || this.#database(to).has(key)) return;
    await this.#database(to).put(stored);
    this.#database().delete(key);
  }

  async #copy([from, name, ...options]: Words, to: number): Promise<void> {
    const [stored, key] = [this.#database().get(stringOf(from), to), stringOf(name)];
    const replaces = options.some((word) => wordOf(word) === 'replace');
    if (stored === null || !this.#isStorable(key) || (!replaces && this.#database(to).has(key))) return;
    await this.#database(to).put({ ...stored, key });
  }

  /** Redis before 7.0 may log a script in place of its effects. */
  #runScript(name: string, [first, ...rest]: Words): void {
    if (name === 'script') {
      if (wordOf(first) === 'load' && rest[0] !== undefined) scriptCache.add(rest[0]);
      return;
    }
    check(first !== undefined, 'a script');
    const script = name === 'eval' ? scriptCache.add(first) : scriptCache.get(stringOf(first));
    if (script === undefined) return this.#findings.omit('the writes of a script that the file lacks');
    this.hasRelativeTimes = true;
    const caller = { ...DEFAULT_CALLER, database: this.#selected };
    const call = { name: 'eval', args: [script.source, ...rest], script: { sha: script.sha, caller } };
    const reply = this.#database().run(call, this.#nowMs);
    if (!isError(reply)) return;
    const error = this.#firstReason(script.sha, reply.error);
    this.#findings.omit(`the writes of a script after its error, unless Redis had that too: ${error}`);
  }

  #runFunction(subcommand: string, args: Words): void {
    const [first = new Uint8Array(0)] = args;
    if (subcommand === 'load') this.#addLibrary(args.at(-1) ?? first);
    if (subcommand === 'delete') this.#libraries.delete(Buffer.from(first).toString());
    if (subcommand === 'flush' || (subcommand === 'restore' && wordOf(args[1]) === 'flush')) this.#libraries.clear();
    if (subcommand !== 'restore') return;
    const codes = decodeLibraries(first, UNMETERED);
    if ('error' in codes)
      this.#findings.omit(`the libraries of FUNCTION RESTORE, which failed here with "${codes.error}"`);
    else for (const code of codes) this.#addLibrary(code);
  }

  #addLibrary(code: Uint8Array): void {
    const library = libraryOf(code);
    this.#libraries.set(library.name, library);
  }
}
