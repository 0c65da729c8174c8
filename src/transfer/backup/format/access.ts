import { Buffer } from 'node:buffer';
import { isCommandRule } from '../../../access/command-rules.js';
import { CHANNELS, DENIABLE, withDenied } from '../../../access/denied-commands.js';
import { isClusterWide, USER_ROLES, type Grant } from '../../../access/grants.js';
import type { PasswordHash } from '../../../access/secrets.js';
import { areSelectors } from '../../../access/selectors.js';
import { hasRules, type Token, type User } from '../../../access/users.js';
import { KvorumError } from '../../../base/errors/error.js';

/** Users and tokens as a backup holds them: with the hashes of their secrets, never the secrets. */
export interface SavedUsers {
  readonly users: readonly User[];
  readonly tokens: readonly Token[];
}

const HASH_BYTES = 32;
const SALT_BYTES = 16;
/** Maximum scrypt cost of a restored hash, twice Kvorum's own. A login takes 1 KiB of memory per unit. */
const COST_MAX = 2 ** 16;
const LABEL_CHARS_MAX = 128;

/** Validates saved users and tokens, dropping unknown fields. Throws `bad_request` without revealing a hash. */
export function checkedUsers(users: unknown, tokens: unknown): SavedUsers {
  return { users: listOf('users', users).map(checkedUser), tokens: listOf('tokens', tokens).map(checkedToken) };
}

function need(isSo: boolean, what: string): asserts isSo {
  if (!isSo) throw new KvorumError('bad_request', `Invalid ${what}`);
}

function listOf(what: string, value: unknown): readonly unknown[] {
  need(Array.isArray(value), `list of ${what}`);
  return value;
}

function membersOf(what: string, value: unknown): Readonly<Record<string, unknown>> {
  need(typeof value === 'object' && value !== null, what);
  return value as Record<string, unknown>;
}

function isBase64(value: unknown, bytes: number): value is string {
  if (typeof value !== 'string') return false;
  const decoded = Buffer.from(value, 'base64');
  return decoded.length === bytes && decoded.toString('base64') === value;
}

function isTime(value: unknown): value is number {
  return typeof value === 'number' && value >= 0 && value <= 8.64e15; // The upper limit of a JavaScript Date.
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function isTextOrAbsent(value: unknown): value is string | undefined {
  return value === undefined || typeof value === 'string';
}

/**
 * A user as backups hold and send it. Earlier releases drop unknown fields, so the grants of a user with denials, ACL rules or the role backup
 * move into one, too: such a release then restores the user without rights, and not without its restrictions.
 */
export function savedUser(user: User): User {
  const { channels, commands, denied, grants, ...rest } = user;
  const field = hasRules(user) ? 'ruled' : 'restricted';
  const saved = { ...rest, grants: [], [field]: { grants, denied, commands, channels } };
  return denied === undefined && !hasRules(user) ? user : saved;
}

/** ACL SETUSER of release 0.10 has stored users of any name. */
function checkedName(value: unknown): string {
  need(isText(value), 'name of a user');
  return value;
}

function checkedUser(value: unknown): User {
  const members = membersOf('user', value);
  const {
    disabled,
    hashes,
    name: given,
    nopass,
    password,
    selectors,
    restricted = members,
    ruled = restricted,
  } = members;
  const name = checkedName(given);
  const { channels, commands: rules, denied = [], grants } = membersOf(`restrictions of user ${name}`, ruled);
  need(rules === undefined || (Array.isArray(rules) && rules.every(isCommandRule)), `ACL rule of user ${name}`);
  need(channels === undefined || (Array.isArray(channels) && channels.every(isText)), `channel of user ${name}`);
  const commands = listOf(`denied commands of user ${name}`, denied);
  need(
    commands.every(
      (command): command is string => typeof command === 'string' && (DENIABLE.has(command) || command === CHANNELS),
    ),
    `denied command of user ${name}`,
  );
  need(disabled === undefined || typeof disabled === 'boolean', `"disabled" of user ${name}`);
  need(nopass === undefined || nopass === true, `"nopass" of user ${name}`);
  need(selectors === undefined || areSelectors(selectors), `selector of user ${name}`);
  const user: User = {
    name,
    password: password === null ? null : checkedHash(`password hash of user ${name}`, password),
    grants: listOf(`grants of user ${name}`, grants).map((grant) => checkedGrant(`grant of user ${name}`, grant)),
    ...(hashes !== undefined && {
      hashes: listOf(`passwords of user ${name}`, hashes).map((hash) =>
        checkedHash(`password hash of user ${name}`, hash),
      ),
    }),
    ...(nopass !== undefined && { nopass }),
    ...(selectors !== undefined && { selectors }),
    ...(rules !== undefined && { commands: rules }),
    ...(channels !== undefined && { channels }),
    ...(disabled === true && { disabled }),
  };
  return withDenied(user, commands);
}

function checkedHash(what: string, value: unknown): PasswordHash {
  const { cost, hash, salt } = membersOf(what, value);
  need(typeof cost === 'number' && cost >= 16 && cost <= COST_MAX && Number.isInteger(Math.log2(cost)), what);
  need(isBase64(salt, SALT_BYTES) && isBase64(hash, HASH_BYTES), what);
  return { cost, salt, hash };
}

function checkedGrant(what: string, value: unknown): Grant {
  const { keyspace, prefix, role: given } = membersOf(what, value);
  const role = USER_ROLES.find((each) => each === given);
  need(role !== undefined && isTextOrAbsent(keyspace) && isTextOrAbsent(prefix), what);
  need(!isClusterWide(role) || (keyspace === undefined && prefix === undefined), what);
  return { role, ...(keyspace !== undefined && { keyspace }), ...(prefix !== undefined && { prefix }) };
}

function checkedToken(value: unknown): Token {
  const { createdMs, expiresAtMs, hash, id, label, user } = membersOf('token', value);
  need(typeof id === 'string' && /^[A-Za-z0-9]{8}$/.test(id), 'id of a token');
  need(isBase64(hash, HASH_BYTES) && isTime(createdMs) && (expiresAtMs === null || isTime(expiresAtMs)), `token ${id}`);
  need(isTextOrAbsent(label) && (label?.length ?? 0) <= LABEL_CHARS_MAX, `label of token ${id}`);
  return { id, user: checkedName(user), hash, createdMs, expiresAtMs, ...(label !== undefined && { label }) };
}
