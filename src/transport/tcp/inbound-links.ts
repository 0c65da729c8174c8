import { assertDefined } from '../../base/assert.js';
import type { ReplicaId } from '../../base/brand.js';
import { decodeFrame, encodeBlocked, encodeFrames, encodePong, type DecodedFrame } from '../../wire/codec.js';
import {
  admissionText,
  credentialsIn,
  decodeHello,
  encodeAnswer,
  judgeHello,
  NO_LEVELS,
  VERSION_INQUIRY,
  type Admission,
  type Credentials,
  type FeatureLevels,
  type Hello,
  type HelloAnswer,
} from '../../wire/handshake.js';
import { FRAME_BODY_BYTES_MAX, FRAME_HEADER_BYTES } from '../../wire/protocol.js';
import { LinkCounters } from '../link-counters.js';
import type { BlockNotice, Envelope } from '../transport.js';
import { PAUSE_MS_MAX } from './blocked-peer.js';
import { DISPUTED } from './clones.js';
import { Connection } from './connection.js';
import type { LinkContext } from './link-context.js';
import { WRONG_CERTIFICATE, type ByteStream } from './streams.js';

/** Limit on connections without a completed handshake; further ones are closed at once. */
const UNIDENTIFIED_MAX = 64;

/** The time until the first pulse, for which a process has to start. */
const FIRST_PULSE_MS = 5000;
/** The keep-alive intervals for which a repetition outlasts its notice, since a long request takes several turns. */
const LINGER_INTERVALS = 8;

export const OTHER_DIRECTORY = 'the peer came back with another data directory';

const UNIDENTIFIED = {
  startNumber: 0,
  folder: null,
  address: null,
  levels: NO_LEVELS,
  held: null,
} as const;

interface Inbound {
  readonly connection: Connection;
  readonly remote: string;
  /** The connected peer; null until the handshake is done. */
  peer: ReplicaId | null;
  startNumber: number;
  folder: string | null;
  /** The address that the peer's own topology names. */
  address: string | null;
  levels: FeatureLevels;
  /** Value of `receivedBytes` that the last pong acknowledged. */
  acknowledgedBytes: number;
  /** Cancels the pong that ends the last Blocked notice. */
  cancelEnd?: (() => void) | null;
  /** On a tunnel: the direct connection that continues it. */
  successor?: Inbound;
  /** On a successor: the frames that wait for the end of the tunnel. */
  held: Buffer[] | null;
}

/** The connections that peers have dialled: this replica receives on them, and sends only answers, pongs and Blocked notices. */
export class InboundLinks {
  readonly unidentified = new LinkCounters();
  private readonly context: LinkContext;
  private readonly countersOf: (peer: ReplicaId) => LinkCounters;
  private readonly open = new Set<Inbound>();
  /** The current inbound connection of each peer. */
  private readonly byPeer = new Map<ReplicaId, Inbound>();
  private stopped = false;

  constructor(context: LinkContext, countersOf: (peer: ReplicaId) => LinkCounters) {
    this.context = context;
    this.countersOf = countersOf;
  }

  /** Takes over a newly accepted connection and awaits its Hello. */
  accept(stream: ByteStream): void {
    const connection = new Connection(stream, this.context.timings, {
      onFrame: (body, ownsBody) => this.onFrame(inbound, body, ownsBody),
      onClosed: (reason, detail) => this.onClosed(inbound, reason, detail),
    });
    const inbound: Inbound = { connection, remote: stream.remote, peer: null, ...UNIDENTIFIED, acknowledgedBytes: 0 };
    this.open.add(inbound);
    if (this.open.size - this.byPeer.size > UNIDENTIFIED_MAX) {
      connection.close('too_many_strangers', `more than ${UNIDENTIFIED_MAX} connections without a handshake`);
    }
  }

  /** Counts and logs a connection that the TLS layer refused. */
  refuseUnidentified(remote: string, why: string): void {
    this.unidentified.closed(WRONG_CERTIFICATE, why);
    this.context.log.warn('peer_refused', 'unknown', WRONG_CERTIFICATE, { remote, detail: why });
  }

  /** Checks deadlines, and sends a pong on each connection that received bytes. Called once per ping interval. */
  tick(): void {
    for (const inbound of this.open) {
      inbound.connection.tick();
      if (!inbound.connection.closed && inbound.peer !== null) this.pongIfDue(inbound);
    }
  }

  /** Acknowledges the bytes received from `peer` now, instead of at the next tick. */
  acknowledge(peer: ReplicaId): void {
    const inbound = this.byPeer.get(peer);
    if (inbound !== undefined) this.pongIfDue(inbound);
  }

