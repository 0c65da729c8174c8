/** Follows the requests of one connection for the load monitor. It exists only while somebody looks. */
import { hostOfAuthor } from '../../base/author.js';
import { arityMatches } from '../../commands/facts.js';
import type { CommandResult } from '../../kv/types.js';
import {
  CHEAP_MS_MAX,
  keptName,
  KEYS_MAX,
  NAME_BYTES_MAX,
  type Latency,
  type LoadMonitor,
} from '../../replica/load/monitor.js';
import { UNKNOWN_COMMAND } from './accounting.js';
import type { Client } from './client.js';
import { findCommand } from './command-lookup.js';
import { GET, SET } from './commands/calls.js';
import type { RespCommand } from './commands/command.js';
import type { Request } from './request.js';
import { accessRequestOf } from './rights.js';
import { PHASE, type Phase, type SlotRing } from './slots.js';

/** The size up to which a request of a fast command is cheap. */
const CHEAP_BYTES = 4096;
/** The arguments up to which all keys of a request are located. */
const ARGUMENTS_MAX = 1024;
/** The unparsed chunks whose arrival is remembered. Further ones count as part of the last. */
const ARRIVALS_MAX = 64;

interface TracedConnection extends Client {
  readonly request: Request;
  readonly replies: {
    readonly slots: SlotRing;
    readonly out: { readonly length: number };
    readonly pendingWrites: number;
  };
}

interface Arrival {
  readonly atMs: number;
  readonly unreadMs: number;
  /** The bytes that the connection has received up to the end of this chunk. */
  endBytes: number;
}

interface Keys {
  readonly keys: readonly string[];
  readonly keyCount: number;
}

const NO_KEYS: Keys = { keys: [], keyCount: 0 };

/** One traced request, from its dispatch to its reply. */
class Trace {
  name = UNKNOWN_COMMAND;
  keys = NO_KEYS;
  /** The start of the dispatch and its end, the arrival of the result, and the start of the work on the reply. */
  startMs = 0;
  dispatchedMs: number | null = null;
  settledMs: number | null = null;
  workingSinceMs: number | null = null;
  /** The time of the dispatch, of the execution before the result, and of encoding the reply. */
  dispatchMs = 0;
  executedMs = 0;
  encodeMs = 0;
  /** The totals of the replica and of the connection at the dispatch. */
  heavyBeforeMs = 0;
  executedBeforeMs = 0;
  /** True for a read that has to see pending writes of its connection. */
  followsWrites = false;
  hasBlocked = false;
  hasFailed = false;
  readonly command: RespCommand | undefined;
  readonly keyspace: string;
  readonly arrival: Arrival;
  readonly weight: number;
  bytes: number;

  constructor(command: RespCommand | undefined, keyspace: string, arrival: Arrival, weight: number, bytes: number) {
    this.command = command;
    this.keyspace = keyspace;
    this.arrival = arrival;
    this.weight = weight;
    this.bytes = bytes;
  }
}

/** True if the bytes of the request and reply bound the command's work. Other fast commands, such as XADD, may trim much data. */
function isPlain(command: RespCommand | undefined): boolean {
  return command === SET || command === GET;
}

function keyAt(request: Request, at: number): string {
  const start = request.start(at);
  return keptName(request.buffer.toString('latin1', start, Math.min(request.end(at), start + NAME_BYTES_MAX + 1)));
}

function keysOf(command: RespCommand | undefined, request: Request): Keys {
  if (command === undefined || !arityMatches(command.arity, request.count)) return NO_KEYS;
  if (isPlain(command)) return { keys: [keyAt(request, 1)], keyCount: 1 };
  if (request.count <= ARGUMENTS_MAX) {
    const all = accessRequestOf(command, request).keys;
    return { keys: all.slice(0, KEYS_MAX).map(keptName), keyCount: all.length };
  }
  const [first, last, step] = command.keys;
  if (first === 0 || command.group === 'pubsub') return NO_KEYS;
  const keyCount = Math.floor(((last < 0 ? request.count + last : last) - first) / step) + 1;
  const keys = Array.from({ length: Math.min(keyCount, KEYS_MAX) }, (_, at) => keyAt(request, first + at * step));
  return { keys, keyCount };
}

