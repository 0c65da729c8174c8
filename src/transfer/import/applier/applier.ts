/** Turns the replication stream of one master into writes of the cluster's partitions. */
import { Buffer } from 'node:buffer';
import { isKvorumError } from '../../../base/errors/error.js';
import { hashSlot } from '../../../base/hash-slot.js';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { CALLS, hasArity, keysOf } from '../../../commands/table.js';
import { withAbsoluteExpiry } from './absolute-expiry.js';
import type { Checkpoint } from './checkpoint.js';
import { acrossSplits, type TargetCluster } from './cluster.js';
import type { Databases } from './databases.js';
import { Exclusions } from './exclusions.js';
import { includedPart } from './included-part.js';
import { writeJournal } from './journal.js';
import { cannotApply, keyBytes, type Lane, type Origin, type Write } from './lane.js';
import { flushAll, type Lanes } from './lanes.js';
import { databaseOf, keysOfUnknown, WITHOUT_EFFECT, replayedArguments } from './propagated.js';
import { StartOver, type CommandStream, type Position, type StreamCommand } from './stream.js';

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
const MIGRATING: ReadonlySet<string> = new Set(['restore-asking', 'cluster', 'trimslots']);

type Words = readonly Uint8Array[];

/** The part of Databases that an import of 0.5 has too. */
export interface AppliedDatabases extends Pick<Databases, 'foreignChange' | 'progress' | 'reopen'> {
  readonly open: ReadonlyMap<number, Lanes>;
  get(number: number): Promise<Lanes>;
}

export interface ApplierContext {
  readonly cluster: TargetCluster;
  /** The cluster time. */
  readonly nowMs: () => number;
  /** Applies FUNCTION with these arguments, idempotently. */
  readonly runFunction: (args: Words) => Promise<void>;
  /** Maps an expiry to its stored form, for the journal of an import of 0.5. */
  readonly storedTime?: (atMs: number) => number;
  readonly checkpoint: Checkpoint;
  readonly databases: AppliedDatabases;
  /** The master's index in the checkpoint. */
  readonly master: number;
}

export class Applier {
  /** The write commands taken from the stream. */
  commands = 0;
  readonly #context: ApplierContext;
  readonly #stream: CommandStream;
  readonly #exclusions: Exclusions;
  #offset: number;
  #selected: number;
  #arrivalMs: number;
  /** The commands since a MULTI whose EXEC has not arrived. */
  #transaction: StreamCommand[] = [];
  /** The deletions of values in transit, which follow the next flush. */
  readonly #drops: (readonly [Lane, Write])[] = [];
  /** The position up to which all partitions have committed. */
  #flushed: Position;
  #unflushedCommands = 0;

  constructor(stream: CommandStream, context: ApplierContext) {
    this.#stream = stream;
    this.#context = context;
    this.#exclusions = new Exclusions(context.checkpoint.state.excluded);
    this.#flushed = stream.start;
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
    const batch: StreamCommand[] = [];
    while (batch.length < BATCH.commands && (batch.at(-1)?.offset ?? 0) - this.#offset < BATCH.bytes) {
      const unit = this.#nextUnit();
      if (unit === null) break;
      for (const command of unit) batch.push(command);
    }
    const last = batch.at(-1);
    if (last === undefined) return false;
    const { checkpoint, master } = this.#context;
    const bytes = Buffer.concat(batch.map(({ encoded }) => encoded));
    await writeJournal(checkpoint, { master, endOffset: last.offset, arrivalMs: last.arrivalMs }, bytes);
    await this.#applyAll(batch);
    return true;
  }

  /** Applies a stream that comes from the journal. */
  async redo(): Promise<void> {
    const batch: StreamCommand[] = [];
    for (let command = this.#stream.spool.next(); command !== null; command = this.#stream.spool.next())
      batch.push(command);
    await this.#applyAll(batch);
  }

  /** After a split the batch is routed anew. Each child has its parent's offsets, and skips what that has applied. */
  async #applyAll(batch: readonly StreamCommand[]): Promise<void> {
    const { cluster, databases } = this.#context;
    await acrossSplits(
      cluster,
      () => this.#applyRest(batch),
      () => databases.reopen(),
    );
  }

