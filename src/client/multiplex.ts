/**
 * Chooses the connection of each request to one replica. A few concurrent calls have a connection each, and more share
 * a multiplexed one. The calls of leases never share a connection with other calls in flight, which could delay them.
 */
import {
  isMultiplexable,
  MULTIPLEX_LIMITS,
  MULTIPLEX_PATH,
  MULTIPLEX_PROTOCOL,
  WATCHES_PROTOCOL,
} from '../base/multiplex-format.js';
import { performance } from '../base/timers.js';
import {
  ABORTED,
  CallError,
  HttpCaller,
  whenOverdue,
  type Answer,
  type Call,
  type StreamAnswer,
  type StreamCall,
  type Upgraded,
} from './http.js';
import { MultiplexedConnection, type TimedCall } from './multiplexed-connection.js';
import { CLOSED, Tunnel, type UpgradeOutcome } from './tunnel.js';
import { WatchConnection } from './watch-connection.js';

/** The connections in use below which a call gets one of its own. A program with no more calls never needs the upgrade. */
const OWN_CONNECTIONS_MAX = 4;
/** How long a call waits for a connection to become free before it opens a sixth one, which only hung calls make necessary. */
const FREE_MS = 250;
/** The largest body of another call that may use the idle connection of leases. */
const GUEST_BODY_BYTES_MAX = 16 * 1024;
const UNAUTHENTICATED = 401;

/** The failure of a watch that may not have a connection of its own, where it cannot share one. */
export class NoSharedConnection extends Error {
  override readonly name = 'NoSharedConnection';
}

type CallTunnel = Tunnel<MultiplexedConnection>;

/** A call that waits for a connection. It is resumed with null, or with the failure to report. */
type Waiting = (failure: CallError | null) => void;

/** An HttpCaller that moves its calls to multiplexed connections once more than a few are concurrent, and carries its watches on another. */
export class MultiplexingCaller extends HttpCaller {
  readonly #calls = this.#tunnel(MULTIPLEX_PROTOCOL, MultiplexedConnection);
  /** The calls of leases, and the watches of their holders on their own keys. */
  readonly #leases = this.#tunnel(WATCHES_PROTOCOL, WatchConnection);
  /** The calls of leases at a replica that carries no watches. */
  readonly #leaseCalls = this.#tunnel(MULTIPLEX_PROTOCOL, MultiplexedConnection);
  readonly #watches = this.#tunnel(WATCHES_PROTOCOL, WatchConnection);
  readonly #callTunnels: readonly CallTunnel[] = [this.#calls, this.#leases, this.#leaseCalls];
  readonly #tunnels: readonly CallTunnel[] = [...this.#callTunnels, this.#watches];
  readonly #waiting = new Set<Waiting>();
  #ownConnections = 0;
  /** True once a request has lacked a login on a connection of its own too, so that no proxy adds one. */
  #lacksLogin = false;

