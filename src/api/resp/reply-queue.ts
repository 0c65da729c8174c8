import { Buffer } from 'node:buffer';
import type { ServerView } from './client.js';
import { assert, InvariantViolation, unreachable } from '../../base/assert.js';
import { toKvorumError, type KvorumError } from '../../base/errors/error.js';
import type { CommandResult } from '../../kv/types.js';
import { Accounting, UNKNOWN_COMMAND } from './accounting.js';
import type { CommandOutcome } from './command-usage.js';
import type { AnyReadCommand, RespCommand, WritePlan } from './commands/command.js';
import type { QueryBuffer } from './query-buffer.js';
import { errorLine } from './replies.js';
import { ReplyWriter } from './reply-writer.js';
import { Silence } from './silence.js';
import { PHASE, SlotRing, type Phase } from './slots.js';

const MINUS = 45;
/** A request that takes long is shown later. Where it lies in a larger buffer, so much of it is copied. */
const KEPT_BUFFER_BYTES = 256 * 1024;
const KEPT_HEAD_BYTES = 1024;
/** Heap bytes of an unanswered command with few arguments, and of each argument of a wider one, with what was found for it. */
const COMMAND_HEAP_BYTES = 128;
const ARGUMENT_HEAP_BYTES = 100;
const FEW_ARGUMENTS = 8;
const SCRATCH_BYTES_MAX = 64 * 1024;

/** Whose replies they are. */
interface Owner {
  readonly server: Pick<ServerView, 'router' | 'stats' | 'times' | 'limits'>;
  readonly address: string;
  readonly name: string;
  /** The command that runs, with its subcommand. */
  readonly lastCommand: string;
  readonly request: { readonly count: number };
}

/** Of a reply that was known at once, and waits for its turn. */
class LocalReply {
  readonly command: string;
  readonly isRefused: boolean;

  constructor(command: string, isRefused: boolean) {
    this.command = command;
    this.isRefused = isRefused;
  }
}

/**
 * The replies of one connection: slots in request order, and the bytes of those whose turn has come. While more than
 * `pauseBytes` are unsent, answers stay in their slots as references into the store: a slow reader costs no copies.
 */
export class ReplyQueue {
  readonly out = new ReplyWriter();
  readonly slots = new SlotRing();
  readonly accounting: Accounting;
  readonly silence = new Silence();
  /** Slots that wait for a keyspace, and those of them that write. */
  pending = 0;
  pendingWrites = 0;
  /** Bytes that the socket holds, as of the last flush. */
  socketBytes = 0;
  /** Bytes of encoded replies that wait in their slots. */
  waitingBytes = 0;
  readonly #owner: Owner;
  readonly #pauseBytes: number;
  /** The number of arguments by slot, of commands that have many, and the sum. */
  readonly #wide = new Map<number, number>();
  #wideArguments = 0;
  /** Begins with the request that is run. */
  readonly #query: QueryBuffer;
  /** Where replies out of their turn are encoded. */
  readonly #scratch = new ReplyWriter();

  constructor(owner: Owner, query: QueryBuffer) {
    this.#owner = owner;
    this.#query = query;
    this.#pauseBytes = owner.server.limits.outputPauseBytes;
    this.accounting = new Accounting(owner.server.router, owner.server.times.usage);
  }

  get blocked(): boolean {
    return this.out.length + this.socketBytes >= this.#pauseBytes;
  }

  /** An estimate of the heap that the commands in the slots take. */
  get heapBytes(): number {
    if (this.#wideArguments > 0) this.#forgetAnswered();
    return this.slots.size * COMMAND_HEAP_BYTES + this.#wideArguments * ARGUMENT_HEAP_BYTES;
  }

  #forgetAnswered(): void {
    for (const [token, count] of this.#wide) {
      if (token >= this.slots.head) return;
      this.#wide.delete(token);
      this.#wideArguments -= count;
    }
  }

  /** No further command should run until replies were sent. */
  get full(): boolean {
    return this.blocked || this.waitingBytes >= this.#pauseBytes;
  }

  #encoded(): Buffer {
    this.waitingBytes += this.#scratch.length;
    // The scratch buffer keeps its size: a large one is given away.
    if (this.#scratch.capacity <= SCRATCH_BYTES_MAX) return this.#scratch.takeCopy();
    const bytes = this.#scratch.take();
    this.#scratch.forget();
    return bytes;
  }

  /** A slot that a keyspace will answer. */
  open(command: RespCommand, state: unknown, startedMs: number): number {
    this.pending++;
    if (command.kind === 'write') this.pendingWrites++;
    const token = this.slots.open(command, state, startedMs);
    const { count } = this.#owner.request;
    if (count > FEW_ARGUMENTS) {
      this.#wide.set(token, count);
      this.#wideArguments += count;
    }
    this.silence.opened(token);
    if (this.#owner.server.times.thresholdMs < Infinity) this.#keepRequest(token);
    return token;
  }

  #keepRequest(token: number): void {
    const { bytes, start } = this.#query;
    if (bytes.length <= KEPT_BUFFER_BYTES) this.slots.keepRequest(token, bytes, start);
    else this.slots.keepRequest(token, Buffer.from(bytes.subarray(start, start + KEPT_HEAD_BYTES)), 0);
  }

