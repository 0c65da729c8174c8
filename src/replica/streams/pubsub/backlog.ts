import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { countMessages, decodeMessages } from '../../../kv/batch-notes.js';
import type { Backlog, CommittedMessages, EventOutlet } from '../../committed-messages.js';
import type { MessagePosition, PublishedBody } from './codec.js';
import type { Mark, RecentMessages } from './recent.js';

/** For how long messages are kept: longer than an election takes. */
export const BACKLOG_MS = 30_000;
/** The cost of all kept entries: a second of messages at the highest rate, while a leader is only milliseconds behind. */
const BACKLOG_BYTES = 8 * 1024 * 1024;
const ENTRY_BYTES = 400;
/** The bytes that a message takes in a peer's send queue besides its channel and payload. */
const MESSAGE_BYTES = 80;
/**
 * How far an age may be wrong because clocks differ. While the leader lives, a copy is given this benefit: the copy may
 * arrive first, and a subscription that it skips does not get the leader's message either.
 */
const AGE_ERROR_MS = 500;

/**
 * Who gets a message: `all`, those that can recognize a second copy, only the clients of this replica, or only those
 * of one peer.
 */
export type Audience = 'all' | 'deduplicating' | 'local' | { readonly peer: ReplicaId };

export interface BacklogHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly events: EventOutlet;
  readonly recent: Pick<RecentMessages, 'mark' | 'onUnlisted'>;
  publish(message: PublishedBody, position: MessagePosition, audience: Audience): void;
  /** See PubSubPeers. */
  whenDelivered(done: () => void): boolean;
}

interface Kept {
  readonly entry: CommittedMessages;
  readonly appliedMs: number;
  readonly bytes: number;
  /** Follows the entry's messages if this replica has sent them to the peers; otherwise null. */
  sent: Mark | null;
}

/** The kept entries of one group that this replica has not sent, oldest first. */
interface GroupBacklog {
  readonly unsent: Set<Kept>;
  /** Those that this replica's own subscribers have not been offered. */
  readonly undelivered: Set<Kept>;
}

/** Publishes the messages of committed entries, and keeps them for a change of leader or a broken link (DESIGN.md). */
export class MessageBacklog implements Backlog {
  readonly events: EventOutlet;
  readonly #host: BacklogHost;
  /** The kept entries of all groups, oldest first. */
  readonly #kept = new Set<Kept>();
  readonly #groups = new Map<string, GroupBacklog>();
  /** The groups with kept messages of this replica's own clients, and their current terms. */
  readonly #owed = new Map<string, number>();
  #bytes = 0;
  /** The work for the entry that is being applied. */
  #deferred: (() => void) | null = null;

  constructor(host: BacklogHost) {
    this.#host = host;
    this.events = host.events;
  }

  defer(work: () => void): void {
    this.#deferred = work;
  }

  settle(): void {
    const work = this.#deferred;
    this.#deferred = null;
    work?.();
  }

  publish(entry: CommittedMessages, term: number): void {
    const ageMs = entry.term === term ? 0 : entry.ageMs;
    this.announce({ ...entry, ageMs });
  }

  /** Sends an entry whose age is exact, and keeps it for a peer whose link is down. */
  announce(entry: CommittedMessages): void {
    this.#offer(entry, entry.ageMs, 'all');
    this.#add(entry).sent = this.#host.recent.mark();
    this.#trim();
  }

  deliver(entry: CommittedMessages, term: number | null): void {
    this.#offer(entry, ageAtApply(entry, term), 'local');
  }

  keep(entry: CommittedMessages, term: number | null): void {
    if (entry.ageMs > BACKLOG_MS && term === null) return;
    const kept = this.#add(entry);
    let group = this.#groups.get(entry.group);
    if (group === undefined) this.#groups.set(entry.group, (group = { unsent: new Set(), undelivered: new Set() }));
    for (const set of [group.unsent, group.undelivered]) set.add(kept);
    if (term !== null) {
      this.#owed.set(entry.group, term);
      for (const each of group.undelivered) this.#offer(each.entry, this.#ageOf(each, term), 'local');
      group.undelivered.clear();
    }
    this.#trim();
  }

