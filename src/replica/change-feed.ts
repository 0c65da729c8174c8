import type { Revision, Term } from '../base/brand.js';
import type { Cause, Change } from '../state-machine/index.js';
import type { FlushedKeys } from '../kv/flushed-keys.js';
import type { KeyString } from '../kv/types.js';

/**
 * The most recent changes applied on this replica, by revision and without gaps. Revisions are identical on all
 * replicas, so a reader can resume at the next revision on any replica that still retains it.
 */
export interface ChangeFeed {
  /** The same changes without their values; absent for an unwritten database. */
  readonly keys?: KeyFeed;
  /**
   * Set in a merging group, whose revisions are valid only in this feed, except that 0 is the empty state. A position
   * carries the identity as its epoch.
   */
  readonly identity?: Term;
  /** Revision of the oldest retained change; greater than `last` if the feed is empty. */
  readonly first: Revision;
  readonly last: Revision;
  /** Lets watches pass a flush that `first` is past; absent in a group without flushes. */
  readonly flushes?: UnlistedFlushes;
  /** The first revision from `next` on that no jump to the revision floor has left out; absent in a group without jumps. */
  resumeAt?(next: number): Revision;
  /** Returns the changes of one revision in [`first`, `last`]; one command may change many keys. */
  at(revision: Revision): readonly Change[];
  /** Returns the command that caused a revision; null for a plain put, for expiry, or if causes are not recorded. */
  causeOf(revision: Revision): Cause | null;
  /**
   * Calls `onChanged` once per turn that applied something, when its writes are answered, and returns a function that
   * unsubscribes. The feed then holds all changes of the turn, unless one command deleted too many keys, in which case
   * `first` is past it. `isReplaced` means that a snapshot replaced the state, so the preceding changes are unknown.
   * While a listener `isUrgent`, a follower has its leader announce each commit at once, which costs a message.
   */
  listen(onChanged: (isReplaced: boolean) => void, isUrgent?: boolean): () => void;
}

/** The flushes that have deleted too many keys for `ChangeFeed.at` to list. Keeping one keeps the files of a checkpoint. */
export interface UnlistedFlushes {
  /** Whether the next such flush is kept, in place of the previous one. */
  isWanted: boolean;
  readonly kept: Pick<FlushedKeys, 'page' | 'revision'> | null;
  /** The oldest revision that `at` returns while a flush is kept. For the flush, `at` has only what its command wrote afterwards. */
  readonly first: Revision;
  release(): void;
}

/** The names of the keys that change at a member, in every engine. Nothing is retained, so no observer can resume. */
export interface KeyFeed {
  /** Reports all later changes, at the end of their turn at the latest. Returns a function that unsubscribes. */
  observe(observer: KeyObserver): () => void;
  /** Reports the changes and expiries so far. It may be called between two commands of an entry. */
  report(): void;
}

export interface KeyObserver {
  /**
   * The writing command is identified by its revision and an empty origin, or in a leaderless group by its Lamport
   * counter and origin. The revision is 0 if the command is unknown.
   */
  onKey(key: KeyString, revision: number, origin: string): void;
  /** All keys were deleted. */
  onFlush(): void;
  /** Any key may have changed. */
  onGap(): void;
}

/**
 * Calls the listeners that a feed has now. Iterating the set itself would also reach those added meanwhile, and never end
 * for a listener that subscribes again, as a held read does.
 */
export function notifyListeners(listeners: ReadonlySet<(isReplaced: boolean) => void>, isReplaced: boolean): void {
  if (listeners.size === 0) return;
  for (const listener of Array.from(listeners)) if (listeners.has(listener)) listener(isReplaced);
}
