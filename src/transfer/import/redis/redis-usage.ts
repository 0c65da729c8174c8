/** Reports what a Redis server relies on besides its keys: commands that Kvorum lacks, eviction, and settings. */
import { COMMANDS } from '../../../api/resp/commands/registry.js';
import { kvorumLine } from '../../../base/shell.js';
import { OPTION_OF_SETTING } from '../../../config/redis-options.js';
import type { Findings } from '../../shared/findings.js';
import { bytesText } from '../../shared/progress.js';
import type { Info, RedisConnection } from '../../shared/redis.js';
import { advisedBound, isBounded } from '../bound-advice.js';
import type { BoundTally } from '../bound-tally.js';
import type { ImportContext } from '../import-source.js';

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

/** False if the command with this name in INFO commandstats changes no data. The commands of a script are counted apart. */
export function mayWrite(given: string): boolean {
  const name = given.toLowerCase();
  if (name.startsWith('function|')) return /load|delete|flush|restore/.test(name);
  if (REPLICATION.test(name) || OPERATION.test(name)) return false;
  return COMMANDS.find(name.split('|')[0] ?? '')?.flags.includes('write') ?? true;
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

/** Advises a bound for each database of a source with `maxmemory`. `masters` is the INFO of its servers. */
export async function adviseBounds(
  masters: readonly Info[],
  { sizes }: BoundTally,
  { connection, findings, targets }: ImportContext,
): Promise<void> {
  const given = masters.find(isBounded)?.get('maxmemory_policy');
  const totalBytes = [...sizes.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  for (const [target, size] of given === undefined ? [] : sizes) {
    const { bound, keyspace } = target.view;
    const { maxBytes, policy } = advisedBound(masters, totalBytes, size);
    if (!target.hasLeader || (bound?.policy === policy && bound.max_bytes >= size.bytes)) continue;
    const spares = size.mayHoldJobs && given?.startsWith('allkeys') === true;
    const text =
      `database ${target.database} will store ${bytesText(size.bytes)}. Redis' maxmemory with ${given} corresponds to ` +
      `{ maxBytes: ${maxBytes}, eviction: ${policy} }` +
      (spares ? ', which spares keys without an expiry, as some may hold jobs' : '');
    const alter = ['keyspace', 'alter', keyspace, '--max-bytes', String(maxBytes), '--eviction', policy];
    if (await targets.hasKeys(target))
      findings.warn(`${text}. Keyspace ${keyspace} has keys already, to which these options would apply too`);
    else findings.warn(`${text}:`, kvorumLine(alter, connection));
  }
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
  if (!(await redis.info('memory')).has('maxmemory_policy'))
    findings.warn(`${redis.name} does not show its maxmemory-policy: it may evict keys`);
  await reportSettings(redis, findings);
  const users = await redis.ifAllowed((connection) => connection.acl('USERS'));
  if (users?.some((name) => name !== 'default') === true)
    findings.warn(`users are not imported: kvorum user load brings those of ${redis.name} along`);
}
