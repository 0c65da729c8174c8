import type { OriginId } from '../../base/brand.js';
import { compareTimestamps, covers } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import { Archive } from './archive.js';
import type { MergedElements } from './collection.js';
import { forEachCut } from './cuts.js';
import type { KeyEffect } from './effects.js';
import { blankGeneration, deadlineOf, hasPassed, isBlank, isExpired, partsOf, rankOf, type ElementType, type Generation, type StringVersion } from './generation.js'; // prettier-ignore
import { GenerationDraft, type GenerationOwner } from './generation-draft.js';
import { compareIds, GENERATION_0, isSameId, type GenerationId } from './generation-id.js';
import { NO_KEY, shownOf, writtenAt, type MergedKey } from './key.js';
import { isSameStamp, joinEntries, superseded, type HasSeen, type Sides, type Stamp, type Stamped } from './stamp.js';
import { Union } from './union.js';

export interface DraftHost {
  readonly elements: MergedElements;
  readonly settledOrigins: ReadonlySet<OriginId>;
  /** Numbers origins that a record is about to name. */
  adopt(origins: readonly OriginId[]): void;
  /** Reports a string that has lost to a concurrent one. */
  onOverwritten(key: KeyString, winner: StringVersion, loser: StringVersion): void;
}

/** The number of generations in a key's record above which the expired ones move to its archive. */
const RECORD_GENERATIONS = 3;
/** The generations that one draft may add to those of the record. */
const ADDED_GENERATIONS = 16;

/** A key while effects are applied to it. */
export class KeyDraft implements GenerationOwner {
  readonly key: KeyString;
  readonly before: MergedKey | null;
  readonly host: DraftHost;
  string: StringVersion | null;
  #writes: readonly Stamped[];
  #announcedMs: number;
  /** The generations outside the archive, by id. */
  readonly #generations: GenerationDraft[];
  #archive: Archive | null = null;
  #union: Union | null = null;
  /** The time for which a reader has arranged the key. */
  #arrangedMs: number | null = null;
  #stamp: Stamp | null = null;

  constructor(host: DraftHost, key: KeyString, before: MergedKey | null) {
    const { announcedMs, generations, string, union, writes } = before ?? NO_KEY;
    this.key = key;
    this.before = before;
    this.host = host;
    this.string = string;
    this.#writes = writes;
    this.#announcedMs = announcedMs;
    this.#generations = generations.map((each) => new GenerationDraft(this, each));
    if (union !== null) this.#openUnion();
  }

  #openUnion(): Union {
    return (this.#union ??= new Union(this.before?.union ?? null, (id, type) => this.generation(id).collection(type)));
  }

  #openArchive(): Archive {
    return (this.#archive ??= new Archive(this.host.elements, this.key, this.before?.archive ?? null));
  }

