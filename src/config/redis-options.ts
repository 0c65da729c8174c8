/** The options that give Redis settings their initial values. */
import type { OptionSpec } from './option.js';
import type { LuaNumberFormat, RedisConfig } from './topology.js';
import { EVICTION_POLICIES } from '../base/eviction.js';

export const LUA_NUMBER_FORMATS: readonly LuaNumberFormat[] = ['shortest', '17-digits'];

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
        '`maxmemory`: the bound on the stored bytes of each database without one of its own. Under `noeviction`, ' +
        "writes get `-OOM` only while the replica's memory exceeds it too. 0 sets no limit.",
    },
  ],
  [
    'maxmemory-policy',
    {
      path: 'redis.maxmemoryPolicy',
      scope: 'redis',
      type: 'choice',
      choices: EVICTION_POLICIES,
      defaultDoc: '`"noeviction"`',
      doc: '`maxmemory-policy`: the eviction policy of every raft and semisync keyspace without the option `eviction`.',
    },
  ],
  [
    'lua-number-format',
    {
      path: 'redis.luaNumberFormat',
      scope: 'redis',
      type: 'choice',
      choices: LUA_NUMBER_FORMATS,
      defaultDoc: '`"shortest"`',
      doc:
        '`lua-number-format`, which Redis lacks: the text of the numbers that a script passes to commands, and of the scores ' +
        'that it reads. `shortest` gives `0.1`, like Redis 7.4. `17-digits` gives `0.10000000000000001`, like Redis 7.0 (docs/redis-scripts.md#scripts).',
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

/** The options by the names of their settings. */
export const OPTION_OF_SETTING: ReadonlyMap<string, OptionSpec> = new Map(SETTINGS);

/** The options that the topology sets, as names and values of CONFIG SET. */
export function redisSettingsOf(config: RedisConfig): ReadonlyMap<string, string> {
  return new Map(
    SETTINGS.flatMap(([setting, { path }]) => {
      const value = config[path.slice('redis.'.length) as keyof RedisConfig];
      return value === null ? [] : [[setting, String(value)] as const];
    }),
  );
}

/** Overlays the topology's settings with those of CONFIG SET, which yield once the topology gives another value. */
export function settingsInForce(
  ofTopology: ReadonlyMap<string, string>,
  stored: Iterable<readonly [string, { readonly overrides: string | null; readonly value: string | null }]>,
): Map<string, string | null> {
  const values = new Map<string, string | null>(ofTopology);
  for (const [name, { overrides, value }] of stored) {
    if ((ofTopology.get(name) ?? overrides) === overrides) values.set(name, value);
  }
  return values;
}

const MEMORY_UNITS: ReadonlyMap<string, number> = new Map([
  ['', 1],
  ['b', 1],
  ['k', 1000],
  ['kb', 1024],
  ['m', 1000 ** 2],
  ['mb', 1024 ** 2],
  ['g', 1000 ** 3],
  ['gb', 1024 ** 3],
]);

/** Parses an amount of memory such as `100mb` into bytes. Returns null if it is invalid. */
export function memoryOf(text: string): number | null {
  const digits = /^\d{0,19}/.exec(text)?.[0] ?? '';
  const factor = MEMORY_UNITS.get(text.slice(digits.length).toLowerCase());
  return factor === undefined ? null : Number(digits) * factor;
}