export class LoadTraces {
  readonly #connection: TracedConnection;
  readonly #monitor: LoadMonitor;
  /** The traces by reply slot. */
  readonly #open = new Map<number, Trace>();
  readonly #arrivals: Arrival[] = [];
  #receivedBytes = 0;
  #lastChunkMs = Number.NEGATIVE_INFINITY;
  /** The time for which the connection's traced requests were executed after their dispatch. */
  #executedMs = 0;
  /** The keys of the commands since MULTI, which count for EXEC. */
  #queued = NO_KEYS;
  /** The weight that the next request has drawn, and keeps while it is retried; null if it has drawn none. */
  #weight: number | null = null;
  /** The request that is being dispatched, its slot, and the length of the connection's output before it. */
  #current: Trace | null = null;
  #token = 0;
  #outBytes = 0;

  constructor(connection: TracedConnection) {
    this.#connection = connection;
    this.#monitor = connection.server.router.load;
  }

  get #nowMs(): number {
    return this.#connection.server.clock.monotonicMs();
  }

  /** `waitingBytes` is the input that has not been dispatched, including the chunk. */
  onChunk(bytes: number, waitingBytes: number, atMs: number): void {
    const arrivals = this.#arrivals;
    const unreadMs = Math.min(this.#monitor.timeline?.unreadMs(atMs) ?? 0, atMs - this.#lastChunkMs);
    this.#lastChunkMs = atMs;
    const endBytes = (this.#receivedBytes += bytes);
    while ((arrivals[0]?.endBytes ?? Infinity) <= endBytes - waitingBytes) arrivals.shift();
    if (arrivals.length < ARRIVALS_MAX) arrivals.push({ atMs, unreadMs, endBytes });
    else (arrivals.at(-1) as Arrival).endBytes = endBytes;
  }

  /** Precedes each attempt to dispatch the connection's request, which has `bytes` of the `waitingBytes` of input. */
  beforeDispatch(bytes: number, waitingBytes: number, nowMs: number): void {
    const { keyspace, replies, request, transaction } = this.#connection;
    const command = findCommand(request);
    const isFast = isPlain(command) || command?.flags.includes('fast') === true;
    const isCheap = isFast && bytes <= CHEAP_BYTES && transaction === null;
    const weight = (this.#weight ??= isCheap ? this.#monitor.weightOfCheap(nowMs) : 1);
    if (weight === 0) return;
    const endBytes = this.#receivedBytes - waitingBytes + bytes;
    const arrival = this.#arrivals.find((each) => each.endBytes >= endBytes) ?? { atMs: nowMs, unreadMs: 0, endBytes };
    const trace = (this.#current = new Trace(command, keyspace.name, arrival, weight, bytes));
    trace.heavyBeforeMs = this.#monitor.options.share.heavyMs;
    trace.executedBeforeMs = this.#executedMs;
    trace.followsWrites = command?.kind === 'read' && replies.pendingWrites > 0;
    this.#token = replies.slots.tail;
    this.#outBytes = replies.out.length;
    this.#open.set(this.#token, trace);
    trace.startMs = this.#nowMs;
  }

  /** Takes the outcome of the attempt, and returns it. */
  afterDispatch(isDispatched: boolean): boolean {
    if (isDispatched) this.#weight = null;
    const trace = this.#current;
    if (trace === null) return isDispatched;
    this.#current = null;
    if (isDispatched) this.#onDispatched(trace);
    else this.#open.delete(this.#token);
    return isDispatched;
  }

  #onDispatched(trace: Trace): void {
    const { closed, lastCommand, replies } = this.#connection;
    trace.dispatchedMs = this.#nowMs;
    trace.dispatchMs = trace.dispatchedMs - trace.startMs;
    trace.name = lastCommand === 'NULL' ? (trace.command?.name ?? UNKNOWN_COMMAND) : lastCommand;
    if (!closed) trace.keys = this.#keysOf(trace);
    // An immediate reply has no slot.
    if (replies.slots.tail === this.#token) trace.bytes += Math.max(0, replies.out.length - this.#outBytes);
    else if (replies.slots.isOpen(this.#token) && !closed) {
      // A reply that was computed at once only waits for the replies before it.
      if (replies.slots.phase(this.#token) !== PHASE.pending) trace.settledMs = trace.dispatchedMs;
      return;
    }
    this.#count(this.#token, trace, trace.dispatchedMs);
  }

  #keysOf({ command }: Trace): Keys {
    const { request, transaction } = this.#connection;
    const queued = this.#queued;
    const own = keysOf(command, request);
    if (transaction === null) {
      this.#queued = NO_KEYS;
      return command?.name === 'exec' ? queued : own;
    }
    const keys = queued.keys.length < KEYS_MAX ? [...queued.keys, ...own.keys].slice(0, KEYS_MAX) : queued.keys;
    this.#queued = { keys, keyCount: queued.keyCount + own.keyCount };
    return NO_KEYS;
  }

  /** The replica begins to read for a slot, or to encode its reply. `executedMs` is the time of a read at another replica. */
  onWork(token: number, executedMs = 0): void {
    const trace = this.#open.get(token);
    if (trace === undefined || trace === this.#current) return;
    trace.workingSinceMs = this.#nowMs;
    trace.executedMs += executedMs;
  }

  onBlocked(token: number): void {
    const trace = this.#open.get(token);
    if (trace !== undefined) trace.hasBlocked = true;
  }

  onSettled(token: number, phase: Phase, payload: unknown): void {
    const trace = this.#open.get(token);
    if (trace === undefined || trace === this.#current) return;
    const nowMs = (trace.settledMs = this.#nowMs);
    trace.hasFailed = phase === PHASE.error;
    trace.executedMs += nowMs - (trace.workingSinceMs ?? nowMs);
    if (phase === PHASE.result) trace.executedMs += (payload as CommandResult).executedMs ?? 0;
    trace.workingSinceMs = null;
  }

  onWritten(token: number, bytes: number): void {
    const trace = this.#open.get(token);
    if (trace === undefined) return;
    trace.bytes += bytes;
    if (trace === this.#current) return;
    const nowMs = this.#nowMs;
    const workMs = nowMs - (trace.workingSinceMs ?? nowMs);
    if (trace.settledMs === null) trace.executedMs += workMs;
    else trace.encodeMs = workMs;
    this.#count(token, trace, nowMs);
  }

  /** Counts the requests that a closed connection leaves unanswered. */
  close(): void {
    for (const [token, trace] of this.#open) if (trace !== this.#current) this.#count(token, trace, this.#nowMs);
  }

  #count(token: number, trace: Trace, nowMs: number): void {
    this.#open.delete(token);
    const { address, name, principal } = this.#connection;
    const { bytes, command, dispatchMs, encodeMs, executedMs, keys, keyspace, weight } = trace;
    const timeMs = dispatchMs + executedMs + encodeMs;
    const waitsByDesign = trace.hasBlocked || command?.kind === 'wait';
    this.#monitor.count(
      {
        protocol: 'redis',
        user: principal.user ?? 'default',
        // The connections of a pool share their name, and are one client.
        address: name === '' ? address : hostOfAuthor(address),
        name: keptName(name),
        command: trace.name,
        keyspace,
        keys: keys.keys,
        keyCount: keys.keyCount,
        weight,
        timeMs: isPlain(command) && bytes <= CHEAP_BYTES ? Math.min(timeMs, CHEAP_MS_MAX) : timeMs,
        bytes,
      },
      waitsByDesign ? null : this.#latencyOf(trace, nowMs),
    );
    this.#executedMs += executedMs;
  }

  #latencyOf(trace: Trace, nowMs: number): Latency {
    const { arrival, command, encodeMs, executedMs, hasFailed, heavyBeforeMs } = trace;
    const startMs = trace.dispatchedMs ?? nowMs;
    const endMs = trace.settledMs ?? nowMs;
    const earlierMs = trace.followsWrites ? Infinity : this.#executedMs - trace.executedBeforeMs;
    const writes = command?.kind === 'write' || command?.flags.includes('write') === true;
    return {
      wait: { startMs, endMs, executedMs, earlierMs, heavyBeforeMs, writes, hasFailed },
      connectionMs: trace.startMs - arrival.atMs + Math.max(0, nowMs - endMs - encodeMs),
      executingMs: trace.dispatchMs + encodeMs,
      unreadMs: arrival.unreadMs,
    };
  }
}
