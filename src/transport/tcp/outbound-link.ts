import type { AddressStatement } from '../../base/addresses.js';
import { assert } from '../../base/assert.js';
import type { ReplicaId } from '../../base/brand.js';
import { formatAddress } from '../../config/address.js';
import {
  decodeFrame,
  encodeFormation,
  encodeFrames,
  encodePing,
  encodeStatements,
  WireError,
  type DecodedFrame,
  type EncodedFrames,
  type WireFormation,
} from '../../wire/codec.js';
import {
  admissionText,
  credentialsIn,
  decodeAnswer,
  encodeHello,
  encodeHistory,
  helloOf,
  NO_LEVELS,
  judgeAcceptance,
  olderPeerText,
  type HelloAnswer,
} from '../../wire/handshake.js';
import { FRAME_BODY_BYTES_MAX, NONCE_BYTES } from '../../wire/protocol.js';
import { isAbsence, type LinkCounters } from '../link-counters.js';
import type { Envelope } from '../transport.js';
import { BlockedPeer } from './blocked-peer.js';
import { DISPUTED } from './clones.js';
import { Connection } from './connection.js';
import { Detour } from './detour.js';
import { OTHER_DIRECTORY } from './inbound-links.js';
import type { LinkContext } from './link-context.js';
import type { TcpAddress, TcpPeer } from './options.js';
import { WRONG_CERTIFICATE, type ByteStream } from './streams.js';

/** Close reasons that are normal while a peer restarts. */
const TRANSIENT_REASONS: ReadonlySet<string> = new Set(['unreachable', 'closed_by_peer', 'connection_lost']);
/** Close reasons that a broken network path causes. Any other reason is a decision of one side, and would hold on every path. */
const PATH_REASONS: ReadonlySet<string> = new Set([
  ...TRANSIENT_REASONS,
  'handshake_timeout',
  'silent',
  'slow_frame',
  'truncated',
  'bad_crc',
  'bad_header',
  'moved',
]);
/** Refusals that only an operator can end: retrying every 2 s would only fill both logs. */
const LASTING_REFUSALS: ReadonlySet<string> = new Set([
  'wrong_cluster',
  'wrong_version',
  'unknown_replica',
  'removed_replica',
  'foreign_folder',
  'other_history',
  'left_out',
]);
/** Refusals that may end at any moment, and so are reported but retried at the usual pace. */
const PASSING_REFUSALS: ReadonlySet<string> = new Set(['duplicate_replica', 'unproven_claim']);

/** The ping intervals after which address statements are repeated: the peer ignores those of a replica that still seems connected. */
const RESTATE_TICKS = 30;

/**
 * The connection that this replica dials to one peer, and on which it sends. It reconnects for ever, with capped
 * exponential backoff and jitter so that replicas do not retry in lockstep. While only the direct path is broken, the
 * connection runs through a tunnel (detour.ts).
 */
export class OutboundLink {
  private peer: TcpPeer;
  /** The peer's address or its fallback, whichever is being dialled. */
  private target: TcpAddress;
  private readonly context: LinkContext;
  private readonly counters: LinkCounters;
  private connection: Connection | null = null;
  /** A direct attempt beside a tunnel; null if none is in progress. */
  private trial: Connection | null = null;
  /** False if the last connection was refused by either side. */
  private blamesPath = true;
  /** Cancels the backoff timer; null if none is running. */
  private cancelRetry: (() => void) | null = null;
  private pauseMs: number;
  /** True after a refusal that only an operator can resolve. */
  private refused = false;
  /** True if `nudge` was called during a connection attempt. */
  private nudged = false;
  /** The negotiated peer protocol version; 0 before the first handshake. */
  version = 0;
  /** The peer's feature levels, from its HelloAnswer. */
  private levels = NO_LEVELS;
  /** The peer's data directory, from its HelloAnswer. */
  private folder: string | null = null;
  /** The address at which the peer dials this replica, from its HelloAnswer. */
  dialsUs: string | null = null;
  /** The peer's start number, from its HelloAnswer. */
  startNumber = 0;
  /** True if the last attempt to connect has failed. */
  hasFailed = false;
  /** True if the peer has sent a pong since the last tick. */
  hasAnswered = false;
  /** True if the peer has refused the last attempt as a duplicate, and has never accepted this process. */
  isDisputed = false;
  /** The address statements that were last sent on this connection. */
  private stated: readonly AddressStatement[] | null = null;
  /** The history id that the peer has got on this connection. */
  private statedHistory: string | null = null;
  private ticks = 0;
  private stopped = false;
  private everUp = false;
  private pings = 0;
  private sentSinceTick = false;
  readonly blocked: BlockedPeer;
  readonly detour: Detour;

