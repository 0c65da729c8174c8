import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { KeyFeed, KeyObserver } from '../../change-feed.js';
import type { Keyspace } from '../../router.js';
import type { RemotePartition } from '../../routing/forwarding/index.js';
import type { KeyPosition } from '../../routing/forwarding/key-logs.js';
import { Freshness } from '../../routing/freshness.js';
import { GroupRoute } from '../../routing/route/group-route.js';

/** Reports the changed keys of one group, for as long as the group keeps its route. */
export interface GroupSource {
  /** Returns false if changes may have been missed. */
  tick(): boolean;
  close(): void;
}

export function openSource(group: Keyspace, clock: Clock, observer: KeyObserver): GroupSource {
  const feed = group.feed?.keys;
  const remote = group instanceof GroupRoute ? group.remote : null;
  if (feed !== undefined) return new LocalSource(group, feed, remote, clock, observer);
  return remote === null ? { tick: () => false, close: () => undefined } : new RemoteSource(remote, observer);
}

/** Follows the local member. */
class LocalSource implements GroupSource {
  readonly #feed: KeyFeed;
  readonly #freshness: Freshness;
  readonly #stops: readonly ((() => void) | undefined)[];
  /** Set if a holder other than the leader has served a request: it may have shown a value that is already replaced here. */
  #isBypassed = false;

  constructor(group: Keyspace, feed: KeyFeed, remote: RemotePartition | null, clock: Clock, observer: KeyObserver) {
    this.#feed = feed;
    this.#freshness = new Freshness(group, clock);
    const onServed = (holder: ReplicaId): void => void (this.#isBypassed ||= holder !== group.leader()?.id);
    this.#stops = [feed.observe(observer), remote?.observeHolders(onServed)];
  }

  tick(): boolean {
    const isBypassed = this.#isBypassed;
    this.#isBypassed = false;
    this.#feed.report();
    return this.#freshness.tick() && !isBypassed;
  }

  close(): void {
    for (const stop of this.#stops) stop?.();
  }
}

/** Polls every holder that has served this replica, since only a holder knows what has changed since its own answer. */
class RemoteSource implements GroupSource {
  readonly #remote: RemotePartition;
  readonly #observer: KeyObserver;
  readonly #stopObserving: () => void;
  /** The polled holders. One whose poll has failed stays until the next tick, which limits the rate of retries. */
  readonly #holders = new Map<ReplicaId, 'failed' | 'polled'>();
  #turn = 0;
  #isClosed = false;

  constructor(remote: RemotePartition, observer: KeyObserver) {
    this.#remote = remote;
    this.#observer = observer;
    this.#stopObserving = remote.observeHolders((holder) => this.#follow(holder));
    this.#followAny();
  }

  /** A broadcasting client needs a holder even if nothing is read. */
  #followAny(): void {
    const holders = this.#remote.pollableHolders;
    const holder = holders[this.#turn++ % holders.length];
    if (holder !== undefined) this.#follow(holder);
  }

  #follow(holder: ReplicaId): void {
    if (this.#holders.has(holder)) return;
    this.#holders.set(holder, 'polled');
    this.#poll(holder, { log: '', next: 0 });
  }

  #poll(holder: ReplicaId, position: KeyPosition): void {
    this.#remote.pollKeys(holder, position, (changed) => {
      if (this.#isClosed) return;
      if (changed === null) {
        this.#holders.set(holder, 'failed');
        return;
      }
      if (changed.isGap) this.#observer.onGap();
      for (const { key, origin, revision } of changed.keys) this.#observer.onKey(key, revision, origin);
      this.#poll(holder, changed);
    });
  }

  tick(): boolean {
    const holders = this.#holders;
    const { size } = holders;
    for (const [holder, state] of holders) if (state === 'failed') holders.delete(holder);
    const isComplete = size > 0 && holders.size === size;
    if (holders.size === 0) this.#followAny();
    return isComplete;
  }

  close(): void {
    this.#isClosed = true;
    this.#stopObserving();
  }
}
