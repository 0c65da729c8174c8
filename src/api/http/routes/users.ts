import { Buffer } from 'node:buffer';
import { DEFAULT_USER } from '../../../access/access-control.js';
import { parseAclLines } from '../../../access/acl-file.js';
import { newAccount } from '../../../access/acl-rules.js';
import { partialRoles } from '../../../access/role-selectors.js';
import { describeSelectors } from '../../../access/selectors.js';
import { checkAccount } from '../../accounts.js';
import { member } from '../format/json.js';
import { commandsNamed, DENIABLE_NAMES } from '../../../access/denied-commands.js';
import { isClusterWide, USER_ROLES, type Grant, type UserRole } from '../../../access/grants.js';
import { tokenId } from '../../../access/secrets.js';
import { passwordsOf, type Token, type User } from '../../../access/users.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { UserControl } from '../../../replica/system-control.js';
import { keyspaceOrDatabase } from '../../databases.js';
import { refuseFirstFrom } from '../../first-user.js';
import { checkNeed } from '../middleware/authorize.js';
import type { Exchange } from '../exchange.js';
import { converted, flag, inQueryToo, integer, needed, text, type Field } from '../schema/fields.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';

/** The longest lifetime of a token: a hundred years. */
const TTL_MS_MAX = 100 * 366 * 86_400_000;

export function usersOf({ system }: Exchange['router']): UserControl {
  if (system !== undefined) return system.users;
  const detail =
    'Where no keyspace of the topology votes (raft, semisync), the only user is the one of auth.password in the topology';
  throw new KvorumError('unsupported_operation', detail);
}

/**
 * Returns the user control, which checks the client's rights again after waiting for password hashing and the leader.
 */
function usersFor(exchange: Exchange): UserControl {
  return usersOf(exchange.router).guardedBy(() => exchange.checkRights());
}

function idOf(exchange: Exchange): string {
  return exchange.parameter('id') ?? '';
}

function commandsIn(exchange: Exchange): readonly string[] {
  return commandsNamed(exchange.parameter('command') ?? '');
}

const ID = { path: { id: part.TEXT } } as const;
const PASSWORD = text('password', { writeOnly: true, description: '8 to 512 bytes' });

function roleNamed(name: string | undefined): UserRole | undefined {
  const role = USER_ROLES.find((one) => one === name);
  if (role !== undefined || name === undefined) return role;
  throw new KvorumError('bad_request', `role must be one of ${USER_ROLES.join(', ')}`);
}

const ROLE = converted(
  text('role', {
    enum: USER_ROLES,
    description: 'write includes read, and admin all others. backup takes backups and runs archivers',
  }),
  roleNamed,
);
const GRANT_FIELDS = {
  role: inQueryToo(ROLE),
  keyspace: inQueryToo(text('keyspace', { description: 'Absent: all keyspaces' })),
  prefix: inQueryToo(text('prefix', { description: 'Restricts the grant to keys with this prefix' })),
} as const;

const ROLE_MISSING = `"role" is missing: one of ${USER_ROLES.join(', ')}`;

type GrantValues = ValuesOf<typeof GRANT_FIELDS>;

function grantOf(exchange: Exchange, { keyspace, prefix, role }: GrantValues): Grant {
  if (role === undefined) throw new KvorumError('bad_request', ROLE_MISSING);
  if (isClusterWide(role) && (keyspace !== undefined || prefix !== undefined)) {
    throw new KvorumError(
      'bad_request',
      `The role ${role} is about the whole cluster: it takes neither keyspace nor prefix`,
    );
  }
  if (keyspace !== undefined && keyspaceOrDatabase(exchange.router, keyspace) === undefined) {
    throw new KvorumError('unknown_keyspace', `There is no keyspace ${JSON.stringify(keyspace)}`);
  }
  return { role, ...(keyspace !== undefined && { keyspace }), ...(prefix !== undefined && { prefix }) };
}

/** Refuses a role that the command rules which release 0.10 has stored for the user would cut down. */
function checkGrantable(exchange: Exchange, { role }: Grant): void {
  const name = idOf(exchange);
  const user = exchange.access.users.find((each) => each.name === name);
  if (user?.commands === undefined || role === 'backup' || (role !== 'admin' && !partialRoles(user).includes(role)))
    return;
  const detail = `The ACL rules of ${name} (${user.commands.join(' ')}) deny a part of the role ${role}: change them with ACL SETUSER`;
  throw new KvorumError('bad_request', detail);
}

