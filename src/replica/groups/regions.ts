import type { ReplicaId } from '../../base/brand.js';
import type { Regions } from '../../engines/regions.js';
import type { Transport } from '../../transport/transport.js';

export interface KnownRegions {
  readonly spansRegions: boolean;
  regionOf(member: ReplicaId): string | null;
}

/** The region layout for the engines, which follows the cluster's members. */
export class EngineRegions implements Regions {
  readonly #known: KnownRegions;
  readonly #transport: Pick<Transport, 'isUp'>;

  constructor(known: KnownRegions, transport: Pick<Transport, 'isUp'>) {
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
    return !this.isSingle && this.#transport.isUp(member);
  }
}
