import type { Buffer } from 'node:buffer';
import { protocolErrorText, RespStatus, type RespLimits as ScanLimits } from '../../../native-like/resp-scan/index.js';
import type { Rights } from '../../access/rights.js';
import type { Principal } from '../../access/principal.js';
import { quotaName } from '../../access/quota.js';
import { requestHold } from '../../base/accept-drain.js';
import { assert } from '../../base/assert.js';
import { authorOf, type Author } from '../../base/author.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { pinHiddenClass } from '../../base/hidden-class.js';
import { LIMITS } from '../../base/limits.js';
import { RisingClock } from '../../base/rising-clock.js';
import type { Reply } from '../../commands/types.js';
import type { CommandResult, KvReader } from '../../kv/types.js';
import type { Keyspace, ReadWaiter, WriteWaiter } from '../../replica/router.js';
import { CLOSED_POP_MS } from './blocking-call.js';
import type { BufferHolder, BufferPool } from './buffer-pool.js';
import { addressText, trackerOf, type Client, type ClientBuffers, type ServerView } from './client.js';
import { lingeringClose } from './lingering-close.js';
import { findCommand } from './command-lookup.js';
import { GET } from './commands/calls.js';
import type { AnyReadCommand, PendingPlan, RespCommand } from './commands/command.js';
import type { DataCommands } from './data-commands.js';
import { flushOthers } from './commands/cross-keyspace.js';
import { DatabaseGate } from './database-gate.js';
import { Dispatcher } from './dispatcher.js';
import { HeldCommands } from './held-commands.js';
import { LOGIN_PAUSE_BYTES } from './limits.js';
import { LoadTraces } from './load-traces.js';
import type { Lookups } from './lookups.js';
import type { PlacedSession } from './placed-session.js';
import { errorUnderPolicy } from './max-memory.js';
import { QueryBuffer } from './query-buffer.js';
import { Refusal } from './replies.js';
import { ReplyQueue } from './reply-queue.js';
import { Request } from './request.js';
import { RequestScanner } from './request-scanner.js';
import type { ReplyMode } from './reply-mode.js';
import { isHeavyRead } from './read-order.js';
import { PushLimit } from './push-limit.js';
import type { RespVersion } from './reply-writer.js';
import { RewindWait } from './rewind-wait.js';
import { lostRights } from './rights.js';
import { PHASE } from './slots.js';
import { ClientSubscriber } from './subscriber.js';
import type { SubscriptionBudget } from './subscription-budget.js';
import { Watches, type Transaction } from './transaction.js';
import type { ClientSocket } from './types.js';
import { asReadError, isOfLocalCopy } from '../../replica/damage-errors.js';
import { countsUses, withoutUses } from '../../kv/eviction/no-touch.js';
import { touches, writes } from './metadata.js';
import type { Dot } from '../../base/dot.js';

/**
 * The unsent bytes above which pushed messages are charged to the buffer pool immediately, not at the end of the turn.
 */
const PUSH_COUNTED_BYTES = 64 * 1024;

/** The heap below which unanswered commands are not tracked, so that an ordinary client costs no bookkeeping. */
const COMMAND_HEAP_COUNTED_BYTES = 4 * 1024;

/** The size from which a request or transaction is worth refusing when the buffers of all connections are full. */
const UPLOAD_BYTES_MIN = 64 * 1024;
/** The silence after which a client's upload no longer takes precedence over smaller ones. */
const UPLOAD_IDLE_MS = 5000;

/** The server state that a connection needs in addition to ServerView. */
export interface ConnectionHost extends ServerView {
  readonly scanLimits: ScanLimits;
  /** The stricter request limits for a connection that has not logged in. */
  readonly loginScanLimits: ScanLimits;
  readonly buffers: BufferPool;
  readonly loginBuffers: BufferPool;
  readonly commandHeap: BufferPool;
  readonly subscriptionBudget: SubscriptionBudget;
  readonly lookups: Lookups;
  onClosed(connection: Connection): void;
}

/**
 * One client connection. Requests are parsed in place and dispatched. Results arrive through the waiter interfaces,
 * identified by the token of their reply slot. Replies are written once per turn of the replica.
 *
 * Invariant: replies leave in the order of the requests.
 *
 * Invariant: when the client closes, its received requests still run, up to the first one that blocks. Until then the
 * connection counts towards all limits. Only the server cuts a pipeline short: by `destroy`, `kill` or `dismiss`.
 */
