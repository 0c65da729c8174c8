import type { ReplicaId } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import type { Storage } from '../../../storage/storage.js';
import type { HeapHandshake } from '../../../transport/transport.js';

const MIB = 1024 * 1024;

export interface MemberHeapsOptions {
  /** This replica's old-space limit. Without it the replica reports none, and its own heap sets no limit. */
  readonly heapBytes?: number | undefined;
  readonly storage: Pick<Storage, 'peerHeapsMiB' | 'recordPeerHeaps'>;
  readonly logger: Logger;
}

/**
 * The heap limits of this replica and its peers, which they exchange in the handshake. Every member applies every
 * entry, so a leader admits only what the smallest heap can apply. The limits are kept in the data directory, because a
 * member that is down must later apply what was admitted meanwhile.
 */
export class MemberHeaps implements HeapHandshake {
  readonly ownMiB: number;
  readonly #options: MemberHeapsOptions;
  readonly #peersMiB: Map<string, number>;

  constructor(options: MemberHeapsOptions) {
    this.#options = options;
    this.ownMiB = Math.ceil((options.heapBytes ?? 0) / MIB);
    this.#peersMiB = new Map(Object.entries(options.storage.peerHeapsMiB));
  }

  onAccepted(peer: ReplicaId, heapMiB: number): void {
    if (heapMiB === (this.#peersMiB.get(peer) ?? 0)) return;
    if (heapMiB === 0) this.#peersMiB.delete(peer);
    else this.#peersMiB.set(peer, heapMiB);
    try {
      this.#options.storage.recordPeerHeaps(Object.fromEntries(this.#peersMiB));
    } catch (error) {
      // The limit holds until the next restart, and the next handshake tells it again.
      this.#options.logger.warn('peer_heap_not_recorded', { peer, detail: String(error) });
    }
  }

  /** The smallest heap limit among this replica and `members`. A member that has reported none does not lower it. */
  smallestBytes(members: readonly { readonly id: ReplicaId }[]): number {
    let bytes = this.#options.heapBytes ?? Number.POSITIVE_INFINITY;
    for (const { id } of members) bytes = Math.min(bytes, (this.#peersMiB.get(id) ?? Number.POSITIVE_INFINITY) * MIB);
    return bytes;
  }
}
