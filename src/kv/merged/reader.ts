import type { Revision } from '../../base/brand.js';
import { isKvorumError } from '../../base/errors/error.js';
import type { ElementStore } from '../collections/element-store.js';
import { localError } from '../containment.js';
import { readable, StateReader } from '../dotted/reader.js';
import type { DottedState } from '../dotted/state.js';
import { mergePages, scanLayers } from '../scan.js';
import type { Item, KeyString, KeyVersion, ScanOptions, ScanPage } from '../types.js';
import { NO_BYTES } from './fields.js';
import { latestWrite, shownItem, type MergedKey } from './key.js';
import type { MergedState } from './state.js';
import { outlineOf } from './unarranged.js';
import { versionsOf } from '../dotted/item.js';
import type { ChangeObserver } from '../dotted/types.js';
import { deadlineOf } from './generation.js';

/** The most keys in both states that `size` counts once. */
const COUNTED_MAX = 10_000;

const PLACEHOLDER: Item = {
  source: NO_BYTES,
  start: 0,
  end: 0,
  createRevision: 0 as Revision,
  modRevision: 0 as Revision,
  version: 1,
};

function laterOf(merged: Item | null, plain: Item | null): Item | null {
  return merged === null || (plain !== null && plain.modRevision > merged.modRevision) ? plain : merged;
}

/** The client's view of a leaderless group: its merged keys, if it has any, and the plain items of its dotted state. */
export class GroupReader extends StateReader {
  onExpiring: ChangeObserver['onExpiring'];
  isRewinding = false;
  readonly #merged: MergedState;
  readonly #plain: DottedState;

  constructor(plain: DottedState, merged: MergedState, clock: { readonly counter: number }) {
    super(plain, clock);
    this.#merged = merged;
    this.#plain = plain;
  }

  get onProgress(): (() => void) | undefined {
    return this.#merged.onProgress;
  }

