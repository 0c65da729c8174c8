// ACL SETUSER. A rule is applied as in Redis to what ACL LIST shows, or refused with the reason.

import { allows, isAbout, withRules } from '../../access/command-rules.js';
import { CHANNELS, DENIABLE, OVERRIDING, withDenied } from '../../access/denied-commands.js';
import { grantsIn, isAdmin, isBackupGrant, keyGrants, ROLES, type Grant, type Role } from '../../access/grants.js';
import { EVERY_KEYSPACE } from '../../access/principal.js';
import type { Rights } from '../../access/restrictions.js';
import type { User } from '../../access/users.js';
import { CATEGORIES } from '../../commands/facts.js';
import type { AclCommands } from './acl-commands.js';
import { selectorsOf, statedRules, type Selector } from './acl-selectors.js';

export interface AclChange {
  readonly user: Omit<User, 'password'>;
  /** The new password: undefined keeps the old one, and null removes it. */
  readonly password: string | null | undefined;
}

/** Bounds the keys and the channels of one user, since each request searches them. */
const PATTERNS_MAX = 1024;
/** Kvorum always checks the payload of RESTORE. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set(['sanitize-payload', 'skip-sanitize-payload']);
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
  ['allkeys', '~*'],
  ['allchannels', '&*'],
]);
const NOTHING: Selector = { commands: ['-@all'], keys: [], channels: [] };
const SEVERAL_ROLES =
  'The user has roles that differ by keyspace or prefix: use kvorum user grant and revoke, or reset first';
const BACKUP_ROLE = 'The user has the role backup: use kvorum user grant and revoke, or reset first';

interface State {
  readonly table: AclCommands;
  disabled: boolean;
  password: string | null | undefined;
  /** The user's rights, until a rule needs them as a selector. */
  kept: Rights;
  selector: Selector | null;
}

/** Applies the rules of ACL SETUSER to a user. Returns an error line if a rule is not accepted. */
export function applyRules(
  table: AclCommands,
  name: string,
  before: User | null,
  rules: readonly string[],
): AclChange | string {
  const { channels, commands, denied, grants = [] } = before ?? {};
  const state: State = {
    table,
    disabled: before === null || before.disabled === true,
    password: undefined,
    kept: {
      grants: keyGrants(grants),
      ...(denied && { denied }),
      ...(commands && { commands }),
      ...(channels && { channels }),
    },
    selector: before === null ? NOTHING : null,
  };
  for (const rule of rules) {
    const problem = applyRule(state, ALIASES.get(rule.toLowerCase()) ?? rule);
    if (problem !== null) return `ERR Error in ACL SETUSER modifier '${shown(rule)}': ${problem}`;
  }
  const words = rules.map((rule) => rule.toLowerCase());
  // No rule stands for the role backup, so rules that restate the user's rights would hide that the role stays.
  const backup = words.includes('reset') ? [] : grants.filter(isBackupGrant);
  if (backup.length > 0 && state.selector !== null) return `ERR Error in ACL SETUSER: ${BACKUP_ROLE}`;
  const kept = { ...state.kept, grants: [...state.kept.grants, ...backup] };
  const rights = state.selector === null ? kept : rightsOf(table, state.selector, words);
  if (typeof rights === 'string') return `ERR Error in ACL SETUSER: ${rights}`;
  return { user: { name, ...rights, ...(state.disabled && { disabled: true }) }, password: state.password };
}

