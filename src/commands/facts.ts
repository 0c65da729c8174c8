/**
 * The metadata that every Redis command has, whether it is a data command (definition.ts) or a server command
 * (api/resp/commands). Arity checks, key extraction, ACL categories and the output of COMMAND are derived from it.
 */
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { wordOf } from './arguments.js';
import type { Argument, KeyAccess, Positions } from './syntax.js';

export type CommandFlag =
  | 'pubsub'
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'fast'
  | 'loading'
  | 'stale'
  | 'noscript'
  | 'admin'
  | 'no_auth'
  | 'allow_busy'
  | 'skip_slowlog'
  | 'skip_monitor'
  | 'no_mandatory_keys'
  | 'no_multi'
  | 'blocking'
  | 'movablekeys';

/** The ACL categories of Redis 7.0, in its order. */
export const CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
] as const;
export type Category = (typeof CATEGORIES)[number];

/** The command groups of COMMAND DOCS, each with the ACL category that it implies. */
export const GROUPS = {
  string: 'string',
  bitmap: 'bitmap',
  hyperloglog: 'hyperloglog',
  hash: 'hash',
  list: 'list',
  set: 'set',
  'sorted-set': 'sortedset',
  geo: 'geo',
  stream: 'stream',
  generic: 'keyspace',
  transactions: 'transaction',
  scripting: 'scripting',
  pubsub: null,
  connection: 'connection',
  server: null,
  cluster: null,
} as const satisfies Record<string, Category | null>;
export type Group = keyof typeof GROUPS;

/** The arguments of a call, without the command name: an array, or a view of a request. */
export interface ArgumentList {
  readonly length: number;
  at(index: number): Uint8Array | undefined;
}

/** Where the keys of a command are. */
export interface KeySpec {
  /** The fixed key positions; absent or all 0 if there are none. */
  readonly keys?: Positions;
  /** The indices in `args` of further keys, whose position depends on the arguments. */
  readonly movableKeys?: (args: ArgumentList) => readonly number[];
}

/** The metadata that commands and subcommands share. */
export interface Description extends KeySpec {
  /** The name in lower case; a subcommand is named like `client|id`. */
  readonly name: string;
  /** The number of words including the name; a negative number is a minimum. */
  readonly arity: number;
  /**
   * An option, in lower case, that a command with a fixed arity has gained at a feature level, as `ZRANK key member` has
   * gained `WITHSCORE`. The arity itself cannot change, because logged calls of lower levels must keep their errors.
   */
  readonly lastWord?: { readonly word: string; readonly level: number };
  readonly flags: readonly CommandFlag[];
  /** The Redis version that introduced the command. */
  readonly since: string;
  readonly summary: string;
  readonly arguments?: readonly Argument[];
  /** Overrides the access flags of the key arguments for calls with certain options. */
  readonly keyAccess?: (args: ArgumentList) => KeyAccess | undefined;
  /** Exceptions to the ACL categories that the group and the flags imply. */
  readonly categories?: { readonly add?: readonly Category[]; readonly without?: Category };
}

export interface Facts extends Description {
  readonly keys: Positions;
  readonly group: Group;
  /** Marks a command such as FLUSHDB, which covers all keys. With api.redisCluster it covers only this replica's shard. */
  readonly coversShard?: boolean;
  /** A read that does not reset the idle time of its keys. A `silent` one does not publish `keymiss` either. */
  readonly lookup?: 'notouch' | 'silent';
  /** Overrides for the output of COMMAND, where Redis describes a command differently from how it runs here. */
  readonly shown?: KeySpec & {
    readonly arity?: number;
    /** The subcommands of a data command, which its `run` dispatches (container.ts). */
    readonly subcommands?: readonly Description[];
  };
}

/** True if a call of `count` words, including the command name, fits `arity`. A negative arity is a minimum. */
export function arityMatches(arity: number, count: number): boolean {
  return arity >= 0 ? count === arity : count >= -arity;
}

/**
 * True if a call passes the arity check although it has more arguments than `arity`, because of the command's `lastWord`.
 * The answer depends on the feature level. For ZRANK, whose `lastWord` has level 3:
 *
 *     level     ZRANK key member WITHSCORE    ZRANK key member other
 *     2         false                         false
 *     3         true                          false
 *     from 4    true                          true: the command's `run` gives the error, as in Redis 7.4
 */
export function admitsLastWord(
  { arity, lastWord }: Pick<Description, 'arity' | 'lastWord'>,
  args: ArgumentList,
  level = Number.POSITIVE_INFINITY,
): boolean {
  if (lastWord === undefined || level < lastWord.level) return false;
  // `arity` counts the command's name and `args` does not, so `arity` arguments are one more than the fixed ones.
  if (level >= REDIS_7_4_LEVEL) return args.length >= arity;
  return args.length === arity && wordOf(args.at(arity - 1)) === lastWord.word;
}

/** The arguments at `positions`. Positions beyond the last argument are skipped. */
export function argumentsAt([first, last, step]: Positions, args: ArgumentList): Uint8Array[] {
  const found: Uint8Array[] = [];
  if (first === 0) return found;
  const end = last < 0 ? args.length + 1 + last : Math.min(last, args.length);
  for (let at = first; at <= end; at += step) found.push(args.at(at - 1) as Uint8Array);
  return found;
}

/** The keys of a call in their order, with repetitions. Rights, partitioning and COMMAND GETKEYS all use this. */
export function keyArguments({ keys, movableKeys }: KeySpec, args: ArgumentList): Uint8Array[] {
  const found = keys === undefined ? [] : argumentsAt(keys, args);
  if (movableKeys !== undefined) for (const at of movableKeys(args)) found.push(args.at(at) as Uint8Array);
  return found;
}

const ASTERISK = 0x2a;

/** True if a call may read keys that it derives from a pattern, as SORT does with BY and GET. */
export function derivesKeys(
  { arguments: declared, flags }: Pick<Description, 'arguments' | 'flags'>,
  args: ArgumentList,
): boolean {
  if (!flags.includes('movablekeys') || declared?.some(({ type }) => type === 'pattern') !== true) return false;
  for (let at = 1; at < args.length; at++) if (args.at(at)?.includes(ASTERISK) === true) return true;
  return false;
}

/** The ACL categories of a command or subcommand in `group`. */
export function categoriesOf(command: Description & Pick<Facts, 'shown'>, group: Group): readonly Category[] {
  const { categories, flags, shown } = command;
  // A command with subcommands, such as OBJECT, lacks the category of its group. Only its subcommands have that category.
  const implied = shown?.subcommands === undefined ? GROUPS[group] : null;
  const found = new Set<Category | null>([implied, ...(categories?.add ?? [])]);
  if (flags.includes('write')) found.add('write');
  if (flags.includes('readonly')) found.add('read');
  if (flags.includes('blocking')) found.add('blocking');
  if (flags.includes('pubsub')) found.add('pubsub');
  if (flags.includes('admin')) found.add('admin').add('dangerous');
  found.add(flags.includes('fast') ? 'fast' : 'slow');
  return CATEGORIES.filter((category) => found.has(category) && category !== categories?.without);
}
