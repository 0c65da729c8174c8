import { KvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import type { ImportContext } from '../import-source.js';

/** The time for which a request to the cluster is retried, enough to outlast elections and restarts. */
export const RETRY_MS = 120_000;

export const CHOICES =
  "Add --overwrite to delete the cluster's copy and start over, or keep the copy with `kvorum import --finish`";
export const UNFINISHED =
  'An import --follow has not finished, so some keys do not expire, and none is evicted. Let it catch up and exit. If it cannot, as after a restore or without Redis, run `kvorum import --finish`';
export const EXPORTED_UNFINISHED =
  'These keys were exported during an import --follow, which holds expiries back: run `kvorum import --finish` after importing them';

export interface FollowContext extends ImportContext {
  /** A client of the default keyspace. */
  readonly client: KvorumClient;
  readonly silenceMs: number;
  /** Whether a database that has keys may be emptied. */
  readonly overwrite: boolean;
  /** Asks the importer to catch up with the source, and to end. */
  readonly finish: AbortSignal;
  /** Asks the importer to stop where a later run can continue. */
  readonly suspend?: AbortSignal;
}

/** A point in a master's replication stream, with the database that is selected there. */
export interface Position {
  readonly replicationId: string;
  readonly offset: number;
  readonly database: number;
}

/** Thrown when only a new snapshot can make the cluster equal to the source. The message gives the reason. */
export class StartOver extends Error {}

export class OtherHistory extends KvorumError {}

/**
 * The error for a source with another history. It may have restarted empty, leaving the only copy in the cluster, so
 * `--overwrite` covers only a change that precedes the importer's start.
 */
export function otherHistory(name: string, mayStartOver: boolean): Error {
  const reason = `${name} has another replication id, as after a restart or failover`;
  if (mayStartOver) return new StartOver(reason);
  return new OtherHistory(
    'follow_stopped',
    `${reason}. Check its data, and that it is the earlier source: a cluster follows one at a time. ${CHOICES}`,
  );
}
