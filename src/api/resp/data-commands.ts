import { revision } from '../../base/brand.js';
import { toKvorumError } from '../../base/errors/error.js';
import { pinHiddenClass } from '../../base/hidden-class.js';
import { keysOfCommand } from '../../commands/command-keys.js';
import type { Arguments } from '../../commands/definition.js';
import { ALL_CALLS, callNamed, keysOf } from '../../commands/table.js';
import type { Wait } from '../../commands/wait.js';
import { callCommand } from '../../kv/batch-builder.js';
import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { Command, CommandResult } from '../../kv/types.js';
import type { Keyspace, ReadOptions, ReadWaiter, WriteOptions, WriteWaiter } from '../../replica/router.js';
import { currentConsistency } from '../../replica/routing/supply.js';
import { BlockingCall } from './blocking-call.js';
import { checkKey, checkValue } from './checks.js';
import type { Client } from './client.js';
import { LIGHT_PLAN, SET } from './commands/calls.js';
import type { AnyReadCommand, WriteCommand } from './commands/command.js';
import type { DatabaseGate } from './database-gate.js';
import { HeavyWindow } from './heavy-window.js';
import { leaderlessRefusal } from './leaderless.js';
import { inSession, PlacedSession } from './placed-session.js';
import { ReadOrder, type ReadingConnection } from './read-order.js';
import { keysRead, readKeys } from './read-scope.js';
import { redirection } from './redirection.js';
import type { ReplyQueue } from './reply-queue.js';
import { Refusal } from './replies.js';
import type { Request } from './request.js';
import { readAs, writeRefusal } from './semisync.js';
import { ownPartitions } from './shards.js';
import { timeToLiveOf } from './time-to-live.js';
import { useHashOf, useHashOfBytes } from '../../kv/eviction/use-sketch.js';
import { touches } from './metadata.js';
import { BULK_ARGUMENTS } from '../../replica/fair-share.js';
import type { LaneHold } from '../../replica/write-lane.js';

/** The result of a write that needs no log entry. */
const NOTHING_DONE: CommandResult = { revision: revision(0), operations: [], error: null, duplicate: false };

/** A write replaces all siblings, because the Redis protocol carries no causal context. */
const REPLACES_ALL: WriteOptions = { replacesAll: true };

const NO_BYTES = new Uint8Array(0);

/** A reusable reference to the bytes of a key or value, for Keyspace.put. */
interface MutableRef {
  source: Uint8Array;
  start: number;
  end: number;
}

/** The connection, as its dispatcher uses it. */
export interface DispatchedConnection extends Client, ReadWaiter, Omit<ReadingConnection, 'principal'>, WriteWaiter {
  readonly replies: ReplyQueue;
  readonly gate: DatabaseGate;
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
 * Starts the reads and writes of one connection in their keyspaces.
 *
 * Invariant (program order): a read sees the connection's earlier writes and none of its later ones. A read that
 * follows pending writes is ordered among them if the keyspace supports that. Otherwise it waits for their replies, as
 * a write does that follows pending reads. `ReadOrder` orders the reads, and each group's route the writes.
 */
export class DataCommands {
  readonly heavy = new HeavyWindow();
  readonly reads: ReadOrder;
  /** A read or barrier waits for the clients that the connection's writes have woken, or a heavy write for its lane. */
  isHeld = false;
  /** The pending heavy writes by their slots; null if there are none. */
  laneHolds: Map<number, LaneHold> | null = null;
  readonly #connection: DispatchedConnection;
  readonly #key: MutableRef = { source: NO_BYTES, start: 0, end: 0 };
  readonly #value: MutableRef & { ttlMs: number } = { source: NO_BYTES, start: 0, end: 0, ttlMs: 0 };
  #blocking: BlockingCall | null = null;
  /** A write since the last read or barrier has named a key for which a client of this replica waits. */
  #mayHaveWoken = false;
  /** The slot of the last read of a range of keys. */
  #rangeSlot = -1;
  /** The slot of the last WATCH. */
  #watchSlot = -1;
  /** The slot of the last read that no write may follow while it is pending. */
  #holdingSlot = -1;
  /** The slot of the transaction that is in the readers' lane; -1 if there is none. */
  #laneSlot = -1;
  /** The slots of started scripts and transactions, oldest first. */
  readonly #executedSlots: number[] = [];
  /** The bytes of the writes to bounded keyspaces since no write was pending. */
  #boundedBytes = 0;
  /** The keyspace of all pending writes, or null if they go to several. */
  #writesTo: Keyspace | null = null;
  /** The sessions in leaderless keyspaces with placed partitions. */
  #sessions: WeakMap<Keyspace, PlacedSession> | null = null;

