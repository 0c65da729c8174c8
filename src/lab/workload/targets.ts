import { KvorumError, isKvorumError } from '../../base/errors/error.js';
import { systemScheduler } from '../../base/scheduler.js';
import { connect, type KvorumClient, type TlsOptions } from '../../client/client.js';
import type { PlacementView } from '../../client/placement.js';
import { httpUrl } from '../../config/address.js';
import { loadTopology } from '../../config/load.js';
import type { ENGINES_AVAILABLE, Topology } from '../../config/topology.js';
import { credentialsOfRun } from './credentials.js';
import { clientFiles } from '../../tls/client-files.js';
import type { Endpoint } from './settings.js';

export interface TargetRequest {
  /** The target addresses: `http://host:port` of replicas, or `redis://host:port` of any Redis-compatible server. */
  readonly nodes: readonly string[];
  /** A topology file whose replicas replace `nodes` as the targets. */
  readonly topology: string | null;
  readonly protocol: 'resp' | 'http';
  readonly keyspace: string | null;
  /** Whether to connect only to leaders. With several partitions, each leader gets the requests for its keys. */
  readonly leaderOnly: boolean;
  /** Client options for replicas that use TLS. */
  readonly tls?: TlsOptions | null;
}

/** A keyspace as the replicas report it. */
export interface TargetKeyspace {
  readonly name: string;
  readonly engine: string;
  readonly leader: string | null;
  readonly partitions: number;
}

export interface Target {
  readonly endpoints: readonly Endpoint[];
  /** The HTTP addresses of the replicas that responded; empty if the server is not Kvorum. */
  readonly nodes: readonly string[];
  /** The Redis addresses of all servers of the cluster, under load or not. */
  readonly servers: readonly Endpoint[];
  /** The keyspaces in the order of their Redis database numbers; empty if the server is not Kvorum. */
  readonly keyspaces: readonly TargetKeyspace[];
  /** The server's version; null if it is not Kvorum. */
  readonly version: string | null;
  readonly cluster: string | null;
  /** The error of each replica that did not respond. */
  readonly warnings: readonly string[];
  /** Client TLS options; null for plaintext. */
  readonly tls: TlsOptions | null;
}

/** The fields of GET /status that target resolution uses. */
interface Status {
  readonly id: string;
  readonly cluster: string;
  readonly version: string;
  readonly keyspaces: readonly { keyspace: string; engine: string; leader?: string | null; partitions?: number }[];
  readonly replicas: readonly { id: string; http: string | null; redis: string | null }[];
}

/** A cluster with users may hold the first request for several seconds while it starts. */
const STATUS_TIMEOUT_MS = 15_000;
/** Timeout and polling interval of the wait for partition leaders. */
const ELECTION_MS = 2000;
const ELECTION_POLL_MS = 100;
const REDIS_PORT = 6379;

/**
 * Resolves the endpoints to connect to by querying the replicas. Throws `cannot_connect` if none responds,
 * `unknown_keyspace`, `no_leader`, or `usage` for invalid addresses.
 */
export async function resolveTarget(request: TargetRequest): Promise<Target> {
  const plain = request.nodes.filter((node) => node.startsWith('redis://'));
  if (request.topology === null && plain.length > 0) return redisTarget(request, plain);
  const listed = request.topology === null ? null : listedIn(request.topology);
  const tls = request.tls ?? listed?.tls ?? null;
  const nodes = listed?.nodes ?? request.nodes.map((node) => withScheme(node, tls === null ? 'http' : 'https'));
  const answers = await Promise.all(nodes.map((node) => ask(node, tls)));
  const reached = answers.flatMap((answer) => ('status' in answer ? [answer] : []));
  const failures = answers.flatMap((answer) => ('error' in answer ? [answer.error] : []));
  const [first] = reached;
  if (first === undefined) throw failures[0] ?? new KvorumError('usage', 'No replica address was given');
  const keyspaces = first.status.keyspaces.map(({ engine, keyspace, leader = null, partitions = 1 }) => {
    return { name: keyspace, engine, leader, partitions };
  });
  const target = {
    nodes: reached.map(({ node }) => node),
    keyspaces: uniqueByName(keyspaces),
    version: first.status.version,
    cluster: first.status.cluster,
    warnings: failures.map(({ message }) => message),
    tls,
  };
  const keyspace = keyspaceOf(target.keyspaces, request.keyspace);
  const endpoints = reached.flatMap(({ node, status }) => endpointOf(request.protocol, node, status));
  const leads = request.leaderOnly && keyspace.partitions > 1 ? await ledPartitions(first, tls, keyspace) : null;
  const found = chosen(endpoints, keyspace, request, first.status, leads);
  // If HTTP uses TLS, assume that the Redis protocol does too.
  const secure = first.node.startsWith('https:');
  const secured = (endpoint: Endpoint): Endpoint => (secure ? { ...endpoint, tls: tls ?? {} } : endpoint);
  const servers = first.status.replicas.flatMap(redisEndpointOf);
  return { ...target, endpoints: found.map(secured), servers: servers.map(secured) };
}

