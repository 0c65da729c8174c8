import type { EngineName } from '../../../config/topology.js';
import { damaged, type Frame } from './frames.js';
import type { ClusterSettings, SavedAccess } from './settings.js';

/** The first 16 bytes of a backup, ending in the format version. */
export const MAGIC = 'KVORUM-BACKUP 5\n';

/** The settings needed to recreate a keyspace. */
export interface KeyspaceSettings {
  readonly keyspace: string;
  readonly engine: EngineName;
  readonly partitions: number;
  readonly hash_seed?: number;
  readonly conflicts?: 'lww' | 'siblings' | 'merge';
}

export interface BackupHead {
  readonly cluster: string;
  /** The version of Kvorum that took the backup. */
  readonly version: string;
  /** Time of the backup in Unix milliseconds. */
  readonly taken_at_ms: number;
  readonly keyspaces: readonly string[];
  /** True if `keyspaces` is a selection, and false if the cluster had no others. Absent before 0.9. */
  readonly selected?: boolean;
  /** The predecessor of an incremental backup; absent in a full one. */
  readonly continues?: { readonly sha256: string; readonly taken_at_ms: number };
  /** The options of each keyspace. Like the next two fields, absent in backups of earlier versions. */
  readonly settings?: ClusterSettings['keyspaces'];
  /** True if the cluster required authentication. */
  readonly protected?: boolean;
  /** All users and tokens, even in an incremental backup; absent if they were excluded. */
  readonly access?: SavedAccess;
  /** The values of CONFIG SET; absent if there were none. */
  readonly redis?: ClusterSettings['redis'];
  /** All function libraries, even in an incremental backup; absent if there are none, or they were excluded. */
  readonly functions?: readonly SavedLibrary[];
}

export interface SavedLibrary {
  readonly name: string;
  readonly code_base64: string;
}

/** A key that a MOVE had taken out of a partition, and that the part holds among its keys. Names are byte strings. */
export interface MovingKey {
  readonly key: string;
  /** The key's name in the part, which differs if a client had reused its own. */
  readonly saved_as: string;
  /** The destination keyspace; absent if that has refused the key. */
  readonly to?: string;
}

/** The moves out of one partition: the answer of GET /admin/backup/moves. */
export interface MoveActivity {
  /** The partition count of the keyspace. */
  readonly partitions: number;
  /** The random id of the last MOVE that has taken a key; 0 if none has. */
  readonly last_move: number;
  /** The destination keyspaces of the running moves. */
  readonly moving_to: readonly string[];
}

/** Header of a part: one replica's point-in-time copy of one partition. */
export interface PartHead extends KeyspaceSettings {
  readonly partition: number;
  /** The exact revision of the copy; for a leaderless keyspace, its Lamport counter. */
  readonly revision: number;
  /** The history within which revisions are comparable; absent for leaderless keyspaces and older versions. */
  readonly history?: string;
  /** The revision after which an incremental part holds the changes; absent in a full part. */
  readonly since?: number;
  /** The active write quorum of a `semisync` group, which may differ from the keyspace's options. */
  readonly write_quorum?: number;
  /** The members of a leaderless group that may alone have had acknowledged writes, and did not answer; absent if none. */
  readonly unheard?: readonly string[];
  /** True if the group was in import mode. */
  readonly importing?: true;
  readonly moving?: readonly MovingKey[];
  readonly replica: string;
  readonly taken_at_ms: number;
  /** Approximate number of keys, for progress display; expired keys may be included. */
  readonly keys: number;
}

export interface PartEnd {
  /** Number of keys stored in the part. */
  readonly keys: number;
  /** Number of keys that an incremental part omits as unchanged. */
  readonly unchanged?: number;
}

export interface BackupEnd {
  readonly parts: number;
  readonly keys: number;
  /** SHA-256 of all bytes of the file before this frame. */
  readonly sha256: string;
}

/** Parses a JSON frame. Throws `backup_damaged` if a needed field is missing; unknown fields are ignored. */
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
