import type { Quota } from '../../access/quota.js';
import { unreachable } from '../../base/assert.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { LIMITS } from '../../base/limits.js';
import { isSentinelEvent } from '../../base/sentinel-events.js';
import { arityMatches, admitsLastWord } from '../../commands/facts.js';
import { tooMuch } from '../quota.js';
import { heapOfRequest, tooMuchHeap, UNCOUNTED_BYTES } from './argument-heap.js';
import { Blocked } from './blocked.js';
import { tooManyArguments } from './checks.js';
import { findCommand, fullName, unknownCommand } from './command-lookup.js';
import type {
  Answer,
  AnyReadCommand,
  LaterCommand,
  LocalCommand,
  RespCommand,
  WaitCommand,
  WriteCommand,
} from './commands/command.js';
import { awaitOwnMessages, refusedWhileSubscribed } from './commands/pubsub.js';
import { endTransaction, enqueue, execAsRead, isQueued } from './commands/transactions.js';
import { DataCommands, type DispatchedConnection } from './data-commands.js';
import { Refusal, wrongArity } from './replies.js';
import type { Request } from './request.js';
import { readKept } from './request-scanner.js';
import { refusedTo } from './rights.js';
import { maxMemoryRefusal } from './max-memory.js';
import { needsMemory } from './metadata.js';
import { observerOf } from './tracking/tracked-request.js';

/** A removed replica closes these without a reply. ioredis repeats them after a reconnect, where an error ends the process as an unhandled rejection. */
const SUBSCRIBING: ReadonlySet<string> = new Set(['psubscribe', 'ssubscribe', 'subscribe']);

/** A client keeps its list of sentinels, and subscribes at each of them, also at a removed replica. */
function subscribesToSentinel({ name }: RespCommand, request: Request): boolean {
  if (name !== 'subscribe' && name !== 'psubscribe') return false;
  for (let at = 1; at < request.count; at++) if (!isSentinelEvent(request.byteString(at))) return false;
  return true;
}

const NOT_QUEUED = new Refusal('ERR There is no transaction');

/** The arguments up to which the heap of a command is not even estimated. */
const FEW_ARGUMENTS = 32;

/** Checks the requests of one connection, and runs them here or passes them on as data commands. */
export class Dispatcher {
  readonly data: DataCommands;
  readonly #connection: DispatchedConnection;
  /** The pending commands, if there are any, are a WAIT or overlapping reads. Data commands wait for their replies. */
  #awaited: 'wait' | 'overlapping' | null = null;
  #blocked: Blocked | null = null;
  #isHeld = false;
  /** The current request has been charged to the quota. */
  #isCounted = false;
  /** The `before` of the scanned request's command was called. */
  #isPrepared = false;
  /** The current request has a place in the queue of the server's ArgumentHeap. */
  #awaitsHeap = false;

  constructor(connection: DispatchedConnection) {
    this.#connection = connection;
    this.data = new DataCommands(connection);
  }

  /** True while an asynchronous command is in progress, and no other may start. */
  get isHeld(): boolean {
    return this.#isHeld || this.data.isHeld || this.#connection.gate.isHeld || this.#connection.replies.isHeld;
  }

  /** True while the connection is blocked in WAIT. */
  get waits(): boolean {
    return this.#awaited === 'wait' && this.#connection.replies.pending > 0;
  }