const CREATE_FIELDS = {
  name: needed(text('name'), '"name" is missing'),
  password: PASSWORD,
  ...GRANT_FIELDS,
} as const;

function create(exchange: Exchange, { name, password, ...given }: ValuesOf<typeof CREATE_FIELDS>): void {
  const { access, system } = exchange.router;
  const isFirst = access.isOpen && system?.users.known.users.length === 0;
  const { localAddress, remoteAddress } = exchange.request.raw.socket;
  refuseFirstFrom(remoteAddress, localAddress, isFirst);
  const grant = grantOf(exchange, { ...given, role: given.role ?? (isFirst ? 'admin' : 'read') });
  const created = usersFor(exchange).create(name, password ?? null, [grant]);
  exchange.later(created, () => exchange.json(201, { user: name, grants: [grant], first: isFirst }));
}

/** Changes the user in the path, and responds with the user's new state. */
function change(exchange: Exchange, work: (users: UserControl, name: string) => Promise<void>): void {
  const users = usersFor(exchange);
  const name = idOf(exchange);
  const view = (): unknown => {
    const user = users.known.users.find((each) => each.name === name);
    return user === undefined ? { user: name } : userView(user, users.known.tokens);
  };
  exchange.jsonLater(work(users, name).then(view));
}

const LINES: Field<readonly string[]> = {
  body: {
    lines: {
      ...part.list(part.TEXT),
      writeOnly: true,
      description: 'The lines of an ACL file, or the reply of ACL LIST',
    },
  },
  isNeeded: true,
  read(_exchange, body) {
    const given = body === null ? undefined : member(body, 'lines');
    if (Array.isArray(given) && given.every((line) => typeof line === 'string')) return given;
    throw new KvorumError('bad_request', '"lines" must be a list of strings');
  },
};
const LOAD_FIELDS = {
  lines: LINES,
  isDryRun: flag('dry_run', { description: 'Make every check, and change nothing' }),
} as const;
/** The socket timeout of a load, in which each password takes a tenth of a second or more. */
const LOAD_MS = 30 * 60_000;

