import { covers } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import { keyOfCuts, type LoggedCuts } from './cut-log.js';
import type { KeyDraft } from './draft.js';
import type { Settled } from './effects.js';
import { NO_KEY, valueBytesOf, type ElementType, type MergedKey } from './key.js';
import { readPiece, type PieceSink } from './pieces.js';
import { recordsOf } from './pinned-keys.js';
import { EMPTY_REGISTER, joinRegisters, type Register } from './register.js';
import type { Sides } from './stamp.js';
import type { MergedState } from './state.js';

/**
 * Joins the checked pieces of a full sync into the state, and returns the keys that may have changed. With `isWhole`, the
 * sender has no other keys.
 */
export function joinPieces(
  state: MergedState,
  pieces: readonly Uint8Array[],
  sides: Sides,
  isWhole: boolean,
): Set<KeyString> {
  const join = new Join(state, sides);
  for (const piece of pieces) state.adopt(readPiece(piece, join));
  join.endKey();
  for (const [key] of isWhole ? recordsOf(state.keys, valueBytesOf) : []) {
    if (join.received.has(key)) continue;
    join.onKey(key, NO_KEY);
    join.endKey();
  }
  for (const [record, logged] of recordsOf(state.cutLog, ({ cuts }) => cuts.length)) {
    if (!covers(sides.mine, logged) || !covers(sides.theirs, logged)) state.draft(keyOfCuts(record)).cut(logged.cuts);
  }
  state.commit();
  return join.changed;
}

class Join implements PieceSink {
  readonly received = new Set<KeyString>();
  /** The keys with a write that is new here, and those that the sender may have dropped. */
  readonly changed = new Set<KeyString>();
  readonly #state: MergedState;
  readonly #sides: Sides;
  #draft: KeyDraft | null = null;
  /** The received members of each collection that the current key had here. */
  readonly #members = new Map<ElementType, Set<string>>();

  constructor(state: MergedState, sides: Sides) {
    this.#state = state;
    this.#sides = sides;
  }

  onSettled(settled: Settled): void {
    this.#state.settle(settled);
  }

  onCuts(key: KeyString, logged: LoggedCuts): void {
    if (!covers(this.#sides.mine, logged)) this.#state.logCuts(key, logged);
  }

  onKey(key: KeyString, theirs: MergedKey): void {
    this.endKey();
    this.#state.elements.onStep();
    this.received.add(key);
    if (theirs === NO_KEY || theirs.writes.some(({ stamp }) => !covers(this.#sides.mine, stamp))) this.changed.add(key);
    const draft = (this.#draft = this.#state.draft(key));
    draft.join(theirs, this.#sides);
    for (const { type } of draft.before?.collections ?? []) this.#members.set(type, new Set());
  }

  onElement(type: ElementType, member: Uint8Array, theirs: Register): void {
    const collection = (this.#draft as KeyDraft).collection(type);
    const mine = collection.registerOf(member);
    this.#state.elements.onStep();
    this.#members.get(type)?.add(collection.identityOf(member));
    collection.replace(member, mine, joinRegisters(mine, theirs, this.#sides));
  }

  /** Joins the elements that the sender does not have. */
  endKey(): void {
    for (const [type, received] of this.#members) {
      const collection = (this.#draft as KeyDraft).collection(type);
      for (const [member, mine] of collection.entries()) {
        if (received.has(collection.identityOf(member))) continue;
        collection.replace(member, mine, joinRegisters(mine, EMPTY_REGISTER, this.#sides));
      }
    }
    this.#members.clear();
    this.#draft?.flush();
  }
}