  private pongIfDue(inbound: Inbound): void {
    // A pong would end the repetition of keep-alives early, and `endBlock` sends one.
    if (inbound.connection.receivedBytes !== inbound.acknowledgedBytes && !inbound.cancelEnd) this.pong(inbound);
  }

  /** Returns false if bytes are queued: a peer that does not read its pongs will time out anyway. */
  private pong(inbound: Inbound): boolean {
    const { receivedBytes, stream } = inbound.connection;
    if (stream.queuedBytes > 0) return false;
    inbound.acknowledgedBytes = receivedBytes;
    stream.write([encodePong(receivedBytes)]);
    return true;
  }

  /** Sends a Blocked notice with its keep-alives (blocked-peer.ts). */
  reportBlocked(peer: ReplicaId, notice: BlockNotice, keepAlives: readonly Envelope[], sendsPulses: boolean): void {
    const inbound = this.byPeer.get(peer);
    if (inbound === undefined || inbound.connection.stream.queuedBytes > 0) return;
    const { stream } = inbound.connection;
    // A TLS stream takes no further notice during this block, so without pulses one has to cover all of it.
    const silenceMs = sendsPulses ? FIRST_PULSE_MS + notice.intervalMs : Infinity;
    const repeatMs = Math.min(notice.repeatMs, stream.certificate === undefined ? PAUSE_MS_MAX : silenceMs);
    const messages = keepAlives.length === 0 ? [] : encodeFrames(keepAlives).buffers;
    stream.write([encodeBlocked({ ...notice, repeatMs }), ...messages]);
    this.endBlock(inbound, LINGER_INTERVALS * notice.intervalMs);
  }

  /** Ends the peer's repetition of keep-alives. A timer fires only after the block, and before the next turn. */
  private endBlock(inbound: Inbound, afterMs: number): void {
    inbound.cancelEnd?.();
    inbound.cancelEnd = this.context.scheduler.after(afterMs, () => {
      inbound.cancelEnd = null;
      if (!inbound.connection.closed && !this.pong(inbound)) this.endBlock(inbound, afterMs);
    });
  }

  noteAlive(peer: ReplicaId): void {
    this.byPeer.get(peer)?.connection.noteAlive();
  }

  /** True while the peer is connected to this replica. */
  has(peer: ReplicaId): boolean {
    return this.byPeer.has(peer);
  }

  /** The address of the connected peer in its own topology. */
  addressOf(peer: ReplicaId): string | null {
    return this.byPeer.get(peer)?.address ?? null;
  }

  /** The remote address of the peer's connection, if that comes from another process than `startNumber`. */
  remoteOfOther(peer: ReplicaId, startNumber: number): string | null {
    const inbound = this.byPeer.get(peer);
    return inbound === undefined || inbound.startNumber === startNumber ? null : inbound.remote;
  }

  /** Closes connections of peers that would be refused now. */
  recheck(): void {
    const { handlers, identity } = this.context;
    for (const [peer, { connection, folder, levels }] of this.byPeer) {
      const refusal = handlers.admits(peer, folder);
      const conflict = handlers.levels?.conflictWith(peer, levels) ?? null;
      if (refusal !== null) connection.close(refusal, admissionText(refusal, identity.self, peer));
      else if (conflict !== null) connection.close('wrong_version', conflict);
    }
  }

  /** Closes the peer's inbound connection if it was made with a data directory other than `folder`. */
  cutOther(peer: ReplicaId, folder: string | null): void {
    const inbound = this.byPeer.get(peer);
    if (inbound !== undefined && inbound.folder !== folder) inbound.connection.close('replaced', OTHER_DIRECTORY);
  }

  /** Closes the peer's inbound connection unless it comes from the process that answers at the peer's address. */
  cutClone(peer: ReplicaId, answering: number): void {
    const inbound = this.byPeer.get(peer);
    if (inbound !== undefined && inbound.startNumber !== answering)
      inbound.connection.close('replaced', 'another process answers at the address of the peer');
  }

  withdraw(): void {
    for (const { connection } of this.byPeer.values()) connection.close('duplicate_replica', DISPUTED);
  }

  stop(): void {
    this.stopped = true;
    for (const { connection } of this.open) connection.close('shutdown', 'the transport was closed');
  }

  private onFrame(inbound: Inbound, body: Buffer, ownsBody: boolean): void {
    if (inbound.peer === null) this.onHello(inbound, body);
    else if (inbound.held === null) this.onPeerFrame(inbound, inbound.peer, body, ownsBody);
    else if (inbound.connection.receivedBytes <= this.context.queueBytesMax) inbound.held.push(Buffer.from(body));
    else inbound.connection.close('queue_full', 'the tunnel that this connection continues has not ended');
  }

