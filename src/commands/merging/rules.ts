/** How each write command behaves in a merging keyspace. A command that is not listed is refused. */
import { COMPARISONS, type Comparison } from '../../kv/merged/register.js';
import { wordOf } from '../arguments.js';
import type { Arguments } from '../definition.js';
import { parseSetOptions } from '../strings.js';
import { ALL_CALLS, callNamed, keysOf } from '../table.js';

/** The merge semantics of the values that a command writes. */
export type Intent =
  | 'assign'
  /** An assignment with KEEPTTL. */
  | 'update'
  /** An assignment that only raises a score, only lowers it, or only adds a member. */
  | Comparison
  | 'increment'
  /** Only the deadline is new. */
  | 'expire'
  | 'sketch';

const NAMES: Readonly<Partial<Record<Intent, string>>> = {
  assign: `set setex psetex mset msetex del unlink delex rename copy restore sort flushdb flushall chunk.merge
    hset hmset hdel sadd srem sinterstore sunionstore sdiffstore
    zadd zrem zremrangebyrank zremrangebyscore zremrangebylex zrangestore zunionstore zinterstore zdiffstore
    geoadd georadius georadiusbymember geosearchstore`,
  increment: 'incr decr incrby decrby incrbyfloat hincrby hincrbyfloat zincrby',
  expire: 'expire pexpire expireat pexpireat persist getex',
  sketch: 'pfadd pfmerge pfdebug',
};

const INTENTS: ReadonlyMap<string, Intent> = new Map(
  Object.entries(NAMES).flatMap(([intent, names]) =>
    names.split(/\s+/).map((name) => [name, intent as Intent] as const),
  ),
);

const ZADD_OPTIONS: ReadonlySet<string> = new Set(['nx', 'xx', 'gt', 'lt', 'ch', 'incr']);
const EXPIRES: ReadonlySet<string> = new Set(['expire', 'pexpire', 'expireat', 'pexpireat']);

/** The options of ZADD or GEOADD, which follow the key. */
function memberOptionsOf(args: Arguments): readonly string[] {
  const options: string[] = [];
  for (let at = 1; ZADD_OPTIONS.has(wordOf(args[at])); at++) options.push(wordOf(args[at]));
  return options;
}

function setOptionsOf(name: string, args: Arguments): ReturnType<typeof parseSetOptions> {
  if (name === 'set') return args.length > 2 ? parseSetOptions(args, 'set') : null;
  // The last pair stands in for the key and the value of SET.
  return name === 'msetex' ? parseSetOptions(args.slice(2 * Number(wordOf(args[0])) - 1), 'set') : null;
}

export function intentOf(name: string, args: Arguments): Intent {
  if (name === 'zadd' || name === 'geoadd') {
    const options = memberOptionsOf(args);
    if (options.includes('incr') && !options.includes('nx')) return 'increment';
    return COMPARISONS.find((each) => options.includes(each)) ?? 'assign';
  }
  return setOptionsOf(name, args)?.ttl === 'keepttl' ? 'update' : (INTENTS.get(name) ?? 'assign');
}

/** The reason for `what`, which a merging keyspace cannot offer. */
export function needsOrder(what: string): string {
  return `${what} needs one order of all writes, which a keyspace with conflicts: merge does not have. Use a keyspace with the engine raft`;
}

/** Names the command, or its option, for which a merging keyspace refuses a call; null if it does not, and for a script. */
export function orderedPartOf(name: string, args: Arguments): string | null {
  if (!INTENTS.has(name)) return ALL_CALLS.get(name)?.writes === true ? name.toUpperCase() : null;
  if (name === 'copy' || name === 'restore')
    return hasReplace(name, args) ? null : `${name.toUpperCase()} without REPLACE`;
  const option = refusedOption(name, args);
  return option === null ? null : `${name.toUpperCase()} with ${option}`;
}

/** Without REPLACE, COPY and RESTORE claim their destination, as SETNX does. */
function hasReplace(name: 'copy' | 'restore', args: Arguments): boolean {
  return args.slice(name === 'copy' ? 2 : 3).some((option) => wordOf(option) === 'replace');
}

function refusedOption(name: string, args: Arguments): string | null {
  if (name === 'delex') return args.length > 1 ? 'a condition' : null;
  if (name === 'sort') return keysOf(callNamed(name), args).length > 1 ? 'STORE' : null;
  if (name === 'zadd' || name === 'geoadd') return memberOptionsOf(args).includes('xx') ? 'XX' : null;
  // The latest of concurrent deadlines wins, which is the opposite of LT.
  if (EXPIRES.has(name)) return args.slice(2).some((option) => wordOf(option) === 'lt') ? 'LT' : null;
  const options = setOptionsOf(name, args);
  if (options === null) return null;
  if (options.comparison !== null) return 'a condition';
  return options.condition?.toUpperCase() ?? (options.get ? 'GET' : null);
}
