/** The racks that replicas state for themselves in the system group, since the topology of a peer may not list them. */
import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../../../base/brand.js';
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
