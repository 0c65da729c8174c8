import type { Account } from '../access/acl-rules.js';
import type { Grant } from '../access/grants.js';
import type { KnownUsers, Token, User } from '../access/users.js';
import type { ReplicaId, Revision } from '../base/brand.js';
import type { Move, Violation } from '../cluster/planner/types.js';
import type { Libraries } from '../commands/libraries.js';
import type { LibraryCompiler } from '../commands/library-compiler.js';
import type { Json } from '../config/option.js';
import type { KeyString } from '../kv/types.js';
import type { Script } from '../lua/index.js';
import type { LogTailReader } from './group-admin.js';
import type { Keyspace } from './keyspace.js';
import type { MemberControl } from './member-control.js';
import type { BoundOptions } from '../base/eviction.js';

/**
 * Management of the cluster metadata: keyspaces, splits, placement, users and scripts. Any replica accepts requests.
 */
export interface SystemControl {
  /**
   * Creates a keyspace with `options` as in a topology file; resolves when this replica serves it. Rejects with
   * bad_request, keyspace_exists, no_leader or outcome_unknown.
   */
  create(name: string, options: Readonly<Record<string, Json>>): Promise<Keyspace>;
  /**
   * Deletes the keyspace with all its data. Rejects with unknown_keyspace, or unsupported_operation for one of the
   * topology.
   */
  drop(name: string): Promise<void>;
  /**
   * Splits each partition in two while the keyspace stays online; resolves when this replica uses the children. Rejects
   * with unknown_keyspace, busy, not_enough_replicas, unsupported_operation, split_cancelled or outcome_unknown.
   */
  split(name: string): Promise<Keyspace>;
  /**
   * Cancels the running split, so that the keyspace keeps its partitions. Rejects with unknown_keyspace,
   * split_not_cancelled or outcome_unknown.
   */
  cancelSplit(name: string): Promise<Keyspace>;
  /** Switches a keyspace that was created at run time to `merge`. Any other change is an unsupported_operation. */
  setConflicts(name: string, conflicts: string): Promise<Keyspace>;
  /**
   * Changes the bound of a raft or semisync keyspace, and creates an unwritten database for that. Rejects with
   * unknown_keyspace, bad_request, unsupported_operation or busy.
   */
  setBound(name: string, change: BoundOptions): Promise<Keyspace>;
  /** Splits that are under way, as far as this replica knows. */
  readonly splits: readonly SplitProgress[];
  /** The system group as a keyspace. It decides the cluster's membership if no keyspace is on all replicas. */
  readonly group: Keyspace;
  /** The members that are down. */
  absent(): readonly ReplicaId[];
  /** Whether an operator has created the keyspace at run time. */
  isCreated(name: string): boolean;
  /** Whether this replica's keyspaces reflect all that it has applied of the system group. */
  readonly isFollowed: boolean;
  /** The latest drops of keyspaces, oldest first. They are of the same moment as this replica's list of keyspaces. */
  readonly drops: readonly Drop[];
  readonly isArchived: boolean;
  /** The last rewind, running or ended. */
  readonly rewind: Rewind | null;
  /** See `Catalog.hurryUntilMs`. */
  readonly hurryUntilMs: number;
  readonly tails: LogTailReader;
  readonly members: MemberControl;
  readonly databases: DatabaseControl;
  readonly settings: SettingControl;
  readonly placement: PlacementControl;
  readonly recovery: RecoveryControl;
  readonly users: UserControl;
  readonly scripts: ScriptControl;
  readonly functions: FunctionControl;
}

/** A run of `restore --rewind`. Its keyspaces are closed until `endedMs` is set. */
export interface Rewind {
  /** Rises with each command that begins a rewind, or takes one over. */
  readonly id: number;
  /** The random id of that command. */
  readonly owner: string;
  readonly target: string;
  readonly atMs: number;
  readonly keyspaces: readonly string[];
  readonly prefix: KeyString;
  /** A time at which the archive has the abandoned state. Null while no key may have changed. */
  readonly abandonedMs: number | null;
  readonly endedMs: number | null;
}

