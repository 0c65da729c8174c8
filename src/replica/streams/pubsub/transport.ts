import { groupId, type ReplicaId } from '../../../base/brand.js';
import { systemScheduler, type Scheduler } from '../../../base/scheduler.js';
import { isPubSubMessage, type PubSubMessage, type Subscribed } from '../../../engines/messages.js';
import type { Envelope, Transport, TransportHandlers } from '../../../transport/transport.js';
import { WrappedTransport } from '../../../transport/wrapped.js';
import { WireError } from '../../../wire/wire-error.js';
import {
  decodeNames,
  decodePublished,
  encodeNames,
  encodePublished,
  type MessagePosition,
  type PublishedBody,
} from './codec.js';
import { Gaps } from './gaps.js';
import type { PubSub, PubSubPeers, Subscriber } from './pubsub.js';
import type { Losses } from './recent.js';
import type { SubscribedName } from './subscriptions.js';

const GROUP = groupId('~pubsub', 0);
/** Limits on the number and the total bytes of the names in one subscription message. */
const NAMES_MAX = 4096;
const NAME_BYTES_MAX = 1024 * 1024;
/**
 * Send queue size above which published messages are dropped, to leave room for group messages (LIMITS.peerQueueBytes).
 */
const QUEUE_BYTES_MAX = 32 * 1024 * 1024;
/** The heap of a message's envelope and body besides their bytes. */
const ENVELOPE_BYTES = 300;
/**
 * The cost of the envelopes that wait for the end of the turn, per peer. A full slice goes to the link at once, which
 * holds it encoded and outside the heap.
 */
const SLICE_BYTES = 256 * 1024;
/** Pause before resending subscriptions to a peer whose send queue was full. */
const RETRY_MS = 100;
/** How long a subscription waits for a connected peer's acknowledgement: several intercontinental round trips. */
const ACK_WAIT_MS = 1000;
/** Interval at which a peer whose names did not all fit is asked for them again. */
const RELEARN_MS = 30_000;
/** The interval at which a replica that publishes tells its peers that they have missed nothing. */
const REPORT_MS = 1000;
/** The protocol version from which a peer takes reports. */
const REPORTS_VERSION = 16;

const NO_LOSSES: Losses = { channels: [], unlisted: null, skippedEvents: null };

/** The state of the link to one peer. */
interface Lane {
  /** Published messages that wait for the end of the turn. */
  envelopes: Envelope[];
  /** The cost of `envelopes`. */
  bytes: number;
  /** The sequence number whose acknowledgement proves that the peer has all messages so far. */
  afterMessages: number;
  /** The last local sequence number sent to the peer; `acknowledged` is the last one that it has confirmed. */
  sent: number;
  acknowledged: number;
  /** Set after an acknowledgement timeout: subscriptions do not wait for this peer until it answers again. */
  isLate: boolean;
  /** The peer's sequence number that is yet to be acknowledged; 0 if none. */
  owed: number;
  /** The kinds of messages that were dropped, until the report of them has left. No later message may precede that report. */
  dropped: 'plain' | 'any' | null;
  /** Whether `envelopes` has a message of the backlog. */
  hasKept: boolean;
  /** True until the peer's subscriptions have arrived. Meanwhile the peer is sent every message. */
  isNew: boolean;
  /** The `afterMessages` of the first plain message; 0 before it. */
  afterFirstPlain: number;
  /** Whether names of the peer were dropped since it was last asked for all of them. */
  hasOverflowed: boolean;
  stopRelearning: (() => void) | null;
}

/** A client that waits until the peers know its subscriptions, or have its messages. */
interface Waiter {
  readonly sequence: number;
  /** The links that it waits for; null for all. */
  readonly lanes: readonly Lane[] | null;
  readonly done: () => void;
  readonly stopTimer: () => void;
}

/**
 * A transport wrapper that carries pub/sub over the peer links. Every replica advertises its clients' subscriptions to
 * the others, and sends each published message only to replicas with subscribers for it.
 */