  async #applyRest(batch: readonly StreamCommand[]): Promise<void> {
    ({ database: this.#selected, offset: this.#offset } = this.#flushed);
    this.#drops.length = this.#unflushedCommands = 0;
    for (const command of batch.filter(({ offset }) => offset > this.#offset)) {
      await this.#apply(command);
      this.#offset = command.offset;
      this.#arrivalMs = command.arrivalMs;
    }
    await this.#flush();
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
    const { checkpoint, databases, master } = this.#context;
    await flushAll(databases.open.values());
    for (const [lane, write] of this.#drops.splice(0)) lane.add(write);
    await flushAll(databases.open.values());
    this.#flushed = this.position;
    this.commands += this.#unflushedCommands;
    this.#unflushedCommands = 0;
    const positions = checkpoint.state.positions?.with(master, this.#flushed) ?? null;
    checkpoint.note({ positions, databases: databases.progress });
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
    const [name, args] = [wordOf(words[0]), words.slice(1)];
    if (name === 'select') this.#selected = databaseOf(args[0]);
    if (name === 'select' || IGNORED.has(name)) return;
    this.#unflushedCommands++;
    if (name === 'swapdb') throw new StartOver('the source ran SWAPDB');
    // The RESTORE and the DEL of a migrating key come in two streams, between which there is no order.
    if (MIGRATING.has(name)) throw new StartOver('slots of the Redis Cluster are moving');
    if (name === 'eval' || name === 'evalsha') {
      const why = 'as a script and not as its effects: set lua-replicate-commands to yes there';
      throw cannotApply(name, args.slice(2, 3).map(stringOf)[0], why);
    }
    if (name === 'function') return await this.#alone(offset, () => this.#context.runFunction(args));
    if (name === 'flushall' || name === 'flushdb')
      return await this.#alone(offset, () => this.#empty(name === 'flushall'));
    const part = includedPart(name, args, this.#exclusions);
    if (part !== null) await this.#write(...part, { arrivalMs, offset });
  }

  async #write(
    name: string,
    args: Words,
    { arrivalMs, offset }: Omit<StreamCommand, 'encoded' | 'words'>,
  ): Promise<void> {
    const { databases, master, storedTime } = this.#context;
    const database = databases.open.get(this.#selected) ?? (await databases.get(this.#selected));
    if (CARRYING.has(name)) return await this.#carry(database, name, args, { master, offset });
    const given = replayedArguments(name, args);
    route(database, ...withAbsoluteExpiry(name, given, arrivalMs, storedTime), { master, offset });
  }

  async #empty(isAll: boolean): Promise<void> {
    const { checkpoint, databases, master } = this.#context;
    const { layout } = checkpoint.state;
    const isOwn = layout === '' ? undefined : keysOfMaster(layout, master);
    for (const [number, database] of databases.open)
      if (isAll || number === this.#selected) await database.empty(isOwn);
  }

  /** The master replicates these commands only if they succeeded, so their conditions need no check. */
  async #carry(from: Lanes, name: string, args: Words, origin: Origin): Promise<void> {
    const numberAt = name === 'move' ? 1 : args.findLastIndex((word, at) => at >= 2 && wordOf(word) === 'db') + 1;
    const to = numberAt === 0 ? from : await this.#context.databases.get(databaseOf(args[numberAt]));
    const [source, key] = [stringOf(args[0]), stringOf(args[name === 'move' ? 0 : 1])];
    if (from.laneOf(source) === to.laneOf(key)) {
      const keys = args.slice(0, 2);
      return to.add({ key, origin, command: name === 'copy' ? [name, ...keys, 'REPLACE'] : [name, ...keys] });
    }
    // A private record keeps the value until the destination has committed, while the source's partition goes on.
    const after = from.laneOf(source);
    const transit = after.store.transit(source, origin, name === 'copy');
    after.add({ key: source, origin, name, command: transit.park });
    this.#drops.push([after, { key: source, name, command: transit.drop }]);
    const read = async (): Promise<Write> => {
      const [dump, atMs] = await transit.read();
      if (isKvorumError(dump)) throw cannotApply(name, source, `which failed here with "${dump.message}"`);
      if (typeof dump !== 'string' && !(dump instanceof Uint8Array))
        throw cannotApply(name, source, 'which the cluster lacks');
      return { key, origin, command: ['RESTORE', keyBytes(key), Math.max(0, Number(atMs)), dump, 'REPLACE', 'ABSTTL'] };
    };
    to.laneOf(key).add({ origin, after, read });
  }
}

/** Tells the keys of the master with index `master` from the slots of a Redis Cluster. */
function keysOfMaster(layout: string, master: number): (key: string) => boolean {
  const ranges = [...layout.matchAll(/(\d+)-(\d+) ([^,]+)/g)];
  const own = [...new Set(ranges.map((range) => range[3]))][master];
  return (key) => {
    const slot = hashSlot(key);
    return ranges.some(([, first, last, host]) => host === own && Number(first) <= slot && slot <= Number(last));
  };
}

/** Queues a data command at the partitions of its keys. */
function route(database: Lanes, name: string, args: Words, origin: Origin): void {
  const spec = CALLS.get(name);
  const keys = spec !== undefined && hasArity(spec, args) ? keysOf(spec, args) : [];
  const [key] = keys;
  if (key === undefined) throw cannotApply(name, keysOfUnknown(name, args).map(stringOf)[0], 'which Kvorum lacks');
  const lane = database.laneOf(key);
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