/** The drop of a keyspace, with the revision that it has in the system group. */
export interface Drop {
  readonly keyspace: string;
  readonly revision: number;
}

/** The function libraries of the whole cluster. */
export interface FunctionControl {
  /** The libraries that this replica has applied. */
  readonly known: Libraries;
  /** False while this replica is known to lag behind the system group, or has no leader there. */
  readonly isCaughtUp: boolean;
  /** True if the last `catchUp` has failed, so that `known` may lack libraries. */
  readonly isCutOff: boolean;
  /** Resolves when every acknowledged change is in `known`, or the attempt has failed. Null: there is no quorum. */
  catchUp(): Promise<void> | null;
  /** Whether every replica is known to have applied `known`. If not, the call starts a confirmation round. */
  isEverywhere(): boolean;
  /**
   * Stores the libraries that `edit` derives from the newest ones, atomically, and calls it again after a conflict.
   * Resolves when every connected replica has them. Rejects with no_leader, busy or outcome_unknown.
   */
  change<Edited extends { readonly libraries: Libraries }>(
    edit: (libraries: Libraries, compiler: LibraryCompiler) => Promise<Edited>,
    onProgress: () => void,
  ): Promise<Edited>;
}

/** Shortens a wait for the system group. Null: there is nothing to wait for. */
export type LimitWait = (wait: Promise<void> | null) => Promise<void> | null;

/** The scripts of SCRIPT LOAD, for the whole cluster. Hashes are in lower case. */
export interface ScriptControl {
  /** Whether the script is stored, as far as this replica has applied. */
  has(sha: string): boolean;
  /** Copies a stored script into the local cache. Returns false if it is not stored. */
  fetch(sha: string): boolean;
  /** Looks for missing scripts in the system group and in the caches of the peers, and caches those that it finds. */
  find(hashes: readonly string[], limit?: LimitWait): Promise<void>;
  /**
   * Stores a script; resolves on success or failure, which `has` tells apart. Returns null if there is nothing to wait
   * for.
   */
  load(script: Script): Promise<void> | null;
  /** Deletes all scripts; resolves when no connected replica knows any. Rejects if the system group has no quorum. */
  flush(): Promise<void>;
}

/** The undeclared databases, and the database numbers of all keyspaces. */
export interface DatabaseControl {
  /** Resolves when the topology's keyspaces have their final numbers, or there is no quorum. Null: no need to wait. */
  settle(): Promise<void> | null;
  /** Resolves when this replica has the database's keyspace, if its creation was acknowledged anywhere. */
  confirm(database: number): Promise<void>;
  /**
   * Creates the keyspace of an unwritten database; resolves when this replica serves it. Rejects with no_leader.
   */
  create(database: number): Promise<void>;
}

/** The values of CONFIG SET, for the whole cluster. */
export interface SettingControl {
  /** The values that this replica has applied, by the name of their setting. */
  readonly stored: ReadonlyMap<string, StoredSetting>;
  /** Calls `listener` when `stored` has changed; returns a function that unsubscribes. */
  listen(listener: () => void): () => void;
  /** Stores all changes. Resolves when every connected replica has them. */
  store(changes: readonly SettingChange[]): Promise<void>;
}

export interface StoredSetting {
  /** The text of the value; null for a default that differs between replicas. */
  readonly value: string | null;
  /** The replica that received the CONFIG SET. */
  readonly origin: ReplicaId;
  /** The value that the topology gave when this one was set; null if it gave none. */
  readonly overrides: string | null;
  readonly revision: Revision;
}

export interface SettingChange extends Omit<StoredSetting, 'revision'> {
  readonly name: string;
}

export interface SplitProgress {
  readonly keyspace: string;
  /** Whether the split is holding back writes. */
  readonly holdsWrites: boolean;
  readonly waitsFor: readonly ReplicaId[];
  readonly mayCancel: boolean;
}

/**
 * Management of the cluster's users, grants and tokens. Any replica accepts changes. All of them may reject with
 * no_leader or outcome_unknown, and with last_admin if no admin would be left.
 */
