import { pinHiddenClass } from '../../../base/hidden-class.js';
import { isError, type ErrorReply } from '../../../commands/replies.js';
import type { CallSpec } from '../../../commands/types.js';
import type { Source } from '../../../commands/wait.js';
import type { KeyString } from '../../../kv/types.js';
import type { ChangeFeed } from '../../change-feed.js';
import type { Keyspace, ReadWaiter } from '../../router.js';
import { listenToKey } from '../../routing/key-listeners.js';
import { currentConsistency, localConsistency, suppliesOf, supplyCall } from '../../routing/supply.js';
import type { Runtime } from './runtime.js';
import { asReadError } from '../../damage-errors.js';

/** How long the count of another replica justifies pops without a new read. */
const ESTIMATE_MS = 1000;

/** A call, as its queues see it. */
export interface Queued {
  readonly demand: number;
  /** True if the call also pushes, and so may wake other calls. */
  readonly hasDestination: boolean;
  /** True while the call is busy with an attempt, and so takes no offer. */
  readonly isBusy: boolean;
  /** True once the call has found nothing, and waits for a change. */
  readonly isBlocked: boolean;
  /** Offers the call `demand` elements of the queue's supply. */
  onOffer(queue: WaitQueue): void;
  /** Reports the error that ends the waiting calls of the queue. */
  onSupplyError(error: ErrorReply): void;
}

/**
 * The calls that wait for one supply, in the order of their arrival. The queue offers the supply to as many of them as
 * it suffices for, less what attempts in flight have claimed.
 *
 * The supply of a local partition is read from the applied state whenever the key changes. That of a remote partition
 * comes from a held read, which the other replica answers once the supply is not empty.
 */
export class WaitQueue {
  readonly id: string;
  readonly key: KeyString;
  readonly calls = new Set<Queued>();
  /** True if the partition's leader has been unreachable for `cutOffMs`. */
  isCutOff = false;
  readonly #runtime: Runtime;
  readonly #keyspace: Keyspace;
  readonly #spec: CallSpec;
  readonly #source: Source;
  #newest: Queued | null = null;
  #busyCalls = 0;
  /** The attempts in flight for this supply, and the sum of their demands. */
  #claims = 0;
  #claimed = 0;
  #listening: { readonly feed: ChangeFeed; readonly stop: () => void } | null = null;
  /** The unclaimed supply of a remote partition, as last reported. */
  #estimate = 0;
  #estimatedMs = 0;
  /** The held read in flight. The answer to any other one is outdated. */
  #heldRead: ReadWaiter | null = null;
  #cancelRetry: (() => void) | null = null;
  #withoutContactSinceMs: number | null = null;

  constructor(runtime: Runtime, keyspace: Keyspace, id: string, spec: CallSpec, source: Source) {
    this.#runtime = runtime;
    this.#keyspace = keyspace;
    this.id = id;
    this.key = source.key;
    this.#spec = spec;
    this.#source = source;
    pinHiddenClass(this);
  }

  /** The partition that holds the key now. */
  get group(): Keyspace {
    const { partitions } = this.#keyspace;
    return partitions?.groups[partitions.of(this.key)] ?? this.#keyspace;
  }

