// Roles, grants and denials, spelled as selectors.

import { Buffer } from 'node:buffer';
import { coversAllEvents } from '../base/event-channels.js';
import { isInCategory, OFFERED_COMMANDS } from './command-catalog.js';
import { allows, without, withRules } from './command-rules.js';
import { CHANNELS, OVERRIDING } from './denied-commands.js';
import { grantsIn, isAdmin, keyGrants, type Grant, type KeyGrant, type Role } from './grants.js';
import { keyPatternOf, OVER_HTTP, prefixOf, prefixPattern, READ_WRITE, type Selector } from './selectors.js';
import type { User } from './users.js';

export type UserRights = Pick<User, 'channels' | 'commands' | 'denied' | 'grants' | 'selectors'>;

const WRITING_SCRIPTS = OFFERED_COMMANDS.filter((name) => /^(eval|evalsha|fcall|script\|.*)$/.test(name));
/** The commands that take a grant without a prefix. Of these, the scripts of a role may use any key. */
const WITHOUT_PREFIX = [
  ...'dbsize flushall flushdb keys lolwut randomkey scan eval_ro evalsha_ro fcall_ro'.split(' '),
  ...WRITING_SCRIPTS,
];
/** A library runs in every keyspace with the rights of its callers, so these take a grant without keyspace and prefix. */
const ABOUT_LIBRARIES = ['delete', 'dump', 'flush', 'load', 'restore'].map((name) => `function|${name}`);

/** An empty prefix covers each key, but unlike a grant without a prefix it gives no command about all keys. */
function patternsOf(prefixes: readonly (string | undefined)[]): readonly string[] {
  if (prefixes.includes(undefined)) return ['*'];
  const patternOf = (prefix = ''): string =>
    prefix === '' ? '**' : prefixPattern(Buffer.from(prefix).toString('latin1'));
  return [...new Set(prefixes.map(patternOf))];
}

/** The channels of a role. A key prefix such as `_` gives none, because keyspace events would reveal the names of all other keys. */
function channelsOf(
  { channels, denied, grants }: UserRights,
  role: Role | 'none',
): Pick<Selector, 'channels' | 'narrowsPatterns'> {
  if (denied?.includes(CHANNELS) === true) return { channels: [] };
  if (channels !== undefined) return { channels: patternsOf(channels.map((prefix) => prefix || undefined)) };
  const giving = keyGrants(grants).filter(
    ({ keyspace, prefix = '', role: own }) =>
      keyspace === undefined && (prefix === '' || !coversAllEvents(prefix)) && (role === 'read' || own !== 'read'),
  );
  return { channels: patternsOf(giving.map(({ prefix }) => prefix)), narrowsPatterns: true };
}

function selectorOf(user: UserRights, role: Role | 'none', grants: readonly Grant[], keyspace?: string): Selector {
  const patterns = patternsOf(grants.map(({ prefix }) => prefix));
  const hasAllKeys = patterns.includes('*');
  const writes = role === 'write' || role === 'admin';
  const stated = user.commands ?? ['+@all'];
  const categories = { admin: [], write: ['admin'], read: ['admin', 'write'], none: ['admin', 'read', 'write'] }[role];
  // ROLE is in Redis' category @admin, but every client may ask it.
  const kept = role !== 'admin' && allows(stated, 'role') ? ['+role'] : [];
  const publishes = writes || (user.commands !== undefined && user.channels !== undefined);
  const commands = without(withRules(stated, ...categories.map((name) => `-@${name}`), ...kept), [
    ...(hasAllKeys ? [] : WITHOUT_PREFIX),
    ...(hasAllKeys && keyspace === undefined ? [] : ABOUT_LIBRARIES),
    ...(writes ? [] : WRITING_SCRIPTS),
    ...(publishes ? [] : ['publish', 'spublish']),
  ]);
  // The range of an HTTP request is checked against the keys, so it needs no command about the whole keyspace.
  const ofRanges =
    hasAllKeys || role === 'none' ? [] : ['scan', ...(writes && patterns.includes('**') ? ['flushdb'] : [])];
  return {
    commands: withRules(
      commands,
      ...ofRanges.filter((name) => allows(stated, name)).map((name) => `+${name}|${OVER_HTTP}`),
    ),
    keys: patterns.map((pattern) => `${writes ? '~' : '%R~'}${pattern}`),
    ...channelsOf(user, role),
    ...(keyspace !== undefined && { keyspaces: [keyspace] }),
    isRole: true,
  };
}