export class PubSubTransport extends WrappedTransport implements PubSubPeers {
  readonly stats = { sent: 0, received: 0, dropped: 0 };
  readonly #self: ReplicaId;
  readonly pubsub: PubSub;
  readonly #scheduler: Scheduler;
  /** The state of each connected peer. */
  readonly #lanes = new Map<ReplicaId, Lane>();
  /** Peers that must be sent all subscriptions, not only the changes. */
  readonly #uninformed = new Map<ReplicaId, { readonly ask: boolean }>();
  /** The clients that await acknowledgements, in sequence order. */
  readonly #waiters = new Set<Waiter>();
  #sequence = 0;
  #flushing = false;
  /** The peers whose link was lost, and has not come up again. */
  readonly #lost = new Set<ReplicaId>();
  readonly #gaps: Gaps;
  #stopRetrying: (() => void) | null = null;
  #stopReporting: (() => void) | null = null;

  constructor(
    inner: Transport,
    options: { readonly self: ReplicaId; readonly pubsub: PubSub; readonly scheduler?: Scheduler },
  ) {
    super(inner);
    this.#self = options.self;
    this.pubsub = options.pubsub;
    this.#scheduler = options.scheduler ?? systemScheduler;
    this.#gaps = new Gaps({ pubsub: this.pubsub, scheduler: this.#scheduler, peers: () => inner.status() });
    options.pubsub.peers = this;
    options.pubsub.recent.onAdvanced = () => {
      if (this.#lanes.size > 0) this.#stopReporting ??= this.#scheduler.after(REPORT_MS, () => this.#reportNoLosses());
    };
  }

  /** The pub/sub counters for the metrics, by event. */
  counts(): Readonly<Record<string, number>> {
    return { ...this.pubsub.stats, ...this.stats };
  }

  start(handlers: TransportHandlers): Promise<void> {
    return this.inner.start({
      ...handlers,
      onMessages: (from, envelopes) => {
        if (envelopes.some(({ message }) => isPubSubMessage(message))) this.#onMixed(from, envelopes, handlers);
        else handlers.onMessages(from, envelopes);
      },
      onHandshake: (peer, folder, credentials, startNumber) => {
        this.#gaps.onHandshake(peer, startNumber);
        handlers.onHandshake?.(peer, folder, credentials, startNumber);
      },
      onDialFailed: (peer, isAbsent) => {
        this.#gaps.onDialFailed(peer, isAbsent);
        handlers.onDialFailed?.(peer, isAbsent);
      },
      onPeerUp: (peer) => {
        this.#onPeerUp(peer);
        handlers.onPeerUp(peer);
      },
      onPeerDown: (peer, reason) => {
        this.#lanes.get(peer)?.stopRelearning?.();
        this.#lanes.delete(peer);
        this.#uninformed.delete(peer);
        this.#lost.add(peer);
        this.pubsub.recent.hasLostPeer = true;
        this.#gaps.onPeerDown(peer, reason);
        this.pubsub.events.onPeerDown();
        this.pubsub.subscriptions.forget(peer);
        this.pubsub.subscriptions.incomplete.delete(peer);
        this.#release();
        handlers.onPeerDown(peer, reason);
      },
    });
  }

  #onPeerUp(peer: ReplicaId): void {
    const lane: Lane = {
      envelopes: [],
      bytes: 0,
      afterMessages: 0,
      sent: 0,
      acknowledged: 0,
      isLate: false,
      owed: 0,
      dropped: null,
      hasKept: false,
      isNew: true,
      afterFirstPlain: 0,
      hasOverflowed: false,
      stopRelearning: null,
    };
    this.#lanes.set(peer, lane);
    this.#lost.delete(peer);
    this.pubsub.recent.hasLostPeer = this.#lost.size > 0;
    this.#gaps.onPeerUp(peer);
    this.pubsub.subscriptions.incomplete.add(peer);
    // Ask for all of the peer's subscriptions, since those from before this link are forgotten.
    this.#uninformed.set(peer, { ask: true });
    this.#scheduleFlush();
    this.pubsub.backlog.expire();
    if (this.#report(peer, this.pubsub.recent.losses)) this.pubsub.backlog.resend(peer);
    else this.#onDropped(lane, 0, true);
  }

  #onDropped(lane: Lane, count: number, isKept: boolean): void {
    this.stats.dropped += count;
    lane.dropped = isKept ? 'any' : (lane.dropped ?? 'plain');
    this.#retryLater();
  }