  /** Ends a blocked command. Returns false if there is none. */
  unblock(withError: boolean): boolean {
    return (this.data.blocking ?? this.#blocked)?.unblock(withError) === true;
  }

  /** Runs the connection's current request. Returns false if it must be retried after the next reply or flush. */
  dispatch(nowMs: number): boolean {
    const connection = this.#connection;
    const { request, server } = connection;
    if (this.#isFull()) return false;
    const command = findCommand(request);
    connection.lastCommand = command === undefined ? 'NULL' : fullName(command, request);
    if (command === undefined) {
      this.#abort();
      connection.replies.refuse(null, unknownCommand(request), nowMs, true);
    } else if (!arityMatches(command.arity, request.count) && !admitsLastWord(command, request.argumentsAfter(0))) {
      this.#abort();
      connection.replies.refuse(command, wrongArity(command.name), nowMs, true);
    } else {
      const isRemoved = server.router.departure.stage === 'removed' && !subscribesToSentinel(command, request);
      if (isRemoved && SUBSCRIBING.has(command.name)) {
        connection.dismiss();
        return false;
      }
      const admission = this.#admit(command);
      if (admission === false) return false;
      const full = maxMemoryRefusal(connection);
      const refusal =
        (admission === true ? null : admission) ??
        (server.quota === null ? null : this.#exceeded(server.quota, command, nowMs)) ??
        (connection.principal.unlimited ? null : refusedTo(connection, command, request)) ??
        (isRemoved ? this.#refusedAfterRemoval(command) : null) ??
        (full !== null && needsMemory(command, request) ? full : null);
      if (refusal !== null) {
        this.#abort(refusal);
        connection.replies.refuse(command, refusal, nowMs, true);
      } else if (connection.subscriber.active && this.#isRefusedWhileSubscribed(command, nowMs)) {
        // The refusal has been written as the reply.
      } else if (server.pause.holds(connection, command) || this.#holds(command)) {
        return false;
      } else if (isQueued(connection, command)) {
        this.#queue(command, nowMs);
      } else if (!this.#start(command, nowMs)) {
        return false;
      } else if (server.monitors.active) {
        server.monitors.show(command, request, connection);
      }
    }
    return this.#onDispatched(nowMs);
  }

  /** Answers a request that the scanner has discarded. Returns false if that must be retried, like `dispatch`. */
  refuseUnread(refusal: Refusal, nowMs: number): boolean {
    if (this.#isFull()) return false;
    const connection = this.#connection;
    connection.lastCommand = 'NULL';
    this.#abort(refusal);
    connection.replies.refuse(null, refusal, nowMs, true);
    return this.#onDispatched(nowMs);
  }

  /** True if no command may start until the client has read replies. Other clients do not wait behind this one then. */
  #isFull(): boolean {
    const { replies, server } = this.#connection;
    if (!replies.full && replies.slots.size < server.limits.outstandingCommands) return false;
    this.#stopAwaitingHeap();
    return true;
  }

  #stopAwaitingHeap(): void {
    if (this.#awaitsHeap) this.#connection.server.argumentHeap.leave(this.#connection);
    this.#awaitsHeap = false;
  }

  /** Admits the heap for the arguments of a request, before any check has made objects of them. False: it has to wait. */
  #admit(command: RespCommand): Refusal | boolean {
    const connection = this.#connection;
    const { replies, request, server, transaction } = connection;
    const isExec = transaction !== null && command.name === 'exec';
    replies.admittedBytes = 0;
    if (request.count <= FEW_ARGUMENTS && !isExec) return true;
    const bytes = isExec ? transaction.heapBytes : heapOfRequest(command, request);
    if (bytes <= UNCOUNTED_BYTES) return true;
    const { argumentHeap } = server;
    const refusal =
      tooManyArguments(command, request.count) ??
      (bytes > argumentHeap.limitBytes ? tooMuchHeap(argumentHeap.limitBytes) : null);
    if (refusal !== null || isQueued(connection, command)) return refusal ?? true;
    // The checks of such a command are too slow to be repeated while it waits for earlier ones.
    if (request.count > LIMITS.unmeteredArguments && replies.pending > 0) return false;
    this.#awaitsHeap = !argumentHeap.admits(connection, bytes);
    if (this.#awaitsHeap) return false;
    replies.admittedBytes = bytes;
    return true;
  }

  #onDispatched(nowMs: number): true {
    const connection = this.#connection;
    const { server } = connection;
    this.#stopAwaitingHeap();
    this.#isCounted = this.#isPrepared = false;
    // As in Redis, CLIENT CACHING outlasts other CLIENT commands, and holds for a whole transaction.
    const tracker = server.tracking?.trackerOf(connection);
    if (tracker?.isException === true)
      tracker.isException = connection.transaction !== null || connection.lastCommand.startsWith('client|');
    connection.commandsProcessed++;
    server.stats.commandsProcessed++;
    server.stats.commandRate.count(nowMs);
    // A suppressed reply schedules no flush, but answered commands are counted during one.
    if (connection.replyMode.next()) connection.scheduleFlush();
    return true;
  }

  /**
   * Refuses the request if the client is over its quota. A request that is retried is charged only once. SELECT is never
   * refused, because a client that ignores the error would go on in another database.
   */
  #exceeded(quota: Quota, command: RespCommand, nowMs: number): Refusal | null {
    if (this.#isCounted) return null;
    this.#isCounted = true;
    const name = this.#connection.quotaName;
    const waitMs = name === null ? 0 : quota.request(name, nowMs);
    return waitMs === 0 || command.name === 'select' ? null : Refusal.of(tooMuch(waitMs));
  }

  /** A removed replica gets no more writes or messages. It closes the connection too, so that the client goes elsewhere. */
  #refusedAfterRemoval({ group }: RespCommand): Refusal | null {
    if (group === 'connection' || group === 'server') return null;
    const connection = this.#connection;
    connection.dismiss();
    return Refusal.of(new KvorumError('not_member', `${connection.server.router.self} was removed from the cluster`));
  }

  /** True if the request has to wait for its command's `before`. Scripts and EXEC first wait for the feature level. */
  #holds(command: RespCommand): boolean {
    if (this.#isPrepared || (command.before === undefined && command.group !== 'scripting')) return false;
    const connection = this.#connection;
    // The `before` of a command that is not ready must not overtake the commands that it waits for.
    if (command.kind === 'write' && command.isReady?.(connection, connection.replies.pending) === false) return true;
    const settling = connection.server.router.featureLevel?.settling ?? awaitOwnMessages(connection, command);
    this.#isPrepared = settling === null;
    const ready = settling ?? command.before?.(connection, connection.request) ?? null;
    if (ready === null) return false;
    this.#isHeld = true;
    void ready.finally(() => {
      this.#isHeld = false;
      connection.scheduleFlush();
    });
    return true;
  }

  #isRefusedWhileSubscribed(command: RespCommand, nowMs: number): boolean {
    const connection = this.#connection;
    const refusal = refusedWhileSubscribed(connection, command, connection.request);
    if (refusal !== null) connection.replies.refuse(command, refusal, nowMs, true);
    return refusal !== null;
  }

  /** Marks the open transaction, if any, so that EXEC aborts. */
  #abort(refusal?: Refusal): void {
    this.#connection.transaction?.abort(refusal);
  }

