import type { GroupId, Term } from '../../../base/brand.js';
import type { Entry } from '../../../engines/entry.js';
import { messagesIn } from '../../../kv/batch-notes.js';
import { lagMsOf, lagOf, timeOf } from '../../../kv/batch-time.js';
import type { Backlog } from '../../committed-messages.js';

export interface EntryPublisherOptions {
  readonly group: GroupId;
  readonly backlog: Backlog;
  /** The group's time and the cluster time. */
  readonly time: { nowMs(): number };
  readonly agreed: { nowMs(): number };
  /** See Executor.executedTerm. */
  executedTerm(): Term;
  isCaughtUp(): boolean;
  /** The engine's current term. */
  term(): Term;
}

/** Decides what one member does with the messages of its committed entries (streams/pubsub/DESIGN.md). */
export class EntryPublisher {
  readonly #options: EntryPublisherOptions;
  #appliedTerm = 0 as Term;

  constructor(options: EntryPublisherOptions) {
    this.#options = options;
  }

  /** Precedes each committed entry. The leader of an earlier term may have failed before it sent its messages. */
  onEntry({ term }: Entry): void {
    if (term === this.#appliedTerm) return;
    this.#appliedTerm = term;
    this.#options.backlog.send(this.#options.group, term);
  }

  /**
   * Takes the messages of an entry, whose uncompressed payload is `batch`. `isOwn` is true if the entry answers a request
   * of this replica. Returns false if the entry has no messages.
   */
  onBatch({ index, term }: Entry, batch: Uint8Array, isOwn: boolean): boolean {
    const messages = messagesIn(batch);
    if (messages === null) return false;
    const options = this.#options;
    const { agreed, backlog, group, time } = options;
    const timeMs = timeOf(batch);
    // Each is a lower bound: the group's time may not have counted a downtime yet, and a logged lag may be too high.
    const ageMs = Math.max(0, time.nowMs() - timeMs, agreed.nowMs() - timeMs - lagMsOf(lagOf(batch)));
    const entry = { group, term, index, timeMs, messages, ageMs, isTimely: isOwn || options.isCaughtUp() };
    if (term === options.executedTerm()) backlog.defer(() => backlog.publish(entry, options.term()));
    else backlog.defer(() => backlog.keep(entry, isOwn ? options.term() : null));
    return true;
  }

  /** Follows each committed entry. */
  onApplied(): void {
    this.#options.backlog.settle();
  }
}
