import type { ReplicaId } from '../../base/brand.js';
import { PEER_CAPABILITY, peerSupports, type PeerVersions } from '../../base/releases.js';
import type { Regions } from '../../engines/regions.js';

export interface KnownRegions {
  readonly spansRegions: boolean;
  regionOf(member: ReplicaId): string | null;
}

/** The region layout for the engines, which follows the cluster's members. */
export class EngineRegions implements Regions {
  readonly #known: KnownRegions;
  readonly #transport: PeerVersions;

  constructor(known: KnownRegions, transport: PeerVersions) {
    this.#known = known;
    this.#transport = transport;
  }

  get isSingle(): boolean {
    return !this.#known.spansRegions;
  }

  of(member: ReplicaId): string | null {
    return this.#known.regionOf(member);
  }

  relays(member: ReplicaId): boolean {
    return !this.isSingle && peerSupports(this.#transport, member, PEER_CAPABILITY.relays);
  }
}