export class Connection implements Client, WriteWaiter, ReadWaiter, BufferHolder {
  readonly repeatsItself = true;
  readonly id: number;
  readonly server: ConnectionHost;
  readonly address: string;
  readonly localAddress: string;
  readonly connectedAtMs: number;
  lastActiveMs: number;
  lastCommand = 'NULL';
  commandsProcessed = 0;
  takenFor: Client['takenFor'] = null;
  libName = '';
  libVersion = '';
  noEvict = false;
  noTouch = false;
  monitoring = false;
  readOnly = false;
  transaction: Transaction | null = null;
  readonly watches = new Watches();
  closing = false;
  killed = false;
  isReleased = false;
  matchSteps = 0;
  /** The selected keyspace. */
  keyspace: Keyspace;
  account: Client['account'];
  readonly gate = new DatabaseGate(this);
  readonly rewindWait = new RewindWait(this);
  readonly held: HeldCommands;
  receivedBytes = 0;
  readonly subscriber: ClientSubscriber;
  readonly time: RisingClock;
  readonly replies: ReplyQueue;
  readonly request: Request;
  readonly #socket: ClientSocket;
  readonly #query = new QueryBuffer();
  readonly #scanner: RequestScanner;
  readonly #dispatcher: Dispatcher;
  readonly #data: DataCommands;
  readonly #pushLimit: PushLimit;
  #principal: Principal;
  #name = '';
  /** The cached author, which follows the principal and the name. */
  #author: Author | null = null;
  /** The principal's rights at the last check, for detecting a revocation. */
  #rights: Rights;
  /** Commands in slots before this one were checked against rights that the user has lost since. */
  #revokedBefore = 0;
  /** The pool to which the connection's buffers are charged, or null if it holds none. */
  #pool: BufferPool | null = null;
  /** New subscriptions have yet to be announced to the peers. */
  #isAnnouncementDue = false;
  /** The replies up to the last announced subscription, until the peers know it. Later replies wait behind them. */
  #unannounced: Buffer | null = null;
  /** The number of `holdReplies` in progress. */
  #holds = 0;
  #isHeapCounted = false;
  /** The time spent in commands since the last flush. */
  #busyMs = 0;
  #database = 0;
  /** Requests wait in the query buffer: for replies, for the socket, or while other connections run. */
  #stalled = false;
  #paused = false;
  /** The connection is stalled only because it has used up its share of the turn. */
  #outOfBudget = false;
  #awaitsAccepts = false;
  /** The client's input has ended. */
  #hasReadAll = false;
  /** When the requests of a closed client last went on; null before the close. */
  #wentOnMs: number | null = null;
  hasWaitedSinceClose = false;
  /** The socket has failed or closed, so replies are discarded. */
  #isUnreachable = false;
  /** The server has ended the input of a client that awaits replies, and that may go on sending. */
  #mustLinger = false;
  #flushing = false;
  #closed = false;
  readonly #flush = (): void => this.flush();

