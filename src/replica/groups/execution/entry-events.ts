import type { GroupId, Revision } from '../../../base/brand.js';
import { eventsOf } from '../../../commands/events.js';
import type { KeyNotice } from '../../../kv/types.js';
import type { ChangeFeed } from '../../change-feed.js';
import type { EventOutlet, EventPiece } from '../../committed-messages.js';
import { isDamage } from '../../damage-errors.js';

export interface EventFeed extends ChangeFeed {
  /** The oldest revision whose events are known. */
  readonly firstWithEvents: Revision;
  keepCauses(isOn: boolean): void;
}

/** Reads the keyspace events of one entry from the change feed. All members find the same events in the same order. */
export class EntryEvents {
  readonly #group: GroupId;
  readonly #feed: EventFeed;
  readonly #outlet: EventOutlet;
  readonly #onPiece: (piece: EventPiece) => void;
  readonly #stopListening: () => void;
  /** The first revision that has not been read. */
  #next: number;
  #ordinal = 0;

  /** Precedes the entry. */
  constructor(group: GroupId, feed: EventFeed, outlet: EventOutlet, onPiece: (piece: EventPiece) => void) {
    this.#group = group;
    this.#feed = feed;
    this.#outlet = outlet;
    this.#onPiece = onPiece;
    this.#next = feed.last + 1;
    // The feed is trimmed within an entry that has many changes.
    this.#stopListening = feed.listen(() => this.#read());
  }

  /** Follows the entry. */
  end(): void {
    this.#stopListening();
    this.#read();
  }

  #read(): void {
    if (this.#next <= this.#feed.last)
      this.#ordinal = this.#outlet.encode(this.#group, this.#events(), this.#ordinal, this.#onPiece);
  }

  *#events(): Generator<KeyNotice> {
    const feed = this.#feed;
    try {
      for (this.#next = Math.max(this.#next, feed.firstWithEvents); this.#next <= feed.last; this.#next++)
        yield* eventsOf(feed.at(this.#next as Revision), feed.causeOf(this.#next as Revision));
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#next = Infinity; // Later events would get other ordinals than at the other members. The store reports the damage.
    }
  }
}