  constructor(peer: TcpPeer, context: LinkContext, counters: LinkCounters) {
    this.target = this.peer = peer;
    this.context = context;
    this.counters = counters;
    this.pauseMs = context.timings.reconnectMinMs;
    this.blocked = new BlockedPeer({
      scheduler: context.scheduler,
      onBlocked: (blockedMs) => {
        this.connection?.noteAlive();
        this.detour.onAnswered();
        context.onPeerBlocked(peer.id);
        counters.receivedFrames++;
        context.handlers.onPeerBlocked?.(blockedMs);
      },
      onMessages: (envelopes) => context.handlers.onMessages(peer.id, envelopes),
    });
    this.detour = new Detour(context.timings, context.scheduler, {
      mayDetour: () => this.isUp || (this.blamesPath && this.connection?.stream.route === undefined),
      isTunnelled: () => this.via !== null,
      probe: () => {
        this.ping();
        context.tunnels.probe(peer.id);
      },
      openTunnel: (via) => this.openTunnel(via),
      tryDirect: () => void (this.trial ??= this.connect(context.network.connect(this.target))),
    });
    this.dial();
  }

  get isUp(): boolean {
    return this.connection !== null && this.connection.established && !this.connection.closed;
  }

  get isDirect(): boolean {
    return this.isUp && this.connection?.stream.route === undefined;
  }

  /** The replica through which the link is up; null if the link is direct or down. */
  get via(): ReplicaId | null {
    return this.isUp ? (this.connection?.stream.route?.via ?? null) : null;
  }

  get sentBytes(): number {
    return this.counters.sentBytes;
  }

  get isEncrypted(): boolean {
    return this.isUp && this.connection?.stream.certificate !== undefined;
  }

  get queuedBytes(): number {
    return this.connection?.stream.queuedBytes ?? 0;
  }

  get address(): string {
    return formatAddress(this.target);
  }

  /** Sends messages. Returns false, sending nothing, if disconnected, the queue is full, or one exceeds a frame. */
  send(envelopes: readonly Envelope[]): boolean {
    const { connection } = this;
    if (!this.isUp || connection === null) return false;
    const { self } = this.context.identity;
    for (const { message } of envelopes) {
      assert(message.from === self && message.to === this.peer.id, 'messages go from this replica to the one named');
    }
    const queued = connection.stream.queuedBytes;
    if (queued >= this.context.queueBytesMax) return this.dropped(queued);
    const encoded = this.encode(envelopes);
    if (encoded === null) return false;
    if (queued > 0 && queued + encoded.bytes > this.context.queueBytesMax) return this.dropped(queued);
    this.write(connection, encoded.buffers);
    this.counters.sentFrames += encoded.frames;
    this.counters.sentBytes += encoded.bytes;
    return true;
  }

  sendFormation(formation: WireFormation): boolean {
    return this.isUp && this.sendFrame(encodeFormation(formation));
  }

  /** Sends the history id if it is new, and the address statements if they have changed, or `again`. */
  sendStatements(again = false): void {
    this.sendHistory();
    const statements = this.context.handlers.addresses?.statements();
    if (statements === undefined || !this.isUp) return;
    if ((again || statements !== this.stated) && this.sendFrame(encodeStatements(statements))) this.stated = statements;
  }

  private sendHistory(): void {
    const history = this.context.handlers.histories?.own() ?? null;
    if (history === null || history === this.statedHistory || !this.isUp) return;
    if (this.sendFrame(encodeHistory(history))) this.statedHistory = history;
  }

  sendFrame(frame: Buffer): boolean {
    const { connection } = this;
    if (connection === null || this.queuedBytes >= this.context.queueBytesMax) return false;
    this.write(connection, [frame]);
    this.counters.sentFrames++;
    this.counters.sentBytes += frame.length;
    return true;
  }

  /** Checks deadlines and pings an idle link. Called once per ping interval. */
  tick(): void {
    const { connection } = this;
    this.hasAnswered = false;
    this.trial?.tick();
    connection?.tick();
    this.detour.tick();
    if (connection === null) return;
    if (++this.ticks % RESTATE_TICKS === 0 && this.stated?.some(({ former }) => former.length > 0) === true)
      this.stated = null;
    // A link with traffic needs no ping: the acceptor acknowledges any bytes.
    if (!this.sentSinceTick) this.ping();
    this.sentSinceTick = false;
  }

