/** Helpers with which commands change keys and publish the matching keyspace events. */
import type { Item, KeyEvent, KeyString } from '../kv/types.js';
import type { Transaction } from './types.js';

/** An event of class `g` in notify-keyspace-events: it applies to keys of any type. */
export function genericEvent(name: string): KeyEvent {
  return { type: 'g', name };
}

/** An event of class `$` in notify-keyspace-events: a string has changed. */
export function stringEvent(name: string): KeyEvent {
  return { type: '$', name };
}

export function setEvent(name: string): KeyEvent {
  return { type: 's', name };
}

export function streamEvent(name: string): KeyEvent {
  return { type: 't', name };
}

/** Events that commands of several files, and operations, publish. */
export const EVENT = {
  set: stringEvent('set'),
  incrby: stringEvent('incrby'),
  append: stringEvent('append'),
  del: genericEvent('del'),
  expire: genericEvent('expire'),
  persist: genericEvent('persist'),
  created: { type: 'n', name: 'new' },
} as const;

/**
 * Publishes `new` for a key that is about to be replaced as a whole, which Redis deletes and creates again. The lookup
 * is left out below level 2, whose logged transactions must be charged as they were.
 */
export function notifyReplaced(tx: Transaction, key: KeyString): void {
  if (tx.level >= 2 && tx.has(key)) tx.notify(EVENT.created, key);
}

/** The time up to which expiries have passed. It always reads the time, which makes the group log timestamps. */
export function expiryTimeOf({ isImporting, nowMs }: Pick<Transaction, 'isImporting' | 'nowMs'>): number {
  return isImporting === true ? 0 : nowMs;
}

/** The time from which a new time to live counts (replica/groups/common/TIME.md). */
export function ttlStartOf({ leadMs = 0, nowMs }: Pick<Transaction, 'leadMs' | 'nowMs'>): number {
  return nowMs + leadMs;
}

/** Deletes the key and publishes `del`. Returns false if the key did not exist. */
export function remove(tx: Transaction, key: KeyString): boolean {
  const existed = tx.delete(key);
  if (existed) tx.notify(EVENT.del, key);
  return existed;
}

/** As `remove`, for a key that gets an absolute expiry in the past, perhaps with a new value. */
export function removeExpired(tx: Transaction, key: KeyString, expiresAtMs: number, value?: Uint8Array): boolean {
  const existed = tx.deleteExpired?.(key, expiresAtMs, value) ?? tx.delete(key);
  if (existed) tx.notify(EVENT.del, key);
  return existed;
}

/** Stores a value and returns true. If its expiry has already passed, removes the key and returns false. */
export function putUnlessExpired(
  tx: Transaction,
  key: KeyString,
  value: Uint8Array,
  expiresAtMs: number | null,
): boolean {
  const isLive = expiresAtMs === null || expiresAtMs > expiryTimeOf(tx);
  if (isLive) tx.put(key, value, expiresAtMs);
  else removeExpired(tx, key, expiresAtMs, value);
  return isLive;
}

/** Replaces the value of `before`, keeps its expiry and publishes `event`. */
export function update(tx: Transaction, key: KeyString, value: Uint8Array, before: Item | null, event: KeyEvent): void {
  tx.put(key, value, before?.expiresAtMs ?? null);
  tx.notify(event, key);
}
