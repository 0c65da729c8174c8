import type { ReplicaId } from '../../base/brand.js';
import type { Prng } from '../../base/prng.js';
import type { Scheduler } from '../../base/scheduler.js';
import { encodeSegment, type TunnelSegment } from '../../wire/tunnel.js';
import type { ByteStream, StreamHandlers, TunnelRoute } from './streams.js';

/** The most data in one segment. A frame of the largest size would not fit into another frame. */
const SEGMENT_BYTES_MAX = 1024 * 1024;
/** The peers that one round of probes goes through. A larger cluster draws them anew for each round. */
const PROBES_MAX = 4;
/** The ping intervals for which a forwarded tunnel counts as open after its last data. An idle link sends a ping in each. */
const CARRIED_TICKS = 3;
const NO_DATA = new Uint8Array(0);

/** A direct outbound link, which carries the segments of tunnels. */
export interface Carrier {
  readonly isEncrypted: boolean;
  /** The bytes of all frames that were sent on the link, and the number of them that are still queued. */
  readonly sentBytes: number;
  readonly queuedBytes: number;
  /** Returns false, sending nothing, if the queue is full. */
  sendFrame(frame: Buffer): boolean;
}

export interface TunnelsOptions {
  readonly prng: Prng;
  readonly scheduler: Scheduler;
  peers(): readonly ReplicaId[];
  /** The link to `peer`, if it is direct and the peer supports tunnels. Tunnels do not nest, so no segment can loop. */
  carrierTo(peer: ReplicaId): Carrier | null;
  /** A quarantined peer speaks only for itself: it may be the end of a tunnel, which its rebuild needs, but not the middle. */
  isQuarantined(peer: ReplicaId): boolean;
  onAccepted(stream: ByteStream): void;
  onProbe(route: TunnelRoute): void;
  onProbeReply(route: TunnelRoute): void;
}

type Fields = Pick<TunnelSegment, 'kind'> & Partial<TunnelSegment>;

/**
 * Byte streams to peers through a third replica, for a pair whose own network path is broken. The ordinary handshake and
 * frames run inside, so admission, ordering and timeouts are end to end. The replica in the middle buffers nothing.
 */
export class Tunnels {
  readonly #options: TunnelsOptions;
  /** The tunnel that this replica has opened to each peer, and the one that each peer has opened. */
  readonly #opened = new Map<ReplicaId, Tunnel>();
  readonly #accepted = new Map<ReplicaId, Tunnel>();
  /** One end of each tunnel that runs through this replica, with the ticks for which the entry holds. */
  readonly #carried = new Map<ReplicaId, number>();

  constructor(options: TunnelsOptions) {
    this.#options = options;
  }

  /** Whether `peer` stands for a pair that talks through this replica. The other peers reach each other without it. */
  carries(peer: ReplicaId): boolean {
    return this.#carried.has(peer);
  }

  /** Called once per ping interval. */
  tick(): void {
    for (const [peer, ticks] of this.#carried) {
      if (ticks > 0) this.#carried.set(peer, ticks - 1);
      else this.#carried.delete(peer);
    }
  }

  /** Asks `peer` for a reply through other replicas. */
  probe(peer: ReplicaId): void {
    const others = this.#options.peers().filter((via) => via !== peer && this.#options.carrierTo(via) !== null);
    const first = others.length > PROBES_MAX ? this.#options.prng.between(0, others.length - 1) : 0;
    for (const via of [...others.slice(first), ...others.slice(0, first)].slice(0, PROBES_MAX))
      this.#send(via, { kind: 'probe', peer });
  }

  reply({ peer, via }: TunnelRoute): void {
    this.#send(via, { kind: 'probeReply', peer });
  }

  open(route: TunnelRoute): ByteStream {
    const tunnel = this.#add(this.#opened, route, this.#options.prng.uint32());
    tunnel.connect();
    return tunnel;
  }

  /** Handles a segment that `via` has sent on a direct connection. */
  onSegment(via: ReplicaId, segment: TunnelSegment, isEncrypted: boolean): void {
    const { kind, peer } = segment;
    if (!segment.isForwarded) return this.#forward(via, segment, isEncrypted);
    if (peer === via || this.#options.isQuarantined(via) || !this.#options.peers().includes(peer)) return;
    if (kind === 'probe') return this.#options.onProbe({ peer, via });
    if (kind === 'probeReply') return this.#options.onProbeReply({ peer, via });
    const tunnel = [this.#opened.get(peer), this.#accepted.get(peer)].find(
      (each) => each?.id === segment.tunnel && each.route.via === via,
    );
    if (tunnel !== undefined) tunnel.onSegment(segment);
    else if (kind === 'open') this.#options.onAccepted(this.#add(this.#accepted, { peer, via }, segment.tunnel));
    else if (kind !== 'reset') this.#send(via, { kind: 'reset', peer, tunnel: segment.tunnel });
  }

  #forward(from: ReplicaId, segment: TunnelSegment, isEncrypted: boolean): void {
    const { kind, peer, tunnel } = segment;
    // Each end can check only its own hop, and must not take a plaintext sender for one with a certificate.
    const isAlike = this.#options.carrierTo(peer)?.isEncrypted === isEncrypted;
    if (isAlike && this.#send(peer, { ...segment, peer: from, isForwarded: true })) {
      if (kind === 'data') this.#carried.set(from > peer ? from : peer, CARRIED_TICKS);
    } else if (kind === 'open' || kind === 'data') this.#send(from, { kind: 'reset', peer, tunnel, isForwarded: true });
  }

