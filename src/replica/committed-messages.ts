import type { GroupId } from '../base/brand.js';
import type { KeyNotice, KeyString } from '../kv/types.js';

/** The messages of one committed entry, or a piece of its keyspace events. */
export interface CommittedMessages {
  /** The sequence in which the positions count: the group's name, or `eventStreamOf` it. */
  readonly group: string;
  readonly term: number;
  readonly index: number;
  /** The entry's timestamp. */
  readonly timeMs: number;
  /** The time from the leader's run until the entry was applied here. */
  readonly ageMs: number;
  /** True if the entry was applied soon after its commit, which may be long after the run. */
  readonly isTimely: boolean;
  /** As `encodeMessages` (kv/batch-notes.ts) gives them. */
  readonly messages: Uint8Array;
  /** The number of the entry's messages in earlier pieces; 0 if absent. */
  readonly ordinal?: number;
}

/** The place of a command in its stream of keyspace events. */
export type EventPlace = Omit<CommittedMessages, 'messages' | 'ordinal'>;

const EVENTS = ' events';

/** The name under which a group's keyspace events have their positions. A leaderless group has one per `source`. */
export function eventStreamOf(group: GroupId, source?: string): string {
  return source === undefined ? group + EVENTS : `${group}${EVENTS} ${source}`;
}

/** The inverse of `eventStreamOf`; null for the name of a group. */
export function parseEventStream(stream: string): { readonly group: GroupId; readonly isLeaderless: boolean } | null {
  const at = stream.indexOf(EVENTS);
  return at < 0 ? null : { group: stream.slice(0, at) as GroupId, isLeaderless: stream.length > at + EVENTS.length };
}

/** Keyspace events, as groups report them (streams/pubsub/keyspace-events.ts). */
export interface EventOutlet {
  /** False if no client of any replica can hear the group's events, so that nothing need be reported. */
  wants(group: GroupId): boolean;
  /** Encodes the events of the configured classes, in pieces that begin at `ordinal`. Returns the next ordinal. */
  encode(group: GroupId, events: Iterable<KeyNotice>, ordinal: number, onPiece: (piece: EventPiece) => void): number;
  /** Publishes what a leaderless member has applied: here, and if it `isSender`, at the replicas without the group. */
  onLeaderless(group: GroupId, events: Iterable<KeyNotice>, place: EventPlace, isSender: boolean): void;
  /** Publishes the events that stand for a full sync, at this replica only. */
  onSynced(group: GroupId, events: readonly SyncedEvent[]): void;
  /** Publishes `keymiss` for the keys that a read has not found. `keys` is called only if anybody can hear that. */
  onMissed(group: GroupId, keys: () => readonly KeyString[]): void;
  /** Reports that a leaderless member has changed without events. */
  onGap(group: GroupId): void;
}

export interface SyncedEvent {
  readonly event: KeyNotice;
  /** The places of the events of the writes behind it; none if those are unknown. */
  readonly places: readonly EventPlace[];
}

export type EventPiece = Required<Pick<CommittedMessages, 'messages' | 'ordinal'>>;

/** Pub/sub, as groups and forwarding use it (streams/pubsub/backlog.ts). Each `term` is the group's current one. */
export interface Backlog {
  readonly events: EventOutlet;
  /**
   * Runs `work` at `settle`, or before anything that must follow the messages of the entry that is being applied. A client
   * thus gets its own message after its reply, as in Redis.
   */
  defer(work: () => void): void;
  settle(): void;
  /** Publishes an entry that this replica has executed. */
  publish(entry: CommittedMessages, term: number): void;
  /**
   * Keeps an entry that another replica has executed. `term` is null unless the entry answers a client of this replica,
   * in which case the local subscribers get the messages at once.
   */
  keep(entry: CommittedMessages, term: number | null): void;
  /** Gives an entry to the local subscribers only. Without a `term` its age counts in full. */
  deliver(entry: CommittedMessages, term: number | null): void;
  /** Sends the kept messages of a group. */
  send(group: string, term: number): void;
  /** Calls `done` once the peers have the messages of this replica's clients. Returns false instead if they have already. */
  whenDelivered(done: () => void): boolean;
}
