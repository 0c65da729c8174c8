import { partitionOf } from '../../base/hash-slot.js';
import { keyName } from './lanes/protocol.js';
import type { SocketLaneOptions } from './lanes/socket-lane.js';
import type { Endpoint } from './settings.js';

/** Which keys belong on which connection, where clients know the leader of each partition, as those of Redis Cluster do. */
export class Routes {
  /** The partition of each key, plus 1; 0: not computed yet. Keys that are inserted later are not kept. */
  #partitions = new Uint16Array(0);
  readonly #keys: number;

  constructor(keys: number) {
    this.#keys = keys;
  }

  of(endpoint: Endpoint | undefined): Pick<SocketLaneOptions, 'serves'> {
    const leads = endpoint?.leads;
    if (leads === undefined) return {};
    const led = new Set(leads.partitions);
    if (this.#partitions.length === 0) this.#partitions = new Uint16Array(this.#keys);
    return { serves: (key) => led.has(this.#partitionOf(key, leads.of, leads.hashSeed)) };
  }

  #partitionOf(key: number, partitions: number, hashSeed: number | undefined): number {
    const known = this.#partitions[key] ?? 0;
    if (known > 0) return known - 1;
    const partition = partitionOf(keyName(key), partitions, hashSeed);
    if (key < this.#partitions.length) this.#partitions[key] = partition + 1;
    return partition;
  }
}