  constructor(server: ConnectionHost, socket: ClientSocket, id: number) {
    this.server = server;
    this.id = id;
    this.connectedAtMs = this.lastActiveMs = server.clock.monotonicMs();
    this.#socket = socket;
    this.address = addressText(socket.remoteAddress, socket.remotePort);
    this.localAddress = addressText(socket.localAddress, socket.localPort);
    this.#principal = server.access.anonymous;
    this.#rights = this.#principal.rights;
    this.keyspace = server.router.defaultKeyspace;
    this.account = server.router.accounts.of(this.keyspace.name);
    this.request = new Request(server.keepAlive);
    this.#scanner = new RequestScanner(this.#query, server.limits);
    this.replies = new ReplyQueue(this, this.#query, (message) => errorUnderPolicy(this, message));
    this.#dispatcher = new Dispatcher(this);
    this.#data = this.#dispatcher.data;
    this.held = new HeldCommands(this, this.#data);
    this.subscriber = new ClientSubscriber(server.pubsub, server.subscriptionBudget, this);
    this.time = new RisingClock(server.clock);
    this.#pushLimit = new PushLimit(server.limits);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('drain', () => this.scheduleFlush());
    // A client that half-closes its connection still gets its replies.
    socket.on('end', () => this.#onClientClosed());
    socket.on('writeError', () => this.#onUnreachable());
    socket.on('error', () => this.#onSocketError());
    socket.on('close', () => this.#onSocketClosed());
    pinHiddenClass(this);
  }

  get name(): string {
    return this.#name;
  }

  set name(name: string) {
    this.#name = name;
    this.#author = null;
  }

  get author(): Author | undefined {
    if (!this.server.router.isArchived) return undefined;
    return (this.#author ??= authorOf(this.#principal.user, this.#name, this.address));
  }

  get principal(): Principal {
    return this.#principal;
  }

  set principal(principal: Principal) {
    this.#principal = principal;
    this.#author = null;
    this.#rights = principal.rights;
    trackerOf(this)?.onRightsChanged();
  }

  /** Closes the connection if its credential has ended. Unanswered commands must not use a right that is gone now. */
  onRightsChanged(): void {
    const { isKnown, rights, unlimited } = this.#principal;
    // A client that changes its own user, or has a write in flight, still gets those replies.
    if (!isKnown && (this.blocked || this.replies.pending === 0)) this.kill();
    else if (!isKnown) this.dismiss();
    if (this.replies.pending > 0 && !unlimited && !rights.includes(this.#rights)) {
      this.#revokedBefore = this.replies.slots.tail;
      this.#data.blocking?.fail(lostRights());
    }
    this.#rights = rights;
    trackerOf(this)?.onRightsChanged();
  }

  get hasLostRights(): boolean {
    return this.replies.slots.head < this.#revokedBefore;
  }

  /** The cluster has users, and the client has not logged in. */
  get #mustLogIn(): boolean {
    return !this.#principal.unlimited && this.#principal.isNobody && !this.server.access.isOpen;
  }

  get database(): number {
    return this.#database;
  }

  set database(number: number) {
    const keyspace = this.server.database(number);
    assert(keyspace !== undefined && !(keyspace instanceof KvorumError), 'the selected database exists');
    this.#data.reads.beforeSelect();
    this.#database = number;
    this.keyspace = keyspace;
    this.account = this.server.router.accounts.of(keyspace.name);
    this.gate.onSelected();
  }

  get replyMode(): ReplyMode {
    return this.replies.replyMode;
  }

  get version(): RespVersion {
    return this.replies.out.version;
  }

  set version(version: RespVersion) {
    this.replies.out.version = version;
  }

  get blocked(): boolean {
    return this.#dispatcher.waits || this.#data.blocking?.isBlocked === true || this.server.pause.has(this);
  }

  /** True while a write has begun and has no result. A blocked command does not count: a pause holds back its pop. */
  get hasOpenWrites(): boolean {
    return this.#hasPending((command) => command.kind === 'write' || writes(command));
  }

  /** True while a write to one of these keyspaces is neither answered nor held. */
  hasWritesInFlight(keyspaces: readonly string[]): boolean {
    return this.#hasPending(
      ({ kind }, slot) =>
        kind === 'write' && !this.held.has(slot) && keyspaces.includes(this.#data.keyspaceOf(slot).name),
    );
  }

  #hasPending(matches: (command: RespCommand, slot: number) => boolean): boolean {
    const { slots } = this.replies;
    const end = slots.tail - Number(this.#data.blocking?.isBlocked === true);
    for (let token = slots.head; token < end; token++) {
      const command = slots.phase(token) === PHASE.pending ? slots.command(token) : null;
      if (command !== null && matches(command, token)) return true;
    }
    return false;
  }

  sessionIn(keyspace: Keyspace): PlacedSession | null {
    return this.#data.sessionIn(keyspace);
  }

  unblock(withError: boolean): boolean {
    return this.#dispatcher.unblock(withError);
  }

  buffers(): ClientBuffers {
    const { out } = this.replies;
    return {
      fd: (this.#socket as { readonly _handle?: { readonly fd?: number } | null })._handle?.fd ?? -1,
      query: this.#query.length,
      queryFree: this.#query.free,
      reply: out.length,
      replyBuffer: out.capacity,
      socket: this.#socketBytes,
      received: this.#socket.bytesRead,
      sent: this.#socket.bytesWritten,
    };
  }

  #onData(chunk: Buffer): void {
    if (this.#closed || this.closing || this.isReleased) return;
    const { limits } = this.server;
    if (this.#query.length + chunk.length > limits.queryBytes) {
      this.server.stats.queryBufferDisconnections++;
      this.server.warn('client_query_buffer_exceeded', { client: this.address, limitBytes: limits.queryBytes });
      this.destroy();
      return;
    }
    if (this.#query.length >= LIMITS.largeValueBytes) this.server.router.onLargeData();
    this.#query.append(chunk, this.replies.slots.size > 0);
    this.receivedBytes += chunk.length;
    if (this.server.quota !== null) this.#countBytes(chunk.length);
    this.lastActiveMs = this.server.clock.monotonicMs();
    if (this.server.router.load.isOn)
      (this.replies.traces ??= new LoadTraces(this)).onChunk(chunk.length, this.#query.length, this.lastActiveMs);
    else this.replies.traces = null;
    if (!this.#stalled) this.#process(this.lastActiveMs);
    this.#countHeap();
    if (this.#query.length === 0) return;
    if (this.#stalled && this.#query.length > (this.#mustLogIn ? LOGIN_PAUSE_BYTES : limits.queryPauseBytes))
      this.#pause();
    this.#countBuffers();
  }

  get consumedBytes(): number {
    return this.receivedBytes - this.#query.length;
  }

  get isInputPaused(): boolean {
    return this.#paused;
  }

  /** Leaves the received requests in the query buffer while new connections are accepted. */
  #awaitAccepts(): void {
    this.#stalled = true;
    this.#outOfBudget = false;
    if (this.#awaitsAccepts) return;
    this.#awaitsAccepts = true;
    requestHold.run(() => {
      this.#awaitsAccepts = false;
      this.flush();
    });
  }

  #countHeap(): void {
    const bytes = this.#closed ? 0 : this.replies.heapBytes;
    const isCounted = bytes > COMMAND_HEAP_COUNTED_BYTES;
    if (!isCounted && !this.#isHeapCounted) return;
    this.#isHeapCounted = isCounted;
    this.server.commandHeap.set(this, isCounted ? bytes : 0);
  }

  #countBuffers(): void {
    const { replies, server } = this;
    const received =
      this.#query.bytes.length + this.#scanner.slotBytes + (this.#paused ? this.#socket.readableLength : 0);
    const unsent = replies.out.length + replies.waitingBytes + this.#socketBytes + (this.#unannounced?.length ?? 0);
    const bytes = this.#closed ? 0 : received + unsent + (this.transaction?.bufferBytes ?? 0);
    if (bytes === 0 && this.#pool === null) return;
    const pool = bytes === 0 ? null : this.#mustLogIn ? server.loginBuffers : server.buffers;
    if (pool !== this.#pool) this.#pool?.set(this, 0);
    this.#pool = pool;
    pool?.set(this, bytes);
  }

  get #uploadBytes(): number {
    return this.#scanner.receivedBytes + (this.transaction?.bufferBytes ?? 0);
  }

  get isUploading(): boolean {
    if (this.#uploadBytes < UPLOAD_BYTES_MIN || this.#mustLogIn) return false;
    return this.#stalled || this.server.clock.monotonicMs() - this.lastActiveMs < UPLOAD_IDLE_MS;
  }

  evict(limitBytes: number): void {
    const { replies, server } = this;
    server.warn('client_buffers_exceeded', { client: this.address, limitBytes });
    const full = `BUSY The buffers of all connections take up more than ${limitBytes} bytes`;
    if (this.#uploadBytes >= UPLOAD_BYTES_MIN && !this.#mustLogIn) return this.#refuseUpload(new Refusal(full, 'busy'));
    // The next flush frees a refused request, unless the connection is held up.
    const isHeldUp = replies.full || this.#dispatcher.isHeld || this.#data.blocking !== null;
    if (this.#scanner.refusal !== null && !isHeldUp) return this.scheduleFlush();
    server.router.countRefused('resp', 'busy');
    server.stats.evictedClients++;
    // After pending replies, the client would mistake this error for the reply to another command.
    if (replies.slots.size + replies.out.length + this.#socket.writableLength > 0 || this.#unannounced !== null)
      return this.destroy();
    this.#socket.write(`-${full}, and this one has the most\r\n`);
    this.closing = true;
    this.#end();
  }

  /** Aborts the transaction, and has the next flush discard a large request. */
  #refuseUpload(refusal: Refusal): void {
    this.transaction?.abort(refusal);
    if (this.#scanner.receivedBytes >= UPLOAD_BYTES_MIN) this.#scanner.refusal = refusal;
    this.scheduleFlush();
  }

  /** Stops reading, except behind a blocked command: a paused socket does not report that its client has left. */
  #pause(): void {
    if (this.#paused || this.#data.blocking?.isBlocked === true) return;
    this.#paused = true;
    this.#socket.pause();
  }

  #resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#socket.resume();
  }

  /** Runs requests until none is complete or one must wait. */
  #process(nowMs: number): void {
    if (requestHold.isHolding) return this.#awaitAccepts();
    const query = this.#query;
    const scanner = this.#scanner;
    this.#stalled = false;
    this.server.router.accounts.nowMs = nowMs;
    if (this.#wentOnMs !== null) {
      this.hasWaitedSinceClose ||= nowMs - this.#wentOnMs > CLOSED_POP_MS;
      this.#wentOnMs = nowMs;
    }
    const { commandsPerTurn, turnMs } = this.server.limits;
    const busyBeforeMs = this.#busyMs;
    let budget = commandsPerTurn;
    if (this.closing) query.clear(); // The requests behind a blocking command that has closed the connection.
    while (query.start < query.end) {
      // The request after a login is not even parsed, because its limits depend on the outcome.
      if (this.#dispatcher.isHeld || this.#data.blocking !== null || this.#holds > 0) {
        this.#stalled = true;
        this.#outOfBudget = false;
        break;
      }
      const status = scanner.next(this.#mustLogIn ? this.server.loginScanLimits : this.server.scanLimits);
      if (status === RespStatus.INCOMPLETE) break;
      if (status === RespStatus.REQUEST || status === RespStatus.INLINE) {
        this.#outOfBudget = budget-- === 0 || this.#busyMs > turnMs;
        if (this.#outOfBudget || !this.#dispatch(nowMs)) {
          this.#stalled = true;
          break;
        }
        if (this.killed) {
          this.destroy();
          return;
        }
        // GET and SET are always fast, so they skip the clock reading.
        if (this.lastCommand !== 'get' && this.lastCommand !== 'set') {
          this.#busyMs = busyBeforeMs + this.server.clock.monotonicMs() - nowMs;
        }
      } else if (status !== RespStatus.EMPTY) {
        this.#protocolError(protocolErrorText(status, scanner.scan.unexpectedByte) ?? 'ERR Protocol error', nowMs);
      }
      if (this.#closed) return; // A command may have closed the connection, for example by publishing too much to itself.
      scanner.consume();
      if (this.closing) query.clear();
    }
    query.trim();
    this.request.release();
    if (this.replies.out.length > 0 || this.closing || (this.#stalled && this.#outOfBudget)) this.scheduleFlush();
  }

  #dispatch(nowMs: number): boolean {
    const { refusal } = this.#scanner;
    if (refusal !== null) return this.#dispatcher.refuseUnread(refusal, nowMs);
    this.#scanner.read(this.request);
    if (!this.server.router.load.isOn) return this.#dispatcher.dispatch(nowMs);
    const traces = (this.replies.traces ??= new LoadTraces(this));
    traces.beforeDispatch(this.#scanner.receivedBytes, this.#query.length, nowMs);
    return traces.afterDispatch(this.#dispatcher.dispatch(nowMs));
  }

  /** Replies with a protocol error and closes the connection, because the start of the next request is unknown. */
  #protocolError(text: string, nowMs: number): void {
    this.server.router.countRefused('resp', 'bad_request');
    this.replies.local(null, nowMs, (out) => out.error(text));
    this.closing = true;
  }

  /** The name under which the connection's quota is counted, or null if it has none. */
  get quotaName(): string | null {
    return quotaName(this.principal, this.#socket.remoteAddress ?? '');
  }

  #countBytes(bytes: number): void {
    const name = this.quotaName;
    if (name !== null) this.server.quota?.transferred(name, bytes, this.server.clock.monotonicMs());
  }

  get closed(): boolean {
    return this.#closed;
  }

  onPut(token: number, _created: boolean, revision: number, dot?: Dot): void {
    if (this.#data.throttle.laneHolds !== null) this.#data.throttle.release(token);
    if (this.#closed) return this.replies.releaseHeap(token);
    if (this.held.size > 0) this.held.onWritten(token);
    this.replies.observerOf(token)?.onPut?.(revision, dot);
    this.replies.settleOk(token);
    this.scheduleFlush();
  }

  onResult(token: number, result: CommandResult): void {
    this.#data.throttle.release(token);
    const rest = this.#data.flushes?.onResult(token, result) === true ? flushOthers(this, this.keyspace.name) : null;
    if (rest === null) return this.#settleResult(token, result);
    rest.then(
      () => this.#settleResult(token, result),
      (error: unknown) => this.onError(token, toKvorumError(error)),
    );
  }

  #settleResult(token: number, result: CommandResult): void {
    if (result.published !== undefined) this.replies.beginReply(); // The client's own messages follow its reply.
    // Messages are published even if the client has disconnected, because the script has run.
    for (const message of result.published ?? []) this.subscriber.publish(message);
    if (this.#closed) return this.replies.releaseHeap(token);
    if (this.held.size > 0) this.held.onWritten(token);
    const plan = this.replies.slots.state(token) as PendingPlan | null;
    if (plan?.submitted) plan.submitted = null;
    this.server.lookups.countPrevious(plan as PendingPlan, result, this.database);
    this.replies.observerOf(token)?.onResult?.(result);
    this.replies.settle(token, PHASE.result, result);
    if (result.published !== undefined) this.replies.endReply();
    this.scheduleFlush();
  }

  onReadable(token: number, reader: KvReader, reply?: Reply): void {
    try {
      this.#data.reads.onReadable(token, reader, reply);
    } catch (error) {
      this.#data.reads.onFailedAtCopy(token, asReadError(error), reader.revision);
    }
  }

  serve(token: number, reader: KvReader, reply?: Reply): void {
    if (this.#closed) return this.replies.releaseHeap(token);
    if (token < this.#revokedBefore) return this.fail(token, lostRights());
    const { slots } = this.replies;
    const command = slots.command(token);
    assert(command?.kind === 'read', 'a read is answered to a command that reads');
    if (!touches(command, this.noTouch) && countsUses())
      return withoutUses(this.serve.bind(this, token, reader, reply));
    this.replies.traces?.onWork(token, reader.executedMs);
    const shown = this.server.lookups.through(reader, command, this);
    const observer = this.replies.observerOf(token);
    if (command === GET && reply === undefined && observer === undefined) {
      this.replies.settleValue(token, shown.get(slots.state(token) as string));
      return this.#onReadSettled(token);
    }
    const isHeavy = isHeavyRead(command);
    const startMs = isHeavy ? this.server.clock.monotonicMs() : 0;
    if (reply !== undefined) this.server.lookups.countUses(command.keysIn?.(slots.state(token)) ?? []);
    const found = reply === undefined ? command.look(shown, slots.state(token)) : reply;
    this.replies.settle(token, PHASE.found, observer?.onFound ? observer.onFound(found, reader) : found);
    if (isHeavy) this.#onHeavyRead(command, this.server.clock.monotonicMs() - startMs);
    this.#onReadSettled(token);
  }

  #onReadSettled(token: number): void {
    this.#data.reads.onSettled(token);
    this.scheduleFlush();
  }

  onDetached(token: number): void {
    this.#data.reads.onDetached(token);
  }

  #onHeavyRead(command: AnyReadCommand, elapsedMs: number): void {
    if (command.work !== undefined) this.#data.throttle.heavy.onRead(command.work, elapsedMs);
    this.server.router.share.charge(this.#data.reads.kindOf(command), elapsedMs);
  }

  onError(token: number, error: KvorumError): void {
    if (!this.#closed && isOfLocalCopy(error) && this.replies.slots.command(token)?.kind === 'read')
      this.#data.reads.onFailedAtCopy(token, error, null);
    else this.fail(token, error);
  }

  fail(token: number, error: KvorumError): void {
    if (this.#closed || !this.held.takesFailed(token, error)) this.refuse(token, error);
  }

  refuse(token: number, error: KvorumError): void {
    this.#data.throttle.release(token);
    this.#data.flushes?.onError(token, error);
    if (this.#closed) return this.replies.releaseHeap(token);
    this.#data.reads.onSettled(token);
    // rueidis caches through MULTI. It seeks another replica when its connection closes, but not when EXEC fails.
    const isStranded = error.spec.resp === 'CLUSTERDOWN' && this.replies.slots.command(token)?.name === 'exec';
    this.replies.fail(token, error);
    if (isStranded && !this.server.isStandalone && trackerOf(this)?.options) this.dismiss();
    this.scheduleFlush();
  }

  /** Sends a pushed message between two replies. */
  push(bytes: Uint8Array): void {
    if (this.#closed || this.closing) return;
    const { replies } = this;
    // One message may match thousands of the client's patterns, all in one turn.
    if (Math.min(replies.unsentBytes, this.#pushLimit.messageBytes) > this.server.limits.pushBytes)
      return this.#cutOff(replies.unsentBytes);
    replies.push(bytes);
    this.#pushLimit.messageBytes += bytes.length;
    this.scheduleFlush();
    if (replies.unsentBytes > PUSH_COUNTED_BYTES) this.#countBuffers();
  }

  onMissedMessages(): void {
    if (this.closing) return;
    this.server.warn('subscriber_disconnected', { client: this.address, detail: 'It may have missed a message' });
    this.dismiss();
  }

  announceSubscriptions(): void {
    this.#isAnnouncementDue = true;
  }

  holdReplies(work: Promise<void>): void {
    this.#holds++;
    void work.finally(() => {
      this.#holds--;
      this.#sendHeld();
    });
  }

  /** True while replies have to wait. Commands go on during an announcement: some clients do not await its confirmation. */
  #withholdsReplies(): boolean {
    this.#data.servePushes();
    if (this.#holds > 0 || this.#unannounced !== null) return true;
    if (!this.#isAnnouncementDue) return false;
    this.#isAnnouncementDue = false;
    if (this.server.pubsub.peers?.whenKnown(() => this.#onAnnounced(), this.subscriber) !== true) return false;
    this.#unannounced = this.replies.out.takeCopy();
    return true;
  }

  #onAnnounced(): void {
    if (this.#closed || this.#unannounced === null) return;
    if (this.server.quota !== null) this.#countBytes(this.#unannounced.length);
    if (!this.#isUnreachable) this.#socket.write(this.#unannounced);
    this.#unannounced = null;
    this.#sendHeld();
  }

  #sendHeld(): void {
    if (this.#closed) return;
    this.#send(); // Sent immediately, because the flush may run the next command that holds replies first.
    this.scheduleFlush();
  }

  scheduleFlush(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    this.server.router.atTurnEnd(this.#flush);
  }

  /**
   * Runs at the end of a turn: resumes the requests that waited for its results, then sends all replies in one write.
   */
  flush(): void {
    if (this.#closed) return;
    const nowMs = this.server.clock.monotonicMs();
    this.replies.socketBytes = this.#socketBytes;
    this.#onDrained();
    this.#busyMs = 0;
    this.#data.reads.serveWaiting();
    if (this.held.size > 0) this.held.advance();
    if (this.#stalled || this.#scanner.refusal !== null) this.#process(nowMs);
    this.#flushing = false;
    this.#data.reads.serveWaiting();
    // A command that was refused within this flush has scheduled none.
    if (this.held.size > 0) this.held.advance();
    if (this.#closed) return;
    this.#send();
    this.replies.accounting.flush(nowMs);
    this.#countHeap();
    this.#countBuffers();
    this.#afterFlush();
  }

  /** After a flush, reschedules a stalled connection, resumes reading, or closes. */
  #afterFlush(): void {
    if (this.#closed || this.#holds > 0 || this.#awaitsAccepts) return;
    if (this.#isUnreachable && this.#hasReadAll && this.#hasOnlyReadsLeft()) return this.destroy();
    const { replies } = this;
    if (this.#stalled) {
      if (this.#data.blocking?.isBlocked === true) this.#resume();
      // Only a keyspace's result, the end of a pause, freed heap and the socket's `drain` event wake the connection.
      const { argumentHeap, pause, rewinds } = this.server;
      const isQueued = pause.has(this) || argumentHeap.isWaiting(this) || (!this.gate.isOpen && rewinds.has(this));
      const isWoken = replies.pending > 0 || replies.blocked || this.#dispatcher.isHeld || isQueued;
      if (this.#outOfBudget || !isWoken) this.scheduleFlush();
      return;
    }
    this.#resume();
    if ((this.closing || this.hasInputEnded) && replies.slots.size === 0 && this.#unannounced === null) this.#end();
  }

  /** True if the rest of the pipeline would only yield replies. Of the requests that have not started, only the first is known. */
  #hasOnlyReadsLeft(): boolean {
    const { slots } = this.replies;
    for (let token = slots.head; token < slots.tail; token++) {
      const command = slots.command(token);
      // A transaction that runs as a read may also have queued commands such as PUBLISH.
      if (command?.kind !== 'read' || command.name === 'exec') return false;
    }
    if (this.#query.length === 0) return true;
    if (this.#scanner.status !== RespStatus.REQUEST || this.#scanner.receivedBytes !== this.#query.length) return false;
    this.#scanner.read(this.request);
    const isRead = findCommand(this.request)?.kind === 'read';
    this.request.release();
    return isRead;
  }

  #send(): void {
    const { replies } = this;
    const socket = this.#socket;
    do {
      replies.writeReady();
      if (this.#withholdsReplies() || replies.out.length === 0) break;
      if (this.server.quota !== null) this.#countBytes(replies.out.length);
      const parts = replies.out.takeParts();
      if (!this.#isUnreachable) writeParts(socket, parts);
      replies.socketBytes = this.#socketBytes;
      // The kernel has copied all bytes, so the buffer can be reused.
      if (replies.socketBytes === 0) replies.out.giveBack();
      else replies.out.forget();
    } while (replies.ready && !replies.blocked && !this.#isUnreachable);
    // No socket slows down replies that are discarded, so each turn encodes one buffer of them.
    if (this.#isUnreachable && replies.ready && !replies.blocked) this.scheduleFlush();
    this.#onDrained();
    const { outputBytes } = this.server.limits;
    // A tracking client may be receiving a large reply, so only its messages count.
    const pushedBytes = this.subscriber.active || this.monitoring ? replies.socketBytes : this.#pushLimit.messageBytes;
    const exceeded =
      replies.socketBytes > outputBytes ||
      (pushedBytes > 0 && this.#pushLimit.isExceeded(pushedBytes, this.server.clock.monotonicMs()));
    if (exceeded) this.#cutOff(replies.socketBytes);
  }

  /** The bytes that the socket has yet to send. */
  get #socketBytes(): number {
    return this.#isUnreachable ? 0 : this.#socket.writableLength;
  }

  #onDrained(): void {
    this.#pushLimit.onDrained(this.replies.socketBytes + this.replies.unsentBytes);
  }

  #cutOff(unsentBytes: number): void {
    this.server.stats.outputBufferDisconnections++;
    this.server.warn('client_output_buffer_exceeded', { client: this.address, unsentBytes });
    this.destroy();
  }

  #onUnreachable(): void {
    this.#isUnreachable = true;
    this.scheduleFlush();
  }

  /** A failed socket emits no more data, but may hold requests that arrived while it was paused. */
  #onSocketError(): void {
    this.#onUnreachable();
    for (let chunk = this.#socket.read?.(); chunk; chunk = this.#socket.read?.()) this.#onData(chunk);
    this.#socket.destroy();
    this.#onClientClosed();
  }

  #onSocketClosed(): void {
    if (this.#closed) return;
    this.#onUnreachable();
    this.#onClientClosed();
  }

  #onClientClosed(): void {
    if (this.#closed) return;
    this.#hasReadAll = true;
    this.hasWaitedSinceClose ||= this.#wentOnMs === null && this.server.router.followsStall === true;
    this.#wentOnMs ??= this.server.clock.monotonicMs();
    this.#data.blocking?.endIfClientClosed();
    this.scheduleFlush();
  }

  /** Sends the client elsewhere. Unlike `dismiss`, this answers all received requests, so that no pipeline is cut in two. */
  release(): void {
    this.#mustLinger = this.replies.slots.size + this.replies.out.length + this.#query.length > 0;
    if (this.#closed) return;
    this.isReleased = true;
    this.#data.blocking?.abandon();
    this.scheduleFlush();
  }

  /** True if no further request is read. The connection closes when the received ones are answered. */
  get hasInputEnded(): boolean {
    return this.#hasReadAll || this.isReleased;
  }

  get hasClientClosed(): boolean {
    return this.#hasReadAll || this.#isUnreachable;
  }

  kill(): void {
    this.#data.blocking?.abandon();
    if (this.#data.blocking === null) this.destroy();
    else this.closing = true;
  }

  /** Closes the connection now. Pending writes are answered first, because libraries resend an unanswered write, and so double it. */
  abort(detail: string): void {
    const { replies } = this;
    const { slots } = replies;
    if (this.#closed || replies.pendingWrites === 0 || this.#data.blocking !== null) return this.release();
    for (let token = slots.head; token < slots.tail; token = Math.max(token + 1, slots.head)) {
      if (slots.phase(token) !== PHASE.pending) continue;
      const code = slots.command(token)?.kind === 'read' ? 'read_timeout' : 'outcome_unknown';
      replies.fail(token, new KvorumError(code, detail));
    }
    this.#send();
    this.#mustLinger = true;
    this.#end();
  }

  /** Runs no further request, and closes the connection when the started ones are answered. */
  dismiss(): void {
    this.closing = true;
    this.#data.blocking?.abandon();
    this.scheduleFlush();
  }

  dismissIfMisled(): boolean {
    const isMisled = this.server.sentinel.hasMisled(this);
    if (isMisled) this.dismiss();
    return isMisled;
  }

  #end(): void {
    if (this.#isUnreachable) this.#socket.destroy();
    else if (this.closing || this.#mustLinger) lingeringClose(this.#socket, this.server.scheduler);
    else this.#socket.destroySoon();
    this.#forget();
  }

  destroy(): void {
    this.#socket.destroy();
    this.#forget();
  }

  /** Releases the connection's resources. Results that arrive later are discarded. */
  #forget(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#query.clear();
    this.#data.blocking?.abandon();
    this.#data.reads.close();
    this.subscriber.end();
    this.server.monitors.delete(this);
    this.server.tracking?.forget(this);
    this.held.close();
    this.server.pause.forget(this);
    this.server.rewinds.forget(this);
    this.server.argumentHeap.leave(this);
    this.watches.clear();
    this.transaction?.release();
    this.replies.traces?.close();
    this.replies.slots.forget();
    this.#countHeap();
    this.#countBuffers();
    this.server.onClosed(this);
  }
}

/** Writes the parts with one system call. */
function writeParts(socket: ClientSocket, parts: readonly Uint8Array[]): void {
  if (parts.length === 1) return void socket.write(parts[0] as Uint8Array);
  socket.cork?.();
  for (const part of parts) socket.write(part);
  socket.uncork?.();
}
