import type { Revision } from '../../base/brand.js';
import type { Dot } from '../../base/dot.js';
import { scanLayers } from '../scan.js';
import type { Item, KeyString, KeyVersion, ScanOptions, ScanPage, ValueRef } from '../types.js';
import { countExpired } from './collector.js';
import { isVisible, versionsOf, type DottedItem, type Version } from './item.js';
import type { DottedState } from './state.js';
import type { DottedReader } from './types.js';

/** The client's view of a leaderless state. */
export class StateReader implements DottedReader {
  readonly #state: DottedState;
  readonly #clock: { readonly counter: number };

  constructor(state: DottedState, clock: { readonly counter: number }) {
    this.#state = state;
    this.#clock = clock;
  }

  get nowMs(): number {
    return this.#state.nowMs;
  }

  set nowMs(nowMs: number) {
    this.#state.nowMs = nowMs;
  }

  get size(): number {
    const { nowMs, size } = this.#state;
    return size === 0 ? 0 : size - countExpired(this.#state, nowMs);
  }

  get heapBytes(): number {
    return this.#state.heapBytes;
  }

  get changes(): number {
    return this.#state.changes;
  }

  get revision(): Revision {
    return this.#clock.counter as Revision;
  }

  get(key: KeyString): Item | undefined {
    const item = this.#state.find(key);
    return item === null ? undefined : (readable(item, this.nowMs) ?? undefined);
  }

  has(key: KeyString): boolean {
    const item = this.#state.find(key);
    return item !== null && versionsOf(item).some((version) => isVisible(version, this.nowMs));
  }

  scan(options: ScanOptions): ScanPage {
    this.#state.checkComplete();
    return scanLayers(this.#state.items, options, (item) => readable(item, this.nowMs));
  }

  version(key: KeyString): KeyVersion | null {
    const item = this.#state.find(key);
    if (item === null) return null;
    return { dots: versionsOf(item).map(dotOf), counter: item.counter };
  }
}

/** The item as a reader sees it at `nowMs`; null if no version is visible. */
export function readable(item: DottedItem, nowMs: number): Item | null {
  if (item.others === undefined) return isVisible(item, nowMs) ? shown(item) : null;
  const visible = versionsOf(item).filter((version) => isVisible(version, nowMs));
  const [newest] = visible;
  if (newest === undefined) return null;
  return visible.length === 1 ? shown(newest) : { ...shown(newest), siblings: visible.map(sibling) };
}

/**
 * Converts a version to a client's item. The creation revision and the change count are not tracked: they depend on
 * arrival order, which differs between replicas.
 */
function shown(version: Version): Item {
  const { source, start, end, counter, expiresAtMs } = version;
  const revision = counter as Revision;
  const item = { source, start, end, createRevision: revision, modRevision: revision, version: 1, dot: dotOf(version) };
  return expiresAtMs === 0 ? item : { ...item, expiresAtMs };
}

function sibling(version: Version): ValueRef & { readonly dot: Dot } {
  const { source, start, end } = version;
  return { source, start, end, dot: dotOf(version) };
}

function dotOf({ write: { origin, seq } }: Version): Dot {
  return { origin, seq };
}