export interface UserControl {
  /** The users and tokens that this replica has applied. */
  readonly known: KnownUsers;
  /**
   * Returns this interface on behalf of a client. `checkRights` runs after all waits, just before a proposal, and may
   * throw.
   */
  guardedBy(checkRights: () => void): UserControl;
  /** Creates a user; with a null `password` it can use only tokens. Rejects with user_exists or bad_request. */
  create(name: string, password: string | null, grants: readonly Grant[]): Promise<void>;
  /** Replaces all passwords of a user by one. Like the other changes of an existing user, it rejects with unknown_user. */
  setPassword(name: string, password: string): Promise<void>;
  grant(name: string, grant: Grant): Promise<void>;
  revoke(name: string, grant: Grant): Promise<void>;
  /** Adds to the commands that the user is denied, or removes from them. Both are idempotent. */
  deny(name: string, commands: readonly string[]): Promise<void>;
  allow(name: string, commands: readonly string[]): Promise<void>;
  /** Deletes a user and all their tokens. */
  delete(name: string): Promise<void>;
  /** Creates a token, which never expires if `lifeMs` is null. `label` describes its purpose. */
  createToken(user: string, lifeMs: number | null, label: string | null): Promise<NewToken>;
  revokeToken(id: string): Promise<void>;
  /** Adds the users and tokens of a backup whose name or id does not exist. */
  add(users: readonly User[], tokens: readonly Token[]): Promise<void>;
  /**
   * Stores the admin from the topology or a reset request; unless `replaces` is set, only if there are no users yet.
   */
  ensureAdmin(user: User, replaces: boolean): Promise<void>;
  /**
   * Replaces a user by the result of `next`, which gets null for an unknown user and is called again after a conflict.
   */
  replace(name: string, next: (user: User | null) => User): Promise<void>;
  /**
   * Applies ACL rules to users, all or nothing. `check` may refuse each result by throwing. A dry run makes every check, and
   * stores nothing.
   */
  applyRules(
    edits: readonly RuleEdit[],
    check: (account: Account) => void,
    isDryRun?: boolean,
  ): Promise<readonly EditedAccount[]>;
}

/** The ACL rules for one user. */
export interface RuleEdit {
  readonly name: string;
  readonly rules: readonly string[];
  /** The account to which the rules apply if the user is not stored. */
  readonly unstored: Account;
  /** The line of a file, for errors. */
  readonly number?: number;
}

export interface EditedAccount {
  /** Null for a new user. */
  readonly before: Account | null;
  readonly after: Account;
}

export interface NewToken {
  readonly id: string;
  /** The secret token, which is returned only this once. */
  readonly token: string;
  readonly user: string;
  readonly expiresAtMs: number | null;
}

/** Moves partitions between replicas. Any replica accepts requests. */
export interface PlacementControl {
  /** Plans a rebalance, and resolves when the plan is recorded; its moves then proceed even if this replica fails. */
  rebalance(request: RebalanceRequest): Promise<RebalancePlan>;
  /** Cancels the moves that have not started, and resolves to their number. Running moves finish. */
  cancel(): Promise<number>;
  /** The running and remaining moves, as far as this replica knows. */
  readonly progress: RebalanceProgress;
  /**
   * Keeps the replica from being declared dead until it is back, for `durationMs` at most; 0 ends the announcement.
   * Resolves to the end in Unix milliseconds. Rejects with unknown_member.
   */
  announceDowntime(replica: ReplicaId, durationMs: number): Promise<number>;
  readonly downtimes: readonly Downtime[];
  readonly dead: readonly DeadReplica[];
}

/** Recovers placed partitions that have lost their majority. Any replica accepts requests. */
export interface RecoveryControl {
  /** The partitions that cannot go on with the holders that are up, as far as this replica knows. */
  readonly unavailable: readonly UnavailablePartition[];
  /**
   * Resolves when the partitions serve again; their copies are then made by moves. Rejects with no_leader, unknown_replica,
   * bad_request, busy, not_enough_replicas or outcome_unknown.
   */
  recover(request: RecoveryRequest): Promise<readonly PartitionRecoveryPlan[]>;
}

