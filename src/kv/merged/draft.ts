import { unreachable } from '../../base/assert.js';
import type { OriginId } from '../../base/brand.js';
import { compareTimestamps, covers } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import { MergedCollection, type MergedElements, type RegisterEntry } from './collection.js';
import { forEachCut } from './cuts.js';
import { DEADLINES, scopeOf, type KeyEffect } from './effects.js';
import { lapsedAt, NO_KEY, PARTS, rankOf, type ElementType, type MergedKey, type StringVersion } from './key.js';
import {
  changed,
  EMPTY_REGISTER,
  incremented,
  isEmptyRegister,
  joinShares,
  withCuts,
  withoutSeen,
} from './register.js';
import { raised, unionOf } from './sketches.js';
import {
  isSameStamp,
  joinEntries,
  superseded,
  unseen,
  type HasSeen,
  type Sides,
  type Stamp,
  type Stamped,
} from './stamp.js';

export interface DraftHost {
  readonly elements: MergedElements;
  readonly settledOrigins: ReadonlySet<OriginId>;
  /** Reports a string that has lost to a concurrent one. */
  onOverwritten(key: KeyString, winner: StringVersion, loser: StringVersion): void;
}

/** The most elements that a clear holds in memory. With more survivors it removes the others one by one. */
const REBUILT_MAX = 4096;

const NO_ORIGINS: ReadonlySet<OriginId> = new Set();

type EffectOf<Kind> = Extract<KeyEffect, { readonly kind: Kind }>;

/** A key while effects are applied to it. Concurrent effects commute; DESIGN.md has the rules. */
export class KeyDraft {
  readonly key: KeyString;
  readonly before: MergedKey | null;
  readonly #host: DraftHost;
  readonly #next: { -readonly [Field in keyof MergedKey]: MergedKey[Field] };
  /** All collections of the key, once an effect has needed one. */
  #opened: MergedCollection[] | null = null;
  #stamp: Stamp | null = null;

  constructor(host: DraftHost, key: KeyString, before: MergedKey | null) {
    const { additions, clears, collections, deadlines, shares, sketches, string, writes } = before ?? NO_KEY;
    this.key = key;
    this.before = before;
    this.#host = host;
    this.#next = { writes, clears, additions, deadlines, string, shares, sketches, collections };
  }

