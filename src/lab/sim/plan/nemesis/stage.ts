import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { CrashLoss, DamageTarget, DiskFaults, LinkFaults, SimProcess, World } from '../../world/types.js';
import type { Scalar } from '../plan.js';
import type { FaultClass } from '../faults.js';

/** The replicas that a nemesis is aimed at; resolved when it strikes. */
export type Target = 'leader' | 'follower' | 'any' | 'minority' | 'majority' | 'all';

/** Events at which a fault is most likely to expose a bug (rule T1). */
export type Trigger =
  /** A replica has just become leader. */
  | 'elected'
  /** The leader's commit index has just grown. */
  | 'committed'
  /** The leader has just sent entries, which are not on its own disk yet (rule R2). */
  | 'appending'
  /** A snapshot has just become the checkpoint, and the log has not recorded that yet (rule S5). */
  | 'installed'
  /** The end of a full sync has just been sent to this replica, which joins it next. */
  | 'joining'
  /** The next step of a split has just been committed. */
  | 'splitting'
  /** The intent of this joining or leaving replica has just reached its next stage. */
  | 'changing'
  /** A replica has just taken a durable step of its own repair. */
  | 'repairing'
  /** A replica has just sent a vote or a promise. */
  | 'voted';

/** The kind of forged message: a digest with an impossible clock, or a batch with an impossible counter. */
export type Forgery = 'digest' | 'delta';

/** The interface of nemeses to the running world, with the bookkeeping that lets faults overlap. */
export interface Stage {
  readonly world: World;
  /** Runs `task` after a delay, unless the fault phase has ended by then. */
  after(delayMs: number, task: () => void): void;
  /** The running replica that claims leadership in the highest term, if any. */
  leader(): SimProcess | null;
  /** Processes of the membership in force (voters and learners), in order of creation. */
  members(): readonly SimProcess[];
  /** Resolves a target to replicas, in random order; empty if none matches. */
  pick(prng: Prng, target: Target): readonly SimProcess[];
  /** Runs `task` at the next occurrence of `trigger` within `withinMs`. */
  once(trigger: Trigger, withinMs: number, task: (process: SimProcess) => void): void;
  /** Kills a process, which the supervisor restarts after `restartMs`. Does nothing if it is down. */
  crash(process: SimProcess, loss: CrashLoss, restartMs: number): void;
  /** Cuts a directed link. Cuts are counted, so the link recovers once each has been healed. */
  cut(from: ReplicaId, to: ReplicaId, silent: boolean): void;
  heal(from: ReplicaId, to: ReplicaId): void;
  pause(process: SimProcess, durationMs: number, isAsleep?: boolean): void;
  /** Overrides the plan's link faults for `durationMs`. */
  disturbNetwork(faults: Partial<LinkFaults>, durationMs: number): void;
  slowDisk(process: SimProcess, faults: DiskFaults, durationMs: number): void;
  /** Sends the process a forged message in a peer's name. Only leaderless engines are affected. */
  forge(process: SimProcess, what: Forgery, counter: number, prng: Prng): void;
  /** Decides which disks may be damaged. */
  readonly atlas: Atlas;
  readonly operator: Operator;
  /** The operator of a semisync group; absent in other worlds. */
  readonly quorums?: QuorumOperator;
  /** The operator of placed partitions; absent in other worlds. */
  readonly placements?: PlacementOperator;
  /** The operator who changes the members through the system group; absent in single-group worlds. */
  readonly changes?: { begin(order: MemberOrder, prng: Prng): void };
  /** The operator of a calm world; absent in other worlds. */
  readonly planned?: { begin(order: PlannedOrder, prng: Prng): void } | undefined;
  /** The disks of a world whose replicas repair themselves; absent in other worlds. */
  readonly losses?: Losses | undefined;
  /** Adds a keyspace to the topologies of up to `files` replicas, by a rolling restart. Needs a system group. */
  readonly late?: { declare(files: number, stepMs: number, prng: Prng): void };
  /** Drops the keyspace, and creates it again after `absentMs`. Only in the mixed workload. */
  recreate?(absentMs: number): void;
  /** Switches a keyspace that was created at run time to `conflicts: merge`. Returns false for one of the topology. */
  alterToMerge?(): boolean;
  /** Restarts a replica with the current release, unless it has that already. Only in the mixed workload. */
  upgrade?(process: SimProcess, restartMs: number): void;
}

/** Limits disk damage to a minority of every membership, so that intact copies survive (rule T1). */
export interface Atlas {
  /** Returns whether this disk may be damaged and, if so, marks it as damaged for the rest of the run. */
  claim(process: SimProcess): boolean;
  isDamaged(process: SimProcess): boolean;
  /**
   * Makes the disk drop its next fsync and then calls `onLost`, unless too many disks would be damaged. The disk counts
   * as damaged until a later fsync succeeds. After a power loss before that, the operator replaces it.
   */
  loseSync(process: SimProcess, onLost: () => void): void;
}