/** Redis wants all keys of a command in one selector, so each also lists the keys of the grants that include it. */
function roleSelectors(user: UserRights): readonly Selector[] {
  const all = keyGrants(user.grants);
  if (isAdmin(all)) return [selectorOf(user, 'admin', [{ role: 'admin' }])];
  if (all.length === 0) return user.selectors === undefined ? [selectorOf(user, 'none', [])] : [];
  return [...new Set(all.map(({ keyspace }) => keyspace))].flatMap((keyspace) => {
    const here = grantsIn(all, keyspace ?? '');
    const writing = here.filter(({ role }) => role === 'write');
    const readsMore = writing.length < here.length && writing.every(({ prefix }) => prefix !== undefined);
    return [
      ...(writing.some((grant) => grant.keyspace === keyspace) ? [selectorOf(user, 'write', writing, keyspace)] : []),
      ...(readsMore ? [selectorOf(user, 'read', here, keyspace)] : []),
    ];
  });
}

/** The user's own selectors and those of its grants, before its denials. The first one is the root selector. */
function undeniedSelectors(user: UserRights): readonly Selector[] {
  return [...(user.selectors ?? []), ...roleSelectors(user)];
}

/** The commands that the denials of a user take out of all its selectors. */
export function deniedCommands({ denied = [] }: Pick<UserRights, 'denied'>): readonly string[] {
  const commands = denied.filter((name) => name !== CHANNELS);
  return commands.length === 0 ? [] : [...commands, ...OVERRIDING];
}

/** The selectors that decide on the requests of a user. */
export function selectorsOf(user: UserRights): readonly Selector[] {
  // The rules of release 0.10 acted like a denial too.
  const isCut = user.commands !== undefined && OFFERED_COMMANDS.some((name) => !allows(user.commands ?? [], name));
  const denied = [...deniedCommands(user), ...(isCut ? OVERRIDING : [])];
  return undeniedSelectors(user).map((selector) => ({ ...selector, commands: without(selector.commands, denied) }));
}

/** The roles that a user with the command rules of release 0.10 lacks over HTTP, where a route took all commands of its role. */
export function partialRoles({ commands }: UserRights): readonly ('read' | 'write')[] {
  const isOrdinary = (name: string): boolean => !isInCategory(name, 'dangerous') && !isInCategory(name, 'scripting');
  const lacks = (category: string): boolean =>
    commands !== undefined &&
    OFFERED_COMMANDS.some((name) => isInCategory(name, category) && isOrdinary(name) && !allows(commands, name));
  return lacks('read') ? ['read', 'write'] : lacks('write') ? ['write'] : [];
}

/** The user's grants, and those that come closest to its own selectors. The web page offers its controls by them. */
export function closestGrants({ grants, selectors = [] }: UserRights): readonly KeyGrant[] {
  const own = selectors.flatMap(({ commands, keys, keyspaces = [undefined] }) =>
    keys.flatMap((rule) => {
      const { pattern = '', permissions } = keyPatternOf(rule) ?? {};
      const prefix = prefixOf(pattern);
      if (prefix === null || rule.startsWith('%W~') || !allows(commands, 'get')) return [];
      const role = permissions === READ_WRITE && allows(commands, 'set') ? 'write' : 'read';
      const limit = prefix === '' ? {} : { prefix: Buffer.from(prefix, 'latin1').toString() };
      return keyspaces.map((keyspace): KeyGrant => ({ role, ...(keyspace !== undefined && { keyspace }), ...limit }));
    }),
  );
  return [...keyGrants(grants), ...own];
}