  get #storedArchive(): Archive | null {
    return this.before === null || this.before.archive === null ? null : this.#openArchive();
  }

  /** An estimate of the time. It decides only the layout, which a reader corrects. */
  get #nowMs(): number {
    return this.#arrangedMs ?? writtenAt({ writes: this.#writes });
  }

  /** The position of the first generation with an id above `id`. */
  #positionAfter(id: GenerationId): number {
    let low = 0;
    for (let high = this.#generations.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compareIds((this.#generations[middle] as GenerationDraft).id, id) > 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** The draft of a generation, which is blank if the key has no such one. */
  generation(id: GenerationId): GenerationDraft {
    const at = this.#positionAfter(id);
    const known = at > 0 ? this.#generations[at - 1] : undefined;
    if (known !== undefined && isSameId(known.id, id)) return known;
    if (id !== GENERATION_0) this.host.adopt([id.origin]);
    const opened = new GenerationDraft(this, this.#storedArchive?.take(id) ?? blankGeneration(id));
    this.#generations.splice(at, 0, opened);
    return opened;
  }

  /** The next higher id of a generation of the key. */
  idAfter(id: GenerationId): GenerationId | undefined {
    const [near, archived] = [this.#generations[this.#positionAfter(id)]?.id, this.#storedArchive?.after(id)?.id];
    return near === undefined || (archived !== undefined && compareIds(archived, near) < 0) ? archived : near;
  }

  apply(effect: KeyEffect, stamp: Stamp, hasSeen: HasSeen): void {
    if (stamp !== this.#stamp) this.#writes = superseded(this.#writes, { stamp: (this.#stamp = stamp) }, hasSeen);
    if (effect.kind === 'cut') return this.cut(effect.cuts);
    if (effect.kind === 'unset')
      this.setString({ stamp, generation: GENERATION_0, value: null, deadlineMs: null }, hasSeen);
    else if (effect.kind === 'revoke') this.#revoke(effect.ranksAfter, stamp);
    else if (effect.kind === 'announce') this.#announcedMs = Math.max(this.#announcedMs, effect.untilMs);
    else this.generation(effect.generation).apply(effect, stamp, hasSeen);
  }

  /** The plain delete had seen no merged write, so a SET that loses to it is a conflict. */
  #revoke(ranksAfter: number, stamp: Stamp): void {
    this.setString({ stamp, generation: GENERATION_0, value: null, deadlineMs: null, ranksAfter }, () => false);
  }

  /** True until the key has a write. */
  get isNew(): boolean {
    return this.#writes.length === 0;
  }

  /** True if the draft should end. Each effect visits all its generations, and only `finish` sheds cleared and expired ones. */
  get isCrowded(): boolean {
    return this.#generations.length > (this.before?.generations.length ?? 0) + ADDED_GENERATIONS;
  }

  cut(encoded: Uint8Array): void {
    forEachCut(encoded, (id, part, member, cuts) => {
      this.host.elements.onStep();
      this.generation(id).cut(part, member, cuts);
    });
  }

  setString(version: StringVersion, hasSeen: HasSeen): void {
    const current = this.string;
    if (
      current !== null &&
      (rankOf(version) - rankOf(current) || compareTimestamps(version.stamp, current.stamp)) < 0
    ) {
      if (version.value !== null || current.value !== null) this.host.onOverwritten(this.key, current, version);
      return;
    }
    if (current !== null && current.value !== null && !hasSeen(current.stamp))
      this.host.onOverwritten(this.key, version, current);
    this.string = version;
  }

  onElement(id: GenerationId, type: ElementType, member: Uint8Array, isFirst: boolean): void {
    if (isFirst && this.#generations.length > 1) this.#admit(id, type);
    this.#union?.update(id, type, member);
  }

  #admit(id: GenerationId, type: ElementType): void {
    const nowMs = this.#nowMs;
    const hasExpired = ({ current }: GenerationDraft): boolean => hasPassed(deadlineOf(current), nowMs);
    if (hasExpired(this.generation(id))) return;
    const others = this.#generations.filter(
      (each) => each.id !== id && !hasExpired(each) && each.collection(type).length > 0,
    );
    if (others.length > 0)
      this.#openUnion().admit(
        id,
        type,
        others.map((each) => each.id),
      );
  }

  onCleared(id: GenerationId, type: ElementType): void {
    this.#union?.leave(id, type);
  }

  /**
   * Takes a step of about `limit` elements towards the layout that `shownItem` can read at `nowMs`, and returns true after the
   * last one. The draft must have no other change. The replicated state stays the same.
   */
  arrange(nowMs: number, limit: number): boolean {
    this.#arrangedMs = nowMs;
    for (const { id } of this.#storedArchive?.expiring(nowMs, Infinity, Infinity) ?? []) {
      this.host.elements.onStep();
      this.generation(id);
    }
    const shown = shownOf(
      this.#generations.map(({ current }) => current),
      nowMs,
    );
    const [part] = partsOf(shown);
    if (part === undefined || part === 'string' || part === 'hyperloglog') return true;
    const ids = shown.map(({ id }) => id);
    const isDone = this.#openUnion().show(ids, part, limit);
    this.flush();
    return isDone;
  }

  /** Joins another member's state of the key, except for its generations. */
  join(theirs: MergedKey, sides: Sides): void {
    this.#writes = joinEntries(this.#writes, theirs.writes, sides);
    this.#announcedMs = Math.max(this.#announcedMs, theirs.announcedMs);
    this.#joinString(theirs.string, sides);
    if (this.string !== null && this.string.value !== null) this.generation(this.string.generation);
  }

  #joinString(theirs: StringVersion | null, sides: Sides): void {
    const mine = this.string;
    if (mine !== null && theirs !== null && isSameStamp(mine.stamp, theirs.stamp)) {
      const deadlineMs = theirs.deadlineMs === null ? null : mine.deadlineMs;
      this.string = { ...mine, value: theirs.value && mine.value, deadlineMs };
      return;
    }
    if (mine !== null && covers(sides.theirs, mine.stamp)) this.string = null;
    if (theirs !== null && !covers(sides.mine, theirs.stamp)) this.setString(theirs, () => false);
  }

  /** Removes all state of the key. */
  erase(): void {
    for (let id: GenerationId | undefined = GENERATION_0; id !== undefined; id = this.idAfter(id)) {
      this.host.elements.onStep();
      for (const collection of this.generation(id).collections) collection.clear();
      this.#generations.shift();
    }
    this.#writes = NO_KEY.writes;
    this.string = null;
  }

  /** Adds the pending elements. `finish` must have none: it reports no progress, and cannot skip a damaged block. */
  flush(): void {
    for (const each of this.#generations) each.flush();
  }

  /** Ends the draft. Null: the key has no state. */
  finish(): MergedKey | null {
    const writes = this.#writes;
    if (writes.length === 0) this.erase();
    const all = this.#generations.map((each) => each.finish());
    const stored = all.some(isBlank) ? all.filter((each) => !isBlank(each)).slice() : all; // `filter` reserves spare capacity.
    const generations = stored.length > RECORD_GENERATIONS ? this.#archiveExpired(stored) : stored;
    const archive = this.#archive === null ? (this.before?.archive ?? null) : this.#archive.finish();
    if (writes.length === 0) return null;
    return {
      writes,
      string: this.string,
      announcedMs: this.#announcedMs,
      generations,
      archive,
      union: this.#union?.stored ?? null,
    };
  }

  /** Returns the generations that stay in the record. */
  #archiveExpired(generations: readonly Generation[]): readonly Generation[] {
    const kept: Generation[] = [];
    for (const each of generations) {
      if (each.id === GENERATION_0 || each.string !== null || !isExpired(each, this.#nowMs)) kept.push(each);
      else {
        this.#union?.leave(each.id);
        this.#openArchive().add(each);
      }
    }
    return kept;
  }
}
