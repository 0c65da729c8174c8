import type { Revision } from '../../base/brand.js';
import type { KeyString } from '../../kv/types.js';
import type { ChangeFeed } from '../../replica/change-feed.js';
import type { Keyspace } from '../../replica/router.js';

/** A connection that watches absent keys. */
export interface Watcher {
  /** Called when a watched key that was absent has changed. */
  touch(): void;
}

/** The observation of one absent key. */
export interface Observation {
  /** The first revision of the key's partition that has not been searched here; 0 if the partition is on other replicas. */
  next(): number;
  stop(): void;
}

/** The watched keys of one change feed. */
class Followed {
  readonly #feed: ChangeFeed;
  /** The watchers of each key, each with the last revision before its WATCH. */
  readonly #keys = new Map<KeyString, Map<Watcher, Revision>>();
  readonly #end: () => void;
  #next: number;

  constructor(feed: ChangeFeed) {
    this.#feed = feed;
    this.#next = feed.last + 1;
    this.#end = feed.listen((isReplaced) => this.#onChanged(isReplaced));
  }

  get next(): number {
    return this.#next;
  }

  add(key: KeyString, watcher: Watcher): void {
    let watchers = this.#keys.get(key);
    if (watchers === undefined) this.#keys.set(key, (watchers = new Map()));
    watchers.set(watcher, this.#feed.last);
  }

  /** Removes a watcher. Returns true, and stops following the feed, if it was the last one. */
  delete(key: KeyString, watcher: Watcher): boolean {
    const watchers = this.#keys.get(key);
    if (watchers?.delete(watcher) === true && watchers.size === 0) this.#keys.delete(key);
    if (this.#keys.size > 0) return false;
    this.#end();
    return true;
  }

  #onChanged(isReplaced: boolean): void {
    const { first, last } = this.#feed;
    this.#next = this.#feed.resumeAt?.(this.#next) ?? this.#next;
    // Changes that the feed no longer holds may have touched any key.
    if (isReplaced || first > this.#next) {
      for (const watchers of this.#keys.values()) for (const watcher of watchers.keys()) watcher.touch();
    } else {
      for (let at = this.#next; at <= last; at++) this.#notify(at as Revision);
    }
    this.#next = last + 1;
  }

  #notify(revision: Revision): void {
    for (const { key } of this.#feed.at(revision)) {
      for (const [watcher, before] of this.#keys.get(key) ?? []) if (revision > before) watcher.touch();
    }
  }
}

/**
 * Observes the absent keys that clients of this replica watch. A key that is created and deleted again leaves no trace
 * in the state, so only the history of changes reveals it. The leader searches the revisions that were not seen here.
 */
export class WatchedKeys {
  readonly #followed = new Map<ChangeFeed, Followed>();

  watch(keyspace: Keyspace, key: KeyString, watcher: Watcher): Observation {
    const { lineage, unwritten } = keyspace;
    if (unwritten === undefined || lineage === undefined) return this.#follow(keyspace, key, watcher);
    // The groups of a database are opened before they apply its first write.
    let current: Observation = {
      next: () => 1,
      stop: lineage.listen(() => {
        if (keyspace.unwritten !== undefined) return;
        current.stop();
        current = this.#follow(keyspace, key, watcher);
      }),
    };
    return { next: () => current.next(), stop: () => current.stop() };
  }

  #follow(keyspace: Keyspace, key: KeyString, watcher: Watcher): Observation {
    const feed = feedOf(keyspace, key);
    if (feed === undefined) return { next: () => 0, stop: () => undefined };
    const followed = this.#followed.get(feed) ?? new Followed(feed);
    this.#followed.set(feed, followed);
    followed.add(key, watcher);
    return {
      next: () => followed.next,
      stop: () => {
        if (followed.delete(key, watcher)) this.#followed.delete(feed);
      },
    };
  }
}

/** The change feed of a key's partition; undefined if that is on other replicas. */
function feedOf({ feed, partitions }: Keyspace, key: KeyString): ChangeFeed | undefined {
  return partitions === undefined ? feed : partitions.groups[partitions.of(key)]?.feed;
}
