import { Buffer } from 'node:buffer';
import { pinHiddenClass } from '../../base/hidden-class.js';
import type { ServerView } from './client.js';
import { assert, InvariantViolation, unreachable } from '../../base/assert.js';
import { toKvorumError, type KvorumError } from '../../base/errors/error.js';
import type { Command, CommandResult, Item, KvReader } from '../../kv/types.js';
import { Accounting, UNKNOWN_COMMAND } from './accounting.js';
import type { CommandOutcome } from './command-usage.js';
import type { AnyReadCommand, RespCommand, PendingPlan } from './commands/command.js';
import type { LoadTraces } from './load-traces.js';
import type { QueryBuffer } from './query-buffer.js';
import { errorLine, type Refusal } from './replies.js';
import { ReplyWriter } from './reply-writer.js';
import { ReplyMode } from './reply-mode.js';
import { PHASE, SlotRing, type Phase } from './slots.js';
import type { Dot } from '../../base/dot.js';
import { keyBytesOf } from './argument-heap.js';
import type { Request } from './request.js';

const MINUS = 45;
const OK_BYTES = '+OK\r\n'.length;
/**
 * Requests are kept by reference, for SLOWLOG and in case a rewind refuses them. From a buffer larger than this, a slot
 * that has its result keeps only a copy of KEPT_HEAD_BYTES.
 */
const KEPT_BUFFER_BYTES = 256 * 1024;
const KEPT_HEAD_BYTES = 1024;
/** Estimated heap bytes of an unanswered command, and of each argument (with its result) beyond a few. */
const COMMAND_HEAP_BYTES = 128;
const ARGUMENT_HEAP_BYTES = 100;
const FEW_ARGUMENTS = 8;
/** The key bytes from which a command's keys are counted, and those of a connection at which further commands wait. */
const LONG_KEYS = { countedBytes: 256, pauseBytes: 256 * 1024 } as const;
const SCRATCH_BYTES_MAX = 64 * 1024;

/** The connection that owns a reply queue. */
interface Owner {
  readonly server: Pick<ServerView, 'argumentHeap' | 'clock' | 'router' | 'stats' | 'times' | 'limits'>;
  readonly address: string;
  readonly name: string;
  /** The full name of the running command. */
  readonly lastCommand: string;
  readonly request: Request;
  /** Dismisses the client if a sentinel may have sent it to this former leader. Returns true in that case. */
  dismissIfMisled(): boolean;
}

/** Follows one request up to its reply, for client tracking. */
export interface ReplyObserver {
  /** True if no later command may start until the reply is written. */
  readonly holdsCommands?: boolean;
  /** True if a light call must pass `beforeSubmit`. */
  readonly needsFootprint?: boolean;
  beforeSubmit?(command: Command): Command;
  /** Called once the request has its slot or its reply. `onWritten` then follows, unless the connection closes. */
  onStarted?(): void;
  onPut?(revision: number, dot: Dot | undefined): void;
  onResult?(result: CommandResult): void;
  /** Gets what a read has found in `reader`, and returns what is to be answered. */
  onFound?(found: unknown, reader: KvReader): unknown;
  /** Called between this reply and the next. */
  onWritten(slot: number, isError: boolean): void;
}

/** The state of a slot whose reply was computed immediately and waits for earlier replies. */
class LocalReply {
  readonly command: string;
  readonly isRefused: boolean;

  constructor(command: string, isRefused: boolean) {
    this.command = command;
    this.isRefused = isRefused;
  }
}

/**
 * The replies of one connection: slots in request order, and the encoded bytes that are ready to send. While more than
 * `pauseBytes` are unsent, results stay in their slots as references into the store, so a slow reader costs no copies.
 */
