import type { Change } from '../../../state-machine/index.js';
import { afterPrefix } from '../../../kv/prefix.js';
import type { KeyString } from '../../../kv/types.js';

/** The keys of a watch: one key, or all keys with a prefix, which may be empty. */
export type Filter = { readonly key: KeyString } | { readonly prefix: KeyString };

export function matches(filter: Filter, key: KeyString): boolean {
  return 'key' in filter ? key === filter.key : key.startsWith(filter.prefix);
}

/** The range of the watched keys from `from` on. */
export function rangeFrom(
  filter: Filter,
  from: KeyString,
): { readonly start: KeyString; readonly end: KeyString | null } {
  const [first, end] = 'key' in filter ? [filter.key, `${filter.key}\0`] : [filter.prefix, afterPrefix(filter.prefix)];
  return { start: from > first ? from : first, end };
}

/**
 * An index from keys to their watchers, with one lookup for the key itself and one per watched prefix length. Watchers
 * with the same filter form one group.
 */
export class FilterIndex<Watcher> {
  readonly #keys = new Map<KeyString, Set<Watcher>>();
  readonly #prefixes = new Map<number, Map<KeyString, Set<Watcher>>>();

  add(filter: Filter, watcher: Watcher): void {
    const [groups, name] = this.#place(filter);
    const group = groups.get(name);
    if (group === undefined) groups.set(name, new Set([watcher]));
    else group.add(watcher);
  }

  #place(filter: Filter): readonly [Map<KeyString, Set<Watcher>>, KeyString] {
    if ('key' in filter) return [this.#keys, filter.key];
    const { prefix } = filter;
    const groups = this.#prefixes.get(prefix.length) ?? new Map<KeyString, Set<Watcher>>();
    this.#prefixes.set(prefix.length, groups);
    return [groups, prefix];
  }

  delete(filter: Filter, watcher: Watcher): void {
    const [groups, name] = this.#place(filter);
    const group = groups.get(name);
    group?.delete(watcher);
    if (group?.size === 0) groups.delete(name);
    if ('prefix' in filter && groups.size === 0) this.#prefixes.delete(filter.prefix.length);
  }

  /** Distributes the changes of one revision to the groups of watchers, keeping their order. */
  split(changes: readonly Change[]): ReadonlyMap<ReadonlySet<Watcher>, readonly Change[]> {
    const found = new Map<ReadonlySet<Watcher>, Change[]>();
    const give = (group: ReadonlySet<Watcher> | undefined, change: Change): void => {
      if (group === undefined) return;
      const given = found.get(group);
      if (given === undefined) found.set(group, [change]);
      else given.push(change);
    };
    for (const change of changes) {
      const { key } = change;
      give(this.#keys.get(key), change);
      for (const [length, groups] of this.#prefixes) {
        if (length <= key.length) give(groups.get(key.slice(0, length)), change);
      }
    }
    return found;
  }
}
