/** Turns the replication stream of one master into writes of the cluster's partitions. */
import { isKvorumError } from '../../../base/errors/error.js';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { CALLS, hasArity, keysOf } from '../../../commands/table.js';
import type { KeyString } from '../../../kv/types.js';
import { databaseOf, keysOfUnknown, WITHOUT_EFFECT, withoutTrimLimit } from '../redis-files/aof-replay.js';
import type { Checkpoint } from './checkpoint.js';
import { StartOver, type FollowContext, type Position } from './context.js';
import { keyBytes, type Database, type Databases } from './databases.js';
import { heldCommand } from './held-expiries.js';
import { cannotApply, type Origin } from './lane.js';
import { changeLibraries, libraryChangeOf } from './libraries.js';
import type { Stream } from './master-link.js';
import type { StreamCommand } from './spool.js';

/** A batch ends at the first boundary of a transaction beyond these. */
const BATCH = { commands: 2000, bytes: 512 * 1024 } as const;
const IGNORED: ReadonlySet<string> = new Set([...WITHOUT_EFFECT, 'multi', 'exec', 'script']);
/** The commands that can be split by partition: the command of a part, and its arguments per key. */
const SPLIT: ReadonlyMap<string, readonly [name: string, width: number]> = new Map([
  ['del', ['del', 1]],
  ['unlink', ['unlink', 1]],
  ['mset', ['mset', 2]],
  ['msetnx', ['mset', 2]],
]);
/** The commands that carry a value to another key or database, with its expiries. */
const CARRYING: ReadonlySet<string> = new Set(['rename', 'renamenx', 'copy', 'move']);

type Words = readonly Uint8Array[];

export interface ApplierContext extends FollowContext {
  readonly checkpoint: Checkpoint;
  readonly databases: Databases;
  /** The master's index in the checkpoint. */
  readonly master: number;
  /** Whether a key is in the master's slots. */
  readonly serves: (key: KeyString) => boolean;
}

export class Applier {
  /** The write commands taken from the stream. */
  commands = 0;
  readonly #context: ApplierContext;
  readonly #stream: Stream;
  #offset: number;
  #selected: number;
  #arrivalMs: number;
  /** The commands since a MULTI whose EXEC has not arrived. */
  #transaction: StreamCommand[] = [];

  constructor(stream: Stream, context: ApplierContext) {
    this.#stream = stream;
    this.#context = context;
    this.#offset = stream.start.offset;
    this.#selected = stream.start.database;
    this.#arrivalMs = context.nowMs();
  }

