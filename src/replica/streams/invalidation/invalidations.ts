import type { Clock } from '../../../base/clock.js';
import type { KeyString } from '../../../kv/types.js';
import type { ChangeFeed } from '../../change-feed.js';
import type { Keyspace, Router } from '../../router.js';
import { Freshness } from '../../routing/freshness.js';
import { groupsOf } from '../../routing/keyspace-admin.js';
import { RoutedKeyspace } from '../../routing/routed-keyspace.js';
import { openSource, type GroupSource } from './group-source.js';

/** Stands for the name of any unwritten database, whose creation a replica learns from the system group. */
export const UNWRITTEN = '';

/** Identifies a command that has written; see `KeyObserver.onKey`. */
export interface WriteStamp {
  readonly keyspace: string;
  readonly partition: number;
  readonly revision: number;
  readonly origin: string;
}

export interface KeyChange extends WriteStamp {
  readonly key: KeyString;
}

/** A KeyObserver of all databases. */
export interface InvalidationSink {
  onChange(change: KeyChange): void;
  onFlush(keyspace: string): void;
  onGap(keyspace: string): void;
}

export interface InvalidationHost {
  readonly router: Pick<Router, 'defaultKeyspace' | 'system'>;
  readonly clock: Clock;
  readonly databases: readonly (Keyspace | undefined)[];
}

interface Followed {
  readonly keyspace: string;
  readonly feed: ChangeFeed | undefined;
  readonly source: GroupSource;
}

/** Reports the changed keys of all databases, across splits, moves and repairs (DESIGN.md). */
export class Invalidations {
  readonly #host: InvalidationHost;
  readonly #sink: InvalidationSink;
  readonly #followed = new Map<Keyspace, Followed>();
  readonly #system: Freshness | null;
  readonly #stopListening: (() => void) | undefined;

  constructor(host: InvalidationHost, sink: InvalidationSink) {
    const { defaultKeyspace, system } = host.router;
    this.#host = host;
    this.#sink = sink;
    this.#system = system !== undefined && defaultKeyspace.can.order ? new Freshness(system.group, host.clock) : null;
    this.#follow();
    this.#stopListening = defaultKeyspace.lineage?.listen(() => this.#onGaps(this.#follow()));
  }

  /** Must be called every TRACKING_TICK_MS. */
  tick(): void {
    const gaps = this.#follow();
    for (const { keyspace, source } of this.#followed.values()) if (!source.tick()) gaps.add(keyspace);
    if (this.#system?.tick() === false) gaps.add(UNWRITTEN);
    this.#onGaps(gaps);
  }

  /** Reports the changes that all local members have applied in this turn so far. */
  report(): void {
    for (const { feed } of this.#followed.values()) feed?.keys?.report();
  }

  /**
   * Reports what the local member of a key's partition has applied. Returns true if that is sure to include a write which
   * this replica has just acknowledged, at `revision` if that is known.
   */
  reportWrite(database: Keyspace, key: KeyString, revision: number | undefined): boolean {
    const { can, partitions } = database;
    const group = groupsIn(database)[partitions?.of(key) ?? 0];
    const feed = group?.feed;
    if (group === undefined || feed === undefined || this.#followed.get(group)?.feed !== feed) return false;
    feed.keys?.report();
    if (group.isRemote === true) return false;
    if (can.order && revision !== undefined) return feed.last >= revision;
    return partitions === undefined || !(partitions.arePlaced || can.writeQuorum);
  }

  close(): void {
    this.#stopListening?.();
    for (const { source } of this.#followed.values()) source.close();
    this.#followed.clear();
  }

  #onGaps(keyspaces: ReadonlySet<string>): void {
    for (const keyspace of keyspaces) this.#sink.onGap(keyspace);
  }

  /** Gives each group a source for its current route, and returns the keyspaces whose changes may have been missed. */
  #follow(): Set<string> {
    const gaps = new Set<string>();
    const groups = new Map<Keyspace, readonly [keyspace: string, partition: number]>();
    for (const database of this.#host.databases) {
      if (database === undefined) continue;
      for (const [partition, group] of groupsIn(database).entries()) groups.set(group, [database.name, partition]);
    }
    for (const [group, { feed, keyspace, source }] of this.#followed) {
      if (groups.has(group) && group.feed === feed) continue;
      source.close();
      this.#followed.delete(group);
      gaps.add(keyspace);
    }
    for (const [group, [keyspace, partition]] of groups) {
      if (this.#followed.has(group)) continue;
      this.#open(group, keyspace, partition);
      if (group.reader?.revision !== 0) gaps.add(keyspace);
    }
    return gaps;
  }

  #open(group: Keyspace, keyspace: string, partition: number): void {
    const sink = this.#sink;
    const source = openSource(group, this.#host.clock, {
      onKey: (key, revision, origin) => sink.onChange({ keyspace, partition, revision, origin, key }),
      onFlush: () => sink.onFlush(keyspace),
      onGap: () => sink.onGap(keyspace),
    });
    this.#followed.set(group, { keyspace, feed: group.feed, source });
  }
}

function groupsIn(database: Keyspace): readonly Keyspace[] {
  return groupsOf(database instanceof RoutedKeyspace ? database.target : database);
}