  #add(entry: CommittedMessages): Kept {
    const bytes = ENTRY_BYTES + entry.messages.length + MESSAGE_BYTES * countMessages(entry.messages);
    // The messages are copied, because a view would hold the whole entry in memory.
    const copy = { ...entry, messages: new Uint8Array(entry.messages) };
    const kept = { entry: copy, appliedMs: this.#host.clock.monotonicMs(), bytes, sent: null };
    this.#kept.add(kept);
    this.#bytes += bytes;
    return kept;
  }

  /** The newest entry stays however many messages it has, since a failed leader is most likely to owe that one. */
  #trim(): void {
    const nowMs = this.#host.clock.monotonicMs();
    for (const oldest of this.#kept) {
      const bytes = this.#kept.size === 1 ? oldest.entry.messages.length : this.#bytes;
      if (bytes <= BACKLOG_BYTES && nowMs - oldest.appliedMs <= BACKLOG_MS) break;
      this.#drop(oldest);
    }
  }

  send(group: string, term: number): void {
    const unsent = this.#groups.get(group)?.unsent ?? [];
    this.#groups.delete(group);
    this.#owed.delete(group);
    for (const kept of unsent) {
      const ageMs = this.#ageOf(kept, term);
      if (ageMs > BACKLOG_MS) continue;
      this.#offer(kept.entry, ageMs, 'deduplicating');
      kept.sent = this.#host.recent.mark();
    }
  }

  /** Drops the entries that `resend` would leave out, so that a report can name them. */
  expire(): void {
    for (const kept of this.#kept) if (this.#ageOfCopy(kept) > BACKLOG_MS) this.#drop(kept);
  }

  /** Sends copies of all kept entries to a peer that may have missed them, because its link was down. */
  resend(peer: ReplicaId): void {
    for (const kept of this.#kept) {
      const ageMs = this.#ageOfCopy(kept);
      if (ageMs <= BACKLOG_MS) this.#offer(kept.entry, ageMs, { peer });
    }
  }

  #ageOfCopy(kept: Kept): number {
    const { appliedMs, entry } = kept;
    const isUnsent = this.#groups.get(entry.group)?.unsent.has(kept) === true;
    return isUnsent ? this.#ageOf(kept, entry.term) : entry.ageMs + this.#host.clock.monotonicMs() - appliedMs;
  }

  /** Sends the kept messages of this replica's clients and all before them, so that no later PUBLISH overtakes them. */
  sendOwed(): void {
    this.settle();
    if (this.#owed.size > 0) for (const [group, term] of this.#owed) this.send(group, term);
  }

  whenDelivered(done: () => void): boolean {
    this.sendOwed();
    return this.#host.whenDelivered(done);
  }

  #ageOf({ appliedMs, entry }: Kept, term: number): number {
    return ageAtApply(entry, term) + this.#host.clock.monotonicMs() - appliedMs;
  }

  #offer(entry: CommittedMessages, exactAgeMs: number, audience: Audience): void {
    const { group, index, messages, term, timeMs } = entry;
    const ageMs = Math.floor(exactAgeMs);
    let { ordinal = 0 } = entry;
    for (const message of decodeMessages(messages))
      this.#host.publish(message, { group, term, index, ordinal: ordinal++, timeMs, ageMs }, audience);
  }

  #drop(kept: Kept): void {
    const { group } = kept.entry;
    const backlog = this.#groups.get(group);
    this.#kept.delete(kept);
    this.#bytes -= kept.bytes;
    if (kept.sent !== null) this.#host.recent.onUnlisted(kept.sent);
    backlog?.unsent.delete(kept);
    backlog?.undelivered.delete(kept);
    if (backlog?.unsent.size !== 0) return;
    this.#groups.delete(group);
    this.#owed.delete(group);
  }
}

function ageAtApply({ ageMs, isTimely, term }: CommittedMessages, currentTerm: number | null): number {
  if (term !== currentTerm) return ageMs;
  return isTimely ? 0 : Math.max(0, ageMs - AGE_ERROR_MS);
}
