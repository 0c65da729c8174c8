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
      const target = database instanceof RoutedKeyspace ? database.target : database;
      for (const [partition, group] of groupsOf(target).entries()) groups.set(group, [database.name, partition]);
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
