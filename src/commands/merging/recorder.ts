import type { OriginId } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import { HEAP } from '../../kv/collections/meter.js';
import { EXPIRED_EVENT } from '../../kv/history.js';
import type { Sketch } from '../../kv/hyperloglog.js';
import { amountOf, encodedBytesOf, subtract } from '../../kv/merged/amount.js';
import { CutWriter } from '../../kv/merged/cuts.js';
import { ALL_VALUES, EVERYTHING, scopeOf, type Effect } from '../../kv/merged/effects.js';
import { NO_BYTES } from '../../kv/merged/fields.js';
import { deadlineOf, lapsedAt, partCount, partsOf, rankOf, type ElementType, type MergedKey, type Part, type RegisterPart } from '../../kv/merged/key.js'; // prettier-ignore
import type { GroupReader } from '../../kv/merged/reader.js';
import { shareOf, type Share } from '../../kv/merged/register.js';
import { NONE } from '../../kv/merged/stamp.js';
import type { MergedState } from '../../kv/merged/state.js';
import type { Item, KeyEvent, KeyString } from '../../kv/types.js';
import { valueOf } from '../arguments.js';
import { Budget, UNLIMITED } from '../budget.js';

/** The size at which the cuts of a clear continue in another effect, since each becomes one checkpoint record. */
const CUTS_BYTES = 64 * 1024;
/** Upper estimates for an effect besides its key, member and value. */
const EFFECT = { bytes: 20, heapBytes: 120 } as const;
/** The heap of the arrays for an effect's member and value, which hold up to 64 bytes on the heap. */
const ARRAYS_HEAP_BYTES = 2 * (HEAP.bytes + 64);
/** The counters of an expired collection that one command removes. */
const EXPIRED_ELEMENTS = 2048;

const cuts = new CutWriter();

/** A write to an element. `deadlineMs` is that of the key; 0 for none. */
export interface Target<Type extends RegisterPart = ElementType> {
  readonly key: KeyString;
  readonly part: Type;
  readonly deadlineMs: number;
}

/**
 * Translates the writes of one batch to effects (kv/merged/DESIGN.md). It reads only the applied state: a cut or a previous
 * total stays valid, whatever the batch has done before. `before` is always the item that the command sees.
 */
export class EffectRecorder {
  /** The budget of the running command. */
  budget = new Budget(UNLIMITED);
  readonly #state: MergedState;
  readonly #reader: GroupReader;
  readonly #origin: OriginId;
  readonly #effects: Effect[] = [];
  /** For each key, the clear that has listed all its cuts, with its position. A rollback may have removed it. */
  readonly #cleared = new Map<KeyString, readonly [at: number, clear: Effect]>();
  /** The position of the running command's first effect. */
  #first = 0;
  #bytes = 0;
  #key = '';

  constructor(state: MergedState, reader: GroupReader, origin: OriginId) {
    this.#state = state;
    this.#reader = reader;
    this.#origin = origin;
  }

  get savepoint(): number {
    return this.#effects.length;
  }

  /** Drops the effects since a savepoint, by default all of the running command. */
  rollBack(savepoint = this.#first): void {
    this.#effects.length = savepoint;
    if (cuts.bytes > 0) cuts.take();
  }

  /** Ends a command, and returns its effects. */
  take(): readonly Effect[] {
    const effects = this.#effects.slice(this.#first);
    this.#first = this.#effects.length;
    this.#bytes = 0;
    return effects;
  }

  #add(effect: Exclude<Effect, { kind: 'settle' }>, bytes = 0): void {
    const { key } = effect;
    this.#effects.push(effect);
    this.#bytes += EFFECT.bytes + bytes + (key === this.#key ? 0 : (this.#key = key).length);
    this.budget.retain(EFFECT.heapBytes + (bytes > 0 ? ARRAYS_HEAP_BYTES : 0));
    if (this.#bytes <= LIMITS.commandBytes) return;
    const advice =
      effect.kind === 'cut' ? 'Remove the incremented elements in several requests, or let the key expire' : undefined;
    this.budget.refuse(`its changes have more than the ${LIMITS.commandBytes / 2 ** 20} MiB of one log entry`, advice);
  }