export class ReplyQueue {
  readonly out: ReplyWriter;
  readonly slots = new SlotRing();
  /** The first slot whose reply is omitted, so that the dismissed client repeats the remaining requests at the leader. */
  #omittedFrom = Infinity;
  readonly accounting: Accounting;
  readonly replyMode = new ReplyMode();
  /** The number of slots that wait for a keyspace; `pendingWrites` counts the writes among them. */
  pending = 0;
  pendingWrites = 0;
  /** Bytes that the socket holds, as of the last flush. */
  socketBytes = 0;
  /** Bytes of encoded replies that wait in their slots. */
  waitingBytes = 0;
  /** The heap that the running request was admitted with (argument-heap.ts), which its slot takes over. */
  admittedBytes = 0;
  /** The observer of the running request, which its slot takes over. */
  observer: ReplyObserver | null = null;
  /** Null unless the load is being sampled. */
  traces: LoadTraces | null = null;
  readonly #observers = new Map<number, ReplyObserver>();
  /** True while an observer `holdsCommands`. */
  isHeld = false;
  readonly #owner: Owner;
  /** The heap and the argument count of each admitted command that awaits its result, by slot. */
  readonly #admitted = new Map<number, { readonly bytes: number; readonly count: number }>();
  readonly #pauseBytes: number;
  /** The argument counts of commands with many arguments, by slot; `#wideArguments` is their sum. */
  readonly #wide = new Map<number, number>();
  #wideArguments = 0;
  /** The slots whose state holds long keys as strings, in order; `#longKeyBytes` is their sum. */
  readonly #longKeys: { readonly token: number; readonly bytes: number }[] = [];
  #longKeyBytes = 0;
  /** The last slot whose request is in a large buffer. */
  #lastLarge = -1;
  /** The connection's input, which begins with the running request. */
  readonly #query: QueryBuffer;
  /** The writer for replies that cannot be sent yet. */
  readonly #scratch: ReplyWriter;
  #isEncoding = false;
  /** The messages that the client has published to itself while a reply is encoded, and their bytes. They follow that reply. */
  #ownMessages: ReplyWriter | null = null;

  constructor(owner: Owner, query: QueryBuffer, wordError?: (message: string) => string) {
    this.#owner = owner;
    this.#query = query;
    const keepAlive = (): void => owner.server.router.keepAlive();
    this.out = new ReplyWriter(keepAlive, wordError);
    this.#scratch = new ReplyWriter(keepAlive, wordError);
    this.#pauseBytes = owner.server.limits.outputPauseBytes;
    this.accounting = new Accounting(owner.server.router, owner.server.times.usage, owner.server.clock);
    pinHiddenClass(this);
  }

  get blocked(): boolean {
    return this.out.length + this.socketBytes >= this.#pauseBytes;
  }