  /** Sends a ping unless bytes are queued, behind which it would be useless. */
  ping(busy = false): void {
    const { connection } = this;
    if (this.isUp && connection !== null && this.queuedBytes === 0)
      this.write(connection, [encodePing(++this.pings, busy)]);
  }

  /**
   * Skips the backoff and dials now, because the peer has connected or the membership changed, so that even a lasting
   * refusal may be over.
   */
  nudge(): void {
    if (this.stopped) return;
    if (this.cancelRetry === null) {
      this.nudged = true;
      return;
    }
    this.cancelRetry();
    this.dial();
  }

  /** Re-evaluates admission: closes a link that would now be refused, and retries one that was refused. */
  recheck(): void {
    const { handlers, identity } = this.context;
    const refusal = this.isUp ? handlers.admits(this.peer.id, this.folder) : null;
    const conflict = this.isUp ? (handlers.levels?.conflictWith(this.peer.id, this.levels) ?? null) : null;
    if (refusal !== null) this.connection?.close(refusal, admissionText(refusal, identity.self, this.peer.id));
    else if (conflict !== null) this.connection?.close('wrong_version', conflict);
    else if (this.refused) this.nudge();
  }

  /** Closes the link if it was made with a data directory of the peer other than `folder`. */
  cutOther(folder: string | null): void {
    if (this.isUp && this.folder !== folder) this.connection?.close('replaced', OTHER_DIRECTORY);
  }

  withdraw(): void {
    if (this.isUp) this.connection?.close('duplicate_replica', DISPUTED);
  }

  /** Redials the peer if a change of topology or membership gave it a new address. */
  moveTo(peer: TcpPeer): void {
    assert(peer.id === this.peer.id, 'a link belongs to one peer');
    const isAsBefore = addressesOf(peer).join() === addressesOf(this.peer).join();
    this.peer = peer;
    if (isAsBefore || (this.isUp && addressesOf(peer).includes(this.address))) return;
    this.target = peer;
    this.refused = false;
    this.pauseMs = this.context.timings.reconnectMinMs;
    if (this.connection !== null) this.connection.close('moved', `the peer changed its address to ${this.address}`);
    this.nudge();
  }

  /** Stops the link for good. Resolves once written bytes are flushed, or after a short grace period. */
  async stop(): Promise<void> {
    this.stopped = true;
    this.cancelRetry?.();
    this.cancelRetry = null;
    this.detour.stop();
    const { connection } = this;
    if (connection === null) return;
    const detail = 'the transport was closed';
    if (this.isUp) await connection.finish(this.context.scheduler, 'shutdown', detail);
    else connection.close('shutdown', detail);
  }

  private dial(): void {
    this.cancelRetry = null;
    this.nudged = false;
    this.connection = this.connect(this.context.network.connect(this.target));
  }

  private openTunnel(via: ReplicaId): void {
    const reason = this.isUp ? 'silent' : 'handshake_timeout';
    this.connection?.close(reason, `the peer answers only through ${via}`);
    if (this.stopped || this.connection !== null) return; // A handler has stopped or redialled the link.
    this.cancelRetry?.();
    this.cancelRetry = null;
    this.connection = this.connect(this.context.tunnels.open({ peer: this.peer.id, via }));
  }

  private connect(stream: ByteStream): Connection {
    let nonce: Buffer = Buffer.alloc(0);
    const connection: Connection = new Connection(stream, this.context.timings, {
      onConnected: () => {
        const wrong = this.context.certificateProblem(stream, this.peer.id);
        if (wrong !== null) return connection.close(WRONG_CERTIFICATE, wrong);
        nonce = Buffer.from(Array.from({ length: NONCE_BYTES }, () => this.context.prng.between(0, 255)));
        stream.write([this.hello(nonce, connection === this.trial)]);
      },
      onFrame: (body) =>
        connection.established ? this.onPeerFrame(connection, body) : this.onAnswer(connection, body, nonce),
      onClosed: (reason, detail) => {
        if (connection === this.connection) this.onClosed(connection, reason, detail);
        else if (connection === this.trial) this.onTrialFailed(reason, detail);
      },
    });
    return connection;
  }

