import type { Quota } from '../../access/quota.js';
import { unreachable } from '../../base/assert.js';
import { revision } from '../../base/brand.js';
import { toKvorumError } from '../../base/errors/error.js';
import { hashSlot } from '../../base/hash-slot.js';
import { LIMITS } from '../../base/limits.js';
import { keysOfCommand } from '../../commands/command-keys.js';
import type { Arguments } from '../../commands/definition.js';
import { arityMatches } from '../../commands/facts.js';
import { callNamed, keysOf } from '../../commands/table.js';
import type { Wait } from '../../commands/wait.js';
import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { Command, CommandResult } from '../../kv/types.js';
import type {
  Consistency,
  Keyspace,
  ReadOptions,
  ReadWaiter,
  WriteOptions,
  WriteWaiter,
} from '../../replica/router.js';
import { currentConsistency } from '../../replica/routing/supply.js';
import { tooMuch } from '../quota.js';
import { heapOfRequest, tooMuchHeap, UNCOUNTED_BYTES } from './argument-heap.js';
import { Blocked } from './blocked.js';
import { BlockingCall } from './blocking-call.js';
import { checkKey, checkValue, tooManyArguments } from './checks.js';
import type { Client } from './client.js';
import { GET, SET } from './commands/calls.js';
import type {
  AnyReadCommand,
  LaterCommand,
  LocalCommand,
  RespCommand,
  WaitCommand,
  WriteCommand,
} from './commands/command.js';
import { refusedWhileSubscribed } from './commands/pubsub.js';
import { COMMANDS } from './commands/registry.js';
import { cString } from './commands/subcommands.js';
import { enqueue, isQueued, refusedInTransaction } from './commands/transactions.js';
import { HeavyWindow } from './heavy-window.js';
import { leaderlessRefusal } from './leaderless.js';
import { subcommandNamed } from './metadata.js';
import { PlacedSession, type SessionRequest } from './placed-session.js';
import { redisAddress } from './redis-address.js';
import { Refusal, wrongArity } from './replies.js';
import { RepeatedReads, type RepeatingConnection } from './repeated-reads.js';
import type { Request } from './request.js';
import { refusedTo } from './rights.js';
import { readAs, writeRefusal } from './semisync.js';
import { masterOf, ownPartitions, ownShard, type ShardedServer } from './shards.js';

/** The result of a write that needs no log entry. */
const NOTHING_DONE: CommandResult = { revision: revision(0), operations: [], error: null, duplicate: false };

/** A write replaces all siblings, because the Redis protocol carries no causal context. */
const REPLACES_ALL: WriteOptions = { replacesAll: true };

const NOT_QUEUED = new Refusal('ERR There is no transaction');

/** The arguments up to which the heap of a command is not even estimated. */
const FEW_ARGUMENTS = 32;

const NO_BYTES = new Uint8Array(0);

/** A reusable reference to the bytes of a key or value, for Keyspace.put. */
interface MutableRef {
  source: Uint8Array;
  start: number;
  end: number;
}

/** The connection, as its dispatcher uses it. */
export interface DispatchedConnection extends Client, ReadWaiter, RepeatingConnection, WriteWaiter {
  readonly keyspace: Keyspace;
  readonly request: Request;
  /** The name under which the connection's requests are counted; null if it has no quota. */
  readonly quotaName: string | null;
  /** The client has closed its half of the connection, or the server is shutting down. */
  readonly hasInputEnded: boolean;
  lastCommand: string;
  dismiss(): void;
}

/**
 * Routes the requests of one connection to local handlers and keyspaces.
 *
 * Invariant (program order): a read sees the connection's earlier writes and none of its later ones. A read that
 * follows pending writes is ordered among them if the keyspace supports that. Otherwise it waits for their replies, as
 * a write does that follows pending reads.
 */
