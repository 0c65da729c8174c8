import { Buffer } from 'node:buffer';
import { KvorumError } from '../base/errors/error.js';

/** A client's credentials: a user and password, or a token. */
export interface Credentials {
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
}

/** Builds the Authorization header; null without credentials. Throws `usage` for incomplete or conflicting ones. */
export function authorizationOf({ password, token, user }: Credentials): string | null {
  if (token !== undefined && (user !== undefined || password !== undefined)) {
    throw new KvorumError('usage', 'A client has a token, or a user and a password');
  }
  if (token !== undefined) {
    const trimmed = token.trim(); // A token that was read from a file ends with a newline.
    if (/^[\x21-\x7e]+$/.test(trimmed)) return `Bearer ${trimmed}`;
    throw new KvorumError('usage', 'The token contains invalid characters');
  }
  if (user === undefined && password === undefined) return null;
  if (user === undefined || password === undefined) {
    throw new KvorumError('usage', 'user and password go together');
  }
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
}

/** A grant of a role: `read`, `write`, or the cluster-wide `admin` and `backup`. */
export interface UserGrant {
  readonly role: 'read' | 'write' | 'admin' | 'backup';
  /** Limits the grant to one keyspace. By default it covers all. */
  readonly keyspace?: string;
  /** Limits the grant to keys with this prefix. */
  readonly prefix?: string;
}

export interface UserView {
  readonly user: string;
  readonly grants: readonly UserGrant[];
  /** Whether the user has a password. If not, only tokens authenticate it. */
  readonly password: boolean;
  readonly disabled: boolean;
  /** Set if any password logs in. */
  readonly nopass?: true;
  /** The selectors of ACL SETUSER, which hold beside the grants; absent if there are none. */
  readonly rules?: string;
  /** The Redis commands that the user is denied despite its grants; absent if there are none. */
  readonly denied?: readonly string[];
  /** The command rules that release 0.10 has stored, which limit the grants. */
  readonly commands?: readonly string[];
  /** The prefixes of the user's channels that release 0.10 has stored, the empty one for all. */
  readonly channels?: readonly string[];
  /** The number of the user's tokens. */
  readonly tokens: number;
}

export interface UsersLoaded {
  /** The users as the lines make them. A user that existed is replaced, and loses its tokens. */
  readonly users: readonly (UserView & { readonly replaces: boolean; readonly revoked_tokens: number })[];
  /** Has `default` if its line has `nopass`, which would let in every client. */
  readonly skipped: readonly string[];
}

export interface NewUser extends Partial<UserGrant> {
  readonly name: string;
  readonly password?: string;
}

export interface UserCreated {
  readonly user: string;
  readonly grants: readonly UserGrant[];
  /** Whether this is the first user, whose creation turns authentication on. */
  readonly first: boolean;
}

export interface TokenView {
  readonly id: string;
  readonly user: string;
  readonly label: string | null;
  readonly created_ms: number;
  /** The expiry in Unix milliseconds; null for none. */
  readonly expires_at_ms: number | null;
}

export interface TokenCreated {
  readonly id: string;
  /** The secret token, which is returned only this once. */
  readonly token: string;
  readonly user: string;
  readonly expires_at_ms: number | null;
}