  get position(): Position {
    return { replicationId: this.#stream.start.replicationId, offset: this.#offset, database: this.#selected };
  }

  /** The bytes that are received and not applied, and the age of the last applied command if there are any. */
  get lag(): { readonly bytes: number; readonly ms: number } {
    const bytes = this.#stream.spool.received - this.#offset;
    return { bytes, ms: bytes === 0 ? 0 : this.#context.nowMs() - this.#arrivalMs };
  }

  /** Applies one batch. Returns false if no whole command or transaction was waiting. */
  async step(): Promise<boolean> {
    const [offset, commands] = [this.#offset, this.commands];
    while (this.#offset - offset < BATCH.bytes && this.commands - commands < BATCH.commands) {
      const unit = this.#nextUnit();
      if (unit === null) break;
      for (const command of unit) {
        await this.#apply(command);
        this.#offset = command.offset;
        this.#arrivalMs = command.arrivalMs;
      }
    }
    if (this.#offset === offset) return false;
    await this.#flush();
    return true;
  }

  #nextUnit(): readonly StreamCommand[] | null {
    for (let command = this.#stream.spool.next(); command !== null; command = this.#stream.spool.next()) {
      const name = wordOf(command.words[0]);
      if (name !== 'multi' && this.#transaction.length === 0) return [command];
      this.#transaction.push(command);
      if (name === 'exec') return this.#transaction.splice(0);
    }
    return null;
  }

  async #flush(): Promise<void> {
    const { checkpoint, databases, findings, master } = this.#context;
    if (!(await databases.flush()))
      findings.warn('a transaction or batch exceeded one request, and was applied in parts');
    checkpoint.note({ positions: checkpoint.state.positions?.with(master, this.position) ?? null });
  }

  /** Runs an idempotent task between two checkpoints, so that a restart never repeats it after a later command. */
  async #alone(offset: number, task: () => Promise<void>): Promise<void> {
    await this.#flush();
    await this.#context.checkpoint.save();
    await task();
    this.#offset = offset;
    await this.#flush();
    await this.#context.checkpoint.save();
  }

  async #apply({ arrivalMs, offset, words }: StreamCommand): Promise<void> {
    const { checkpoint, client, databases, master } = this.#context;
    const [name, args] = [wordOf(words[0]), words.slice(1)];
    if (name === 'select') this.#selected = databaseOf(args[0]);
    if (name === 'select' || IGNORED.has(name)) return;
    this.commands++;
    if (name === 'swapdb') throw new StartOver('the source ran SWAPDB');
    // The RESTORE and the DEL of a migrating key come in two streams, between which there is no order.
    if (name === 'restore-asking') throw new StartOver('slots of the Redis Cluster are moving');
    if (name === 'eval' || name === 'evalsha') {
      const why = 'as a script and not as its effects: set lua-replicate-commands to yes there';
      throw cannotApply(name, args.slice(2, 3).map(stringOf)[0], why);
    }
    if (name === 'function')
      return await this.#alone(offset, () => changeLibraries(client, checkpoint, libraryChangeOf(args)));
    if (name === 'flushall' || name === 'flushdb')
      return await this.#alone(offset, () => this.#empty(name === 'flushall'));
    const database = databases.open.get(this.#selected) ?? (await databases.get(this.#selected));
    if (CARRYING.has(name)) return await this.#carry(database, name, args, { master, offset });
    const holding = { arrivalMs, index: database.held, untilMs: checkpoint.state.heldUntilMs };
    const given = name === 'xadd' || name === 'xtrim' ? withoutTrimLimit(args) : args;
    route(database, ...heldCommand(name, given, holding), { master, offset });
  }

  async #empty(isAll: boolean): Promise<void> {
    const { databases, serves } = this.#context;
    for (const [number, database] of databases.open)
      if (isAll || number === this.#selected) await database.empty(serves);
  }

  /** The master replicates these commands only if they succeeded, so their conditions need no check. */
  async #carry(from: Database, name: string, args: Words, origin: Origin): Promise<void> {
    const numberAt = name === 'move' ? 1 : args.findLastIndex((word, at) => at >= 2 && wordOf(word) === 'db') + 1;
    const to = numberAt === 0 ? from : await this.#context.databases.get(databaseOf(args[numberAt]));
    const [source, key] = [stringOf(args[0]), stringOf(args[name === 'move' ? 0 : 1])];
    for (const kind of ['keys', 'hashes'] as const) if (from.held[kind].has(source)) to.held[kind].add(key);
    if (from.laneOf(source) === to.laneOf(key)) {
      const keys = args.slice(0, 2);
      return to.add({ key, origin, command: name === 'copy' ? [name, ...keys, 'REPLACE'] : [name, ...keys] });
    }
    await this.#flush();
    const [dump, atMs] = await from.read([
      ['DUMP', keyBytes(source)],
      ['PEXPIRETIME', keyBytes(source)],
    ]);
    if (isKvorumError(dump)) throw cannotApply(name, source, `which failed here with "${dump.message}"`);
    if (typeof dump === 'string' || dump instanceof Uint8Array)
      to.add({
        key,
        origin,
        command: ['RESTORE', keyBytes(key), Math.max(0, Number(atMs)), dump, 'REPLACE', 'ABSTTL'],
      });
    // The destination commits before the source changes again, so a restart either reads the same value or skips it.
    await to.flush();
    if (name !== 'copy') from.add({ key: source, origin, command: ['DEL', keyBytes(source)] });
  }
}

/** Queues a data command at the partitions of its keys. */
function route(database: Database, name: string, args: Words, origin: Origin): void {
  const spec = CALLS.get(name);
  const keys = spec !== undefined && hasArity(spec, args) ? keysOf(spec, args) : [];
  const [key] = keys;
  if (key === undefined) throw cannotApply(name, keysOfUnknown(name, args).map(stringOf)[0], 'which Kvorum lacks');
  const lane = database.laneOf(key);
  // A replayed DEL says nothing about the key's present expiry.
  if (name === 'del' || name === 'unlink')
    for (const each of keys) if (!database.laneOf(each).hasApplied(origin)) database.forget(each);
  if (keys.every((each) => database.laneOf(each) === lane)) return lane.add({ key, origin, command: [name, ...args] });
  const split = SPLIT.get(name);
  if (split === undefined) throw cannotApply(name, key, 'with keys of several partitions: give them a common {tag}');
  const [partName, width] = split;
  const parts = keys.map((_, at) => args.slice(at * width, (at + 1) * width));
  for (const group of database.byPartition(parts, ([first]) => stringOf(first))) {
    const words = group.flat();
    database.add({ key: stringOf(words[0]), origin, command: [partName, ...words] });
  }
}