  private hello(nonce: Buffer, endsTunnel: boolean): Buffer {
    const { handlers, identity } = this.context;
    const { levels } = handlers;
    const heapMib = handlers.heaps?.ownMiB ?? 0;
    const hello = helloOf(identity, this.peer.id, nonce);
    const toFolder = handlers.knownDirectoryIdOf?.(this.peer.id) ?? null;
    const declarationsRevision = handlers.addresses?.declarationsRevision();
    const history = handlers.histories?.own() ?? null;
    if (!endsTunnel) this.statedHistory = history;
    const optional = {
      ...(history === null ? { listed: this.context.listed } : { history }),
      ...(declarationsRevision !== undefined && { declarationsRevision }),
      ...(levels && { levels }),
      ...(heapMib > 0 && { heapMib }),
      ...(toFolder !== null && { toFolder }),
      ...(handlers.addresses?.seeks(this.peer.id) === true && { toMember: true }),
      ...(endsTunnel && { endsTunnel }),
    };
    return encodeHello({ ...hello, ...optional });
  }

  private onAnswer(connection: Connection, body: Buffer, nonce: Buffer): void {
    let answer: HelloAnswer;
    try {
      answer = decodeAnswer(body, nonce);
    } catch (error) {
      connection.fail(error);
      return;
    }
    if (connection === this.trial) return this.onTrialAnswer(connection, answer);
    const { handlers, identity } = this.context;
    if (answer.outcome === 'refused') {
      // An older peer's own text names only protocol versions, and gives no advice.
      const isOlder = answer.code === 'wrong_version' && answer.versions.max < identity.versions.min;
      const text = isOlder ? olderPeerText(answer, identity.self) : answer.text;
      connection.close(answer.code, text);
      // A clone must not form a quorum with a peer that is cut off from the original.
      this.isDisputed = answer.code === 'duplicate_replica' && !this.everUp && handlers.addresses !== undefined;
      if (this.isDisputed) this.context.onDisputed();
      if (PASSING_REFUSALS.has(answer.code) || LASTING_REFUSALS.has(answer.code))
        handlers.onRefused(this.peer.id, answer.code, text);
      return;
    }
    if (this.context.isDisputed(this.peer.id)) return connection.close('duplicate_replica', DISPUTED);
    const credentials = credentialsIn(answer);
    const wrong = judgeAcceptance(answer, identity, this.peer.id, (peer, folder) => {
      const refusal = handlers.admits(peer, folder, credentials);
      handlers.onHandshake?.(this.peer.id, folder, credentials, answer.startNumber);
      return refusal;
    });
    if (wrong !== null) {
      connection.close(wrong.code, wrong.text);
      return;
    }
    this.levels = answer.levels ?? NO_LEVELS;
    const conflict = handlers.levels?.conflictWith(this.peer.id, this.levels) ?? null;
    if (conflict !== null) {
      connection.close('wrong_version', conflict);
      return;
    }
    handlers.levels?.onAccepted(this.peer.id, this.levels);
    handlers.heaps?.onAccepted(this.peer.id, answer.heapMib ?? 0);
    connection.established = true;
    connection.decoder.bodyBytesMax = FRAME_BODY_BYTES_MAX; // The keep-alives of many groups share one frame.
    this.detour.onAnswered();
    this.refused = false;
    this.nudged = false;
    this.folder = answer.folder;
    this.startNumber = answer.startNumber;
    this.hasFailed = this.isDisputed = false;
    this.dialsUs = answer.dials ?? null;
    this.version = answer.version;
    this.context.onDirectoryId(this.peer.id, answer.folder);
    this.context.onAnswered(this.peer.id, answer.startNumber);
    if (this.everUp) this.counters.reconnects++;
    this.everUp = true;
    this.logConnected();
    handlers.onPeerUp(this.peer.id);
    this.sendStatements(true);
  }

  private logConnected(): void {
    const { address, peer, version, via } = this;
    this.context.log.info('peer_connected', { peer: peer.id, address, version, ...(via !== null && { via }) });
  }

  /** Moves the link from its tunnel to a direct connection. The peer reads the tunnel to its end first, so no message is lost. */
  private onTrialAnswer(connection: Connection, answer: HelloAnswer): void {
    if (answer.outcome === 'refused') return connection.close(answer.code, answer.text);
    if (answer.startNumber !== this.startNumber) return connection.close('replaced', 'another process has answered');
    const tunnel = this.connection;
    this.connection = connection;
    this.trial = null;
    connection.established = true;
    connection.decoder.bodyBytesMax = FRAME_BODY_BYTES_MAX;
    this.blocked.end();
    this.detour.onAnswered();
    this.detour.onReturned();
    void tunnel?.finish(this.context.scheduler, 'replaced', 'the direct path works again');
    this.logConnected();
  }

