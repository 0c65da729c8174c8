import type { ReplicaId } from '../../../base/brand.js';
import { imitatesSentinel } from '../../../base/sentinel-events.js';
import { FRAME_BODY_BYTES_MAX } from '../../../wire/protocol.js';
import type { PublishedBody } from './codec.js';
import { SUBSCRIPTION_LIMITS } from './costs.js';
import { Subscriptions, type SubscriptionKind } from './subscriptions.js';

/** Maximum size of a channel name plus payload: a frame's body minus the envelope. */
export const PUBLISHED_BYTES_MAX = FRAME_BODY_BYTES_MAX - 1024;

/** A message on its way to one client. */
export interface Delivery extends PublishedBody {
  /** The pattern that the client subscribed to; null for a subscription to the channel itself. */
  readonly pattern: string | null;
}

export interface Subscriber {
  /** Delivers a message. All subscribers of a name get the same object, and `payload` is valid only during the call. */
  onDelivery(delivery: Delivery): void;
}

/** Messages and deliveries between two progress reports: a few milliseconds. */
const PROGRESS_STEPS = 1024;

/** The other replicas, as pub/sub sees them. */
export interface PubSubPeers {
  /** Called when a client of this replica has subscribed or unsubscribed. */
  onSubscriptions(): void;
  /**
   * Calls `done` in a later turn, once the connected peers know the current subscriptions. Returns false, without
   * calling it, if there is no peer to wait for.
   */
  whenKnown(done: () => void): boolean;
  /** Sends a message to the given replicas, copying the payload. */
  publish(message: PublishedBody, to: ReadonlySet<ReplicaId>): void;
}

/**
 * The pub/sub broker of one replica. Messages are not stored: connected subscribers get each at most once, in the order
 * in which one client published them.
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
  #unreportedSteps = 0;

  constructor(limits = SUBSCRIPTION_LIMITS) {
    this.subscriptions = new Subscriptions(limits);
  }

  /** Adds a subscription, which must not exist yet. */
  subscribe(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    this.subscriptions.add(kind, name, subscriber);
    this.count++;
    this.peers?.onSubscriptions();
  }

  unsubscribe(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    this.subscriptions.delete(kind, name, subscriber);
    this.count--;
    this.peers?.onSubscriptions();
  }

  /** Publishes to the subscribers on all replicas; returns their number as far as known here. */
  publish(message: PublishedBody): number {
    // A script of feature level 0, or one that an older leader has run, is not refused such a message.
    if (imitatesSentinel(message)) return 0;
    const { count, here, replicas } = this.subscriptions.recipients(message.kind, message.channel);
    this.stats.published++;
    this.#deliver(message, here);
    if (replicas.size > 0) this.peers?.publish(message, replicas);
    this.#unreportedSteps += 1 + count;
    if (this.#unreportedSteps >= PROGRESS_STEPS) {
      this.#unreportedSteps = 0;
      this.onProgress?.();
    }
    return count;
  }

  /** Delivers a message that a client of a peer has published. An older peer passes on Sentinel's events too. */
  receive(message: PublishedBody): void {
    if (!imitatesSentinel(message)) this.deliver(message);
  }

  /** Delivers an event of this replica, to the local subscribers only. */
  deliver(message: PublishedBody): void {
    this.#deliver(message, this.subscriptions.recipients(message.kind, message.channel).here);
  }

  #deliver(message: PublishedBody, here: ReturnType<Subscriptions<Subscriber>['recipients']>['here']): void {
    for (const { pattern, subscribers } of here) {
      const delivery: Delivery = { ...message, pattern };
      this.stats.delivered += subscribers.size;
      for (const subscriber of subscribers) subscriber.onDelivery(delivery);
    }
  }
}
