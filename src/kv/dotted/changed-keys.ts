import type { KeyString } from '../types.js';
import type { ChangeObserver, Presence } from './types.js';

/** An observer reads all listed keys in one turn, so a longer list would be a pause. */
const KEYS_MAX = 10_000;
const KEY_BYTES_MAX = 2 * 1024 * 1024;

/** The keys that a full sync may have changed. */
export class ChangedKeys {
  readonly #keys: KeyString[] = [];
  readonly #items = new Map<KeyString, Presence>();
  #bytes = 0;

  /** False once the keys are too many to list. */
  get isListed(): boolean {
    return this.#keys.length + this.#items.size <= KEYS_MAX && this.#bytes <= KEY_BYTES_MAX;
  }

  /** `before` is the former state of a plain item, or null for a merged key. */
  add(key: KeyString, before: Presence | null): void {
    if (!this.isListed) return;
    this.#bytes += key.length;
    if (before === null) this.#keys.push(key);
    else this.#items.set(key, before);
  }

  report(observer: ChangeObserver): void {
    if (!this.isListed) return observer.onGap();
    for (const [key, before] of this.#items) observer.onItem(key, before);
    observer.onCommand(this.#keys, null);
  }
}