  notify(event: KeyEvent, key: KeyString): void {
    this.#add({ kind: 'event', key, event });
  }

  /** Precedes a write that builds on `before`, and removes what else the key has. */
  prepare(key: KeyString, before: Item | null): void {
    if (before === null) return this.clear(key);
    if (before.dot === undefined) return; // The batch has staged the item, and so has prepared the key.
    const plain = this.#reader.plainItem(key);
    if (plain?.modRevision === before.modRevision && plain.dot?.origin === before.dot.origin)
      return this.#adopt(key, before);
    if (plain !== null) this.#add({ kind: 'dropItem', key });
    const stored = this.#reader.stored(key);
    if (stored === null) return;
    this.#dropLapsed(key, stored);
    if (partCount(stored) > 1) this.#clear(key, ALL_VALUES & ~scopeOf(partsOf(stored)[0] as Part));
  }

  /** The write may replace the lapsed deadline, and what that hides must not return. */
  #dropLapsed(key: KeyString, stored: MergedKey): void {
    const untilMs = lapsedAt(stored);
    if (untilMs === 0) return;
    const shares = stored.shares.filter(({ stamp }) => stamp.wallMs < untilMs);
    const origins = shares.map(({ stamp }) => stamp.origin);
    this.#add({ kind: 'lapse', key, untilMs, origins }, origins.join().length);
    this.#cut(key, 'string', NO_BYTES, shares);
    this.#endCuts(key);
  }

  /** Moves an item into the merged state. That is no new SET: it must not beat a concurrent SET, DEL or EXPIRE. */
  #adopt(key: KeyString, item: Item): void {
    const string = this.#reader.stored(key)?.string ?? null;
    const ranksAfter = Math.max(item.modRevision, string === null ? 0 : Math.floor(rankOf(string)));
    const value = valueOf(item);
    this.clear(key);
    this.#add({ kind: 'adopt', key, deadlineMs: item.expiresAtMs ?? 0, ranksAfter, value }, value.length);
  }

  clear(key: KeyString, scope = EVERYTHING): void {
    if (this.#reader.plainItem(key) !== null) this.#add({ kind: 'dropItem', key });
    this.#clear(key, scope);
  }

  #clear(key: KeyString, scope: number): void {
    const clear = { kind: 'clear', key, scope } as const;
    const at = this.savepoint;
    this.#add(clear);
    const stored = this.#reader.stored(key);
    if (stored === null) return;
    const deadlineMs = deadlineOf(stored);
    const hasExpired = deadlineMs > 0 && deadlineMs <= this.#reader.nowMs && partCount(stored) > 0;
    if (!hasExpired && stored.shares.length + stored.collections.length === 0) return;
    const earlier = this.#cleared.get(key);
    if (earlier !== undefined && this.#effects[earlier[0]] === earlier[1]) return;
    if (scope === EVERYTHING) this.#cleared.set(key, [at, clear]);
    if (hasExpired) this.notify(EXPIRED_EVENT, key);
    this.#cutAll(key, stored, scope);
  }

  #cutAll(key: KeyString, stored: MergedKey, scope: number): void {
    if ((scope & scopeOf('string')) !== 0) this.#cut(key, 'string', NO_BYTES, stored.shares);
    for (const each of stored.collections) {
      if (!each.hasCounters || (scope & scopeOf(each.type)) === 0) continue;
      for (const [member, { shares }] of this.#state.open(key, each).entries())
        this.#cut(key, each.type, member, shares);
    }
    this.#endCuts(key);
  }

  /** Only a share that may grow concurrently needs a cut. */
  #cut(key: KeyString, part: RegisterPart, member: Uint8Array, shares: readonly Share[]): void {
    if (shares.length === 0) return;
    const { settledOrigins } = this.#state;
    const open = shares.filter(({ stamp: { origin } }) => origin !== this.#origin && !settledOrigins.has(origin));
    if (open.length > 0) cuts.add(part, member, open);
    if (cuts.bytes >= CUTS_BYTES) this.#endCuts(key);
  }

  #endCuts(key: KeyString): void {
    const { bytes } = cuts;
    if (bytes > 0) this.#add({ kind: 'cut', key, cuts: cuts.take() }, bytes);
  }

  #sharesOf(key: KeyString, part: RegisterPart, member: Uint8Array): readonly Share[] {
    const stored = this.#reader.stored(key);
    if (part === 'string') return stored?.shares ?? NONE;
    const collection = stored?.collections.find(({ type }) => type === part);
    return collection?.hasCounters === true ? this.#state.open(key, collection).registerOf(member).shares : NONE;
  }

  set(key: KeyString, value: Uint8Array, deadlineMs: number, keepsDeadline = false): void {
    this.clear(key, keepsDeadline ? ALL_VALUES : EVERYTHING);
    this.#add({ kind: 'set', key, deadlineMs, keepsDeadline, value }, value.length);
  }

  /** Replaces a value, and keeps the deadline. */
  update(key: KeyString, before: Item | null, value: Uint8Array): void {
    this.prepare(key, before);
    this.set(key, value, before?.expiresAtMs ?? 0, true);
  }

  delete(key: KeyString, before: Item): void {
    this.clear(key);
    if (before.type === undefined) this.#add({ kind: 'unset', key });
  }

  expire(key: KeyString, before: Item | null, deadlineMs: number): void {
    this.prepare(key, before);
    this.expirePrepared(key, deadlineMs);
  }

  expirePrepared(key: KeyString, deadlineMs: number): void {
    this.#add({ kind: 'expire', key, deadlineMs });
  }

  /** Assigns an element of a prepared key, or with null removes it. */
  assign({ deadlineMs, key, part }: Target, member: Uint8Array, value: Uint8Array | null): void {
    if (value === null) this.#add({ kind: 'remove', key, part, member }, member.length);
    else this.#add({ kind: 'assign', key, deadlineMs, part, member, value }, member.length + value.length);
    this.#cut(key, part, member, this.#sharesOf(key, part, member));
    this.#endCuts(key);
  }

  /** Adds the difference of two values in a prepared key. Returns false if it is no finite number. */
  increment(target: Target<RegisterPart>, member: Uint8Array, before: Uint8Array | null, after: Uint8Array): boolean {
    const { deadlineMs, key, part } = target;
    const from = before === null ? 0 : amountOf(before);
    const to = amountOf(after);
    if (from === null || to === null) return false;
    const own = shareOf(this.#sharesOf(key, part, member), this.#origin);
    const previous = own === undefined ? null : { seq: own.stamp.seq, amount: own.total };
    const amount = subtract(to, from);
    const bytes = member.length + encodedBytesOf(amount) + encodedBytesOf(own?.total ?? 0);
    this.#add({ kind: 'increment', key, deadlineMs, part, member, amount, previous }, bytes);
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
    if (isRaise) return this.#add({ kind: 'raise', key, deadlineMs, isDense, raises }, 3 * raises.length);
    if (before !== null) this.#clear(key, ALL_VALUES);
    this.#add({ kind: 'sketch', key, deadlineMs, value }, value.length);
  }

  #isSketch(key: KeyString, before: Item): boolean {
    if (before.dot !== undefined) return before.isRaw === true;
    for (let at = this.#effects.length - 1; at >= 0; at--) {
      const effect = this.#effects[at] as Effect;
      this.budget.chargeLocal(1);
      const isOfValue = effect.kind === 'set' || effect.kind === 'sketch' || effect.kind === 'raise';
      if (isOfValue && effect.key === key) return effect.kind !== 'set';
    }
    return this.#reader.get(key)?.isRaw === true;
  }

  /** Removes an expired key, or a page of it if it has too many counters for one clear. Returns the bytes of the command so far. */
  reclaim(key: KeyString): number {
    const counted = this.#reader.stored(key)?.collections.filter(({ hasCounters }) => hasCounters) ?? [];
    for (const collection of counted.map((each) => this.#state.open(key, each))) {
      const { cursor, entries } = collection.page(0, EXPIRED_ELEMENTS);
      if (cursor === 0) continue;
      for (const [member] of entries) this.#add({ kind: 'remove', key, part: collection.type, member }, member.length);
      for (const [member, { shares }] of entries) this.#cut(key, collection.type, member, shares);
      this.#endCuts(key);
      return this.#bytes;
    }
    this.#clear(key, EVERYTHING);
    return this.#bytes;
  }
}
