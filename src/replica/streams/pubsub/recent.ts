import { Buffer } from 'node:buffer';
import type { Clock } from '../../../base/clock.js';
import type { PublishReport } from '../../../engines/messages.js';
import type { PublishedBody } from './codec.js';

/** The memory of the listed channels, which also bounds a report: about a thousand short names. */
const LISTED_BYTES_MAX = 64 * 1024;
const CHANNEL_BYTES = 32;

/** A place in the sequence of this replica's messages, with its monotonic time. */
export interface Mark {
  id: number;
  atMs: number;
}

export type Losses = Pick<PublishReport, 'channels' | 'skippedEvents' | 'unlisted'>;

/** Numbers what this replica publishes, and knows the last messages that it could not send again (DESIGN.md, "Gaps"). */
export class RecentMessages {
  lastId = 0;
  /** Called when `lastId` has advanced. */
  onAdvanced: (() => void) | null = null;
  /** True while the link to a peer is lost, and with it the peer's subscriptions. */
  hasLostPeer = false;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The last plain message of each channel. */
  readonly #listed = { channel: new Map<string, Mark>(), shard: new Map<string, Mark>() };
  #listedBytes = 0;
  #unlisted: Mark = { id: 0, atMs: 0 };
  #skippedEvents: Mark = { id: 0, atMs: 0 };

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  nextId(): number {
    this.onAdvanced?.();
    return ++this.lastId;
  }

  mark(): Mark {
    return { id: this.nextId(), atMs: this.#clock.monotonicMs() };
  }

  /** Numbers a message that no backlog keeps. */
  onPlain({ channel, kind }: PublishedBody): void {
    const mark = this.mark();
    const listed = this.#listed[kind];
    const { size } = listed;
    if (listed.set(channel, mark).size > size) this.#listedBytes += CHANNEL_BYTES + channel.length;
    if (this.#listedBytes <= LISTED_BYTES_MAX) return;
    for (const each of Object.values(this.#listed)) each.clear();
    this.#listedBytes = 0;
    this.onUnlisted(mark);
  }

  /** Notes that messages up to the mark, of unknown channels, cannot be sent again. */
  onUnlisted(mark: Mark): void {
    if (mark.id > this.#unlisted.id) this.#unlisted = mark;
  }

  /** Notes that a change has produced no events, since no subscriber was known. */
  onSkippedEvents(): void {
    if (this.hasLostPeer) this.#skippedEvents = this.mark();
  }

  get losses(): Losses {
    const nowMs = this.#clock.monotonicMs();
    const aged = ({ atMs, id }: Mark): NonNullable<Losses['unlisted']> => ({ id, ageMs: Math.floor(nowMs - atMs) });
    const channels = (['channel', 'shard'] as const).flatMap((kind) =>
      [...this.#listed[kind]].map(([name, mark]) => ({
        name: Buffer.from(name, 'latin1'),
        shard: kind === 'shard',
        last: aged(mark),
      })),
    );
    return { channels, unlisted: aged(this.#unlisted), skippedEvents: aged(this.#skippedEvents) };
  }
}
