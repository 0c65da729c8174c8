import type { KeyspaceConfig } from '../../../config/topology.js';
import type { SavedUsers } from './access.js';

/** The options of a keyspace, as under `keyspaces.<name>` in a topology file. */
export type KeyspaceOptions = Readonly<Record<string, string | number | boolean>>;

export interface SavedKeyspace {
  readonly options: KeyspaceOptions;
  /** The Redis database number; absent up to release 0.3. */
  readonly database?: number;
  /** Identifies the cluster and this creation of the keyspace; absent if the replica does not know it. */
  readonly lineage?: string;
  /** Set with `reads: leader`, which release 0.9 also saved as its default. */
  readonly chose_leader_reads?: true;
}

export interface SavedAccess extends SavedUsers {
  /** False if the replica could not confirm that it has the latest changes to users. */
  readonly current: boolean;
  /** True if the cluster has a system group. */
  readonly takes_denials?: true;
  /** Without this field, the CLI of 0.10 refuses to restore users with rules, or with the role backup. */
  readonly takes_rules?: true;
  /** True if the cluster stores selectors, several passwords and `nopass`. Release 0.10 would drop them without a word. */
  readonly takes_selectors?: true;
}

/** Users, tokens and keyspace options: the answer of GET /admin/backup/settings. */
export interface ClusterSettings {
  readonly keyspaces: Readonly<Record<string, SavedKeyspace>>;
  /** The values of CONFIG SET; absent if there are none. */
  readonly redis?: Readonly<Record<string, string>>;
  /** True if the cluster requires authentication. */
  readonly protected: boolean;
  readonly access: SavedAccess;
}

/** The options from which `keyspaceFrom` makes this configuration again, apart from its database number. */
export function optionsOf({ database: _database, name: _name, placement, ...config }: KeyspaceConfig): KeyspaceOptions {
  const options = {
    ...config,
    choseLeaderReads: null, // Not an option.
    switchedFrom: null, // A restore writes the keys anew.
    ...(placement !== undefined && {
      [placement.perRegion ? 'replicasPerRegion' : 'replicationFactor']: placement.copies,
      leaderRegion: placement.leaderRegion,
    }),
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== null)) as KeyspaceOptions;
}

/** Looks up a saved keyspace by own property, so that a name such as `constructor` is safe. */
export function keyspaceIn(
  keyspaces: ClusterSettings['keyspaces'] | undefined,
  name: string,
): SavedKeyspace | undefined {
  return keyspaces !== undefined && Object.hasOwn(keyspaces, name) ? keyspaces[name] : undefined;
}