  #queue(command: RespCommand, nowMs: number): void {
    const connection = this.#connection;
    const { request, server, transaction } = connection;
    const refusal = transaction === null ? NOT_QUEUED : enqueue(connection, transaction, command, request);
    if (refusal === null) {
      connection.replies.local(command, nowMs, (out) => out.simple('QUEUED'));
      if (server.monitors.active) server.monitors.show(command, request, connection);
      return;
    }
    this.#abort(refusal);
    connection.replies.refuse(command, refusal, nowMs, true);
  }

  #start(asked: RespCommand, nowMs: number): boolean {
    const connection = this.#connection;
    const { gate, replies, request, server, transaction } = connection;
    const command = transaction !== null && asked.name === 'exec' ? (execAsRead(connection, request) ?? asked) : asked;
    if (server.tracking !== null || transaction !== null) replies.observer = observerOf(connection, command, request);
    const isStarted = gate.isOpen ? this.#run(command, nowMs) : this.#runPastGate(command, nowMs);
    replies.observer = null;
    if (isStarted && command !== asked) endTransaction(connection);
    return isStarted;
  }

  #runPastGate(command: RespCommand, nowMs: number): boolean {
    const connection = this.#connection;
    const verdict = connection.gate.check(command);
    if (typeof verdict === 'boolean') return verdict && this.#run(command, nowMs);
    const isExec = command.name === 'exec' && connection.transaction !== null;
    if (isExec) endTransaction(connection);
    const discarded = `EXECABORT Transaction discarded because of: ${verdict.message}`;
    this.#abort();
    connection.replies.refuse(command, isExec ? new Refusal(discarded, verdict.code) : verdict, nowMs, true);
    return true;
  }

  #run(command: RespCommand, nowMs: number): boolean {
    const { replies } = this.#connection;
    switch (command.kind) {
      case 'read': {
        const inSteps = command.inSteps?.(this.#connection, this.#connection.request) ?? null;
        return inSteps === null ? this.#inOrder(command, nowMs) : this.#run(inSteps, nowMs);
      }
      case 'write': {
        const across = command.across?.(this.#connection, this.#connection.request) ?? null;
        return across === null ? this.#inOrder(command, nowMs) : this.#run(across, nowMs);
      }
      case 'barrier':
        if (replies.slots.size > 0 || this.data.awaitsWakeUps() || this.data.awaitsPeers(command)) return false;
        if (command.runLater === undefined) this.#runLocal(command, nowMs);
        else this.#answerLater({ ...command, kind: 'later', run: command.runLater }, nowMs);
        return true;
      case 'local': {
        if (command.followsWakeUps === true && this.data.awaitsWakeUps()) return false;
        // A pending script or transaction may have run FLUSHALL, which would delete the writes to the next keyspace.
        if (command.name === 'select' && this.data.flushes !== null && replies.pendingWrites > 0) return false;
        // A read that a rewind refuses runs again in the selected keyspace.
        if (command.name === 'select' && this.#awaited === 'overlapping' && replies.pending > 0) return false;
        const read = command.readFor?.(this.#connection.request);
        if (read !== undefined) return this.#inOrder(read, nowMs);
        const later = command.laterFor?.(this.#connection, this.#connection.request) ?? null;
        if (later !== null) return this.#run(later, nowMs);
        this.#runLocal(command, nowMs);
        return true;
      }
      case 'wait': {
        const read = command.readFor?.(this.#connection.request);
        if (read !== undefined) return this.#inOrder(read, nowMs);
        if (replies.slots.size > 0) return false;
        this.#wait(command, nowMs);
        return true;
      }
      case 'later': {
        const joins = command.overlaps === true && this.#awaited === 'overlapping';
        if ((replies.slots.size > 0 && !joins) || this.data.awaitsBlockedClients(command)) return false;
        this.#answerLater(command, nowMs);
        return true;
      }
      default:
        return unreachable(command);
    }
  }

  /** Starts a data command, unless it follows a WAIT or overlapping reads that are not answered yet. */
  #inOrder(command: AnyReadCommand | WriteCommand, nowMs: number): boolean {
    if (this.#connection.replies.pending === 0) this.#awaited = null;
    return this.#awaited === null && this.data.start(command, nowMs) === null;
  }

  #runLocal(command: LocalCommand, nowMs: number): void {
    const connection = this.#connection;
    connection.matchSteps = 0;
    connection.replies.local(command, nowMs, (out) => command.run(connection, connection.request, out));
  }

  #wait(command: WaitCommand, nowMs: number): void {
    const connection = this.#connection;
    const waiting = command.prepare(connection.request, connection);
    if (waiting instanceof Refusal) {
      connection.replies.refuse(command, waiting, nowMs);
      return;
    }
    const atOnce = waiting.poll(false);
    if (atOnce !== null) {
      connection.replies.local(command, nowMs, atOnce);
      return;
    }
    this.#awaited = 'wait';
    this.#blocked = new Blocked(connection, command, waiting, nowMs);
  }

  #answerLater(command: LaterCommand, nowMs: number): void {
    const connection = this.#connection;
    const { replies } = connection;
    const found = command.run(connection, connection.request);
    if (!(found instanceof Promise)) {
      replies.local(command, nowMs, found);
      return;
    }
    const token = replies.open(command, null, nowMs);
    const holds = command.overlaps !== true;
    if (holds) this.#isHeld = true;
    else this.#awaited = 'overlapping';
    const end = (settle: () => void): void => {
      if (holds) this.#isHeld = false;
      if (connection.closed) return;
      settle();
      connection.scheduleFlush();
    };
    const onAnswer = (answer: Answer): void => end(() => replies.answer(token, answer));
    const onError = (error: unknown): void => end(() => replies.fail(token, toKvorumError(error)));
    found.then(onAnswer, (error: unknown) => {
      if (toKvorumError(error).code !== 'rewinding') return onError(error);
      const attempt = (isRepeated: boolean): Answer | Promise<Answer> =>
        isRepeated ? this.#runAgain(command, token) : found;
      connection.rewindWait.outlast(attempt).then(onAnswer, onError);
    });
  }

  /** Uses the connection's own request, since a command that was made for one request may refer to that object. */
  #runAgain(command: LaterCommand, token: number): Answer | Promise<Answer> {
    const { replies, request, server } = this.#connection;
    readKept(replies.slots, token, server.limits, request);
    const found = command.run(this.#connection, request);
    request.release();
    return found;
  }
}
