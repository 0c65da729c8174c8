import type { OriginId } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import { EXPIRED_EVENT } from '../../kv/history.js';
import type { Sketch } from '../../kv/hyperloglog.js';
import { amountOf, encodedBytesOf, subtract } from '../../kv/merged/amount.js';
import { Archive } from '../../kv/merged/archive.js';
import { ALL_VALUES, EVERYTHING, RECLAIMED, scopeOf, type Effect } from '../../kv/merged/effects.js';
import { NO_BYTES } from '../../kv/merged/fields.js';
import { collectionOf, deadlineOf, hasPassed, isExpired, isLive, lapsedAt, laterDeadline, partCount, partsOf, rankOf, type ElementType, type Generation, type LoadMark, type Part, type RegisterPart } from '../../kv/merged/generation.js'; // prettier-ignore
import { GENERATION_0, isSameId, type GenerationId } from '../../kv/merged/generation-id.js';
import { generation0Of, generationOf, lastDeadlineOf, NO_KEY, shownOf, type MergedKey } from '../../kv/merged/key.js';
import { KeyBusy } from '../../kv/merged/key-busy.js';
import type { GroupReader } from '../../kv/merged/reader.js';
import type { Straggler } from '../../kv/merged/records.js';
import { isEmptyRegister, shareOf, type Comparison, type Share } from '../../kv/merged/register.js';
import { NONE } from '../../kv/merged/stamp.js';
import type { MergedState } from '../../kv/merged/state.js';
import type { Item, KeyEvent, KeyString } from '../../kv/types.js';
import { valueOf } from '../arguments.js';
import { EVENT } from '../values.js';
import { EffectList } from './effect-list.js';

/** The counters of an expired collection, and the archived generations of a key, that one command removes. */
const RECLAIMED_MAX = { elements: 2048, generations: 256 } as const;

const ONLY_0: readonly GenerationId[] = [GENERATION_0];

/** A write to an element. `deadlineMs` is that of the key; 0 for none. */
export interface Target<Type extends RegisterPart = ElementType> {
  readonly key: KeyString;
  readonly part: Type;
  readonly deadlineMs: number;
}

/**
 * Translates the writes of one batch to effects (kv/merged/EXPIRY.md). It reads only the applied state: a cut or a previous
 * total stays valid, whatever the batch has done before. `before` is always the item that the command sees.
 */
export class EffectRecorder {
  readonly effects: EffectList;
  /** False at feature level 4, where generation 0 is always open and a creation clears it. */
  readonly hasGenerations: boolean;
  readonly #state: MergedState;
  readonly #reader: GroupReader;
  readonly #origin: OriginId;
  readonly #closedTo: () => number;
  /** At feature level 4: for each key, the clear that has listed all its cuts, with its position. A rollback may have removed it. */
  readonly #cleared = new Map<KeyString, readonly [at: number, clear: Effect]>();
  /** The deadlines that the settler has announced in this batch. */
  readonly #reclaimedMs = new Map<KeyString, number>();
  #creations = 0;

  constructor(
    state: MergedState,
    reader: GroupReader,
    origin: OriginId,
    hasGenerations: boolean,
    closedTo: () => number,
  ) {
    this.#closedTo = closedTo;
    this.effects = new EffectList(state, origin);
    this.hasGenerations = hasGenerations;
    this.#state = state;
    this.#reader = reader;
    this.#origin = origin;
  }

  notify(event: KeyEvent, key: KeyString): void {
    this.effects.add({ kind: 'event', key, event });
  }