  constructor(connection: DispatchedConnection) {
    this.#connection = connection;
    this.reads = new ReadOrder(connection, connection.server.router.share, (...read) => this.#readAgain(...read));
    pinHiddenClass(this);
  }

  /** The blocking data command in progress, during which no other command may start. */
  get blocking(): BlockingCall | null {
    if (this.#blocking?.hasEnded === true) this.#blocking = null;
    return this.#blocking;
  }

  /** Starts a read or write in program order. Returns false if it must wait for pending replies. */
  start(command: AnyReadCommand | WriteCommand, nowMs: number): boolean {
    const { keyspace, replies, request } = this.#connection;
    const { pending, pendingWrites } = replies;
    if (this.reads.holdsCommands) return false;
    // After the end of the input nobody may be left to wait, so the command runs as in a transaction.
    if (command.blocks !== undefined && !this.#connection.hasInputEnded) {
      const args = request.copyArguments();
      const wait = command.blocks(args);
      if (wait !== null) return pending === 0 && this.#block(command, args, wait, nowMs);
    }
    if (command.kind === 'read') {
      // A WATCH that is retried would otherwise guard a newer state than the reads behind it have seen.
      if (pending > 0 && this.#watchSlot >= replies.slots.head && command.name !== 'watch') return false;
      if (command.name === 'watch') this.#watchSlot = replies.slots.tail;
      if (this.#mayHaveWoken && this.awaitsWakeUps()) return false;
      if (command.work !== undefined && !this.heavy.admit(command.work, true, pending)) return false;
      const coversAll =
        keyspace.partitions !== undefined && command.keys[0] === 0 && !command.queuedKeys && command.work === undefined;
      if (command.range !== undefined || coversAll) {
        // Waiting reads are served together: a pipeline of KEYS or SCAN gets one turn for each. DBSIZE waits in every partition.
        if (this.#rangeSlot >= replies.slots.head && pending > 0) return false;
        this.#rangeSlot = replies.slots.tail;
      }
      if (pendingWrites > 0 && this.reads.mayBePostponed(command)) this.#holdingSlot = replies.slots.tail;
      if (pendingWrites > 0) return this.#writesTo === keyspace && this.#readInOrder(command, nowMs);
      this.#read(command, nowMs);
      return true;
    }
    if (command.isReady?.(this.#connection, pending) === false) return false;
    if ((this.#connection.transaction?.serverCommands ?? 0) > 0 && this.awaitsWakeUps()) return false;
    if (pending > pendingWrites && !this.#pinsReads()) return false;
    if (this.#connection.account.bound !== null && !this.#fitsBound()) return false;
    const isExecuted = command.group === 'scripting' || this.#connection.transaction !== null;
    if (isExecuted && this.#exceedsWindow(nowMs)) return false;
    const isHeavy = command.work === 'unbounded' || this.#connection.transaction?.isHeavy === true;
    if (isHeavy && !this.heavy.admit('unbounded', false, pending)) return false;
    const mayBeSlow = isHeavy || this.#connection.transaction?.mayBeSlow === true;
    const slot = replies.slots.tail;
    const mayBeHeavy = isExecuted || isHeavy || request.count >= BULK_ARGUMENTS;
    if (mayBeHeavy && !this.#entersWriteLane(slot, isExecuted || isHeavy)) return false;
    if (mayBeSlow && !this.#entersLane()) {
      this.onWriteAnswered(slot);
      return false;
    }
    this.#writesTo = pendingWrites === 0 || this.#writesTo === keyspace ? keyspace : null;
    this.reads.lastWrite = slot;
    if (isExecuted) this.#executedSlots.push(slot);
    this.#startWrite(command, nowMs);
    if (this.laneHolds !== null && replies.pendingWrites <= pendingWrites) this.onWriteAnswered(slot);
    if (replies.pendingWrites === 0) this.onWriteAnswered(this.#laneSlot);
    return true;
  }

  /** True if all pending reads stand in the selected keyspace's write path, so that a further write follows them. */
  #pinsReads(): boolean {
    const { keyspace, replies } = this.#connection;
    if (replies.pendingWrites === 0 || this.#writesTo !== keyspace || keyspace.isRerouting === true) return false;
    return this.#holdingSlot < replies.slots.head && !this.reads.holdsWrites;
  }

  /** Counts a write, unless it must wait. A refusal would be wrong, since the pending writes may only replace values. */
  #fitsBound(): boolean {
    const { account, replies, request, transaction } = this.#connection;
    if (replies.pendingWrites === 0) this.#boundedBytes = 0;
    else if (this.#boundedBytes >= account.windowBytes) return false;
    this.#boundedBytes += transaction?.bufferBytes ?? request.end(request.count - 1) - request.start(0);
    return true;
  }

  /** True if the connection's pending scripts and transactions fill its execution window. */
  #exceedsWindow(nowMs: number): boolean {
    const { replies, server } = this.#connection;
    const slots = this.#executedSlots;
    if (replies.pendingWrites === 0) slots.length = 0;
    while ((slots[0] ?? Infinity) < replies.slots.head) slots.shift();
    return server.router.share?.admitsPipelined(slots.length, nowMs) === false;
  }

  #startWrite(command: WriteCommand, nowMs: number): void {
    const connection = this.#connection;
    const { keyspace, replies, request } = connection;
    const hasLeader = keyspace.leaderless === null;
    const ttlMs = hasLeader ? timeToLiveOf(command, request) : 0;
    if (ttlMs > 0 || (command === SET && request.count === 3)) this.#put(command, ttlMs, nowMs);
    else if (
      hasLeader &&
      replies.observer?.needsFootprint !== true &&
      command.isLightCall?.(request, keyspace.limits, connection) === true
    )
      this.#call(command, nowMs);
    else this.#write(command, nowMs);
  }

  /** Returns false if a heavy write has to wait for those of other connections. */
  #entersWriteLane(slot: number, isCostUnknown: boolean): boolean {
    const { keyspace, request, server, transaction } = this.#connection;
    const { share } = server.router;
    const count = transaction?.argumentCount ?? request.count;
    if (share === undefined || (count < BULK_ARGUMENTS && !share.executesHeavy)) return true;
    const hold = share.enterLane(keyspace, count, isCostUnknown, this.#resume);
    this.isHeld = hold === false;
    if (typeof hold !== 'boolean') (this.laneHolds ??= new Map()).set(slot, hold);
    return hold !== false;
  }

  readonly #resume = (): void => {
    this.isHeld = false;
    this.#connection.scheduleFlush();
  };

  /** Returns false if a reader's heavy transaction has to wait for the lane, or for the connection's own writes. */
  #entersLane(): boolean {
    const connection = this.#connection;
    const { keyspace, principal, replies, server } = connection;
    const { share } = server.router;
    if (share === undefined || !principal.onlyReads(keyspace.name)) return true;
    if (replies.pendingWrites > 0) return false;
    this.isHeld = !share.enterAsReader(this.#resume);
    if (!this.isHeld) this.#laneSlot = replies.slots.tail;
    return !this.isHeld;
  }

  /** Must be called for every write, also after the connection has closed. */
  onWriteAnswered(token: number): void {
    const holds = this.laneHolds;
    if (holds !== null) {
      holds.get(token)?.release();
      if (holds.delete(token) && holds.size === 0) this.laneHolds = null;
    }
    if (token !== this.#laneSlot || token < 0) return;
    this.#laneSlot = -1;
    this.#connection.server.router.share?.leaveAsReader();
  }

  /**
   * True if a read or barrier has to wait for the pops that the connection's writes have caused. In Redis, the next
   * command after a push sees the blocked clients served.
   */
  awaitsWakeUps(): boolean {
    if (!this.#mayHaveWoken) return false;
    const connection = this.#connection;
    if (connection.replies.pendingWrites > 0) return true;
    this.#mayHaveWoken = false;
    this.isHeld = connection.server.blockedCalls.afterWakeUps(connection.keyspace, () => this.#resume());
    return this.isHeld;
  }

  /** Starts a blocking data command, unless it is refused as the same command would be without waiting. */
  #block(command: AnyReadCommand | WriteCommand, args: Arguments, wait: Wait, nowMs: number): true {
    const connection = this.#connection;
    const { account, keyspace, request } = connection;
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
    if (consistency instanceof Refusal) connection.replies.refuse(command, consistency, nowMs);
    else {
      for (const key of keys) account.recency.use(useHashOf(key));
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
      connection.replies.refuse(command, refusal, nowMs);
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
    connection.account.recency.use(useHashOfBytes(key.source, key.start, key.end));
    const joined = this.sessionIn(keyspace)?.request([request.byteString(1)]);
    const token = replies.open(command, null, nowMs);
    keyspace.put(key, value, joined?.waiter ?? connection, token, inSession(optionsOf(keyspace), joined));
  }

  /** A light call goes from the socket's bytes into the keyspace's batch, too. */
  #call(command: WriteCommand, nowMs: number): void {
    const connection = this.#connection;
    const { keyspace, replies, request, server } = connection;
    const { blockedCalls } = server;
    connection.account.recency.use(useHashOfBytes(request.buffer, request.start(1), request.end(1)));
    const refusal =
      (server.redirects ? redirection(connection, [request.byteString(1)]) : null) ?? writeRefusal(connection);
    if (refusal !== null) return replies.refuse(command, refusal, nowMs);
    if (blockedCalls.size > 0) this.#mayHaveWoken ||= blockedCalls.awaits(keyspace, [request.byteString(1)]);
    const { name } = command;
    const token = replies.open(command, LIGHT_PLAN, nowMs);
    if (keyspace.call?.(name, request, connection, token) === true) return;
    keyspace.submit(callCommand(name, request, keyspace.limits), connection, token);
  }

  #read(command: AnyReadCommand, nowMs: number): void {
    const connection = this.#connection;
    const state = command.prepare(connection.request, connection);
    if (state instanceof Refusal) {
      connection.replies.refuse(command, state, nowMs);
      return;
    }
    const { request, server } = connection;
    const moved = server.redirects ? redirection(connection, keysRead(command, request) ?? [], true) : null;
    const consistency = moved ?? readAs(connection);
    if (consistency instanceof Refusal) {
      connection.replies.refuse(command, consistency, nowMs);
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
      isMonotonic: true,
      ...(!touches(command, this.#connection.noTouch) && { noTouch: true }),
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
      connection.replies.refuse(command, state, nowMs);
      return true;
    }
    const keys = keyspace.partitions === undefined ? undefined : keysRead(command, request);
    if (!keyspace.readInOrder(consistency, connection, replies.slots.tail, keys)) return false;
    replies.open(command, state, nowMs);
    return true;
  }

  #use(keys: Iterable<string>): void {
    const { account, server } = this.#connection;
    let used = 0;
    for (const key of keys) {
      account.recency.use(useHashOf(key));
      if (++used % PROGRESS_ARGUMENTS === 0) server.keepAlive();
    }
  }

  #write(command: WriteCommand, nowMs: number): void {
    const connection = this.#connection;
    const { keyspace, replies } = connection;
    const plan = command.plan(connection.request, keyspace.limits, keyspace, connection);
    if (plan instanceof Refusal) {
      connection.replies.refuse(command, plan, nowMs);
      return;
    }
    const planned: Command = plan.command ?? { operations: plan.operations };
    const tracked = replies.observer?.beforeSubmit?.(planned) ?? planned;
    const submitted = connection.noTouch && keyspace.can.order ? withNoTouch(tracked) : tracked;
    const { keepAlive } = connection.server;
    const keys = keysOfCommand(submitted, keepAlive);
    // Only its run shows which keys a transaction or script uses, and the members of an LRU cache record those.
    if (!connection.account.isLru || (command.name !== 'exec' && command.group !== 'scripting')) this.#use(keys);
    const refused =
      leaderlessRefusal(keyspace, connection.server.router, plan.need) ??
      redirection(connection, keys) ??
      writeRefusal(connection);
    if (refused !== null) {
      connection.replies.refuse(command, refused, nowMs);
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

function optionsOf({ leaderless }: Keyspace): WriteOptions | undefined {
  return leaderless?.conflicts === 'siblings' ? REPLACES_ALL : undefined;
}

/** Marks the reads and scripts of a client in the mode NO-TOUCH for the leader. */
function withNoTouch(command: Command): Command {
  const { calls } = command;
  if (calls === undefined) return command;
  const list = calls.list.map((call) => {
    const reads = call.script !== undefined || ALL_CALLS.get(call.name)?.writes === false;
    return reads && !touches(call, true) ? { ...call, noTouch: true as const } : call;
  });
  return { ...command, calls: { ...calls, list } };
}
