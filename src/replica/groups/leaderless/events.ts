import type { GroupId } from '../../../base/brand.js';
import type { Timestamp } from '../../../base/dot.js';
import { EVENT } from '../../../commands/values.js';
import type { ItemWrite, Presence } from '../../../kv/dotted/types.js';
import { EXPIRED_EVENT } from '../../../kv/history.js';
import type { KeyEvent, KeyNotice, KeyString } from '../../../kv/types.js';
import { eventStreamOf, type EventOutlet, type EventPlace } from '../../committed-messages.js';

/** A time in milliseconds since 1970 that is later than every start. */
const END_OF_TIME_MS = 2 ** 48;

export interface LeaderlessEventsOptions {
  readonly group: GroupId;
  readonly outlet: EventOutlet;
  /** The origin of this member's own writes. */
  origin(): string;
  /** True for the one member that tells the replicas without the group of expired items. */
  isFirstMember(): boolean;
  nowMs(): number;
}

/** The keyspace events of a leaderless member (streams/pubsub/DESIGN.md). */
export class LeaderlessEvents {
  readonly #options: LeaderlessEventsOptions;
  /**
   * A restarted member collects the items again that expired since its checkpoint. Its expiries therefore get a lower term
   * than before, and of those a receiver takes only the ones with a later time (delivered.ts).
   */
  #expiryTerm = 0;
  #expiries = 0;

  constructor(options: LeaderlessEventsOptions) {
    this.#options = options;
  }

  get areWanted(): boolean {
    return this.#options.outlet.wants(this.#options.group);
  }

  /** Publishes the events of one write. Every member applies an origin's writes in the order of their counters. */
  onCommand(events: readonly KeyNotice[], write: Timestamp): void {
    const { group, outlet } = this.#options;
    outlet.onLeaderless(group, events, this.#placeOf(write), write.origin === this.#options.origin());
  }

  #placeOf({ counter, origin }: Timestamp): EventPlace {
    const group = eventStreamOf(this.#options.group, origin);
    return { group, term: 0, index: counter, timeMs: 0, ageMs: 0, isTimely: true };
  }

  /** See ChangeObserver.onWrite. */
  onWrite(key: KeyString, before: Presence, write: ItemWrite | null, deadlineMs: number): void {
    if (write === null) return before === 'expired' ? this.#onExpired(key, deadlineMs) : undefined;
    const events: KeyEvent[] = before === 'expired' ? [EXPIRED_EVENT] : [];
    if (write.kind === 'delete' && before === 'present') events.push(EVENT.del);
    if (write.kind === 'put' || write.kind === 'expiring put')
      events.push(...(before === 'present' ? [] : [EVENT.created]), EVENT.set);
    if (write.kind === 'expiring put') events.push(EVENT.expire);
    this.onCommand(
      events.map((event) => [event, key]),
      write,
    );
  }

  #onExpired(key: KeyString, timeMs: number): void {
    const options = this.#options;
    const nowMs = options.nowMs();
    const place = {
      group: eventStreamOf(options.group, 'expiry'),
      term: (this.#expiryTerm ||= END_OF_TIME_MS - Math.floor(nowMs)),
      index: ++this.#expiries,
      timeMs,
      ageMs: Math.max(0, nowMs - timeMs),
      isTimely: false,
    };
    options.outlet.onLeaderless(options.group, [[EXPIRED_EVENT, key]], place, options.isFirstMember());
  }

  /** Publishes the events that stand for a full sync, at this replica only. */
  onSynced(events: readonly KeyNotice[], writes: ReadonlyMap<KeyString, readonly Timestamp[]>): void {
    const placesOf = (key: KeyString): EventPlace[] => writes.get(key)?.map((write) => this.#placeOf(write)) ?? [];
    this.#options.outlet.onSynced(
      this.#options.group,
      events.map((event) => ({ event, places: placesOf(event[1]) })),
    );
  }

  onGap(): void {
    this.#options.outlet.onGap(this.#options.group);
  }
}
