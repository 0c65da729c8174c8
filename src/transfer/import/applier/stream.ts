/** A point in a master's replication stream, with the database that is selected there. */
export interface Position {
  readonly replicationId: string;
  readonly offset: number;
  readonly database: number;
}

export interface StreamCommand {
  readonly words: readonly Uint8Array[];
  readonly encoded: Uint8Array;
  /** The replication offset at the end of the command. */
  readonly offset: number;
  readonly arrivalMs: number;
}

export interface CommandStream {
  readonly start: Position;
  readonly spool: {
    /** The replication offset of the last byte that has arrived. */
    readonly received: number;
    /** Takes the next command; null until it has arrived whole. */
    next(): StreamCommand | null;
  };
}

/** Thrown when only a new snapshot can make the cluster equal to the source. The message gives the reason. */
export class StartOver extends Error {}