  /** The open generations of a key that is being written. */
  #open(key: KeyString): readonly GenerationId[] {
    const known = this.hasGenerations ? this.effects.openedOf(key) : ONLY_0;
    if (known !== undefined) return known;
    const { nowMs } = this.#reader;
    const stored = this.#reader.withLiveGenerations(key);
    if (stored === null) return this.#openNew(key);
    const live = stored.generations.filter((each) => isLive(each, nowMs));
    const ids = live.sort(byFallingDeadline).map(({ id }) => id);
    this.effects.setOpened(key, ids);
    for (const each of stored.generations) if (partCount(each) === 0) this.#clear(key, each.id, EVERYTHING);
    const first = generation0Of(stored);
    if (typeof first.string?.deadlineMs === 'number' && isExpired(first, nowMs))
      this.effects.add({ kind: 'expire', key, generation: GENERATION_0, deadlineMs: deadlineOf(first) });
    let expiredMs = stored.archive?.lastMs ?? 0;
    for (const each of stored.generations)
      if (isExpired(each, nowMs)) expiredMs = Math.max(expiredMs, deadlineOf(each));
    this.#announce(key, stored, expiredMs);
    return ids;
  }

  /** An item that has expired only by this member's clock would be hidden by the new key, so it becomes generation 0. */
  #openNew(key: KeyString): readonly GenerationId[] {
    const item = this.#reader.uncollectedItem(key);
    this.effects.setOpened(key, NONE);
    if (item !== null && this.#reader.plainItem(key) === null) this.#adopt(key, item);
    return NONE;
  }

  /** Reports once that the generations up to `untilMs` have expired, with an event if the key has no other. */
  #announce(key: KeyString, stored: MergedKey, untilMs: number): void {
    if (untilMs <= Math.max(stored.announcedMs, this.#reclaimedMs.get(key) ?? 0)) return;
    this.effects.add({ kind: 'announce', key, untilMs });
    if (hasPassed(lastDeadlineOf(stored) ?? 0, untilMs)) this.notify(EXPIRED_EVENT, key);
  }

  /** The generation that takes a key's additions. It begins if none is open. */
  #target(key: KeyString): GenerationId {
    const open = this.#open(key);
    if (open.length > 0) return open[0] as GenerationId;
    const id = { origin: this.#origin, seq: 0, ordinal: ++this.#creations };
    this.effects.setOpened(key, [id]);
    return id;
  }

  /** Clears and closes the open generations, except for `kept`. */
  #keepOnly(key: KeyString, kept: readonly GenerationId[]): void {
    const open = this.#open(key);
    if (open.length === kept.length) return;
    if (this.hasGenerations) this.effects.setOpened(key, kept);
    for (const id of open) if (!kept.includes(id)) this.#clear(key, id, EVERYTHING);
  }

  /** Precedes a write that builds on `before`, and removes what that hides. */
  prepare(key: KeyString, before: Item | null): void {
    if (before === null) return this.clear(key);
    if (before.dot === undefined) return; // The batch has staged the item, and so has prepared the key.
    const plain = this.#reader.plainItem(key);
    if (plain?.modRevision === before.modRevision && plain.dot?.origin === before.dot.origin) {
      this.#dropItem(key);
      this.#keepOnly(
        key,
        this.#open(key).filter((id) => id === GENERATION_0),
      );
      if (this.hasGenerations) this.effects.setOpened(key, ONLY_0);
      return this.#adopt(key, before);
    }
    if (plain !== null) this.#dropItem(key);
    const open = this.#open(key);
    const shown = shownOf(this.#reader.stored(key)?.generations ?? NONE, this.#reader.nowMs);
    if (shown.length < open.length)
      this.#keepOnly(
        key,
        open.filter((id) => shown.some((each) => isSameId(each.id, id))),
      );
    for (const each of shown) {
      this.#dropLapsed(key, each);
      if (partCount(each) > 1) this.#clear(key, each.id, ALL_VALUES & ~scopeOf(partsOf(shown)[0] as Part));
    }
  }

  /** The write may replace the lapsed deadline, and what that hides must not return. */
  #dropLapsed(key: KeyString, stored: Generation): void {
    const untilMs = lapsedAt(stored);
    if (untilMs === 0) return;
    const shares = stored.shares.filter(({ stamp }) => stamp.wallMs < untilMs);
    const origins = shares.map(({ stamp }) => stamp.origin);
    this.effects.add({ kind: 'lapse', key, generation: stored.id, untilMs, origins }, origins.join().length);
    this.effects.cut(key, stored.id, 'string', NO_BYTES, shares);
    this.effects.endCuts(key);
  }

  /** Copies an item into the merged state. That is no new SET: it must not beat a concurrent SET, DEL or EXPIRE. */
  #adopt(key: KeyString, item: Item): void {
    const string = this.#reader.stored(key)?.string ?? null;
    const ranksAfter = Math.max(item.modRevision, string === null ? 0 : Math.floor(rankOf(string)));
    // An adoption that must outrank a later write would also outrank a DEL of the item that has yet to arrive.
    if (ranksAfter > item.modRevision && ranksAfter > this.#closedTo())
      throw new KeyBusy(
        'The key was written under both rules of a switch. Writes that keep its value or TTL are refused until all members have both',
      );
    const [value, deadlineMs] = [valueOf(item), item.expiresAtMs ?? 0];
    this.#clear(key, GENERATION_0, EVERYTHING);
    this.effects.add({ kind: 'adopt', key, generation: GENERATION_0, deadlineMs, ranksAfter, value }, value.length);
  }

  /** Makes a plain write the last SET, at its original rank. Increments and longer renewals stay. The batch must have no other command. */
  restate(key: KeyString, { counter: ranksAfter, deadlineMs, value }: Straggler): void {
    const stored = this.#reader.stored(key) ?? NO_KEY;
    if (value === null) {
      this.effects.add({ kind: 'revoke', key, ranksAfter });
      if (stored.string !== null && stored.string.value !== null) this.notify(EVENT.del, key);
    } else {
      this.effects.add({ kind: 'adopt', key, generation: GENERATION_0, deadlineMs, ranksAfter, value }, value.length);
      const oldMs = deadlineOf(generation0Of(stored));
      if (laterDeadline(deadlineMs, oldMs) !== oldMs)
        this.effects.add({ kind: 'expire', key, generation: GENERATION_0, deadlineMs });
      this.notify(EVENT.set, key);
    }
  }

  #dropItem(key: KeyString): void {
    if (this.#reader.plainItem(key) !== null) this.effects.add({ kind: 'dropItem', key });
  }

  /** Removes what is live of a key. The next addition begins a generation. */
  clear(key: KeyString): void {
    this.#dropItem(key);
    this.#keepOnly(key, NONE);
  }

  /** Removes the values of a prepared key, and keeps the target with its deadline. */
  #clearValues(key: KeyString): void {
    const target = this.#target(key);
    this.#keepOnly(key, [target]);
    this.#clear(key, target, ALL_VALUES);
  }

  #clear(key: KeyString, id: GenerationId, scope: number, stored = generationOf(this.#reader.stored(key), id)): void {
    const clear = { kind: 'clear', key, generation: id, scope } as const;
    const at = this.effects.savepoint;
    this.effects.add(clear);
    if (stored === undefined) return;
    if (!this.hasGenerations) {
      const earlier = this.#cleared.get(key);
      if (earlier !== undefined && this.effects.all[earlier[0]] === earlier[1]) return;
      if (scope === EVERYTHING) this.#cleared.set(key, [at, clear]);
      if (isExpired(stored, this.#reader.nowMs)) this.notify(EXPIRED_EVENT, key);
    }
    this.effects.cutAll(key, stored, scope);
  }

  #sharesOf({ key, part }: Target<RegisterPart>, id: GenerationId, member: Uint8Array): readonly Share[] {
    const stored = generationOf(this.#reader.stored(key), id);
    if (stored === undefined || part === 'string') return stored?.shares ?? NONE;
    const collection = collectionOf(stored, part);
    return collection?.hasCounters === true ? this.#state.open(key, collection).registerOf(member).shares : NONE;
  }

  set(key: KeyString, value: Uint8Array, deadlineMs: number, keepsDeadline = false): void {
    this.#dropItem(key);
    if (keepsDeadline) this.#clearValues(key);
    else this.#keepOnly(key, NONE);
    this.effects.add(
      { kind: 'set', key, generation: this.#target(key), deadlineMs, keepsDeadline, value },
      value.length,
    );
  }

  /** Replaces a value, and keeps the deadline. */
  update(key: KeyString, before: Item | null, value: Uint8Array): void {
    this.prepare(key, before);
    this.set(key, value, before?.expiresAtMs ?? 0, true);
  }

  delete(key: KeyString, before: Item): void {
    this.clear(key);
    if (before.type === undefined) this.effects.add({ kind: 'unset', key });
  }

  expire(key: KeyString, before: Item | null, deadlineMs: number): void {
    this.prepare(key, before);
    this.expirePrepared(key, deadlineMs);
  }

  expirePrepared(key: KeyString, deadlineMs: number): void {
    for (const generation of this.#open(key)) this.effects.add({ kind: 'expire', key, generation, deadlineMs });
  }

  /** Follows a write whose deadline has passed here. Clients see a DEL, but the data stays in case this clock is wrong. */
  close(key: KeyString, deadlineMs: number): void {
    this.effects.setOpened(key, NONE);
    this.effects.add({ kind: 'announce', key, untilMs: deadlineMs });
  }

  /** Assigns an element of a prepared key, or with null removes it. */
  assign(target: Target, member: Uint8Array, value: Uint8Array | null, comparison?: Comparison): void {
    const { deadlineMs, key, part } = target;
    const first = this.#target(key);
    for (const generation of this.#open(key)) {
      if (generation !== first && !this.#hasElement(target, generation, member)) continue;
      if (generation !== first || value === null)
        this.effects.add({ kind: 'remove', key, generation, part, member }, member.length);
      else
        this.effects.add(
          { kind: 'assign', key, generation, deadlineMs, part, member, value, comparison },
          member.length + value.length,
        );
      this.effects.cut(key, generation, part, member, this.#sharesOf(target, generation, member));
      this.effects.endCuts(key);
    }
  }

  /** The next chunk of a load into `key`; 0 if no open generation has its mark. */
  nextChunk(key: KeyString, load: number): number {
    const { effects } = this;
    const stored = this.#reader.withLiveGenerations(key)?.generations ?? NONE;
    const open = effects.openedOf(key) ?? stored.filter((each) => isLive(each, this.#reader.nowMs)).map(({ id }) => id);
    const isOpen = (id: GenerationId): boolean => open.some((each) => isSameId(each, id));
    const marks: Omit<LoadMark, 'stamp'>[] = stored.flatMap(({ id, loads }) => (isOpen(id) ? loads : []));
    effects.budget.chargeLocal(effects.all.length);
    for (const effect of effects.all)
      if (effect.kind === 'load' && effect.key === key && isOpen(effect.generation)) marks.push(effect);
    return marks.reduce((next, mark) => (mark.load === load ? Math.max(next, mark.next) : next), 0);
  }

  /** Follows the elements of a chunk. */
  markLoad(key: KeyString, load: number, next: number): void {
    this.effects.add({ kind: 'load', key, generation: this.#target(key), load, next });
  }

  #hasElement({ key, part }: Target, id: GenerationId, member: Uint8Array): boolean {
    const stored = generationOf(this.#reader.stored(key), id);
    const collection = stored && collectionOf(stored, part);
    return collection !== undefined && !isEmptyRegister(this.#state.open(key, collection).registerOf(member));
  }

  /** Adds the difference of two values in a prepared key. Returns false if it is no finite number. */
  increment(target: Target<RegisterPart>, member: Uint8Array, before: Uint8Array | null, after: Uint8Array): boolean {
    const { deadlineMs, key, part } = target;
    const from = before === null ? 0 : amountOf(before);
    const to = amountOf(after);
    if (from === null || to === null) return false;
    const generation = this.#target(key);
    const own = shareOf(this.#sharesOf(target, generation, member), this.#origin);
    const previous = own === undefined ? null : { seq: own.stamp.seq, amount: own.total };
    const amount = subtract(to, from);
    const bytes = member.length + encodedBytesOf(amount) + encodedBytesOf(own?.total ?? 0);
    this.effects.add({ kind: 'increment', key, generation, deadlineMs, part, member, amount, previous }, bytes);
    return true;
  }

  incrementString(key: KeyString, before: Item | null, value: Uint8Array): void {
    const target = { key, part: 'string', deadlineMs: before?.expiresAtMs ?? 0 } as const;
    this.prepare(key, before);
    if (!this.increment(target, NO_BYTES, before && valueOf(before), value))
      this.set(key, value, target.deadlineMs, true);
  }

  /** Stores a HyperLogLog that was opened on `before`. One that SET has written becomes a sketch. Throws InvalidSketch. */
  sketch(key: KeyString, before: Item | null, sketch: Sketch): void {
    const { bytes: value, isDense, raises } = sketch;
    const deadlineMs = before?.expiresAtMs ?? 0;
    const isRaise = before !== null && this.#isSketch(key, before);
    if (before !== null && !isRaise) sketch.registers();
    this.prepare(key, before);
    const generation = this.#target(key);
    if (isRaise)
      return this.effects.add({ kind: 'raise', key, generation, deadlineMs, isDense, raises }, 3 * raises.length);
    if (before !== null) this.#clearValues(key);
    this.effects.add({ kind: 'sketch', key, generation, deadlineMs, value }, value.length);
  }

  #isSketch(key: KeyString, before: Item): boolean {
    if (before.dot !== undefined) return before.isRaw === true;
    for (let at = this.effects.all.length - 1; at >= 0; at--) {
      const effect = this.effects.all[at] as Effect;
      this.effects.budget.chargeLocal(1);
      const isOfValue = effect.kind === 'set' || effect.kind === 'sketch' || effect.kind === 'raise';
      if (isOfValue && effect.key === key) return effect.kind !== 'set';
    }
    return this.#reader.get(key)?.isRaw === true;
  }

  /** Removes generations of a key whose deadlines are in (`afterMs`, `toMs`]. Returns false if the batch has all of them open. */
  reclaim(key: KeyString, afterMs: number, toMs: number): boolean {
    const stored = this.#reader.stored(key) ?? NO_KEY;
    const opened = this.effects.openedOf(key);
    const archive = stored.archive && new Archive(this.#state.elements, key, stored.archive);
    const expired = [
      ...(archive?.expiring(afterMs, toMs, RECLAIMED_MAX.generations) ?? []),
      ...stored.generations,
    ].filter((each) => isExpired(each, toMs) && deadlineOf(each) > afterMs && opened?.includes(each.id) !== true);
    if (this.hasGenerations && opened === undefined) {
      const untilMs = expired.reduce((lastMs, each) => Math.max(lastMs, deadlineOf(each)), 0);
      this.#announce(key, stored, untilMs);
      this.#reclaimedMs.set(key, untilMs);
    }
    for (const each of expired) {
      this.#reclaim(key, each);
      if (this.effects.bytes >= LIMITS.entryPayloadBytes) break;
    }
    return expired.length > 0;
  }

  /** Removes a generation, or a page of it if it has too many counters for one clear. */
  #reclaim(key: KeyString, stored: Generation): void {
    const { collections, id: generation } = stored;
    for (const collection of collections.filter(({ hasCounters }) => hasCounters)) {
      const { cursor, entries } = this.#state.open(key, collection).page(0, RECLAIMED_MAX.elements);
      if (cursor === 0) continue;
      const part = collection.type;
      for (const [member] of entries)
        this.effects.add({ kind: 'remove', key, generation, part, member }, member.length);
      for (const [member, { shares }] of entries) this.effects.cut(key, generation, part, member, shares);
      return this.effects.endCuts(key);
    }
    this.#clear(key, generation, this.hasGenerations ? EVERYTHING | RECLAIMED : EVERYTHING, stored);
  }
}

function byFallingDeadline(a: Generation, b: Generation): number {
  return (deadlineOf(b) || Number.MAX_VALUE) - (deadlineOf(a) || Number.MAX_VALUE);
}
