import { KvorumError } from '../base/errors/error.js';
import { isAdmin, isBackupGrant, type Grant } from './grants.js';
import { Rights } from './rights.js';
import { selectorsOf } from './role-selectors.js';
import type { Password, PasswordHash } from './secrets.js';
import type { Selector } from './selectors.js';

/** A user as the system group stores it. Its rights are those of `selectorsOf` in role-selectors.ts. */
export interface User {
  readonly name: string;
  /** A hash of the password itself: that of the topology, of `reset-admin`, or from below feature level 10. */
  readonly password: PasswordHash | null;
  /** The hashes of the SHA-256 of its other passwords. */
  readonly hashes?: readonly PasswordHash[];
  /** Set if any password logs in. */
  readonly nopass?: true;
  /** The selectors of ACL SETUSER, beside which the grants hold. */
  readonly selectors?: readonly Selector[];
  readonly grants: readonly Grant[];
  /** The commands that the user may not run despite its selectors and grants (denied-commands.ts); absent if there are none. */
  readonly denied?: readonly string[];
  /** Stored by release 0.10: the command rules outside of which the grants give nothing. */
  readonly commands?: readonly string[];
  /** Stored by release 0.10: the prefixes of the user's channels, the empty one for all. */
  readonly channels?: readonly string[];
  /** Set while the user may not authenticate. */
  readonly disabled?: true;
}

/** An API token, which carries the rights of its user. */
export interface Token {
  readonly id: string;
  readonly user: string;
  readonly hash: string;
  readonly createdMs: number;
  /** Expiry time in Unix milliseconds; null if the token never expires. */
  readonly expiresAtMs: number | null;
  /** A free-text description of the token's purpose. */
  readonly label?: string;
}

/** The cluster's replicated users and tokens. A user's creation revision distinguishes reuses of one name. */
export interface KnownUsers {
  readonly users: readonly (User & { readonly created: number })[];
  readonly tokens: readonly Token[];
  /** The secret with which replicas sign requests to each other; null until the first user exists. */
  readonly secret: string | null;
}

export function passwordsOf({ hashes = [], password }: User): readonly Password[] {
  return [
    ...(password === null ? [] : [{ ...password, isOfSha256: false }]),
    ...hashes.map((each) => ({ ...each, isOfSha256: true })),
  ];
}

/** A copy of `user` with exactly these passwords, of which at most one is not hashed by its SHA-256. */
export function withPasswords({ hashes: _before, ...user }: User, passwords: readonly Password[]): User {
  const stored = (wanted: boolean): readonly PasswordHash[] =>
    passwords.flatMap(({ isOfSha256, ...hash }) => (isOfSha256 === wanted ? hash : []));
  const hashes = stored(true);
  return { ...user, password: stored(false)[0] ?? null, ...(hashes.length > 0 && { hashes }) };
}

/** True if the user can log in by password, and has all commands and keys. */
export function managesUsers(user: User): boolean {
  const mayBe = user.disabled !== true && (isAdmin(user.grants) || user.selectors !== undefined);
  return mayBe && passwordsOf(user).length > 0 && new Rights(selectorsOf(user)).isAdmin;
}

/** True if the user has a field that release 0.10 would ignore. */
export function needsAclLevel({ hashes, nopass, selectors }: User): boolean {
  return hashes !== undefined || nopass !== undefined || selectors !== undefined;
}

/** True if the user has the rules of release 0.10 about commands or channels, or the role backup. */
export function hasRules({ channels, commands, grants }: User): boolean {
  return channels !== undefined || commands !== undefined || grants.some(isBackupGrant);
}

export const USERS_MAX = 10_000;
export const TOKENS_MAX = 10_000;
const USER_NAME = /^[A-Za-z0-9._@-]{1,64}$/;

/** Redis takes any name without white space. A name outside ASCII would be stored under a key that another one may have. */
export function checkAclName(name: string): void {
  if (!/^[!-}][!-~]{0,63}$/.test(name))
    throw new KvorumError(
      'bad_request',
      'The name of a user has 1 to 64 printable ASCII characters, without a space or a leading ~',
    );
}

export function checkedUserName(name: unknown): string {
  if (typeof name === 'string' && USER_NAME.test(name)) return name;
  throw new KvorumError('bad_request', 'The name of a user has 1 to 64 characters A-Z a-z 0-9 . _ @ -');
}
