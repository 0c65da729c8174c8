import { Buffer } from 'node:buffer';
import type { Revision } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import type { Share } from '../../base/shares.js';
import type { CallRequest, Guard, KeyString, KvReader } from '../../kv/types.js';
import type { Keyspace } from '../../replica/router.js';
import { MergedReader } from '../../replica/routing/partitioned/merged-reader.js';
import { heapOfRequest, tooMuchHeap } from './argument-heap.js';
import { SERVER_ARGUMENTS_MAX, SERVER_COMMANDS_MAX, type RespLimits } from './limits.js';
import { needsMemory, writes, type CommandMetadata } from './metadata.js';
import { QueuedArguments } from './queued-arguments.js';
import { overShare, Refusal, tooLarge } from './replies.js';
import type { ReplyWriter } from './reply-writer.js';
import { Request } from './request.js';
import type { Observation, WatchedKeys, Watcher } from './watched-keys.js';
import { storableKeys } from '../../commands/table.js';

/** A queued command: a call for the state machine, or a server command that this replica runs. */
export type Queued = QueuedCall | QueuedLocal;

interface QueuedCall {
  readonly kind: 'call';
  readonly command: CommandMetadata;
  /** The call with its first arguments, such as the source of a script; null if it is named like the command. */
  readonly head: CallRequest | null;
  /** The position and the number of the other arguments in the transaction's QueuedArguments. */
  readonly position: number;
  readonly count: number;
}

export interface QueuedLocal {
  readonly kind: 'local';
  readonly command: CommandMetadata;
  readonly request: Request;
  readonly run: (request: Request, out: ReplyWriter) => void;
}

/** Estimated heap bytes of a queued call, of its head, of a server command, and of a watched key, without contents. */
const CALL_BYTES = 100;
const HEAD_BYTES = 200;
const LOCAL_BYTES = 500;
const LOCAL_ARGUMENT_BYTES = 32;
const WATCH_BYTES = 600;
/** The commands between two progress reports of EXEC. */
export const PROGRESS_COMMANDS = 256;

/** The most commands of bounded work in a transaction that cannot be slow. */
const SHORT_COMMANDS = 8;

/** The codes of the limits that Redis lacks. EXEC names such a limit, because libraries show only its error. */
const LIMIT_CODES: ReadonlySet<string> = new Set([
  'busy',
  'empty_key',
  'key_too_large',
  'request_too_large',
  'unsupported_by_engine',
  'value_too_large',
]);

const TOO_MUCH_WORK = new Refusal(
  `ERR A transaction has at most ${SERVER_COMMANDS_MAX} commands about the server, such as INFO, CONFIG and CLIENT, with ${SERVER_ARGUMENTS_MAX} arguments together`,
  'request_too_large',
);

/** The commands that a connection has queued since MULTI. */
export class Transaction {
  queued: Queued[] = [];
  /** A command was refused while queueing, so EXEC aborts. */
  aborted = false;
  /** The refusal that has aborted the transaction; null if Redis would have aborted it too. */
  limit: Refusal | null = null;
  /** A queued command writes or publishes, so CLIENT PAUSE WRITE holds EXEC. */
  writes = false;
  /** A script or a command of pub/sub is queued. */
  mayPublish = false;
  /** TIME or a command of pub/sub is queued. If this replica runs one, it must follow the connection's earlier scripts. */
  isOrdered = false;
  /** A queued command is flagged `denyoom`. */
  needsMemory = false;
  /** A queued command may do unbounded work. */
  isHeavy = false;
  /** CLIENT TRACKING or CLIENT CACHING is queued. */
  configuresTracking = false;
  /** The heap that the arguments take once EXEC has made objects of them. */
  heapBytes = 0;
  argumentCount = 0;
  /** The number of queued commands that this replica runs itself. */
  locals = 0;
  /** The number of queued server commands that are not cheap. */
  serverCommands = 0;
  #serverArguments = 0;
  /** The size of the queued arguments. */
  #bytes = 0;
  #arguments = new QueuedArguments();
  readonly #memory: Share;
  readonly #limits: RespLimits;
  readonly #onProgress: () => void;

  constructor(memory: Share, limits: RespLimits, onProgress: () => void) {
    this.#memory = memory;
    this.#limits = limits;
    this.#onProgress = onProgress;
  }

