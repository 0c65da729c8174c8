import type { Revision } from '../../base/brand.js';
import type { KeyString } from '../../kv/types.js';
import type { ChangeFeed } from '../../replica/change-feed.js';
import type { Keyspace } from '../../replica/router.js';

/** A connection that watches absent keys. */
export interface Watcher {
  /** Called when a watched key that was absent has changed. */
  touch(): void;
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
 * in the state, so only the change feed reveals it.
 */
export class WatchedKeys {
  readonly #followed = new Map<ChangeFeed, Followed>();

  /** Starts observing a key, and returns the function that stops it. */
  watch(keyspace: Keyspace, key: KeyString, watcher: Watcher): () => void {
    const { lineage, unwritten } = keyspace;
    if (unwritten === undefined || lineage === undefined) return this.#follow(keyspace, key, watcher);
    // The groups of a database are opened before they apply its first write.
    let stop = lineage.listen(() => {
      if (keyspace.unwritten !== undefined) return;
      stop();
      stop = this.#follow(keyspace, key, watcher);
    });
    return () => stop();
  }

  #follow({ feed, partitions }: Keyspace, key: KeyString, watcher: Watcher): () => void {
    const feeds = (partitions?.groups.map((group) => group.feed) ?? [feed]).filter((each) => each !== undefined);
    for (const each of feeds) {
      let followed = this.#followed.get(each);
      if (followed === undefined) this.#followed.set(each, (followed = new Followed(each)));
      followed.add(key, watcher);
    }
    return () => {
      for (const each of feeds)
        if (this.#followed.get(each)?.delete(key, watcher) === true) this.#followed.delete(each);
    };
  }
}
