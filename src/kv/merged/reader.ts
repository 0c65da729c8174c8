import { isKvorumError } from '../../base/errors/error.js';
import type { ElementStore } from '../collections/element-store.js';
import { localError } from '../containment.js';
import { StateReader } from '../dotted/reader.js';
import type { DottedState } from '../dotted/state.js';
import { mergePages, scanLayers } from '../scan.js';
import type { Item, KeyString, KeyVersion, ScanOptions, ScanPage } from '../types.js';
import { latestWrite, shownItem, type MergedKey } from './key.js';
import type { MergedState } from './state.js';

/** The most expired keys that `size` subtracts. Further ones count until they are cleared. */
const COUNTED_MAX = 10_000;

function laterOf(merged: Item | null, plain: Item | null): Item | null {
  return merged === null || (plain !== null && plain.modRevision > merged.modRevision) ? plain : merged;
}

/** The client's view of a leaderless group: its merged keys, if it has any, and the plain items of its dotted state. */
export class GroupReader extends StateReader {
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
      return size - merged.expiredKeys(0, this.nowMs, COUNTED_MAX).length - this.#countInBoth();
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
    if (!this.#merged.isUsed) return super.get(key);
    const plain = this.plainItem(key);
    const stored = this.stored(key);
    return laterOf(stored && shownItem(stored, this.nowMs), plain) ?? undefined;
  }

  override has(key: KeyString): boolean {
    return this.#merged.isUsed ? this.get(key) !== undefined : super.has(key);
  }

  elementsOf(): ElementStore {
    return this.#merged.store;
  }

  override scan(options: ScanOptions): ScanPage {
    if (!this.#merged.isUsed) return super.scan(options);
    const page = scanLayers(this.#merged.keys, options, (stored) => shownItem(stored, this.nowMs));
    return this.#hasPlainItems ? mergePages(page, super.scan(options), options, laterOf) : page;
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
