import { isKeyspaceOrLike } from '../base/databases.js';

/** The roles in ascending order; each includes the rights of those before it. */
export const ROLES = ['read', 'write', 'admin'] as const;
export type Role = (typeof ROLES)[number];

/** The roles that a user can be given. `backup` stands beside the others: it copies the whole cluster, and covers no key or channel. */
export const USER_ROLES = [...ROLES, 'backup'] as const;
export type UserRole = (typeof USER_ROLES)[number];

/** One permission of a user: a role, optionally limited to a keyspace and a key prefix. */
export interface Grant {
  readonly role: UserRole;
  /** The keyspace to which the grant is limited; absent means all keyspaces. */
  readonly keyspace?: string;
  /** The key prefix to which the grant is limited; absent means all keys. */
  readonly prefix?: string;
}

/** True for the roles that take neither a keyspace nor a prefix. */
export function isClusterWide(role: UserRole): boolean {
  return role === 'admin' || role === 'backup';
}

export function isBackupGrant({ role }: Grant): boolean {
  return role === 'backup';
}

export type KeyGrant = Grant & { readonly role: Role };

/** The grants that cover keys and channels. */
export function keyGrants(grants: readonly Grant[]): readonly KeyGrant[] {
  return grants.filter((grant): grant is KeyGrant => !isBackupGrant(grant));
}

/** The grants that apply to a keyspace. A grant for the default keyspace also covers the undeclared databases. */
export function grantsIn(grants: readonly Grant[], keyspace: string): readonly KeyGrant[] {
  return keyGrants(grants).filter((grant) => isKeyspaceOrLike(keyspace, grant.keyspace ?? keyspace));
}

/** True if one of the prefixes covers every key in [start, end); a null `end` means no upper bound. */
export function coversRange(prefixes: readonly string[], start: string, end: string | null): boolean {
  return prefixes.some((prefix) => {
    if (!start.startsWith(prefix) || end === null) return false;
    const after = endOfPrefix(prefix);
    return after === null || end <= after;
  });
}

/** The smallest byte string above all that start with `prefix`; null if there is none. */
function endOfPrefix(prefix: string): string | null {
  const kept = prefix.replace(/\xff+$/, '');
  if (kept === '') return null;
  return kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

export function sameGrant(one: Grant, other: Grant): boolean {
  return one.role === other.role && one.keyspace === other.keyspace && one.prefix === other.prefix;
}

/** True if a grant has the admin role, which always applies to the whole cluster. */
export function isAdmin(grants: readonly Grant[]): boolean {
  return grants.some(({ role }) => role === 'admin');
}