  get collections(): MergedCollection[] {
    const { elements } = this.#host;
    return (this.#opened ??= this.#next.collections.map(
      (each) => new MergedCollection(elements, this.key, each.type, each),
    ));
  }

  collection(type: ElementType): MergedCollection {
    for (const each of this.collections) if (each.type === type) return each;
    const created = new MergedCollection(this.#host.elements, this.key, type);
    this.collections.push(created);
    return created;
  }

  apply(effect: KeyEffect, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    if (stamp !== this.#stamp) next.writes = superseded(next.writes, { stamp: (this.#stamp = stamp) }, hasSeen);
    if ('deadlineMs' in effect && effect.deadlineMs > 0) this.#followClears(effect.deadlineMs, hasSeen);
    switch (effect.kind) {
      case 'clear':
        return this.#clear(effect.scope, stamp, hasSeen);
      case 'lapse':
        return this.#lapse(effect, hasSeen);
      case 'cut':
        return this.cut(effect.cuts);
      case 'unset':
        return this.#setString({ stamp, value: null, deadlineMs: null });
      case 'expire':
        return this.#expire(effect.deadlineMs, stamp, hasSeen);
      case 'remove':
        return this.#remove(effect, hasSeen);
      case 'set':
        this.#setString({ stamp, value: effect.value, deadlineMs: effect.keepsDeadline ? null : effect.deadlineMs });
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
    const { string } = next;
    if (string !== null && string.stamp.wallMs < untilMs && hasSeen(string.stamp))
      next.string = { ...string, value: null, deadlineMs: null };
    next.shares = unseen(next.shares, (dot) => origins.includes(dot.origin) && hasSeen(dot));
    next.deadlines = next.deadlines.filter(({ atMs, stamp }) => atMs === 0 || atMs > untilMs || !hasSeen(stamp));
  }

  #clear(scope: number, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    const { string } = next;
    if ((scope & scopeOf('string')) !== 0) {
      if (string !== null && hasSeen(string.stamp)) next.string = { ...string, value: null, deadlineMs: null };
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
    next.clears = superseded(next.clears, { stamp }, hasSeen);
    next.additions = concurrent;
    next.deadlines = unseen(next.deadlines, hasSeen);
  }

  cut(encoded: Uint8Array): void {
    const next = this.#next;
    if (next.additions.length === 0) return; // The removal has left no share.
    forEachCut(encoded, (part, member, cuts) => {
      this.#host.elements.onStep();
      if (part === 'string') next.shares = withCuts(next.shares, cuts);
      else {
        const collection = this.collection(part);
        const before = collection.registerOf(member);
        collection.replace(member, before, changed(before, before.assignments, withCuts(before.shares, cuts)));
      }
    });
  }

  /** A write has cleared the value that it has seen, so any value that is left is concurrent. */
  #setString(version: StringVersion): void {
    const current = this.#next.string;
    if (
      current !== null &&
      (rankOf(version) - rankOf(current) || compareTimestamps(version.stamp, current.stamp)) < 0
    ) {
      if (version.value !== null || current.value !== null) this.#host.onOverwritten(this.key, current, version);
      return;
    }
    if (current !== null && current.value !== null) this.#host.onOverwritten(this.key, version, current);
    this.#next.string = version;
  }

  #adopt({ ranksAfter, value }: EffectOf<'adopt'>, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    // The rank does not account for a settled tombstone that the origin had dropped.
    if (next.string !== null && hasSeen(next.string.stamp)) next.string = null;
    this.#setString({ stamp, value, deadlineMs: null, ranksAfter });
  }

  /** Drops the deadlines that had lost, since the SET that has beaten them may just have been cleared. */
  #keepDeadline(keptMs: number, hasSeen: HasSeen): void {
    const next = this.#next;
    if (next.deadlines.length === 0) return;
    next.deadlines = next.deadlines.filter(({ atMs, stamp }) => atMs === keptMs || !hasSeen(stamp));
  }

  #expire(atMs: number, stamp: Stamp, hasSeen: HasSeen): void {
    const next = this.#next;
    if (next.string !== null && hasSeen(next.string.stamp)) next.string = { ...next.string, deadlineMs: null };
    next.deadlines = superseded(next.deadlines, { stamp, atMs }, hasSeen);
    this.#markRenewed(hasSeen);
  }

  #markRenewed(isRenewed: (stamp: Stamp) => boolean): void {
    const next = this.#next;
    next.additions = next.additions.map((each) =>
      each.isRenewed || !isRenewed(each.stamp) ? each : { ...each, isRenewed: true },
    );
  }

  #assign({ member, part, value }: EffectOf<'assign'>, stamp: Stamp, hasSeen: HasSeen): void {
    const collection = this.collection(part);
    const before = collection.registerOf(member);
    const assignments = superseded(before.assignments, { stamp, value }, hasSeen);
    collection.replace(member, before, { assignments, shares: unseen(before.shares, hasSeen) });
  }

  #remove({ member, part }: EffectOf<'remove'>, hasSeen: HasSeen): void {
    const collection = this.collection(part);
    const before = collection.registerOf(member);
    collection.replace(member, before, withoutSeen(before, hasSeen));
  }

  #increment(effect: EffectOf<'increment'>, stamp: Stamp): void {
    const { member, part } = effect;
    const { settledOrigins } = this.#host;
    if (part === 'string') {
      // A folded share has one time, so it cannot stand for both a lapsed share and a live one.
      const foldable = settledOrigins.size > 0 && lapsedAt(this.#next) === 0 ? settledOrigins : NO_ORIGINS;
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

  /** Joins another member's state of the key, except for its collections. */
  join(theirs: MergedKey, sides: Sides): void {
    const next = this.#next;
    next.writes = joinEntries(next.writes, theirs.writes, sides);
    next.additions = joinEntries(next.additions, theirs.additions, sides);
    this.#markRenewed((stamp) => theirs.additions.some((each) => each.isRenewed && isSameStamp(each.stamp, stamp)));
    next.clears = joinEntries(next.clears, theirs.clears, sides);
    next.deadlines = joinEntries(next.deadlines, theirs.deadlines, sides);
    next.shares = joinShares(next.shares, theirs.shares, sides);
    next.sketches = joinEntries(next.sketches, theirs.sketches, sides).map(({ stamp, value }) => {
      const other = theirs.sketches.find((each) => isSameStamp(each.stamp, stamp))?.value ?? value;
      return { stamp, value: other === value ? value : unionOf(other, value) };
    });
    this.#joinString(theirs.string, sides);
  }

  #joinString(theirs: StringVersion | null, sides: Sides): void {
    const next = this.#next;
    const mine = next.string;
    if (mine !== null && theirs !== null && isSameStamp(mine.stamp, theirs.stamp)) {
      const deadlineMs = theirs.deadlineMs === null ? null : mine.deadlineMs;
      next.string = { ...mine, value: theirs.value && mine.value, deadlineMs };
      return;
    }
    if (mine !== null && covers(sides.theirs, mine.stamp)) next.string = null;
    if (theirs !== null && !covers(sides.mine, theirs.stamp)) this.#setString(theirs);
  }

  /** Adds the pending elements. `finish` must have none: it reports no progress, and cannot skip a damaged block. */
  flush(): void {
    if (this.#opened !== null) for (const collection of this.#opened) collection.flush();
  }

  /** Ends the draft. Null: the key has no state. */
  finish(): MergedKey | null {
    const next = this.#next;
    if (next.writes.length === 0) {
      for (const collection of this.collections) collection.clear();
      return null;
    }
    if (this.#opened === null) return next;
    const collections = this.#opened.filter(({ length }) => length > 0).map((each) => each.encode());
    next.collections = collections.sort((a, b) => PARTS.indexOf(a.type) - PARTS.indexOf(b.type));
    return next;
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