export class Dispatcher {
  readonly heavy = new HeavyWindow();
  readonly repeated: RepeatedReads;
  readonly #connection: DispatchedConnection;
  readonly #key: MutableRef = { source: NO_BYTES, start: 0, end: 0 };
  readonly #value: MutableRef & { ttlMs: number } = { source: NO_BYTES, start: 0, end: 0, ttlMs: 0 };
  /** The pending command, if there is one, is a WAIT. */
  #waits = false;
  #blocked: Blocked | null = null;
  #blocking: BlockingCall | null = null;
  /** A write since the last read has named a key for which a client of this replica waits. */
  #mayHaveWoken = false;
  /** An asynchronous command is in progress, and no other may start. */
  isHeld = false;
  /** The slot of the last read of a range of keys. */
  #rangeSlot = -1;
  /** The current request has been charged to the quota. */
  #isCounted = false;
  /** The `before` of the scanned request's command was called. */
  #isPrepared = false;
  /** The current request has a place in the queue of the server's ArgumentHeap. */
  #awaitsHeap = false;
  /** The keyspace of all pending writes, or null if they go to several. */
  #writesTo: Keyspace | null = null;
  /** The sessions in leaderless keyspaces with placed partitions. */
  #sessions: WeakMap<Keyspace, PlacedSession> | null = null;

