/** The options that give Redis settings their initial values. */
import type { OptionSpec } from './option.js';
import type { RedisConfig } from './topology.js';

const COUNT = { scope: 'redis', type: 'integer', min: 0, max: 10 ** 15 - 1 } as const;

/** An option and the name of its setting in redis.conf. It has no default, so that an unset one yields to CONFIG SET. */
type RedisOption = readonly [setting: string, spec: OptionSpec & { readonly path: `redis.${keyof RedisConfig}` }];

function encodingBound(setting: string, name: keyof RedisConfig, before: number, what: string, min = 0): RedisOption {
  const doc = `\`${setting}\`: ${what} for which \`OBJECT ENCODING\` names the compact encoding. It does not affect storage.`;
  return [setting, { ...COUNT, min, path: `redis.${name}`, defaultDoc: `\`${before}\``, doc }];
}

const SETTINGS: readonly RedisOption[] = [
  [
    'notify-keyspace-events',
    {
      path: 'redis.notifyKeyspaceEvents',
      scope: 'redis',
      type: 'text',
      pattern: '^[Ag$lshzxeKEtmdn]{0,64}$',
      patternDoc: 'a text of the characters A g $ l s h z x e K E t m d n',
      defaultDoc: 'no events',
      doc: '`notify-keyspace-events`: the keyspace events that are published, for example `Ex` for expired keys.',
    },
  ],
  [
    'maxmemory',
    {
      ...COUNT,
      path: 'redis.maxmemoryBytes',
      unit: 'bytes',
      defaultDoc: 'no limit besides the heap',
      doc:
        '`maxmemory`: a replica that uses more memory answers Redis writes with `-OOM`; nothing is evicted. Keys are ' +
        'on disk, so this does not limit their number. 0 sets no limit.',
    },
  ],
  [
    'slowlog-log-slower-than',
    {
      ...COUNT,
      path: 'redis.slowlogLogSlowerThanMicros',
      min: -1,
      defaultDoc: '`10000`',
      doc: '`slowlog-log-slower-than`: the microseconds from which `SLOWLOG` records a command. -1 records none.',
    },
  ],
  [
    'slowlog-max-len',
    {
      ...COUNT,
      path: 'redis.slowlogMaxLen',
      defaultDoc: '`128`',
      doc: '`slowlog-max-len`: the number of commands that `SLOWLOG` keeps at each replica.',
    },
  ],
  [
    'latency-monitor-threshold',
    {
      ...COUNT,
      path: 'redis.latencyMonitorThresholdMs',
      unit: 'ms',
      defaultDoc: '`0`',
      doc: '`latency-monitor-threshold`: the time from which `LATENCY` records a command. 0 records none.',
    },
  ],
  encodingBound('hash-max-listpack-entries', 'hashMaxListpackEntries', 512, 'the most fields of a hash'),
  encodingBound(
    'hash-max-listpack-value',
    'hashMaxListpackValue',
    64,
    'the longest field or value of a hash, in bytes,',
  ),
  encodingBound('set-max-intset-entries', 'setMaxIntsetEntries', 512, 'the most members of a set of integers'),
  encodingBound('set-max-listpack-entries', 'setMaxListpackEntries', 128, 'the most members of any other set'),
  encodingBound('set-max-listpack-value', 'setMaxListpackValue', 64, 'the longest member of a set, in bytes,'),
  encodingBound(
    'list-max-listpack-size',
    'listMaxListpackSize',
    -2,
    'the most elements of a list (-1 to -5: 4 to 64 KiB)',
    -5,
  ),
  encodingBound('zset-max-listpack-entries', 'zsetMaxListpackEntries', 128, 'the most members of a sorted set'),
  encodingBound('zset-max-listpack-value', 'zsetMaxListpackValue', 64, 'the longest member of a sorted set, in bytes,'),
];

export const REDIS_OPTIONS: readonly OptionSpec[] = SETTINGS.map(([, spec]) => spec);

/** The options that the topology sets, as names and values of CONFIG SET. */
export function redisSettingsOf(config: RedisConfig): ReadonlyMap<string, string> {
  return new Map(
    SETTINGS.flatMap(([setting, { path }]) => {
      const value = config[path.slice('redis.'.length) as keyof RedisConfig];
      return value === null ? [] : [[setting, String(value)] as const];
    }),
  );
}