  #onAnswered(command: RespCommand | null, tookMs: number, request: ReturnType<SlotRing['request']>): void {
    const { address, name, server } = this.#owner;
    if (command === null || request === null || tookMs < server.times.thresholdMs) return;
    server.times.record(command, tookMs, request, { address, name });
  }

  /** The hot path: `+OK` for a slot that is most often the head. */
  settleOk(token: number): void {
    const { slots } = this;
    if (token !== slots.head || this.blocked || this.silence.waiting) {
      this.settle(token, PHASE.ok, null);
      return;
    }
    assert(slots.phase(token) === PHASE.pending, 'a slot is answered once');
    this.pending--;
    this.pendingWrites--;
    this.out.ok();
    const tookMs = this.accounting.answered('set', 'ok', slots.startedMs(token));
    if (tookMs >= this.#owner.server.times.thresholdMs)
      this.#onAnswered(slots.command(token), tookMs, slots.request(token));
    slots.advance();
    if (slots.head < slots.tail && slots.phase(slots.head) !== PHASE.pending) this.writeReady();
  }

  settle(token: number, phase: Phase, payload: unknown): void {
    this.pending--;
    if (this.slots.command(token)?.kind === 'write') this.pendingWrites--;
    this.slots.settle(token, phase, payload);
    if (token === this.slots.head) this.writeReady();
  }

  /** A reply that came to be known later. */
  answer(token: number, write: (out: ReplyWriter) => void): void {
    const out = this.#scratch;
    out.version = this.out.version;
    write(out);
    this.settle(token, PHASE.bytes, this.#encoded());
  }

  fail(token: number, error: KvorumError): void {
    this.#owner.server.router.countRefused('resp', error.code);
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

  /** A reply that is known at once. It still waits for its turn. `isRefused`: the command was not run. */
  local(command: RespCommand | null, startedMs: number, write: (out: ReplyWriter) => void, isRefused = false): void {
    const fullName = this.#fullName(command);
    const { bytes: head, start } = this.#query; // The command may close the connection, which clears the buffer.
    const direct = this.slots.size === 0;
    const out = direct ? this.out : this.#scratch;
    out.version = this.out.version;
    const { mark } = out;
    try {
      write(out);
    } catch (error) {
      // A bug in one command costs its caller an error, not everyone the replica.
      out.rewind(mark);
      out.error(errorLine(toKvorumError(error)));
    }
    if (direct) {
      const rejected = out.firstByte(mark) === MINUS;
      if (rejected) this.#countError(mark);
      const isMessage = command?.kind === 'barrier' && command.sendsMessages === true && !rejected;
      if (this.silence.now && !isMessage) out.rewind(mark);
      const tookMs = this.accounting.answered(fullName, outcomeOf(rejected, isRefused), startedMs);
      this.#onAnswered(command, tookMs, { head, start });
    } else {
      const token = this.slots.open(command, new LocalReply(fullName, isRefused), startedMs);
      this.silence.opened(token);
      this.slots.settle(token, PHASE.bytes, this.#encoded());
    }
  }

  /** Writes replies from the head on, until one is pending or the socket is behind. */
  writeReady(): void {
    const { slots } = this;
    while (slots.head < slots.tail && !this.blocked) {
      const phase = slots.phase(slots.head);
      if (phase === PHASE.pending) return;
      this.#write(slots.head, phase);
      slots.advance();
    }
  }

  /** True when a reply could be written that has not been. */
  get ready(): boolean {
    return this.slots.size > 0 && this.slots.phase(this.slots.head) !== PHASE.pending;
  }

  #write(token: number, phase: Phase): void {
    const { slots, out } = this;
    const { mark } = out;
    try {
      this.#encode(token, phase);
    } catch (error) {
      out.rewind(mark);
      out.error(errorLine(toKvorumError(error)));
    }
    const rejected = out.firstByte(mark) === MINUS;
    if (rejected) this.#countError(mark);
    if (this.silence.ends(token)) out.rewind(mark);
    const command = slots.command(token);
    const state = slots.state(token);
    const local = state instanceof LocalReply ? state : null;
    const outcome = isUnknown(phase, slots.payload(token)) ? 'unknown' : outcomeOf(rejected, local?.isRefused === true);
    const name = local?.command ?? command?.name ?? UNKNOWN_COMMAND;
    const tookMs = this.accounting.answered(name, outcome, slots.startedMs(token));
    if (tookMs >= this.#owner.server.times.thresholdMs) this.#onAnswered(command, tookMs, slots.request(token));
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
        (slots.state(token) as WritePlan).answer(out, payload as CommandResult);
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