  /** A link that is too full for the newest messages is not sent the backlog either. */
  #lossesOf({ dropped }: Lane): Losses {
    const { recent } = this.pubsub;
    if (dropped === null) return NO_LOSSES;
    return dropped === 'plain' ? recent.losses : { ...NO_LOSSES, unlisted: { id: recent.nextId(), ageMs: 0 } };
  }

  /** Returns false if the link refuses the report. The lane must have no waiting envelopes. */
  #report(to: ReplicaId, losses: Losses, isLast = false): boolean {
    if (this.inner.versionOf(to) < REPORTS_VERSION) return true;
    const { lastId } = this.pubsub.recent;
    const message = { type: 'publishReport', from: this.#self, to, lastId, isLast, ...losses } as const;
    return this.inner.send(to, [{ group: GROUP, message }]);
  }

  /** Keeps a later report from counting the messages that a peer was never meant to get. */
  #reportNoLosses(): void {
    this.#stopReporting = null;
    this.#flush();
    for (const [peer, { dropped }] of this.#lanes) if (dropped === null) this.#report(peer, NO_LOSSES);
  }

  #retryLater(): void {
    this.#stopRetrying ??= this.#scheduler.after(RETRY_MS, () => {
      this.#stopRetrying = null;
      this.#flush();
      for (const [peer, lane] of this.#lanes) {
        if (lane.dropped === null) continue;
        if (this.inner.queuedBytes(peer) < QUEUE_BYTES_MAX && this.#report(peer, this.#lossesOf(lane)))
          lane.dropped = null;
        else this.#retryLater();
      }
    });
  }

  #onMixed(from: ReplicaId, envelopes: readonly Envelope[], handlers: TransportHandlers): void {
    const others: Envelope[] = [];
    let isRelearned = false;
    for (const envelope of envelopes) {
      const { message } = envelope;
      if (isPubSubMessage(message)) this.#onMessage(from, message);
      else others.push(envelope);
      isRelearned ||= message.type === 'subscribed' && message.anew;
    }
    // Nothing was sent to the peer while its subscriptions were unknown.
    if (isRelearned && this.#lanes.has(from)) this.pubsub.backlog.resend(from);
    if (others.length > 0) handlers.onMessages(from, others);
  }

  #onMessage(from: ReplicaId, message: PubSubMessage): void {
    try {
      if (message.type === 'published') {
        this.stats.received++;
        const body = decodePublished(message.body);
        const { channel, position } = body;
        const isSole = position === undefined || this.pubsub.events.comesOnlyFromOrigin(position.group);
        this.#gaps.onMessage(from, message.id, isSole ? channel : null);
        this.pubsub.receive(body, position);
      } else if (message.type === 'publishReport') this.#gaps.onReport(message);
      else this.#onSubscribed(from, message);
    } catch (error) {
      if (!(error instanceof WireError)) throw error; // Undecodable messages are dropped.
    }
  }

  #onSubscribed(from: ReplicaId, { acknowledged, anew, ask, names, sequence }: Subscribed): void {
    const lane = this.#lanes.get(from);
    if (anew) this.pubsub.subscriptions.forget(from);
    if (anew && lane?.isNew === true) {
      lane.isNew = false;
      this.pubsub.subscriptions.incomplete.delete(from);
    }
    if (ask && this.#lanes.has(from)) {
      this.#uninformed.set(from, { ask: this.#uninformed.get(from)?.ask === true });
      this.#scheduleFlush();
    }
    const isComplete = this.pubsub.subscriptions.learn(from, decodeNames(names));
    if (lane === undefined) return;
    if (!isComplete) {
      lane.hasOverflowed = true;
      if (lane.stopRelearning === null) this.#relearnLater(from, lane);
    }
    if (sequence > 0) {
      lane.owed = sequence;
      this.#scheduleFlush();
    }
    if (acknowledged > 0) {
      lane.acknowledged = acknowledged;
      lane.isLate = false;
      this.#gaps.onAcknowledged(from);
      this.#release();
    }
  }

  /**
   * Schedules asking a peer for its names again. It gets every message until no name has overflowed for a whole period,
   * since names arrive in chunks.
   */
  #relearnLater(peer: ReplicaId, lane: Lane): void {
    lane.stopRelearning = this.#scheduler.after(RELEARN_MS, () => {
      lane.stopRelearning = null;
      if (!lane.hasOverflowed) {
        this.pubsub.subscriptions.incomplete.delete(peer);
        return;
      }
      const asking = this.#subscribed(peer, { anew: false, ask: true, sequence: 0, acknowledged: 0, names: [] });
      if (this.inner.send(peer, [asking])) lane.hasOverflowed = false;
      this.#relearnLater(peer, lane);
    });
  }

  whenKnown(done: () => void, subscriber: Subscriber): boolean {
    const sequence = this.#sequence + 1;
    const onConfirmed = (): void => {
      for (const peer of [...this.#lost, ...this.#lanes.keys()])
        if ((this.#lanes.get(peer)?.acknowledged ?? 0) < sequence) this.#gaps.onUnacknowledged(peer, subscriber);
    };
    const waits = this.#await(null, () => {
      onConfirmed();
      done();
    });
    if (!waits) onConfirmed();
    return waits;
  }

  whenDelivered(done: () => void): boolean {
    return this.#await(
      [...this.#lanes.values()].filter((lane) => lane.acknowledged < lane.afterMessages),
      done,
    );
  }

  #await(lanes: Waiter['lanes'], done: () => void): boolean {
    const sequence = this.#sequence + 1;
    if (this.#awaited({ sequence, lanes }).length === 0) return false;
    this.#sequence = sequence;
    const stopTimer = this.#scheduler.after(ACK_WAIT_MS, () => {
      for (const lane of this.#awaited({ sequence, lanes })) lane.isLate = true;
      this.#release();
    });
    this.#waiters.add({ sequence, lanes, done, stopTimer });
    this.#scheduleFlush();
    return true;
  }

  /** The links whose acknowledgement is still waited for. */
  #awaited({ lanes, sequence }: Pick<Waiter, 'lanes' | 'sequence'>): readonly Lane[] {
    return [...this.#lanes.values()].filter(
      (lane) => !lane.isLate && lane.acknowledged < sequence && lanes?.includes(lane) !== false,
    );
  }

  #release(): void {
    for (const waiter of this.#waiters) {
      if (this.#awaited(waiter).length > 0) return;
      this.#waiters.delete(waiter);
      waiter.stopTimer();
      waiter.done();
    }
  }

  override close(): Promise<void> {
    this.#flush();
    for (const [peer, lane] of this.#lanes) {
      lane.stopRelearning?.();
      this.#report(peer, this.#lossesOf(lane), true);
    }
    this.#stopReporting?.();
    this.#stopRetrying?.();
    this.#gaps.close();
    this.#lanes.clear();
    this.#release();
    return super.close();
  }

  onSubscriptions(): void {
    this.#scheduleFlush();
  }

  get isIntroducing(): boolean {
    for (const lane of this.#lanes.values()) if (lane.acknowledged < lane.afterFirstPlain && !lane.isLate) return true;
    return false;
  }

  publish(message: PublishedBody, to: ReadonlySet<ReplicaId>, position?: MessagePosition): void {
    const body = encodePublished(message, position);
    const id = this.pubsub.recent.lastId;
    let isFull = false;
    for (const peer of to) {
      const lane = this.#lanes.get(peer);
      if (lane === undefined) {
        this.stats.dropped++;
        continue;
      }
      if (lane.dropped !== null || lane.bytes + this.inner.queuedBytes(peer) > QUEUE_BYTES_MAX) {
        this.#onDropped(lane, 1, position !== undefined);
        continue;
      }
      lane.envelopes.push({ group: GROUP, message: { type: 'published', from: this.#self, to: peer, id, body } });
      lane.bytes += ENVELOPE_BYTES + body.length;
      lane.afterMessages = this.#sequence + 1;
      if (position === undefined) lane.afterFirstPlain ||= lane.afterMessages;
      else lane.hasKept = true;
      isFull ||= lane.bytes >= SLICE_BYTES;
    }
    if (isFull) this.#flush();
    else this.#scheduleFlush();
  }

  /** Schedules a flush after all requests that are ready now, so that their messages are batched. */
  #scheduleFlush(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    this.#scheduler.nextTurn(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    const changes = this.pubsub.subscriptions.takeChanges();
    for (const [peer, lane] of this.#lanes) {
      const { envelopes } = lane;
      const informed = this.#inform(peer, lane, changes, envelopes.length === 0);
      if (envelopes.length === 0) continue;
      lane.envelopes = [];
      lane.bytes = 0;
      if (informed && this.inner.send(peer, envelopes)) this.stats.sent += envelopes.length;
      else this.#onDropped(lane, envelopes.length, lane.hasKept);
      lane.hasKept = false;
      // The request for an acknowledgement follows the messages, so that the answer covers them.
      if (informed) this.#inform(peer, lane, [], true);
    }
  }

  /** Sends pending subscription changes and acknowledgements to a peer; returns false if the link refuses them. */
  #inform(peer: ReplicaId, lane: Lane, changes: readonly SubscribedName[], mayAsk: boolean): boolean {
    const all = this.#uninformed.get(peer);
    if (all !== undefined) lane.sent = lane.acknowledged;
    const isAsked = mayAsk && lane.sent < this.#sequence;
    if (all === undefined && changes.length === 0 && !isAsked && lane.owed === 0) return true;
    const names = all === undefined ? changes : this.pubsub.subscriptions.own();
    const envelopes = inChunks(names).map((chunk, at, chunks) => {
      const first = at === 0 && all !== undefined;
      return this.#subscribed(peer, {
        anew: first,
        ask: first && all.ask,
        sequence: isAsked && at === chunks.length - 1 ? this.#sequence : 0,
        acknowledged: at === 0 ? lane.owed : 0,
        names: encodeNames(chunk),
      });
    });
    if (this.inner.send(peer, envelopes)) {
      this.#uninformed.delete(peer);
      if (mayAsk) lane.sent = this.#sequence;
      lane.owed = 0;
      return true;
    }
    this.#uninformed.set(peer, { ask: all?.ask === true });
    this.#retryLater();
    return false;
  }

  #subscribed(to: ReplicaId, fields: Omit<Subscribed, 'type' | 'from' | 'to'>): Envelope {
    return { group: GROUP, message: { type: 'subscribed', from: this.#self, to, ...fields } };
  }
}

/** Splits names into chunks that each fit one message; returns at least one chunk. */
function inChunks(names: readonly SubscribedName[]): readonly (readonly SubscribedName[])[] {
  const chunks: SubscribedName[][] = [[]];
  let bytes = 0;
  for (const name of names) {
    let last = chunks.at(-1) as SubscribedName[];
    if (last.length === NAMES_MAX || (last.length > 0 && bytes + name.name.length > NAME_BYTES_MAX)) {
      last = [];
      chunks.push(last);
      bytes = 0;
    }
    last.push(name);
    bytes += name.name.length;
  }
  return chunks;
}
