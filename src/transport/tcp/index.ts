import { assert } from '../../base/assert.js';
import type { ReplicaId } from '../../base/brand.js';
import { systemClock } from '../../base/clock.js';
import { LIMITS } from '../../base/limits.js';
import type { Prng } from '../../base/prng.js';
import { PROTOCOL_VERSIONS } from '../../base/releases.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { formatAddress, parseAddress } from '../../config/address.js';
import { identityProblem } from '../../tls/identity.js';
import { listingOf, type Hello } from '../../wire/handshake.js';
import { LinkCounters } from '../link-counters.js';
import type {
  AddressConflict,
  BlockNotice,
  Envelope,
  BootstrapMessage,
  PeerLinkStatus,
  TransportHandlers,
} from '../transport.js';
import { Clones, type Holder, type AddressRefusal } from './clones.js';
import { InboundLinks } from './inbound-links.js';
import type { LinkContext } from './link-context.js';
import type { TcpAddress, TcpPeer, TcpTransport, TcpTransportOptions } from './options.js';
import { OutboundLink } from './outbound-link.js';
import { Pulses } from './pulses.js';
import { RateLimitedLog } from './rate-limited-log.js';
import { sockets } from './sockets.js';
import type { ByteStream, Listener, TunnelRoute } from './streams.js';
import { DEFAULT_TIMINGS, type LinkTimings } from './timings.js';
import { Tunnels, type Carrier } from './tunnels.js';

export type { TcpAddress, TcpPeer, TcpTransport, TcpTransportOptions } from './options.js';
export { DEFAULT_TIMINGS, type LinkTimings } from './timings.js';

/**
 * Links between replicas over TCP. Each replica dials every other one and sends only on what it dialled, so a pair has
 * two connections, each with one direction of messages: no tie has to be broken when both dial at once, and an
 * overloaded direction does not delay the other. src/wire/PROTOCOL.md describes the bytes.
 */
export function createTcpTransport(options: TcpTransportOptions): TcpTransport {
  return new TcpLinks(options);
}

class TcpLinks implements TcpTransport {
  address: TcpAddress | null = null;
  private readonly options: TcpTransportOptions;
  private readonly timings: LinkTimings;
  private readonly scheduler: Scheduler;
  private readonly counters = new Map<ReplicaId, LinkCounters>();
  private readonly outbound = new Map<ReplicaId, OutboundLink>();
  /** The data directory id of each admitted peer. */
  private readonly folders = new Map<ReplicaId, string | null>();
  private readonly pulses = new Pulses({
    identifies: (stream, id) => this.peers.has(id as ReplicaId) && this.certificateProblem(stream, id) === null,
    onPulse: (peer) => this.outbound.get(peer)?.blocked.onPulse(),
  });
  private readonly clones: Clones;
  private peers: ReadonlyMap<ReplicaId, TcpPeer>;
  private running: {
    readonly context: LinkContext;
    readonly inbound: InboundLinks;
    readonly listener: Listener;
    readonly stopTicks: () => void;
  } | null = null;

  constructor(options: TcpTransportOptions) {
    const { startNumber } = options;
    assert(Number.isSafeInteger(startNumber) && startNumber >= 0, 'a start number is a safe non-negative integer');
    this.options = options;
    this.timings = { ...DEFAULT_TIMINGS, ...options.timings };
    this.scheduler = options.scheduler ?? systemScheduler;
    this.peers = this.byId(options.peers);
    this.clones = new Clones(this.timings, (peer) => this.holderOf(peer));
  }

  async start(handlers: TransportHandlers): Promise<void> {
    assert(this.running === null, 'a transport is started once');
    const context = this.contextFor(handlers);
    const inbound = new InboundLinks(context, (peer) => this.countersOf(peer));
    const listener = await context.network.listen(this.options.listen, {
      onAccepted: (stream) => inbound.accept(stream),
      onPulses: (stream) => this.pulses.accept(stream),
      onError: ({ message }) => context.log.warn('peer_accept_failed', 'unknown', 'accept', { detail: message }),
      onRefused: (remote, why) => inbound.refuseUnidentified(remote, why),
    });
    this.address = listener.address;
    const stopTicks = this.scheduler.every(this.timings.pingIntervalMs, () => this.tick());
    this.running = { context, inbound, listener, stopTicks };
    this.dialMissing(context);
  }

