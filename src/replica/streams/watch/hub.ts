import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KeyPage } from '../../../kv/flushed-keys.js';
import type { KeyString } from '../../../kv/types.js';
import type { Change } from '../../../state-machine/index.js';
import type { ChangeFeed } from '../../change-feed.js';
import { FilterIndex, matches, rangeFrom, type Filter } from './filter.js';

/** Limits on the revisions and value bytes that one lagging watcher catches up on in one turn. */
const REVISIONS_PER_TURN = 2000;
const BYTES_PER_TURN = 1024 * 1024;
/** The bytes that are read from the checkpoint for one revision: what a transaction may write with the smallest heap. */
const LOADED_BYTES_MAX = 128 * 1024 * 1024;

export interface Watcher {
  /**
   * Delivers the watched changes of one revision, in revision order. Watchers with the same filter share the list.
   * `position` is that revision, or the one before it if further pages of a large flush follow.
   */
  onChanges(changes: readonly Change[], position: Revision): void;
  /** Called after a batch of `onChanges` calls. Returning false applies backpressure until `resume`. */
  flush(): boolean;
  /** Ends the watch because its next changes are no longer retained here. */
  onCompacted(error: KvorumError): void;
}

export interface Watch {
  /** The revision up to which all watched changes have been delivered. */
  readonly position: Revision;
  /** Continues delivery after `flush` has returned false. */
  resume(): void;
  end(): void;
}

/**
 * Fans the changes of one group out to its watchers. Nothing is queued per watcher: a slow one keeps its position and
 * catches up from the group's change history, as long as that reaches back far enough. A flush with too many keys to
 * list makes every watcher catch up in this way, with one page of its deleted keys per turn.
 */
export class WatchHub {
  readonly #feed: ChangeFeed;
  readonly #defer: (task: () => void) => void;
  /** The watchers that have all revisions below `#next`, and are ready for more. */
  readonly #current = new FilterIndex<Watching>();
  readonly #all = new Set<Watching>();
  /** The watchers that have yet to pass the kept flush. */
  #beforeFlush = new Set<Watching>();
  #next: Revision;
  #stopListening: (() => void) | null = null;

  /** `defer` runs a task in a later turn. */
  constructor(feed: ChangeFeed, defer: (task: () => void) => void) {
    this.#feed = feed;
    this.#defer = defer;
    this.#next = after(feed.last);
  }

  get #first(): Revision {
    return (this.#feed.flushes ?? this.#feed).first;
  }

