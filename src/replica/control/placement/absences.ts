/** The keys of the system group that say which replicas are absent: unreachable, announced to be down, or dead. */
import { Buffer } from 'node:buffer';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { parse } from '../metadata/records.js';

const DEAD = 'dead';
const REPORT_PREFIX = 'unreachable/';
const DOWNTIME_PREFIX = 'downtime/';

/** One replica's link report to the system group's leader. */
export interface LinkReport {
  /** The voters with which it has no link. */
  readonly unreachable: readonly ReplicaId[];
  /** The semisync partitions (`partitionKey`) that lack such a voter, and that it leads with a write quorum. */
  readonly leads: readonly string[];
}

export interface StoredDowntime {
  /** The end of the announcement, in Unix milliseconds. */
  readonly untilMs: number;
  readonly revision: Revision;
}

export function partitionKey({ created }: { readonly created: Revision }, partition: number): string {
  return `${created}/${partition}`;
}

export function readDead(reader: KvReader): readonly ReplicaId[] {
  const item = reader.get(DEAD);
  return item === undefined ? [] : (parse(item) as readonly ReplicaId[]);
}

export function putDeadList(replicas: readonly ReplicaId[]): Operation {
  return put(DEAD, replicas);
}

export function readLinkReport(reader: KvReader, replica: ReplicaId): LinkReport {
  const item = reader.get(REPORT_PREFIX + replica);
  return item === undefined ? { unreachable: [], leads: [] } : (parse(item) as LinkReport);
}

export function linkReport(replica: ReplicaId, report: LinkReport): Operation {
  return put(REPORT_PREFIX + replica, report);
}

export function readDowntime(reader: KvReader, replica: ReplicaId): StoredDowntime | undefined {
  const item = reader.get(DOWNTIME_PREFIX + replica);
  return item && { untilMs: (parse(item) as StoredDowntime).untilMs, revision: item.modRevision };
}

export function downtimeAnnounced(replica: ReplicaId, untilMs: number): Operation {
  return put(DOWNTIME_PREFIX + replica, { untilMs });
}

/** Ends an announcement; with `revision`, only if it has not been renewed since. */
export function downtimeEnded(replica: ReplicaId, revision?: Revision): Operation {
  const key = DOWNTIME_PREFIX + replica;
  return { op: 'delete', key, ...(revision !== undefined && { condition: { kind: 'revision', revision } }) };
}

function put(key: string, value: unknown): Operation {
  return { op: 'put', key, value: Buffer.from(JSON.stringify(value)), returnPrevious: true };
}
