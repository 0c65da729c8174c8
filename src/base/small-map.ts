import { SegmentedMap } from './segmented-map.js';

/** The number of entries up to which a linear search beats creating a Map and hashing the keys. */
const LISTED_MAX = 8;

/**
 * A Map for the changes of one command, which are usually one or two. It keeps its first entries in an array, and moves
 * them to a SegmentedMap when they grow in number, when one is deleted, or for an iterator. Hot paths use `forEach`.
 */
export class SmallMap<Key extends string, Value> implements Map<Key, Value> {
  /** Keys alternating with their values, in the order of insertion; null while there are none or `#map` has them. */
  #list: (Key | Value)[] | null = null;
  #map: Map<Key, Value> | null = null;

  get size(): number {
    if (this.#list !== null) return this.#list.length >> 1;
    return this.#map === null ? 0 : this.#map.size;
  }

  get [Symbol.toStringTag](): string {
    return 'SmallMap';
  }

  get(key: Key): Value | undefined {
    const list = this.#list;
    if (list === null) return this.#map?.get(key);
    for (let at = 0; at < list.length; at += 2) if (list[at] === key) return list[at + 1] as Value;
    return undefined;
  }

  has(key: Key): boolean {
    const list = this.#list;
    if (list === null) return this.#map?.has(key) === true;
    for (let at = 0; at < list.length; at += 2) if (list[at] === key) return true;
    return false;
  }

  set(key: Key, value: Value): this {
    const list = this.#list;
    if (this.#map !== null) this.#map.set(key, value);
    else if (list === null) this.#list = [key, value];
    else {
      let at = 0;
      while (at < list.length && list[at] !== key) at += 2;
      if (at < list.length) list[at + 1] = value;
      else if (at < 2 * LISTED_MAX) list.push(key, value);
      else this.#asMap().set(key, value);
    }
    return this;
  }

  delete(key: Key): boolean {
    return this.#asMap().delete(key);
  }

  clear(): void {
    this.#list = this.#map = null;
  }

  /** `visit` must not change the map. */
  forEach(visit: (value: Value, key: Key, map: Map<Key, Value>) => void): void {
    const list = this.#list;
    if (list === null) this.#map?.forEach((value, key) => visit(value, key, this));
    else for (let at = 0; at < list.length; at += 2) visit(list[at + 1] as Value, list[at] as Key, this);
  }

  keys(): MapIterator<Key> {
    return this.#asMap().keys();
  }

  values(): MapIterator<Value> {
    return this.#asMap().values();
  }

  entries(): MapIterator<[Key, Value]> {
    return this.#asMap().entries();
  }

  [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.entries();
  }

  #asMap(): Map<Key, Value> {
    if (this.#map !== null) return this.#map;
    const map = new SegmentedMap<Key, Value>();
    this.forEach((value, key) => map.set(key, value));
    this.#list = null;
    return (this.#map = map);
  }
}
