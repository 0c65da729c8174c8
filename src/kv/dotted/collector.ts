import { isKvorumError } from '../../base/errors/error.js';
import { assert } from '../../base/assert.js';
import type { KeyString } from '../types.js';
import {
  hasValue,
  isExpired,
  isTombstone,
  isVisible,
  itemOf,
  versionsOf,
  type DottedItem,
  type Version,
} from './item.js';
import { markKey, parseMark } from '../marks.js';
import type { DottedState } from './state.js';
import { LIMITS } from '../../base/limits.js';

/**
 * Garbage-collects tombstones and expired values with counters up to `counter`, which every member has applied (rule
 * G6). Values that expire later are indexed by expiry time, and those that expired up to `fromMs` are kept.
 * `collectedTo` tracks the progress, so members with the same `collectedTo` always have comparable range hashes.
 * Returns true when no work is left.
 */
export function collect(state: DottedState, counter: number, nowMs: number, limit: number, fromMs: number): boolean {
  assert(limit >= 1, 'a garbage collection step has a positive limit');
  const to = Math.max(counter, state.collectedTo);
  const stable = walk(state.garbage.cursor('', markKey(to + 1, '')), limit);
  const upTo = stable.isDone ? to : stable.last;
  if (stable.keys.size > 0 || upTo > state.collectedTo) removeFrom(state, stable.keys, upTo, fromMs, nowMs);
  if (!stable.isDone) return false;
  if (fromMs >= nowMs) return true;
  const expired = walk(state.expiring.cursor(markKey(fromMs + 1, ''), markKey(nowMs + 1, '')), limit);
  if (expired.keys.size > 0) removeFrom(state, expired.keys, upTo, fromMs, nowMs);
  return expired.isDone;
}

/** A long key counts as several, so that a bound on keys also bounds their bytes. */
function weightOf({ length }: KeyString): number {
  return Math.ceil(length / LIMITS.shortKeyBytes);
}

type MarkCursor = ReturnType<DottedState['garbage']['cursor']>;

/**
 * Reads the keys of about `limit` marks, never separating marks with the same number. `last` is the last mark's number.
 */
function walk(cursor: MarkCursor, limit: number): { keys: Set<KeyString>; last: number; isDone: boolean } {
  const keys = new Set<KeyString>();
  let last = 0;
  let weight = 0;
  try {
    for (; cursor.key !== null; cursor.advance()) {
      const { number, key } = parseMark(cursor.key);
      if (weight >= limit && number !== last) return { keys, last, isDone: false };
      if (!keys.has(key)) weight += weightOf(key);
      keys.add(key);
      last = number;
    }
    return { keys, last, isDone: true };
  } finally {
    cursor.close();
  }
}

function removeFrom(
  state: DottedState,
  keys: ReadonlySet<KeyString>,
  upTo: number,
  fromMs: number,
  nowMs: number,
): void {
  const isOver = (version: Version): boolean => isExpired(version, nowMs) && version.expiresAtMs > fromMs;
  const changes = new Map<KeyString, DottedItem | null>();
  for (const key of keys) {
    const item = state.items.find(key);
    assert(item !== null, 'a mark belongs to an item');
    const kept = versionsOf(item).filter(
      (version) => version.counter > upTo || !(isTombstone(version) || isOver(version)),
    );
    changes.set(key, itemOf(kept, item.pending));
  }
  state.collect(Math.max(upTo, state.collectedTo), changes);
}

/** The most index records that `countExpired` inspects. Further expired keys count as live until they are collected. */
const COUNTED_MAX = 10_000;

/** Counts the keys that are invisible to clients but not collected yet. Those behind a damaged block count as live. */
export function countExpired(state: DottedState, nowMs: number): number {
  const expired = new Set<KeyString>();
  let left = COUNTED_MAX;
  const count = (cursor: ReturnType<DottedState['garbage']['cursor']>): void => {
    try {
      for (; cursor.key !== null && left > 0; cursor.advance()) {
        const { key } = parseMark(cursor.key);
        left -= weightOf(key);
        const item = state.items.find(key);
        if (item !== null && hasValue(item) && !versionsOf(item).some((each) => isVisible(each, nowMs)))
          expired.add(key);
      }
    } finally {
      cursor.close();
    }
  };
  try {
    count(state.expiring.cursor('', markKey(nowMs + 1, '')));
    count(state.garbage.cursor('', null));
  } catch (error) {
    // Status and metrics must work for a damaged copy too. The store reports the damage itself.
    if (!isKvorumError(error) || error.code !== 'checkpoint_corrupt') throw error;
  }
  return expired.size;
}
