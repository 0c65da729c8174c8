// The delivery of `+switch-master`. ioredis ends a client for good if the event arrives while the client asks for the
// master, so ioredis gets the event only while its connection to the old master is open.

import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../../base/brand.js';
import type { Router } from '../../replica/router.js';
import type { PubSub, Subscriber } from '../../replica/streams/pubsub/pubsub.js';
import type { PeerLinkStatus } from '../../transport/transport.js';

const CHANNEL = '+switch-master';
/**
 * The delay of the event, in which a client can reconnect: older versions of ioredis do not announce their name. After a longer
 * outage, ioredis may sleep for a second between two rounds of questions.
 */
export const SWITCH_DELAY_MS = { election: 500, outage: 1500 } as const;

export interface SwitchClient {
  readonly address: string;
  readonly libName: string;
  readonly connectedAtMs: number;
  readonly subscriber: Subscriber;
}

interface SwitchHost {
  readonly router: Pick<Router, 'links' | 'self'>;
  readonly pubsub: PubSub;
  clients(): Iterable<SwitchClient>;
}

export interface Switch {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The event's text for each master name. */
  readonly texts: readonly string[];
  /** Replaces `texts` for Jedis in a keyspace without a single leader (sentinel-jedis.ts). */
  readonly textsForJedis?: (client: SwitchClient) => readonly string[];
}

interface PendingSwitch extends Switch {
  atMs: number;
  /** The subscribers at the time of the switch. A later one has found the new master by itself. */
  readonly subscribers: ReadonlySet<Subscriber>;
  /** Set if the event is published only if the old master hangs: the last state of the link while it was connected. */
  readonly link?: PeerLinkStatus;
}

function isIoredis({ libName }: SwitchClient): boolean {
  return libName.startsWith('ioredis');
}

/** Jedis fails each command until the event arrives, so it gets no delay. */
export function isJedis({ libName }: Pick<SwitchClient, 'libName'>): boolean {
  return libName.startsWith('jedis');
}

export class SentinelSwitches {
  readonly #host: SwitchHost;
  #pending: readonly PendingSwitch[] = [];
  readonly #lastConnected = new Map<ReplicaId, PeerLinkStatus>();

  constructor(host: SwitchHost) {
    this.#host = host;
  }

  schedule(event: Switch, atMs: number): void {
    const link = this.#lastConnected.get(event.from);
    const delayed = this.#subscribers((client) => !isIoredis(client) && !isJedis(client));
    this.#tellJedis(event);
    this.#pending = [
      ...this.#pending,
      { ...event, atMs, subscribers: delayed },
      ...(link === undefined ? [] : [{ ...event, atMs, link, subscribers: this.#subscribers(isIoredis) }]),
    ];
  }

  /** Tells the ioredis clients that are connected to this replica, the master from `sinceMs` until now. ioredis subscribes anew at each connection. */
  tellOwnClients({ texts }: Switch, sinceMs: number): void {
    this.#publish(
      texts,
      this.#subscribers((client) => isIoredis(client) && client.connectedAtMs >= sinceMs),
    );
  }

  /**
   * Returns the function that publishes a switch away from a peer whose link has just been lost. ioredis gets only the first
   * such event, and only if the peer hangs.
   */
  onLost(peer: ReplicaId): (event: Switch) => void {
    const link = this.#host.router.links().find((each) => each.peer === peer);
    const hangs = link?.closedBy['silent'] !== this.#lastConnected.get(peer)?.closedBy['silent'];
    let waiting = hangs ? [...this.#subscribers(isIoredis)] : [];
    return (event) => {
      const others = this.#subscribers((client) => !isIoredis(client) && !isJedis(client));
      this.#publish(event.texts, new Set([...waiting, ...others]));
      this.#tellJedis(event);
      waiting = [];
    };
  }

  #tellJedis({ texts, textsForJedis }: Switch): void {
    const subscribers = this.#subscribers(isJedis);
    if (textsForJedis === undefined) return this.#publish(texts, subscribers);
    const recipients = new Map<string, { readonly texts: readonly string[]; readonly told: Set<Subscriber> }>();
    for (const client of this.#host.clients()) {
      if (!subscribers.has(client.subscriber)) continue;
      const own = textsForJedis(client);
      const group = recipients.get(own.join()) ?? { texts: own, told: new Set() };
      recipients.set(own.join(), group);
      group.told.add(client.subscriber);
    }
    for (const group of recipients.values()) this.#publish(group.texts, group.told);
  }

  /** Publishes the events that are due, in their order. A further election postpones them. */
  check(nowMs: number, isElecting: boolean): void {
    const links = this.#host.router.links();
    for (const link of links) if (link.connected) this.#lastConnected.set(link.peer, link);
    let isDue = true;
    this.#pending = this.#pending.filter((pending) => {
      if (isElecting) pending.atMs = Math.max(pending.atMs, nowMs + SWITCH_DELAY_MS.election);
      isDue &&= pending.atMs <= nowMs;
      const isNeeded = isDue ? this.#isNeeded(pending, links) : null;
      if (isNeeded === true) this.#publish(pending.texts, pending.subscribers);
      return isNeeded === null;
    });
  }

  /** An old master that runs sends its clients on by itself, and one that has exited has closed their connections. Null: not known yet. */
  #isNeeded({ from, link: before, to }: PendingSwitch, links: readonly PeerLinkStatus[]): boolean | null {
    if (before === undefined) return true;
    const link = links.find(({ peer }) => peer === from);
    if (link === undefined || link.receivedFrames > before.receivedFrames) return false;
    if (!link.connected) return link.closedBy['silent'] !== before.closedBy['silent'];
    // Only a leader hears from a running follower at once.
    return to === this.#host.router.self ? true : null;
  }

  #subscribers(isWanted: (client: SwitchClient) => boolean): ReadonlySet<Subscriber> {
    const { here } = this.#host.pubsub.subscriptions.recipients('channel', CHANNEL);
    const all = new Set([...here].flatMap(({ subscribers }) => [...subscribers.keys()]));
    for (const client of this.#host.clients()) if (!isWanted(client)) all.delete(client.subscriber);
    return all;
  }

  #publish(texts: readonly string[], recipients: ReadonlySet<Subscriber>): void {
    const { here } = this.#host.pubsub.subscriptions.recipients('channel', CHANNEL);
    for (const text of texts) {
      for (const { pattern, subscribers } of here) {
        const delivery = { kind: 'channel', channel: CHANNEL, payload: Buffer.from(text), pattern } as const;
        for (const subscriber of subscribers.keys()) if (recipients.has(subscriber)) subscriber.onDelivery(delivery);
      }
    }
  }
}