  private onHello(inbound: Inbound, body: Buffer): void {
    const { connection } = inbound;
    let hello: Hello;
    try {
      hello = decodeHello(body);
    } catch (error) {
      connection.fail(error);
      return;
    }
    if (this.context.isDisputed()) return connection.close('duplicate_replica', DISPUTED);
    const answer = this.judge(hello, connection.stream);
    const frame = encodeAnswer(answer, hello.nonce);
    if (answer.outcome === 'refused') {
      this.refuse(inbound, hello, answer.code, answer.text, frame);
      const { handlers, identity } = this.context;
      const isDisowned = hello.toFolder !== undefined && hello.toFolder !== identity.folder;
      if (['unknown_replica', 'other_history'].includes(answer.code) && isDisowned) handlers.onDisowned?.(hello.from);
      return;
    }
    const peer = hello.from as ReplicaId;
    const older = this.byPeer.get(peer);
    if (hello.endsTunnel !== true) {
      // The older connection is closed first, so that its messages cannot arrive after the newer one's.
      older?.connection.close('replaced', `a newer connection came from ${inbound.remote}`);
      this.byPeer.set(peer, inbound);
    } else if (older?.connection.stream.route !== undefined && older.startNumber === hello.startNumber) {
      older.successor?.connection.close('replaced', `a newer connection came from ${inbound.remote}`);
      older.successor = inbound;
      inbound.held = [];
    } else return connection.close('replaced', 'the tunnel that this connection continues is closed');
    inbound.peer = peer;
    inbound.startNumber = hello.startNumber;
    inbound.folder = hello.folder;
    inbound.address = hello.address ?? null;
    inbound.levels = hello.levels ?? NO_LEVELS;
    this.context.handlers.levels?.onAccepted(peer, inbound.levels);
    this.context.handlers.heaps?.onAccepted(peer, hello.heapMib ?? 0);
    connection.established = true;
    connection.decoder.bodyBytesMax = FRAME_BODY_BYTES_MAX;
    connection.stream.write([frame]);
    this.context.onDirectoryId(peer, hello.folder);
    this.context.onPeerSeen(peer);
  }

  private judge(hello: Hello, stream: ByteStream): HelloAnswer {
    const { handlers, identity } = this.context;
    const { self: from, cluster, versions } = identity;
    const refusal = { outcome: 'refused', from, cluster, versions } as const;
    // A removed replica must learn of its removal, although the host that its certificate names is forgotten.
    const isRemoved =
      handlers.addresses?.isRemoved(hello.from as ReplicaId) === true &&
      handlers.admits(hello.from, hello.folder) !== null;
    const wrong = isRemoved ? null : this.context.certificateProblem(stream, hello.from, hello.address);
    if (wrong !== null) return { ...refusal, code: WRONG_CERTIFICATE, text: `${from} refuses ${hello.from}: ${wrong}` };
    const credentials = credentialsIn(hello);
    let isJudged = false;
    const answer = judgeHello(hello, identity, () => {
      isJudged = true;
      return this.admits(hello, credentials);
    });
    // A process that is not the peer must start no inquiry about a new address, nor count as the peer's clone.
    const isOther = answer.outcome === 'refused' && ['other_history', 'unproven_claim'].includes(answer.code);
    const clone = isJudged && !isOther ? this.context.cloneProblem(hello) : null;
    if (clone !== null) return { ...refusal, ...clone };
    if (isJudged) handlers.onHandshake?.(hello.from as ReplicaId, hello.folder, credentials, hello.startNumber);
    // A replica that waits to be added is unknown, and must learn that adding it would not help.
    const isOfCluster = answer.outcome === 'accepted' || answer.code === 'unknown_replica';
    const { levels } = handlers;
    const conflict = isOfCluster ? (levels?.conflictWith(hello.from, hello.levels ?? NO_LEVELS) ?? null) : null;
    if (conflict !== null) return { ...refusal, code: 'wrong_version', text: conflict };
    if (answer.outcome === 'refused')
      return { ...answer, text: handlers.refusalText?.(hello.from, answer.code) ?? answer.text };
    const current = this.byPeer.get(hello.from as ReplicaId);
    if (current === undefined || hello.startNumber >= current.startNumber) {
      const dials = this.context.addressOf(hello.from);
      const heapMib = handlers.heaps?.ownMiB ?? 0;
      const history = handlers.histories?.own() ?? null;
      return {
        ...answer,
        ...(dials !== null && { dials }),
        ...(levels && { levels }),
        ...(heapMib > 0 && { heapMib }),
        ...(history !== null && { history }),
      };
    }
    // The process that started later may be the clone, so the sender keeps its links until a dial has decided.
    this.context.onPeerSeen(hello.from as ReplicaId);
    const text = `a process of replica ${hello.from} that started later is connected from ${current.remote}`;
    return { ...refusal, code: 'wrong_recipient', text };
  }

