import type { ReplicaId } from '../base/brand.js';
import type {
  BlockNotice,
  BootstrapMessage,
  Envelope,
  PeerAddress,
  PeerLinkStatus,
  Transport,
  TransportHandlers,
} from './transport.js';

/** Base class for transport decorators: delegates everything to an inner transport. */
export abstract class WrappedTransport implements Transport {
  protected readonly inner: Transport;

  protected constructor(inner: Transport) {
    this.inner = inner;
  }

  abstract start(handlers: TransportHandlers): Promise<void>;

  send(to: ReplicaId, envelopes: readonly Envelope[]): boolean {
    return this.inner.send(to, envelopes);
  }

  ping(to: ReplicaId, busy?: boolean): void {
    this.inner.ping(to, busy);
  }

  reportBlocked(to: ReplicaId, notice: BlockNotice, keepAlives: readonly Envelope[]): void {
    this.inner.reportBlocked?.(to, notice, keepAlives);
  }

  received(peer: ReplicaId): number {
    return this.inner.received(peer);
  }

  sendBootstrap(message: BootstrapMessage): boolean {
    return this.inner.sendBootstrap(message);
  }

  setPeers(peers: readonly PeerAddress[]): void {
    this.inner.setPeers(peers);
  }

  folderOf(peer: ReplicaId): string | null {
    return this.inner.folderOf(peer);
  }

  isUp(peer: ReplicaId): boolean {
    return this.inner.isUp(peer);
  }

  /** A link that a decorator reports as down has no version either. */
  versionOf(peer: ReplicaId): number {
    return this.isUp(peer) ? this.inner.versionOf(peer) : 0;
  }

  queuedBytes(peer: ReplicaId): number {
    return this.inner.queuedBytes(peer);
  }

  status(): readonly PeerLinkStatus[] {
    return this.inner.status();
  }

  close(): Promise<void> {
    return this.inner.close();
  }
}