  send(to: ReplicaId, envelopes: readonly Envelope[]): boolean {
    return this.outbound.get(to)?.send(envelopes) ?? false;
  }

  ping(to: ReplicaId, busy = false): void {
    this.outbound.get(to)?.ping(busy);
  }

  reportBlocked(to: ReplicaId, notice: BlockNotice, keepAlives: readonly Envelope[]): void {
    this.running?.inbound.reportBlocked(to, notice, keepAlives, this.options.sendsPulses?.() === true);
  }

  received(peer: ReplicaId): number {
    return this.counters.get(peer)?.receivedFrames ?? 0;
  }

  sendBootstrap(message: BootstrapMessage): boolean {
    assert(message.from === this.options.self, 'a bootstrap message comes from this replica');
    return this.outbound.get(message.to)?.sendFormation(message) ?? false;
  }

  folderOf(peer: ReplicaId): string | null {
    return this.folders.get(peer) ?? null;
  }

  isUp(peer: ReplicaId): boolean {
    return this.outbound.get(peer)?.isUp ?? false;
  }

  versionOf(peer: ReplicaId): number {
    const link = this.outbound.get(peer);
    return link?.isUp === true ? link.version : 0;
  }

  queuedBytes(peer: ReplicaId): number {
    return this.outbound.get(peer)?.queuedBytes ?? 0;
  }

  status(): readonly PeerLinkStatus[] {
    return [...this.peers.values()].map(({ id, host, port }) => {
      const address = this.outbound.get(id)?.address ?? formatAddress({ host, port });
      const status = this.countersOf(id).status(id, address, this.isUp(id), this.queuedBytes(id));
      const addressConflict = this.conflictWith(id);
      const version = this.outbound.get(id)?.version ?? 0;
      const via = this.outbound.get(id)?.via ?? null;
      return {
        ...status,
        ...(version > 0 && { version }),
        ...(this.outbound.get(via ?? id)?.isEncrypted === true && { encrypted: true as const }),
        ...(via !== null && { via }),
        ...(this.running?.context.tunnels.carries(id) === true && { isCarried: true as const }),
        ...(addressConflict !== null && { addressConflict }),
        ...(this.clones.runs(id) && { hasClone: true as const }),
      };
    });
  }

  /** Detects differing addresses for a replica. Reported only if a link is down, as a name and an IP may be equal. */
  private conflictWith(id: ReplicaId): AddressConflict | null {
    const { self } = this.options;
    const link = this.outbound.get(id);
    const advertised = this.running?.inbound.addressOf(id) ?? null;
    if (link === undefined) return null;
    if (!link.isDirect && advertised !== null && advertised !== link.address) {
      const text = `${self} dials ${id} at ${link.address}, and gets no answer; the topology of ${id} says ${advertised}`;
      return { own: false, text: `${text}: use the same address in all topologies` };
    }
    const own = this.ownAddress;
    const reached = this.running?.inbound.has(id) ?? false;
    if (reached || !link.isUp || own === null || link.dialsUs === null || link.dialsUs === own) return null;
    const text = `${id} dials ${self} at ${link.dialsUs}, and does not reach it; the topology of ${self} says ${own}`;
    return { own: true, text: `${text}: use the same address in all topologies` };
  }

  private get ownAddress(): string | null {
    const { advertise } = this.options;
    return advertise === undefined || advertise.port === 0 ? null : formatAddress(advertise);
  }

  private warnOfConflicts({ log }: LinkContext): void {
    for (const id of this.outbound.keys()) {
      const conflict = this.conflictWith(id);
      if (conflict !== null) log.warn('peer_address_differs', id, 'address', { detail: conflict.text });
    }
  }

  unidentified(): Readonly<Record<string, number>> {
    return this.running?.inbound.unidentified.reasons() ?? {};
  }

  setPeers(peers: readonly TcpPeer[]): void {
    this.peers = this.byId(peers);
    if (this.running === null) return;
    const { context, inbound } = this.running;
    inbound.recheck();
    for (const [id, link] of this.outbound) {
      const peer = this.peers.get(id);
      if (peer !== undefined) {
        link.moveTo(peer);
        continue;
      }
      this.outbound.delete(id);
      void link.stop();
      this.folders.delete(id);
      this.counters.delete(id);
    }
    for (const link of this.outbound.values()) link.recheck();
    for (const link of this.outbound.values()) link.sendStatements();
    this.dialMissing(context);
  }

