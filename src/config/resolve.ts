import { assert, assertDefined } from '../base/assert.js';
import { replicaId } from '../base/brand.js';
import { parseAddress } from './address.js';
import type { ResolvedValues } from './layers.js';
import type { Json } from './option.js';
import {
  MAX_LAG_MS_DEFAULT,
  type Address,
  type EngineName,
  type HostPort,
  type KeyspaceConfig,
  type LeaderlessKeyspaceConfig,
  type OrderedKeyspaceConfig,
  type PlainRule,
  type ReplicaConfig,
  type SemisyncKeyspaceConfig,
  type Topology,
} from './topology.js';
import { isRecord } from './validate.js';
import type { EvictionPolicy } from '../base/eviction.js';

/** The default of `conflictLog`. */
const CONFLICT_LOG = 1000;

/** Builds the Topology from resolved values. All were validated, so a mismatch here is a bug. */
export function buildTopology(values: ResolvedValues, file: string | null, dataDir: string): Topology {
  const replicas = names(values, 'replicas').map((name) => buildReplica(values, name));
  const local = valueOf(values, 'local') as readonly string[] | null;
  const keyspaces = names(values, 'keyspaces').map((name) => buildKeyspace(values, name));
  const defaultKeyspace = keyspaces.find((keyspace) => keyspace.name === 'default') ?? keyspaces[0];
  assert(defaultKeyspace !== undefined && replicas.length > 0, 'a topology has a replica and a keyspace');
  return {
    cluster: valueOf(values, 'cluster') as string,
    file,
    dataDir,
    memory: valueOf(values, 'memory') as boolean,
    insecureAllowRemote: valueOf(values, 'insecureAllowRemote') as boolean,
    replicas,
    local: replicas.filter(({ id }) => local === null || local.includes(id)).map(({ id }) => id),
    keyspaces: [defaultKeyspace, ...keyspaces.filter((keyspace) => keyspace !== defaultKeyspace)],
    defaultKeyspace: defaultKeyspace.name,
    timing: section(values, 'timing'),
    limits: section(values, 'limits'),
    storage: section(values, 'storage'),
    raft: section(values, 'raft'),
    session: section(values, 'session'),
    network: section(values, 'network'),
    auth: section(values, 'auth'),
    api: section(values, 'api'),
    redis: section(values, 'redis'),
    repair: section(values, 'repair'),
    supervisor: section(values, 'supervisor'),
    log: section(values, 'log'),
  };
}

function buildReplica(values: ResolvedValues, name: string): ReplicaConfig {
  const at = `replicas.${name}`;
  const rack = valueOf(values, `${at}.rack`) as string | null;
  return {
    id: replicaId(name),
    region: valueOf(values, `${at}.region`) as string | null,
    ...(rack !== null && { rack }),
    joining: valueOf(values, `${at}.joining`) as boolean,
    peer: assertDefined(readAddress(values, `${at}.peer`), 'a replica has a peer address'),
    http: readAddress(values, `${at}.http`),
    redis: readAddress(values, `${at}.redis`),
    delayMs: valueOf(values, `${at}.delayMs`) as ReplicaConfig['delayMs'],
  };
}

function buildKeyspace(values: ResolvedValues, name: string): KeyspaceConfig {
  const given = (option: string): Json => valueOf(values, `keyspaces.${name}.${option}`);
  const hashSeed = given('hashSeed') as number | null;
  const database = given('database') as number | null;
  const maxBytes = given('maxBytes') as number | null;
  const eviction = given('eviction') as EvictionPolicy | null;
  const base = {
    name,
    ...(database !== null && { database }),
    partitions: given('partitions') as number,
    ...(hashSeed !== null && { hashSeed }),
    ...placementOf(given),
    ...(maxBytes !== null && { maxBytes }),
    ...(eviction !== null && { eviction }),
    ...(given('boundScripts') === false && { boundScripts: false }),
  };
  const engine = given('engine') as EngineName;
  if (engine === 'raft') {
    return { ...base, engine, reads: (given('reads') ?? 'linearizable') as OrderedKeyspaceConfig['reads'] };
  }
  if (engine === 'semisync') return buildSemisync(values, base, given);
  const switchedFrom = given('switchedFrom') as PlainRule | null;
  const forwardTo = given('forwardTo') as string | null;
  return {
    ...base,
    engine,
    reads: (given('reads') ?? 'session') as LeaderlessKeyspaceConfig['reads'],
    writes: (given('writes') ?? 'one') as LeaderlessKeyspaceConfig['writes'],
    conflicts: (given('conflicts') ?? 'lww') as LeaderlessKeyspaceConfig['conflicts'],
    ...(switchedFrom !== null && { switchedFrom }),
    conflictLog: (given('conflictLog') ?? CONFLICT_LOG) as number,
    forwardTo: forwardTo === null ? null : replicaId(forwardTo),
  };
}