  /** The memory outside the heap that the queued arguments take. */
  get bufferBytes(): number {
    return Math.max(this.#bytes, this.#arguments.capacity);
  }

  get mayBeSlow(): boolean {
    return this.isHeavy || this.queued.length > SHORT_COMMANDS;
  }

  /** Makes EXEC fail, and frees the queued commands. */
  abort(refusal?: Refusal): void {
    if (refusal === undefined || !LIMIT_CODES.has(refusal.code)) this.limit = null;
    else if (!this.aborted) this.limit = refusal;
    this.aborted = true;
    this.queued = [];
    this.#arguments = new QueuedArguments();
    this.heapBytes = this.#bytes = 0;
    this.release();
  }

  /** Makes EXEC fail with this reason. */
  fail(refusal: Refusal): void {
    this.abort();
    this.limit = refusal;
  }

  /** Returns the transaction's heap to the connection's share. */
  release(): void {
    this.#memory.release();
  }

  /** Accounts for a request that is about to be queued, or refuses it if the transaction would exceed a limit. */
  reserve(command: CommandMetadata, request: Request): Refusal | null {
    this.writes ||= writes(command);
    this.mayPublish ||= command.group === 'pubsub' || command.group === 'scripting';
    this.isOrdered ||= command.group === 'pubsub' || command.name === 'time';
    this.isHeavy ||= command.work === 'unbounded';
    this.needsMemory ||= needsMemory(command, request);
    if (this.aborted) return null;
    for (let at = 1; at < request.count; at++) this.#bytes += request.byteLength(at);
    this.argumentCount += request.count;
    this.heapBytes += heapOfRequest(command, request);
    const { argumentHeapBytes, arguments: countMax } = this.#limits;
    if (this.#bytes > LIMITS.commandBytes || this.argumentCount > countMax) {
      return tooLarge(`a transaction has at most ${LIMITS.commandBytes} bytes and ${countMax} arguments`);
    }
    return this.heapBytes > argumentHeapBytes ? tooMuchHeap(argumentHeapBytes) : null;
  }

  /** Queues a call with the words of `request` from `first` on, behind the arguments of `head`. */
  addCall(command: CommandMetadata, request: Request, head: CallRequest | null = null, first = 1): Refusal | null {
    if (this.aborted) return null;
    const refusal = this.#take(CALL_BYTES + (head === null ? 0 : HEAD_BYTES));
    if (refusal !== null) return refusal;
    const position = this.#arguments.add(request, first);
    this.queued.push({ kind: 'call', command, head, position, count: request.count - first });
    return null;
  }

  #take(heapBytes: number): Refusal | null {
    const exceeded = this.#memory.exceededBy(heapBytes);
    if (exceeded !== null) return overShare('transactions', exceeded);
    this.#memory.take(heapBytes);
    return null;
  }