  get #hasPlainItems(): boolean {
    const { size, tombstones, unreadable } = this.#plain;
    return size + tombstones + unreadable.size > 0;
  }

  /** The live item that a key has in the dotted state. */
  plainItem(key: KeyString): Item | null {
    return this.#hasPlainItems ? (super.get(key) ?? null) : null;
  }

  /** The item that a key has in the dotted state, even if it has expired. */
  uncollectedItem(key: KeyString): Item | null {
    const item = this.#hasPlainItems ? this.#plain.find(key) : null;
    return item && readable(item, 0);
  }

  /** As `stored`, after any live generations have left the archive. */
  withLiveGenerations(key: KeyString): MergedKey | null {
    const stored = this.stored(key);
    if ((stored?.archive?.lastMs ?? 0) <= this.nowMs) return stored;
    this.#mergedItem(key);
    return this.stored(key);
  }

  #mergedItem(key: KeyString): Item | null {
    try {
      return this.#merged.itemAt(key, this.nowMs);
    } catch (error) {
      throw localError(error);
    }
  }

  stored(key: KeyString): MergedKey | null {
    try {
      return this.#merged.keys.find(key);
    } catch (error) {
      throw localError(error);
    }
  }

  override get size(): number {
    const merged = this.#merged;
    const size = super.size + merged.counts.size;
    try {
      if (merged.counts.size === 0) return size;
      return size - merged.counts.size + merged.sizeAt(this.nowMs) - this.#countInBoth();
    } catch (error) {
      // Status and metrics must work for a damaged copy too. The store reports the damage itself.
      if (!isKvorumError(error) || error.code !== 'checkpoint_corrupt') throw error;
      return size;
    }
  }

  #countInBoth(): number {
    if (this.#plain.size === 0) return 0;
    return this.#merged.overlappingKeys(COUNTED_MAX).filter((key) => {
      const stored = this.stored(key);
      return stored !== null && shownItem(stored, this.nowMs) !== null && this.plainItem(key) !== null;
    }).length;
  }

  override get heapBytes(): number {
    return super.heapBytes + this.#merged.heapBytes;
  }

  override get changes(): number {
    return super.changes + this.#merged.changes;
  }

  override get(key: KeyString): Item | undefined {
    const item = this.#merged.isUsed
      ? (laterOf(this.#mergedItem(key), this.plainItem(key)) ?? undefined)
      : super.get(key);
    if (item !== undefined && this.onExpiring !== undefined) this.#reportDeadline(key);
    return item;
  }

  override has(key: KeyString): boolean {
    const exists = this.#exists(key);
    if (exists && this.onExpiring !== undefined) this.#reportDeadline(key);
    return exists;
  }

  #exists(key: KeyString): boolean {
    if (!this.#merged.isUsed) return super.has(key);
    const stored = this.stored(key);
    return (stored !== null && shownItem(stored, this.nowMs) !== null) || this.plainItem(key) !== null;
  }

  /** A sibling or a generation may expire before the rest of its key, so the item's own expiry is not enough. */
  #reportDeadline(key: KeyString): void {
    const plain = this.#hasPlainItems ? this.#plain.find(key) : null;
    const stored = this.#merged.isUsed ? this.stored(key) : null;
    const deadlines = [
      ...(plain === null ? [] : versionsOf(plain).map(({ expiresAtMs }) => expiresAtMs)),
      ...(stored?.generations.map((each) => deadlineOf(each)) ?? []),
      stored?.archive?.lastMs ?? 0,
    ];
    const nextMs = deadlines.reduce((first, each) => (each > this.nowMs && each < first ? each : first), Infinity);
    if (nextMs < Infinity) this.onExpiring?.(key, nextMs);
  }

  /** As `get`, but arranges no key, so a collection's header may be that of one generation. */
  outline(key: KeyString): Item | undefined {
    if (!this.#merged.isUsed) return super.get(key);
    const stored = this.stored(key);
    return laterOf(stored && outlineOf(this.#merged, key, stored, this.nowMs), this.plainItem(key)) ?? undefined;
  }

  /** As `scan`, with the items of `outline`. */
  scanOutlines(options: ScanOptions): ScanPage {
    const merged = this.#merged;
    const page = scanLayers(merged.keys, options, (stored, key) => outlineOf(merged, key, stored, this.nowMs));
    return this.#withPlainItems(page, options);
  }

  elementsOf(): ElementStore {
    return this.#merged.store;
  }

  override scan(options: ScanOptions): ScanPage {
    if (!this.#merged.isUsed) return super.scan(options);
    return this.#withPlainItems(this.#scanMerged(options), options);
  }

  #withPlainItems(page: ScanPage, options: ScanOptions): ScanPage {
    return this.#hasPlainItems ? mergePages(page, super.scan(options), options, laterOf) : page;
  }

  /** A key cannot be arranged under the cursor, so a page that has such keys is read again. */
  #scanMerged(options: ScanOptions): ScanPage {
    const unarranged: KeyString[] = [];
    const page = scanLayers(this.#merged.keys, options, (stored, key) => {
      const item = shownItem(stored, this.nowMs);
      if (item !== undefined) return item;
      unarranged.push(key);
      return PLACEHOLDER;
    });
    for (const key of unarranged) this.#mergedItem(key);
    return unarranged.length === 0 ? page : this.#scanMerged(options);
  }

  override version(key: KeyString): KeyVersion | null {
    if (!this.#merged.isUsed) return super.version(key);
    const plain = this.#hasPlainItems ? super.version(key) : null;
    const stored = this.stored(key);
    if (stored === null) return plain;
    const dots = stored.writes.map(({ stamp: { origin, seq } }) => ({ origin, seq }));
    return {
      dots: [...dots, ...(plain?.dots ?? [])],
      counter: Math.max(latestWrite(stored).counter, plain?.counter ?? 0),
    };
  }
}
