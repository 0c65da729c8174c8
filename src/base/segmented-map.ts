/**
 * V8 rehashes a growing Map in one step, which takes 130 to 300 ms for a million strings (Node 20): longer than an
 * election timeout. The last growth of a segment of this size takes an eighth of that.
 */
const SEGMENT_ENTRIES = 2 ** 18;

/**
 * A Map that never grows in one long step. Once it is full it continues in further Maps, which a lookup tries in turn,
 * so it suits the working set of one request. It keeps the order of insertion.
 */
export class SegmentedMap<Key, Value> extends Map<Key, Value> {
  readonly #segmentEntries: number;
  /** The segments after the first one, which is the base class; null until that is full. */
  #more: Map<Key, Value>[] | null = null;

  constructor(segmentEntries = SEGMENT_ENTRIES) {
    super();
    this.#segmentEntries = segmentEntries;
  }

  override get size(): number {
    return this.#more === null ? super.size : this.#more.reduce((sum, { size }) => sum + size, super.size);
  }

  override get(key: Key): Value | undefined {
    let value = super.get(key);
    if (this.#more === null) return value;
    for (let at = 0; value === undefined && at < this.#more.length; at++) value = this.#more[at]?.get(key);
    return value;
  }

  override has(key: Key): boolean {
    return super.has(key) || this.#more?.some((segment) => segment.has(key)) === true;
  }

  override set(key: Key, value: Value): this {
    if ((this.#more === null && super.size < this.#segmentEntries) || super.has(key)) return super.set(key, value);
    const more = (this.#more ??= []);
    let segment = more.find((each) => each.has(key));
    if (segment === undefined) {
      segment = more.at(-1);
      if (segment === undefined || segment.size >= this.#segmentEntries) more.push((segment = new Map<Key, Value>()));
    }
    segment.set(key, value);
    return this;
  }

  override delete(key: Key): boolean {
    return super.delete(key) || this.#more?.some((segment) => segment.delete(key)) === true;
  }

  override clear(): void {
    super.clear();
    this.#more = null;
  }

  override keys(): MapIterator<Key> {
    return this.#more === null ? super.keys() : chained(super.keys(), this.#more, (segment) => segment.keys());
  }

  override values(): MapIterator<Value> {
    return this.#more === null ? super.values() : chained(super.values(), this.#more, (segment) => segment.values());
  }

  override entries(): MapIterator<[Key, Value]> {
    return this.#more === null ? super.entries() : chained(super.entries(), this.#more, (segment) => segment.entries());
  }

  override [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.entries();
  }

  override forEach(visit: (value: Value, key: Key, map: Map<Key, Value>) => void): void {
    for (const [key, value] of this) visit(value, key, this);
  }
}

function* chained<Segment, T>(
  first: Iterable<T>,
  more: readonly Segment[],
  iterate: (segment: Segment) => Iterable<T>,
): Generator<T, undefined> {
  yield* first;
  for (const segment of more) yield* iterate(segment);
}

/** Adds a key to a map that serves as a set. Returns true if the key is new. */
export function addNew<Key>(keys: Map<Key, true>, key: Key): boolean {
  return keys.size < keys.set(key, true).size;
}
