/** Reports what a Redis server relies on besides its keys: commands that Kvorum lacks, eviction, and settings. */
import { COMMANDS } from '../../api/resp/commands/registry.js';
import type { Findings } from './findings.js';
import type { RedisConnection } from './redis.js';
import { policyNamed } from '../../base/eviction.js';
import { OPTION_OF_SETTING } from '../../config/redis-options.js';

/** Commands that Redis' own replicas send. */
const REPLICATION = /^(?:psync|sync|replconf)$/;
/** Commands of operators and their tools, on which no application depends. */
const OPERATION =
  /^(?:acl|cluster|commandlog|config|debug|latency|lolwut|memory|module|pfdebug|pfselftest|sentinel|slowlog)(?:\||$)/;

/** `name` is that of a command, or `command|subcommand`. */
function isOffered(name: string): boolean {
  const command = COMMANDS.all.find((each) => each.name === name.split('|')[0]);
  const subcommands = command?.subcommands ?? command?.shown?.subcommands;
  return command !== undefined && (!name.includes('|') || (subcommands?.some((each) => each.name === name) ?? true));
}

/** Reads INFO commandstats, which counts the calls since the server's start or the last CONFIG RESETSTAT. */
async function reportLackingCommands(redis: RedisConnection, findings: Findings): Promise<void> {
  const text = await redis.ifAllowed((connection) => connection.info('commandstats'));
  if (text === null) return findings.warn(`${redis.name} denies INFO commandstats: the commands in use are unknown`);
  for (const [, given = '', calls] of text.matchAll(/^cmdstat_(\S+?):calls=([1-9]\d*)/gm)) {
    const name = given.toLowerCase();
    if (REPLICATION.test(name) || isOffered(name)) continue;
    const line = `the command ${name.replace('|', ' ').toUpperCase()} (${calls} calls), which Kvorum lacks`;
    const isOperation =
      OPERATION.test(name) || (name !== 'swapdb' && COMMANDS.find(name)?.flags.includes('admin') === true);
    if (isOperation) findings.warn(`operators or their tools use ${line}`);
    else findings.omit(line);
  }
}

/** Reads INFO, which has the policy even where CONFIG is disabled. */
async function reportEviction(redis: RedisConnection, findings: Findings): Promise<void> {
  const info = await redis.info();
  const [given, maxBytes] = [info.get('maxmemory_policy'), Number(info.get('maxmemory') ?? 0)];
  if (given === undefined) return findings.warn(`${redis.name} does not show its maxmemory-policy: it may evict keys`);
  const evicted = Number(info.get('evicted_keys') ?? 0);
  if (given === 'noeviction' || (maxBytes === 0 && evicted === 0)) return;
  const policy = policyNamed(given) ?? (given.startsWith('volatile') ? 'volatile-lru' : 'allkeys-lru');
  const bytes = maxBytes === 0 ? '<bytes>' : maxBytes;
  findings.warn(
    `${redis.name} is a cache: maxmemory ${maxBytes}, maxmemory-policy ${given}, ${evicted} keys evicted. ` +
      `To evict likewise, give the cache's keyspace the options { maxBytes: ${bytes}, eviction: ${policy} }, ` +
      `or bound each database with redis: { maxmemoryBytes: ${bytes}, maxmemoryPolicy: ${policy} }` +
      ' and protect queues with { eviction: noeviction }' +
      (info.get('cluster_enabled') === '1' ? '. That is the bound of one master: add those of the others' : ''),
  );
}

/** Lists the options for the settings that differ from their defaults. */
async function reportSettings(redis: RedisConnection, findings: Findings): Promise<void> {
  const options: string[] = [];
  for (const [setting, { defaultDoc, path, type }] of OPTION_OF_SETTING) {
    if (setting.startsWith('maxmemory')) continue;
    const reply = await redis.ifAllowed((connection) => connection.call('CONFIG', 'GET', setting));
    if (reply === null) return;
    const [, value = ''] = reply as readonly string[];
    if (value === '' || `\`${value}\`` === defaultDoc) continue;
    options.push(`${path.slice('redis.'.length)}: ${type === 'text' ? JSON.stringify(value) : value}`);
  }
  if (options.length > 0)
    findings.warn(`settings are not imported. Those of ${redis.name} match redis: { ${options.join(', ')} }`);
}

export async function reportUsage(redis: RedisConnection, findings: Findings): Promise<void> {
  await reportLackingCommands(redis, findings);
  await reportEviction(redis, findings);
  await reportSettings(redis, findings);
}
