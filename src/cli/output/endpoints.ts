import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseGroupId } from '../../base/brand.js';
import { parseDatabaseName } from '../../base/databases.js';
import { formatAddress } from '../../config/address.js';
import type { TlsPortConfig, Topology } from '../../config/topology.js';
import { groupsWithLeader } from '../../cluster/placement.js';
import type { DatabaseSummary } from '../../host/messages.js';
import type { SupervisedReplica } from '../../host/supervisor.js';
import { VERSION } from '../../version.js';
import { formatTable } from './table.js';
import { shellWord } from '../../base/shell.js';

/**
 * Describes the data directory and names the replicas without data, which exposes a wrong path or lost disk. Call it
 * before the replicas start.
 */
export function describeData({ dataDir, local, memory }: Topology): string {
  if (memory) return 'in memory: nothing is kept after exit';
  const fresh = local.filter((id) => !existsSync(join(dataDir, id)));
  if (fresh.length === 0) return `data in ${dataDir}`;
  return `data in ${dataDir} (new${fresh.length === local.length ? '' : ` for ${fresh.join(', ')}`})`;
}

export interface StartState {
  /** The description of the data directory, from `describeData`. */
  readonly data: string;
  readonly tookMs: number;
  /** The condition that the cluster waits for; null once it serves. */
  readonly waitingFor: string | null;
}

/** The banner that `kvorum start` prints once the replicas listen. */
export function formatEndpoints(
  topology: Topology,
  replicas: readonly SupervisedReplica[],
  { data, tookMs, waitingFor }: StartState,
): string {
  const engines = topology.keyspaces.map(({ name, engine }) => `${name}: ${engine}`).join(', ');
  const count = `${replicas.length} replica${replicas.length === 1 ? '' : 's'}`;
  const rows = replicas.map((replica) => [
    replica.id,
    roleOf(topology, replica),
    replica.endpoints?.peer ?? '-',
    replica.endpoints?.http ?? '-',
    replica.endpoints?.redis ?? '-',
  ]);
  const state =
    waitingFor === null
      ? [`ready in ${seconds(tookMs)}`, ...linesToTry(replicas)]
      : [`not serving yet, after ${seconds(tookMs)}: ${waitingFor}`];
  const table = formatTable(['replica', 'role', 'peer', 'http', 'redis'], rows);
  const header = `kvorum ${VERSION} · cluster ${topology.cluster} · ${count} · ${engines} · ${data}`;
  return [header, '', table, '', ...databaseLines(topology, databasesOf(replicas)), ...state, 'stop  Ctrl-C', ''].join(
    '\n',
  );
}

function databasesOf(replicas: readonly SupervisedReplica[]): readonly DatabaseSummary[] {
  return replicas.find(({ databases }) => databases.length > 0)?.databases ?? [];
}

/** Shows the engine of each Redis database number, and the stated numbers that their keyspaces did not get. */
export function databaseLines(
  { keyspaces }: Pick<Topology, 'keyspaces'>,
  databases: readonly DatabaseSummary[],
): readonly string[] {
  const runs: { readonly first: number; last: number; readonly text: string }[] = [];
  for (const { database, engine, keyspace } of databases) {
    const like = parseDatabaseName(keyspace)?.like;
    const text = `${like === undefined ? keyspace : `like ${like}`} (${engine})`;
    const run = runs.at(-1);
    if (run?.text === text && run.last === database - 1) run.last = database;
    else runs.push({ first: database, last: database, text });
  }
  const shown = runs.map(({ first, last, text }) => `${first === last ? first : `${first}-${last}`} ${text}`);
  const warnings = keyspaces.flatMap(({ database: stated, name }) => {
    const number = databases.find(({ keyspace }) => keyspace === name)?.database;
    if (stated === undefined || number === undefined || number === stated) return [];
    return `warning: keyspace ${name} is database ${number}, not ${stated}: numbers that are given out never change`;
  });
  return shown.length === 0 ? [] : [`databases  ${shown.join(', ')}`, ...warnings, ''];
}

