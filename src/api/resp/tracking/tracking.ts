import type { Scheduler } from '../../../base/scheduler.js';
import { Shares } from '../../../base/shares.js';
import type { Router } from '../../../replica/router.js';
import { TRACKING_TICK_MS } from '../../../replica/routing/freshness.js';
import {
  Invalidations,
  type InvalidationHost,
  type InvalidationSink,
  type KeyChange,
} from '../../../replica/streams/invalidation/invalidations.js';
import { Broadcasts } from './broadcasts.js';
import { KeyTable } from './key-table.js';
import { RecentChanges } from './recent-changes.js';
import { Tracker, type TrackerHost, type TrackingClient } from './tracker.js';

/** The share of a client's keys that is evicted at once, since finding that client and its oldest key takes linear time. */
const EVICTED_SHARE = 1 / 16;

interface Host extends InvalidationHost {
  readonly router: Router;
  readonly scheduler: Scheduler;
  readonly keepAlive: () => void;
  readonly limits: { readonly trackingBytes: number };
  readonly settings: { readonly trackedKeysMax: number };
}

/** Client tracking at one replica (src/replica/streams/invalidation/DESIGN.md). It exists only while a client tracks. */
export class Tracking implements InvalidationSink, TrackerHost {
  readonly table = new KeyTable<Tracker>();
  readonly broadcasts: Broadcasts;
  readonly recent: RecentChanges;
  readonly keepAlive: () => void;
  readonly invalidations: Invalidations;
  ticks = 0;
  readonly #host: Host;
  readonly #trackers = new Map<TrackingClient, Tracker>();
  readonly #prefixMemory: Shares;
  readonly #stopTicks: () => void;

  /** `onIdle` is called at a tick at which no client tracks. */
  constructor(host: Host, onIdle: () => void) {
    this.#host = host;
    // No client knows the nanoseconds, and a simulation repeats them.
    this.recent = new RecentChanges(((host.clock.monotonicMs() % 1000) * 1e6) >>> 0);
    this.keepAlive = host.keepAlive;
    this.broadcasts = new Broadcasts((task) => host.router.atTurnEnd(task), host.keepAlive);
    this.#prefixMemory = new Shares(host.limits.trackingBytes / 4);
    this.invalidations = new Invalidations(host, this);
    this.#stopTicks = host.scheduler.every(TRACKING_TICK_MS, () => (this.#isIdle ? onIdle() : this.#tick()));
  }

  get #isIdle(): boolean {
    return [...this.#trackers.values()].every(({ isIdle }) => isIdle);
  }

  trackerOf(client: TrackingClient): Tracker | undefined {
    return this.#trackers.get(client);
  }

  /** Returns the client's tracker, which is off if it is new. Its prefixes are charged to `user`. */
  open(client: TrackingClient, user: string): Tracker {
    const tracker = this.#trackers.get(client) ?? new Tracker(client, this, this.#prefixMemory.open(user));
    this.#trackers.set(client, tracker);
    return tracker;
  }

  forget(client: TrackingClient): void {
    this.#trackers.get(client)?.close();
    this.#trackers.delete(client);
  }

  /** Invalidates old keys of the clients that have the most, until the table is within its bounds. */
  trimTable(): void {
    const { table } = this;
    const { limits, settings } = this.#host;
    const keysMax = settings.trackedKeysMax || Infinity;
    while (table.bytes > limits.trackingBytes || table.keys > keysMax) table.largest?.invalidateOldest(EVICTED_SHARE);
  }

  onChange(change: KeyChange): void {
    this.recent.onChange(change.keyspace, change.key);
    for (const tracker of this.table.ownersOf(change.key)) tracker.onChange(change);
    this.broadcasts.onChange(change);
  }

  onFlush(keyspace: string): void {
    this.onGap(keyspace, true);
    this.recent.flushedAt = this.recent.now;
  }

  onGap(keyspace: string, isFlush = false): void {
    this.recent.onGap(keyspace);
    for (const tracker of this.#trackers.values()) tracker.onGap(keyspace, isFlush);
  }

  /** Redis announces even the flush of an empty database, which no feed reports. */
  onFlushAnswered(keyspace: string, startedAt: number): void {
    this.invalidations.report();
    if (this.recent.flushedAt <= startedAt) this.onFlush(keyspace);
  }

  #tick(): void {
    this.ticks++;
    this.invalidations.tick();
    this.trimTable();
    for (const [client, tracker] of this.#trackers) {
      tracker.tick();
      // A transaction may turn tracking on after its own message has closed the connection.
      if (client.closed || (tracker.isIdle && this.table.countOf(tracker) === 0)) this.forget(client);
    }
  }

  close(): void {
    this.#stopTicks();
    this.invalidations.close();
  }
}
