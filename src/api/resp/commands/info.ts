import { createHash } from 'node:crypto';
import { machine, release, type } from 'node:os';
import { systemClock } from '../../../base/clock.js';
import { performance } from '../../../base/timers.js';
import { anyNumber, string } from '../../../commands/syntax.js';
import type { EngineStatus } from '../../../engines/engine.js';
import type { MemberView } from '../../../engines/leaderless/events.js';
import { luaMemory, scriptCache } from '../../../lua/index.js';
import type { Keyspace } from '../../../replica/router.js';
import { groupsOf, heldGroups, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { VERSION } from '../../../version.js';
import { keyspaceOf, type Client } from '../client.js';
import { humanBytes, TOTAL_SYSTEM_MEMORY_BYTES } from '../memory.js';
import { redisAddress } from '../redis-address.js';
import { countEvicted, countExpired, localStatuses } from '../removed-keys.js';
import type { Request } from '../request.js';
import { ownPartitions, slotGroups } from '../shards.js';
import type { Answer, RespCommand } from './command.js';
import { REDIS_VERSION } from '../../../base/redis-version.js';
import { masterFollowed, modeOf, roleOf } from './handshake.js';
import { CONSTANT_FIELDS } from './info-constants.js';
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
  const { behind, connected, host, lagSeconds, offset, peer, port, state } = follower;
  const fields = [`ip=${host}`, `port=${port}`, `state=${state}`, `offset=${offset}`];
  if (lagSeconds !== null || connected) fields.push(`lag=${lagSeconds ?? 0}`);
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
  const { infoSamples, router } = client.server;
  const [isMaster, leader] = [roleOf(client) === 'master', masterFollowed(client)];
  const downSeconds = infoSamples.downSeconds(keyspace, !isMaster && leader === null, router.uptimeMs());
  if (isMaster) return master(client, committed);
  const address = redisAddress(router, leader);
  return [
    ['role', 'slave'],
    ...(address === null
      ? []
      : ([
          ['master_host', address.host],
          ['master_port', address.port],
        ] as const)),
    ['master_link_status', leader === null ? 'down' : 'up'],
    ['master_last_io_seconds_ago', leader === null ? -1 : 0],
    ['master_sync_in_progress', Number(keyspace.isUnderRepair === true)],
    ...(leader === null ? [['master_link_down_since_seconds', downSeconds] as const] : []),
    ['slave_priority', 100],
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

/** All replicas give the same id, because they share one history. */
function replicationId({ server: { router } }: Client): Fields {
  return [['master_replid', createHash('sha1').update(router.cluster).digest('hex')]];
}

function server(client: Client): Fields {
  const { router, port } = client.server;
  const seconds = Math.floor(router.uptimeMs() / 1000);
  return [
    ['redis_version', REDIS_VERSION],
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
    ['lru_clock', Math.floor(systemClock.wallMs() / 1000) % 2 ** 24],
  ];
}

function clients(client: Client): Fields {
  const all = [...client.server.clients()];
  const buffers = all.map((each) => each.buffers());
  return [
    ['connected_clients', client.server.clientCount],
    ['cluster_connections', client.server.router.links().filter(({ connected }) => connected).length],
    ['maxclients', client.server.limits.connections],
    ['blocked_clients', client.server.stats.blockedClients + client.server.pause.postponed],
    ['tracking_clients', all.filter((each) => client.server.tracking?.trackerOf(each)?.options).length],
    ['pubsub_clients', all.filter(({ subscriber }) => subscriber.active).length],
    ['watching_clients', all.filter(({ watches }) => watches.size > 0).length],
    ['total_watched_keys', all.reduce((sum, { watches }) => sum + watches.size, 0)],
    ['client_recent_max_input_buffer', buffers.reduce((most, { query }) => Math.max(most, query), 0)],
    ['client_recent_max_output_buffer', buffers.reduce((most, { reply, socket }) => Math.max(most, reply + socket), 0)],
    ['clients_in_timeout_table', client.server.stats.blockedClients],
    ['total_blocking_keys', client.server.blockedCalls.size],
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
  const usage = process.memoryUsage();
  const { rss, heapUsed, heapTotal, external, arrayBuffers } = usage;
  const { infoSamples, router } = client.server;
  const account = router.accounts.of(keyspaceOf(client).name);
  const storedBytes = account.status?.storedBytes;
  const used = storedBytes ?? heapUsed + external;
  const peak = infoSamples.peak(storedBytes === undefined ? router : account, used);
  const overhead = storedBytes === undefined ? Math.min(used, infoSamples.startupBytes) : 0;
  const { maxBytes: limit, policy } = maxMemoryOf(client);
  const libraries = client.server.router.system?.functions.known;
  return [
    ['used_memory', used],
    ['used_memory_human', humanBytes(used)],
    ['used_memory_rss', rss],
    ['used_memory_rss_human', humanBytes(rss)],
    ['used_memory_peak', peak],
    ['used_memory_peak_human', humanBytes(peak)],
    ['used_memory_peak_perc', `${ratio(100 * used, peak)}%`],
    ['used_memory_startup', infoSamples.startupBytes],
    ['used_memory_overhead', overhead],
    ['used_memory_dataset', used - overhead],
    ['used_memory_dataset_perc', `${ratio(100 * (used - overhead), used)}%`],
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
    ...scriptMemory(client),
    ...bufferMemory(client),
    ...allocator(usage),
  ];
}

function ratio(part: number, whole: number): string {
  return (part / Math.max(1, whole)).toFixed(2);
}

function scriptMemory({ server: { router } }: Client): Fields {
  const { functionBytes, scriptBytes } = luaMemory();
  const libraryBytes = router.system?.functions.known.all.reduce((sum, { source }) => sum + source.length, 0) ?? 0;
  return [
    ['used_memory_lua', scriptBytes],
    ['used_memory_vm_eval', scriptBytes],
    ['used_memory_vm_functions', functionBytes],
    ['used_memory_vm_total', scriptBytes + functionBytes],
    ['used_memory_scripts_eval', scriptCache.bytes],
    ['used_memory_functions', libraryBytes],
    ['used_memory_scripts', scriptCache.bytes + libraryBytes],
  ];
}

function bufferMemory({ server }: Client): Fields {
  let bytes = 0;
  for (const each of server.clients()) {
    const { query, queryFree, replyBuffer, socket } = each.buffers();
    bytes += query + queryFree + replyBuffer + socket;
  }
  return [
    ['mem_clients_normal', bytes],
    ['mem_cluster_links', server.router.links().reduce((sum, { queuedBytes }) => sum + queuedBytes, 0)],
  ];
}

/** V8 stands for the allocator. Fragmentation leaves out the resident size, which includes the code and other replicas. */
function allocator({ external, heapTotal, heapUsed, rss }: NodeJS.MemoryUsage): Fields {
  const [allocated, active] = [heapUsed + external, heapTotal + external];
  const excess = (name: string, outer: number, inner: number): Fields => [
    [`${name}_ratio`, ratio(outer, inner)],
    [`${name}_bytes`, outer - inner],
  ];
  return [
    ['allocator_allocated', allocated],
    ['allocator_active', active],
    ['allocator_resident', active],
    ...excess('allocator_frag', active, allocated),
    ...excess('allocator_rss', active, active),
    ...excess('rss_overhead', rss, active),
    ...excess('mem_fragmentation', active, allocated),
  ];
}

/** The applied log index, or null for a leaderless engine, which has no single log. */
function appliedIndex(engine: EngineStatus): number | null {
  return 'appliedIndex' in engine ? engine.appliedIndex : null;
}

/** The section Persistence. With fsync, every acknowledged write counts as saved. */
function persistence({ server: { router } }: Client): Fields {
  const statuses = router.keyspaces.map((keyspace) => statusOf(keyspace));
  const entries = statuses.reduce(
    (sum, { engine, checkpointIndex }) => sum + (appliedIndex(engine) ?? checkpointIndex) - checkpointIndex,
    0,
  );
  const bytes = Math.round(localStatuses(router.keyspaces).reduce((sum, { dataBytes = 0 }) => sum + dataBytes, 0));
  const saves = !router.skipsFsync;
  return [
    ['loading', 0],
    ['aof_enabled', 1],
    ['aof_last_write_status', 'ok'],
    ['aof_current_size', bytes],
    ['aof_base_size', bytes],
    ['rdb_changes_since_last_save', saves ? 0 : entries],
    ['rdb_last_save_time', Math.floor((systemClock.wallMs() - (saves ? 0 : router.uptimeMs())) / 1000)],
    ['entries_since_checkpoint', entries],
  ];
}

/** The counts of expired keys and hash fields. Valkey and Redis have different names for the second. */
function expirations({ server }: Client): Fields {
  const [expired, before] = [countExpired(server.router.keyspaces), server.stats.expiredBefore];
  // A partition that moves away takes its counts along.
  const fields = Math.max(0, expired.fields - before.fields);
  return [
    ['expired_keys', Math.max(0, expired.keys - before.keys)],
    ['expired_fields', fields],
    ['expired_subkeys', fields],
  ];
}

function network({ server }: Client): Fields {
  const [traffic, links] = [server.traffic(), server.router.links()];
  const rates = server.infoSamples.rates(traffic, server.router.uptimeMs());
  return [
    ['total_net_input_bytes', traffic.receivedBytes],
    ['total_net_output_bytes', traffic.sentBytes],
    ['total_net_repl_input_bytes', links.reduce((sum, { receivedBytes }) => sum + receivedBytes, 0)],
    ['total_net_repl_output_bytes', links.reduce((sum, { sentBytes }) => sum + sentBytes, 0)],
    ['instantaneous_input_kbps', ratio(rates.receivedBytes, 1024)],
    ['instantaneous_output_kbps', ratio(rates.sentBytes, 1024)],
    // Socket calls are not counted. Without pipelines, each command takes one of each.
    ['total_reads_processed', server.stats.commandsProcessed],
    ['total_writes_processed', server.stats.commandsProcessed],
  ];
}

function stats(client: Client): Fields {
  const { denials, pubsub, stats: counted } = client.server;
  const { subscriptions } = pubsub;
  return [
    ['total_connections_received', counted.connectionsAccepted],
    ['total_commands_processed', counted.commandsProcessed],
    ['instantaneous_ops_per_sec', counted.commandRate.perSecond(performance.now())],
    ...network(client),
    ['rejected_connections', counted.connectionsRejected],
    ...expirations(client),
    ['evicted_keys', Math.max(0, countEvicted(client.server.router.keyspaces) - counted.evictedBefore)],
    ['evicted_clients', counted.evictedClients],
    ['evicted_scripts', scriptCache.evictions],
    ['keyspace_hits', counted.keyspaceHits],
    ['keyspace_misses', counted.keyspaceMisses],
    ['pubsub_channels', subscriptions.size('channel')],
    ['pubsub_patterns', subscriptions.size('pattern')],
    ['pubsubshard_channels', subscriptions.size('shard')],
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

/** The section CPU. Node.js 20 measures only the whole process, which also stands for the main thread. */
function cpu(): Fields {
  const { system, user } = process.cpuUsage();
  return ['', '_main_thread'].flatMap((suffix): Fields => [
    [`used_cpu_sys${suffix}`, (system / 1_000_000).toFixed(6)],
    [`used_cpu_user${suffix}`, (user / 1_000_000).toFixed(6)],
  ]);
}

function consensus(client: Client): Fields {
  const { router } = client.server;
  const fields: (readonly [string, string | number])[] = [
    ['cluster', router.cluster],
    ['replica', router.self],
    ['region', router.region ?? ''],
  ];
  for (const keyspace of router.keyspaces) {
    const { rights } = client.principal;
    if (!rights.hasKeysIn(keyspace.name) && !rights.hasRulesIn(keyspace.name)) continue;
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

/** The partitions that INFO counts, by database number. A database whose keys the user may not count has none. */
function countedGroups({ principal, server }: Client): (readonly Keyspace[])[] {
  return Array.from(server.databases, (database) => {
    if (database === undefined || !principal.rights.countsKeys(database.name)) return [];
    const own = ownPartitions(server, database)?.partitions;
    return slotGroups(database).flatMap((group, at) => (own?.includes(at) === false ? [] : groupsOf(group)));
  });
}

/** The section Keyspace omits empty databases, as Redis does. redis_exporter skips a line of five fields, so `subexpiry` is left out. */
function keyspace(client: Client): Fields {
  return countedGroups(client).flatMap((groups, at) => {
    const { expiring, hashes, keys, leftMs } = client.server.keyCounts.of(groups);
    const line = `keys=${keys},expires=${expiring},avg_ttl=${expiring === 0 ? 0 : Math.round(leftMs / expiring)}`;
    return keys === 0 ? [] : [[`db${at}`, hashes === 0 ? line : `${line},keys_with_volatile_items=${hashes}`] as const];
  });
}

const SECTIONS: readonly Section[] = [
  { title: 'Server', fields: server },
  { title: 'Clients', fields: clients },
  { title: 'Memory', fields: memory },
  { title: 'Persistence', fields: persistence },
  { title: 'Stats', fields: stats },
  { title: 'Replication', fields: (client) => [...replication(client), ...peers(client), ...replicationId(client)] },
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

/** Starts the counts that the request needs. `text` gives what is known when it is called. */
function prepare(client: Client, request: Request): { readonly text: () => string; readonly waits: Promise<void>[] } {
  const sections = wantedSections(request);
  const counted = sections.some(({ title }) => title === 'Keyspace') ? countedGroups(client) : [];
  const textOf = (section: Section): string => {
    const fields = [...section.fields(client), ...(CONSTANT_FIELDS[section.title] ?? [])];
    return `# ${section.title}\r\n${fields.map(([name, value]) => `${name}:${value}\r\n`).join('')}`;
  };
  return {
    text: () => sections.map(textOf).join('\r\n'),
    waits: counted.flatMap((groups) => client.server.keyCounts.refresh(groups)),
  };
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
  run: (client, request, out) => out.verbatim(prepare(client, request).text()),
  runLater(client, request) {
    const { text, waits } = prepare(client, request);
    if (waits.length === 0) return (out) => out.verbatim(text());
    return Promise.all(waits)
      .then(text)
      .then(
        (known): Answer =>
          (out) =>
            out.verbatim(known),
      );
  },
};

/** A count of distinct names tells whether another client tracks a guessed name, so it needs the right to read all keys. */
function trackingTotals({ principal, server: { databases, tracking } }: Client): Fields {
  if (databases.some((each) => each !== undefined && !principal.rights.readsAll(each.name))) return [];
  return [
    ['tracking_total_keys', tracking?.table.keys ?? 0],
    ['tracking_total_items', tracking?.table.items ?? 0],
    ['tracking_total_prefixes', tracking?.broadcasts.size ?? 0],
  ];
}
