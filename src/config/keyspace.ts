import { DATABASE_MAX } from '../base/databases.js';
import { KvorumError } from '../base/errors/error.js';
import { formatAddress } from './address.js';
import { isConfigError } from './errors.js';
import { loadTopology } from './load.js';
import type { Json } from './option.js';
import type { KeyspaceConfig, Topology } from './topology.js';

/** A voter of the running cluster. The topology lacks those that were added after the replica's start. */
export interface Voter {
  readonly id: string;
  readonly region: string | null;
  readonly servesHttp: boolean;
}

/**
 * A keyspace that is created at run time: its options are those of a topology file, with the same defaults, and checked in the same way.
 * Throws bad_request with everything that is wrong.
 */
export function keyspaceFrom(
  { cluster, raft, replicas }: Topology,
  name: string,
  { database, ...options }: Readonly<Record<string, Json>>,
  voters: readonly Voter[] = [],
): KeyspaceConfig {
  const listed = replicas.map(({ http, id, joining, peer, rack, region }) => ({
    id,
    joining,
    peer: formatAddress(peer.advertise),
    ...(http !== null && { http: formatAddress(http.advertise) }),
    ...(region !== null && { region }),
    ...(rack !== undefined && { rack }),
  }));
  const added = voters
    .filter(({ id }) => !replicas.some((replica) => replica.id === id))
    // A placement by region passes over a voter without one.
    .filter(({ region }) => region !== null || options['replicasPerRegion'] === undefined)
    // The real addresses may be those of removed replicas that the topology still lists, and would clash.
    .map(({ id, region, servesHttp }, at) => ({
      id,
      peer: `added-${at}.invalid:1`,
      ...(servesHttp && { http: `added-${at}.invalid:2` }),
      ...(region !== null && { region }),
    }));
  const text = JSON.stringify({
    cluster,
    memory: true,
    insecureAllowRemote: true, // The listeners were checked at startup, with their certificates.
    raft,
    replicas: [...listed, ...added],
    keyspaces: { [name]: options },
  });
  try {
    const [config] = loadTopology({ text }).topology.keyspaces;
    if (config !== undefined) return database === undefined ? config : { ...config, database: checked(name, database) };
  } catch (error) {
    if (!isConfigError(error)) throw error;
    const wrong = error.diagnostics.filter(({ severity }) => severity === 'error').map(({ message }) => message);
    throw new KvorumError('bad_request', wrong.join('; '));
  }
  throw new KvorumError('bad_request', 'No options were given');
}

/** Checks a database number apart from the other options, since the only keyspace of a topology must be database 0. */
function checked(name: string, database: Json): number {
  if (typeof database === 'number' && Number.isInteger(database) && database > 0 && database <= DATABASE_MAX)
    return database;
  throw new KvorumError('bad_request', `keyspaces.${name}.database must be a whole number from 1 to ${DATABASE_MAX}`);
}
