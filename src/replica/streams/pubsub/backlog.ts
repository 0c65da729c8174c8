import type { Clock } from '../../../base/clock.js';
import { decodeMessages } from '../../../kv/batch-notes.js';
import type { Backlog, CommittedMessages } from '../../committed-messages.js';
import type { MessagePosition, PublishedBody } from './codec.js';

/** For how long messages are kept: longer than an election takes. */
export const BACKLOG_MS = 30_000;
/** The memory of all kept entries: seconds of messages at the highest rate, while a leader is only milliseconds behind. */
const BACKLOG_BYTES = 8 * 1024 * 1024;
const ENTRY_BYTES = 400;
/**
 * How far an age may be wrong because clocks differ. While the leader lives, a copy is given this benefit: the copy may
 * arrive first, and a subscription that it skips does not get the leader's message either.
 */
const AGE_ERROR_MS = 500;

/** Who gets a message: `all`, those that can recognize a second copy, or only the clients of this replica. */
export type Audience = 'all' | 'deduplicating' | 'local';

export interface BacklogHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  publish(message: PublishedBody, position: MessagePosition, audience: Audience): void;
  /** See PubSubPeers. */
  whenDelivered(done: () => void): boolean;
}

interface Kept {
  readonly entry: CommittedMessages;
  readonly appliedMs: number;
}

/** The kept entries of one group, oldest first. */
interface GroupBacklog {
  readonly unsent: Set<Kept>;
  /** Those that this replica's own subscribers have not been offered. */
  readonly undelivered: Set<Kept>;
}

/** Publishes the messages of committed entries, and keeps those that another replica is expected to publish (DESIGN.md). */
export class MessageBacklog implements Backlog {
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
    this.#offer(entry, entry.term === term ? 0 : entry.ageMs, 'all');
  }

  keep(entry: CommittedMessages, term: number | null): void {
    if (entry.ageMs > BACKLOG_MS && term === null) return;
    const appliedMs = this.#host.clock.monotonicMs();
    // The messages are copied, because a view would hold the whole entry in memory.
    const kept = { entry: { ...entry, messages: new Uint8Array(entry.messages) }, appliedMs };
    let group = this.#groups.get(entry.group);
    if (group === undefined) this.#groups.set(entry.group, (group = { unsent: new Set(), undelivered: new Set() }));
    for (const set of [this.#kept, group.unsent, group.undelivered]) set.add(kept);
    this.#bytes += ENTRY_BYTES + entry.messages.length;
    if (term !== null) {
      this.#owed.set(entry.group, term);
      for (const each of group.undelivered) this.#offer(each.entry, this.#ageOf(each, term), 'local');
      group.undelivered.clear();
    }
    for (const oldest of this.#kept) {
      if (this.#bytes <= BACKLOG_BYTES && appliedMs - oldest.appliedMs <= BACKLOG_MS) break;
      this.#drop(oldest);
    }
  }

  send(group: string, term: number): void {
    for (const kept of this.#groups.get(group)?.unsent ?? []) {
      const ageMs = this.#ageOf(kept, term);
      this.#drop(kept);
      if (ageMs <= BACKLOG_MS) this.#offer(kept.entry, ageMs, 'deduplicating');
    }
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
    const lenientMs = entry.isTimely ? 0 : Math.max(0, entry.ageMs - AGE_ERROR_MS);
    const beforeMs = entry.term === term ? lenientMs : entry.ageMs;
    return beforeMs + this.#host.clock.monotonicMs() - appliedMs;
  }

  #offer({ group, index, messages, term, timeMs }: CommittedMessages, exactAgeMs: number, audience: Audience): void {
    const ageMs = Math.floor(exactAgeMs);
    let ordinal = 0;
    for (const message of decodeMessages(messages))
      this.#host.publish(message, { group, term, index, ordinal: ordinal++, timeMs, ageMs }, audience);
  }

  #drop(kept: Kept): void {
    const { group, messages } = kept.entry;
    const backlog = this.#groups.get(group);
    this.#kept.delete(kept);
    this.#bytes -= ENTRY_BYTES + messages.length;
    backlog?.unsent.delete(kept);
    backlog?.undelivered.delete(kept);
    if (backlog?.unsent.size !== 0) return;
    this.#groups.delete(group);
    this.#owed.delete(group);
  }
}