  /** Queues a command that this replica runs itself, with a copy of its request. */
  addLocal(command: CommandMetadata, request: Request, run: QueuedLocal['run']): Refusal | null {
    if (this.aborted) return null;
    if (command.isCheap !== true) {
      this.serverCommands++;
      this.#serverArguments += request.count - 1;
      if (this.serverCommands > SERVER_COMMANDS_MAX || this.#serverArguments > SERVER_ARGUMENTS_MAX)
        return TOO_MUCH_WORK;
    }
    const refusal = this.#take(LOCAL_BYTES + LOCAL_ARGUMENT_BYTES * request.count);
    if (refusal !== null) return refusal;
    const kept = new Request();
    kept.setInline(Array.from({ length: request.count }, (_, at) => request.bytes(at)));
    this.queued.push({ kind: 'local', command, request: kept, run });
    this.locals++;
    this.configuresTracking ||= command.name === 'client' && (request.is(1, 'tracking') || request.is(1, 'caching'));
    return null;
  }

  /** The queued calls, or only those of the command `name`. */
  calls(name?: string): readonly CallRequest[] {
    const calls: CallRequest[] = [];
    for (const each of this.queued) {
      if (each.kind !== 'call' || (name !== undefined && each.command.name !== name)) continue;
      if (calls.push(this.#callOf(each)) % PROGRESS_COMMANDS === 0) this.#onProgress();
    }
    return calls;
  }

  #callOf({ command, count, head, position }: QueuedCall): CallRequest {
    const args = this.#arguments.read(head?.args ?? [], position, count, this.#onProgress);
    return head === null ? { name: command.name, args } : { ...head, args };
  }

  /** Rebuilds the request of a queued command, so that EXEC can check its rights again. */
  requestOf(queued: Queued): Request {
    if (queued.kind === 'local') return queued.request;
    this.#onProgress();
    const { flags, name } = queued.command;
    const request = new Request(this.#onProgress);
    request.setInline([Buffer.from(name), ...(flags.includes('movablekeys') ? [] : this.#callOf(queued).args)]);
    return request;
  }
}

interface WatchContext {
  readonly keyspace: Keyspace;
  readonly watched: WatchedKeys;
  /** Opens the connection's share of the heap for transactions. */
  readonly openMemory: () => Share;
}

/** A watched key that was absent. */
interface AbsentKey {
  /** The revision of its partition at the WATCH. */
  readonly revision: Revision;
  readonly observation: Observation;
}

/** The keys that a connection watches, with their revisions at the time of WATCH. */
export class Watches implements Watcher {
  /** The number of WATCH requests that were started; `#answered` counts those that succeeded. */
  asked = 0;
  #answered = 0;
  #keyspace: Keyspace | null = null;
  readonly #guards = new Map<KeyString, Guard>();
  readonly #absent = new Map<KeyString, AbsentKey>();
  #isTouched = false;
  #memory: Share | null = null;

  /** The number of watched keys. */
  get size(): number {
    return this.#guards.size;
  }

  /** True if a WATCH has failed, so that the revisions of its keys are unknown. */
  get isIncomplete(): boolean {
    return this.asked > this.#answered;
  }

  /** True if the watched keys are in another keyspace, which the entry of EXEC cannot compare. */
  isOther(keyspace: Keyspace): boolean {
    return this.#keyspace !== null && this.#keyspace !== keyspace;
  }

  /** True if a watched key that was absent has been created since, even if it was deleted again. */
  get isTouched(): boolean {
    return this.#isTouched;
  }

  touch(): void {
    this.#isTouched = true;
  }

  /** Watches all of the keys, or refuses all. A key that is already watched keeps its first revision. */
  add({ keyspace, openMemory, watched }: WatchContext, keys: readonly KeyString[], reader: KvReader): Refusal | null {
    const added = new Set(storableKeys(keys).filter((key) => key !== '' && !this.#guards.has(key)));
    if (this.#guards.size + added.size > LIMITS.batchOperations) {
      return new Refusal(`ERR A connection watches at most ${LIMITS.batchOperations} keys`, 'too_many_operations');
    }
    // The keys are read first: a read that meets a damaged block is repeated.
    const revisions = new Map([...added].map((key) => [key, reader.get(key, true)?.modRevision]));
    let heapBytes = 0;
    for (const key of added) heapBytes += WATCH_BYTES + key.length;
    this.#memory ??= openMemory();
    const exceeded = this.#memory.exceededBy(heapBytes);
    if (exceeded !== null) return overShare('watched keys', exceeded);
    this.#memory.take(heapBytes);
    this.#answered++;
    this.#keyspace = keyspace;
    for (const [key, revision] of revisions) {
      const condition =
        revision === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
      this.#guards.set(key, { key, condition });
      if (revision !== undefined) continue;
      const part = reader instanceof MergedReader ? reader.parts.get(keyspace.partitions?.of(key) ?? 0) : reader;
      const observation = watched.watch(keyspace, key, this);
      this.#absent.set(key, { revision: (part?.revision ?? 0) as Revision, observation });
    }
    return null;
  }

  get keys(): readonly KeyString[] {
    return [...this.#guards.keys()];
  }

  /** True if the watched keys still have their revisions in `reader`. */
  holdIn(reader: KvReader): boolean {
    return [...this.#guards.values()].every(
      ({ condition, key }) =>
        reader.get(key, true)?.modRevision === (condition.kind === 'revision' ? condition.revision : undefined),
    );
  }

  /** Returns the guards for EXEC and ends all watches. */
  take(): readonly Guard[] {
    const guards = [...this.#guards.values()].map((guard) => {
      const absent = this.#absent.get(guard.key);
      if (absent === undefined) return guard;
      return { ...guard, unwrittenFrom: Math.max(absent.revision + 1, absent.observation.next()) as Revision };
    });
    this.clear();
    return guards;
  }

  clear(): void {
    for (const { observation } of this.#absent.values()) observation.stop();
    this.#absent.clear();
    this.#memory?.release();
    this.#memory = null;
    this.#isTouched = false;
    this.#guards.clear();
    this.#keyspace = null;
    this.asked = 0;
    this.#answered = 0;
  }
}
