/** Recognizes the leases of locks and elections (client/lease.ts), which a cache keeps (eviction/DESIGN.md). */
import type { Item, KeyString, Operation } from './types.js';

/** The key of a lease of the clients of 0.2 to 0.5: any `keyPrefix`, the kind, the name, and 9 bytes in base64url. */
const RELEASED_KEY = /(lock|election):\{[^{}]+\}:[\w-]{12}$/;

/** Only the lease of an election has a value. */
export function hasReleasedForm(key: KeyString, valueBytes: number): boolean {
  const kind = RELEASED_KEY.exec(key)?.[1];
  return kind === 'election' || (kind === 'lock' && valueBytes === 0);
}

/** True for a put that asks for the lock mark, or with which a client of 0.2 to 0.5 takes or renews a lease. */
export function writesLock({ condition, isLock, key, ttlMs, value }: Extract<Operation, { op: 'put' }>): boolean {
  if (isLock === true) return true;
  const isLeased = ttlMs !== undefined && (condition?.kind === 'absent' || condition?.kind === 'revision');
  return isLeased && hasReleasedForm(key, value.length);
}

/** True for a marked item, and for a possible lease that was written up to `unmarkedRevision`, before there were marks. */
export function holdsLock(key: KeyString, item: Item, unmarkedRevision: number): boolean {
  if (item.modRevision > unmarkedRevision) return item.isLock === true;
  return item.expiresAtMs !== undefined && item.type === undefined && hasReleasedForm(key, item.end - item.start);
}
