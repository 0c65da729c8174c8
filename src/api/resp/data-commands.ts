import { revision } from '../../base/brand.js';
import { toKvorumError, type KvorumError } from '../../base/errors/error.js';
import { pinHiddenClass } from '../../base/hidden-class.js';
import { keysOfCommand } from '../../commands/command-keys.js';
import type { Arguments } from '../../commands/definition.js';
import { ALL_CALLS, CALLS, callNamed, keysOf } from '../../commands/table.js';
import type { Wait } from '../../commands/wait.js';
import { callCommand, putOperation } from '../../kv/batch-builder.js';
import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { Command, CommandResult } from '../../kv/types.js';
import type { Keyspace, ReadOptions, ReadWaiter, WriteOptions, WriteWaiter } from '../../replica/router.js';
import type { PartlyRewinding } from '../../replica/routing/partitioned/gathered-write.js';
import { currentConsistency, hasLocalSupply } from '../../replica/routing/supply.js';
import { AwaitedPushes, mayPush } from './awaited-pushes.js';
import { BlockingCall } from './blocking-call.js';
import { checkKey, checkValue } from './checks.js';
import type { Client } from './client.js';
import { LIGHT_PLAN, SET } from './commands/calls.js';
import type { AnyReadCommand, PendingPlan, RespCommand, WriteCommand } from './commands/command.js';
import type { DatabaseGate } from './database-gate.js';
import { FlushWatch } from './flush-watch.js';
import type { HeldCommands, Started } from './held-commands.js';
import { leaderlessRefusal } from './leaderless.js';
import { inSession, PlacedSession } from './placed-session.js';
import { ReadOrder, type ReadingConnection } from './read-order.js';
import { keysRead, readKeys } from './read-scope.js';
import { redirection } from './redirection.js';
import type { ReplyQueue } from './reply-queue.js';
import { Refusal } from './replies.js';
import { Request } from './request.js';
import { readKept } from './request-scanner.js';
import { readAs, writeRefusal } from './semisync.js';
import { ownPartitions } from './shards.js';
import { timeToLiveOf } from './time-to-live.js';
import { PHASE } from './slots.js';
import { useHashOf, useHashOfBytes } from '../../kv/eviction/use-sketch.js';
import { touches } from './metadata.js';
import { Throttle, type ThrottleWait } from './throttle.js';
import { WakingWrite } from './waking-write.js';

/** The result of a write that needs no log entry. */
const NOTHING_DONE: CommandResult = { revision: revision(0), operations: [], error: null, duplicate: false };

/** A write replaces all siblings, because the Redis protocol carries no causal context. */
const REPLACES_ALL: WriteOptions = { replacesAll: true };

/** The time in which a replica reads what has followed a request in its socket. */
const OLD_INPUT_MS = 5;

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
  readonly held: HeldCommands;
  readonly keyspace: Keyspace;
  readonly request: Request;
  /** The name under which the connection's requests are counted; null if it has no quota. */
  readonly quotaName: string | null;
  /** The client has closed the connection, or its half of it. The received requests still run, until one of them blocks. */
  readonly hasClientClosed: boolean;
  /** The requests of a closed client have waited for longer than a pop may. */
  readonly hasWaitedSinceClose: boolean;
  /** The server answers the received requests and then closes the connection, so that the client goes elsewhere. */
  readonly isReleased: boolean;
  lastCommand: string;
  dismiss(): void;
  /** Answers a slot with an error, which no rewind holds back. */
  refuse(slot: number, error: KvorumError): void;
}

/** Why a command must not start yet, if it is to take effect in the order in which the connection has sent it. */
type OrderWait =
  /** An earlier read has not been served yet, and no command may overtake it (read-order.ts). */
  | 'held-read'
  /** The command blocks, or depends on the outcome of earlier commands, as EXEC does on WATCH. It waits for their replies. */
  | 'earlier-replies'
  /** A WATCH is pending. If it were retried, it would guard a newer state than the reads behind it have seen. */
  | 'pending-watch'
  /** An earlier write may have woken blocked clients. In Redis, the next command sees those clients served. */
  | 'woken-clients'
  /** The replica has stood still, and the client's close may be waiting behind its pop. */
  | 'old-input'
  /** A read must see the pending writes, and the keyspace cannot order the read behind them. */
  | 'pending-writes'
  /** A write must stay invisible to the pending reads, and could overtake one of them. */
  | 'pending-reads';

