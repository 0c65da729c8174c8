import type { EngineName } from '../config/topology.js';
import { damaged, type Frame } from './frames.js';
import type { ClusterSettings, SavedAccess } from './settings.js';

/** The first 16 bytes of a backup file: the number is that of the format. */
export const MAGIC = 'KVORUM-BACKUP 1\n';
/** The same of an increment: versions that know none refuse it. */
export const INCREMENT_MAGIC = 'KVORUM-BACKUP 2\n';

/** How a keyspace is made again. */
export interface KeyspaceSettings {
  readonly keyspace: string;
  readonly engine: EngineName;
  readonly partitions: number;
  readonly hash_seed?: number;
  readonly conflicts?: 'lww' | 'siblings';
}

export interface BackupHead {
  readonly cluster: string;
  /** Of Kvorum. */
  readonly version: string;
  /** Milliseconds since 1970. */
  readonly taken_at_ms: number;
  readonly keyspaces: readonly string[];
  /** Of an increment: the backup that it continues. */
  readonly continues?: { readonly sha256: string; readonly taken_at_ms: number };
  /** By keyspace. Like the next two, absent in backups of earlier versions. */
  readonly settings?: ClusterSettings['keyspaces'];
  /** Clients of the cluster needed a user. */
  readonly protected?: boolean;
  /** All users and tokens, also in an increment. Absent: they were left out. */
  readonly access?: SavedAccess;
}

/** What a replica held of one partition, in one moment. */
export interface PartHead extends KeyspaceSettings {
  readonly partition: number;
  /** Everything up to it is there, and nothing after it. Of a leaderless keyspace its Lamport counter. */
  readonly revision: number;
  /** Revisions count the same changes in all backups that agree about it. Absent: there is no leader, or the version is older. */
  readonly history?: string;
  /** Only what has changed after this revision is there. Absent: everything is. */
  readonly since?: number;
  /** `semisync`: the one in force, which may not be that of the keyspace's options. */
  readonly write_quorum?: number;
  readonly replica: string;
  readonly taken_at_ms: number;
  /** For progress: those that have expired are counted or not. */
  readonly keys: number;
}

export interface PartEnd {
  /** That are in the backup. */
  readonly keys: number;
  /** Others, which are as they were. */
  readonly unchanged?: number;
}

export interface BackupEnd {
  readonly parts: number;
  readonly keys: number;
  /** Of everything before this frame. */
  readonly sha256: string;
}

/** Throws `backup_damaged` when a member is missing. Members of later versions are passed over. */
export function readDocument<Document extends object>(
  { body, offset }: Frame,
  needed: readonly (keyof Document & string)[],
): Document {
  let document: unknown;
  try {
    document = JSON.parse(body.toString('utf8'));
  } catch {
    document = null;
  }
  const isObject = typeof document === 'object' && document !== null;
  if (isObject && needed.every((name) => name in (document as object))) return document as Document;
  throw damaged('has an unreadable description', offset);
}
