import type { OriginId } from '../../base/brand.js';
import { covers, type Vector } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import type { JoinedWrites } from './changed-keys.js';
import { collect } from './collector.js';
import type { ConflictLog } from './conflict-log.js';
import { compareVersions, isSameWrite, itemOf, versionsOf, type DottedItem, type Version } from './item.js';
import { unmet } from './merge.js';
import { decodePiece } from './pieces.js';
import type { SeenRows } from './seen-rows.js';
import { bytesOf, type DottedState } from './state.js';
import type { DottedOptions, SyncEnd } from './types.js';
import { MergedJoin } from '../merged/join.js';
import { isMergedPiece } from '../merged/pieces.js';
import { recordsOf } from '../merged/pinned-keys.js';
import type { MergedState } from '../merged/state.js';
import { Unsent } from '../merged/unsent.js';

/** The tombstones that one step collects. */
const STEP_TOMBSTONES = 64;

/** The state machine that a full sync merges into. */
export interface JoinTarget {
  readonly state: DottedState;
  readonly merged: MergedState;
  readonly conflicts: DottedOptions['conflicts'];
  readonly conflictLog: ConflictLog;
  readonly vector: Vector;
  /** Reports a merged key that may change. */
  onKey(key: KeyString, writes: JoinedWrites): void;
  onItem(key: KeyString, before: DottedItem | null, after: DottedItem | null): void;
  /** Registers the origins of a received item, before it is stored. */
  adopt(item: DottedItem): void;
  /** Joins the sender's seen matrix. */
  learn(seen: SeenRows): void;
  /** Raises the version vector and the Lamport counter. */
  advance(): void;
}

/** Joins a full sync into a state, record by record (rule G5). See DottedStateMachine.join. */
export class Join {
  readonly #target: JoinTarget;
  readonly #end: SyncEnd;
  readonly #unsent: Unsent<DottedItem>;

  constructor(target: JoinTarget, end: SyncEnd) {
    this.#target = target;
    this.#end = end;
    this.#unsent = new Unsent(end.whole === true ? recordsOf(target.state.items, bytesOf) : []);
  }

  *steps(pieces: Iterable<Uint8Array>): Generator<void> {
    const { merged, state, vector: mine } = this.#target;
    const { collectedTo, vector: theirs, whole = false } = this.#end;
    let keys: MergedJoin | null = null;
    for (const piece of pieces) {
      if (isMergedPiece(piece)) {
        keys ??= new MergedJoin(merged, { mine, theirs }, whole, (key, writes) => this.#target.onKey(key, writes));
        yield* keys.add(piece);
      } else {
        // The indexes of overlaps and stragglers look up the merged key of each changed item.
        if (keys !== null) yield* keys.commit();
        yield* this.#joinItems(piece);
      }
      yield;
    }
    yield* this.#dropUnsent(null);
    if (keys !== null) yield* keys.finish();
    this.#target.advance();
    // The sender had every write up to `collectedTo`, and now so has this member. Only tombstones are collected here;
    // readers hide expired values.
    while (!collect(state, collectedTo, 0, STEP_TOMBSTONES, 0)) yield;
  }

  *#joinItems(piece: Uint8Array): Generator<void> {
    const { items, seen } = decodePiece(piece);
    const { merged, vector } = this.#target;
    this.#target.learn(seen);
    for (const [key, theirs] of items) {
      yield* this.#dropUnsent(key);
      if (merged.isUsed) merged.stragglers.onReceived(key, theirs, vector);
      const mine = this.#target.state.items.peek(key);
      const joined = this.#merge(key, mine, theirs, this.#end.vector);
      if (joined !== mine) this.#replace(key, mine, joined);
      yield;
    }
  }

  /** Drops the local versions before the key `sent` that the sender has seen but no longer holds: it has deleted them. */
  *#dropUnsent(sent: KeyString | null): Generator<void> {
    for (const [key, mine] of this.#unsent.before(sent)) {
      const kept = versionsOf(mine).filter(({ write }) => !covers(this.#end.vector, write));
      if (kept.length < versionsOf(mine).length) this.#replace(key, mine, itemOf(kept, mine.pending));
      yield;
    }
  }

  #replace(key: KeyString, before: DottedItem | null, after: DottedItem | null): void {
    if (after !== null) this.#target.adopt(after);
    this.#target.state.replace(key, before, after);
    this.#target.onItem(key, before, after);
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

  /** True for a version that this member has not seen. That includes a late tombstone below `collectedTo`. */
  #isFresh(version: Version): boolean {
    return !covers(this.#target.vector, version.write);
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
