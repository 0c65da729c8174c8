// A user's rights as the rules of Redis, for ACL LIST and ACL GETUSER. Redis gives these rules the meaning that Kvorum enforces.

import { allows, withRules } from '../../access/command-rules.js';
import { CHANNELS } from '../../access/denied-commands.js';
import { grantsIn, isAdmin, keyGrants, ROLES, type Grant, type Role } from '../../access/grants.js';
import { channelGrants, channelsOf, type Rights } from '../../access/restrictions.js';
import type { AclCommands } from './acl-commands.js';

/** A command is allowed if any selector of its user allows it. The empty prefix covers everything. */
export interface Selector {
  readonly commands: readonly string[];
  readonly keys: readonly string[];
  readonly channels: readonly string[];
}

/** The rules that come closest to each role. */
const ROLE_RULES: Readonly<Record<Role | 'none', readonly string[]>> = {
  none: ['+@all', '-@admin', '-@read', '-@write'],
  read: ['+@all', '-@admin', '-@write'],
  write: ['+@all', '-@admin'],
  admin: ['+@all'],
};

function prefixesOf(grants: readonly Grant[]): readonly string[] {
  const prefixes = new Set(grants.map(({ prefix = '' }) => prefix));
  return prefixes.has('') ? [''] : [...prefixes];
}

/** The user's own rules, or else those of the role, followed by its denials. */
export function statedRules({ commands, denied = [] }: Rights, role: Role | 'none'): readonly string[] {
  return withRules(commands ?? ROLE_RULES[role], ...denied.flatMap((name) => (name === CHANNELS ? [] : `-${name}`)));
}

/** The selector of `rights`, whose grants have one role and apply to the keyspace. */
function selectorOf(table: AclCommands, rights: Rights, keyspace: string): Selector {
  const grants = keyGrants(rights.grants);
  const stated = statedRules(rights, grants[0]?.role ?? 'none');
  const permitted = table.permitted(rights, keyspace);
  // Kvorum may permit less than the rules say, as with SCAN for a prefix. Without keys, Redis too refuses a command that names one.
  const withheld = table.all.filter(
    ({ categories, keys, mayUseAnyKey, name }) =>
      !permitted.has(name) && allows(stated, name, categories) && (grants.length > 0 || keys === null || mayUseAnyKey),
  );
  // ROLE is in Redis' category @admin, but needs no role here.
  const added = permitted.has('role') && !allows(stated, 'role', table.catalog.get('role') ?? []) ? ['+role'] : [];
  return {
    commands: withRules(stated, ...added, ...withheld.map(({ name }) => `-${name}`)),
    keys: prefixesOf(grants),
    channels: channelsOf(rights) ?? prefixesOf(channelGrants(grants)),
  };
}

/** One selector for each role that the user has in the keyspace, the highest first. */
export function selectorsOf(table: AclCommands, rights: Rights, keyspace: string): readonly [Selector, ...Selector[]] {
  const here = grantsIn(rights.grants, keyspace);
  const roles = isAdmin(here) ? ['admin' as const] : ROLES.filter((role) => here.some((grant) => grant.role === role));
  const [first = selectorOf(table, { ...rights, grants: [] }, keyspace), ...others] = roles.toReversed().map((role) => {
    // Redis wants all keys of a command in one selector, so a role also lists the keys of the higher ones.
    const grants = ROLES.slice(ROLES.indexOf(role)).flatMap((each) => here.filter((grant) => grant.role === each));
    return selectorOf(table, { ...rights, grants: grants.map((grant) => ({ ...grant, role })) }, keyspace);
  });
  return [first, ...others];
}

function patternsOf(sign: string, prefixes: readonly string[]): string {
  return prefixes.map((prefix) => `${sign}${prefix.replaceAll(/[*?[\]\\]/g, '\\$&')}*`).join(' ');
}

/** The fields of a selector in ACL GETUSER. */
export function textsOf({ channels, commands, keys }: Selector): Readonly<Record<keyof Selector, string>> {
  return { commands: commands.join(' '), keys: patternsOf('~', keys), channels: patternsOf('&', channels) };
}

/** The selectors in a line of ACL LIST. */
export function describeSelectors([first, ...others]: readonly [Selector, ...Selector[]]): string {
  const describe = (selector: Selector): string => {
    const { channels, commands, keys } = textsOf(selector);
    return [keys, channels === '&*' ? '' : 'resetchannels', channels, commands].filter((text) => text !== '').join(' ');
  };
  return [describe(first), ...others.map((other) => `(${describe(other)})`)].join(' ');
}
