import { CHANNELS, DENIABLE, OVERRIDING, withDenied } from '../../access/denied-commands.js';
import { grantsIn, isAdmin, type Grant, type Role } from '../../access/grants.js';
import type { User } from '../../access/users.js';

/**
 * The result of ACL SETUSER. Only rules that mean the same as in Redis are accepted; the error for any other names the
 * alternative.
 */
export interface AclChange {
  readonly user: Omit<User, 'password'>;
  /** The new password: undefined keeps the old one, and null removes it. */
  readonly password: string | null | undefined;
}

const INSTEAD =
  'Kvorum has the roles read (+@read), write (+@read +@write) and admin (+@all), for keys with a prefix (~prefix*). ' +
  `It can take away @admin, @dangerous, or one of ${[...DENIABLE.keys()].join(', ')}`;
/** Rules about features that Kvorum lacks, which are accepted and ignored. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  'clearselectors',
  'sanitize-payload',
  'skip-sanitize-payload',
  '+@connection',
]);

interface State {
  name: string;
  disabled: boolean;
  password: string | null | undefined;
  commands: Set<Role>;
  /** The commands that the user may not run although `commands` or `kept` includes them. */
  denied: Set<string>;
  /** Whether Redis would give the user all channels. That counts only for a user with denials. */
  hasChannels: boolean;
  /** The allowed key prefixes, or null for all keys. */
  prefixes: Set<string> | null;
  /** The user's previous grants, until the first rule about keys or commands. */
  kept: readonly Grant[] | null;
}

/** Applies the rules of ACL SETUSER to a user. Returns an error line if a rule is not accepted. */
export function applyRules(name: string, before: User | null, rules: readonly string[]): AclChange | string {
  const state: State = {
    name,
    disabled: before === null || before.disabled === true,
    password: undefined,
    commands: new Set(),
    denied: new Set(before?.denied?.filter((command) => command !== CHANNELS)),
    hasChannels: before !== null && before.grants.length > 0 && before.denied?.includes(CHANNELS) !== true,
    prefixes: new Set(),
    kept: before?.grants ?? null,
  };
  for (const rule of rules) {
    const problem = applyRule(state, rule);
    if (problem !== null) return `ERR Error in ACL SETUSER modifier '${shown(rule)}': ${problem}`;
  }
  const grants = grantsOf(state);
  if (typeof grants === 'string') return `ERR Error in ACL SETUSER: ${grants}`;
  // An administrator loses these commands with any denial. Without one, the rule would have no effect.
  const overriding = OVERRIDING.filter((command) => state.denied.delete(command));
  if (overriding.length > 0 && state.denied.size === 0 && isAdmin(grants))
    return `ERR Error in ACL SETUSER: -${overriding[0]} needs a further denial. ${INSTEAD}`;
  const user: AclChange['user'] = { name, grants, ...(state.disabled && { disabled: true }) };
  if (!state.hasChannels) state.denied.add(CHANNELS);
  return { user: withDenied(user, state.denied), password: state.password };
}