  #resumeAt(next: Revision): Revision {
    return this.#feed.resumeAt?.(next) ?? next;
  }

  /** Throws `compacted` unless the changes from this revision on are retained. */
  check(from: Revision): void {
    if (this.#resumeAt(from) < this.#first) throw compacted(from, this.#feed);
  }

  /** Starts a watch at revision `from`, which is at most the next revision. Throws like `check`. */
  watch(filter: Filter, from: Revision, watcher: Watcher): Watch {
    this.check(from);
    this.#stopListening ??= this.#listen();
    const watching = new Watching(this, filter, watcher, from);
    this.#all.add(watching);
    if (from <= (this.#feed.flushes?.kept?.revision ?? 0)) this.#beforeFlush.add(watching);
    if (from >= this.#next) this.#join(watching);
    else this.#defer(() => this.resume(watching));
    return watching;
  }

  #listen(): () => void {
    this.#next = after(this.#feed.last);
    const { flushes } = this.#feed;
    if (flushes !== undefined) flushes.isWanted = true;
    const stop = this.#feed.listen((isReplaced) => {
      this.#next = this.#resumeAt(this.#next);
      if (isReplaced || this.#next < this.#first) this.#endAll();
      else this.#onChanged();
    });
    return () => {
      stop();
      if (flushes !== undefined) flushes.isWanted = false;
      flushes?.release();
    };
  }

  #join(watching: Watching): void {
    watching.isCurrent = true;
    this.#current.add(watching.filter, watching);
  }

  #leave(watching: Watching): void {
    if (!watching.isCurrent) return;
    watching.isCurrent = false;
    this.#current.delete(watching.filter, watching);
  }

  positionOf({ isCurrent, next }: Watching): Revision {
    return (Math.max(next, isCurrent ? this.#next : 0) - 1) as Revision;
  }

  #onChanged(): void {
    const feed = this.#feed;
    const flushed = feed.flushes?.kept?.revision;
    if (flushed !== undefined && flushed >= this.#next) return this.#onFlushed(flushed);
    const touched = new Set<Watching>();
    for (; this.#next <= feed.last; this.#next = after(this.#next)) {
      for (const [group, changes] of this.#current.split(feed.at(this.#next))) {
        if (!loadValues(changes)) {
          for (const watching of Array.from(group)) this.#compacted(watching);
          continue;
        }
        for (const watching of group) {
          if (this.#next < watching.next) continue;
          watching.watcher.onChanges(changes, this.#next);
          touched.add(watching);
        }
      }
    }
    for (const watching of touched) {
      if (watching.ended || watching.watcher.flush()) continue;
      watching.next = this.#next;
      this.#leave(watching);
    }
  }

  /** The first share of each current watcher follows at once, before the history is trimmed. */
  #onFlushed(revision: Revision): void {
    const current = [...this.#all].filter(({ isCurrent }) => isCurrent);
    for (const watching of current) {
      watching.next = after(watching.position);
      this.#leave(watching);
    }
    this.#next = after(this.#feed.last);
    this.#beforeFlush = new Set([...this.#all].filter(({ next }) => next <= revision));
    for (const watching of current) this.resume(watching);
    if (this.#beforeFlush.size === 0) this.#feed.flushes?.release();
  }

  /** Releases the kept flush after its last watcher, unless a newer flush has taken its place in this turn. */
  #passFlush(watching: Watching): void {
    if (!this.#beforeFlush.delete(watching) || this.#beforeFlush.size > 0) return;
    const { flushes } = this.#feed;
    if ((flushes?.kept?.revision ?? 0) < this.#next) flushes?.release();
  }

  /** Ends all watches after a gap in the feed, caused by a snapshot or by more changes than it retains. */
  #endAll(): void {
    for (const watching of this.#all) this.#compacted(watching);
  }

  #compacted(watching: Watching): void {
    const next = after(watching.position);
    this.end(watching);
    watching.watcher.onCompacted(compacted(next, this.#feed));
  }

  /** Lets a lagging watcher catch up on one turn's share of the history. */
  resume(watching: Watching): void {
    if (watching.ended || watching.isCurrent) return;
    const { filter, watcher } = watching;
    watching.next = this.#resumeAt(watching.next);
    if (watching.next < this.#first) return this.#compacted(watching);
    const end = Math.min(this.#next, watching.next + REVISIONS_PER_TURN);
    for (let bytes = 0; watching.next < end && bytes < BYTES_PER_TURN; watching.next = after(watching.next)) {
      const changes = this.#read(watching.next)?.filter(({ key }) => matches(filter, key));
      if (changes === undefined || !loadValues(changes)) return this.#compacted(watching);
      if (watching.next === this.#feed.flushes?.kept?.revision) {
        if (!this.#sendFlushed(watching, changes)) return this.#compacted(watching);
        if (watching.unsent !== '') break;
        this.#passFlush(watching);
      } else if (changes.length > 0) watcher.onChanges(changes, watching.next);
      bytes += changes.reduce((sum, { item }) => sum + (item === null ? 0 : item.end - item.start), 0);
    }
    if (!watcher.flush()) return;
    if (watching.next >= this.#next) this.#join(watching);
    else this.#defer(() => this.resume(watching));
  }

  /**
   * Delivers the next page of the kept flush, and with the last page what its command has `written` afterwards. Returns
   * false if the checkpoint is closed or damaged.
   */
  #sendFlushed(watching: Watching, written: readonly Change[]): boolean {
    const { filter, next: revision, unsent, watcher } = watching;
    const { end, start } = rangeFrom(filter, unsent);
    let page: KeyPage | undefined;
    try {
      page = this.#feed.flushes?.kept?.page(start, end);
    } catch {
      // The store reports its own damage.
    }
    if (page === undefined) return false;
    const rewritten = new Set(written.map(({ key }) => key));
    const deleted = page.keys
      .filter((key) => !rewritten.has(key))
      .map((key): Change => ({ key, revision, item: null }));
    const changes = page.next === null ? [...deleted, ...written] : deleted;
    watching.unsent = page.next ?? '';
    if (changes.length > 0) watcher.onChanges(changes, page.next === null ? revision : ((revision - 1) as Revision));
    return true;
  }

  /** Reads the changes of a revision; null if that needs the checkpoint of a replaced group, which is closed. */
  #read(revision: Revision): readonly Change[] | null {
    try {
      return this.#feed.at(revision);
    } catch {
      return null;
    }
  }

  end(watching: Watching): void {
    if (watching.ended) return;
    watching.ended = true;
    this.#leave(watching);
    this.#all.delete(watching);
    this.#passFlush(watching);
    if (this.#all.size > 0) return;
    this.#stopListening?.();
    this.#stopListening = null;
  }
}

/**
 * Reads the values that are still on disk, since a watcher may keep its changes. Returns false if the checkpoint is closed or
 * damaged, or if they are too large: one transaction can change the expiry of gigabytes.
 */
function loadValues(changes: readonly Change[]): boolean {
  let unreadBytes = 0;
  for (const { item } of changes) unreadBytes += item?.pages?.unreadBytes ?? 0;
  if (unreadBytes > LOADED_BYTES_MAX) return false;
  try {
    for (const { item } of changes) item?.pages?.load();
    return true;
  } catch {
    return false; // The store reports its own damage.
  }
}

const hubs = new WeakMap<ChangeFeed, WatchHub>();

/** Returns the hub of a feed, creating it on first use. */
export function hubOf(feed: ChangeFeed, defer: (task: () => void) => void): WatchHub {
  const hub = hubs.get(feed) ?? new WatchHub(feed, defer);
  hubs.set(feed, hub);
  return hub;
}

class Watching implements Watch {
  readonly #hub: WatchHub;
  readonly filter: Filter;
  readonly watcher: Watcher;
  /** The first revision not yet delivered; not maintained while `isCurrent`. */
  next: Revision;
  /** The first key of the next page of a flush; empty unless the watcher is amid one. */
  unsent: KeyString = '';
  isCurrent = false;
  ended = false;

  constructor(hub: WatchHub, filter: Filter, watcher: Watcher, next: Revision) {
    this.#hub = hub;
    this.filter = filter;
    this.watcher = watcher;
    this.next = next;
  }

  get position(): Revision {
    return this.#hub.positionOf(this);
  }

  resume(): void {
    this.#hub.resume(this);
  }

  end(): void {
    this.#hub.end(this);
  }
}

function after(revision: Revision): Revision {
  return (revision + 1) as Revision;
}

function compacted(wanted: Revision, { first, last }: ChangeFeed): KvorumError {
  const held = first > last ? `none up to ${last}` : `those from ${first} on`;
  return new KvorumError(
    'compacted',
    `The changes from revision ${wanted} on are not held any more: this replica has ${held}`,
    {
      extra: { first_revision: first, revision: last },
    },
  );
}
