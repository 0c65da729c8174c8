import { Buffer } from 'node:buffer';
import { KvorumError } from '../base/errors/error.js';

/** How a client says who it is. */
export interface Credentials {
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
}

/** The header Authorization; null: none. Throws `usage` for half a pair. */
export function authorizationOf({ password, token, user }: Credentials): string | null {
  if (token !== undefined && (user !== undefined || password !== undefined)) {
    throw new KvorumError('usage', 'A client has a token, or a user and a password');
  }
  if (token !== undefined) {
    const trimmed = token.trim(); // A token that was read from a file ends with a newline.
    if (/^[\x21-\x7e]+$/.test(trimmed)) return `Bearer ${trimmed}`;
    throw new KvorumError('usage', 'The token has characters that no token has');
  }
  if (user === undefined && password === undefined) return null;
  if (user === undefined || password === undefined) {
    throw new KvorumError('usage', 'user and password go together');
  }
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
}

/** What a user may do: `read`, `write` or `admin`, which is about the whole cluster. */
export interface UserGrant {
  readonly role: 'read' | 'write' | 'admin';
  /** All keyspaces when absent. */
  readonly keyspace?: string;
  /** Only keys that begin with it. */
  readonly prefix?: string;
}

export interface UserView {
  readonly user: string;
  readonly grants: readonly UserGrant[];
  /** False: only tokens. */
  readonly password: boolean;
  readonly disabled: boolean;
  /** How many the user has. */
  readonly tokens: number;
}

export interface NewUser extends Partial<UserGrant> {
  readonly name: string;
  readonly password?: string;
}

export interface UserCreated {
  readonly user: string;
  readonly grants: readonly UserGrant[];
  /** From now on everything needs a user. */
  readonly first: boolean;
}

export interface TokenView {
  readonly id: string;
  readonly user: string;
  readonly label: string | null;
  readonly created_ms: number;
  /** Null: never. */
  readonly expires_at_ms: number | null;
}

export interface TokenCreated {
  readonly id: string;
  /** Shown here, and nowhere else. */
  readonly token: string;
  readonly user: string;
  readonly expires_at_ms: number | null;
}