  #add(tunnels: Map<ReplicaId, Tunnel>, route: TunnelRoute, id: number): Tunnel {
    tunnels.get(route.peer)?.fail(`${route.peer} has opened another tunnel`);
    const tunnel: Tunnel = new Tunnel(route, id, {
      scheduler: this.#options.scheduler,
      carrier: () => this.#options.carrierTo(route.via),
      send: (fields) => this.#send(route.via, { ...fields, peer: route.peer, tunnel: id }),
      onClosed: () => tunnels.get(route.peer) === tunnel && tunnels.delete(route.peer),
    });
    tunnels.set(route.peer, tunnel);
    return tunnel;
  }

  #send(to: ReplicaId, fields: Fields & Pick<TunnelSegment, 'peer'>): boolean {
    const segment = { isForwarded: false, tunnel: 0, offset: 0, data: NO_DATA, ...fields };
    if (!segment.isForwarded && this.#options.isQuarantined(to)) return false;
    return this.#options.carrierTo(to)?.sendFrame(encodeSegment(segment)) === true;
  }
}

interface TunnelHost {
  readonly scheduler: Scheduler;
  carrier(): Carrier | null;
  send(fields: Fields): boolean;
  onClosed(): void;
}

/** One end of a tunnel. Any hop may lose segments when its link reconnects, and the gap in the offsets then resets the tunnel. */
class Tunnel implements ByteStream {
  readonly route: TunnelRoute;
  readonly id: number;
  readonly remote: string;
  readonly #host: TunnelHost;
  #handlers: StreamHandlers | null = null;
  #isOpen = true;
  #sentBytes = 0;
  #receivedBytes = 0;
  /** The carrier's `sentBytes` after the last segment. */
  #carrierBytes = 0;

  constructor(route: TunnelRoute, id: number, host: TunnelHost) {
    this.route = route;
    this.id = id;
    this.remote = `a tunnel through ${route.via}`;
    this.#host = host;
  }

  /** The bytes in the carrier's queue up to this tunnel's last segment. */
  get queuedBytes(): number {
    const carrier = this.#host.carrier();
    return carrier === null ? 0 : Math.max(0, carrier.queuedBytes - (carrier.sentBytes - this.#carrierBytes));
  }

  attach(handlers: StreamHandlers): void {
    this.#handlers = handlers;
  }

  /** Opens the tunnel without awaiting the far end, whose answer to the Hello or whose reset follows. */
  connect(): void {
    this.#send('open');
    this.#host.scheduler.after(0, () => this.#isOpen && this.#handlers?.onConnected());
  }

  write(buffers: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(buffers);
    for (let at = 0; at < bytes.length; at += SEGMENT_BYTES_MAX)
      this.#send('data', bytes.subarray(at, at + SEGMENT_BYTES_MAX));
  }

  end(): void {
    this.#send('end');
  }

  destroy(): void {
    if (this.#close()) this.#host.send({ kind: 'reset' });
  }

  #send(kind: Fields['kind'], data: Uint8Array = NO_DATA): void {
    if (!this.#isOpen) return;
    const isSent = this.#host.send({ kind, offset: this.#sentBytes, data });
    this.#sentBytes += data.length;
    this.#carrierBytes = this.#host.carrier()?.sentBytes ?? 0;
    if (isSent) return;
    this.#close();
    // As with a socket, the writer learns of the failure in a later turn.
    this.#host.scheduler.after(0, () => this.#report(`the link to ${this.route.via} is down or full`));
  }

  onSegment({ data, kind, offset }: TunnelSegment): void {
    if (kind === 'reset') {
      this.#close();
      this.#report(`the tunnel through ${this.route.via} was reset`);
    } else if (offset > this.#receivedBytes) this.fail(`the tunnel through ${this.route.via} has lost data`);
    else if (kind === 'end') this.#handlers?.onEnd();
    else if (kind === 'data' && offset === this.#receivedBytes) {
      this.#receivedBytes += data.length;
      this.#handlers?.onData(Buffer.from(data)); // Copied, because the handler may retain the chunk.
    }
  }

  fail(detail: string): void {
    this.destroy();
    this.#report(detail);
  }

  /** Returns false if the tunnel was closed already. */
  #close(): boolean {
    const wasOpen = this.#isOpen;
    this.#isOpen = false;
    this.#host.onClosed();
    return wasOpen;
  }

  #report(detail: string): void {
    this.#handlers?.onClosed(new Error(detail));
  }
}
