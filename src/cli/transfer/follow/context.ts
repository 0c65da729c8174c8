import type { KvorumClient } from '../../../client/client.js';
import type { ImportContext } from '../import-source.js';

/** The time for which a request to the cluster is retried, enough to outlast elections and restarts. */
export const RETRY_MS = 120_000;

export interface FollowContext extends ImportContext {
  /** A client of the default keyspace. */
  readonly client: KvorumClient;
  readonly silenceMs: number;
  /** Whether a database that has keys may be emptied. */
  readonly overwrite: boolean;
  /** Asks the importer to catch up with the source, and to end. */
  readonly finish: AbortSignal;
}

/** A point in a master's replication stream, with the database that is selected there. */
export interface Position {
  readonly replicationId: string;
  readonly offset: number;
  readonly database: number;
}

/** Thrown when only a new snapshot can make the cluster equal to the source. The message gives the reason. */
export class StartOver extends Error {}
