import type { GroupId, Term } from '../../../base/brand.js';
import type { Entry } from '../../../engines/entry.js';
import { messagesIn } from '../../../kv/batch-notes.js';
import { lagMsOf, lagOf, timeOf } from '../../../kv/batch-time.js';
import { eventStreamOf, type Backlog, type EventPiece } from '../../committed-messages.js';
import { EntryEvents, type EventFeed } from './entry-events.js';

/** The age from which a member has missed an entry, and so its subscribers may have missed the leader's events. */
const LATE_MS = 1000;

export interface EntryPublisherOptions {
  readonly group: GroupId;
  readonly backlog: Backlog;
  readonly feed: EventFeed;
  /** The group's time and the cluster time. */
  readonly time: { nowMs(): number };
  readonly agreed: { nowMs(): number };
  /** See Executor.executedTerm. */
  executedTerm(): Term;
  isCaughtUp(): boolean;
  /** False while the member applies what was committed before its start. */
  hasCaughtUp(): boolean;
  leads(): boolean;
  /** The engine's current term. */
  term(): Term;
}

/** Decides what one member does with the messages and keyspace events of its committed entries (streams/pubsub/DESIGN.md). */
export class EntryPublisher {
  readonly #options: EntryPublisherOptions;
  #appliedTerm = 0 as Term;
  /** The events of the entry that is being applied; null if nobody subscribes. */
  #events: EntryEvents | null = null;
  /** True if that entry answers a client of this replica. */
  isOwn = false;

  constructor(options: EntryPublisherOptions) {
    this.#options = options;
  }

  /** Precedes each committed entry. */
  onEntry(entry: Entry): void {
    const { backlog, feed, group } = this.#options;
    const isWanted = backlog.events.wants(group);
    feed.keepCauses(isWanted);
    this.isOwn = false;
    if (isWanted) this.#events = new EntryEvents(group, feed, backlog.events, (piece) => this.#onEvents(entry, piece));
    const { term } = entry;
    if (term === this.#appliedTerm) return;
    this.#appliedTerm = term;
    // The leader of an earlier term may have failed before it sent its messages.
    for (const stream of [eventStreamOf(group), group]) backlog.send(stream, term);
  }

  #onEvents({ index, payload, term }: Entry, piece: EventPiece): void {
    const options = this.#options;
    const { backlog } = options;
    const [timeMs, currentTerm] = [timeOf(payload), options.term()];
    const isSender = options.leads() && term === currentTerm;
    // The leader stamps its entries while anybody subscribes, so a replayed one without a time precedes the subscriptions.
    if (timeMs === 0 && !isSender && !this.isOwn && !options.hasCaughtUp()) return;
    const ageMs = timeMs === 0 ? 0 : this.#ageOf(payload);
    const isTimely = this.isOwn || options.isCaughtUp();
    const entry = { group: eventStreamOf(options.group), term, index, timeMs, ageMs, isTimely, ...piece };
    if (isSender) return backlog.publish(entry, currentTerm);
    backlog.keep(entry, this.isOwn ? currentTerm : null);
    if (ageMs > LATE_MS) backlog.deliver(entry, currentTerm);
  }

  /** Each term is a lower bound: the group's time may not have counted a downtime yet, and a logged lag may be too high. */
  #ageOf(batch: Uint8Array): number {
    const { agreed, time } = this.#options;
    const timeMs = timeOf(batch);
    return Math.max(0, time.nowMs() - timeMs, agreed.nowMs() - timeMs - lagMsOf(lagOf(batch)));
  }

  /** Takes the messages of an entry, whose uncompressed payload is `batch`. Returns false if it has none. */
  onBatch({ index, term }: Entry, batch: Uint8Array): boolean {
    const messages = messagesIn(batch);
    if (messages === null) return false;
    const options = this.#options;
    const { backlog, group } = options;
    const { isOwn } = this;
    const [timeMs, ageMs] = [timeOf(batch), this.#ageOf(batch)];
    const entry = { group, term, index, timeMs, messages, ageMs, isTimely: isOwn || options.isCaughtUp() };
    if (term === options.executedTerm()) backlog.defer(() => backlog.publish(entry, options.term()));
    else backlog.defer(() => backlog.keep(entry, isOwn ? options.term() : null));
    return true;
  }

  /** Follows each committed entry. */
  onApplied(): void {
    this.#events?.end();
    this.#events = null;
    this.#options.backlog.settle();
  }
}
