import { KvorumError } from '../base/errors/error.js';
import { CHANNELS } from './denied-commands.js';
import { isAdmin, isBackupGrant, type Grant } from './grants.js';
import type { PasswordHash } from './secrets.js';

export interface User {
  readonly name: string;
  /** The user's password hash; null if the user authenticates only with tokens. */
  readonly password: PasswordHash | null;
  readonly grants: readonly Grant[];
  /** The commands that the user may not run despite its grants (denied-commands.ts); absent if there are none. */
  readonly denied?: readonly string[];
  /** The rules of ACL SETUSER (command-rules.ts), outside of which the user runs no command; absent if its grants decide. */
  readonly commands?: readonly string[];
  /** The prefixes of the user's channels, the empty one for all; absent if its grants decide. */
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

/** True if the user can log in by password and manage the users. */
export function managesUsers({ commands, denied = [], disabled, grants, password }: User): boolean {
  const hasAllCommands = commands === undefined && denied.every((name) => name === CHANNELS);
  return isAdmin(grants) && hasAllCommands && password !== null && disabled !== true;
}

/** True if the user has rules about commands or channels, or the role backup. */
export function hasRules({ channels, commands, grants }: User): boolean {
  return channels !== undefined || commands !== undefined || grants.some(isBackupGrant);
}

export const USERS_MAX = 10_000;
export const TOKENS_MAX = 10_000;
const USER_NAME = /^[A-Za-z0-9._@-]{1,64}$/;

export function checkedUserName(name: unknown): string {
  if (typeof name === 'string' && USER_NAME.test(name)) return name;
  throw new KvorumError('bad_request', 'The name of a user has 1 to 64 characters A-Z a-z 0-9 . _ @ -');
}