  constructor(connection: DispatchedConnection) {
    this.#connection = connection;
    this.repeated = new RepeatedReads(connection, (...read) => this.#readAgain(...read));
  }

  /** True while the connection is blocked in WAIT. */
  get waits(): boolean {
    return this.#waits && this.#connection.replies.pending > 0;
  }

  /** The blocking data command in progress, during which no other command may start. */
  get blocking(): BlockingCall | null {
    if (this.#blocking?.hasEnded === true) this.#blocking = null;
    return this.#blocking;
  }

  /** Ends a blocked command. Returns false if there is none. */
  unblock(withError: boolean): boolean {
    return (this.blocking ?? this.#blocked)?.unblock(withError) === true;
  }

  /** Runs the connection's current request. Returns false if it must be retried after the next reply or flush. */
  dispatch(nowMs: number): boolean {
    const connection = this.#connection;
    const { request, server } = connection;
    if (this.#isFull()) return false;
    const command = findCommand(request);
    connection.lastCommand = command === undefined ? 'NULL' : fullName(command, request);
    const notRun = connection.transactionRefused ? refusedInTransaction(connection, command) : null;
    if (notRun !== null) {
      server.router.countRefused('resp', notRun.code);
      this.#local(command ?? null, nowMs, notRun, true);
    } else if (command === undefined) {
      this.#abort();
      const refusal = unknownCommand(request);
      server.router.countRefused('resp', refusal.code);
      this.#local(null, nowMs, refusal, true);
    } else if (!arityMatches(command.arity, request.count)) {
      this.#abort();
      this.#refuse(command, wrongArity(command.name), nowMs, true);
    } else {
      const admission = this.#admit(command);
      if (admission === false) return false;
      const refusal =
        (admission === true ? null : admission) ??
        (server.quota === null ? null : this.#exceeded(server.quota, nowMs)) ??
        (connection.principal.unlimited ? null : refusedTo(connection, command, request)) ??
        server.memoryCap.refusal(command, request, nowMs, isQueued(connection, command));
      if (refusal !== null) {
        this.#abort(refusal);
        this.#refuse(command, refusal, nowMs, true);
      } else if (connection.subscriber.active && this.#isRefusedWhileSubscribed(command, nowMs)) {
        // The refusal has been written as the reply.
      } else if (server.pause.holds(connection, command) || this.#holds(command)) {
        return false;
      } else if (isQueued(connection, command)) {
        this.#queue(command, nowMs);
      } else if (!this.#run(command, nowMs)) {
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
    connection.server.router.countRefused('resp', refusal.code);
    this.#abort(refusal);
    this.#local(null, nowMs, refusal, true);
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
      tooManyArguments(connection, command, request.count) ??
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
    server.stats.commandsProcessed++;
    server.stats.commandRate.count(nowMs);
    // A suppressed reply schedules no flush, but answered commands are counted during one.
    if (connection.replyMode.next()) connection.scheduleFlush();
    return true;
  }

  /** Refuses the request if the client is over its quota. A request that is retried is charged only once. */
  #exceeded(quota: Quota, nowMs: number): Refusal | null {
    if (this.#isCounted) return null;
    this.#isCounted = true;
    const name = this.#connection.quotaName;
    const waitMs = name === null ? 0 : quota.request(name, nowMs);
    return waitMs === 0 ? null : Refusal.of(tooMuch(waitMs));
  }

  /** True if the request has to wait for its command's `before`. Scripts and EXEC first wait for the feature level. */
  #holds(command: RespCommand): boolean {
    if (this.#isPrepared || (command.before === undefined && command.group !== 'scripting')) return false;
    const connection = this.#connection;
    const settling = connection.server.router.featureLevel?.settling ?? null;
    this.#isPrepared = settling === null;
    const ready = settling ?? command.before?.(connection, connection.request) ?? null;
    if (ready === null) return false;
    this.isHeld = true;
    void ready.finally(() => {
      this.isHeld = false;
      connection.scheduleFlush();
    });
    return true;
  }

  #isRefusedWhileSubscribed(command: RespCommand, nowMs: number): boolean {
    const connection = this.#connection;
    const refusal = refusedWhileSubscribed(connection, command, connection.request);
    if (refusal !== null) this.#refuse(command, refusal, nowMs, true);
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
    this.#refuse(command, refusal, nowMs, true);
  }

  #run(command: RespCommand, nowMs: number): boolean {
    const { replies } = this.#connection;
    switch (command.kind) {
      case 'read': {
        const inSlices = command.inSlices?.(this.#connection, this.#connection.request) ?? null;
        return inSlices === null ? this.#inOrder(command, nowMs) : this.#run(inSlices, nowMs);
      }
      case 'write': {
        const across = command.across?.(this.#connection, this.#connection.request) ?? null;
        return across === null ? this.#inOrder(command, nowMs) : this.#run(across, nowMs);
      }
      case 'barrier':
        if (replies.slots.size > 0) return false;
        this.#runLocal(command, nowMs);
        return true;
      case 'local': {
        const read = command.readFor?.(this.#connection.request);
        if (read !== undefined) return this.#inOrder(read, nowMs);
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
      case 'later':
        if (replies.slots.size > 0) return false;
        this.#answerLater(command, nowMs);
        return true;
      default:
        return unreachable(command);
    }
  }

  /** Starts a read or write in program order. Returns false if it must wait for pending replies. */
  #inOrder(command: AnyReadCommand | WriteCommand, nowMs: number): boolean {
    const { keyspace, replies, request } = this.#connection;
    const { pending, pendingWrites } = replies;
    if (pending === 0) this.#waits = false;
    if (this.#waits || this.repeated.areWaiting) return false;
    // After the end of the input nobody may be left to wait, so the command runs as in a transaction.
    if (command.blocks !== undefined && !this.#connection.hasInputEnded) {
      const args = request.copyArguments();
      const wait = command.blocks(args);
      if (wait !== null) return pending === 0 && this.#block(command, args, wait, nowMs);
    }
    if (command.kind === 'read') {
      if (this.#mayHaveWoken && this.#awaitsWakeUps()) return false;
      if (command.work !== undefined && !this.heavy.admit(command.work, true, pending)) return false;
      if (command.range !== undefined) {
        // Waiting reads are served together: a pipeline of KEYS or SCAN gets one turn for each.
        if (this.#rangeSlot >= replies.slots.head && pending > 0) return false;
        this.#rangeSlot = replies.slots.tail;
      }
      if (pendingWrites > 0) return this.#writesTo === keyspace && this.#readInOrder(command, nowMs);
      this.#read(command, nowMs);
      return true;
    }
    if (command.isReady?.(this.#connection, pending) === false) return false;
    // Only reads ordered among pending writes to this keyspace are certain not to see this write.
    if (pending > pendingWrites && (pendingWrites === 0 || this.#writesTo !== keyspace)) return false;
    const isHeavy = command.work === 'unbounded' || this.#connection.transaction?.isHeavy === true;
    if (isHeavy && !this.heavy.admit('unbounded', false, pending)) return false;
    this.#writesTo = pendingWrites === 0 || this.#writesTo === keyspace ? keyspace : null;
    const ttlMs = keyspace.leaderless === null ? timeToLiveOf(command, request) : 0;
    if (ttlMs > 0 || (command === SET && request.count === 3)) this.#put(command, ttlMs, nowMs);
    else this.#write(command, nowMs);
    return true;
  }

  /**
   * True if a read has to wait for the pops that the connection's writes have caused. In Redis, the next command after
   * a push sees the blocked clients served.
   */
  #awaitsWakeUps(): boolean {
    const connection = this.#connection;
    if (connection.replies.pendingWrites > 0) return true;
    this.#mayHaveWoken = false;
    this.isHeld = connection.server.blockedCalls.afterWakeUps(connection.keyspace, () => {
      this.isHeld = false;
      connection.scheduleFlush();
    });
    return this.isHeld;
  }

  /** Starts a blocking data command, unless it is refused as the same command would be without waiting. */
  #block(command: AnyReadCommand | WriteCommand, args: Arguments, wait: Wait, nowMs: number): true {
    const connection = this.#connection;
    const { keyspace, request, server } = connection;
    const spec = callNamed(command.name);
    const keys = keysOf(spec, args);
    const isRead = command.kind === 'read';
    const planned = isRead
      ? command.prepare(request, connection)
      : command.plan(request, keyspace.limits, keyspace, connection);
    const consistency =
      (planned instanceof Refusal ? planned : null) ??
      redirection(connection, keys, isRead) ??
      (isRead ? readAs(connection) : (writeRefusal(connection) ?? currentConsistency(keyspace)));
    if (consistency instanceof Refusal) this.#refuse(command, consistency, nowMs);
    else {
      for (const key of keys) server.accessTimes.use(connection.database, key);
      // A blocked command may wait for ever, and its arguments have a bound of their own.
      connection.replies.admittedBytes = 0;
      // A move also pushes.
      if (spec.creates) this.#mayHaveWoken = true;
      this.#blocking = new BlockingCall(connection, command, { keyspace, spec, args, wait, consistency }, nowMs);
    }
    return true;
  }

  /** The connection's session in a keyspace; null if a leader or the local state keeps its commands in order. */
  sessionIn(keyspace: Keyspace): PlacedSession | null {
    if (keyspace.can.order || keyspace.partitions?.arePlaced !== true) return null;
    const sessions = (this.#sessions ??= new WeakMap());
    let session = sessions.get(keyspace);
    if (session === undefined) sessions.set(keyspace, (session = new PlacedSession(this.#connection, keyspace)));
    return session;
  }

  #runLocal(command: LocalCommand, nowMs: number): void {
    const connection = this.#connection;
    connection.matchSteps = 0;
    connection.replies.local(command, nowMs, (out) => command.run(connection, connection.request, out));
  }

  /** Replies with an error. `isRefused` counts the command as rejected before it ran, rather than as failed. */
  #local(command: RespCommand | null, nowMs: number, refusal: Refusal, isRefused: boolean): void {
    this.#connection.replies.local(command, nowMs, (out) => out.error(refusal.message), isRefused);
  }

  #refuse(command: RespCommand, refusal: Refusal, nowMs: number, isRefused = false): void {
    this.#connection.server.router.countRefused('resp', refusal.code);
    this.#local(command, nowMs, refusal, isRefused);
  }

  /** The hot path: an unconditional put goes from the socket's bytes into the keyspace's batch. */
  #put(command: WriteCommand, ttlMs: number, nowMs: number): void {
    const connection = this.#connection;
    const { request, keyspace, replies } = connection;
    const valueAt = command === SET ? 2 : 3;
    const refusal =
      checkKey(request, 1, keyspace.limits) ??
      checkValue(request, valueAt, keyspace.limits) ??
      (connection.server.redirects ? redirection(connection, [request.byteString(1)]) : null) ??
      writeRefusal(connection);
    if (refusal !== null) {
      this.#refuse(command, refusal, nowMs);
      return;
    }
    const key = this.#key;
    const value = this.#value;
    key.source = request.buffer;
    key.start = request.start(1);
    key.end = request.end(1);
    value.source = request.buffer;
    value.start = request.start(valueAt);
    value.end = request.end(valueAt);
    value.ttlMs = ttlMs;
    connection.server.accessTimes.useBytes(connection.database, key.source, key.start, key.end);
    const joined = this.sessionIn(keyspace)?.request([request.byteString(1)]);
    const token = replies.open(command, null, nowMs);
    keyspace.put(key, value, joined?.waiter ?? connection, token, inSession(optionsOf(keyspace), joined));
  }

  #read(command: AnyReadCommand, nowMs: number): void {
    const connection = this.#connection;
    const state = command.prepare(connection.request, connection);
    if (state instanceof Refusal) {
      this.#refuse(command, state, nowMs);
      return;
    }
    const { request, server } = connection;
    const moved = server.redirects ? redirection(connection, keysRead(command, request) ?? [], true) : null;
    const consistency = moved ?? readAs(connection);
    if (consistency instanceof Refusal) {
      this.#refuse(command, consistency, nowMs);
      return;
    }
    const token = connection.replies.open(command, state, nowMs);
    readKeys(connection, consistency, command, state, token, this.sessionIn(connection.keyspace));
  }

  #readAgain(keyspace: Keyspace, command: AnyReadCommand, token: number, waiter: ReadWaiter): void {
    const { readOnly, replies, server } = this.#connection;
    const state = replies.slots.state(token);
    const asked = readAs({ keyspace, readOnly, server });
    const consistency = asked instanceof Refusal ? keyspace.defaultConsistency : asked;
    const keys = command.keysIn?.(state) ?? [];
    const [call, range] = [command.call?.(state), command.range?.(state)];
    const scope: ReadOptions = {
      ...(keys.length > 0 ? { keys } : command.coversShard === true && ownPartitions(server, keyspace)),
      ...(call && { call }),
      ...(range && { range, keysOnly: true }),
      ...this.sessionIn(keyspace)?.request(keys.length > 0 ? keys : undefined).options,
    };
    keyspace.read(keyspace.can.order || keys.length > 0 ? consistency : 'one', waiter, token, scope);
  }

  /** Orders a read after the connection's pending writes. Returns false if the keyspace cannot do that now. */
  #readInOrder(command: AnyReadCommand, nowMs: number): boolean {
    const connection = this.#connection;
    const { keyspace, replies, request } = connection;
    const consistency = readAs(connection);
    if (consistency instanceof Refusal || this.sessionIn(keyspace)?.hasForwarded === true) return false;
    const state = command.prepare(request, connection);
    if (state instanceof Refusal) {
      this.#refuse(command, state, nowMs);
      return true;
    }
    const keys = keyspace.partitions === undefined ? undefined : keysRead(command, request);
    if (!keyspace.readInOrder(consistency, connection, replies.slots.tail, keys)) return false;
    replies.open(command, state, nowMs);
    return true;
  }

  #wait(command: WaitCommand, nowMs: number): void {
    const connection = this.#connection;
    const waiting = command.prepare(connection.request, connection);
    if (waiting instanceof Refusal) {
      this.#refuse(command, waiting, nowMs);
      return;
    }
    const atOnce = waiting.poll(false);
    if (atOnce !== null) {
      connection.replies.local(command, nowMs, atOnce);
      return;
    }
    this.#waits = true;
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
    this.isHeld = true;
    const end = (settle: () => void): void => {
      this.isHeld = false;
      if (connection.closed) return;
      settle();
      connection.scheduleFlush();
    };
    found.then(
      (answer) => end(() => replies.answer(token, answer)),
      (error: unknown) => end(() => replies.fail(token, toKvorumError(error))),
    );
  }

  #write(command: WriteCommand, nowMs: number): void {
    const connection = this.#connection;
    const { keyspace, replies } = connection;
    const plan = command.plan(connection.request, keyspace.limits, keyspace, connection);
    if (plan instanceof Refusal) {
      this.#refuse(command, plan, nowMs);
      return;
    }
    const submitted: Command = plan.command ?? { operations: plan.operations };
    const { accessTimes, keepAlive } = connection.server;
    const keys = keysOfCommand(submitted, keepAlive);
    let used = 0;
    for (const key of keys) {
      accessTimes.use(connection.database, key);
      if (++used % PROGRESS_ARGUMENTS === 0) keepAlive();
    }
    const refused =
      leaderlessRefusal(keyspace, connection.server.router, plan.needsLeader) ??
      redirection(connection, keys) ??
      writeRefusal(connection);
    if (refused !== null) {
      this.#refuse(command, refused, nowMs);
      return;
    }
    if (plan.operations.length === 0 && plan.command === undefined) {
      replies.local(command, nowMs, (out) => plan.answer(out, NOTHING_DONE));
      return;
    }
    this.#mayHaveWoken ||= connection.server.blockedCalls.awaits(keyspace, keys);
    // The keyspace encodes the command, so the slot need not keep its arguments.
    const kept = replies.admittedBytes === 0 ? plan : { ...plan, operations: [], command: undefined };
    const token = replies.open(command, kept, nowMs);
    const given = command.coversShard === true ? ownPartitions(connection.server, keyspace) : optionsOf(keyspace);
    const options = replies.admittedBytes === 0 ? given : { ...given, onProgress: keepAlive };
    const joined = this.sessionIn(keyspace)?.request(keys);
    try {
      keyspace.submit(submitted, joined?.waiter ?? connection, token, inSession(options, joined));
    } catch (error) {
      // The command could not be encoded, so the keyspace has not accepted it.
      replies.fail(token, toKvorumError(error));
    }
  }
}

/** The name of the command including its subcommand, for example `client|info`. */
function fullName(command: RespCommand, request: Request): string {
  if (command.subcommands === undefined || request.count === 1) return command.name;
  return subcommandNamed(command, request)?.name ?? 'NULL';
}

/** The bit that makes an ASCII letter lower case. */
const CASE_BIT = 32;

/** GET and SET are found by three bytes, everything else by a hash of its name. */
function findCommand(request: Request): RespCommand | undefined {
  const { buffer } = request;
  const start = request.start(0);
  const end = request.end(0);
  if (
    end - start === 3 &&
    ((buffer[start + 1] as number) | CASE_BIT) === 101 &&
    ((buffer[start + 2] as number) | CASE_BIT) === 116
  ) {
    const first = (buffer[start] as number) | CASE_BIT;
    if (first === 115) return SET;
    if (first === 103) return GET;
  }
  return COMMANDS.findBytes(buffer, start, end);
}

/** The most digits of a time to live on the hot path: in milliseconds, and added to the time, it stays a safe integer. */
const TTL_DIGITS_MAX = 12;

/**
 * The milliseconds of SETEX, PSETEX, or a SET whose only option is EX or PX. Returns 0 for any other request, including
 * an invalid one, which is left to the command's definition.
 */
function timeToLiveOf(command: RespCommand, request: Request): number {
  if (command === SET) {
    if (request.count !== 5) return 0;
    return positiveAt(request, 4) * (request.is(3, 'ex') ? 1000 : Number(request.is(3, 'px')));
  }
  if (command.name === 'setex') return positiveAt(request, 2) * 1000;
  return command.name === 'psetex' ? positiveAt(request, 2) : 0;
}

/** Parses a short positive decimal without a leading zero; 0 for anything else. */
function positiveAt(request: Request, at: number): number {
  if (request.byteLength(at) > TTL_DIGITS_MAX) return 0;
  let number = 0;
  for (let index = request.start(at), end = request.end(at); index < end; index++) {
    const digit = (request.buffer[index] as number) - 48;
    number = number * 10 + digit;
    if (digit < 0 || digit > 9 || number === 0) return 0;
  }
  return number;
}

function optionsOf({ leaderless }: Keyspace): WriteOptions | undefined {
  return leaderless?.conflicts === 'siblings' ? REPLACES_ALL : undefined;
}

function inSession<Options>(options: Options, joined: SessionRequest | undefined): Options {
  return joined?.options === undefined ? options : { ...options, ...joined.options };
}

/** The error of Redis for an unknown command, with up to 128 bytes each of its name and its arguments. */
function unknownCommand(request: Request): Refusal {
  let shown = '';
  for (let at = 1; at < request.count && shown.length < 128; at++) {
    shown += `'${cString(argumentHead(request, at)).slice(0, 128 - shown.length)}' `;
  }
  const name = cString(argumentHead(request, 0)).slice(0, 128);
  return new Refusal(`ERR unknown command '${name}', with args beginning with: ${shown}`, 'unsupported_operation');
}

/** The first bytes of an argument of any length. */
function argumentHead(request: Request, at: number): string {
  const start = request.start(at);
  return request.buffer.toString('latin1', start, Math.min(start + 128, request.end(at)));
}

/** The keys that a command reads, or undefined if it names none (SCAN, KEYS, DBSIZE, RANDOMKEY). */
function keysRead(command: AnyReadCommand, request: Request): readonly string[] | undefined {
  if (command === GET) return [request.byteString(1)];
  const keys = keysOf(command, request.argumentsAfter(0), request.onProgress);
  return keys.length > 0 ? keys : undefined;
}

/**
 * Starts a read. The keyspace is told the keys or the range only if it needs them: to choose partitions, to fetch from
 * other replicas, or to compare versions in a quorum read. A leaderless read without keys uses one replica.
 */
function readKeys(
  connection: ReadWaiter & { readonly keyspace: Keyspace; readonly request: Request; readonly server: ShardedServer },
  consistency: Consistency,
  command: AnyReadCommand,
  state: unknown,
  token: number,
  session: PlacedSession | null,
): void {
  const { keyspace, request } = connection;
  const { can, isRemote, partitions } = keyspace;
  const isHere = partitions === undefined && isRemote !== true;
  if (isHere && (can.order || consistency === 'session' || consistency === 'one')) {
    keyspace.read(consistency, connection, token);
    return;
  }
  const keys = keysRead(command, request);
  const call = isHere ? undefined : command.call?.(state);
  if (keys !== undefined) {
    const progress = keys.length >= PROGRESS_ARGUMENTS && { onProgress: request.onProgress };
    const joined = session?.request(keys);
    const options = { keys, ...(call && { call }), ...progress };
    return keyspace.read(consistency, joined?.waiter ?? connection, token, inSession(options, joined));
  }
  const range = command.range?.(state);
  const shard = command.coversShard === true ? ownPartitions(connection.server, keyspace) : undefined;
  const options = range === undefined ? shard : { ...shard, range, keysOnly: true as const };
  const joined = session?.request();
  keyspace.read(
    can.order ? consistency : 'one',
    joined?.waiter ?? connection,
    token,
    inSession(call ? { call } : options, joined),
  );
}

/**
 * Returns a MOVED redirection, or null if this replica serves the request. With api.redisCluster the keys of another
 * master are redirected, which tells clients that masters have changed. With api.redirect only keys that this replica
 * does not hold are. A request with keys of several partitions is always served here.
 */
function redirection(
  { keyspace, readOnly, server }: DispatchedConnection,
  keys: readonly string[],
  isRead = false,
): Refusal | null {
  const { partitions } = keyspace;
  const [first] = keys;
  if (!server.redirects || first === undefined) return null;
  const bySlots = partitions?.hashSeed === undefined ? partitions : undefined;
  const partition = bySlots?.of(first) ?? 0;
  if (bySlots !== undefined && keys.some((key) => bySlots.of(key) !== partition)) return null;
  if (!server.isCluster && bySlots?.isHere(partition) !== false) return null;
  // During an election the request waits here: the replicas would send the client to each other.
  if (partitions === undefined && keyspace.can.order && keyspace.leader() === null) return null;
  const master = masterOf(server, keyspace, partition);
  if (master === server.router.self) return null;
  if (server.isCluster && isRead && readOnly && ownShard(server, keyspace)?.master === master) return null;
  const address = redisAddress(server.router, master);
  return address && new Refusal(`MOVED ${hashSlot(first)} ${address.host}:${address.port}`, 'moved');
}
