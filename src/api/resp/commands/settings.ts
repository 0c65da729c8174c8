import { DATABASES } from '../../../base/databases.js';
import { ENCODING_LIMITS } from '../../../commands/encodings.js';
import { keyspaceOf, type Client } from '../client.js';
import { BACKLOG, KEEP_ALIVE_SECONDS } from '../limits.js';
import { memoryLimitBytes } from '../memory.js';
import { redisAddress } from '../redis-address.js';
import { eventFlags, shownFlags, type Settings } from '../settings.js';
import { masterFollowed, roleOf } from './handshake.js';
import { EVICTION_POLICIES, policyNamed } from '../../../base/eviction.js';
import { LUA_NUMBER_FORMATS, memoryOf } from '../../../config/redis-options.js';
import { maxMemoryOf } from '../max-memory.js';

/** A parameter of CONFIG GET and CONFIG SET. */
export interface Setting {
  readonly name: string;
  value(client: Client): string;
  /** Applies a new value, or returns the reason why it is invalid. Immutable settings have no such function. */
  readonly change?: (settings: Settings, text: string) => string | null;
  /** Returns the reason why a valid value cannot take effect for this client, or null. */
  readonly refusal?: (client: Client, text: string) => string | null;
  /** Normalizes a valid value for the system group: the setting's canonical name, and its text or null for the default. */
  readonly stored?: (text: string) => readonly [name: string, text: string | null];
}

/** Immutable settings, with the values that describe this server. */
const FIXED: Readonly<Record<string, string | ((client: Client) => string)>> = {
  aclfile: '',
  activedefrag: 'no',
  appendfsync: 'always', // The write-ahead log syncs every write.
  appendonly: 'yes',
  'aof-use-rdb-preamble': 'yes',
  bind: ({ server }) => server.host,
  'client-output-buffer-limit': ({ server: { limits } }) =>
    `normal ${limits.outputBytes} 0 0 slave 0 0 0 pubsub ${limits.pushBytes} ${limits.pushSoftBytes} ${limits.pushSoftMs / 1000}`,
  'client-query-buffer-limit': ({ server }) => String(server.limits.queryBytes),
  'cluster-announce-human-nodename': '',
  'cluster-enabled': ({ server }) => (server.redirects ? 'yes' : 'no'),
  daemonize: 'no',
  databases: ({ server: { databases, isCluster, router } }) =>
    String(Math.max(databases.length, isCluster || router.system === undefined ? 0 : DATABASES)),
  'enable-debug-command': 'yes', // Only the harmless subcommands of DEBUG exist.
  'enable-module-command': 'no',
  'io-threads': '1',
  'latency-tracking': 'yes',
  'latency-tracking-info-percentiles': '50 99 99.9',
  'locale-collate': 'C', // SORT and Lua compare bytes.
  masterauth: '',
  masteruser: '',
  maxclients: ({ server }) => String(server.limits.connections),
  'maxmemory-clients': '0',
  'min-replicas-to-write': '0',
  'min-slaves-to-write': '0',
  port: ({ server }) => String(server.port),
  'protected-mode': 'no',
  'proto-max-bulk-len': ({ server }) => String(server.limits.bulkBytes),
  replicaof: leaderOf,
  requirepass: '',
  save: '',
  slaveof: leaderOf,
  supervised: 'no',
  'tcp-backlog': String(BACKLOG),
  'tcp-keepalive': String(KEEP_ALIVE_SECONDS),
  timeout: '0',
  'tls-port': '0',
  unixsocket: '',
};

/** The leader's address if this replica accepts no writes for the selected keyspace, otherwise empty. */
function leaderOf(client: Client): string {
  if (roleOf(client) === 'master') return '';
  const address = redisAddress(client.server.router, masterFollowed(client));
  return address === null ? '' : `${address.host} ${address.port}`;
}

/** Tuning parameters of Redis with their defaults. Applications and tests set them, so they are stored. */
const TUNING: Readonly<Record<string, string>> = {
  ...Object.fromEntries(Object.entries(ENCODING_LIMITS).map(([name, limit]) => [name, String(limit)])),
  'active-expire-effort': '1',
  activerehashing: 'yes',
  'busy-reply-threshold': '5000',
  'dynamic-hz': 'yes',
  'hide-user-data-from-log': 'no',
  'hll-sparse-max-bytes': '3000',
  hz: '10',
  'jemalloc-bg-thread': 'yes',
  'lazyfree-lazy-eviction': 'no',
  'lazyfree-lazy-expire': 'no',
  'lazyfree-lazy-server-del': 'no',
  'lazyfree-lazy-user-del': 'no',
  'lazyfree-lazy-user-flush': 'no',
  'lfu-decay-time': '1',
  'lfu-log-factor': '10',
  'list-compress-depth': '0',
  'lua-time-limit': '5000',
  'max-new-connections-per-cycle': '10',
  'max-new-tls-connections-per-cycle': '1',
  'maxmemory-eviction-tenacity': '10',
  'maxmemory-samples': '5',
  'sanitize-dump-payload': 'no', // RESTORE validates every payload.
  'stream-node-max-bytes': '4096',
  'stream-node-max-entries': '100',
};

