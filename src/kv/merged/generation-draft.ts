import { unreachable } from '../../base/assert.js';
import type { OriginId } from '../../base/brand.js';
import type { KeyString } from '../types.js';
import { MergedCollection, type CollectionObserver, type MergedElements, type RegisterEntry } from './collection.js';
import { DEADLINES, scopeOf, type GenerationEffect } from './effects.js';
import { lapsedAt, PARTS, type ElementType, type Generation, type RegisterPart, type StoredCollection, type StringVersion } from './generation.js'; // prettier-ignore
import type { GenerationId } from './generation-id.js';
import { stringIn } from './key.js';
import { changed, EMPTY_REGISTER, incremented, isEmptyRegister, joinShares, withCuts, withoutSeen, type Cut } from './register.js'; // prettier-ignore
import { raised, unionOf } from './sketches.js';
import { isSameStamp, joinEntries, superseded, unseen, type HasSeen, type Sides, type Stamp, type Stamped } from './stamp.js'; // prettier-ignore

/** The draft of the key, as its generations see it. */
export interface GenerationOwner {
  readonly key: KeyString;
  readonly host: { readonly elements: MergedElements; readonly settledOrigins: ReadonlySet<OriginId> };
  /** The last SET of all generations. */
  string: StringVersion | null;
  setString(version: StringVersion, hasSeen: HasSeen): void;
  onElement(id: GenerationId, type: ElementType, member: Uint8Array, isFirst: boolean): void;
  onCleared(id: GenerationId, type: ElementType): void;
}

/** The most elements that a clear holds in memory. With more survivors it removes the others one by one. */
const REBUILT_MAX = 4096;

const NO_ORIGINS: ReadonlySet<OriginId> = new Set();

type EffectOf<Kind> = Extract<GenerationEffect, { readonly kind: Kind }>;

/** A generation while effects are applied to it. Concurrent effects commute; DESIGN.md has the rules. */
export class GenerationDraft implements CollectionObserver {
  readonly id: GenerationId;
  readonly #owner: GenerationOwner;
  readonly #next: { -readonly [Field in keyof Generation]: Generation[Field] };
  /** All collections of the generation, once an effect has needed one. */
  #opened: MergedCollection[] | null = null;

  constructor(owner: GenerationOwner, before: Generation) {
    const { additions, clears, collections, deadlines, id, loads, shares, sketches, string } = before;
    this.id = id;
    this.#owner = owner;
    this.#next = { id, clears, additions, deadlines, string, shares, sketches, collections, loads };
  }

  /** The state so far, except that the collections are those from before the draft. */
  get current(): Generation {
    this.#next.string = stringIn(this.id, this.#owner.string);
    return this.#next;
  }

  get collections(): MergedCollection[] {
    return (this.#opened ??= this.#next.collections.map((each) => this.#open(each.type, each)));
  }

  collection(type: ElementType): MergedCollection {
    for (const each of this.collections) if (each.type === type) return each;
    const created = this.#open(type);
    this.collections.push(created);
    return created;
  }

  #open(type: ElementType, stored?: StoredCollection): MergedCollection {
    const collection = new MergedCollection(this.#owner.host.elements, this.#owner.key, type, stored);
    collection.observer = this;
    return collection;
  }

  onElement(type: ElementType, member: Uint8Array, isFirst: boolean): void {
    this.#owner.onElement(this.id, type, member, isFirst);
  }

  onCleared(type: ElementType): void {
    this.#owner.onCleared(this.id, type);
  }

  apply(effect: GenerationEffect, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    if ('deadlineMs' in effect && effect.deadlineMs > 0) this.#followClears(effect.deadlineMs, hasSeen);
    switch (effect.kind) {
      case 'clear':
        return this.#clear(effect, stamp, hasSeen);
      case 'lapse':
        return this.#lapse(effect, hasSeen);
      case 'expire':
        return this.#expire(effect.deadlineMs, stamp, hasSeen);
      case 'remove':
        return this.#remove(effect, hasSeen);
      case 'load':
        next.loads = superseded(next.loads, { stamp, load: effect.load, next: effect.next }, hasSeen);
        return undefined;
      case 'set':
        this.#set(effect, stamp, hasSeen);
        if (!effect.keepsDeadline) return undefined;
        this.#keepDeadline(effect.deadlineMs, hasSeen);
        break;
      case 'adopt':
        this.#adopt(effect, stamp, hasSeen);
        break;
      case 'assign':
        this.#assign(effect, stamp, hasSeen);
        break;
      case 'increment':
        this.#increment(effect, stamp);
        break;
      case 'sketch':
        next.sketches = superseded(next.sketches, { stamp, value: effect.value }, hasSeen);
        this.#keepDeadline(effect.deadlineMs, hasSeen);
        break;
      case 'raise':
        this.#raise(effect, hasSeen);
        break;
      default:
        unreachable(effect);
    }
    next.additions = superseded(next.additions, { stamp, atMs: effect.deadlineMs, isRenewed: false }, hasSeen);
  }

  /** A deadline must not lapse by a clear that it has seen, even if that clear's clock was ahead. */
  #followClears(deadlineMs: number, hasSeen: HasSeen): void {
    const next = this.#next;
    const isAhead = ({ stamp }: Stamped): boolean => stamp.wallMs >= deadlineMs && hasSeen(stamp);
    if (next.clears.some(isAhead)) next.clears = next.clears.filter((each) => !isAhead(each));
  }