function placementOf(given: (option: string) => Json): Pick<KeyspaceConfig, 'placement'> {
  const all = given('replicationFactor') as number | null;
  const each = given('replicasPerRegion') as number | null;
  const copies = all ?? each;
  if (copies === null) return {};
  return { placement: { copies, perRegion: all === null, leaderRegion: given('leaderRegion') as string | null } };
}

function buildSemisync(
  values: ResolvedValues,
  base: { readonly name: string; readonly partitions: number },
  given: (option: string) => Json,
): SemisyncKeyspaceConfig {
  const replicas = names(values, 'replicas');
  // Once all initial replicas have been replaced, the file lists only joining ones.
  const first = replicas.find((name) => valueOf(values, `replicas.${name}.joining`) !== true) ?? replicas[0];
  return {
    ...base,
    engine: 'semisync',
    reads: (given('reads') ?? 'strong') as SemisyncKeyspaceConfig['reads'],
    ...(given('reads') === 'leader' && { choseLeaderReads: true }),
    leader: replicaId((given('leader') ?? assertDefined(first, 'a topology has replicas')) as string),
    writeQuorum: (given('writeQuorum') ?? 1) as number,
    allowAsync: (given('allowAsync') ?? false) as boolean,
    promotion: (given('promotion') ?? 'auto') as SemisyncKeyspaceConfig['promotion'],
    maxLagMs: (given('maxLagMs') ?? MAX_LAG_MS_DEFAULT) as number,
  };
}

/** Names of the replicas or keyspaces, in the order of the file. */
export function names(values: ResolvedValues, container: 'replicas' | 'keyspaces'): string[] {
  const suffix = container === 'replicas' ? '.id' : '.engine';
  return [...values.keys()]
    .filter((path) => path.startsWith(`${container}.`) && path.endsWith(suffix))
    .map((path) => path.slice(container.length + 1, -suffix.length));
}

/** The listen and advertise addresses at `path`, or null if unset or invalid. */
export function readAddress(values: ResolvedValues, path: string): Address | null {
  const value = values.get(path)?.value ?? null;
  if (value === null) return null;
  const both: Record<string, unknown> = isRecord(value) ? value : { listen: value };
  const listen = readHostPort(both['listen']);
  const advertise = both['advertise'] === undefined ? listen : readHostPort(both['advertise']);
  return listen === null || advertise === null ? null : { listen, advertise };
}

function readHostPort(text: unknown): HostPort | null {
  const address = typeof text === 'string' ? parseAddress(text) : '';
  return typeof address === 'string' ? null : address;
}

type Section =
  | 'timing'
  | 'limits'
  | 'storage'
  | 'raft'
  | 'session'
  | 'auth'
  | 'network'
  | 'api'
  | 'redis'
  | 'repair'
  | 'supervisor'
  | 'log';

/** Collects `timing.heartbeatMs`, … into one object. The option table and topology.ts name the same members. */
function section<Name extends Section>(values: ResolvedValues, name: Name): Topology[Name] {
  const entries = [...values.values()]
    .filter(({ path }) => path.startsWith(`${name}.`))
    .map(({ path, value }) => [path.slice(name.length + 1), value]);
  assert(entries.length > 0, `the option table has a section ${name}`);
  return Object.fromEntries(entries) as Topology[Name];
}

function valueOf(values: ResolvedValues, path: string): Json {
  return assertDefined(values.get(path), `the option ${path} is decided`).value;
}