const LLONG_MAX = 9_223_372_036_854_775_807n;

/** Validates an integer setting, and returns the error text of Redis or null. */
function checkInteger(text: string, min: bigint): string | null {
  if (!/^-?\d{1,19}$/.test(text)) return "argument couldn't be parsed into an integer";
  const value = BigInt(text);
  return value >= min && value <= LLONG_MAX ? null : `argument must be between ${min} and ${LLONG_MAX} inclusive`;
}

/** The tuning parameters that are sizes, and so accept units such as `kb`. */
const SIZE = /-(?:value|bytes)$/;

/** A tuning parameter, and its former name with `ziplist` if it has one. */
function tune(name: string, before: string): readonly Setting[] {
  const isSwitch = before === 'yes' || before === 'no';
  const setting: Setting = {
    name,
    value: ({ server }) => server.settings.tuning.get(name) ?? before,
    stored: (text) => [name, text],
    change: ({ tuning }, text) => {
      const bytes = SIZE.test(name) && /^\d+[a-z]+$/i.test(text) ? memoryOf(text) : null;
      const given = isSwitch ? text.toLowerCase() : String(bytes ?? text);
      const wrong = isSwitch
        ? given !== 'yes' && given !== 'no'
          ? "argument must be 'yes' or 'no'"
          : null
        : checkInteger(given, -LLONG_MAX);
      if (wrong === null) tuning.set(name, given);
      return wrong;
    },
  };
  const hadZiplist = name.includes('listpack') && !name.startsWith('set-');
  return hadZiplist ? [setting, { ...setting, name: name.replace('listpack', 'ziplist') }] : [setting];
}

function integer(
  name: string,
  field: 'slowerThanMicros' | 'slowLogMax' | 'latencyThresholdMs' | 'trackedKeysMax',
  min: bigint,
): Setting {
  return {
    name,
    value: ({ server }) => String(server.settings[field]),
    change: (settings, text) => {
      const wrong = checkInteger(text, min);
      if (wrong === null) settings[field] = Number(text);
      return wrong;
    },
  };
}

/** `maxmemory` reports the heap limit by default. Setting that same value disables the cap, also where the heap has another size. */
const MAX_MEMORY: Setting = {
  name: 'maxmemory',
  value: (client) => String(maxMemoryOf(client).maxBytes),
  stored: (text) => ['maxmemory', memoryOf(text) === memoryLimitBytes() ? null : text],
  change: (settings, text) => {
    const bytes = memoryOf(text);
    if (bytes === null) return 'argument must be a memory value';
    settings.maxMemoryBytes = bytes === memoryLimitBytes() ? null : bytes;
    return null;
  },
};

const MAX_MEMORY_POLICY: Setting = {
  name: 'maxmemory-policy',
  value: (client) => maxMemoryOf(client).policy,
  change: (settings, text) => {
    const policy = policyNamed(text);
    if (policy === undefined) return `argument(s) must be one of the following: ${EVICTION_POLICIES.join(', ')}`;
    settings.maxMemoryPolicy = policy;
    return null;
  },
  refusal: (client, text) => {
    if (policyNamed(text) === 'noeviction') return null;
    const { can, engine } = keyspaceOf(client);
    return can.order ? null : `the engine ${engine} cannot evict keys: use a raft or semisync keyspace`;
  },
};

const LUA_NUMBER_FORMAT: Setting = {
  name: 'lua-number-format',
  value: ({ server }) => server.settings.luaNumberFormat,
  change: (settings, text) => {
    const format = LUA_NUMBER_FORMATS.find((name) => name === text.toLowerCase());
    if (format === undefined) return `argument(s) must be one of the following: ${LUA_NUMBER_FORMATS.join(', ')}`;
    settings.luaNumberFormat = format;
    return null;
  },
};

const BAD_EVENTS = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";

export const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  [
    ...Object.entries(FIXED).map(([name, value]): Setting => ({
      name,
      value: typeof value === 'string' ? () => value : value,
    })),
    ...Object.entries(TUNING).flatMap(([name, before]) => tune(name, before)),
    integer('slowlog-log-slower-than', 'slowerThanMicros', -1n),
    integer('slowlog-max-len', 'slowLogMax', 0n),
    integer('latency-monitor-threshold', 'latencyThresholdMs', 0n),
    integer('tracking-table-max-keys', 'trackedKeysMax', 0n),
    MAX_MEMORY,
    MAX_MEMORY_POLICY,
    LUA_NUMBER_FORMAT,
    {
      name: 'notify-keyspace-events',
      value: ({ server }: Client) => shownFlags(server.settings.notifyKeyspaceEvents),
      stored: (text: string) => ['notify-keyspace-events', eventFlags(text) ?? ''] as const,
      change: (settings: Settings, text: string) => {
        const flags = eventFlags(text);
        if (flags === null) return BAD_EVENTS;
        settings.notifyKeyspaceEvents = flags;
        return null;
      },
    },
  ].map((setting) => [setting.name, setting]),
);
