import { groupId, type ReplicaId } from '../../../base/brand.js';
import type { IncarnationsMessage, IncarnationTable } from '../../../engines/messages.js';
import type {
  AdmissionRefusal,
  BlockNotice,
  BootstrapMessage,
  Envelope,
  PeerAddress,
  PeerLinkStatus,
  Transport,
  TransportHandlers,
} from '../../../transport/transport.js';
import { WrappedTransport } from '../../../transport/wrapped.js';

const GROUP = groupId('~incarnations', 0);

export interface IncarnationLinksOptions {
  readonly self: ReplicaId;
  table(): IncarnationTable;
  /** Whether a member that presents an unknown data directory is quarantined, instead of refused. */
  quarantines(): boolean;
  /** Called for a peer's bootstrap report, which it sends when a link comes up or leaves quarantine. */
  onAccepted(by: ReplicaId): void;
  /** Handles a peer's table, before any other message of its frame. */
  onTable(message: IncarnationsMessage): void;
  onQuarantined(): void;
}

/**
 * A transport wrapper with two duties (rule M10). It begins every frame with the incarnation table until the receiver
 * has confirmed it, so that no replica acts on a message without knowing the replacements that its sender knew. And it
 * quarantines the link to a member with an unknown data directory: only tables pass, and the link counts as down.
 */
export class IncarnationLinks extends WrappedTransport {
  readonly #options: IncarnationLinksOptions;
  /** The unknown data directories of each peer: that of its link, and that of a handshake in progress. */
  readonly #unknown = new Map<ReplicaId, readonly (string | null)[]>();
  /** The epoch that each peer has confirmed on its current link. */
  readonly #confirmed = new Map<ReplicaId, number>();
  /** The peers that the handlers know to be up. */
  readonly #announced = new Set<ReplicaId>();
  #handlers: TransportHandlers | null = null;

  constructor(inner: Transport, options: IncarnationLinksOptions) {
    super(inner);
    this.#options = options;
  }

  start(handlers: TransportHandlers): Promise<void> {
    this.#handlers = handlers;
    return this.inner.start({
      ...handlers,
      admits: (peer, folder, credentials) =>
        this.#admits(peer as ReplicaId, folder, handlers.admits(peer, folder, credentials)),
      onMessages: (from, envelopes) => {
        const first = envelopes[0]?.message;
        if (first?.type === 'incarnations') this.#onTable(first);
        if (this.isQuarantined(from)) return;
        if (first?.type !== 'incarnations') handlers.onMessages(from, envelopes);
        else if (envelopes.length > 1) handlers.onMessages(from, envelopes.slice(1));
      },
      onBootstrap: (message) => {
        this.#options.onAccepted(message.from);
        if (!this.isQuarantined(message.from)) handlers.onBootstrap(message);
      },
      onPeerUp: (peer) => {
        this.#confirmed.delete(peer);
        this.#announce(peer);
        if (this.isQuarantined(peer)) this.#options.onQuarantined();
      },
      onPeerDown: (peer, reason) => {
        this.#confirmed.delete(peer);
        if (this.#announced.delete(peer)) handlers.onPeerDown(peer, reason);
      },
    });
  }

  #admits(peer: ReplicaId, folder: string | null, refusal: AdmissionRefusal | null): AdmissionRefusal | null {
    const linked = this.inner.folderOf(peer);
    const others = (this.#unknown.get(peer) ?? []).filter((each) => each !== folder && each === linked);
    // A second process of the peer must not displace the link to its known directory.
    const displaces = folder !== linked && this.isUp(peer);
    const quarantines = refusal === 'foreign_folder' && folder !== null && !displaces && this.#options.quarantines();
    const unknown = refusal === 'foreign_folder' ? [...others, folder] : others;
    if (unknown.length === 0) this.#unknown.delete(peer);
    else this.#unknown.set(peer, unknown);
    return quarantines ? null : refusal;
  }

  #onTable(message: IncarnationsMessage): void {
    this.#confirmed.set(message.from, message.epoch);
    this.#options.onTable(message);
  }

  /** Tells the handlers that a link has come up, or has entered or left quarantine. */
  #announce(peer: ReplicaId): void {
    const isUp = this.isUp(peer);
    if (isUp === this.#announced.has(peer)) return;
    if (isUp) {
      this.#announced.add(peer);
      this.#handlers?.onPeerUp(peer);
    } else {
      this.#announced.delete(peer);
      this.#handlers?.onPeerDown(peer, 'foreign_folder');
    }
  }

  isQuarantined(peer: ReplicaId): boolean {
    return this.#unknown.size > 0 && this.#unknown.get(peer)?.includes(this.inner.folderOf(peer)) === true;
  }

  /** The connected peers in quarantine. */
  get quarantined(): readonly ReplicaId[] {
    return [...this.#unknown.keys()].filter((peer) => this.isQuarantined(peer) && this.inner.isUp(peer));
  }

  /** The connected peers outside quarantine. */
  get connected(): ReadonlySet<ReplicaId> {
    return this.#announced;
  }

  /** True while `peer` has not confirmed the local table. */
  lacksTable(peer: ReplicaId): boolean {
    const { epoch } = this.#options.table();
    return epoch > 0 && epoch > (this.#confirmed.get(peer) ?? 0);
  }

  /** Sends the table alone, also to a peer in quarantine. */
  sendTable(to: ReplicaId, fields: Partial<Pick<IncarnationsMessage, 'asks' | 'claims' | 'refusal'>>): void {
    this.inner.send(to, [this.#envelope(to, fields)]);
  }

  #envelope(to: ReplicaId, fields: Partial<IncarnationsMessage>): Envelope {
    const head = {
      type: 'incarnations',
      from: this.#options.self,
      to,
      asks: false,
      claims: false,
      refusal: '',
    } as const;
    return { group: GROUP, message: { ...head, ...this.#options.table(), ...fields } };
  }

  override send(to: ReplicaId, envelopes: readonly Envelope[]): boolean {
    if (this.isQuarantined(to)) return false;
    return this.inner.send(to, this.lacksTable(to) ? [this.#envelope(to, { asks: true }), ...envelopes] : envelopes);
  }

  override reportBlocked(to: ReplicaId, notice: BlockNotice, keepAlives: readonly Envelope[]): void {
    if (!this.isQuarantined(to)) super.reportBlocked(to, notice, keepAlives);
  }

  override sendBootstrap(message: BootstrapMessage): boolean {
    return !this.isQuarantined(message.to) && this.inner.sendBootstrap(message);
  }

  override setPeers(peers: readonly PeerAddress[]): void {
    this.inner.setPeers(peers); // Runs `admits` again for every open link.
    if (this.#handlers !== null) for (const { id } of peers) this.#announce(id);
  }

  override isUp(peer: ReplicaId): boolean {
    return this.inner.isUp(peer) && !this.isQuarantined(peer);
  }

  override status(): readonly PeerLinkStatus[] {
    const lastError = 'it presents another data directory than the one that the cluster knows';
    return this.inner
      .status()
      .map((link) =>
        this.isQuarantined(link.peer) ? { ...link, connected: false, isAbsent: false, lastError } : link,
      );
  }
}
