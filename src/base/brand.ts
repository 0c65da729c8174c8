import { assert } from './assert.js';

declare const brand: unique symbol;
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** Position of an entry in one group's log. The first entry is 1; 0 means "before the first". A safe integer. */
export type LogIndex = Brand<number, 'LogIndex'>;
/** Raft term (Raft paper §5.1). 0 means "no term yet". A safe integer. */
export type Term = Brand<number, 'Term'>;
/** Ordinal of a command in its keyspace partition's order; the first command is 1. A safe integer. */
export type Revision = Brand<number, 'Revision'>;
/** A replica's id as written in the topology, for example `n1`. */
export type ReplicaId = Brand<string, 'ReplicaId'>;
/** A group's id: `<keyspace>/<partition>`, for example `default/0`. The same on every replica. */
export type GroupId = Brand<string, 'GroupId'>;
/**
 * The writer of a batch in a leaderless group: `<replica>~<writer id>`. A replica that has lost its writes returns
 * with a new writer id, so that no position of an origin log is used twice (rule G1).
 */
export type OriginId = Brand<string, 'OriginId'>;

/** Checks and brands a decoded number. Throws InvariantViolation when it is not a safe non-negative integer. */
export function logIndex(value: number): LogIndex {
  assert(Number.isSafeInteger(value) && value >= 0, () => `not a log index: ${value}`);
  return value as LogIndex;
}
export function term(value: number): Term {
  assert(Number.isSafeInteger(value) && value >= 0, () => `not a term: ${value}`);
  return value as Term;
}
export function revision(value: number): Revision {
  assert(Number.isSafeInteger(value) && value >= 0, () => `not a revision: ${value}`);
  return value as Revision;
}
export function replicaId(value: string): ReplicaId {
  assert(value.length > 0, 'a replica id is not empty');
  return value as ReplicaId;
}
/** Whether `value` is `<replica>~<writer id>`. */
export function isOrigin(value: string): value is OriginId {
  const at = value.lastIndexOf('~');
  return at > 0 && at < value.length - 1;
}
/** An origin as written on disks and wires. Throws InvariantViolation unless it is `<replica>~<writer id>`. */
export function originId(value: string): OriginId {
  assert(isOrigin(value), () => `not an origin: ${value}`);
  return value;
}
export function originOf(replica: ReplicaId, writerId: string): OriginId {
  return originId(`${replica}~${writerId}`);
}
/** The replica that an origin belongs (or belonged) to. */
export function replicaOf(origin: OriginId): ReplicaId {
  return origin.slice(0, origin.lastIndexOf('~')) as ReplicaId;
}
/** The group of the log that holds what `origin` wrote in a leaderless group: `likes/0@n1~…`. */
export function originLog(group: GroupId, origin: OriginId): GroupId {
  return `${group}@${origin}` as GroupId;
}
/** The inverse of originLog. Returns null for a group's own log. */
export function parseOriginLog(log: GroupId): { readonly group: GroupId; readonly origin: OriginId } | null {
  // Keyspace names and replica ids cannot contain @.
  const at = log.indexOf('@');
  if (at <= 0 || !/^@.+~[^~]+$/s.test(log.slice(at))) return null;
  return { group: log.slice(0, at) as GroupId, origin: originId(log.slice(at + 1)) };
}
export function groupId(keyspace: string, partition: number): GroupId {
  return `${keyspace}/${partition}` as GroupId;
}
/**
 * The inverse of groupId. Strips the numeric suffix of keyspaces created at run time
 * (replica/control/metadata/records.ts).
 */
export function parseGroupId(group: string): { readonly keyspace: string; readonly partition: number } {
  const at = group.lastIndexOf('/');
  const name = group.slice(0, at);
  return {
    keyspace: name.includes('~') ? name.replace(/~\d+(?:x\d+)?(?:\.\d+)?$/, '') : name,
    partition: Number(group.slice(at + 1)),
  };
}

/** The name of a group that all its members share. Each copy that a move has made has a suffix of its own: `app~0.2/1` is `app~0/1`. */
export function sharedGroupId(group: GroupId): GroupId {
  return group.replace(/(?<=~\d+(?:x\d+)?)\.\d+(?=\/\d+$)/, '') as GroupId;
}

/** The index `count` after (or, negative, before) `index`. */
export function indexAfter(index: LogIndex, count = 1): LogIndex {
  return (index + count) as LogIndex;
}

/** The name of a group for people: `<keyspace>/<partition>`, without the numbers of its creation, splits and moves. */
export function groupLabel(group: string): string {
  const { keyspace, partition } = parseGroupId(group);
  return keyspace.startsWith('~') ? 'the system group' : `${keyspace}/${partition}`;
}
