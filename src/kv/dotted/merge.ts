import type { OriginId } from '../../base/brand.js';
import { covers, type Dot, type Vector } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import type { ConflictLog } from './conflict-log.js';
import { compareVersions, DELETED, isSameWrite, isVisible, itemOf, versionsOf, type Version } from './item.js';
import type { SeenMatrix } from './seen-rows.js';
import type { DottedState } from './state.js';

/** A conflict resolution strategy. */
export interface Merge {
  /**
   * Applies a write that supersedes `context`. Returns true if the key had a value; for a delete, one that it removes.
   */
  take(key: KeyString, version: Version, context: readonly Dot[] | undefined): boolean;
  /**
   * The number of writes ignored because they claimed another write's timestamp, which means that an origin was used
   * twice (rule G2).
   */
  quarantined: number;
}

/** Last-writer-wins: the greater Lamport timestamp wins, regardless of arrival order. */
export class LastWriter implements Merge {
  quarantined = 0;
  readonly #state: DottedState;
  readonly #conflicts: ConflictLog;

  constructor(state: DottedState, conflicts: ConflictLog) {
    this.#state = state;
    this.#conflicts = conflicts;
  }

  take(key: KeyString, version: Version): boolean {
    const state = this.#state;
    const before = state.items.peek(key);
    if (before === null) {
      state.replace(key, null, version);
      return false;
    }
    const order = version.counter - before.counter || compareVersions(version, before);
    if (order > 0) {
      if (before.write.origin !== version.write.origin) this.#conflicts.replaced(key, version, before);
      state.replace(key, before, version);
    } else if (order < 0) {
      this.#conflicts.lost(key, before, version);
    } else if (!isSameWrite(before, version)) {
      this.quarantined++;
    }
    return isVisible(before, state.nowMs);
  }
}

export const BATCH_SIBLINGS_MAX = 8;

/**
 * Keeps concurrent versions side by side, using dotted version vectors (rule G10). The vector of the whole state
 * replaces per-key vectors, so an item carries only dots.
 *
 * A write supersedes the versions that its context covers. Without a context, a put adds a sibling, as in Riak, and a
 * delete supersedes all that its origin had seen. A context may name writes that have not arrived: they are remembered
 * as pending and dropped on arrival.
 *
 * One batch keeps at most BATCH_SIBLINGS_MAX context-free puts of a key; the oldest goes to the conflict log. That
 * depends on the batch alone, so all replicas agree. Across batches, the accepting replica bounds siblings by adding a
 * context.
 */
export class Siblings implements Merge {
  quarantined = 0;
  readonly #state: DottedState;
  readonly #conflicts: ConflictLog;
  readonly #vector: Vector;
  readonly #seen: SeenMatrix;

  /** Creates the strategy. At each write, `vector` and `seen` must already include the batch that is being applied. */
  constructor(state: DottedState, conflicts: ConflictLog, vector: Vector, seen: SeenMatrix) {
    this.#state = state;
    this.#conflicts = conflicts;
    this.#vector = vector;
    this.#seen = seen;
  }

  take(key: KeyString, version: Version, given: readonly Dot[] | undefined): boolean {
    const context = given ?? [];
    const before = this.#state.items.peek(key);
    if (before === null && context.length === 0) {
      this.#state.replace(key, null, version);
      return false;
    }
    const versions = before === null ? [] : versionsOf(before);
    if (versions.some((other) => other.counter === version.counter && compareVersions(other, version) === 0)) {
      if (!versions.some((other) => isSameWrite(other, version))) this.quarantined++;
      return true;
    }
    const isBlindDelete = given === undefined && version.source === DELETED;
    const kept = versions.filter(({ write }) =>
      isBlindDelete ? !this.#seen.had(version.write.origin, write) : !isCovered(context, write),
    );
    if (kept.length >= BATCH_SIBLINGS_MAX) this.#dropOldest(key, version, kept);
    const pending = before?.pending ?? [];
    const isReplaced = isCovered(pending, version.write);
    // A write has seen all earlier batches of its own origin, so none of those can be pending.
    const ahead = context.filter(({ origin }) => origin !== version.write.origin);
    const after = itemOf(isReplaced ? kept : [...kept, version], unmet([...pending, ...ahead], this.#vector));
    this.#state.replace(key, before, after);
    const { nowMs } = this.#state;
    const isDelete = version.source === DELETED;
    return versions.some((other) => isVisible(other, nowMs) && !(isDelete && kept.includes(other)));
  }

  #dropOldest(key: KeyString, version: Version, kept: Version[]): void {
    const ofBatch = kept.filter(({ write }) => write === version.write);
    const oldest = ofBatch.at(-1);
    if (oldest === undefined || ofBatch.length < BATCH_SIBLINGS_MAX) return;
    kept.splice(kept.indexOf(oldest), 1);
    this.#conflicts.record(key, version, oldest);
  }
}

function isCovered(context: readonly Dot[], { origin, seq }: Dot): boolean {
  return context.some((dot) => dot.origin === origin && dot.seq >= seq);
}

/** The highest dot of each origin that `vector` does not cover yet. */
export function unmet(dots: readonly Dot[], vector: Vector): Dot[] {
  const highest = new Map<OriginId, number>();
  for (const dot of dots) {
    if (!covers(vector, dot)) highest.set(dot.origin, Math.max(dot.seq, highest.get(dot.origin) ?? 0));
  }
  return [...highest].sort(([a], [b]) => (a < b ? -1 : 1)).map(([origin, seq]) => ({ origin, seq }));
}