/** A rule as error messages show it, with passwords redacted. */
function shown(rule: string): string {
  return /^[><#!]/.test(rule) ? `${rule.charAt(0)}(redacted)` : rule.slice(0, 128);
}

function applyRule(state: State, rule: string): string | null {
  const word = rule.toLowerCase();
  if (WITHOUT_EFFECT.has(word)) return null;
  if (word === 'on' || word === 'off') state.disabled = word === 'off';
  else if (word === 'reset') Object.assign(state, { disabled: true, password: null, selector: NOTHING });
  else if (word === 'resetpass') state.password = null;
  else if (word === 'nopass')
    return 'Each user has a password or a token; the option auth.anonymous is for clients without one';
  else if (rule.startsWith('>') && typeof state.password !== 'string') state.password = rule.slice(1);
  else if (/^[><#!]/.test(rule)) return 'A user has one password, which is kept as a hash of its own: use > to set it';
  else if (rule.startsWith('(')) return 'A further selector is a further role: use kvorum user grant';
  else if (/^%(r|w)~/.test(word)) return 'Keys that are only read are a role of their own: use kvorum user grant';
  else if (word === 'clearselectors') return state.selector === null ? clearSelectors(state) : null;
  else if (state.selector !== null || !applyToKept(state, word)) {
    const selector = state.selector ?? selectorToEdit(state);
    const next = typeof selector === 'string' ? selector : edited(state.table, selector, rule);
    if (typeof next === 'string') return next;
    state.selector = next;
  }
  return null;
}

/** True if ACL LIST shows several selectors in some keyspace. */
function hasSelectors(grants: readonly Grant[]): boolean {
  const differs = ({ keyspace = EVERY_KEYSPACE, role }: Grant): boolean =>
    grantsIn(grants, keyspace).some((other) => other.role !== role);
  return !isAdmin(grants) && grants.some(differs);
}

function clearSelectors(state: State): string | null {
  const { grants } = state.kept;
  if (!hasSelectors(grants)) return null;
  if (grants.some(({ keyspace }) => keyspace !== undefined)) return SEVERAL_ROLES;
  state.kept = { ...state.kept, grants: grants.filter(({ role }) => role === 'write') };
  return null;
}

/** Applies a rule that leaves the grants alone, and so suits a user with any roles. Returns false for any other rule. */
function applyToKept(state: State, word: string): boolean {
  const { kept, table } = state;
  const { channels: _channels, ...rest } = kept;
  const { commands, denied = [], grants } = kept;
  const without = (name: string): readonly string[] => denied.filter((each) => each !== name);
  const command = word.slice(1);
  const coversAll = ({ keyspace, prefix }: Grant): boolean => keyspace === undefined && prefix === undefined;
  if (word === 'resetchannels') state.kept = withDenied({ ...rest, channels: [] }, without(CHANNELS));
  else if (commands !== undefined || isAdmin(grants)) return false;
  else if (word === '&*' && grants.every(coversAll) && grants.length > 0)
    state.kept = withDenied(rest, without(CHANNELS));
  else if (word === '-@dangerous') state.kept = withDenied(kept, [...denied, ...DENIABLE]);
  else if (word === `-${command}` && DENIABLE.has(command)) state.kept = withDenied(kept, [...denied, command]);
  else if (word === `+${command}` && DENIABLE.has(command) && !hasSelectors(grants)) {
    const lifted = withDenied(kept, without(command));
    if (!grants.some(({ keyspace = EVERY_KEYSPACE }) => table.permitted(lifted, keyspace).has(command))) return false;
    state.kept = lifted;
  } else return false;
  return true;
}

function selectorToEdit({ kept, table }: State): Selector | string {
  const { commands, grants } = kept;
  if (hasSelectors(grants) || (!isAdmin(grants) && grants.some(({ keyspace }) => keyspace !== undefined)))
    return SEVERAL_ROLES;
  const [selector] = selectorsOf(table, kept, EVERY_KEYSPACE);
  if (commands === undefined) return selector;
  // A command that is withheld only for the sake of the keys comes back with all keys, unless a role was revoked meanwhile.
  const stated = statedRules(kept, 'none');
  const held = isAdmin(grants) ? 'admin' : (keyGrants(grants)[0]?.role ?? 'write');
  return ROLES.indexOf(roleFor(table, stated)) > ROLES.indexOf(held) ? selector : { ...selector, commands: stated };
}

function edited(table: AclCommands, selector: Selector, rule: string): Selector | string {
  const word = rule.toLowerCase();
  if (word === 'resetkeys') return { ...selector, keys: [] };
  if (word === 'resetchannels') return { ...selector, channels: [] };
  const [, sign, pattern = ''] = /^(~|%rw~|%wr~|&)([^]*)$/i.exec(rule) ?? [];
  if (sign !== undefined) return withPattern(selector, sign === '&' ? 'channels' : 'keys', pattern);
  if (!/^[+-]/.test(word)) return 'Syntax error';
  const target = word.slice(1);
  const isKnown = table.names.has(target) || ['all', ...CATEGORIES].some((category) => target === `@${category}`);
  return isKnown
    ? { ...selector, commands: withRules(selector.commands, word) }
    : 'Unknown command or category name in ACL';
}

function withPattern(selector: Selector, kind: 'keys' | 'channels', pattern: string): Selector | string {
  const escaped = /^((?:[^*?[\]\\\s\0]|\\[*?[\]\\])*)\*$/.exec(pattern)?.[1];
  if (escaped === undefined) return 'A pattern is a prefix followed by *';
  if (escaped === '') return { ...selector, [kind]: [''] };
  if (selector[kind].includes('')) {
    return (
      `Adding a pattern after the * pattern (or the 'all${kind}' flag) is not valid and does not have any effect. ` +
      `Try 'reset${kind}' to start with an empty list of ${kind === 'keys' ? 'patterns' : 'channels'}`
    );
  }
  if (selector[kind].length >= PATTERNS_MAX) return `A user has at most ${PATTERNS_MAX} patterns of ${kind}`;
  return { ...selector, [kind]: [...new Set([...selector[kind], escaped.replaceAll(/\\(.)/g, '$1')])] };
}

/**
 * The lowest role that covers the allowed commands. The commands for channels need none. Other categories than those of
 * administrators make no administrator, although @write has PFDEBUG and @connection has CLIENT KILL.
 */
function roleFor(table: AclCommands, commands: readonly string[]): Role {
  const forAdmin = commands.filter(
    (rule) => !rule.startsWith('+@') || ['+@all', '+@admin', '+@dangerous'].includes(rule),
  );
  const wanted = table.all.filter(
    ({ categories, command, flags, name }) =>
      command.channels === undefined && allows(flags.includes('admin') ? forAdmin : commands, name, categories),
  );
  const covers = (role: Role): boolean => {
    const permitted = table.permitted({ grants: [{ role }] }, EVERY_KEYSPACE);
    return wanted.every(({ name }) => permitted.has(name));
  };
  return ROLES.find(covers) ?? 'admin';
}

/** The rights that enforce a selector, or the reason why there are none. `words` are the rules of this call. */
function rightsOf(table: AclCommands, selector: Selector, words: readonly string[]): Rights | string {
  const { channels, commands, keys } = selector;
  const role = roleFor(table, commands);
  if (role === 'admin' && !keys.includes(''))
    return 'The commands of @admin are about all keys: add ~*, or take them away with -@admin';
  const grants = keys.map((prefix): Grant => (prefix === '' ? { role } : { role, prefix }));
  const rights = { grants, commands, channels };
  const permitted = table.permitted(rights, EVERY_KEYSPACE);
  const named = [...new Set(words)].filter((word) => word.startsWith('+') && table.names.has(word.slice(1)));
  const unmet = table.all.find(
    ({ categories, keys: own, mayUseAnyKey, name }) =>
      !permitted.has(name) &&
      (keys.length > 0 || own === null || mayUseAnyKey) &&
      allows(commands, name, categories) &&
      named.some((rule) => isAbout(rule, name, categories)),
  );
  if (unmet === undefined) return keys.includes('') ? simplest(table, rights, permitted) : rights;
  const needs = OVERRIDING.includes(unmet.name) ? 'all commands, as it could lift any denial' : 'all keys (~*)';
  return `${unmet.name} needs ${needs}`;
}

/** Drops the rules of a user with all keys where its role and denials say the same, so that it can get further roles. */
function simplest(
  table: AclCommands,
  rights: Required<Omit<Rights, 'denied'>>,
  permitted: ReadonlySet<string>,
): Rights {
  const { channels, commands, grants } = rights;
  const isDenied = (rules: readonly string[], name: string): boolean =>
    !allows(rules, name, table.catalog.get(name) ?? []);
  // A denial of these must outlast the other denials, which imply it.
  if (isAdmin(grants) && OVERRIDING.some((name) => isDenied(commands, name))) return rights;
  const beyondRole = commands.filter((rule) => rule !== '-@write');
  const plain = withDenied<Rights>(
    { grants, ...(!channels.includes('') && { channels }) },
    [...DENIABLE].filter((name) => isDenied(beyondRole, name)),
  );
  const same = table.permitted(plain, EVERY_KEYSPACE);
  return same.size === permitted.size && [...same].every((name) => permitted.has(name)) ? plain : rights;
}
