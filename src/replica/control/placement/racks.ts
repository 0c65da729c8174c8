/** The replicas' racks. Each replica states its own in the system group, since the topology of a peer may not list it. */
import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../../../base/brand.js';
import type { Topology } from '../../../config/topology.js';
import type { Racks } from '../../../engines/racks.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { parse } from '../metadata/records.js';

const RACK_PREFIX = 'rack/';

/** The rack that the replica has stated; null if it has stated none. */
export function readRack(reader: KvReader, replica: ReplicaId): string | null {
  const item = reader.get(RACK_PREFIX + replica);
  return item === undefined ? null : (parse(item) as string | null);
}

export function rackStatement(replica: ReplicaId, rack: string | null): Operation {
  return { op: 'put', key: RACK_PREFIX + replica, value: Buffer.from(JSON.stringify(rack)), returnPrevious: true };
}

/** The racks by which write quorums are counted: those of the topology, and of the members that were added since. */
export class RackBook implements Racks {
  areShared = false;
  readonly #listed: readonly Candidate[];
  #names = new Map<ReplicaId, string>();

  constructor({ replicas }: Pick<Topology, 'replicas'>) {
    this.#listed = replicas.map(({ id, rack = null, region }) => ({ id, rack, region }));
    this.follow([]);
  }

  of(member: ReplicaId): string | null {
    return this.#names.get(member) ?? null;
  }

  follow(members: readonly Candidate[]): void {
    this.#names = new Map();
    for (const { id, rack, region } of [...this.#listed, ...members])
      if (rack !== null) this.#names.set(id, region === null ? rack : `${region}/${rack}`);
    this.areShared = new Set(this.#names.values()).size < this.#names.size;
  }
}
