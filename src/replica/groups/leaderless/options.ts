import type { Racks } from '../../../engines/racks.js';
import type { ReplicaId } from '../../../base/brand.js';
import { LIMITS } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import { plainRuleOf } from '../../../config/conflicts.js';
import type { LeaderlessKeyspaceConfig, Topology } from '../../../config/topology.js';
import type {
  LeaderlessEffects,
  LeaderlessLimits,
  LeaderlessOptions,
  LeaderlessStatus,
} from '../../../engines/leaderless/events.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import type { DottedOptions } from '../../../kv/dotted/types.js';
import { FORMAT_LEVEL } from '../../../kv/feature-level.js';
import type { WritingIdentity } from '../../../storage/storage.js';
import type { MemberOptions } from '../common/options.js';
import type { ClusterTime } from './cluster-time.js';
import type { GossipRounds } from './gossip-rounds.js';
import type { SyncSlices } from './sync-slices.js';
import type { Dot } from '../../../base/dot.js';
import type { MergeCommand } from './merge-executor.js';
import { DEFAULT_POLICY, limitsOf } from '../../../commands/budget.js';
import { NO_LIBRARIES } from '../../../commands/libraries.js';
import type { MergeQueueOptions } from './merge-queue.js';
import { RisingClock } from '../../../base/rising-clock.js';

export type LeaderlessRenewal = NonNullable<LeaderlessEffects['renew']>;

export interface LeaderlessMemberOptions extends MemberOptions {
  readonly engine: 'lww' | 'causal';
  readonly identity: WritingIdentity;
  readonly members: readonly ReplicaId[];
  /** The cluster time, shared by all members of a replica. */
  readonly time: ClusterTime;
  /** The gossip schedule, shared by all members of a replica. */
  readonly rounds: GossipRounds;
  readonly slices: SyncSlices;
  /** Whether the group may become quiescent. */
  readonly quiesces: boolean;
  readonly state: DottedOptions;
  readonly protocol: Pick<
    LeaderlessOptions,
    'tickMs' | 'gossipTicks' | 'startGraceTicks' | 'volatile' | 'prng' | 'limits' | 'regions' | 'isJoining'
  >;
  readonly regionOf: (member: ReplicaId) => string | null;
  readonly racks?: Racks;
  /** The batches of the member's logs from before it was set aside, by ascending position. */
  readonly salvaged?: readonly OriginBatch[] | undefined;
  /** Whether the member has lost its state, or may have, and so may lack writes that it once confirmed. */
  mayLackWrites?(): boolean;
  /** Whether the keyspace has `conflicts: merge`, and the feature level allows merge batches. */
  merges?(): boolean;
  /** The id of the rewind that has closed the keyspace to clients; 0 if it is open. */
  rewindId?(): number;
  /** Whether the member may write without a request: not during a split, nor while its partition leaves this replica. */
  maySettle?(): boolean;
  /** The feature level of the cluster; by default the highest. */
  featureLevel?(): number;
  readonly expectsHandover?: MergeQueueOptions['expectsHandover'];
  /** Called when an empty member meets a peer that had writes before they were connected. */
  onJoinsLate?(): void;
  /** Takes a new writer id, which is durable when the call returns. */
  renew(above: LeaderlessRenewal['above']): WritingIdentity;
  onChanged(status: LeaderlessStatus): void;
  /** A hook for invariant checks: a batch was applied. */
  onApplied?(batch: OriginBatch): void;
  /** A hook for invariant checks: a merge batch was executed. If the engine refuses it, the next one gets the same dot. */
  onExecuted?(dot: Dot, commands: readonly MergeCommand[], nowMs: number, stepMs: number): void;
}

/** Derives the engine's options from the topology. */
export function protocolOptions(
  topology: Topology,
  prng: Prng,
  limits: Partial<LeaderlessLimits> = {},
): LeaderlessMemberOptions['protocol'] {
  const { gossipMs, startGraceMs, tickMs } = topology.timing;
  return {
    tickMs,
    gossipTicks: Math.max(1, Math.round(gossipMs / tickMs)),
    startGraceTicks: Math.round(startGraceMs / tickMs),
    volatile: topology.memory,
    prng,
    limits: {
      deltaBatches: LIMITS.deltaBatches,
      deltaBytes: LIMITS.deltaBytes,
      inflightBytes: LIMITS.inflightBytes,
      bufferedBatches: LIMITS.bufferedBatches,
      bufferedBytes: LIMITS.bufferedBytes,
      unpersistedBytes: LIMITS.uncommittedBytes,
      ensures: LIMITS.replicationWaits,
      origins: LIMITS.origins,
      clockJump: LIMITS.clockJump,
      clockCeiling: LIMITS.clockCeiling,
      ...limits,
    },
  };
}

export function stateOptions(config: LeaderlessKeyspaceConfig): DottedOptions {
  return { conflicts: plainRuleOf(config), conflictLog: config.conflictLog };
}

/** Completes the options of a member's merge queue. */
export function mergeQueueOptions(
  options: LeaderlessMemberOptions,
  own: Pick<MergeQueueOptions, 'closedTo' | 'disks' | 'origin' | 'read' | 'reader' | 'state'>,
): MergeQueueOptions {
  const {
    clock,
    commandTimeMs = DEFAULT_POLICY.timeMs,
    libraries = () => NO_LIBRARIES,
    requestTimeoutMs,
    self,
    share,
  } = options;
  return {
    self,
    clock,
    requestTimeoutMs,
    share,
    libraries,
    context: { clock: new RisingClock(clock), replica: options.scriptReplica },
    stepMs: () => options.time.stepMs(),
    limits: () =>
      limitsOf({ timeMs: commandTimeMs, heapBytes: options.smallestHeapBytes?.() ?? DEFAULT_POLICY.heapBytes, clock }),
    level: () => options.featureLevel?.() ?? FORMAT_LEVEL,
    keepAlive: () => options.keepAlive?.(),
    wake: () => options.wake(),
    expectsHandover: options.expectsHandover,
    ...own,
  };
}
