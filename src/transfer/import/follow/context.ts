import { KvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import { StartOver, type Position } from '../applier/stream.js';
import { IMPORT_REMEDY } from '../../../observe/warnings.js';
import type { ImportContext } from '../import-source.js';

/** The time for which a request to the cluster is retried, enough to outlast elections and restarts. */
export const RETRY_MS = 120_000;

export const CHOICES =
  "Add --overwrite to delete the cluster's copy and start over, or keep the copy with `kvorum import --finish`";
export const UNFINISHED = `An import --follow has not finished, so no key expires or is evicted. ${IMPORT_REMEDY}`;

export interface FollowContext extends ImportContext {
  /** A client of the default keyspace. */
  readonly client: KvorumClient;
  /** Creates a client of one replica. */
  readonly connectTo: (node: string, timeoutMs: number) => KvorumClient;
  readonly silenceMs: number;
  /** Whether a database that has keys may be emptied. */
  readonly overwrite: boolean;
  /** Asks the importer to catch up with the source, and to end. */
  readonly finish: AbortSignal;
  /** Asks the importer to stop where a later run can continue. */
  readonly suspend?: AbortSignal;
}

export { StartOver, type Position };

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