function redisTarget({ leaderOnly, nodes, protocol }: TargetRequest, plain: readonly string[]): Target {
  if (plain.length < nodes.length) throw new KvorumError('usage', 'Addresses are either all http:// or all redis://');
  if (protocol !== 'resp') throw new KvorumError('usage', 'A redis:// address requires --protocol resp');
  if (leaderOnly) throw new KvorumError('usage', '--leader needs Kvorum replicas; give their http:// addresses');
  const endpoints = plain.map((node) => {
    const url = URL.canParse(node) ? new URL(node) : null;
    if (url === null || url.hostname === '' || !['', '/'].includes(url.pathname) || url.username !== '') {
      throw new KvorumError('usage', `${JSON.stringify(node)} is not an address; use redis://host:port`);
    }
    const port = url.port === '' ? REDIS_PORT : Number(url.port);
    return { host: withoutBrackets(url.hostname), port, name: `${url.hostname}:${port}` };
  });
  return {
    endpoints,
    servers: endpoints,
    nodes: [],
    keyspaces: [],
    version: null,
    cluster: null,
    warnings: [],
    tls: null,
  };
}

function withScheme(node: string, scheme: string): string {
  return node.includes('://') ? node : `${scheme}://${node}`;
}

function listedIn(file: string): { readonly nodes: readonly string[]; readonly tls: TlsOptions | null } {
  const { topology } = loadTopology({ file, env: process.env });
  const nodes = replicasWithHttp(topology);
  if (nodes.length > 0) return { nodes, tls: clientFiles(topology).tls ?? null };
  throw new KvorumError('usage', `${file}: no replica serves HTTP, which is needed to find the addresses`);
}

function replicasWithHttp({ replicas, tls }: Topology): string[] {
  return replicas.flatMap(({ http }) => (http === null ? [] : [httpUrl(http.advertise, tls)]));
}

/** Fetches the keyspace's placement, waiting briefly for partitions that are electing a leader. */
async function ledPartitions(
  { node, status }: { readonly node: string; readonly status: Status },
  tls: TlsOptions | null,
  keyspace: TargetKeyspace,
): Promise<PlacementView | null> {
  checkHasLeaders(keyspace);
  const placementAt = async (address: string): Promise<PlacementView | undefined> => {
    using client = clientOf(address, tls);
    return (await client.placement(keyspace.name))[0];
  };
  for (let waitedMs = 0; ; waitedMs += ELECTION_POLL_MS) {
    const placement = await placementAt(node);
    if (placement === undefined) return null;
    // A replica knows the leaders only of the partitions that it holds, so the holders of the others are asked.
    const holders = new Set(placement.partitions.flatMap(({ leader, replicas }) => (leader === null ? replicas : [])));
    const addresses = status.replicas.flatMap(({ http, id }) => (http !== null && holders.has(id) ? [http] : []));
    const scheme = new URL(node).protocol.slice(0, -1);
    const views = await Promise.all(
      addresses.map((http) => placementAt(withScheme(http, scheme)).catch(() => undefined)),
    );
    const partitions = placement.partitions.map((own, at) => {
      const leaders = [placement, ...views].map((view) => view?.partitions[at]?.leader);
      return { ...own, leader: leaders.find((leader) => typeof leader === 'string') ?? null };
    });
    const without = partitions.find(({ leader }) => leader === null);
    if (without === undefined) return { ...placement, partitions };
    if (waitedMs >= ELECTION_MS) throw noLeader(`Partition ${without.partition} of keyspace ${keyspace.name}`);
    await new Promise<void>((resolve) => void systemScheduler.after(ELECTION_POLL_MS, resolve));
  }
}

function byLeader(partitions: PlacementView['partitions']): ReadonlyMap<string, readonly number[]> {
  const led = new Map<string, number[]>();
  for (const { leader, partition } of partitions) {
    if (leader !== null) led.set(leader, [...(led.get(leader) ?? []), partition]);
  }
  return led;
}

function noLeader(what: string): KvorumError {
  return new KvorumError('no_leader', `${what} has no leader`);
}

function clientOf(node: string, tls: TlsOptions | null): KvorumClient {
  return connect({ node, timeoutMs: STATUS_TIMEOUT_MS, ...credentialsOfRun(), ...(tls !== null && { tls }) });
}

