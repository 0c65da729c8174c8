import type { ReplicaId } from '../../../base/brand.js';
import { systemClock, type Clock } from '../../../base/clock.js';
import { INVALIDATION_CHANNEL } from '../../../base/event-channels.js';
import { imitatesSentinel, isSentinelEvent } from '../../../base/sentinel-events.js';
import { FRAME_BODY_BYTES_MAX } from '../../../wire/protocol.js';
import { MessageBacklog, type Audience } from './backlog.js';
import type { MessagePosition, PublishedBody } from './codec.js';
import { SUBSCRIPTION_LIMITS } from './costs.js';
import { DeliveredPositions } from './delivered.js';
import { KeyspaceEvents } from './keyspace-events.js';
import { RecentMessages } from './recent.js';
import { Subscriptions, type Recipients, type SubscriptionKind } from './subscriptions.js';

/** Maximum size of a channel name plus payload: a frame's body minus the envelope. */
export const PUBLISHED_BYTES_MAX = FRAME_BODY_BYTES_MAX - 1024;

/** A message on its way to one client. */
export interface Delivery extends PublishedBody {
  /** The pattern that the client subscribed to; null for a subscription to the channel itself. */
  readonly pattern: string | null;
  /** A cache for the subscribers: the message as it is sent, by protocol version. */
  encodings?: (Uint8Array | undefined)[];
}

export interface Subscriber {
  /** Delivers a message. All subscribers of a name get the same object, and `payload` is valid only during the call. */
  onDelivery(delivery: Delivery): void;
  /** Reports that the subscriber may have missed a message. */
  onGap?(): void;
}

/** Messages and deliveries between two progress reports: a few milliseconds. */
const PROGRESS_STEPS = 1024;

const crossesLinks = (name: string): boolean => !isSentinelEvent(name) && name !== INVALIDATION_CHANNEL;

/** The other replicas, as pub/sub sees them. */
export interface PubSubPeers {
  /** Called when a client of this replica has subscribed or unsubscribed. */
  onSubscriptions(): void;
  /**
   * Calls `done` in a later turn, once the connected peers know the current subscriptions. Returns false, without
   * calling it, if there is no peer to wait for. If a peer does not answer, `subscriber` is told of a gap later.
   */
  whenKnown(done: () => void, subscriber: Subscriber): boolean;
  /** Like `whenKnown`, once the messages that were sent so far have arrived. */
  whenDelivered(done: () => void): boolean;
  /** True if a peer is being sent its first plain message. Once that has arrived, the peer knows that a crash here may lose others. */
  readonly isIntroducing: boolean;
  /** Sends a message to the given replicas, copying the payload. Its id is the last one of `PubSub.recent`. */
  publish(message: PublishedBody, to: ReadonlySet<ReplicaId>, position?: MessagePosition): void;
}

/**
 * The pub/sub broker of one replica. Connected subscribers get each message at most once: in the order of its
 * publisher, and those of scripts and transactions in commit order. A subscriber that may have missed one is told so (DESIGN.md).
 */
export class PubSub {
  readonly subscriptions: Subscriptions<Subscriber>;
  /** The links to other replicas; null if there are none. */
  peers: PubSubPeers | null = null;
  readonly stats = { published: 0, delivered: 0 };
  /** The number of subscriptions of this replica's clients. */
  count = 0;
  /** Called during long runs of `publish`: the 100,000 messages of one script are published in one turn. */
  onProgress: (() => void) | null = null;
  /** Whether the replica's thread has just stood still. */
  followsStall = (): boolean => false;
  readonly backlog: MessageBacklog;
  readonly events: KeyspaceEvents;
  readonly delivered = new DeliveredPositions();
  readonly recent: RecentMessages;
  readonly #clock: Clock;
  #unreportedSteps = 0;

  constructor(limits = SUBSCRIPTION_LIMITS, clock = systemClock) {
    this.subscriptions = new Subscriptions(limits);
    this.#clock = clock;
    this.recent = new RecentMessages(clock);
    this.events = new KeyspaceEvents(this, clock);
    this.backlog = new MessageBacklog({
      clock,
      events: this.events,
      recent: this.recent,
      publish: (message, position, audience) => this.#publishCommitted(message, position, audience),
      whenDelivered: (done) => this.peers?.whenDelivered(done) === true,
    });
  }

