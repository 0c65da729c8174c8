import type { KeyspaceConfig } from '../config/topology.js';
import type { SavedUsers } from './access.js';

/** As under `keyspaces.<name>` in a topology file. */
export type KeyspaceOptions = Readonly<Record<string, string | number | boolean>>;

export interface SavedKeyspace {
  readonly options: KeyspaceOptions;
  /** Names the cluster and the creation of the keyspace. Absent: the replica does not know it. */
  readonly lineage?: string;
}

export interface SavedAccess extends SavedUsers {
  /** Names the cluster whose users these are; null: it has never had one. */
  readonly realm: string | null;
  /** False: the replica could not make sure that it has the latest changes. */
  readonly current: boolean;
}

/** Users, tokens and keyspace options: the answer of GET /admin/backup/settings. */
export interface ClusterSettings {
  readonly keyspaces: Readonly<Record<string, SavedKeyspace>>;
  /** Clients need a user. */
  readonly protected: boolean;
  readonly access: SavedAccess;
}

/** The options from which `keyspaceFrom` makes this configuration again. */
export function optionsOf({ name: _name, placement, ...config }: KeyspaceConfig): KeyspaceOptions {
  const options = {
    ...config,
    ...(placement !== undefined && {
      [placement.perRegion ? 'replicasPerRegion' : 'replicationFactor']: placement.copies,
      leaderRegion: placement.leaderRegion,
    }),
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== null)) as KeyspaceOptions;
}

/** The entry of a name such as `constructor` is not taken from the prototype. */
export function keyspaceIn(
  keyspaces: ClusterSettings['keyspaces'] | undefined,
  name: string,
): SavedKeyspace | undefined {
  return keyspaces !== undefined && Object.hasOwn(keyspaces, name) ? keyspaces[name] : undefined;
}
