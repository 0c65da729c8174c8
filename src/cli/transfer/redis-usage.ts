/** Finds the commands that the clients of a Redis server have used, and that Kvorum lacks. */
import { COMMANDS } from '../../api/resp/commands/registry.js';
import type { Findings } from './findings.js';
import type { RedisConnection } from './redis.js';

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
export async function reportLackingCommands(redis: RedisConnection, findings: Findings): Promise<void> {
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