/** Replaces the users that the lines name. Nearly every Redis lists `default` with `nopass`, and a load must not open the cluster. */
function load(exchange: Exchange, { isDryRun, lines }: ValuesOf<typeof LOAD_FIELDS>): void {
  const { access } = exchange;
  const { localAddress, remoteAddress } = exchange.request.raw.socket;
  refuseFirstFrom(remoteAddress, localAddress, access.isOpen);
  const parsed = parseAclLines(lines);
  const last = (rules: readonly string[], kind: RegExp): string | undefined =>
    rules.findLast((rule) => kind.test(rule))?.toLowerCase();
  const skipped = parsed.filter(
    ({ name, rules }) =>
      name === DEFAULT_USER &&
      last(rules, /^(on|off|reset)$/i) === 'on' &&
      last(rules, /^([>#]|(nopass|resetpass|reset)$)/i) === 'nopass',
  );
  const edits = parsed
    .filter((line) => !skipped.includes(line))
    .map(({ name, number, rules }) => ({ name, number, rules: ['reset', ...rules], unstored: newAccount(name) }));
  exchange.extendTimeout(LOAD_MS);
  const loaded = usersFor(exchange).applyRules(edits, (account) => checkAccount(access, account), isDryRun);
  exchange.jsonLater(
    loaded.then((accounts) => ({
      users: accounts.map(({ after, before }) => ({
        ...userView(after.user, after.tokens),
        replaces: before !== null,
        revoked_tokens: (before?.tokens.length ?? 0) - after.tokens.length,
      })),
      skipped: skipped.map(({ name }) => name),
    })),
  );
}

function userView(stored: User, tokens: readonly Token[]): Record<string, unknown> {
  const { channels, commands, denied, disabled, grants, name, nopass, selectors } = stored;
  const rules = selectors && Buffer.from(describeSelectors(selectors), 'latin1').toString();
  const own = tokens.filter(({ user }) => user === name).length;
  return {
    user: name,
    grants,
    password: passwordsOf(stored).length > 0,
    disabled: disabled === true,
    tokens: own,
    ...(nopass && { nopass }),
    ...(rules !== undefined && { rules }),
    ...(denied && { denied }),
    ...(commands && { commands }),
    ...(channels && { channels }),
  };
}

function tokenView({ createdMs, expiresAtMs, id, label, user }: Token): Record<string, unknown> {
  return { id, user, label: label ?? null, created_ms: createdMs, expires_at_ms: expiresAtMs };
}

const GRANTS = part.list(part.object({ role: part.TEXT, keyspace: part.TEXT, prefix: part.TEXT }, ['role']));
const USER = {
  user: part.TEXT,
  grants: GRANTS,
  password: { ...part.FLAG, description: 'false: only tokens' },
  disabled: part.FLAG,
  tokens: part.COUNT,
} as const;
const TOKEN = {
  id: part.TEXT,
  user: part.TEXT,
  label: part.MAYBE_TEXT,
  created_ms: part.COUNT,
  expires_at_ms: part.MAYBE_COUNT,
} as const;
const USER_MEMBERS = {
  ...USER,
  nopass: { ...part.FLAG, description: 'Any password logs in; absent: false' },
  rules: { ...part.TEXT, description: 'The selectors of ACL SETUSER, which hold beside the grants; absent: none' },
  denied: { ...part.list(part.TEXT), description: 'The commands that the user is denied; absent: none' },
  commands: {
    ...part.list(part.TEXT),
    description: 'The command rules that release 0.10 has stored, which limit the grants; absent: none',
  },
  channels: {
    ...part.list(part.TEXT),
    description: 'The prefixes of its channels that release 0.10 has stored; absent: as its grants',
  },
} as const;
const USER_SCHEMA = part.object(USER_MEMBERS, Object.keys(USER));
const LOADED_USER = part.object({ ...USER_MEMBERS, replaces: part.FLAG, revoked_tokens: part.COUNT }, [
  ...Object.keys(USER),
  'replaces',
  'revoked_tokens',
]);
const DENIAL_FIELDS = { id: ID, command: { path: { command: { ...part.TEXT, enum: DENIABLE_NAMES } } } } as const;
const CHANGED = part.responses([400, 404, 409, 415, 503, 504], { 200: part.document('The user now', USER_SCHEMA) });

export const USER_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/users', {
    id: 'listUsers',
    needs: 'admin',
    tag: 'admin',
    summary: 'List the users and their roles',
    response: part.responses([400], {
      200: part.json('Read from the local state of this replica', { users: part.list(USER_SCHEMA) }),
    }),
    handle: (exchange) => {
      const { tokens, users } = usersFor(exchange).known;
      exchange.json(200, { users: users.map((user) => userView(user, tokens)) });
    },
  }),
  route('POST', '/admin/users', {
    id: 'createUser',
    needs: 'admin',
    tag: 'admin',
    summary: 'Create a user',
    description:
      'The first one has the role admin, and from then on everything needs a user; it is created over the loopback interface. Without a role, others get read.',
    fields: CREATE_FIELDS,
    response: part.responses([400, 403, 404, 409, 415, 503, 504], {
      201: part.json('Created', { user: part.TEXT, grants: GRANTS, first: part.FLAG }),
    }),
    handle: create,
  }),
  route('POST', '/admin/acl', {
    id: 'loadUsers',
    needs: 'admin',
    tag: 'admin',
    summary: 'Create or replace the users of an ACL file, all or none',
    description:
      'A replaced user loses its former rights, passwords and tokens. Other users stay. A line that gives default nopass is skipped.',
    fields: LOAD_FIELDS,
    bodyBytes: 'batch',
    response: part.responses([400, 403, 404, 409, 413, 415, 503, 504], {
      200: part.json('The users as the lines make them', {
        users: part.list(LOADED_USER),
        skipped: part.list(part.TEXT),
      }),
    }),
    handle: load,
  }),
  route('DELETE', '/admin/users/:id', {
    id: 'deleteUser',
    needs: 'admin',
    tag: 'admin',
    summary: 'Delete a user with all tokens; its connections are closed',
    fields: { id: ID },
    response: part.responses([400, 404, 409, 503, 504], { 200: part.json('Deleted', { user: part.TEXT }) }),
    handle: (exchange) => change(exchange, (users, name) => users.delete(name)),
  }),
  route('PUT', '/admin/users/:id/password', {
    id: 'setPassword',
    needs: 'user',
    isAudited: true,
    tag: 'admin',
    summary: 'Replace the passwords of a user by one',
    description: 'Users may set their own. The connections of the old passwords are closed; tokens stay.',
    fields: { id: ID, password: needed(PASSWORD, '"password" is missing') },
    response: CHANGED,
    handle: (exchange, { password }) => {
      const { principal } = exchange;
      const isOwn =
        principal.user === idOf(exchange) &&
        principal.token === null &&
        !exchange.access.needsNoPassword(idOf(exchange));
      if (!isOwn) exchange.checkRights = () => checkNeed(exchange, 'admin');
      exchange.checkRights();
      change(exchange, (users, name) => users.setPassword(name, password));
    },
  }),
  route('POST', '/admin/users/:id/grants', {
    id: 'grant',
    needs: 'admin',
    tag: 'admin',
    summary: 'Give a user a role',
    fields: { id: ID, ...GRANT_FIELDS, role: needed(ROLE, ROLE_MISSING) },
    response: CHANGED,
    handle: (exchange, values) => {
      const grant = grantOf(exchange, values);
      checkGrantable(exchange, grant);
      change(exchange, (users, name) => users.grant(name, grant));
    },
  }),
  route('DELETE', '/admin/users/:id/grants', {
    id: 'revoke',
    needs: 'admin',
    tag: 'admin',
    summary: 'Take a role away that was given with the same keyspace and prefix',
    fields: { id: ID, ...GRANT_FIELDS },
    bodyIs: 'optional',
    response: CHANGED,
    handle: (exchange, { keyspace, prefix, role }) => {
      if (role === undefined) throw new KvorumError('bad_request', ROLE_MISSING);
      const grant = { role, ...(keyspace !== undefined && { keyspace }), ...(prefix !== undefined && { prefix }) };
      change(exchange, (users, name) => users.revoke(name, grant));
    },
  }),
  route('PUT', '/admin/users/:id/denied/:command', {
    id: 'deny',
    needs: 'admin',
    tag: 'admin',
    summary: 'Deny a user a command and its HTTP equivalent, whatever its roles',
    description: 'flush stands for FLUSHALL and FLUSHDB, and dangerous for all the others too.',
    fields: DENIAL_FIELDS,
    response: CHANGED,
    handle: (exchange) => change(exchange, (users, name) => users.deny(name, commandsIn(exchange))),
  }),
  route('DELETE', '/admin/users/:id/denied/:command', {
    id: 'allow',
    needs: 'admin',
    tag: 'admin',
    summary: 'Lift a denial',
    fields: DENIAL_FIELDS,
    response: CHANGED,
    handle: (exchange) => change(exchange, (users, name) => users.allow(name, commandsIn(exchange))),
  }),
  route('GET', '/admin/tokens', {
    id: 'listTokens',
    needs: 'admin',
    tag: 'admin',
    summary: 'The tokens of all users, without what is secret in them',
    response: part.responses([400], { 200: part.json('Tokens', { tokens: part.list(part.record(TOKEN)) }) }),
    handle: (exchange) => exchange.json(200, { tokens: usersFor(exchange).known.tokens.map(tokenView) }),
  }),
  route('POST', '/admin/tokens', {
    id: 'createToken',
    needs: 'admin',
    tag: 'admin',
    summary: 'Create a token, with which a client may do what its user may',
    description: 'The token is in this answer and nowhere else.',
    fields: {
      user: needed(text('user'), '"user" is missing'),
      lifeMs: integer('ttl_ms', { minimum: 1, maximum: TTL_MS_MAX, description: 'Absent: it does not expire' }),
      label: text('label', { description: 'The purpose of the token' }),
    },
    response: part.responses([400, 404, 415, 503, 504], {
      201: part.json('Created', { id: part.TEXT, token: part.TEXT, user: part.TEXT, expires_at_ms: part.MAYBE_COUNT }),
    }),
    handle: (exchange, { label = null, lifeMs = null, user }) => {
      const created = usersFor(exchange).createToken(user, lifeMs, label?.slice(0, 128) ?? null);
      exchange.later(created, ({ expiresAtMs, id, token }) =>
        exchange.json(201, { id, token, user, expires_at_ms: expiresAtMs }),
      );
    },
  }),
  route('DELETE', '/admin/tokens/:id', {
    id: 'revokeToken',
    needs: 'admin',
    tag: 'admin',
    summary: 'Revoke a token, named by its id or by itself; its connections are closed',
    fields: { id: ID },
    response: part.responses([400, 404, 503, 504], { 200: part.json('Revoked', { revoked: part.TEXT }) }),
    handle: (exchange) => {
      const id = tokenId(idOf(exchange)) ?? idOf(exchange);
      exchange.jsonLater(
        usersFor(exchange)
          .revokeToken(id)
          .then(() => ({ revoked: id })),
      );
    },
  }),
];
