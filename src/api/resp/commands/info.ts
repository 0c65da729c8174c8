import { machine, release, type } from 'node:os';
import { systemClock } from '../../../base/clock.js';
import { anyNumber, string } from '../../../commands/syntax.js';
import type { EngineStatus } from '../../../engines/engine.js';
import type { MemberView } from '../../../engines/leaderless/events.js';
import { scriptCache } from '../../../lua/index.js';
import { heldGroups, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { VERSION } from '../../../version.js';
import { keyspaceOf, type Client } from '../client.js';
import { countEvicted, countExpired, type Count } from '../expiring-keys.js';
import { humanBytes, TOTAL_SYSTEM_MEMORY_BYTES } from '../memory.js';
import { redisAddress } from '../redis-address.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { ownPartitions, slotGroups } from '../shards.js';
import type { RespCommand } from './command.js';
import { masterFollowed, modeOf, redisVersionOf, roleOf } from './handshake.js';
import { followersOf, type Follower } from './role.js';
import { maxMemoryOf } from '../max-memory.js';

/** The latency percentiles that Redis reports by default. */
const PERCENTILES = [50, 99, 99.9];

export type Fields = readonly (readonly [name: string, value: string | number])[];

interface Section {
  readonly title: string;
  /** The section is shown only if it is named, or with `all`. */
  readonly isExtra?: boolean;
  fields(client: Client): Fields;
}

/** Replica ids that are safe in a `slaveN` line. Lettuce ignores a line with other characters. */
const PLAIN_ID = /^[a-zA-Z\d.:]+$/;

/** A `slaveN` line of INFO, with `ip` and `port` first, as in Redis. */
function followerLine(follower: Follower): string {
  const { behind, host, lagSeconds, offset, peer, port, state } = follower;
  const fields = [`ip=${host}`, `port=${port}`, `state=${state}`, `offset=${offset}`];
  if (lagSeconds !== null) fields.push(`lag=${lagSeconds}`);
  if (behind !== undefined) fields.push(`behind=${behind}`);
  if (PLAIN_ID.test(peer)) fields.push(`id=${peer}`);
  return fields.join(',');
}

function master(client: Client, offset: number): Fields {
  const followers = followersOf(client);
  return [
    ['role', 'master'],
    ['connected_slaves', followers.filter(({ connected }) => connected).length],
    ...followers.map((follower, at) => [`slave${at}`, followerLine(follower)] as const),
    ['master_repl_offset', offset],
  ];
}

/** The section Replication, for the selected keyspace. */
function replication(client: Client): Fields {
  const keyspace = keyspaceOf(client);
  const { engine } = statusOf(keyspace);
  const [applied, committed] =
    'appliedIndex' in engine ? [engine.appliedIndex, engine.commitIndex] : [engine.counter, engine.counter];
  if (roleOf(client) === 'master') return master(client, committed);
  const leader = masterFollowed(client);
  const address = redisAddress(client.server.router, leader);
  return [
    ['role', 'slave'],
    ...(address === null
      ? []
      : ([
          ['master_host', address.host],
          ['master_port', address.port],
        ] as const)),
    ['master_link_status', leader === null ? 'down' : 'up'],
    ['slave_read_only', 1],
    ['slave_repl_offset', applied],
    ['connected_slaves', 0],
    ['master_repl_offset', committed],
  ];
}

/**
 * The other holders of a leaderless keyspace's local partitions. `behind` counts the batches that a peer lacks, and `lag`
 * the seconds since its last message.
 */
function peers(client: Client): Fields {
  const selected = keyspaceOf(client);
  if (selected.can.order) return [];
  const { replicas, self } = client.server.router;
  const views = heldGroups(selected).flatMap((group): readonly MemberView[] => {
    const { engine } = statusOf(group);
    return 'appliedIndex' in engine ? [] : engine.members;
  });
  const ids = [...new Set(views.map(({ id }) => id))].filter((id) => id !== self).sort();
  const isOnline = (peer: string): boolean => views.every(({ alive, id }) => id !== peer || alive);
  const lines = ids.map((peer, at) => {
    const own = views.filter(({ id }) => id === peer);
    const heardMs = Math.min(...own.map(({ lastHeardMs }) => lastHeardMs ?? Infinity));
    const fields = [
      `id=${peer}`,
      `region=${replicas.find(({ id }) => id === peer)?.region ?? ''}`,
      `state=${isOnline(peer) ? 'online' : 'down'}`,
      `behind=${own.reduce((sum, { lag }) => sum + lag, 0)}`,
      `lag=${heardMs === Infinity ? -1 : Math.floor(heardMs / 1000)}`,
    ];
    return [`peer${at}`, fields.join(',')] as const;
  });
  return [['connected_peers', ids.filter(isOnline).length], ...lines];
}

function server(client: Client): Fields {
  const { router, port } = client.server;
  const seconds = Math.floor(router.uptimeMs() / 1000);
  return [
    ['redis_version', redisVersionOf(client)],
    ['kvorum_version', VERSION],
    ['redis_mode', modeOf(client)],
    ['os', `${type()} ${release()} ${machine()}`],
    ['arch_bits', 64],
    ['node_version', process.versions.node],
    ['process_id', process.pid],
    ['run_id', `${router.cluster}/${router.self}`],
    ['tcp_port', port],
    ['server_time_usec', Math.round(systemClock.wallMs() * 1000)],
    ['uptime_in_seconds', seconds],
    ['uptime_in_days', Math.floor(seconds / 86_400)],
  ];
}

function clients(client: Client): Fields {
  const all = [...client.server.clients()];
  return [
    ['connected_clients', client.server.clientCount],
    ['maxclients', client.server.limits.connections],
    ['blocked_clients', client.server.stats.blockedClients + client.server.pause.postponed],
    ['tracking_clients', all.filter((each) => client.server.tracking?.trackerOf(each)?.options).length],
    ['pubsub_clients', all.filter(({ subscriber }) => subscriber.active).length],
    ['watching_clients', all.filter(({ watches }) => watches.size > 0).length],
    ['total_watched_keys', all.reduce((sum, { watches }) => sum + watches.size, 0)],
  ];
}

/** A field for each database with a bound. */
function bounds({ server }: Client): Fields {
  return server.databases.flatMap((keyspace, database): Fields => {
    const bound = keyspace === undefined ? null : server.router.accounts.of(keyspace.name).status;
    if (bound === null) return [];
    const { isCounted, maxBytes, policy, storedBytes } = bound;
    const text = `stored_bytes=${storedBytes},max_bytes=${maxBytes},policy=${policy},counting=${Number(!isCounted)}`;
    return [[`cache_db${database}`, text]];
  });
}

/**
 * The section Memory. Monitors divide `used_memory` by `maxmemory`, so both describe the selected database if it has a
 * bound, and otherwise the replica's thread. Only `used_memory_rss` covers the whole process.
 */
function memory(client: Client): Fields {
  const { rss, heapUsed, heapTotal, external, arrayBuffers } = process.memoryUsage();
  const used = client.server.router.accounts.of(keyspaceOf(client).name).status?.storedBytes ?? heapUsed + external;
  const { maxBytes: limit, policy } = maxMemoryOf(client);
  const libraries = client.server.router.system?.functions.known;
  return [
    ['used_memory', used],
    ['used_memory_human', humanBytes(used)],
    ['used_memory_rss', rss],
    ['used_memory_rss_human', humanBytes(rss)],
    ['used_memory_heap', heapUsed],
    ['total_memory_heap', heapTotal],
    ['used_memory_buffers', arrayBuffers],
    ['total_system_memory', TOTAL_SYSTEM_MEMORY_BYTES],
    ['total_system_memory_human', humanBytes(TOTAL_SYSTEM_MEMORY_BYTES)],
    ['maxmemory', limit],
    ['maxmemory_human', humanBytes(limit)],
    ['maxmemory_policy', policy],
    ...bounds(client),
    ['number_of_cached_scripts', scriptCache.size],
    ['number_of_functions', libraries?.functionCount ?? 0],
    ['number_of_libraries', libraries?.all.length ?? 0],
  ];
}

/** The applied log index, or null for a leaderless engine, which has no single log. */
function appliedIndex(engine: EngineStatus): number | null {
  return 'appliedIndex' in engine ? engine.appliedIndex : null;
}

function persistence(client: Client): Fields {
  const { keyspaces } = client.server.router;
  const statuses = keyspaces.map((keyspace) => statusOf(keyspace));
  return [
    ['loading', 0],
    ['aof_enabled', 1],
    ['aof_last_write_status', 'ok'],
    ['rdb_bgsave_in_progress', 0],
    ['aof_rewrite_in_progress', 0],
    [
      'entries_since_checkpoint',
      statuses.reduce(
        (sum, { engine, checkpointIndex }) => sum + (appliedIndex(engine) ?? checkpointIndex) - checkpointIndex,
        0,
      ),
    ],
  ];
}

/** The counts of expired keys and hash fields. Valkey and Redis have different names for the second. */
function expirations({ server }: Client): Fields {
  const expired = countExpired(server);
  if (expired === null) return [];
  const before = server.stats.expiredBefore;
  return [
    ['expired_keys', expired.keys - before.keys],
    ['expired_fields', expired.fields - before.fields],
    ['expired_subkeys', expired.fields - before.fields],
  ];
}

function stats(client: Client): Fields {
  const { denials, pubsub, stats: counted } = client.server;
  const { subscriptions } = pubsub;
  const { receivedBytes, sentBytes } = client.server.traffic();
  return [
    ['total_connections_received', counted.connectionsAccepted],
    ['total_commands_processed', counted.commandsProcessed],
    ['instantaneous_ops_per_sec', counted.commandRate.perSecond(performance.now())],
    ['total_net_input_bytes', receivedBytes],
    ['total_net_output_bytes', sentBytes],
    ['rejected_connections', counted.connectionsRejected],
    ...expirations(client),
    ['evicted_keys', Math.max(0, countEvicted(client.server.router.keyspaces) - counted.evictedBefore)],
    ['evicted_scripts', scriptCache.evictions],
    ['keyspace_hits', counted.keyspaceHits],
    ['keyspace_misses', counted.keyspaceMisses],
    ['pubsub_channels', subscriptions.size('channel')],
    ['pubsub_patterns', subscriptions.size('pattern')],
    ['pubsubshard_channels', subscriptions.size('shard')],
    ['migrate_cached_sockets', 0],
    ...trackingTotals(client),
    ['total_error_replies', counted.errorReplies],
    ['client_query_buffer_limit_disconnections', counted.queryBufferDisconnections],
    ['client_output_buffer_limit_disconnections', counted.outputBufferDisconnections],
    ['acl_access_denied_auth', denials.counts.auth],
    ['acl_access_denied_cmd', denials.counts.command],
    ['acl_access_denied_key', denials.counts.key],
    ['acl_access_denied_channel', denials.counts.channel],
  ];
}

/** The section CPU, for the whole process. */
function cpu(): Fields {
  const { system, user } = process.cpuUsage();
  return [
    ['used_cpu_sys', (system / 1_000_000).toFixed(6)],
    ['used_cpu_user', (user / 1_000_000).toFixed(6)],
  ];
}

function consensus(client: Client): Fields {
  const { router } = client.server;
  const fields: (readonly [string, string | number])[] = [
    ['cluster', router.cluster],
    ['replica', router.self],
    ['region', router.region ?? ''],
  ];
  for (const keyspace of router.keyspaces) {
    const { readPrefixes, reads } = client.principal.rightsIn(keyspace.name);
    if (!reads && readPrefixes.length === 0) continue;
    const { engine, revision } = statusOf(keyspace);
    const state =
      'appliedIndex' in engine
        ? `role=${engine.role},term=${engine.term},leader=${engine.leader ?? ''},` +
          `commit=${engine.commitIndex},applied=${engine.appliedIndex},revision=${revision}`
        : `role=member,state=${engine.state},clock=${engine.counter},stable=${engine.stable},` +
          `behind=${engine.behind.reduce((sum, { seq }) => sum + seq, 0)}`;
    fields.push([`keyspace_${keyspace.name}`, `engine=${engine.engine},${state}`]);
  }
  return fields;
}

/** The section Commandstats. Its times run from request to reply, including waits for disks and other replicas. */
function commandStats({ server }: Client): Fields {
  return Array.from(server.times.usage.commands, ([name, { calls, failed, micros, refused }]) => {
    const mean = calls === 0 ? 0 : micros / calls;
    const counts = `rejected_calls=${refused},failed_calls=${failed}`;
    return [`cmdstat_${name}`, `calls=${calls},usec=${micros},usec_per_call=${mean.toFixed(2)},${counts}`] as const;
  });
}

function latencyStats({ server }: Client): Fields {
  return Array.from(server.times.usage.commands).flatMap(([name, usage]) => {
    if (usage.calls === 0) return [];
    const percentiles = PERCENTILES.map((percent) => `p${percent}=${usage.percentile(percent).toFixed(3)}`);
    return [[`latency_percentiles_usec_${name}`, percentiles.join(',')] as const];
  });
}

function errorStats({ server }: Client): Fields {
  const codes = Array.from(server.times.usage.errors).sort(([a], [b]) => (a < b ? -1 : 1));
  return codes.map(([code, count]) => [`errorstat_${code.replace(/[:#\n\r]/g, '_')}`, `count=${count}`] as const);
}

/** The end of a database's line. redis_exporter skips a line of five fields, so Redis' `subexpiry` is left out. */
function shownCounts(counts: readonly Readonly<Count>[]): string {
  const total = (field: keyof Count): number => counts.reduce((sum, count) => sum + count[field], 0);
  const keys = `,expires=${total('keys')},avg_ttl=${Math.round(total('leftMs') / Math.max(1, total('keys')))}`;
  return total('hashes') === 0 ? keys : `${keys},keys_with_volatile_items=${total('hashes')}`;
}

/**
 * The section Keyspace omits empty databases, as Redis does, and those that the user may not read in full. The expiring
 * keys of a large database are omitted until they have been counted.
 */
function keyspace(client: Client): Fields {
  const { databases, expiring } = client.server;
  return databases.flatMap((database, at) => {
    if (database === undefined || !client.principal.mayUseAll('read', database.name)) return [];
    const partitions = ownPartitions(client.server, database)?.partitions;
    const groups =
      partitions === undefined ? [database] : slotGroups(database).filter((_, each) => partitions.includes(each));
    const keys = groups.reduce((sum, group) => sum + statusOf(group).keys, 0);
    if (keys === 0) return [];
    const counts = groups.flatMap((group) => expiring.of(group) ?? []);
    return [[`db${at}`, `keys=${keys}${counts.length < groups.length ? '' : shownCounts(counts)}`] as const];
  });
}

const SECTIONS: readonly Section[] = [
  { title: 'Server', fields: server },
  { title: 'Clients', fields: clients },
  { title: 'Memory', fields: memory },
  { title: 'Persistence', fields: persistence },
  { title: 'Stats', fields: stats },
  { title: 'Replication', fields: (client) => [...replication(client), ...peers(client)] },
  { title: 'CPU', fields: cpu },
  { title: 'Consensus', fields: consensus },
  { title: 'Commandstats', fields: commandStats, isExtra: true },
  { title: 'Errorstats', fields: errorStats },
  { title: 'Latencystats', fields: latencyStats, isExtra: true },
  { title: 'Cluster', fields: (client) => [['cluster_enabled', Number(client.server.redirects)]] },
  { title: 'Keyspace', fields: keyspace },
];

function wantedSections(request: Request): readonly Section[] {
  const isNamed = (...words: readonly string[]): boolean => {
    for (let at = 1; at < request.count; at++) if (words.some((word) => request.is(at, word))) return true;
    return false;
  };
  const hasUsual = request.count === 1 || isNamed('default');
  const hasAll = isNamed('all', 'everything');
  return SECTIONS.filter(
    ({ isExtra, title }) => hasAll || (hasUsual && isExtra !== true) || isNamed(title.toLowerCase()),
  );
}

function info(client: Client, request: Request, out: ReplyWriter): void {
  const sections = wantedSections(request).map((section) => {
    const lines = section.fields(client).map(([name, value]) => `${name}:${value}\r\n`);
    return `# ${section.title}\r\n${lines.join('')}`;
  });
  out.verbatim(sections.join('\r\n'));
}

export const INFO: RespCommand = {
  name: 'info',
  // INFO must reflect the connection's earlier writes.
  kind: 'barrier',
  arity: -1,
  flags: ['loading', 'stale'],
  keys: [0, 0, 0],
  group: 'server',
  arguments: [anyNumber(string('section'))],
  categories: { add: ['dangerous'] },
  since: '1.0.0',
  summary: 'Get information and statistics about the server',
  run: info,
};

/** A count of distinct names tells whether another client tracks a guessed name, so it needs the right to read all keys. */
function trackingTotals({ principal, server: { databases, tracking } }: Client): Fields {
  if (databases.some((each) => each !== undefined && !principal.mayUseAll('read', each.name))) return [];
  return [
    ['tracking_total_keys', tracking?.table.keys ?? 0],
    ['tracking_total_items', tracking?.table.items ?? 0],
    ['tracking_total_prefixes', tracking?.broadcasts.size ?? 0],
  ];
}
