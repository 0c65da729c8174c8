import type { ReplicaId } from '../../../base/brand.js';
import { isEventChannel, mayCarryEvents } from '../../../base/event-channels.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { PublishReport } from '../../../engines/messages.js';
import { BACKLOG_MS } from './backlog.js';
import { textOf } from './codec.js';
import type { PubSub, Subscriber } from './pubsub.js';
import type { SubscriptionKind } from './subscriptions.js';

/** The time after the loss of a link in which the peer's last report arrives, or a dial shows that its process has ended. */
const VERDICT_MS = 1000;

/** The failed dials in a row that show a cut. A process that is just starting or ending may reset one. */
const DOUBTFUL_DIALS_MAX = 2;

const ANY = (): boolean => true;

/** One process of a peer, as a source of messages. */
interface Source {
  readonly startNumber: number | undefined;
  /** The id up to which each message of the peer has arrived, or has been judged. */
  heardId: number;
  doubtfulDials: number;
  /** Whether the peer has sent messages, or keyspace events, of which no other replica has a copy. */
  hasSentMessages: boolean;
  hasSentEvents: boolean;
  /** Whether the peer may know subscriptions of this replica. Until then it sends every message. */
  isInformed: boolean;
  /** The subscribers that were confirmed without the peer's acknowledgement; null for none. */
  unacknowledged: WeakSet<Subscriber> | null;
  /**
   * - `lost`: the link has just closed.
   * - `cut`: this process or a later one may have run without the link, and have published anything.
   * - `ended`: the process has ended together with its link.
   * - `left`: the process has sent its last report, or none is known.
   */
  state: 'linked' | 'lost' | 'cut' | 'ended' | 'left';
  stopTimer: (() => void) | null;
}

export interface GapsOptions {
  readonly pubsub: Pick<PubSub, 'followsStall' | 'onGap' | 'onGapIn' | 'onGapOf'>;
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** The peers that belong to the cluster. */
  peers(): readonly { readonly peer: ReplicaId; readonly connected: boolean }[];
}

/** Decides which subscribers of this replica may have missed a message of a peer (DESIGN.md, "Gaps"). */
export class Gaps {
  readonly #options: GapsOptions;
  readonly #sources = new Map<ReplicaId, Source>();

  constructor(options: GapsOptions) {
    this.#options = options;
  }

  onHandshake(peer: ReplicaId, startNumber: number | undefined): void {
    const source = this.#sources.get(peer);
    if (source !== undefined && source.startNumber === startNumber) return;
    if (source !== undefined) {
      source.stopTimer?.();
      if (source.state === 'cut') this.#options.pubsub.onGap(ANY);
      else if (source.state !== 'left') this.#onEnded(source);
    }
    this.#add(peer, startNumber, 'linked');
  }