/**
 * Starts the reads and writes of one connection in their keyspaces. A command passes two checks: program order here, which
 * decides what it sees, and then the `Throttle`, which only shares the replica among connections.
 *
 * Invariant (program order): a read sees the connection's earlier writes and none of its later ones. A read that
 * follows pending writes is ordered among them if the keyspace supports that. Otherwise it waits for their replies, as
 * a write does that follows pending reads. `ReadOrder` orders the reads, and each group's route the writes.
 *
 * Each started command has a reply slot (slots.ts), which is open until the reply is written. Slots are numbered in
 * request order, and the next command gets the slot `slots.tail`.
 */
export class DataCommands implements Started {
  readonly reads: ReadOrder;
  readonly throttle: Throttle;
  /** Null until the connection submits a call that is not light. */
  flushes: FlushWatch | null = null;
  readonly #connection: DispatchedConnection;
  readonly #key: MutableRef = { source: NO_BYTES, start: 0, end: 0 };
  readonly #value: MutableRef & { ttlMs: number } = { source: NO_BYTES, start: 0, end: 0, ttlMs: 0 };
  #blocking: BlockingCall | null = null;
  /** A write since the last read or barrier has named a key for which a client of this replica waits. */
  #mayHaveWoken = false;
  /** The last such write, until a later write has found the woken clients served. */
  #waking: WakingWrite | null = null;
  /** Null while no unanswered write has pushed to a key for which clients wait. */
  #pushes: AwaitedPushes | null = null;
  /** True until the blocked clients that the connection's writes have woken are served, or old input is read. */
  #awaitsWoken = false;
  #hasAwaitedInput = false;
  /** The reply slot of the last WATCH; null before the first. */
  #watchSlot: number | null = null;
  /**
   * The reply slot of the last read that the replica may postpone beyond the read's position in the log; null before the
   * first. A write must wait for that read's reply, because the postponed read would otherwise see the write.
   */
  #postponableSlot: number | null = null;
  /** The keyspace of all pending writes, or null if they go to several. */
  #writesTo: Keyspace | null = null;
  /** The sessions in leaderless keyspaces with placed partitions. */
  #sessions: WeakMap<Keyspace, PlacedSession> | null = null;
  /** The repeated commands in flight: writes to this keyspace with reads among them, writes to several, or only reads. */
  #repeated: Keyspace | 'writes' | 'reads' | null = null;

