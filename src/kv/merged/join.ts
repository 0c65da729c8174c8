import { covers, type Vector } from '../../base/dot.js';
import { GENERATIONS_LEVEL } from '../feature-level.js';
import type { KeyString } from '../types.js';
import type { MergedCollection } from './collection.js';
import { keyOfCuts, type LoggedCuts } from './cut-log.js';
import type { KeyDraft } from './draft.js';
import { blankGeneration, type ElementType, type Generation } from './generation.js';
import { compareIds, GENERATION_0, type GenerationId } from './generation-id.js';
import { generation0Of, isEmptyKey, NO_KEY, valueBytesOf, type MergedKey } from './key.js';
import { levelOfPiece, PieceChecker, readPiece } from './pieces.js';
import { recordsOf } from './pinned-keys.js';
import { EMPTY_REGISTER, joinRegisters, type Register } from './register.js';
import type { Sides, Stamp } from './stamp.js';
import type { MergedState } from './state.js';
import { Unsent } from './unsent.js';

/** The elements that one step reads or adds to a collection. A member of a sorted set may cost several block reads. */
const STEP_ELEMENTS = 256;

/** Takes a key that may change, and its last writes as far as they are new here. */
type OnChanged = (key: KeyString, writes: readonly Stamp[]) => void;

/**
 * Joins the pieces of a full sync into a merged state. The generators yield after each record, where the state may be
 * committed and flushed, so no draft or collection is kept across a yield. They throw `checkpoint_corrupt`.
 */
export class MergedJoin {
  readonly #state: MergedState;
  readonly #sides: Sides;
  readonly #onChanged: OnChanged;
  readonly #checker = new PieceChecker();
  readonly #unsentKeys: Unsent<MergedKey>;
  /** The members of each collection that the current generation had here. */
  readonly #unsentMembers = new Map<ElementType, Unsent<Uint8Array>>();
  #key: KeyString | null = null;
  #generation = GENERATION_0;
  #elements = 0;

  /** With `isWhole`, the sender has no other keys. */
  constructor(state: MergedState, sides: Sides, isWhole: boolean, onChanged: OnChanged) {
    this.#state = state;
    this.#sides = sides;
    this.#onChanged = onChanged;
    state.commit();
    this.#unsentKeys = new Unsent(isWhole ? recordsOf(state.keys, valueBytesOf) : []);
  }

