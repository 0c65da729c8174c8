/** The holder's side of the polls by which a replica without a copy learns the changed keys (streams/invalidation/DESIGN.md). */
import type { GroupId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { KeyString } from '../../../kv/types.js';
import type { KeyFeed, KeyObserver } from '../../change-feed.js';
import type { Keyspace } from '../../router.js';
import { Freshness, POLL_TIMEOUT_MS, TRACKING_TICK_MS } from '../freshness.js';

/** The heap of all logs of a replica, and of an entry besides its key. */
const BYTES_MAX = 8 * 1024 * 1024;
const ENTRY_BYTES = 128;
const ANSWER_BYTES_MAX = 1024 * 1024;
/** The whole ticks for which an entry is kept. A peer behind a slow link gets a gap instead of ever later keys. */
const KEPT_TICKS = 2;

/** A position in a key log. An unknown log, such as the empty one of a first poll, is answered with a gap. */
export interface KeyPosition {
  readonly log: string;
  readonly next: number;
}

/** The arguments of `KeyObserver.onKey`. */
export interface ChangedKey {
  readonly key: KeyString;
  readonly revision: number;
  readonly origin: string;
}

export interface ChangedKeys extends KeyPosition {
  readonly isGap: boolean;
  readonly keys: readonly ChangedKey[];
}

interface Host {
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  ownGroup(group: GroupId): Keyspace | null;
}

/** The key logs of the local groups that peers poll. */
export class KeyLogs {
  /** The heap of all entries. */
  bytes = 0;
  readonly host: Host;
  readonly #logs = new Map<GroupId, KeyLog>();
  #opened = 0;
  #cancelTick: (() => void) | null = null;

  constructor(host: Host) {
    this.host = host;
  }

  /** Answers as soon as the log has anything after `position`, and at the next tick at the latest. */
  poll(
    group: GroupId,
    member: Keyspace,
    feed: KeyFeed,
    position: KeyPosition,
    answer: (keys: ChangedKeys) => void,
  ): void {
    const { clock } = this.host;
    let log = this.#logs.get(group);
    if (log?.feed !== feed) {
      this.#close(group);
      log = new KeyLog(this, `${clock.wallMs()} ${clock.monotonicMs()} ${this.#opened++}`, member, feed);
      this.#logs.set(group, log);
    }
    this.#scheduleTick();
    log.poll(position, answer);
  }

  /** Halves the largest log while all exceed their bound. A peer that is further behind gets a gap. */
  trim(): void {
    while (this.bytes > BYTES_MAX)
      [...this.#logs.values()].reduce((largest, log) => (log.bytes > largest.bytes ? log : largest)).halve();
  }

  closeAll(): void {
    for (const group of this.#logs.keys()) this.#close(group);
    this.#cancelTick?.();
    this.#cancelTick = null;
  }

  #close(group: GroupId): void {
    this.#logs.get(group)?.close();
    this.#logs.delete(group);
  }

  #scheduleTick(): void {
    this.#cancelTick ??= this.host.scheduler.after(TRACKING_TICK_MS, () => {
      this.#cancelTick = null;
      for (const [group, log] of this.#logs) {
        if (log.isAbandoned || this.host.ownGroup(group)?.feed?.keys !== log.feed) this.#close(group);
        else log.tick();
      }
      if (this.#logs.size > 0) this.#scheduleTick();
    });
  }
}

/** The recently changed keys of one group, numbered consecutively. A gap takes a number too. */
class KeyLog implements KeyObserver {
  readonly feed: KeyFeed;
  bytes = 0;
  readonly #logs: KeyLogs;
  readonly #id: string;
  readonly #freshness: Freshness;
  readonly #stopObserving: () => void;
  readonly #entries: ChangedKey[] = [];
  /** The number of the first entry. */
  #first = 0;
  /** The functions that answer the held polls. */
  readonly #held: (() => void)[] = [];
  #polledMs = 0;
  /** The end of the log at each recent tick. */
  readonly #ends: number[] = [];

  constructor(logs: KeyLogs, id: string, member: Keyspace, feed: KeyFeed) {
    this.feed = feed;
    this.#logs = logs;
    this.#id = id;
    this.#freshness = new Freshness(member, logs.host.clock);
    this.#stopObserving = feed.observe(this);
  }

  get isAbandoned(): boolean {
    return this.#logs.host.clock.monotonicMs() - this.#polledMs > 2 * POLL_TIMEOUT_MS;
  }

  get #end(): number {
    return this.#first + this.#entries.length;
  }

  poll(position: KeyPosition, answer: (keys: ChangedKeys) => void): void {
    this.#polledMs = this.#logs.host.clock.monotonicMs();
    if (position.log === this.#id && position.next === this.#end) this.#held.push(() => answer(this.#after(position)));
    else answer(this.#after(position));
  }

  #after({ log, next }: KeyPosition): ChangedKeys {
    const keys: ChangedKey[] = [];
    if (log !== this.#id || next < this.#first || next > this.#end)
      return { log: this.#id, next: this.#end, isGap: true, keys };
    for (let bytes = 0; next + keys.length < this.#end && bytes < ANSWER_BYTES_MAX;) {
      const entry = this.#entries[next - this.#first + keys.length] as ChangedKey;
      keys.push(entry);
      bytes += ENTRY_BYTES + entry.key.length;
    }
    return { log, next: next + keys.length, isGap: false, keys };
  }

  onKey(key: KeyString, revision: number, origin: string): void {
    this.#entries.push({ key, revision, origin });
    this.#count(ENTRY_BYTES + key.length);
    this.#logs.trim();
    this.#release();
  }

  onFlush(): void {
    this.onGap();
  }

  onGap(): void {
    this.#drop(this.#entries.length);
    this.#first++;
    this.#release();
  }

  halve(): void {
    this.#drop(Math.ceil(this.#entries.length / 2));
  }

  #drop(count: number): void {
    for (const { key } of this.#entries.splice(0, count)) this.#count(-ENTRY_BYTES - key.length);
    this.#first += count;
  }

  #count(bytes: number): void {
    this.bytes += bytes;
    this.#logs.bytes += bytes;
  }

  /** Answers in the next turn, with all changes of this one. */
  #release(): void {
    if (this.#held.length === 0) return;
    const held = this.#held.splice(0);
    this.#logs.host.scheduler.nextTurn(() => {
      for (const answer of held) answer();
    });
  }

  tick(): void {
    this.feed.report();
    if (this.#ends.push(this.#end) > KEPT_TICKS) this.#drop(Math.max(0, (this.#ends.shift() ?? 0) - this.#first));
    if (!this.#freshness.tick()) this.onGap();
    this.#release();
  }

  close(): void {
    this.#stopObserving();
    this.onGap();
  }
}