async function ask(
  node: string,
  tls: TlsOptions | null,
): Promise<{ node: string; status: Status } | { error: KvorumError }> {
  using client = clientOf(node, tls);
  try {
    return { node, status: (await client.status()) as unknown as Status };
  } catch (error) {
    if (!isKvorumError(error)) throw error;
    return { error };
  }
}

function uniqueByName(keyspaces: readonly TargetKeyspace[]): TargetKeyspace[] {
  return [...new Map(keyspaces.map((keyspace) => [keyspace.name, keyspace])).values()];
}

/** Finds the named keyspace or, for null, the default one, which is the first. */
export function keyspaceOf(keyspaces: readonly TargetKeyspace[], name: string | null): TargetKeyspace {
  const found = name === null ? keyspaces[0] : keyspaces.find((keyspace) => keyspace.name === name);
  if (found !== undefined) return found;
  throw new KvorumError('unknown_keyspace', `There is no keyspace ${name}: the target has ${listed(keyspaces)}`);
}

const LEADERLESS: readonly string[] = ['causal', 'lww'] satisfies (typeof ENGINES_AVAILABLE)[number][];

/** False for the keyspaces of leaderless engines. */
export function hasLeaders({ engine }: TargetKeyspace): boolean {
  return !LEADERLESS.includes(engine);
}

/** True if only the leader accepts writes, as with semisync over RESP. HTTP writes are forwarded. */
export function onlyLeaderWrites({ engine }: TargetKeyspace, protocol: 'resp' | 'http'): boolean {
  return engine === 'semisync' && protocol === 'resp';
}

/** Throws `usage` if the keyspace is leaderless. */
export function checkHasLeaders(keyspace: TargetKeyspace): void {
  if (hasLeaders(keyspace)) return;
  const { engine, name } = keyspace;
  throw new KvorumError('usage', `Keyspace ${name} (${engine}) never has a leader: leave out --leader`);
}

export function listed(keyspaces: readonly TargetKeyspace[]): string {
  return keyspaces.map(({ engine, name }) => `${name} (${engine})`).join(', ') || 'none';
}

function endpointOf(protocol: 'resp' | 'http', node: string, { id, replicas }: Status): Endpoint[] {
  const { hostname, port } = new URL(node);
  if (protocol === 'http')
    return [
      { host: withoutBrackets(hostname), port: Number(port || (node.startsWith('https:') ? 443 : 80)), name: id },
    ];
  return replicas.filter((replica) => replica.id === id).flatMap(redisEndpointOf);
}

function redisEndpointOf({ id, redis }: Status['replicas'][number]): Endpoint[] {
  if (redis === null) return [];
  const [, host = '', redisPort = ''] = /^(.*):(\d+)$/.exec(redis) ?? [];
  return [{ host: withoutBrackets(host), port: Number(redisPort), name: id }];
}

function chosen(
  endpoints: readonly Endpoint[],
  keyspace: TargetKeyspace,
  { leaderOnly, protocol }: TargetRequest,
  status: Status,
  leads: PlacementView | null,
): readonly Endpoint[] {
  if (endpoints.length === 0) {
    throw new KvorumError('usage', `Replica ${status.id} does not serve the Redis protocol: use --protocol http`);
  }
  if (!leaderOnly) return endpoints;
  checkHasLeaders(keyspace);
  if (leads !== null) {
    const hashSeed = leads.hash_seed ?? undefined; // Older replicas omit this field.
    const layout = { of: keyspace.partitions, ...(hashSeed !== undefined && { hashSeed }) };
    return [...byLeader(leads.partitions)].map(([leader, partitions]) => {
      return { ...endpointOfLeader(endpoints, leader, keyspace, protocol, status), leads: { partitions, ...layout } };
    });
  }
  if (keyspace.leader === null) throw noLeader(`Keyspace ${keyspace.name}`);
  return [endpointOfLeader(endpoints, keyspace.leader, keyspace, protocol, status)];
}

function endpointOfLeader(
  endpoints: readonly Endpoint[],
  leader: string,
  keyspace: TargetKeyspace,
  protocol: TargetRequest['protocol'],
  status: Status,
): Endpoint {
  const known = endpoints.find(({ name }) => name === leader);
  if (known !== undefined) return known;
  // The leader is not among the given addresses, so take its address from the status.
  const replica = status.replicas.find(({ id }) => id === leader);
  const address = protocol === 'http' ? replica?.http : replica?.redis;
  const [, host = '', port = ''] = /^(?:https?:\/\/)?(.*):(\d+)\/?$/.exec(address ?? '') ?? [];
  if (replica !== undefined && port !== '') {
    return { host: withoutBrackets(host), port: Number(port), name: replica.id };
  }
  throw new KvorumError('usage', `The leader ${leader} of ${keyspace.name} does not serve ${protocol}`);
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}
