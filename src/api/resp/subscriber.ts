import { Buffer } from 'node:buffer';
import type { PublishedBody } from '../../replica/streams/pubsub/codec.js';
import type { Delivery, PubSub, Subscriber } from '../../replica/streams/pubsub/pubsub.js';
import type { SubscriptionKind } from '../../replica/streams/pubsub/subscriptions.js';
import type { Refusal } from './replies.js';
import { ReplyWriter, type RespVersion } from './reply-writer.js';
import type { SubscriberShare, SubscriptionBudget } from './subscription-budget.js';

/** A connection that receives pushed messages. */
export interface PushTarget {
  readonly version: RespVersion;
  push(bytes: Uint8Array): void;
  holdReplies(work: Promise<void>): void;
  /** Closes the connection, because a Redis client expects a gap only then. */
  onMissedMessages(): void;
}

interface Subscribed extends Readonly<Record<SubscriptionKind, Set<string>>> {
  readonly share: SubscriberShare;
}

/** The subscriptions of one client, and the order of the messages that it publishes. */
export class ClientSubscriber implements Subscriber {
  readonly #pubsub: PubSub;
  readonly #budget: SubscriptionBudget;
  readonly #target: PushTarget;
  /** The subscriptions are allocated lazily, because most clients have none. */
  #subscribed: Subscribed | null = null;
  /** True if messages of the client may be on their way to other replicas. */
  hasPublished = false;

  constructor(pubsub: PubSub, budget: SubscriptionBudget, target: PushTarget) {
    this.#pubsub = pubsub;
    this.#budget = budget;
    this.#target = target;
  }

  /** True if the client has a subscription. */
  get active(): boolean {
    return this.#subscribed !== null;
  }

  names(kind: SubscriptionKind): readonly string[] {
    return [...(this.#subscribed?.[kind] ?? [])];
  }

  count(kind: SubscriptionKind): number {
    return this.#subscribed?.[kind].size ?? 0;
  }

  /** Subscribes to all names or refuses all. They are charged to `user`, and `confirm` is called after each name. */
  subscribe(
    kind: SubscriptionKind,
    names: readonly string[],
    user: string,
    confirm: (name: string) => void,
  ): Refusal | null {
    const subscribed = this.#subscribed ?? {
      channel: new Set(),
      pattern: new Set(),
      shard: new Set(),
      share: this.#budget.open(user),
    };
    const added = new Set(names.filter((name) => !subscribed[kind].has(name)));
    const refusal = this.#budget.refusal(subscribed.share, kind, added);
    if (refusal !== null) return refusal;
    this.#subscribed = subscribed;
    for (const name of names) {
      if (added.delete(name)) {
        subscribed[kind].add(name);
        this.#budget.add(subscribed.share, kind, name);
        this.#pubsub.subscribe(kind, name, this);
      }
      confirm(name);
    }
    return null;
  }

  unsubscribe(kind: SubscriptionKind, name: string): void {
    const subscribed = this.#subscribed;
    if (subscribed?.[kind].delete(name) !== true) return;
    this.#budget.delete(subscribed.share, kind, name);
    this.#pubsub.unsubscribe(kind, name, this);
    if (subscribed.channel.size + subscribed.pattern.size + subscribed.shard.size === 0) this.#subscribed = null;
  }

  /** Ends all subscriptions. */
  end(): void {
    if (this.#subscribed === null) return;
    for (const kind of ['channel', 'pattern', 'shard'] as const) {
      for (const name of this.names(kind)) this.unsubscribe(kind, name);
    }
  }

  /** Publishes a message from this replica, and returns the number of its receivers. */
  publish(message: PublishedBody): number {
    this.hasPublished = true;
    const count = this.#pubsub.publish(message);
    const arrived = this.#pubsub.peers?.isIntroducing === true ? this.awaitDelivery() : null;
    if (arrived !== null) this.#target.holdReplies(arrived);
    return count;
  }

  /**
   * Resolves once the client's messages have arrived; null if they have. A script must wait for that, because its own
   * messages leave from the leader, over other links.
   */
  awaitDelivery(): Promise<void> | null {
    this.hasPublished = false;
    let onDelivered: () => void;
    if (this.#pubsub.peers?.whenDelivered(() => onDelivered()) !== true) return null;
    return new Promise((resolve) => void (onDelivered = resolve));
  }

  onGap(): void {
    this.#target.onMissedMessages();
  }

  onDelivery(delivery: Delivery): void {
    this.#target.push(encoded(delivery, this.#target.version));
  }
}

/** The size up to which messages are encoded in one shared buffer. A writer of its own would allocate 16 KiB for each. */
const SMALL_BYTES = 4096;
const SMALL_WRITER = new ReplyWriter();

/** All recipients of a message share its encodings. */
function encoded(delivery: Delivery, version: RespVersion): Uint8Array {
  return ((delivery.encodings ??= [])[version] ??= encode(delivery, version));
}

function encode({ channel, kind, pattern, payload }: Delivery, version: RespVersion): Buffer {
  const isSmall = channel.length + payload.length <= SMALL_BYTES;
  const out = isSmall ? SMALL_WRITER : new ReplyWriter();
  out.version = version;
  out.push(pattern === null ? 3 : 4);
  if (pattern !== null) {
    out.text('pmessage');
    out.byteString(pattern);
  } else out.text(kind === 'shard' ? 'smessage' : 'message');
  out.byteString(channel);
  out.bulk(payload);
  const bytes = out.take();
  if (!isSmall) return bytes;
  const copy = Buffer.from(bytes);
  out.giveBack();
  return copy;
}