  /**
   * The feed of the member that applies this replica's attempts before it answers them. A semisync follower forwards
   * them instead, so its state may still show what they have taken.
   */
  get #feed(): ChangeFeed | undefined {
    const { group } = this;
    const forwards = group !== this.#keyspace && group.can.writeQuorum && group.leader()?.isSelf !== true;
    return forwards ? undefined : group.feed;
  }

  get isRemote(): boolean {
    return this.#feed === undefined;
  }

  add(call: Queued): void {
    this.calls.add(call);
    this.#newest = call;
  }

  delete(call: Queued): void {
    this.calls.delete(call);
    if (this.#newest === call) this.#newest = null;
    if (this.calls.size === 0) this.#listenTo(undefined);
  }

  /** Counts a call that has become busy (1), or is no longer busy (-1). */
  countBusy(change: 1 | -1): void {
    this.#busyCalls += change;
  }

  claim(demand: number): void {
    this.#claims++;
    this.#claimed += demand;
    this.#estimate -= demand;
  }

  release(demand: number): void {
    this.#claims--;
    this.#claimed -= demand;
  }

  /** Notes a count of the supply, which may not reflect the attempts in flight. */
  observe(count: number): void {
    this.#estimate = count - this.#claimed;
    this.#estimatedMs = this.#runtime.clock.monotonicMs();
    this.noteContact(true);
  }

  /** Notes whether the partition's leader is within reach now. */
  noteContact(hasContact: boolean): void {
    const sinceMs = this.#withoutContactSinceMs;
    const { clock, cutOffMs } = this.#runtime;
    this.isCutOff = !hasContact && sinceMs !== null && clock.monotonicMs() - sinceMs >= cutOffMs;
    this.#withoutContactSinceMs = hasContact ? null : (sinceMs ?? clock.monotonicMs());
  }

  /** Schedules the offering of the supply. */
  readonly serveSoon = (): void => this.#runtime.run(this.#serve);

  /** Reconsiders where the key is, after a split, a move or a repair. */
  onLayoutChanged(): void {
    this.#heldRead = null;
    this.serveSoon();
  }

  readonly #serve = (): void => {
    const feed = this.#feed;
    if (this.#idleCalls > 0) this.#offer(feed === undefined ? this.#remoteSupply() : this.#localSupply());
    // A new call needs no listener: it either gets an element, or has its queues served again once it is blocked.
    this.#listenTo(this.#hasBlockedCall ? feed : undefined);
    if (feed === undefined) this.#holdRead();
  };

  /** True if a call has no attempt in flight, and so is owed the next supply. */
  get hasIdleCalls(): boolean {
    return this.#idleCalls > 0;
  }

  get #idleCalls(): number {
    return this.calls.size - this.#busyCalls;
  }

  /** The calls that may be idle. The workers of a busy queue all have attempts in flight, and are not walked over. */
  get #candidates(): Iterable<Queued> {
    if (this.#idleCalls === 0) return [];
    return this.#idleCalls === 1 && this.#newest?.isBusy === false ? [this.#newest] : this.calls;
  }

  #offer(supply: number | ErrorReply): void {
    if (isError(supply)) {
      for (const call of this.calls) call.onSupplyError(supply);
      return;
    }
    let left = supply;
    for (const call of this.#candidates) {
      if (left <= 0) return;
      if (call.isBusy || (call.demand > 0 && this.#runtime.isPaused)) continue;
      if (call.demand === 0 && call.isBlocked && !this.#runtime.mayWakeReader(this.#serve)) return;
      left -= call.demand;
      call.onOffer(this);
      this.#runtime.onProgress();
    }
  }

  /** The first calls that wait for a change, as many as `supply` elements would serve. */
  nextInLine(supply: number): readonly Queued[] {
    const next: Queued[] = [];
    let left = supply;
    for (const call of this.#candidates) {
      if (left <= 0) break;
      if (call.isBusy || !call.isBlocked) continue;
      next.push(call);
      left -= call.demand > 0 ? call.demand : supply; // The readers of a queue are all alike, so one stands for all.
    }
    return next;
  }

  /** The unclaimed supply in the applied state. */
  #localSupply(): number | ErrorReply {
    let supply: number | ErrorReply = 0;
    const waiter: ReadWaiter = {
      onReadable: (_token, reader) => {
        try {
          const count = suppliesOf(reader, [this.#source])[0]?.[0] ?? 0;
          supply = isError(count) ? count : count - this.#claimed;
        } catch (error) {
          const { code, message, spec } = asReadError(error);
          if (code === 'busy' || this.group.expectsHandover === true) this.#retryLater();
          else supply = { error: `${spec.resp} ${message}` };
        }
      },
      onError: () => this.#retryLater(),
    };
    const { group } = this;
    group.read(localConsistency(group), waiter, 0);
    return supply;
  }

  #remoteSupply(): number {
    if (this.#runtime.clock.monotonicMs() - this.#estimatedMs > ESTIMATE_MS) this.#estimate = 0;
    return this.#estimate;
  }

  #listenTo(feed: ChangeFeed | undefined): void {
    if (this.#listening?.feed === feed) return;
    this.#listening?.stop();
    this.#listening = feed === undefined ? null : { feed, stop: listenToKey(feed, this.key, this.serveSoon) };
  }

  /** Asks a holder for the next supply. Attempts in flight come first, or it would report the supply that they take. */
  #holdRead(): void {
    const isPending = this.#heldRead !== null || this.#cancelRetry !== null;
    if (isPending || this.#claims > 0 || this.#estimate > 0 || !this.#hasBlockedCall) return;
    const waiter: ReadWaiter = {
      onReadable: (_token, reader, reply) => {
        if (this.#heldRead !== waiter) return;
        const count = suppliesOf(reader, [this.#source], reply)[0]?.[0] ?? 0;
        this.#heldRead = null;
        if (isError(count)) this.#runtime.run(() => this.#offer(count));
        else this.observe(count);
        // Only another replica holds a read, so asking again at once would poll.
        if (reply === undefined) this.#retryLater();
        this.serveSoon();
      },
      onError: (_token, { code }) => {
        if (this.#heldRead !== waiter) return;
        this.#heldRead = null;
        this.noteContact(code === 'rewinding');
        this.#retryLater();
      },
    };
    this.#heldRead = waiter;
    const options = { keys: [this.key], call: supplyCall(this.#spec, this.#source.args), holds: true } as const;
    this.#keyspace.read(currentConsistency(this.#keyspace), waiter, 0, options);
  }

  get #hasBlockedCall(): boolean {
    for (const call of this.#candidates) if (call.isBlocked && !call.isBusy) return true;
    return false;
  }

  #retryLater(): void {
    this.#cancelRetry ??= this.#runtime.afterPause(() => {
      this.#cancelRetry = null;
      this.serveSoon();
    });
  }

  /** Ends a queue that has no calls. */
  close(): void {
    this.#heldRead = null;
    this.#cancelRetry?.();
  }
}