  constructor(connection: DispatchedConnection) {
    this.#connection = connection;
    this.reads = new ReadOrder(connection, connection.server.router.share, (...read) => this.#readAgain(...read));
    this.throttle = new Throttle(connection);
    pinHiddenClass(this);
  }

  /** The blocking data command in progress, during which no other command may start. */
  get blocking(): BlockingCall | null {
    if (this.#blocking?.hasEnded === true) this.#blocking = null;
    return this.#blocking;
  }

  /** True while the next command waits for something other than the connection's own replies. */
  get isHeld(): boolean {
    return this.#awaitsWoken || this.throttle.isHeld || this.#connection.held.size > 0;
  }

  /** Starts a read or write, and returns null. Otherwise returns why the command has to wait, and to be offered again. */
  start(command: AnyReadCommand | WriteCommand, nowMs: number): OrderWait | ThrottleWait | null {
    const { isReleased, replies, request } = this.#connection;
    if (this.reads.holdsCommands) return 'held-read';
    // A released client gets all its replies now, so its blocking command runs without waiting, as in a transaction.
    if (command.blocks !== undefined && !isReleased) {
      const args = request.copyArguments();
      const wait = command.blocks(args);
      if (wait !== null && replies.pending > 0 && !this.#attemptsBehindWrites(command, wait)) return 'earlier-replies';
      if (wait !== null && this.#awaitsOldInput()) return 'old-input';
      if (wait !== null) return this.awaitsPeers(command) ? 'woken-clients' : this.#block(command, args, wait, nowMs);
    }
    if (command.kind === 'read')
      return this.#orderOfRead(command) ?? this.throttle.admitRead(command) ?? this.#startRead(command, nowMs);
    return this.#orderOfWrite(command) ?? this.throttle.admitWrite(command, nowMs) ?? this.#startWrite(command, nowMs);
  }

  /** Lets the socket be read once more after a stall. */
  #awaitsOldInput(): boolean {
    const { server } = this.#connection;
    this.#hasAwaitedInput = !this.#hasAwaitedInput && server.router.followsStall === true;
    if (!this.#hasAwaitedInput) return false;
    this.#awaitsWoken = true;
    server.scheduler.after(OLD_INPUT_MS, () => this.#onServed());
    return true;
  }

  /**
   * True if a blocking command may join the commit of the pending writes, as a worker's next pop joins its acknowledgement.
   * Its attempt follows them in one log, and no waiting client has a prior claim to what they push. It needs an element in sight:
   * a sent attempt cannot be recalled, and a delayed one would take a later push from a client that has closed meanwhile.
   */
  #attemptsBehindWrites(command: AnyReadCommand | WriteCommand, { sources }: Wait): boolean {
    const { keyspace, replies, server } = this.#connection;
    if (command.kind !== 'write' || replies.pending > replies.pendingWrites || this.#writesTo !== keyspace)
      return false;
    if (keyspace.partitions !== undefined || keyspace.isRerouting === true) return false;
    if (sources.some(({ key }) => server.blockedCalls.hasIdleCalls(keyspace, key))) return false;
    return hasLocalSupply(keyspace, sources) && this.#orderOfWrite(command) === null;
  }

  #orderOfRead(command: AnyReadCommand): OrderWait | null {
    const { keyspace, replies } = this.#connection;
    const followsWatch = replies.pending > 0 && replies.slots.isOpen(this.#watchSlot);
    if (followsWatch && command.name !== 'watch') return 'pending-watch';
    if (this.awaitsWakeUps() || (this.#pushes !== null && this.awaitsPeers(command))) return 'woken-clients';
    return replies.pendingWrites > 0 && this.#writesTo !== keyspace ? 'pending-writes' : null;
  }

  #orderOfWrite(command: WriteCommand): OrderWait | null {
    const connection = this.#connection;
    const { pending, pendingWrites } = connection.replies;
    if (command.isReady?.(connection, pending) === false) return 'earlier-replies';
    // A queued server command, such as INFO, can show which clients are blocked.
    if ((connection.transaction?.serverCommands ?? 0) > 0 && this.awaitsWakeUps()) return 'woken-clients';
    if (this.#waking !== null && this.#isBehindWakeUps(this.#waking, command)) return 'woken-clients';
    if (this.awaitsPeers(command)) return 'woken-clients';
    return pending > pendingWrites && !this.#followsPendingReads() ? 'pending-reads' : null;
  }

  #isBehindWakeUps(waking: WakingWrite, command: WriteCommand): boolean {
    const { replies, server } = this.#connection;
    const awaited = waking.holds(command, server.blockedCalls, replies.slots);
    if (awaited === 'others') return false;
    if (awaited === 'reply' || (awaited === 'moves' && this.awaitsWakeUps())) return true;
    this.#waking = null;
    return false;
  }

  /** True if a data command has to wait until blocked clients have got what the connection has pushed. */
  awaitsPeers(command: RespCommand): boolean {
    const { keyspace, request } = this.#connection;
    return this.#pushes !== null && usesKeys(command) && this.#pushes.hold(keyspace.name, command, request);
  }

  /** True if a data command that runs in several steps has to wait for the clients that the connection has woken, at any replica. */
  awaitsBlockedClients(command: RespCommand): boolean {
    return usesKeys(command) && (this.awaitsWakeUps() || this.awaitsPeers(command));
  }

  /** Holds the replies of pushes until the blocked clients are served, since any client may then remove the elements. */
  servePushes(): void {
    const pushes = this.#pushes;
    if (pushes === null) return;
    const connection = this.#connection;
    const { slots } = connection.replies;
    const settled = pushes.takeSettled((slot) => slots.isOpen(slot) && slots.phase(slot) === PHASE.pending);
    if (pushes.isEmpty) this.#pushes = null;
    if (settled.length > 0) connection.holdReplies(connection.server.peerWaiters.serve(settled));
  }

  #onServed(): void {
    this.#awaitsWoken = false;
    this.#connection.scheduleFlush();
  }

  /** Notes the pushes of the write that gets the next slot, if a blocked client's pop could reach the log after its reply. */
  #notePush(command: WriteCommand, keys: readonly string[]): void {
    const { keyspace, replies, request, server } = this.#connection;
    const { blockedCalls, peerWaiters } = server;
    if ((!peerWaiters.exist && blockedCalls.size === 0) || !mayPush(command)) return;
    for (const key of keys) {
      if (peerWaiters.of(keyspace.name, key).length > 0 || blockedCalls.popsElsewhere(keyspace, key))
        (this.#pushes ??= new AwaitedPushes()).add(keyspace.name, key, command, request, replies.slots.tail);
    }
  }

  /** Notes the write that gets the next slot, if it names a key for which a client of this replica waits. */
  #noteWaking(command: WriteCommand, keys: readonly string[]): void {
    const { keyspace, replies, request, server } = this.#connection;
    if (!server.blockedCalls.awaits(keyspace, keys)) return;
    this.#mayHaveWoken = true;
    this.#waking = new WakingWrite(keyspace, keys, command, request, replies.slots.tail);
  }

  /**
   * True if a further write cannot overtake the pending reads. In the pipeline `SET a 1`, `GET a`, `SET a 2`, the GET is
   * queued behind the first SET in the keyspace's write path. The second SET joins that queue, so it may start at once.
   */
  #followsPendingReads(): boolean {
    const { keyspace, replies } = this.#connection;
    if (replies.pendingWrites === 0 || this.#writesTo !== keyspace || keyspace.isRerouting === true) return false;
    return !replies.slots.isOpen(this.#postponableSlot) && !this.reads.holdsWrites;
  }

  /** Starts a read. Only the attempt shows whether the keyspace can order the read behind pending writes, so the read may still wait. */
  #startRead(command: AnyReadCommand, nowMs: number): 'pending-writes' | null {
    const { pendingWrites, slots } = this.#connection.replies;
    if (command.name === 'watch') this.#watchSlot = slots.tail;
    if (pendingWrites > 0) {
      if (this.reads.mayBePostponed(command)) this.#postponableSlot = slots.tail;
      return this.#readInOrder(command, nowMs) ? null : 'pending-writes';
    }
    this.#read(command, nowMs);
    return null;
  }

  #startWrite(command: WriteCommand, nowMs: number): null {
    const connection = this.#connection;
    const { keyspace, replies, request } = connection;
    const { pendingWrites } = replies;
    const slot = replies.slots.tail;
    this.#writesTo = pendingWrites === 0 || this.#writesTo === keyspace ? keyspace : null;
    this.reads.lastWrite = slot;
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
    // A write that was refused or answered at once gets no result that would free its lanes.
    if (replies.pendingWrites <= pendingWrites) this.throttle.release(slot);
    return null;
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
    this.#awaitsWoken = connection.server.blockedCalls.afterWakeUps(connection.keyspace, () => this.#onServed());
    return this.#awaitsWoken;
  }

  /** Starts a blocking data command, unless it is refused as the same command would be without waiting. */
  #block(command: AnyReadCommand | WriteCommand, args: Arguments, wait: Wait, nowMs: number): null {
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
    else if (!isRead && connection.hasWaitedSinceClose) connection.dismiss();
    else {
      for (const key of keys) account.recency.use(useHashOf(key));
      // A blocked command may wait for ever, and its arguments have a bound of their own.
      connection.replies.admittedBytes = 0;
      // A blocking command such as BLMOVE also pushes an element, which may wake other clients.
      if (spec.creates) this.#mayHaveWoken = true;
      const onWaiting = (): void => {
        for (const { key } of wait.sources) connection.server.peerWaiters.announce(keyspace.name, key);
      };
      const followsWrites = connection.replies.pending > 0;
      const blocking = { keyspace, spec, args, wait, consistency, followsWrites, earlier: connection.held, onWaiting };
      this.#blocking = new BlockingCall(connection, command, blocking, nowMs);
    }
    return null;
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
    if (blockedCalls.size > 0) this.#noteWaking(command, [request.byteString(1)]);
    if (blockedCalls.size > 0 || server.peerWaiters.exist) this.#notePush(command, [request.byteString(1)]);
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
    keyspace.read(consistency, waiter, token, scope);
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
    // The keys that a transaction or script uses are known only when it runs. In an LRU cache, the members record the uses then.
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
    this.#noteWaking(command, keys);
    this.#notePush(command, keys);
    const kept: PendingPlan = { answer: plan.answer, oldValueKey: plan.oldValueKey, submitted };
    const token = replies.open(command, kept, nowMs);
    const given = command.coversShard === true ? ownPartitions(connection.server, keyspace) : optionsOf(keyspace);
    const options = replies.admittedBytes === 0 ? given : { ...given, onProgress: keepAlive };
    const joined = this.sessionIn(keyspace)?.request(keys);
    if (submitted.calls !== undefined)
      (this.flushes ??= new FlushWatch(connection)).onSubmit(token, submitted.calls.list);
    try {
      keyspace.submit(submitted, joined?.waiter ?? connection, token, inSession(options, joined));
    } catch (error) {
      // The command could not be encoded, so the keyspace has not accepted it.
      connection.onError(token, toKvorumError(error));
    }
  }

  keyspaceOf(slot: number): Keyspace {
    return this.reads.keyspaceOf(slot);
  }

  keysOf(slot: number): readonly string[] {
    const isRead = this.#connection.replies.slots.command(slot)?.kind === 'read';
    return isRead ? this.reads.keysOf(slot) : keysOfCommand(this.#writeIn(slot));
  }

  idle(): number {
    return Number(this.blocking?.isBlocked === true);
  }

  onHeld(slot: number): readonly number[] {
    this.throttle.release(slot);
    return this.reads.onHeld(slot);
  }

  /** The command of a pending write. The hot paths build none, so their request is parsed again. */
  #writeIn(slot: number): Command {
    const { replies, server } = this.#connection;
    const plan = replies.slots.state(slot) as PendingPlan | null;
    if (plan?.submitted) return plan.submitted;
    const command = replies.slots.command(slot) as WriteCommand;
    const request = new Request();
    readKept(replies.slots, slot, server.limits, request);
    if (plan !== null) return callCommand(command.name, request, this.keyspaceOf(slot).limits);
    const refTo = (at: number): MutableRef => ({
      source: request.buffer,
      start: request.start(at),
      end: request.end(at),
    });
    const value = { ...refTo(command === SET ? 2 : 3), ttlMs: timeToLiveOf(command, request) };
    return { operations: [putOperation(refTo(1), value)] };
  }

  /** Keeps program order by the rules of `start`, which cannot be used because the later slots are open already. */
  repeat(slot: number, isAlone: boolean, rest: PartlyRewinding | null): boolean {
    const command = this.#connection.replies.slots.command(slot) as AnyReadCommand | WriteCommand;
    const keyspace = this.keyspaceOf(slot);
    if (isAlone) this.#repeated = this.reads.lastWrite = null;
    if (command.kind === 'read') return this.#repeatRead(keyspace, command, slot);
    const mayOvertake = this.#repeated === 'reads' || this.reads.holdsWrites || keyspace.isRerouting === true;
    if (mayOvertake && !isAlone) return false;
    this.#repeated = this.#repeated === null || this.#repeated === keyspace ? keyspace : 'writes';
    this.reads.lastWrite = slot;
    if (rest === null) this.#repeatWrite(keyspace, command, slot);
    else if (keyspace.isRerouting === true) this.#connection.refuse(slot, rest);
    else rest.resume();
    return true;
  }

  #repeatRead(keyspace: Keyspace, command: AnyReadCommand, slot: number): boolean {
    const connection = this.#connection;
    if ((this.#repeated ??= 'reads') === 'reads') {
      this.#readAgain(keyspace, command, slot, connection);
      return true;
    }
    const consistency = readAs({ keyspace, readOnly: connection.readOnly, server: connection.server });
    if (this.#repeated !== keyspace || consistency instanceof Refusal || this.reads.mayBePostponed(command))
      return false;
    const keys = this.reads.keysOf(slot);
    const isLocal = this.sessionIn(keyspace)?.hasForwarded !== true;
    return isLocal && keyspace.readInOrder(consistency, connection, slot, keys.length > 0 ? keys : undefined);
  }

  #repeatWrite(keyspace: Keyspace, command: WriteCommand, slot: number): void {
    const connection = this.#connection;
    const submitted = this.#writeIn(slot);
    const options = command.coversShard === true ? ownPartitions(connection.server, keyspace) : optionsOf(keyspace);
    const joined = this.sessionIn(keyspace)?.request(keysOfCommand(submitted));
    keyspace.submit(submitted, joined?.waiter ?? connection, slot, inSession(options, joined));
  }
}

/** True for a data command, also for one that runs in several steps, such as KEYS, whose kind is then `later`. */
function usesKeys({ flags, kind, name }: RespCommand): boolean {
  return kind === 'read' || kind === 'write' || flags.includes('write') || CALLS.has(name);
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