  async close(): Promise<void> {
    if (this.running === null) return;
    const { inbound, listener, stopTicks } = this.running;
    this.running = null;
    this.address = null;
    stopTicks();
    const closed = listener.close();
    const links = [...this.outbound.values()];
    this.outbound.clear();
    // Inbound links stop first, so that nothing is delivered while the last messages are sent.
    inbound.stop();
    this.pulses.close();
    await Promise.all(links.map((link) => link.stop()));
    await closed;
  }

  private contextFor(handlers: TransportHandlers): LinkContext {
    const { self, cluster, startNumber, folder = null, keyspaces, logger } = this.options;
    const prng = this.options.prng.fork('links');
    const address = this.ownAddress;
    const names = { self, cluster, folder, ...(address === null ? {} : { address }), ...(keyspaces && { keyspaces }) };
    return {
      identity: { ...names, startNumber, versions: this.options.versions ?? PROTOCOL_VERSIONS },
      listed: this.options.peers.map((peer) => listingOf(peer.id, formatAddress(peer))),
      timings: this.timings,
      prng,
      scheduler: this.scheduler,
      network: this.options.network ?? sockets,
      tunnels: this.createTunnels(prng),
      log: new RateLimitedLog(logger, this.options.clock ?? systemClock),
      queueBytesMax: this.options.queueBytesMax ?? LIMITS.peerQueueBytes,
      handlers,
      certificateProblem: (stream, id, stated) => this.certificateProblem(stream, id, stated),
      cloneProblem: (hello) => this.cloneProblem(hello),
      isDisputed: (except) => [...this.outbound].some(([id, link]) => link.isDisputed && id !== except),
      onDisputed: () => {
        this.running?.inbound.withdraw();
        for (const link of this.outbound.values()) link.withdraw();
      },
      isPeer: (id) => this.peers.has(id as ReplicaId),
      addressOf: (id) => {
        const peer = this.peers.get(id as ReplicaId);
        return peer === undefined ? null : (this.outbound.get(peer.id)?.address ?? formatAddress(peer));
      },
      onPeerSeen: (peer) => this.outbound.get(peer)?.nudge(),
      onAnswered: (peer, answering) => this.running?.inbound.cutClone(peer, answering),
      onPeerBlocked: (peer) => this.running?.inbound.noteAlive(peer),
      onDirectoryId: (peer, name) => this.onDirectoryId(peer, name),
    };
  }

  private createTunnels(prng: Prng): Tunnels {
    return new Tunnels({
      prng,
      scheduler: this.scheduler,
      peers: () => [...this.peers.keys()],
      carrierTo: (peer) => this.carrierTo(peer),
      isQuarantined: (peer) => this.running?.context.handlers.addresses?.isQuarantined(peer) === true,
      onAccepted: (stream) => this.running?.inbound.accept(stream),
      // The ping that was sent with the probe may be read later in this turn of the event loop.
      onProbe: (route) => void this.scheduler.after(0, () => this.answerProbe(route)),
      onProbeReply: ({ peer, via }) => this.outbound.get(peer)?.detour.onProbeReply(via),
    });
  }

  private carrierTo(peer: ReplicaId): Carrier | null {
    const link = this.outbound.get(peer);
    return link?.isDirect === true ? link : null;
  }

  /** Answers on the direct connection first, so that a peer whose link works does not leave it. */
  private answerProbe(route: TunnelRoute): void {
    this.running?.inbound.acknowledge(route.peer);
    this.running?.context.tunnels.reply(route);
    this.outbound.get(route.peer)?.detour.probe();
  }

  private certificateProblem({ certificate, route }: ByteStream, id: string, stated = ''): string | null {
    // The replica in the middle of a tunnel has checked the certificate of the far end.
    if (route !== undefined) return route.peer === id ? null : `${route.via} knows the sender as ${route.peer}`;
    if (certificate === undefined) return null;
    if (certificate === null) return 'the connection has no certificate';
    const { self } = this.options;
    const peer = this.peers.get(id as ReplicaId);
    const others = [self, ...this.peers.keys()].filter((each) => each !== id);
    const problemAt = (host: string | null): string | null => identityProblem(certificate, { id, host, others });
    if (peer?.fallback !== undefined && problemAt(peer.fallback.host) === null) return null;
    if (peer !== undefined) return problemAt(peer.host);
    // A stated host proves nothing, unless the certificate is also good for this replica's own.
    const address = parseAddress(stated);
    const isShared = problemAt(this.options.advertise?.host ?? null) === null;
    return problemAt(isShared && typeof address !== 'string' ? address.host : null);
  }

