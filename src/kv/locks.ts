/** The leases of locks, elections and registrations (LEASES.md), which a cache keeps (eviction/DESIGN.md). */
import { LIMITS } from '../base/limits.js';
import { QUEUED_DIGITS, queuedKey } from '../base/queued-key.js';
import { LEASES_LEVEL } from './feature-level.js';
import type { Command, Item, KeyString, Operation, Renewal } from './types.js';

/** The key of a lease of the clients of 0.2 to 0.5: any `keyPrefix`, the kind, the name, and 9 bytes in base64url. */
const RELEASED_KEY = /(lock|election):\{[^{}]+\}:[\w-]{12}$/;

/** Only the lease of an election has a value. */
export function hasReleasedForm(key: KeyString, valueBytes: number): boolean {
  const kind = RELEASED_KEY.exec(key)?.[1];
  return kind === 'election' || (kind === 'lock' && valueBytes === 0);
}

/** True for a put with which a client of 0.2 to 0.5 took or renewed a lease. Below ASKED_LOCKS_LEVEL, such a put gets the lock mark. */
export function resemblesLease({ condition, key, ttlMs, value }: Extract<Operation, { op: 'put' }>): boolean {
  const isLeased = ttlMs !== undefined && (condition?.kind === 'absent' || condition?.kind === 'revision');
  return isLeased && hasReleasedForm(key, value.length);
}

/** True for a marked item, and for a possible lease that was written up to `unmarkedRevision`, before there were marks. */
export function holdsLock(key: KeyString, item: Item, unmarkedRevision: number): boolean {
  if (item.modRevision > unmarkedRevision) return item.isLock === true;
  return item.expiresAtMs !== undefined && item.type === undefined && hasReleasedForm(key, item.end - item.start);
}

/** True for the operations of a command that renews leases. */
export function areRenewals(operations: readonly Operation[]): operations is readonly Renewal[] {
  return operations[0]?.op === 'renew';
}

/** False if a command has a lease or a renewal below LEASES_LEVEL, with a guard, or beside another kind of operation. */
export function hasValidLeases({
  guards,
  level = 0,
  operations,
  otherwise,
}: Pick<Command, 'guards' | 'level' | 'operations' | 'otherwise'>): boolean {
  if (otherwise?.some(isOfLease) === true) return false;
  if (!operations.some(isOfLease)) return true;
  if (level < LEASES_LEVEL || guards !== undefined) return false;
  const [put] = operations;
  if (put?.op !== 'put') return operations.every(({ op }) => op === 'renew');
  const hasRoom = put.lease !== 'queued' || put.key.length > QUEUED_DIGITS;
  return operations.length === 1 && put.isLock === true && put.ttlMs !== undefined && hasRoom;
}

function isOfLease(operation: Operation): boolean {
  return operation.op === 'put' ? operation.lease !== undefined : operation.op === 'renew';
}

/** True for the operations of a command that joins the queue of a lock. */
export function joinsQueue([first]: readonly Operation[]): boolean {
  return first?.op === 'put' && first.lease === 'queued';
}

/** The operations of a command that takes `revision`, with the final key of a queued lease. */
export function withQueuedKey(operations: readonly Operation[], revision: number): readonly Operation[] {
  if (!joinsQueue(operations)) return operations;
  return operations.map((put) => ({ ...put, key: queuedKey(put.key.slice(0, -QUEUED_DIGITS), revision) }));
}

/** The live `item` of a renewal's key after that renewal at `timeMs`; null if the item is not the lease. */
export function renewed(item: Item | null, { revision, ttlMs }: Renewal, timeMs: number): Item | null {
  if (item?.isLock !== true || item.modRevision !== revision) return null;
  // A put with the lock mark may have any value.
  if (item.end - item.start > LIMITS.leaseValueBytes) return null;
  return { ...item, expiresAtMs: Math.min(timeMs + ttlMs, Number.MAX_SAFE_INTEGER) };
}

/** The item with its true expiry in a group that has had `downtimeMs` in all. Only a registration differs from its stored form. */
export function prolonged(item: Item, downtimeMs: number): Item {
  if (item.downtimeMs === undefined || item.downtimeMs >= downtimeMs) return item;
  const expiresAtMs = Math.min((item.expiresAtMs ?? 0) + downtimeMs - item.downtimeMs, Number.MAX_SAFE_INTEGER);
  return { ...item, expiresAtMs, downtimeMs };
}

/** What a marked item is for its readers; undefined for any other item. The key of an election counts as a lock. */
export function leaseOf({ downtimeMs, isLock }: Item): 'lock' | 'registration' | undefined {
  if (isLock !== true) return undefined;
  return downtimeMs === undefined ? 'lock' : 'registration';
}

/**
 * True for a lease that `POST /kv/{key}/lease` has created, and whose owner therefore renews it without events: a
 * registration, or a queued key such as `lock:{a}:~0000000000000042`, which ends in the revision that created it.
 * The owner of any other marked key renews with puts, and each put is an event with the new expiry.
 */
function isRenewedSilently(key: KeyString, item: Item): boolean {
  if (item.downtimeMs !== undefined) return true;
  return key.endsWith(queuedKey('', item.createRevision));
}

/**
 * The item as a watch reports it: without the marks, and without the expiry if renewals move it silently. A watcher such
 * as a mirror would keep the first expiry, and take a living lease for expired. The end of a lease is an event.
 */
export function asWatched(key: KeyString, item: Item): Item {
  if (item.isLock !== true) return item;
  const { downtimeMs: _downtimeMs, expiresAtMs, isLock: _isLock, ...timeless } = item;
  return expiresAtMs === undefined || isRenewedSilently(key, item) ? timeless : { ...timeless, expiresAtMs };
}
