import type { ReplicaId } from '../../../base/brand.js';
import { globMatcher, type GlobMatcher } from '../../../base/glob.js';
import {
  costOfName,
  MATCH_STEPS_MAX,
  plainPrefix,
  stepsPerByte,
  SUBSCRIPTION_LIMITS,
  type SubscriptionLimits,
} from './costs.js';
import { mayCarryEvents } from '../../../base/event-channels.js';

/**
 * The kinds of subscription. `channel` and `shard` are separate namespaces; a `pattern` matches `channel` names only.
 */
export type SubscriptionKind = 'channel' | 'pattern' | 'shard';
const KINDS: readonly SubscriptionKind[] = ['channel', 'pattern', 'shard'];

/** The number of one replica's clients that subscribe to a name; 0 withdraws the name. */
export interface SubscribedName {
  readonly kind: SubscriptionKind;
  /** The channel name or pattern, one character per byte. */
  readonly name: string;
  readonly subscribers: number;
}

interface Entry<Subscriber> {
  /** The subscribers at this replica, and the monotonic time at which each has subscribed. */
  readonly here: Map<Subscriber, number>;
  /** The number of subscribers on each other replica; never 0. */
  readonly elsewhere: Map<ReplicaId, number>;
  /** The compiled pattern; null if the name is a channel. */
  readonly pattern: { readonly matches: GlobMatcher; readonly steps: number } | null;
}

/** Compiles a pattern of channels. */
export function channelMatcher(pattern: string): GlobMatcher {
  const prefix = plainPrefix(pattern);
  return prefix === null ? globMatcher(pattern) : (channel) => channel.startsWith(prefix);
}

/** The recipients of one message. */
export interface Recipients<Subscriber> {
  /** The local subscribers: those of the channel, then those of each matching pattern. */
  readonly here: readonly { readonly pattern: string | null; readonly subscribers: ReadonlyMap<Subscriber, number> }[];
  readonly replicas: ReadonlySet<ReplicaId>;
  /** The number of deliveries on all replicas; a client that gets the message twice counts twice. */
  readonly count: number;
}

/** The subscription table: this replica's subscribers individually, and those of other replicas as counts. */
export class Subscriptions<Subscriber> {
  readonly #entries: Readonly<Record<SubscriptionKind, Map<string, Entry<Subscriber>>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  /** Names whose local subscribers have changed since the last `takeChanges`. */
  #changed: Readonly<Record<SubscriptionKind, Set<string>>> = noNames();
  readonly #limits: SubscriptionLimits;
  /** The cost of the names that peers have subscribed to. */
  readonly #ofPeers = { subscriptionBytes: 0, patternWeight: 0 };
  /** Peers whose names exceed the limits here. They are sent every message, and match it themselves. */
  readonly incomplete = new Set<ReplicaId>();
  /** The sum of `stepsPerByte` over all patterns. */
  #steps = 0;
  /** The number of names, on all replicas, that may match the channel of a keyspace event. */
  eventNames = 0;

  constructor(limits = SUBSCRIPTION_LIMITS) {
    this.#limits = limits;
  }