  private admits({ address, folder, from, toFolder, toMember }: Hello, credentials: Credentials): Admission {
    const { handlers } = this.context;
    if (toMember === true && address !== undefined)
      handlers.addresses?.onSought(from as ReplicaId, address, toFolder, credentials.history);
    return handlers.admits(from, folder, credentials);
  }

  /** Refuses a handshake. The refusal of a version inquiry is its answer, and so is no fault. */
  private refuse(inbound: Inbound, hello: Hello, code: string, text: string, frame: Buffer): void {
    if (hello.to !== VERSION_INQUIRY) this.reportRefusal(inbound, hello, code, text);
    inbound.connection.stream.write([frame]);
    void inbound.connection.finish(this.context.scheduler, 'refused', text);
  }

  /** Logs a refusal, and counts it under the claimed peer if that is a known one. */
  private reportRefusal({ remote }: Inbound, hello: Hello, code: string, text: string): void {
    const known = this.context.isPeer(hello.from);
    const counters = known ? this.countersOf(hello.from as ReplicaId) : this.unidentified;
    counters.closed(code, text);
    const fields = { from: hello.from, fromCluster: hello.cluster, to: hello.to, remote, detail: text };
    this.context.log.warn('peer_refused', known ? hello.from : 'unknown', code, fields);
  }

  private onPeerFrame(inbound: Inbound, peer: ReplicaId, body: Buffer, ownsBody: boolean): void {
    const { connection } = inbound;
    const counters = this.countersOf(peer);
    let frame: DecodedFrame;
    try {
      frame = decodeFrame(body, { from: peer, to: this.context.identity.self }, ownsBody);
    } catch (error) {
      connection.fail(error);
      return;
    }
    counters.receivedFrames++;
    counters.receivedBytes += FRAME_HEADER_BYTES + body.length;
    const { handlers, identity } = this.context;
    if (frame.formation !== null) handlers.onBootstrap({ from: peer, to: identity.self, ...frame.formation });
    if (frame.statements !== undefined) handlers.addresses?.onStatements(peer, frame.statements, (id) => this.has(id));
    if (frame.history !== undefined) handlers.histories?.onNotice(peer, frame.history);
    if (frame.segment !== undefined && connection.stream.route === undefined)
      this.context.tunnels.onSegment(peer, frame.segment, connection.stream.certificate !== undefined);
    if (frame.busy === true) handlers.onPeerBusy?.();
    if (frame.envelopes.length > 0) handlers.onMessages(peer, frame.envelopes);
  }

  /** Makes a direct connection the current one, now that the tunnel before it has delivered all its frames. */
  private promote(inbound: Inbound, peer: ReplicaId): void {
    const held = assertDefined(inbound.held, 'a successor holds its frames');
    inbound.held = null;
    this.byPeer.set(peer, inbound);
    for (const body of held) if (!inbound.connection.closed) this.onPeerFrame(inbound, peer, body, false);
  }

  private onClosed(inbound: Inbound, reason: string, detail: string): void {
    assertDefined(this.open.has(inbound) ? inbound : null, 'a connection is closed once');
    this.open.delete(inbound);
    const { peer, remote } = inbound;
    if (peer !== null && this.byPeer.get(peer) === inbound) this.byPeer.delete(peer);
    if (this.stopped || reason === 'refused') return;
    const { successor } = inbound;
    if (peer !== null && successor?.connection.closed === false) {
      if (reason === 'closed_by_peer') return this.promote(successor, peer);
      // The peer must learn that messages may be lost.
      successor.connection.close(reason, detail);
    }
    const counters = peer === null ? this.unidentified : this.countersOf(peer);
    counters.closed(reason, detail);
    // Logged as information only: the outbound link to the same peer logs the failure.
    if (peer !== null && (reason === 'closed_by_peer' || reason === 'connection_lost')) {
      this.context.log.info('peer_inbound_closed', { peer, reason, remote, detail });
    } else this.context.log.warn('peer_inbound_closed', peer ?? 'unknown', reason, { remote, detail });
  }
}
