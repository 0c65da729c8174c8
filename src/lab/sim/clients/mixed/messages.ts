import type { Author } from '../../../../base/author.js';
import type { KvorumError } from '../../../../base/errors/error.js';
import type { LockRange } from '../../../../client/lock-context.js';
import type { Reply } from '../../../../commands/index.js';
import type { CallRequest, Command, CommandResult } from '../../../../kv/types.js';
import type { Filter } from '../../../../replica/streams/watch/filter.js';
import type { HistoryId, Shown } from '../../checks/mixed/ledger.js';
import type { WatchedChange } from '../../checks/mixed/watch.js';

/** `local` reads the replica's own state. `strong` is linearizable with a leader, and a quorum read without one. */
export type ReadLevel = 'local' | 'strong';

export interface WriteTraits {
  /** The keys that the command's calls are known to have changed; by default all of their keys. */
  readonly changes?: ((result: CommandResult, history: HistoryId) => readonly string[]) | undefined;
  readonly author?: Author;
  /** The value of X-Kvorum-History. */
  readonly histories?: string | undefined;
}

interface InKeyspace {
  /** A keyspace that a client has created; by default that of the workload. */
  readonly keyspace?: string | undefined;
}

/** A request of a client of the mixed workload. */
export type MixedRequest = InKeyspace &
  (
    | ({ readonly type: 'write'; readonly command: Command } & WriteTraits)
    | { readonly type: 'query'; readonly call: CallRequest }
    | { readonly type: 'read'; readonly level: ReadLevel; readonly keys: readonly string[] }
    | ({ readonly type: 'list'; readonly level: ReadLevel; readonly reverse: boolean } & LockRange)
  );

export interface Done {
  readonly type: 'done';
  /** The history that served the request. Only the checks need it; real clients do not see it. */
  readonly history: HistoryId;
  /** That history as the answer to a lease names it. */
  readonly historyText: string;
  readonly token: string;
  /** The keys that a read or a listing found. */
  readonly items: ReadonlyMap<string, Shown>;
  /** The result of a write. */
  readonly result: CommandResult | null;
  /** The reply of a query. */
  readonly reply?: Reply;
}

export interface Failed {
  readonly type: 'failed';
  readonly error: KvorumError;
}

export interface WatchRequest extends InKeyspace {
  readonly filter: Filter;
  readonly partition: number | undefined;
  readonly partitions?: number;
  /** Whether the watch begins with the current state. */
  readonly state: boolean;
  /** The event id to resume after; null to start now. */
  readonly lastId: string | null;
}

/** A message on a watch connection. `partitions` is the keyspace's partition count on that replica. */
export type WatchMessage =
  | { readonly type: 'opened'; readonly history: HistoryId; readonly partitions: number }
  | { readonly type: 'progress'; readonly id: string; readonly synced: boolean }
  | {
      readonly type: 'state';
      readonly id: string;
      readonly changes: readonly WatchedChange[];
      readonly synced: boolean;
    }
  | {
      readonly type: 'event';
      readonly id: string;
      readonly revision: number;
      readonly changes: readonly WatchedChange[];
    }
  | Failed;