  /** The bytes of replies and messages that the socket does not have yet. */
  get unsentBytes(): number {
    return this.out.length + (this.#ownMessages?.length ?? 0);
  }

  /** Writes a pushed message between two replies. */
  push(bytes: Uint8Array): void {
    if (!this.#isEncoding) return this.out.raw(bytes);
    (this.#ownMessages ??= new ReplyWriter()).raw(bytes);
  }

  /** Makes pushed messages wait for the next reply, or for `endReply`. */
  beginReply(): void {
    this.#isEncoding = true;
  }

  endReply(): void {
    this.#isEncoding = false;
    if (this.#ownMessages === null) return;
    this.out.raw(this.#ownMessages.take());
    this.#ownMessages = null;
  }

  /** An estimate of the heap that the commands in the slots take. */
  get heapBytes(): number {
    if (this.#wideArguments > 0) this.#forgetAnswered();
    return this.slots.size * COMMAND_HEAP_BYTES + this.#wideArguments * ARGUMENT_HEAP_BYTES + this.#heldKeyBytes();
  }

  #heldKeyBytes(): number {
    while (this.#longKeyBytes > 0 && (this.#longKeys[0]?.token ?? Infinity) < this.slots.head)
      this.#longKeyBytes -= this.#longKeys.shift()?.bytes ?? 0;
    return this.#longKeyBytes;
  }

  #countKeys(token: number, command: RespCommand): void {
    const bytes = keyBytesOf(command, this.#owner.request);
    if (bytes < LONG_KEYS.countedBytes) return;
    this.#longKeys.push({ token, bytes });
    this.#longKeyBytes += bytes;
  }

  #forgetAnswered(): void {
    for (const [token, count] of this.#wide) {
      if (token >= this.slots.head) return;
      this.#wide.delete(token);
      this.#wideArguments -= count;
    }
  }

  /** True if no further command may run until replies have been sent. */
  get full(): boolean {
    return this.blocked || this.waitingBytes >= this.#pauseBytes || this.#heldKeyBytes() >= LONG_KEYS.pauseBytes;
  }

  #encoded(): Buffer {
    this.waitingBytes += this.#scratch.length;
    // The scratch buffer never shrinks, so a large one is handed over instead of being kept.
    if (this.#scratch.capacity <= SCRATCH_BYTES_MAX) return this.#scratch.takeCopy();
    const bytes = this.#scratch.take();
    this.#scratch.forget();
    return bytes;
  }

  /** Opens a slot for a result that arrives later, and returns its token. */
  open(command: RespCommand, state: unknown, startedMs: number): number {
    this.pending++;
    if (command.kind === 'write') this.pendingWrites++;
    const token = this.slots.open(command, state, startedMs);
    const { count } = this.#owner.request;
    if (this.admittedBytes > 0 && (command.kind === 'read' || command.kind === 'write')) {
      this.#admitted.set(token, { bytes: this.admittedBytes, count });
      this.#owner.server.argumentHeap.take(this.admittedBytes);
    } else {
      if (count > FEW_ARGUMENTS) this.#countWide(token, count);
      // The arguments of a script are mostly values, and stay bytes.
      if (state !== null && command.group !== 'scripting') this.#countKeys(token, command);
    }
    this.replyMode.opened(token);
    this.slots.keepRequest(token, this.#query.bytes, this.#query.start);
    if (this.#query.bytes.length > KEPT_BUFFER_BYTES) this.#lastLarge = token;
    if (this.observer !== null) this.#observe(token, this.observer);
    return token;
  }

  #observe(token: number, observer: ReplyObserver): void {
    this.observer = null;
    this.#observers.set(token, observer);
    this.isHeld ||= observer.holdsCommands === true;
    observer.onStarted?.();
  }

  observerOf(token: number): ReplyObserver | undefined {
    return this.#observers.size === 0 ? undefined : this.#observers.get(token);
  }

  #tellObserver(token: number, isError: boolean): void {
    const observer = this.#observers.get(token);
    this.#observers.delete(token);
    if (observer?.holdsCommands === true) this.isHeld = false;
    observer?.onWritten(token, isError);
  }

  #countWide(token: number, count: number): void {
    this.#wide.set(token, count);
    this.#wideArguments += count;
  }

  /** Ends the admission of a command whose result has arrived, so that a client that reads no replies delays no other. */
  releaseHeap(token: number): void {
    const admitted = this.#admitted.get(token);
    if (admitted === undefined) return;
    this.#admitted.delete(token);
    this.#owner.server.argumentHeap.release(admitted.bytes);
    if (token >= this.slots.head) this.#countWide(token, admitted.count);
  }

  #shortenRequest(token: number): void {
    const { head, start = 0 } = this.slots.request(token) ?? {};
    if (head !== undefined && head.length > KEPT_BUFFER_BYTES)
      this.slots.keepRequest(token, Buffer.from(head.subarray(start, start + KEPT_HEAD_BYTES)), 0);
  }

  #onAnswered(command: RespCommand | null, tookMs: number, request: ReturnType<SlotRing['request']>): void {
    const { address, name, server } = this.#owner;
    if (command === null || request === null || tookMs < server.times.thresholdMs) return;
    server.times.record(command, tookMs, request, { address, name });
  }

  /** Settles a slot with `+OK`. This is the hot path of SET, whose slot is usually the head. */
  settleOk(token: number): void {
    if (!this.#isNext(token)) return this.settle(token, PHASE.ok, null);
    this.pendingWrites--;
    this.out.ok();
    this.traces?.onWritten(token, OK_BYTES);
    this.#onWritten(token);
  }

  /** Settles a slot with a value, or nil. This is the hot path of GET. */
  settleValue(token: number, value: Item | undefined): void {
    if (!this.#isNext(token) || value?.type !== undefined) return this.settle(token, PHASE.found, value);
    const { length } = this.out;
    if (value === undefined) this.out.nil();
    else this.out.stored(value.source, value.start, value.end);
    this.traces?.onWritten(token, this.out.length - length);
    this.#onWritten(token);
  }

  /** True if the slot's reply may be encoded at once, without being stored in the slot. */
  #isNext(token: number): boolean {
    return token === this.slots.head && !this.blocked && !this.replyMode.waiting;
  }

  #onWritten(token: number): void {
    const { slots } = this;
    const command = slots.command(token);
    assert(command !== null && slots.phase(token) === PHASE.pending, 'a slot is answered once');
    this.pending--;
    const tookMs = this.accounting.answered(command.name, 'ok', slots.startedMs(token));
    if (tookMs >= this.#owner.server.times.thresholdMs) this.#onAnswered(command, tookMs, slots.request(token));
    slots.advance();
    if (this.#observers.size > 0) this.#tellObserver(token, false);
    if (this.#admitted.size > 0) this.releaseHeap(token);
    if (slots.head < slots.tail && slots.phase(slots.head) !== PHASE.pending) this.writeReady();
  }

  settle(token: number, phase: Phase, payload: unknown): void {
    this.pending--;
    if (this.slots.command(token)?.kind === 'write') this.pendingWrites--;
    this.slots.settle(token, phase, payload);
    this.traces?.onSettled(token, phase, payload);
    if (token === this.slots.head) this.writeReady();
    if (token <= this.#lastLarge && token >= this.slots.head) this.#shortenRequest(token);
    if (this.#admitted.size > 0) this.releaseHeap(token);
  }

  /** Settles a slot with the reply of an asynchronous or blocked command. */
  answer(token: number, write: (out: ReplyWriter) => void): void {
    const out = this.#scratch;
    out.version = this.out.version;
    write(out);
    this.settle(token, PHASE.bytes, this.#encoded());
  }

  fail(token: number, error: KvorumError): void {
    this.#owner.server.router.countRefused('resp', error.code);
    if (error.code === 'not_leader' && this.#owner.dismissIfMisled())
      this.#omittedFrom = Math.min(this.#omittedFrom, token);
    this.settle(token, PHASE.error, error);
  }

  #fullName(command: RespCommand | null): string {
    if (command === null) return UNKNOWN_COMMAND;
    const { lastCommand } = this.#owner;
    return command.subcommands === undefined || lastCommand === 'NULL' ? command.name : lastCommand;
  }

  #countError(mark: number): void {
    const { stats, times } = this.#owner.server;
    stats.errorReplies++;
    times.usage.failedWith(this.out.errorCode(mark));
  }

  /** Writes an immediate reply, in request order. `isRefused` means that the command did not run. */
  local(command: RespCommand | null, startedMs: number, write: (out: ReplyWriter) => void, isRefused = false): void {
    const fullName = this.#fullName(command);
    const { bytes: head, start } = this.#query; // The command may close the connection, which clears the buffer.
    const { observer } = this;
    const direct = this.slots.size === 0;
    const out = direct ? this.out : this.#scratch;
    out.version = this.out.version;
    const { mark } = out;
    this.#isEncoding = true;
    try {
      write(out);
    } catch (error) {
      // A bug in one command fails that command, not the replica.
      out.rewind(mark);
      out.error(errorLine(toKvorumError(error)));
    }
    const rejected = out.firstByte(mark) === MINUS;
    if (direct) {
      if (rejected) this.#countError(mark);
      const isMessage = command?.kind === 'barrier' && command.sendsMessages === true && !rejected;
      if (this.replyMode.now && !isMessage) out.rewind(mark);
      const tookMs = this.accounting.answered(fullName, outcomeOf(rejected, isRefused), startedMs);
      this.#onAnswered(command, tookMs, { head, start });
    } else {
      const token = this.slots.open(command, new LocalReply(fullName, isRefused), startedMs);
      this.replyMode.opened(token);
      this.slots.settle(token, PHASE.bytes, this.#encoded());
    }
    this.endReply();
    if (observer === null) return;
    // A direct reply has no slot, and borrows the number of the one before it.
    this.#observe(this.slots.tail - 1, observer);
    if (direct) this.#tellObserver(this.slots.tail - 1, rejected);
  }

  /** Replies with an error. `isRefused` counts the command as rejected before it ran, rather than as failed. */
  refuse(command: RespCommand | null, refusal: Refusal, startedMs: number, isRefused = false): void {
    this.#owner.server.router.countRefused('resp', refusal.code);
    const isOmitted = refusal.code === 'not_leader' && this.#owner.dismissIfMisled();
    this.local(command, startedMs, (out) => (isOmitted ? undefined : out.error(refusal.message)), isRefused);
  }

  /** Encodes replies from the head of the queue, until one is pending or the socket is congested. */
  writeReady(): void {
    const { slots } = this;
    while (slots.head < slots.tail && !this.blocked) {
      const phase = slots.phase(slots.head);
      if (phase === PHASE.pending) return;
      const token = slots.head;
      const isError = this.#write(token, phase);
      slots.advance();
      if (this.#observers.size > 0) this.#tellObserver(token, isError);
    }
  }

  /** True if the reply at the head of the queue is ready to be encoded. */
  get ready(): boolean {
    return this.slots.size > 0 && this.slots.phase(this.slots.head) !== PHASE.pending;
  }

  /** Returns true for an error reply. */
  #write(token: number, phase: Phase): boolean {
    const { slots, out } = this;
    const { length, mark } = out;
    this.#isEncoding = true;
    this.traces?.onWork(token);
    try {
      this.#encode(token, phase);
    } catch (error) {
      out.rewind(mark);
      out.error(errorLine(toKvorumError(error)));
    }
    const rejected = out.firstByte(mark) === MINUS;
    if (rejected) this.#countError(mark);
    if (this.replyMode.ends(token) || token >= this.#omittedFrom) out.rewind(mark);
    this.traces?.onWritten(token, out.length - length);
    this.endReply();
    const command = slots.command(token);
    const state = slots.state(token);
    const local = state instanceof LocalReply ? state : null;
    const outcome = isUnknown(phase, slots.payload(token)) ? 'unknown' : outcomeOf(rejected, local?.isRefused === true);
    const name = local?.command ?? command?.name ?? UNKNOWN_COMMAND;
    const tookMs = this.accounting.answered(name, outcome, slots.startedMs(token));
    if (tookMs >= this.#owner.server.times.thresholdMs) this.#onAnswered(command, tookMs, slots.request(token));
    return rejected;
  }

  #encode(token: number, phase: Phase): void {
    const { slots, out } = this;
    const payload = slots.payload(token);
    switch (phase) {
      case PHASE.ok:
        out.ok();
        return;
      case PHASE.bytes:
        this.waitingBytes -= (payload as Uint8Array).length;
        out.raw(payload as Uint8Array);
        return;
      case PHASE.found:
        (slots.command(token) as AnyReadCommand).answer(out, payload);
        return;
      case PHASE.result:
        (slots.state(token) as PendingPlan).answer(out, payload as CommandResult);
        return;
      case PHASE.error:
        out.error(errorLine(payload as KvorumError));
        return;
      case PHASE.pending:
        throw new InvariantViolation('a pending slot has no reply');
      default:
        unreachable(phase);
    }
  }
}

function outcomeOf(isError: boolean, isRefused: boolean): CommandOutcome {
  if (isRefused) return 'refused';
  return isError ? 'failed' : 'ok';
}

function isUnknown(phase: Phase, payload: unknown): boolean {
  return phase === PHASE.error && (payload as KvorumError).spec.retry === 'outcome-unknown';
}