  *add(piece: Uint8Array): Generator<void> {
    const checker = this.#checker;
    const records: Generator<void>[] = [];
    const origins = readPiece(piece, {
      onSettled: (settled) => this.#state.settle(settled),
      onCuts: (...record) => {
        checker.onCuts(...record);
        records.push(this.#joinCuts(...record));
      },
      onKey: (...record) => {
        checker.onKey(...record);
        records.push(this.#joinKey(...record));
      },
      onGeneration: (generation) => {
        checker.onGeneration(generation);
        records.push(this.#joinGeneration(generation));
      },
      onElement: (...record) => {
        checker.onElement(...record);
        records.push(this.#joinElement(...record));
      },
    });
    this.#state.adopt(origins);
    this.#state.hasGenerations ||= levelOfPiece(piece) >= GENERATIONS_LEVEL;
    for (const steps of records) yield* steps;
  }

  /** Ends the current key, and writes all drafts. */
  *commit(): Generator<void> {
    yield* this.#endKey();
    this.#state.commit();
  }

  /** Joins the remaining local keys, and applies the cuts that one side lacked. */
  *finish(): Generator<void> {
    const state = this.#state;
    const { mine, theirs } = this.#sides;
    yield* this.#advanceTo(null);
    for (const [record, logged] of recordsOf(state.cutLog, ({ cuts }) => cuts.length)) {
      if (!covers(mine, logged) || !covers(theirs, logged)) state.draft(keyOfCuts(record)).cut(logged.cuts);
      yield;
    }
    state.commit();
  }

  *#joinCuts(key: KeyString, logged: LoggedCuts): Generator<void> {
    if (!covers(this.#sides.mine, logged)) this.#state.logCuts(key, logged);
    yield;
  }

  *#joinKey(key: KeyString, theirs: MergedKey): Generator<void> {
    yield* this.#advanceTo(key);
    const fresh = theirs.writes.map(({ stamp }) => stamp).filter((stamp) => !covers(this.#sides.mine, stamp));
    if (fresh.length > 0) this.#onChanged(key, fresh);
    const state = this.#state;
    state.stragglers.beforeDrop(key, (dot) => covers(this.#sides.theirs, dot), state.draft(key).isNew);
    this.#beginKey(key, theirs);
    yield;
  }

  /** Ends the current key, and joins the keys before `sent` that the sender does not have. */
  *#advanceTo(sent: KeyString | null): Generator<void> {
    yield* this.#endKey();
    for (const [key, mine] of this.#unsentKeys.before(sent)) {
      if (mayLoseData(mine, this.#sides.theirs)) this.#onChanged(key, []);
      this.#beginKey(key, NO_KEY);
      yield* this.#endKey();
      yield;
    }
  }

  #beginKey(key: KeyString, theirs: MergedKey): void {
    this.#key = key;
    this.#draft.join(theirs, this.#sides);
    this.#beginGeneration(generation0Of(theirs));
  }

  get #draft(): KeyDraft {
    return this.#state.draft(this.#key as KeyString);
  }

  *#endKey(): Generator<void> {
    if (this.#key !== null) yield* this.#joinUnsentGenerations(null);
  }

  *#joinGeneration(theirs: Generation): Generator<void> {
    yield* this.#joinUnsentGenerations(theirs.id);
    this.#beginGeneration(theirs);
    yield;
  }

  /** Ends the current generation, and joins those before `sent` that the sender does not have. */
  *#joinUnsentGenerations(sent: GenerationId | null): Generator<void> {
    for (;;) {
      yield* this.#endGeneration();
      const id = this.#draft.idAfter(this.#generation);
      if (id === undefined || (sent !== null && compareIds(id, sent) >= 0)) return;
      this.#beginGeneration(blankGeneration(id));
      yield;
    }
  }

  #beginGeneration(theirs: Generation): void {
    const generation = this.#draft.generation((this.#generation = theirs.id));
    generation.join(theirs, this.#sides);
    for (const { type } of generation.collections) this.#unsentMembers.set(type, new Unsent(this.#members(type)));
  }

  *#endGeneration(): Generator<void> {
    if (this.#unsentMembers.size > 0) {
      for (const type of this.#unsentMembers.keys()) yield* this.#joinUnsentMembers(type, null);
      this.#unsentMembers.clear();
    }
    if (this.#elements > 0) this.#flushElements();
  }

  #collection(type: ElementType): MergedCollection {
    return this.#draft.generation(this.#generation).collection(type);
  }

  /** The local members by their identities, in the order in which a sender lists its own. */
  *#members(type: ElementType): Generator<readonly [string, Uint8Array]> {
    let cursor = 0;
    do {
      const collection = this.#collection(type);
      const page = collection.page(cursor, STEP_ELEMENTS);
      yield* page.entries.map(([member]) => [collection.identityOf(member), member] as const);
      ({ cursor } = page);
    } while (cursor !== 0);
  }

  *#joinElement(type: ElementType, member: Uint8Array, theirs: Register): Generator<void> {
    if (this.#unsentMembers.has(type)) yield* this.#joinUnsentMembers(type, this.#collection(type).identityOf(member));
    this.#joinRegister(type, member, theirs);
    yield;
  }

  *#joinUnsentMembers(type: ElementType, sent: string | null): Generator<void> {
    for (const [, member] of this.#unsentMembers.get(type)?.before(sent) ?? []) {
      this.#joinRegister(type, member, EMPTY_REGISTER);
      yield;
    }
  }

  #joinRegister(type: ElementType, member: Uint8Array, theirs: Register): void {
    const collection = this.#collection(type);
    const mine = collection.registerOf(member);
    collection.replace(member, mine, joinRegisters(mine, theirs, this.#sides));
    if (++this.#elements >= STEP_ELEMENTS) this.#flushElements();
  }

  #flushElements(): void {
    this.#elements = 0;
    this.#draft.flush();
  }
}

/** A sender that lacks the key can have removed data only from the generations whose creation it has seen. */
function mayLoseData(key: MergedKey, theirs: Vector): boolean {
  return !isEmptyKey(key) && (key.archive !== null || key.generations.some(({ id }) => covers(theirs, id)));
}