  /** Adds a subscription, which must not exist yet. */
  subscribe(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    this.backlog.settle();
    this.subscriptions.add(kind, name, subscriber, this.#clock.monotonicMs());
    this.count++;
    this.peers?.onSubscriptions();
  }

  unsubscribe(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    this.backlog.settle();
    this.subscriptions.delete(kind, name, subscriber);
    this.count--;
    this.peers?.onSubscriptions();
  }

  /** Publishes to the subscribers on all replicas; returns their number as far as known here. */
  publish(message: PublishedBody): number {
    // A logged script of feature level 0 is not refused such a message.
    if (imitatesSentinel(message)) return 0;
    this.backlog.sendOwed();
    const { count, here, replicas } = this.subscriptions.recipients(message.kind, message.channel);
    this.stats.published++;
    this.#deliver(message, here);
    this.recent.onPlain(message);
    if (replicas.size > 0) this.peers?.publish(message, replicas);
    this.#onSteps(1 + count);
    return count;
  }

  #publishCommitted(message: PublishedBody, position: MessagePosition, audience: Audience): void {
    const { count, here, replicas } = this.subscriptions.recipients(message.kind, message.channel);
    if (audience === 'all') this.stats.published++;
    const isForOne = typeof audience === 'object';
    if (!isForOne) this.#deliverOnce(message, position, here);
    if (audience !== 'local' && (isForOne ? replicas.has(audience.peer) : replicas.size > 0)) {
      this.recent.nextId();
      this.peers?.publish(message, isForOne ? new Set([audience.peer]) : replicas, position);
    }
    this.#onSteps(1 + count);
  }

  #onSteps(steps: number): void {
    this.#unreportedSteps += steps;
    if (this.#unreportedSteps < PROGRESS_STEPS) return;
    this.#unreportedSteps = 0;
    this.onProgress?.();
  }

  /** Delivers a message that a peer has sent. Sentinel's events arise only at this replica. */
  receive(message: PublishedBody, position?: MessagePosition): void {
    if (imitatesSentinel(message)) return;
    if (position === undefined) this.deliver(message);
    else if (!this.events.arisesHere(position.group))
      this.#deliverOnce(message, position, this.subscriptions.recipients(message.kind, message.channel).here);
  }

  /** Delivers an event of this replica, to the local subscribers only. */
  deliver(message: PublishedBody): void {
    this.#deliver(message, this.subscriptions.recipients(message.kind, message.channel).here);
  }

  /** Reports a gap to the subscribers of the selected names that have subscribed at least `ageMs` ago. */
  onGap(isChosen: (kind: SubscriptionKind, name: string) => boolean, ageMs = 0): void {
    this.#reportGap([...this.subscriptions.here((kind, name) => crossesLinks(name) && isChosen(kind, name))], ageMs);
  }

  /** Reports a gap to those who should have got a message that was published `ageMs` ago. */
  onGapIn(kind: PublishedBody['kind'], channel: string, ageMs: number): void {
    const { here } = this.subscriptions.recipients(kind, channel);
    this.#reportGap(
      here.map(({ subscribers }) => subscribers),
      ageMs,
    );
  }

  onGapOf(chosen: WeakSet<Subscriber>): void {
    for (const subscribers of this.subscriptions.here((_kind, name) => crossesLinks(name)))
      for (const subscriber of subscribers.keys()) if (chosen.delete(subscriber)) subscriber.onGap?.();
  }

  #reportGap(subscriptions: readonly ReadonlyMap<Subscriber, number>[], ageMs: number): void {
    const lostMs = this.#clock.monotonicMs() - ageMs;
    for (const subscribers of subscriptions)
      for (const [subscriber, sinceMs] of subscribers) if (sinceMs <= lostMs) subscriber.onGap?.();
  }

  /** A client that has subscribed after the commit may have had the message at another replica. */
  #deliverOnce(message: PublishedBody, position: MessagePosition, here: Recipients<Subscriber>['here']): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.delivered.add(position, nowMs)) this.#deliver(message, here, nowMs - position.ageMs);
  }

  /** Delivers to the subscriptions that had begun by the monotonic time `publishedMs`. */
  #deliver(message: PublishedBody, here: Recipients<Subscriber>['here'], publishedMs = Infinity): void {
    const { channel, kind, payload } = message;
    for (const { pattern, subscribers } of here) {
      const delivery: Delivery = { kind, channel, payload, pattern };
      subscribers.forEach((sinceMs, subscriber) => {
        if (sinceMs > publishedMs) return;
        this.stats.delivered++;
        subscriber.onDelivery(delivery);
      });
    }
  }
}