  #tunnel<Connection extends MultiplexedConnection>(
    protocol: string,
    Connection: new (upgraded: Upgraded) => Connection,
  ): Tunnel<Connection> {
    const ask = ({ connectMs }: Call, signal: AbortSignal): Promise<Upgraded | Answer | CallError> =>
      this.upgrade({
        method: 'GET',
        path: MULTIPLEX_PATH,
        headers: { connection: 'upgrade', upgrade: protocol },
        body: null,
        signal,
        background: true,
        ...(connectMs !== undefined && { connectMs }),
      }).catch((error: unknown) => error as CallError);
    return new Tunnel(ask, (upgraded) => new Connection(upgraded));
  }

  override async send(call: Call): Promise<Answer> {
    const head = isMultiplexable(call.path) ? requestHead(call) : null;
    if (head === null) return await super.send(call);
    const { timeoutMs = this.timeoutMs, totalMs = timeoutMs } = call;
    const startMs = performance.now();
    for (let waitedMs = 0, lackedLogin = false; ; waitedMs = performance.now() - startMs) {
      if (call.signal?.aborted === true) throw notSent(ABORTED, true);
      const timed = { ...call, timeoutMs: Math.max(1, Math.ceil(timeoutMs - waitedMs)), totalMs };
      if (lackedLogin) return this.#learnLogin(await this.#sendAlone(timed));
      const tunnel = call.isOfLease !== true ? this.#calls : this.#leases.isRefused ? this.#leaseCalls : this.#leases;
      const connection = this.#connectionFor(call, tunnel);
      if (connection !== null) {
        const answer = await connection.send(timed, head);
        this.#onFreed();
        lackedLogin = answer !== null && this.#mayBypassProxy(answer);
        if (answer !== null && !lackedLogin) return answer;
      } else if (this.#usedConnections < OWN_CONNECTIONS_MAX || tunnel.isRefused) return await this.#sendAlone(timed);
      else await this.#awaitConnection(timed, tunnel, Math.min(FREE_MS, timeoutMs / 4) - waitedMs);
    }
  }

  /** The connections that calls occupy, or may share. */
  get #usedConnections(): number {
    let count = this.#ownConnections;
    for (const { connection, isUpgrading } of this.#callTunnels) count += Number(connection !== null || isUpgrading);
    return count;
  }

  #connectionFor({ body, isOfLease }: Call, { connection }: CallTunnel): MultiplexedConnection | null {
    if (isOfLease === true) return connection?.hasOtherCalls === false ? connection : null;
    if (connection !== null) return connection;
    // One small call at a time may use the connection of leases, so that a holder's watch costs it no further connection.
    const ofLeases = this.#leases.connection;
    const mayVisit = ofLeases?.isFree === true && this.#waiting.size === 0 && !this.hasIdleConnection;
    return mayVisit && (body?.length ?? 0) <= GUEST_BODY_BYTES_MAX ? ofLeases : null;
  }

  /**
   * Whether a multiplexed request may have lacked the login that a proxy adds to HTTP requests. It has had no effect, and is
   * sent again on a connection of its own, as are later requests.
   */
  #mayBypassProxy({ status }: Answer): boolean {
    if (status !== UNAUTHENTICATED || this.#lacksLogin) return false;
    for (const tunnel of this.#tunnels) tunnel.refuse();
    return true;
  }

  /** Takes the answer to a request that was sent again for lack of a login. */
  #learnLogin<Result extends Answer>(answer: Result): Result {
    if (answer.status !== UNAUTHENTICATED) return answer;
    this.#lacksLogin = true;
    for (const tunnel of this.#tunnels) tunnel.allow();
    return answer;
  }

  /** Rejects with NoSharedConnection for the watch of a lease that would need a connection of its own. */
  override async follow(call: StreamCall): Promise<StreamAnswer> {
    const head = requestHead(call);
    const tunnel = call.isOfLease === true ? this.#leases : this.#watches;
    const { timeoutMs, totalMs = timeoutMs } = call;
    const untilMs = performance.now() + timeoutMs;
    for (let timed = call, lackedLogin = false; ;) {
      if (call.signal?.aborted === true) throw notSent(ABORTED, true);
      const { connection } = tunnel;
      if (head !== null && connection !== null && !lackedLogin) {
        const answer = await connection.open(timed, head);
        lackedLogin = this.#mayBypassProxy(answer);
        if (!lackedLogin) return answer;
      } else if (head === null || lackedLogin || tunnel.isRefused) {
        if (call.isOfLease === true) throw new NoSharedConnection();
        const answer = await super.follow(timed);
        return lackedLogin ? this.#learnLogin(answer) : answer;
      } else {
        const refusal = await this.#awaitUpgrade(timed, tunnel);
        if (refusal !== null) return { ...refusal, location: null, stream: null };
      }
      timed = { ...call, totalMs, timeoutMs: Math.max(1, Math.ceil(untilMs - performance.now())) };
    }
  }

  /** Waits for the upgrade that a watch needs. Resolves to the refusal of a replica that is busy or drains, or to null. */
  #awaitUpgrade(call: StreamCall, tunnel: Tunnel<WatchConnection>): Promise<Answer | null> {
    return new Promise((resolve, reject) => {
      const settle = (outcome: UpgradeOutcome): void => {
        cancel();
        if (outcome instanceof CallError) reject(outcome);
        else resolve(outcome);
      };
      const cancel = whenOverdue(call, call.timeoutMs, (reason) =>
        settle(new CallError({ stage: 'sent', reason, timedOut: true })),
      );
      const onUpgraded = (outcome: UpgradeOutcome): void => {
        // A replica that is busy, drains or hangs would not serve a connection per watch either.
        const isOfProxy = outcome === null || (outcome instanceof CallError && !outcome.timedOut);
        if (!isOfProxy && tunnel === this.#watches) tunnel.allow();
        settle(outcome);
      };
      void this.#upgrade(call, tunnel).then(onUpgraded);
    });
  }

  /** Starts or joins an upgrade. Its end resumes the waiting calls. */
  #upgrade(call: Call, tunnel: CallTunnel): Promise<UpgradeOutcome> {
    const isNew = !tunnel.isUpgrading && tunnel !== this.#watches;
    const done = tunnel.upgrade(call);
    // If the replica is unreachable, each call would find that by itself.
    const failureOf = (outcome: UpgradeOutcome): CallError | null =>
      outcome instanceof CallError && outcome.stage === 'not-sent' ? outcome : null;
    if (isNew) void done.then((outcome) => this.#resumeAll(failureOf(outcome)));
    return done;
  }

  override close(): void {
    for (const tunnel of this.#tunnels) tunnel.close();
    this.#resumeAll(notSent(CLOSED, false));
    super.close();
  }

  async #sendAlone(call: Call): Promise<Answer> {
    this.#ownConnections++;
    try {
      return await super.send(call);
    } finally {
      this.#ownConnections--;
      this.#onFreed();
    }
  }

  /** Waits until an upgrade has ended or a connection is free. For `patienceMs` it starts no upgrade that would add a sixth connection. */
  #awaitConnection(call: TimedCall, tunnel: CallTunnel, patienceMs: number): Promise<void> {
    const isCrowded = this.#usedConnections > OWN_CONNECTIONS_MAX || tunnel.connection !== null;
    const isPatient = isCrowded && patienceMs > 0 && !tunnel.isUpgrading;
    if (!isPatient) void this.#upgrade(call, tunnel);
    return new Promise((resolve, reject) => {
      const waiting: Waiting = (failure) => {
        cancel();
        this.#waiting.delete(waiting);
        if (failure === null) resolve();
        else reject(failure);
      };
      const cancel = whenOverdue(call, isPatient ? Math.ceil(patienceMs) : call.timeoutMs, (reason) =>
        waiting(isPatient ? null : notSent(reason, true)),
      );
      this.#waiting.add(waiting);
    });
  }

  /** Resumes one waiting call, or all if they may now share the connection of leases. */
  #onFreed(): void {
    if (this.#waiting.size === 0) return;
    const [next] = this.#waiting;
    if (this.#leases.connection?.isFree === true) this.#resumeAll(null);
    else next?.(null);
  }

  #resumeAll(failure: CallError | null): void {
    for (const waiting of this.#waiting) waiting(failure);
  }
}

function notSent(reason: string, timedOut: boolean): CallError {
  return new CallError({ stage: 'not-sent', reason, timedOut });
}

const NOT_IN_HEADER = /[^\t\x20-\x7e\x80-\xff]/;
/** Room for the headers and separators that HTTP adds, so that an oversized head gets the server's usual refusal. */
const HTTP_HEAD_BYTES = 1024;

/** Encodes the head of a call's frame; null if the call needs a connection of its own. */
function requestHead({ body, headers, method, path }: Call): string | null {
  if ((body?.length ?? 0) > MULTIPLEX_LIMITS.bodyBytes) return null;
  let head = `${method}\n${path}`;
  for (const [name, value] of Object.entries(headers)) {
    if (NOT_IN_HEADER.test(value)) return null;
    head += `\n${name}\n${value}`;
  }
  return head.length + HTTP_HEAD_BYTES > MULTIPLEX_LIMITS.headBytes ? null : head;
}