  #add(peer: ReplicaId, startNumber: number | undefined, state: Source['state']): Source {
    const unused = { heardId: 0, doubtfulDials: 0, hasSentMessages: false, hasSentEvents: false, stopTimer: null };
    const source = { startNumber, state, isInformed: false, unacknowledged: null, ...unused };
    this.#sources.set(peer, source);
    return source;
  }

  /** `soleChannel` is the channel of a message of which no other replica has a copy; otherwise null. */
  onMessage(peer: ReplicaId, id: number, soleChannel: string | null): void {
    const source = this.#sources.get(peer);
    if (source === undefined) return;
    source.heardId = id;
    if (soleChannel !== null) source[isEventChannel(soleChannel) ? 'hasSentEvents' : 'hasSentMessages'] = true;
  }

  onReport({ channels, from, isLast, lastId, skippedEvents, unlisted }: PublishReport): void {
    const source = this.#sources.get(from);
    if (source === undefined) return;
    const { pubsub } = this.#options;
    const { heardId } = source;
    source.heardId = lastId;
    if (isLast) {
      source.state = 'left';
      this.#judgeUnacknowledged(source);
    }
    if (unlisted !== null && unlisted.id > heardId) pubsub.onGap(ANY, unlisted.ageMs);
    if (skippedEvents !== null && skippedEvents.id > heardId) pubsub.onGap(mayCarryEvents, skippedEvents.ageMs);
    for (const { last, name, shard } of channels)
      if (last !== null && last.id > heardId) pubsub.onGapIn(shard ? 'shard' : 'channel', textOf(name), last.ageMs);
  }

  /** Notes a confirmed subscription that the peer may not know, and for which it would send nothing. */
  onUnacknowledged(peer: ReplicaId, subscriber: Subscriber): void {
    const source = this.#sources.get(peer);
    if (source?.isInformed !== true || source.state === 'ended' || source.state === 'left') return;
    (source.unacknowledged ??= new WeakSet()).add(subscriber);
  }

  onAcknowledged(peer: ReplicaId): void {
    const source = this.#sources.get(peer);
    if (source !== undefined) this.#judgeUnacknowledged(source);
  }

  /** Runs when the peer is back or gone, so that the client's next subscription does not meet the same doubt. */
  #judgeUnacknowledged(source: Source): void {
    const { unacknowledged } = source;
    source.unacknowledged = null;
    if (unacknowledged !== null) this.#options.pubsub.onGapOf(unacknowledged);
  }

  /** The peer's report follows, once its own link is up. */
  onPeerUp(peer: ReplicaId): void {
    const source = this.#sources.get(peer);
    if (source === undefined || source.state === 'left') return;
    source.stopTimer?.();
    source.state = 'linked';
    source.doubtfulDials = 0;
    source.isInformed = true;
    this.#judgeUnacknowledged(source);
  }

  onPeerDown(peer: ReplicaId, reason: string): void {
    const source = this.#sources.get(peer);
    if (source === undefined) return;
    const { pubsub, scheduler } = this.#options;
    // During the stall the peer may have lost the link first, and have published afterwards.
    if (pubsub.followsStall()) source.hasSentMessages = source.hasSentEvents = true;
    if (source.state !== 'left') source.state = reason === 'silent' ? 'cut' : 'lost';
    source.stopTimer?.();
    source.stopTimer = scheduler.after(VERDICT_MS, () => {
      // A replica that is being removed has dismissed its clients before.
      if (!this.#options.peers().some((each) => each.peer === peer)) source.state = 'left';
      if (source.state === 'lost') source.state = 'cut';
      if (source.state === 'ended') this.#onEnded(source);
      source.stopTimer = scheduler.after(BACKLOG_MS - VERDICT_MS, () => this.#onLongAbsence(source));
    });
  }

  /** `isAbsent` proves that no process listens at the peer's address. Without that proof, one may run that is never heard of. */
  onDialFailed(peer: ReplicaId, isAbsent: boolean): void {
    const source = this.#sources.get(peer) ?? this.#add(peer, undefined, 'left');
    source.doubtfulDials = isAbsent ? 0 : source.doubtfulDials + 1;
    if (isAbsent && source.state === 'lost') source.state = 'ended';
    if (source.doubtfulDials >= DOUBTFUL_DIALS_MAX) source.state = 'cut';
  }

  /** The process may have answered a PUBLISH without sending the message, but not its first one (PubSubPeers.isIntroducing). */
  #onEnded(source: Source): void {
    this.#judgeUnacknowledged(source);
    const { hasSentEvents, hasSentMessages } = source;
    source.hasSentEvents = source.hasSentMessages = false;
    const mayHaveMissed = (kind: SubscriptionKind, name: string): boolean =>
      (hasSentEvents && mayCarryEvents(kind, name)) || (hasSentMessages && !isEventChannel(name));
    if (hasSentEvents || hasSentMessages) this.#options.pubsub.onGap(mayHaveMissed);
  }

  /** A peer that is cut off may never return to report. Without a majority, the backlogs lapse before a new leader sends them. */
  #onLongAbsence(source: Source): void {
    const peers = this.#options.peers();
    const hasMajority = 2 * (1 + peers.filter(({ connected }) => connected).length) > 1 + peers.length;
    if (source.state === 'cut' || (source.state === 'ended' && !hasMajority)) this.#options.pubsub.onGap(ANY);
  }

  close(): void {
    for (const { stopTimer } of this.#sources.values()) stopTimer?.();
    this.#sources.clear();
  }
}