  private onTrialFailed(reason: string, detail: string): void {
    this.trial = null;
    this.counters.closed(reason, detail);
    this.alternateTarget();
  }

  private alternateTarget(): void {
    this.target = this.address === formatAddress(this.peer) ? (this.peer.fallback ?? this.peer) : this.peer;
  }

  /** Takes a frame from the accepting side, which sends only pongs, and keep-alives while it is blocked. */
  private onPeerFrame(connection: Connection, body: Buffer): void {
    let frame: DecodedFrame;
    try {
      frame = decodeFrame(body, { from: this.peer.id, to: this.context.identity.self });
      if (frame.formation !== null || (frame.envelopes.length > 0 && !this.blocked.isBlocked))
        throw new WireError('protocol_violation', 'the accepting side sent messages');
    } catch (error) {
      return connection.fail(error);
    }
    // Backoff resets only on a frame: a peer that accepts and then closes must not be dialled fifty times a second.
    this.pauseMs = this.context.timings.reconnectMinMs;
    this.detour.onAnswered();
    if (frame.pong !== null) {
      this.hasAnswered = true;
      this.blocked.end();
    }
    if (frame.blocked !== undefined) this.blocked.onNotice(frame.blocked);
    if (frame.envelopes.length > 0) this.blocked.onKeepAlives(frame.envelopes);
  }

  private onClosed(connection: Connection, reason: string, detail: string): void {
    const { trial } = this;
    this.connection = this.trial = null;
    trial?.close(reason, detail);
    this.blamesPath = PATH_REASONS.has(reason);
    this.isDisputed = false;
    this.blocked.end();
    if (this.stopped) {
      if (connection.established) this.context.handlers.onPeerDown(this.peer.id, reason);
      return;
    }
    this.counters.closed(reason, detail);
    const { self, cluster } = this.context.identity;
    const fields = { self, cluster, address: this.address, detail };
    // A restarting peer is logged as information; one still absent at the maximum backoff as a warning, unless it has yet to start.
    if (TRANSIENT_REASONS.has(reason) && this.pauseMs < this.context.timings.reconnectMaxMs) {
      this.context.log.info('peer_connection_closed', { peer: this.peer.id, reason, ...fields });
    } else if (!isAbsence(reason) || this.context.handlers.isAwaited?.(this.peer.id) !== true) {
      this.context.log.warn('peer_connection_closed', this.peer.id, reason, fields);
    }
    // After a nudge during the handshake, the refusal may be outdated: retry once without the long pause.
    this.refused = LASTING_REFUSALS.has(reason) && !this.nudged;
    this.hasFailed = !connection.established && reason !== 'moved';
    if (this.hasFailed) this.alternateTarget();
    this.cancelRetry = this.context.scheduler.after(this.nextPauseMs(), () => this.dial());
    if (connection.established) this.context.handlers.onPeerDown(this.peer.id, reason);
    else this.context.handlers.onDialFailed?.(this.peer.id, connection.foundNoListener || reason === 'unknown_replica');
  }

  /** The next reconnect delay: 50 to 100 % of a doubling backoff, or the long pause after a lasting refusal. */
  private nextPauseMs(): number {
    const { reconnectMaxMs, refusedRetryMs } = this.context.timings;
    if (this.refused) return refusedRetryMs * (1 + this.context.prng.float() / 10);
    const pauseMs = this.pauseMs;
    this.pauseMs = Math.min(pauseMs * 2, reconnectMaxMs);
    return pauseMs * (0.5 + this.context.prng.float() / 2);
  }

  private encode(envelopes: readonly Envelope[]): EncodedFrames | null {
    try {
      return encodeFrames(envelopes);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.counters.count('message_too_large');
      this.context.log.warn('peer_message_dropped', this.peer.id, 'message_too_large', { detail: error.message });
      return null;
    }
  }

  private dropped(queuedBytes: number): false {
    this.counters.count('queue_full');
    this.context.log.warn('peer_message_dropped', this.peer.id, 'queue_full', { queuedBytes });
    return false;
  }

  private write(connection: Connection, buffers: readonly Uint8Array[]): void {
    this.sentSinceTick = true;
    connection.stream.write(buffers);
  }
}

function addressesOf(peer: TcpPeer): readonly string[] {
  return (peer.fallback === undefined ? [peer] : [peer, peer.fallback]).map(formatAddress);
}