/** Destroys data, and tracks what is not repaired yet, so that nemeses stay within what the cluster must survive. */
export interface Losses {
  /** The number of nemeses that have steps left, for which the fault phase is extended. */
  scripts: number;
  /** The groups of the clients' keyspace. */
  groups(): readonly GroupId[];
  holders(group: GroupId): readonly SimProcess[];
  leader(group: GroupId): SimProcess | null;
  /** Whether the replica has no damage, known or latent, and has rebuilt all that it lost. */
  isWhole(process: SimProcess): boolean;
  /** Whether the cluster must survive the loss of these replicas' copies of `group`; of all their data if it is null. */
  mayLose(victims: readonly SimProcess[], group: GroupId | null): boolean;
  /** Stops the replica, and gives it an empty disk. */
  wipe(process: SimProcess, loss: CrashLoss, restartMs: number): void;
  /** Stops the replica, and puts back the disk that the last wipe removed. */
  giveBack(process: SimProcess, restartMs: number): void;
  /** Damages a file; returns false if there is none. */
  damage(process: SimProcess, target: DamageTarget, prng: Prng): boolean;
  /** Wipes all replicas but `survivor`. The first of them gets its disk back after `durationMs`, or when faults end. */
  wipeMajority(survivor: SimProcess, durationMs: number): void;
  /** Declares that every copy of a group is damaged, so that the run has no liveness phase. */
  giveUp(group: GroupId): void;
}

/** A simulated operator, who retries each request in the background until it succeeds or times out. */
export interface Operator {
  /** Adds a new replica, and promotes it when it has caught up. */
  grow(): void;
  /** Removes a replica permanently. */
  remove(process: SimProcess): void;
  /** Tries once to re-add a removed replica, which must be refused (rule M3). */
  addAgain(prng: Prng): void;
  /** Replaces a replica by a new one. */
  replace(process: SimProcess): void;
  transfer(target: SimProcess | null): void;
  /** True while a change of membership is under way. */
  readonly changing: boolean;
}

/** The operator of a semisync group, who sends each request once. */
export interface QuorumOperator {
  /** Asks the leader for a write quorum. `share` scales from the smallest allowed (0) to the largest (1). */
  setQuorum(share: number, prng: Prng): void;
  promote(process: SimProcess, force: boolean): void;
}

/** The operator of placed partitions. */
export interface PlacementOperator {
  /** Drains all partitions from a replica, or lets it hold partitions again. */
  drain(process: SimProcess, isDrained: boolean): void;
  /** Cancels the rebalance, so that no further move starts. */
  cancel(): void;
  /** Splits every partition in two, as soon as possible. */
  split(): void;
  /** Cancels the running split, which the operator then requests again. */
  cancelSplit(): void;
}

/** A membership change: an addition, a removal or, with both replicas, a replacement. */
export interface MemberOrder {
  readonly joiner?: { readonly startMs: number };
  readonly leaver?: { readonly target: Target; readonly isDead: boolean };
  /** Whether the first request only records the intent. */
  readonly isDetached: boolean;
  /** The number of stages after which the operator withdraws the intent; 0 for never. */
  readonly withdrawsAfter: number;
}

export const PLANNED_OPERATIONS = [
  'restart',
  'readdress',
  'add',
  'remove',
  'replace',
  'split',
  'move',
  'transfer',
] as const;

/** One operation of a calm world. */
export interface PlannedOrder {
  readonly operation: (typeof PLANNED_OPERATIONS)[number];
  /** The replica that restarts, leaves or is drained. */
  readonly target: Target;
  /** The operator's delay before starting a host, or before stopping a removed one. */
  readonly waitMs: number;
}

/** The possible values of each option of a nemesis. */
export type Choices = Readonly<Record<string, readonly Scalar[]>>;

export type Drawn<C extends Choices> = { readonly [Name in keyof C]: C[Name][number] };

export interface Nemesis {
  readonly name: string;
  /** The fault classes that a world must have for this nemesis to be drawn. */
  readonly faults: readonly FaultClass[];
  readonly choices: Choices;
  strike(stage: Stage, options: Readonly<Record<string, Scalar>>, prng: Prng): void;
}

/** Defines a nemesis with typed options. */
export function nemesis<const C extends Choices>(
  name: string,
  faults: readonly FaultClass[],
  choices: C,
  strike: (stage: Stage, options: Drawn<C>, prng: Prng) => void,
): Nemesis {
  // The cast is safe: plans are drawn from `choices`, or validated against them on load (schema.ts).
  return { name, faults, choices, strike: (stage, options, prng) => strike(stage, options as Drawn<C>, prng) };
}

/** Returns a shuffled copy (Fisher-Yates). */
export function shuffled<T>(prng: Prng, items: readonly T[]): T[] {
  const mixed = [...items];
  for (let at = mixed.length - 1; at > 0; at--) {
    const other = prng.between(0, at);
    const moved = mixed[at] as T;
    mixed[at] = mixed[other] as T;
    mixed[other] = moved;
  }
  return mixed;
}
