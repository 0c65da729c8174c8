/** The messages of one committed entry. */
export interface CommittedMessages {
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
}

/** Pub/sub, as groups and forwarding use it (streams/pubsub/backlog.ts). Each `term` is the group's current one. */
export interface Backlog {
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
  /** Sends the kept messages of a group. */
  send(group: string, term: number): void;
  /** Calls `done` once the peers have the messages of this replica's clients. Returns false instead if they have already. */
  whenDelivered(done: () => void): boolean;
}