export interface UnavailablePartition {
  readonly keyspace: string;
  readonly partition: number;
  /** The holders whose data a recovery keeps: the one with the most complete log, or all sound ones if leaderless. */
  readonly survivors: readonly ReplicaId[];
  /** The holders that have lost their copy, or were removed from the cluster. */
  readonly lost: readonly ReplicaId[];
  /** The holders that may come back with their copy. */
  readonly down: readonly ReplicaId[];
  /** True if all holders were removed from the cluster. */
  readonly isOrphaned: boolean;
}

export interface RecoveryRequest {
  /** The name of the keyspace to recover; all by default. */
  readonly keyspace?: string | undefined;
  /** The replicas that are down, and whose copies are given up. */
  readonly lost: readonly ReplicaId[];
  /** Whether to compute the plan without recording it. */
  readonly dryRun: boolean;
}

export interface PartitionRecoveryPlan extends Pick<UnavailablePartition, 'keyspace' | 'partition' | 'survivors'> {
  readonly engine: Keyspace['engine'];
  /** The holders whose copies no longer count. */
  readonly givenUp: readonly ReplicaId[];
  /** The holders afterwards. */
  readonly holders: readonly ReplicaId[];
  /** The holders that are down, and were not named as lost. The partition is recovered only if there is none. */
  readonly waitsFor: readonly ReplicaId[];
}

export interface Downtime {
  readonly replica: ReplicaId;
  /** The end of the announcement, in Unix milliseconds. */
  readonly untilMs: number;
}

/** Why a copy on a dead replica is not replaced. */
export type StayReason = 'no_quorum' | 'no_replica' | 'placement_rules';

/** A replica that has been unreachable for `repair.deadAfterMs`. */
export interface DeadReplica {
  readonly replica: ReplicaId;
  /** The number of its partitions that are still to move. */
  readonly moving: number;
  readonly staying: readonly { readonly keyspace: string; readonly partitions: number; readonly reason: StayReason }[];
}

export interface RebalanceRequest {
  /** The keyspace to rebalance; all placed keyspaces by default. */
  readonly keyspace?: Keyspace;
  /** Replicas that are to give up their partitions and receive no new ones. */
  readonly drain: readonly ReplicaId[];
  /** Replicas that may hold partitions again. */
  readonly undrain: readonly ReplicaId[];
  /** Whether to compute the plan without recording it. */
  readonly dryRun: boolean;
}

export interface RebalancePlan {
  readonly drained: readonly ReplicaId[];
  readonly keyspaces: readonly KeyspacePlan[];
  /** The estimated bytes to transfer, from the partition sizes that are known. */
  readonly bytes: number;
  /** A lower bound on the duration of the rebalance. */
  readonly seconds: number;
}

export interface KeyspacePlan {
  readonly keyspace: string;
  readonly moves: readonly (Move & { readonly bytes: number })[];
  /** The placement rules that the available replicas cannot satisfy. */
  readonly violations: readonly Violation[];
  /** The number of partitions on each replica after the rebalance. */
  readonly load: ReadonlyMap<ReplicaId, number>;
  /** Describes how the moves lower the write quorum of a partition; null if they lower none. */
  readonly lowered: string | null;
}

export interface RebalanceProgress {
  readonly drained: readonly ReplicaId[];
  readonly keyspaces: readonly {
    readonly keyspace: string;
    readonly running: readonly PartitionMove[];
    /** The number of moves that have not started. */
    readonly left: number;
  }[];
}

/** The move of one copy of a partition between two replicas. */
export interface PartitionMove {
  readonly partition: number;
  /** The source replica; null if the move adds a copy. */
  readonly from: ReplicaId | null;
  /** The destination replica; null if the move removes a surplus copy. */
  readonly to: ReplicaId | null;
  /** The move's sequence number, which increases within its keyspace. */
  readonly number: number;
  /** Whether the destination has all data and has replaced the source, which is about to leave the group. */
  readonly arrived: boolean;
}
