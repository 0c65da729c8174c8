import type { OriginId } from '../../base/brand.js';
import { covers, type Vector } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import type { ConflictLog } from './conflict-log.js';
import {
  compareVersions,
  isSameWrite,
  isTombstone,
  itemOf,
  versionsOf,
  type DottedItem,
  type Version,
} from './item.js';
import { unmet } from './merge.js';
import { decodePiece } from './pieces.js';
import type { SeenRows } from './seen-rows.js';
import type { DottedState } from './state.js';
import type { DottedOptions, ItemShadow } from './types.js';
import { joinPieces } from '../merged/join.js';
import { isMergedPiece, PieceChecker, readPiece } from '../merged/pieces.js';
import type { MergedState } from '../merged/state.js';

export type SyncEnd = Parameters<ItemShadow['finish']>[0];

/** The state machine that a full sync merges into. */
export interface ShadowTarget {
  readonly state: DottedState;
  readonly merged: MergedState;
  readonly conflicts: DottedOptions['conflicts'];
  readonly conflictLog: ConflictLog;
  readonly vector: Vector;
  /** Registers the origins of a received item, before it is stored. */
  adopt(item: DottedItem): void;
  /** Raises the version vector, the Lamport counter and `collectedTo`, after all items are merged. */
  advance(end: SyncEnd, seen: readonly SeenRows[]): void;
}

/** Buffers the items of a full sync until all have arrived (rule G5). */
export class StagedItems implements ItemShadow {
  readonly #target: ShadowTarget;
  readonly #staged = new Map<KeyString, DottedItem>();
  readonly #seen: SeenRows[] = [];
  /** The pieces of the merged state stay encoded, since their objects would take many times the memory. */
  readonly #mergedPieces: Uint8Array[] = [];
  readonly #checker = new PieceChecker();
  #bytes = 0;

  constructor(target: ShadowTarget) {
    this.#target = target;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(items: Uint8Array): void {
    if (isMergedPiece(items)) {
      readPiece(items, this.#checker);
      this.#mergedPieces.push(items);
    } else {
      const piece = decodePiece(items);
      for (const [key, item] of piece.items) this.#staged.set(key, item);
      this.#seen.push(piece.seen);
    }
    this.#bytes += items.length;
  }

  finish(end: SyncEnd): void {
    const { state } = this.#target;
    if (end.whole === true) this.#dropAbsent(end.vector);
    for (const [key, theirs] of this.#staged) {
      const mine = state.items.find(key);
      const merged = this.#merge(key, mine, theirs, end.vector);
      if (merged === mine) continue;
      if (merged !== null) this.#target.adopt(merged);
      state.replace(key, mine, merged);
    }
    this.#staged.clear();
    const keys = this.#joinMerged(end);
    this.#target.advance(end, this.#seen);
    if (keys !== null) this.#target.merged.onCommand?.(keys, null);
  }

  #joinMerged({ vector: theirs, whole = false }: SyncEnd): ReadonlySet<KeyString> | null {
    const { merged, vector: mine } = this.#target;
    const pieces = this.#mergedPieces.splice(0);
    return pieces.length === 0 ? null : joinPieces(merged, pieces, { mine, theirs }, whole);
  }

  /** Drops local versions that the sender has seen but no longer holds: it has deleted them. */
  #dropAbsent(theirVector: Vector): void {
    const { state } = this.#target;
    const dropped: [KeyString, DottedItem, DottedItem | null][] = [];
    const cursor = state.items.cursor('', null);
    try {
      for (; cursor.key !== null; cursor.advance()) {
        if (this.#staged.has(cursor.key)) continue;
        const mine = cursor.value;
        const kept = versionsOf(mine).filter(({ write }) => !covers(theirVector, write));
        if (kept.length < versionsOf(mine).length) dropped.push([cursor.key, mine, itemOf(kept, mine.pending)]);
      }
    } finally {
      cursor.close();
    }
    for (const [key, before, after] of dropped) state.replace(key, before, after);
  }

  /**
   * Merges a received item with the local one (rule G5). A version that one side has seen but does not hold was
   * deleted; between two live versions the newer wins.
   */
  #merge(key: KeyString, mine: DottedItem | null, theirs: DottedItem, theirVector: Vector): DottedItem | null {
    const { vector, conflicts } = this.#target;
    if (conflicts === 'lww') return this.#isFresh(theirs) ? this.#newer(key, mine, theirs, theirVector) : mine;
    const ours = mine === null ? [] : versionsOf(mine);
    const theirAll = versionsOf(theirs);
    const fresh = theirAll.filter((version) => this.#isFresh(version));
    const kept = ours.filter(
      (version) => !covers(theirVector, version.write) || theirAll.some((other) => isSameWrite(other, version)),
    );
    if (fresh.length === 0 && kept.length === ours.length) return mine;
    const pending = unmet([...(mine?.pending ?? []), ...(theirs.pending ?? [])], highest(vector, theirVector));
    return itemOf([...kept, ...fresh], pending);
  }

  /**
   * True for a version that this member has not seen. Tombstones up to `collectedTo` reached every member and were
   * collected.
   */
  #isFresh(version: Version): boolean {
    const { vector, state } = this.#target;
    if (covers(vector, version.write)) return false;
    return !isTombstone(version) || version.counter > state.collectedTo;
  }

  #newer(key: KeyString, mine: DottedItem | null, theirs: DottedItem, theirVector: Vector): DottedItem | null {
    if (mine === null || compareVersions(theirs, mine) > 0) {
      // The overwrite is a conflict only if the sender had not seen our version.
      if (mine !== null && !covers(theirVector, mine.write)) this.#target.conflictLog.record(key, theirs, mine);
      return theirs.others === undefined ? theirs : itemOf([theirs]);
    }
    this.#target.conflictLog.lost(key, mine, theirs);
    return mine;
  }
}

export function highest(a: Vector, b: Vector): ReadonlyMap<OriginId, number> {
  const joined = new Map(a);
  for (const [origin, seq] of b) if ((joined.get(origin) ?? 0) < seq) joined.set(origin, seq);
  return joined;
}
