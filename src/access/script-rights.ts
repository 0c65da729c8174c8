// The rights that travel with a script to the replica that runs it.

import { OFFERED_COMMANDS } from './command-catalog.js';
import { allows, withRules } from './command-rules.js';
import { Rights } from './rights.js';
import { areSelectors, keyPatternOf, prefixOf, prefixPattern, WRITE, type Selector } from './selectors.js';

export interface ScriptRights {
  readonly user: string;
  /** The keyspace in which the script runs. */
  readonly keyspace: string;
  readonly rights: Rights;
  /** The elements that follow the database in the JSON list of a caller (kv/script-caller.ts), in ASCII. */
  readonly encoded: string;
}

function elementsOf(list: readonly unknown[]): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(list)
    .slice(1, -1)
    .replaceAll(/[^ -~]/g, escaped);
}

/** With `mayMeet010`, the encoding is the one that release 0.10 reads. */
export function scriptRightsOf(user: string, keyspace: string, rights: Rights, mayMeet010: boolean): ScriptRights {
  const elements = mayMeet010 ? listsOf010(rights, keyspace) : [{ user, keyspace, selectors: rights.selectors }];
  return { user, keyspace, rights, encoded: elementsOf(elements) };
}

/** The inverse of `encoded`; null if the elements are malformed. */
export function decodeScriptRights(elements: readonly unknown[]): ScriptRights | null {
  const stated = elements.length === 1 ? elements[0] : { user: '', keyspace: '', selectors: selectorsOf010(elements) };
  const { keyspace, selectors, user } = (stated ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof user !== 'string' || typeof keyspace !== 'string' || !areSelectors(selectors)) return null;
  return { user, keyspace, rights: new Rights(selectors), encoded: elementsOf(elements) };
}

/**
 * Release 0.10 sends the prefixes of writable keys, those for publishing and for subscribing, and the denied commands. While
 * a replica runs it, all users have roles, and a user who may run a script may read all keys.
 */
function listsOf010(rights: Rights, keyspace: string): readonly (readonly string[])[] {
  const prefixes = (patterns: readonly string[]): readonly string[] =>
    patterns.flatMap((pattern) => prefixOf(pattern) ?? []);
  const { selectors } = rights;
  const writable = selectors
    .flatMap(({ keys }) => keys.flatMap((rule) => keyPatternOf(rule) ?? []).map(({ pattern }) => pattern))
    .filter(
      (pattern) => rights.denialOf(keyspace, { name: 'set', keys: [prefixOf(pattern) ?? ''], needs: [WRITE] }) === null,
    );
  return [
    rights.mayRun('eval', keyspace) || rights.mayRun('evalsha', keyspace) || rights.mayRun('fcall', keyspace)
      ? ['']
      : prefixes(writable),
    prefixes(
      selectors.flatMap(({ channels, commands }) =>
        allows(commands, 'publish') || allows(commands, 'spublish') ? channels : [],
      ),
    ),
    prefixes(selectors.flatMap(({ channels }) => channels)),
    OFFERED_COMMANDS.filter((name) => rights.denialOf(keyspace, { name }) !== null),
  ];
}

function selectorsOf010(elements: readonly unknown[]): readonly Selector[] | null {
  const isTexts = (list: unknown): list is readonly string[] =>
    Array.isArray(list) && list.every((each) => typeof each === 'string');
  if (elements.length < 3 || !elements.every(isTexts)) return null;
  const [write = [], publish = [], subscribe = [], denied = []] = elements;
  const commands = ['+@all', '-@admin', '+role', ...denied.map((name) => `-${name}`)];
  const keys = ['%R~*', ...write.map((prefix) => `~${prefixPattern(prefix)}`)];
  const role = { isRole: true, narrowsPatterns: true } as const;
  return [
    { ...role, commands, keys, channels: publish.map(prefixPattern) },
    {
      ...role,
      commands: withRules(commands, '-publish', '-spublish'),
      keys: [],
      channels: subscribe.map(prefixPattern),
    },
  ];
}