/** A rule as error messages show it, with passwords redacted. */
function shown(rule: string): string {
  return /^[><#!]/.test(rule) ? `${rule.charAt(0)}(redacted)` : rule;
}

function applyRule(state: State, rule: string): string | null {
  const word = rule.toLowerCase();
  if (WITHOUT_EFFECT.has(word)) return null;
  if (word === 'on' || word === 'off') state.disabled = word === 'off';
  else if (word === '&*' || word === 'allchannels' || word === 'resetchannels')
    state.hasChannels = word !== 'resetchannels';
  else if (word === 'reset') {
    Object.assign(state, { disabled: true, password: null, commands: new Set(), prefixes: new Set(), kept: null });
    state.denied.clear();
    state.hasChannels = false;
  } else if (rule.startsWith('>')) state.password = rule.slice(1);
  else if (word === 'resetpass') state.password = null;
  else if (word === 'nopass') {
    return 'Each user has a password or a token; the option auth.anonymous is for clients without one';
  } else if (/^[<#!]/.test(rule)) {
    return 'A user has one password, which is kept as a hash of its own: use > to set another one';
  } else if (/^[+-]/.test(word) && (DENIABLE.has(word.slice(1)) || OVERRIDING.includes(word.slice(1)))) {
    return applyDenial(state, word.slice(1), word.startsWith('-'));
  } else if (word === '-@dangerous') return denyDangerous(state);
  else return begin(state) ?? (isAboutKeys(word) ? applyKeyRule(state, rule) : applyCommandRule(state, word));
  return null;
}

/** Denies one command, or lifts its denial. That leaves the grants alone, so it also works for a user with several. */
function applyDenial(state: State, command: string, isDenied: boolean): string | null {
  if (isDenied) {
    state.denied.add(command);
    return null;
  }
  const roles = state.kept === null ? [...state.commands] : state.kept.flatMap(({ role }) => rolesUpTo(role));
  const needed = OVERRIDING.includes(command) ? 'admin' : (DENIABLE.get(command) ?? 'read');
  if (!roles.includes(needed)) return `This command is part of the role ${needed}. ${INSTEAD}`;
  state.denied.delete(command);
  return null;
}

function denyDangerous(state: State): string | null {
  for (const command of DENIABLE.keys()) state.denied.add(command);
  state.commands.delete('admin');
  // The role admin covers all keys, and so all other grants.
  if (state.kept !== null && isAdmin(state.kept)) state.kept = [{ role: 'write' }];
  return null;
}

function isAboutKeys(word: string): boolean {
  return word.startsWith('~') || word === 'allkeys' || word === 'resetkeys';
}

function applyKeyRule(state: State, rule: string): string | null {
  const word = rule.toLowerCase();
  if (word === 'allkeys' || word === '~*') state.prefixes = null;
  else if (word === 'resetkeys') state.prefixes = new Set();
  else {
    const prefix = /^~([^*?[\]\\]+)\*$/.exec(rule)?.[1];
    if (prefix === undefined) return `A key pattern is a prefix followed by *. ${INSTEAD}`;
    if (state.prefixes === null) return AFTER_ALL;
    state.prefixes.add(prefix);
  }
  return null;
}

const AFTER_ALL =
  "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
  "Try 'resetkeys' to start with an empty list of patterns";

const COMMAND_RULES: Readonly<Record<string, (commands: Set<Role>) => void>> = {
  '+@all': (commands) => commands.add('read').add('write').add('admin'),
  '-@all': (commands) => commands.clear(),
  '+@read': (commands) => commands.add('read'),
  '-@read': (commands) => commands.delete('read'),
  '+@write': (commands) => commands.add('write'),
  '-@write': (commands) => commands.delete('write'),
  '+@dangerous': (commands) => commands.add('admin'),
  '-@admin': (commands) => commands.delete('admin'),
};

function applyCommandRule(state: State, word: string): string | null {
  const rule = word === 'allcommands' ? '+@all' : word === 'nocommands' ? '-@all' : word;
  const apply = Object.hasOwn(COMMAND_RULES, rule) ? COMMAND_RULES[rule] : undefined;
  if (apply === undefined) return /^[+-]/.test(word) ? INSTEAD : 'Syntax error';
  apply(state.commands);
  // As in Redis, a later rule overrides the earlier ones for all commands of its category.
  if (rule.endsWith('@all') || rule === '+@dangerous') state.denied.clear();
  for (const [command, category] of DENIABLE) if (rule === `+@${category}`) state.denied.delete(command);
  return null;
}

/** Converts the previous grants into editable state, before the first rule about keys or commands. */
function begin(state: State): string | null {
  const { kept } = state;
  if (kept === null) return null;
  const [first] = kept;
  if (kept.some(({ keyspace, role }) => keyspace !== undefined || role !== first?.role)) {
    return 'The user has roles that differ by keyspace or prefix: use kvorum user grant and revoke, or reset first';
  }
  state.kept = null;
  const isAll = kept.some(({ prefix }) => prefix === undefined);
  state.prefixes = isAll ? null : new Set(kept.flatMap(({ prefix }) => prefix ?? []));
  state.commands = new Set(first === undefined ? [] : rolesUpTo(first.role));
  return null;
}

function rolesUpTo(role: Role): readonly Role[] {
  return role === 'admin' ? ['read', 'write', 'admin'] : role === 'write' ? ['read', 'write'] : ['read'];
}

function grantsOf({ commands, denied, kept, prefixes }: State): readonly Grant[] | string {
  if (kept !== null) return kept;
  // `+@all -@dangerous` for a new user gives no key, as in Redis.
  if ((commands.size === 0 || denied.size > 0) && prefixes?.size === 0) return [];
  const role = commands.has('admin') ? 'admin' : commands.has('write') ? 'write' : 'read';
  if (!rolesUpTo(role).every((each) => commands.has(each))) return `The write role includes the read role. ${INSTEAD}`;
  if (commands.size === 0 || prefixes?.size === 0) {
    return 'Rules for commands and for keys (~* or ~prefix*) go together, in one ACL SETUSER';
  }
  if (prefixes === null) return [{ role }];
  if (role === 'admin') return `The role admin is about all keys: use +@read +@write. ${INSTEAD}`;
  return [...prefixes].map((prefix) => ({ role, prefix }));
}

/** One selector of ACL LIST. */
export interface Selector {
  readonly commands: string;
  readonly keys: string;
  readonly channels: string;
}

const COMMANDS: Readonly<Record<Role, string>> = {
  read: '-@all +@read +@connection',
  write: '-@all +@read +@write +@connection',
  admin: '+@all',
};

/** The rules that give a role without the denied commands. ACL SETUSER accepts them again. */
function commandsOf(role: Role, denied: readonly string[]): string {
  if (denied.length === 0) return COMMANDS[role];
  if (role === 'admin') return ['+@all', ...[...denied, ...OVERRIDING].map((command) => `-${command}`)].join(' ');
  if (role === 'read') return [COMMANDS.read, ...denied.map((command) => `-${command}`)].join(' ');
  const allowed = [...DENIABLE.keys()].filter((command) => !denied.includes(command));
  return allowed.length < denied.length
    ? ['+@all -@dangerous', ...allowed.map((command) => `+${command}`)].join(' ')
    : ['+@all -@admin', ...denied.map((command) => `-${command}`)].join(' ');
}

/** A user's rights in one keyspace as Redis selectors. A command is allowed if any selector allows it. */
export function selectorsOf(
  { denied = [], grants }: Pick<User, 'denied' | 'grants'>,
  keyspace: string,
): readonly [Selector, ...Selector[]] {
  const here = grantsIn(grants, keyspace);
  const hasChannels = grants.some((grant) => grant.keyspace === undefined && grant.prefix === undefined);
  // Users without denials are shown as in earlier releases, which show no channels.
  const channels = denied.length > 0 && hasChannels && !denied.includes(CHANNELS) ? '&*' : '';
  const commands = denied.filter((command) => command !== CHANNELS);
  const found = (['admin', 'write', 'read'] as const).flatMap((role) => {
    const own = here.filter((grant) => grant.role === role);
    if (own.length === 0) return [];
    const isAll = own.some(({ prefix }) => prefix === undefined);
    const keys = isAll ? '~*' : own.map(({ prefix = '' }) => `~${prefix}*`).join(' ');
    return [{ commands: commandsOf(role, commands), keys, channels }];
  });
  const [first = { commands: '-@all', keys: '', channels: '' }, ...others] = found;
  return [first, ...others];
}

/** One line of ACL LIST. It omits passwords, whose hashes have no Redis format. */
export function describeUser(user: User, keyspace: string): string {
  const [first, ...others] = selectorsOf(user, keyspace);
  const text = ({ channels, commands, keys }: Selector): string =>
    `${keys === '' ? '' : `${keys} `}${channels || 'resetchannels'} ${commands}`;
  const state = user.disabled === true ? 'off' : 'on';
  return [`user ${user.name} ${state} ${text(first)}`, ...others.map((other) => `(${text(other)})`)].join(' ');
}