  #lapse({ origins, untilMs }: EffectOf<'lapse'>, hasSeen: HasSeen): void {
    const next = this.#next;
    const { string } = this.current;
    if (string !== null && string.stamp.wallMs < untilMs && hasSeen(string.stamp))
      this.#owner.string = { ...string, value: null, deadlineMs: null };
    next.shares = unseen(next.shares, (dot) => origins.includes(dot.origin) && hasSeen(dot));
    next.deadlines = next.deadlines.filter(({ atMs, stamp }) => atMs === 0 || atMs > untilMs || !hasSeen(stamp));
  }

  #clear({ lapses, scope }: EffectOf<'clear'>, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    const { string } = this.current;
    if ((scope & scopeOf('string')) !== 0) {
      if (string !== null && hasSeen(string.stamp)) this.#owner.string = { ...string, value: null, deadlineMs: null };
      next.shares = unseen(next.shares, hasSeen);
    }
    if ((scope & scopeOf('hyperloglog')) !== 0) next.sketches = unseen(next.sketches, hasSeen);
    const concurrent = unseen(next.additions, hasSeen);
    if (this.#opened !== null || next.collections.length > 0) {
      for (const collection of this.collections.filter(({ type }) => (scope & scopeOf(type)) !== 0)) {
        if (concurrent.length === 0) collection.clear();
        else keepUnseen(collection, hasSeen);
      }
    }
    if ((scope & DEADLINES) === 0) return;
    next.clears = lapses === true ? superseded(next.clears, { stamp }, hasSeen) : unseen(next.clears, hasSeen);
    next.additions = concurrent;
    next.loads = unseen(next.loads, hasSeen);
    next.deadlines = unseen(next.deadlines, hasSeen);
  }

  cut(part: RegisterPart, member: Uint8Array, cuts: readonly Cut[]): void {
    const next = this.#next;
    if (next.additions.length === 0) return; // The removal has left no share.
    if (part === 'string') next.shares = withCuts(next.shares, cuts);
    else {
      const collection = this.collection(part);
      const before = collection.registerOf(member);
      collection.replace(member, before, changed(before, before.assignments, withCuts(before.shares, cuts)));
    }
  }

  #set({ deadlineMs, keepsDeadline, value }: EffectOf<'set'>, stamp: Stamp, hasSeen: HasSeen): void {
    this.#owner.setString(
      { stamp, generation: this.id, value, deadlineMs: keepsDeadline ? null : deadlineMs },
      hasSeen,
    );
  }

  #adopt({ ranksAfter, value }: EffectOf<'adopt'>, stamp: Stamp, hasSeen: HasSeen): void {
    const owner = this.#owner;
    // The rank does not account for a settled tombstone that the origin had dropped.
    if (owner.string !== null && hasSeen(owner.string.stamp)) owner.string = null;
    owner.setString({ stamp, generation: this.id, value, deadlineMs: null, ranksAfter }, hasSeen);
  }

  /** Drops the deadlines that had lost, since the SET that has beaten them may just have been cleared. */
  #keepDeadline(keptMs: number, hasSeen: HasSeen): void {
    const next = this.#next;
    if (next.deadlines.length === 0) return;
    next.deadlines = next.deadlines.filter(({ atMs, stamp }) => atMs === keptMs || !hasSeen(stamp));
  }

  #expire(atMs: number, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    const { string } = this.current;
    if (string !== null && hasSeen(string.stamp)) this.#owner.string = { ...string, deadlineMs: null };
    next.deadlines = superseded(next.deadlines, { stamp, atMs }, hasSeen);
    this.#markRenewed(hasSeen);
  }

  #markRenewed(isRenewed: (stamp: Stamp) => boolean): void {
    const next = this.#next;
    next.additions = next.additions.map((each) =>
      each.isRenewed || !isRenewed(each.stamp) ? each : { ...each, isRenewed: true },
    );
  }

  #assign({ comparison, member, part, value }: EffectOf<'assign'>, stamp: Stamp, hasSeen: HasSeen): void {
    const collection = this.collection(part);
    const before = collection.registerOf(member);
    const assignments = superseded(before.assignments, { stamp, value, ...(comparison && { comparison }) }, hasSeen);
    collection.replace(member, before, { assignments, shares: unseen(before.shares, hasSeen) });
  }

  #remove({ member, part }: EffectOf<'remove'>, hasSeen: HasSeen): void {
    const collection = this.collection(part);
    const before = collection.registerOf(member);
    collection.replace(member, before, withoutSeen(before, hasSeen));
  }

  #increment(effect: EffectOf<'increment'>, stamp: Stamp): void {
    const { member, part } = effect;
    const { settledOrigins } = this.#owner.host;
    if (part === 'string') {
      // A folded share has one time, so it cannot stand for both a lapsed share and a live one.
      const foldable = settledOrigins.size > 0 && lapsedAt(this.current) === 0 ? settledOrigins : NO_ORIGINS;
      this.#next.shares = incremented(this.#next.shares, stamp, effect, foldable);
      return;
    }
    const collection = this.collection(part);
    const before = collection.registerOf(member);
    const shares = incremented(before.shares, stamp, effect, settledOrigins);
    collection.replace(member, before, { assignments: before.assignments, shares });
  }

  #raise({ isDense, raises }: EffectOf<'raise'>, hasSeen: HasSeen): void {
    this.#next.sketches = this.#next.sketches.map(({ stamp, value }) => ({
      stamp,
      value: hasSeen(stamp) ? raised(value, raises, isDense) : value,
    }));
  }

  /** Joins another member's state of the generation, except for its string and its collections. */
  join(theirs: Generation, sides: Sides): void {
    const next = this.#next;
    next.additions = joinEntries(next.additions, theirs.additions, sides);
    this.#markRenewed((stamp) => theirs.additions.some((each) => each.isRenewed && isSameStamp(each.stamp, stamp)));
    next.clears = joinEntries(next.clears, theirs.clears, sides);
    next.deadlines = joinEntries(next.deadlines, theirs.deadlines, sides);
    next.loads = joinEntries(next.loads, theirs.loads, sides);
    next.shares = joinShares(next.shares, theirs.shares, sides);
    next.sketches = joinEntries(next.sketches, theirs.sketches, sides).map(({ stamp, value }) => {
      const other = theirs.sketches.find((each) => isSameStamp(each.stamp, stamp))?.value ?? value;
      return { stamp, value: other === value ? value : unionOf(other, value) };
    });
  }

  flush(): void {
    if (this.#opened !== null) for (const collection of this.#opened) collection.flush();
  }

  finish(): Generation {
    if (this.#opened === null) return this.current;
    const collections = this.#opened.filter(({ length }) => length > 0).map((each) => each.encode());
    this.#next.collections = collections.sort((a, b) => PARTS.indexOf(a.type) - PARTS.indexOf(b.type));
    return this.current;
  }
}

/** Rebuilds a collection from what a clear has not seen. That is usually little, and the rest needs no tombstones. */
function keepUnseen(collection: MergedCollection, hasSeen: HasSeen): void {
  const kept: RegisterEntry[] = [];
  for (const [member, register] of collection.entries()) {
    const rest = withoutSeen(register, hasSeen);
    if (isEmptyRegister(rest)) continue;
    if (kept.push([member, collection.resolved(member, rest)]) > REBUILT_MAX) break;
  }
  if (kept.length > REBUILT_MAX || collection.length <= 2 * kept.length) {
    for (const [member, register] of collection.entries())
      collection.replace(member, register, withoutSeen(register, hasSeen));
    return;
  }
  collection.clear();
  for (const [member, register] of kept) collection.replace(member, EMPTY_REGISTER, register);
}
