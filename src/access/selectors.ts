// A selector of Redis' ACL: the commands, keys and channels that may be used together. All its texts are byte strings.

import { CATALOG, CONTAINERS, isKnownName } from './command-catalog.js';
import { isCommandRule, withRules } from './command-rules.js';

export interface Selector {
  /** The command rules, which begin with `+@all` or `-@all`. */
  readonly commands: readonly string[];
  /** The key rules, such as `~cart:*` and `%R~price:*`. */
  readonly keys: readonly string[];
  /** The glob patterns of the channels. */
  readonly channels: readonly string[];
  /** The keyspaces in which the data commands and scripts are allowed; absent means all. */
  readonly keyspaces?: readonly string[] | undefined;
  /** Marks the selector of a role, for which INFO counts no keys outside its patterns. */
  readonly isRole?: true | undefined;
  /** PSUBSCRIBE may narrow one of the channel prefixes, as a role permits. Redis wants the very pattern. */
  readonly narrowsPatterns?: true | undefined;
}

export const NOTHING: Selector = { commands: ['-@all'], keys: [], channels: [] };
export const EVERYTHING: Selector = { commands: ['+@all'], keys: ['~*'], channels: ['*'] };

/** The permissions on a key, as bits. A command that only tests for a key, such as EXISTS, needs a pattern with either. */
export const READ = 1;
export const WRITE = 2;
export const READ_WRITE = READ | WRITE;

/** The first argument of the SCAN and FLUSHDB for which an HTTP request about a range stands. Neither command takes it. */
export const OVER_HTTP = 'http';

const SIGNS: Readonly<Record<string, number>> = {
  '': READ_WRITE,
  '%R': READ,
  '%W': WRITE,
  '%RW': READ_WRITE,
  '%WR': READ_WRITE,
};
const SYNTAX_ERROR = 'Syntax error';
const UNKNOWN_NAME = 'Unknown command or category name in ACL';
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
  ['allkeys', '~*'],
  ['allchannels', '&*'],
  ['alldbs', 'allkeyspaces'],
]);

export interface KeyPattern {
  readonly permissions: number;
  readonly pattern: string;
}

/** Null if the text is no key rule. */
export function keyPatternOf(rule: string): KeyPattern | null {
  const [, sign, pattern = ''] = /^(%R|%W|%RW|%WR|)~([^]*)$/i.exec(rule) ?? [];
  return sign === undefined ? null : { permissions: SIGNS[sign.toUpperCase()] ?? 0, pattern };
}

/** The pattern of all names with a prefix. */
export function prefixPattern(prefix: string): string {
  return `${prefix.replaceAll(/[*?[\]\\]/g, '\\$&')}*`;
}

