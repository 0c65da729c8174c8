/** Maps each key to a set of values, in the order of their addition. */
export class MultiMap<Key, Value> {
  readonly #sets = new Map<Key, Set<Value>>();

  add(key: Key, value: Value): void {
    const values = this.#sets.get(key);
    if (values === undefined) this.#sets.set(key, new Set([value]));
    else values.add(value);
  }

  delete(key: Key, value: Value): void {
    const values = this.#sets.get(key);
    if (values?.delete(value) === true && values.size === 0) this.#sets.delete(key);
  }

  /** The values of a key, which may be deleted during the iteration. */
  get(key: Key): Iterable<Value> {
    return this.#sets.get(key) ?? [];
  }
}