  #entry(kind: SubscriptionKind, name: string): Entry<Subscriber> {
    let entry = this.#entries[kind].get(name);
    if (entry === undefined) {
      const pattern = kind === 'pattern' ? { matches: channelMatcher(name), steps: stepsPerByte(name) } : null;
      entry = { here: new Map(), elsewhere: new Map(), pattern };
      this.#steps += pattern?.steps ?? 0;
      if (mayCarryEvents(kind, name)) this.eventNames++;
      this.#entries[kind].set(name, entry);
    }
    return entry;
  }

  #dropEmpty(kind: SubscriptionKind, name: string, { elsewhere, here, pattern }: Entry<Subscriber>): void {
    if (here.size + elsewhere.size > 0) return;
    this.#entries[kind].delete(name);
    this.#steps -= pattern?.steps ?? 0;
    if (mayCarryEvents(kind, name)) this.eventNames--;
  }

  add(kind: SubscriptionKind, name: string, subscriber: Subscriber, sinceMs = 0): void {
    this.#entry(kind, name).here.set(subscriber, sinceMs);
    this.#changed[kind].add(name);
  }

  delete(kind: SubscriptionKind, name: string, subscriber: Subscriber): void {
    const entry = this.#entries[kind].get(name);
    if (entry?.here.delete(subscriber) !== true) return;
    this.#changed[kind].add(name);
    this.#dropEmpty(kind, name, entry);
  }

  /** Returns and clears the changes of local subscriptions that peers have yet to be told. */
  takeChanges(): readonly SubscribedName[] {
    const changed = this.#changed;
    this.#changed = noNames();
    return KINDS.flatMap((kind) =>
      [...changed[kind]].map((name) => ({
        kind,
        name,
        subscribers: this.#entries[kind].get(name)?.here.size ?? 0,
      })),
    );
  }

  /** The subscribers at this replica of the names that `isChosen` selects. */
  *here(isChosen: (kind: SubscriptionKind, name: string) => boolean): Generator<ReadonlyMap<Subscriber, number>> {
    for (const kind of KINDS)
      for (const [name, { here }] of this.#entries[kind]) if (here.size > 0 && isChosen(kind, name)) yield here;
  }

  /** All names that clients of this replica subscribe to. */
  own(): readonly SubscribedName[] {
    return KINDS.flatMap((kind) =>
      [...this.#entries[kind]]
        .filter(([, { here }]) => here.size > 0)
        .map(([name, { here }]) => ({ kind, name, subscribers: here.size })),
    );
  }

  /**
   * Applies a peer's subscription changes. Returns false if some names did not fit, and marks the peer `incomplete`.
   */
  learn(replica: ReplicaId, names: readonly SubscribedName[]): boolean {
    let isComplete = true;
    for (const { kind, name, subscribers } of names) {
      const entry = this.#entries[kind].get(name);
      if (subscribers === 0) {
        if (entry !== undefined) this.#unlearn(replica, kind, name, entry);
      } else if ((entry?.elsewhere.size ?? 0) > 0 || this.#admit(kind, name)) {
        this.#entry(kind, name).elsewhere.set(replica, subscribers);
      } else isComplete = false;
    }
    if (!isComplete) this.incomplete.add(replica);
    return isComplete;
  }

  /** Charges a name that no peer had before to the peers' limits; returns false if it does not fit. */
  #admit(kind: SubscriptionKind, name: string): boolean {
    const cost = costOfName(name, kind === 'pattern');
    const subscriptionBytes = this.#ofPeers.subscriptionBytes + cost.subscriptionBytes;
    const patternWeight = this.#ofPeers.patternWeight + cost.patternWeight;
    if (subscriptionBytes > this.#limits.subscriptionBytes || patternWeight > this.#limits.patternWeight) return false;
    Object.assign(this.#ofPeers, { subscriptionBytes, patternWeight });
    return true;
  }

  #unlearn(replica: ReplicaId, kind: SubscriptionKind, name: string, entry: Entry<Subscriber>): void {
    if (!entry.elsewhere.delete(replica) || entry.elsewhere.size > 0) return;
    const cost = costOfName(name, kind === 'pattern');
    this.#ofPeers.subscriptionBytes -= cost.subscriptionBytes;
    this.#ofPeers.patternWeight -= cost.patternWeight;
    this.#dropEmpty(kind, name, entry);
  }

  /** Forgets all subscriptions of a peer. */
  forget(replica: ReplicaId): void {
    for (const kind of KINDS) {
      for (const [name, entry] of this.#entries[kind]) this.#unlearn(replica, kind, name, entry);
    }
  }

  recipients(kind: 'channel' | 'shard', channel: string): Recipients<Subscriber> {
    const here: { pattern: string | null; subscribers: ReadonlyMap<Subscriber, number> }[] = [];
    const replicas = new Set<ReplicaId>(this.incomplete);
    let count = 0;
    const add = (entry: Entry<Subscriber>, pattern: string | null): void => {
      if (entry.here.size > 0) here.push({ pattern, subscribers: entry.here });
      count += entry.here.size;
      for (const [replica, subscribers] of entry.elsewhere) {
        replicas.add(replica);
        count += subscribers;
      }
    };
    const entry = this.#entries[kind].get(channel);
    if (entry !== undefined) add(entry, null);
    if (kind === 'channel') {
      // PUBLISH refuses a channel that is too long to match, but a script may still send one.
      const isTooLong = this.matchSteps(channel.length) > MATCH_STEPS_MAX;
      for (const [name, found] of this.#entries.pattern) {
        const { pattern } = found;
        if (pattern !== null && !(isTooLong && pattern.steps > 0) && pattern.matches(channel)) add(found, name);
      }
    }
    return { here, replicas, count };
  }

  /** The maximum number of steps needed to match a channel name of that length against all patterns. */
  matchSteps(channelBytes: number): number {
    return this.#steps * channelBytes;
  }

  /** The names that have subscribers on any replica. */
  names(kind: SubscriptionKind): Iterable<string> {
    return this.#entries[kind].keys();
  }

  /** The number of names that have subscribers on any replica. */
  size(kind: SubscriptionKind): number {
    return this.#entries[kind].size;
  }

  /** The number of subscribers of a name on all replicas. */
  subscribers(kind: SubscriptionKind, name: string): number {
    const entry = this.#entries[kind].get(name);
    if (entry === undefined) return 0;
    return [...entry.elsewhere.values()].reduce((sum, count) => sum + count, entry.here.size);
  }
}

function noNames(): Readonly<Record<SubscriptionKind, Set<string>>> {
  return { channel: new Set(), pattern: new Set(), shard: new Set() };
}
