import { Buffer } from 'node:buffer';
import { parseGroupId, type GroupId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { writeMessage } from '../../../kv/batch-notes.js';
import { ByteWriter } from '../../../kv/byte-writer.js';
import type { KeyEvent, KeyNotice, KeyString } from '../../../kv/types.js';
import {
  parseEventStream,
  type EventOutlet,
  type EventPiece,
  type EventPlace,
  type SyncedEvent,
} from '../../committed-messages.js';
import { BACKLOG_MS, type MessageBacklog } from './backlog.js';
import type { PublishedBody } from './codec.js';
import type { DeliveredPositions } from './delivered.js';
import { keyeventPrefix, keyspacePrefix, mayCarryEvents } from '../../../base/event-channels.js';
import type { RecentMessages } from './recent.js';
import type { SubscriptionKind, Subscriptions } from './subscriptions.js';

/** The size at which a piece ends. One script may cause 400,000 events, each of which repeats its key. */
const PIECE_BYTES = 64 * 1024;

const MISSED: KeyEvent = { type: 'm', name: 'keymiss' };

/** The Redis service's knowledge of keyspace events. */
export interface EventSettings {
  /** The value of notify-keyspace-events. */
  readonly flags: string;
  /** The number of a keyspace; -1 if it has none. */
  databaseOf(keyspace: string): number;
  /** Whether a member of this replica serves the partition. */
  holds(database: number, partition: number): boolean;
}

/** The broker, as keyspace events use it. */
interface Broker {
  readonly subscriptions: Pick<Subscriptions<unknown>, 'eventNames' | 'incomplete'>;
  readonly backlog: Pick<MessageBacklog, 'announce' | 'deliver'>;
  readonly delivered: Pick<DeliveredPositions, 'add' | 'has'>;
  readonly recent: Pick<RecentMessages, 'onSkippedEvents'>;
  onGap(isChosen: (kind: SubscriptionKind, name: string) => boolean): void;
  deliver(message: PublishedBody): void;
  publish(message: PublishedBody): number;
}

/** Turns the events of this replica's members into messages (DESIGN.md). */
export class KeyspaceEvents implements EventOutlet {
  /** Null while notify-keyspace-events enables no event. */
  settings: EventSettings | null = null;
  readonly #pubsub: Broker;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #writer = new ByteWriter();
  /** The monotonic time until which the subscribers of a disconnected peer may return for the backlog; 0 for none. */
  #awaitedUntilMs = 0;

  constructor(pubsub: Broker, clock: Pick<Clock, 'monotonicMs'>) {
    this.#pubsub = pubsub;
    this.#clock = clock;
  }

  get #hasSubscribers(): boolean {
    const { eventNames, incomplete } = this.#pubsub.subscriptions;
    return eventNames > 0 || incomplete.size > 0;
  }

  /** Precedes the removal of a peer's subscriptions. */
  onPeerDown(): void {
    if (this.#hasSubscribers) this.#awaitedUntilMs = this.#clock.monotonicMs() + BACKLOG_MS;
  }

  wants(group: GroupId): boolean {
    if (this.settings === null) return false;
    if (this.#awaitedUntilMs > 0 && this.#clock.monotonicMs() > this.#awaitedUntilMs) this.#awaitedUntilMs = 0;
    if (this.#hasSubscribers || this.#awaitedUntilMs > 0) return this.#databaseOf(group) >= 0;
    this.#pubsub.recent.onSkippedEvents();
    return false;
  }

  #databaseOf(group: GroupId): number {
    return this.settings?.databaseOf(parseGroupId(group).keyspace) ?? -1;
  }

  #holds(group: GroupId): boolean {
    return this.settings?.holds(this.#databaseOf(group), parseGroupId(group).partition) === true;
  }

  /** True for the events of a leaderless group that this replica holds. A peer's copy could overtake the write. */
  arisesHere(stream: string): boolean {
    const parsed = parseEventStream(stream);
    return parsed?.isLeaderless === true && this.#holds(parsed.group);
  }

  /** True for the events of a leaderless group that this replica does not hold. No other replica sends a copy. */
  comesOnlyFromOrigin(stream: string): boolean {
    const parsed = parseEventStream(stream);
    return parsed?.isLeaderless === true && !this.#holds(parsed.group);
  }

  /** The messages of the events whose classes are enabled. */
  *#messagesOf(database: number, events: Iterable<KeyNotice>): Generator<PublishedBody> {
    const { settings } = this;
    if (settings === null) return;
    const { flags } = settings;
    for (const [{ name, type }, key] of events) {
      if (!flags.includes(type)) continue;
      if (flags.includes('K')) yield message(keyspacePrefix(database) + key, name);
      if (flags.includes('E')) yield message(keyeventPrefix(database) + name, key);
    }
  }

  encode(group: GroupId, events: Iterable<KeyNotice>, ordinal: number, onPiece: (piece: EventPiece) => void): number {
    const writer = this.#writer;
    let [first, next] = [ordinal, ordinal];
    for (const each of this.#messagesOf(this.#databaseOf(group), events)) {
      writeMessage(each, writer);
      next++;
      if (writer.at < PIECE_BYTES) continue;
      onPiece({ ordinal: first, messages: writer.take() });
      first = next;
    }
    if (next > first) onPiece({ ordinal: first, messages: writer.take() });
    return next;
  }

  onLeaderless(group: GroupId, events: Iterable<KeyNotice>, place: EventPlace, isSender: boolean): void {
    const pubsub = this.#pubsub;
    // A member that does not serve is catching up, with writes that the subscribers have heard of from peers.
    if (!isSender && !this.#holds(group)) return;
    this.encode(group, events, 0, (piece) => {
      if (isSender) pubsub.backlog.announce({ ...place, ...piece });
      else pubsub.backlog.deliver({ ...place, ...piece }, null);
    });
  }

  /** Before and after it holds the group, this replica gets the events of the same writes from their origins. */
  onSynced(group: GroupId, synced: readonly SyncedEvent[]): void {
    if (!this.#holds(group)) return;
    const pubsub = this.#pubsub;
    const isHeard = (place: EventPlace): boolean => pubsub.delivered.has({ ...place, ordinal: 0 });
    const events = synced
      .filter(({ places }) => places.length === 0 || !places.every(isHeard))
      .map(({ event }) => event);
    const nowMs = this.#clock.monotonicMs();
    for (const place of synced.flatMap(({ places }) => places))
      pubsub.delivered.add({ ...place, ordinal: Number.MAX_SAFE_INTEGER }, nowMs);
    for (const each of this.#messagesOf(this.#databaseOf(group), events)) pubsub.deliver(each);
  }

  onMissed(group: GroupId, keys: () => readonly KeyString[]): void {
    if (this.settings?.flags.includes(MISSED.type) === true && this.wants(group))
      for (const key of keys()) this.publishMiss(this.#databaseOf(group), key);
  }

  /** A read has no position, so its event travels like a plain message. */
  publishMiss(database: number, key: KeyString): void {
    if (this.settings !== null)
      for (const each of this.#messagesOf(database, [[MISSED, key]])) this.#pubsub.publish(each);
  }

  onGap(group: GroupId): void {
    if (this.#holds(group)) this.#pubsub.onGap((kind, name) => mayCarryEvents(kind, name, this.#databaseOf(group)));
  }
}

function message(channel: string, text: string): PublishedBody {
  return { kind: 'channel', channel, payload: Buffer.from(text, 'latin1') };
}
