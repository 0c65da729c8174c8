import type { Revision } from '../../base/brand.js';
import type { KeyString } from '../../kv/types.js';
import type { ChangeFeed } from '../../replica/change-feed.js';
import type { Keyspace } from '../../replica/router.js';

/** Who watches a key. */
export interface Watcher {
  /** Something has happened to a key that was absent. */
  touch(): void;
}

/** What is watched in one feed. */
class Followed {
  readonly #feed: ChangeFeed;
  /** With the last revision before WATCH: the client has seen the changes up to it. */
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

  /** True when nothing is watched any more: the feed is let go. */
  delete(key: KeyString, watcher: Watcher): boolean {
    const watchers = this.#keys.get(key);
    if (watchers?.delete(watcher) === true && watchers.size === 0) this.#keys.delete(key);
    if (this.#keys.size > 0) return false;
    this.#end();
    return true;
  }

  #onChanged(isReplaced: boolean): void {
    const { first, last } = this.#feed;
    // What is not held any more may have been about any key.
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
 * Keys that clients of this replica watch while they are absent. One that is created and deleted again is as it was, in every state: only who
 * sees the changes pass notices it.
 */
export class WatchedKeys {
  readonly #followed = new Map<ChangeFeed, Followed>();

  /** Returns what ends it. */
  watch({ feed, partitions }: Keyspace, key: KeyString, watcher: Watcher): () => void {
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