/** The inverse of `prefixPattern`; null for any other pattern. */
export function prefixOf(pattern: string): string | null {
  return /^((?:[^*?[\\]|\\[^])*)\*+$/.exec(pattern)?.[1]?.replaceAll(/\\([^])/g, '$1') ?? null;
}

/** True for the rules that only take rights away. */
export function isRemoval(rule: string): boolean {
  return /^(-|(nocommands|resetkeys|resetchannels)$)/i.test(rule);
}

/** Applies one rule as Redis does. Returns the reason if the rule is refused. */
export function withRule(selector: Selector, given: string): Selector | string {
  const rule = ALIASES.get(given.toLowerCase()) ?? given;
  const word = lowerCase(rule);
  if (word === 'resetkeys') return { ...selector, keys: [] };
  if (word === 'resetchannels') return { ...selector, channels: [], narrowsPatterns: undefined };
  if (word === 'allkeyspaces') return { ...selector, keyspaces: undefined };
  if (word.startsWith('keyspace=')) return withKeyspaces(selector, rule.slice('keyspace='.length).split(','));
  if (word === 'resetdbs' || word.startsWith('db=')) return 'Name the keyspaces instead: keyspace=name,name';
  if (/^[+-]/.test(word)) return withCommand(selector, word);
  if (rule.startsWith('&') && rule !== '&*' && selector.channels.includes('*')) return afterAll('channels');
  if (/^[~%]/.test(rule) && rule !== '~*' && selector.keys.includes('~*')) return afterAll('keys');
  if (/[\t-\r \0]/.test(rule)) return SYNTAX_ERROR;
  if (rule.startsWith('&')) return withChannel(selector, rule.slice(1));
  const keys = keyPatternOf(rule);
  if (keys === null) return SYNTAX_ERROR;
  return rule === '~*' ? { ...selector, keys: [rule] } : withKeys(selector, keys);
}

/** Changes only ASCII letters, as Redis does. The other characters of a byte string are parts of UTF-8 sequences. */
export function lowerCase(text: string): string {
  return text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

function withKeyspaces(selector: Selector, names: readonly string[]): Selector | string {
  return names.every((name) => /^[a-z0-9_-]+(\.\d+)?$/.test(name))
    ? { ...selector, keyspaces: [...new Set(names)] }
    : SYNTAX_ERROR;
}

function withCommand(selector: Selector, rule: string): Selector | string {
  const name = rule.slice(1);
  // A replica is a sentinel too, whose queries are open to every user. So a rule may allow them, but cannot deny them.
  if (!isKnownName(name) && !/^\+sentinel(\|[a-z-]+)?$/.test(rule)) {
    const at = name.lastIndexOf('|');
    const command = name.slice(0, Math.max(at, 0));
    if (rule.startsWith('-') || !CATALOG.has(command)) return UNKNOWN_NAME;
    if (command.includes('|')) return 'Allowing first-arg of a subcommand is not supported';
    if (at === name.length - 1 || !isCommandRule(rule)) return SYNTAX_ERROR;
    if (CONTAINERS.has(command)) return UNKNOWN_NAME;
  }
  return { ...selector, commands: withRules(selector.commands, rule), ...(name === '@all' && { isRole: undefined }) };
}

function afterAll(kind: 'keys' | 'channels'): string {
  return (
    `Adding a pattern after the * pattern (or the 'all${kind}' flag) is not valid and does not have any effect. ` +
    `Try 'reset${kind}' to start with an empty list of ${kind === 'keys' ? 'patterns' : 'channels'}`
  );
}

function withChannel(selector: Selector, pattern: string): Selector {
  const channels = pattern === '*' ? [pattern] : [...new Set([...selector.channels, pattern])];
  return { ...selector, channels, narrowsPatterns: undefined };
}

function withKeys(selector: Selector, { pattern, permissions }: KeyPattern): Selector {
  const { keys } = selector;
  const at = Math.max(...['', '%R', '%W', '%RW'].map((sign) => keys.indexOf(`${sign}~${pattern}`)));
  const joined = permissions | (keyPatternOf(keys[at] ?? '')?.permissions ?? 0);
  // Only the rule `~*` itself forbids further patterns.
  const both = pattern === '*' ? '%RW' : '';
  const rule = `${joined === READ ? '%R' : joined === WRITE ? '%W' : both}~${pattern}`;
  return { ...selector, keys: at === -1 ? [...keys, rule] : keys.with(at, rule) };
}

/** The prefix of a grant may have white space, which would split its rule in two. */
function lineOf(rules: readonly string[]): string {
  return rules.map((rule) => (/[\t-\r \0]/.test(rule) ? JSON.stringify(rule) : rule)).join(' ');
}

/** The fields of a selector in ACL GETUSER. */
export function fieldsOf({ channels, commands, keys, keyspaces }: Selector): Readonly<Record<string, string>> {
  return {
    commands: commands.join(' '),
    keys: lineOf(keys),
    channels: lineOf(channels.map((pattern) => `&${pattern}`)),
    ...(keyspaces && { keyspaces: keyspaces.join(',') }),
  };
}

/** The rules of selectors, as they stand in a line of ACL LIST. */
export function describeSelectors(selectors: readonly Selector[]): string {
  const describe = ({ channels, commands, keys, keyspaces }: Selector): string =>
    lineOf([
      ...keys,
      ...(channels.includes('*') ? [] : ['resetchannels']),
      ...channels.map((pattern) => `&${pattern}`),
      ...(keyspaces === undefined ? [] : [`keyspace=${keyspaces.join(',')}`]),
      ...commands,
    ]);
  return selectors.map((selector, at) => (at === 0 ? describe(selector) : `(${describe(selector)})`)).join(' ');
}

/** Validates the selectors of a backup or of a forwarded script. */
export function areSelectors(value: unknown): value is readonly Selector[] {
  const isList = (list: unknown, isValid: (text: string) => boolean = () => true): boolean =>
    Array.isArray(list) && list.every((each) => typeof each === 'string' && isValid(each));
  const isSelector = (each: Partial<Record<keyof Selector, unknown>> | null): boolean =>
    isList(each?.commands, isCommandRule) &&
    isList(each?.keys, (rule) => keyPatternOf(rule) !== null) &&
    isList(each?.channels) &&
    (each?.keyspaces === undefined || isList(each.keyspaces));
  return Array.isArray(value) && value.length > 0 && value.every(isSelector);
}
