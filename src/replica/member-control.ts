import type { ReplicaId } from '../base/brand.js';
import type { KvorumError } from '../base/errors/error.js';
import type { MemberInfo } from '../engines/raft/membership.js';

/** Changes the members of the cluster (control/members/DESIGN.md). Any replica accepts requests. */
export interface MemberControl {
  /** The changes that are under way, as far as this replica knows. */
  readonly changes: readonly MemberChange[];
  /** Whether this replica keeps up with the system group, so that `changes` lacks no recorded change. */
  readonly isCurrent: boolean;
  /**
   * Records an intent, and resolves when it is carried out, is refused or has outlasted `timeoutMs`. With null it resolves
   * once the intent is recorded. A recorded intent proceeds whatever becomes of this replica.
   */
  change(request: MemberRequest, timeoutMs: number | null): Promise<readonly KeyspaceOutcome[]>;
  /** Withdraws the intent for a replica, if it has one. Rejects with id_removed once its removal is final. */
  cancel(id: ReplicaId): Promise<void>;
  /** Lets the empty data directory `folder` claim the name of a member. Rejects with unknown_member. */
  admit(id: ReplicaId, folder: string): Promise<void>;
}

export type MemberRequest =
  | {
      readonly op: 'add';
      readonly id: ReplicaId;
      readonly member: MemberInfo;
      readonly promote: boolean;
      /** The member that leaves in exchange; implies `promote`. */
      readonly replaces?: ReplicaId | undefined;
    }
  /** Without `wait`, a learner that lags is refused. */
  | { readonly op: 'promote'; readonly id: ReplicaId; readonly wait: boolean }
  /** `hasDefaultTimeout` is set if the caller has named no timeout, and so may give up before the removal's own. */
  | { readonly op: 'remove'; readonly id: ReplicaId; readonly hasDefaultTimeout?: boolean };

export interface MemberChange {
  readonly id: ReplicaId;
  readonly state: 'joining' | 'leaving';
  /** The peer address of a joining replica. */
  readonly peer: string | null;
  readonly replacedBy: ReplicaId | null;
  /** Completes the sentence "The change waits for". */
  readonly waitsFor: string;
  /** True if the change does not advance before a member is restarted or an operator acts. */
  readonly isBlocked: boolean;
  /** The keyspaces in which the removal of an unreachable replica discards the writes that only it has. */
  readonly mayLose: readonly string[];
}

/** The result of a membership change in one keyspace. */
export interface KeyspaceOutcome {
  readonly keyspace: string;
  readonly ok: boolean;
  /** The steps taken during this request; empty if the change was in place already. */
  readonly done: readonly MemberStep[];
  readonly index?: number;
  readonly error?: KvorumError;
}

export type MemberStep = 'added' | 'promoted' | 'removed';