  private cloneProblem(hello: Hello): AddressRefusal | null {
    const { address, from, startNumber } = hello;
    const peer = from as ReplicaId;
    const link = this.outbound.get(peer);
    const exchange = this.running?.context.handlers.addresses;
    if (link === undefined) return null;
    const stated = exchange?.statedBy(peer) ?? this.running?.inbound.addressOf(peer) ?? null;
    // At a first contact, an address that differs from the dialled one is no change: the link may run through a proxy.
    const isKnown = address === stated || address === link.address || (stated === null && !link.isUp);
    const hasMoved = exchange !== undefined && address !== undefined && !isKnown;
    // A cloned machine states its original's address, so only the dialled link can tell the two apart.
    const holder = hasMoved ? this.holderOf(peer) : link.isUp ? link.startNumber : null;
    const duplicate = this.clones.refusalOf(peer, startNumber, holder, link.address);
    if (duplicate !== null) {
      link.ping(); // A host that has restarted resets the link to its former process.
      return { code: 'duplicate_replica', text: duplicate };
    }
    // A process that answers at the dialled address, as behind a proxy, has no new address for this replica.
    if (!hasMoved || (link.isUp && link.startNumber === startNumber)) return null;
    // A process that only connects may be the original behind a one-way link, or a clone. It proves neither for good.
    const rival = exchange.isQuarantined(peer)
      ? null
      : (this.running?.inbound.remoteOfOther(peer, startNumber) ?? null);
    if (rival !== null) {
      const text = `another process of replica ${peer} is connected from ${rival}. If it is a clone, stop that process`;
      return { code: 'duplicate_replica', text };
    }
    const obstacle = exchange.obstacleToAddressChange(peer, address, hello);
    if (obstacle === null) return null;
    const { self } = this.options;
    const text =
      `${peer} is followed to a new address once its groups have other leaders, but ${obstacle}. If this lasts, start any member that is down. Otherwise, only ` +
      `if this is the latest data directory of ${peer}, put its address into the topology of ${self}, and restart ${self}`;
    return { code: 'wrong_recipient', text };
  }

  private holderOf(peer: ReplicaId): Holder {
    const link = this.outbound.get(peer);
    if (link === undefined || this.running?.context.handlers.addresses?.isQuarantined(peer) === true) return null;
    if (link.isUp) return link.startNumber;
    return link.hasFailed || this.running?.inbound.has(peer) === true ? null : 'unasked';
  }

  /** Records a peer's data directory. If it changed, closes the old links, whose messages must not arrive any more. */
  private onDirectoryId(peer: ReplicaId, folder: string | null): void {
    const before = this.folders.get(peer) ?? folder;
    this.folders.set(peer, folder);
    if (before === folder) return;
    this.running?.inbound.cutOther(peer, folder);
    this.outbound.get(peer)?.cutOther(folder);
  }

  private tick(): void {
    this.clones.tick((peer) => this.outbound.get(peer)?.hasAnswered === true);
    for (const link of this.outbound.values()) link.tick();
    if (this.running === null) return;
    this.running.inbound.tick();
    this.running.context.tunnels.tick();
    // A peer that does not dial back may lack this replica's address.
    for (const [id, link] of this.outbound) link.sendStatements(!this.running.inbound.has(id));
    this.warnOfConflicts(this.running.context);
  }

  private dialMissing(context: LinkContext): void {
    for (const [id, peer] of this.peers) {
      if (!this.outbound.has(id)) this.outbound.set(id, new OutboundLink(peer, context, this.countersOf(id)));
    }
  }

  private countersOf(peer: ReplicaId): LinkCounters {
    let counters = this.counters.get(peer);
    if (counters === undefined) {
      counters = new LinkCounters();
      this.counters.set(peer, counters);
    }
    return counters;
  }

  private byId(peers: readonly TcpPeer[]): ReadonlyMap<ReplicaId, TcpPeer> {
    return new Map(peers.filter(({ id }) => id !== this.options.self).map((peer) => [peer.id, peer]));
  }
}