/** The lines that follow the banner once a cluster that had to wait is serving. */
export function formatServing(replicas: readonly SupervisedReplica[], tookMs: number): string {
  return [`ready after ${seconds(tookMs)}`, ...linesToTry(replicas), ''].join('\n');
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(2)} s`;
}

/** The startup banner as a JSON document. */
export function endpointsDocument(
  topology: Topology,
  replicas: readonly SupervisedReplica[],
  { tookMs, waitingFor }: Omit<StartState, 'data'>,
): object {
  return {
    cluster: topology.cluster,
    version: VERSION,
    data_dir: topology.memory ? null : topology.dataDir,
    ready_ms: Math.round(tookMs),
    waiting_for: waitingFor,
    databases: databasesOf(replicas),
    replicas: replicas.map((replica) => ({ id: replica.id, role: roleOf(topology, replica), ...replica.endpoints })),
  };
}

function roleOf(topology: Topology, { roles }: SupervisedReplica): string {
  const led = groupsWithLeader(topology);
  if (led === 0) return 'member';
  const known = [...roles.values()].filter(({ leader }) => leader !== null);
  if (known.length < led) return 'no leader yet';
  const [same, ...others] = new Set(known.map(({ role }) => role));
  if (same !== undefined && others.length === 0) return same;
  const leads = [...roles].filter(([, { role }]) => role === 'leader').map(([group]) => parseGroupId(group).keyspace);
  return leads.length > 0 ? `leads ${leadsOf(topology, leads)}` : [same, ...others].join(', ');
}

/** Formats what a replica leads: `default, 22 of 64 partitions of carts`. */
function leadsOf({ keyspaces }: Topology, led: readonly string[]): string {
  const shown = keyspaces.flatMap(({ name, partitions }) => {
    const count = led.filter((keyspace) => keyspace === name).length;
    if (count === 0) return [];
    return partitions === 1 ? name : `${count} of ${partitions} partitions of ${name}`;
  });
  return shown.join(', ');
}

function linesToTry(replicas: readonly SupervisedReplica[]): string[] {
  const [http, redis] = (['http', 'redis'] as const).map((kind) => {
    return replicas.map((replica) => addressToTry(replica, kind)).find((address) => address !== null);
  });
  const lines: string[] = [];
  const { api, auth, tls } = replicas[0]?.topology ?? {};
  // Both curl and redis-cli prompt for the password.
  const user = auth === undefined || (auth.password ?? auth.passwordFile) === null ? null : auth.user;
  const curl = `curl${tlsFlags(tls?.http)}${user === null ? '' : ` -u ${shellWord(user)}`}`;
  if (http !== undefined) {
    lines.push(
      `${curl} -X PUT ${shellWord(`${http}/kv/greeting`)} -H 'Content-Type: application/json' -d '{"value":"hello"}'`,
    );
    lines.push(`${curl} ${shellWord(`${http}/kv/greeting`)}`);
  }
  if (redis !== undefined) {
    const flags = `${tls?.redis?.accept === 'tls' ? ' --tls' : ''}${tlsFlags(tls?.redis)}`;
    lines.push(
      `redis-cli${flags}${user === null ? '' : ` --user ${shellWord(user)} --askpass`} ${redisFlags(redis)} GET greeting`,
    );
  }
  const page =
    http !== undefined && api?.ui === true ? [`open  ${http}/ in a browser`, ...browserSteps(tls?.http)] : [];
  return [...lines.map((line, at) => `${at === 0 ? 'try   ' : '      '}${line}`), ...page];
}

/** The certificates that a browser needs. The replica's own key is not offered, since it also opens the peer port. */
function browserSteps(port: TlsPortConfig | null | undefined): string[] {
  if (port === null || port === undefined || port.accept === 'both') return [];
  const steps = port.ca === null ? [] : [`import ${port.ca} into the browser as an authority`];
  if (port.clients === 'required') {
    steps.push(
      'import a client certificate, such as operator.p12 from this command in the directory that kvorum init created:',
      'openssl pkcs12 -export -in clients/operator.crt -inkey clients/operator.key -out operator.p12',
    );
  }
  return steps.map((step) => `      ${step}`);
}

/**
 * The address for example commands. A wildcard listener is shown by its advertised address, which the certificate
 * names.
 */
function addressToTry({ endpoints, id, topology }: SupervisedReplica, kind: 'http' | 'redis'): string | null {
  const listen = endpoints?.[kind] ?? null;
  const advertise = topology.replicas.find((replica) => replica.id === id)?.[kind]?.advertise;
  if (listen === null || advertise === undefined) return listen;
  return listen.replace(/(0\.0\.0\.0|\[::\]):\d+$/, formatAddress(advertise));
}

/** The TLS flags for curl and redis-cli, which use the same option names. */
function tlsFlags(port: TlsPortConfig | null | undefined): string {
  if (port === null || port === undefined || port.accept === 'both') return '';
  const trusted = port.ca === null ? '' : ` --cacert ${shellWord(port.ca)}`;
  return port.clients === 'required'
    ? `${trusted} --cert ${shellWord(port.cert)} --key ${shellWord(port.key)}`
    : trusted;
}

function redisFlags(address: string): string {
  const [, host = '', port = ''] = /^(.*):(\d+)$/.exec(address) ?? [];
  return host === '127.0.0.1' ? `-p ${port}` : `-h ${host.replace(/^\[(.*)\]$/, '$1')} -p ${port}`;
}
