/**
 * Decides whether the groups of a new keyspace, or of a split, fit the smallest heap. A group takes heap even while it is
 * empty, and a replica opens all of its groups at every start. Only growth is checked, so existing data always opens.
 */
import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { participantsOf, readRecords, type KeyspaceRecord } from '../metadata/records.js';

const KIB = 1024;
const MIB = 1024 * KIB;
/** The heap of a replica without keyspaces. */
const IDLE_BYTES = 44 * MIB;
/** The share of the heap up to which groups may fill it. The rest is for memtables, caches and requests. */
const FILLED_SHARE = 0.7;
/** The room in any heap on which a replica runs at all: some dozens of groups, and so all 16 databases. */
const ROOM_BYTES_MIN = 4 * MIB;
/** The measured heap of a member with a few keys, and of what it knows about each other member. The engines are alike. */
const MEMBER_BYTES = 32 * KIB;
const PEER_BYTES = 12 * KIB;
/** While a split runs, a replica holds each parent and its two children. */
const SPLIT_FACTOR = 3;

/** The key whose revision orders the changes that compete for the room. */
const GUARD = 'growth';
/** A change needs no guard if this many of its size would fit. */
const CONCURRENT_MAX = 64;

export interface HeapRoomOptions {
  /** The state of the system group. */
  readonly reader: KvReader;
  /** The keyspaces of the topology. */
  readonly declared: readonly KeyspaceConfig[];
  readonly replicas: readonly ReplicaId[];
  /** The smallest old-space limit among the replicas. */
  readonly heapBytes: number;
}

type Held = Pick<KeyspaceRecord, 'config'> | KeyspaceRecord;

/**
 * Throws memory_full unless the keyspace of `record` fits beside the others. Returns the operations to submit with the
 * record, which fail if another keyspace has grown since this check.
 */
export function admitGroups(record: KeyspaceRecord, options: HeapRoomOptions): readonly Operation[] {
  const { declared, heapBytes, reader, replicas } = options;
  const { name } = record.config;
  const existing = new Map<string, Held>(declared.map((config) => [config.name, { config }]));
  for (const each of readRecords(reader)) existing.set(each.config.name, each);
  existing.delete(name);
  const roomBytes = Math.max(ROOM_BYTES_MIN, heapBytes * FILLED_SHARE - IDLE_BYTES);
  let isTight = false;
  for (const replica of replicas) {
    const addedBytes = bytesAt(replica, record, replicas.length);
    const usedBytes = [...existing.values()].reduce((sum, each) => sum + bytesAt(replica, each, replicas.length), 0);
    if (addedBytes > 0 && usedBytes + addedBytes > roomBytes) throw noRoom(record, usedBytes + addedBytes, heapBytes);
    isTight ||= usedBytes + CONCURRENT_MAX * addedBytes > roomBytes;
  }
  if (!isTight) return [];
  const revision = reader.get(GUARD)?.modRevision;
  const condition = revision === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  return [{ op: 'put', key: GUARD, value: new Uint8Array(0), condition }];
}

/** The heap that the groups of a keyspace take at one replica. */
function bytesAt(replica: ReplicaId, held: Held, replicas: number): number {
  const bytesOf = (members: number): number => MEMBER_BYTES + (members - 1) * PEER_BYTES;
  if (!('membership' in held)) return held.config.partitions * bytesOf(held.config.placement?.copies ?? replicas);
  const factor = held.splitting === undefined ? 1 : SPLIT_FACTOR;
  if (held.assignment === undefined) return factor * held.config.partitions * bytesOf(replicas);
  const groups = held.assignment.map((_, partition) => participantsOf(held, partition));
  return factor * groups.reduce((sum, members) => sum + (members.includes(replica) ? bytesOf(members.length) : 0), 0);
}

function noRoom({ config, splitting }: KeyspaceRecord, groupBytes: number, heapBytes: number): KvorumError {
  const what = splitting === undefined ? 'Keyspace' : 'The split of keyspace';
  const neededMiB = Math.ceil((IDLE_BYTES + groupBytes) / FILLED_SHARE / MIB);
  return new KvorumError(
    'memory_full',
    `${what} ${config.name} does not fit the smallest heap among the replicas, ${Math.round(heapBytes / MIB)} MiB, ` +
      `beside the existing partitions. It needs ${neededMiB} MiB: start every replica with NODE_OPTIONS=--max-old-space-size=${neededMiB}`,
  );
}
