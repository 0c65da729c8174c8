import { LIMITS } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import type { SemisyncKeyspaceConfig, Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { Discarded, SemisyncOptions } from '../../../engines/semisync/events.js';
import type { SemisyncStatus } from '../../../engines/semisync/semisync.js';
import type { LostWritesStore } from '../../../storage/storage.js';
import type { OrderedMemberOptions } from '../ordered/parts.js';

/** The engine options that come from the topology, without the members and the recovered state. */
export type SemisyncSettings = Omit<SemisyncOptions, 'self' | 'members' | 'writeQuorum' | 'recovered'>;

/**
 * The number of election timeouts that an operator's promotion may take, so that a slow link is tried more than once.
 */
const PROMOTION_TIMEOUTS = 4;

export function semisyncOptions(
  topology: Topology,
  config: SemisyncKeyspaceConfig,
  prng: Prng,
  limits: Partial<SemisyncOptions['limits']> = {},
): SemisyncSettings {
  const { timing } = topology;
  const ticks = (ms: number): number => Math.max(1, Math.round(ms / timing.tickMs));
  const heartbeatTicks = ticks(timing.heartbeatMs);
  const electionTicks = [ticks(timing.electionTimeoutMs[0]), ticks(timing.electionTimeoutMs[1])] as const;
  return {
    leader: config.leader,
    allowAsync: config.allowAsync,
    promotion: config.promotion,
    electionTicks,
    heartbeatTicks,
    // A follower must get a heartbeat before it can count as lagging.
    maxLagTicks: Math.max(heartbeatTicks + 1, ticks(config.maxLagMs)),
    promotionTicks: PROMOTION_TIMEOUTS * electionTicks[1],
    diskStallTicks: ticks(timing.diskStallMs),
    volatile: topology.memory,
    prng,
    limits: {
      appendEntries: LIMITS.appendEntries,
      appendBytes: LIMITS.appendBytes,
      inflightMessages: LIMITS.inflightMessages,
      inflightBytes: LIMITS.inflightBytes,
      uncommittedBytes: LIMITS.uncommittedBytes,
      pendingReads: LIMITS.pendingReads,
      ...limits,
    },
  };
}

export interface SemisyncMemberOptions extends OrderedMemberOptions {
  /** The group's initial members; empty on a replica that is to be added. Ignored if the disk records them. */
  readonly membership: Membership;
  /** True while the bootstrap is incomplete; `form` is called when it ends. */
  readonly isUnformed?: boolean;
  /** See SemisyncOptions.isFounder. */
  readonly isFounder?: boolean;
  /** True for a partition that moves between replicas. Otherwise the members follow those of the cluster. */
  readonly isPlaced?: boolean;
  /** The write quorum in the topology, which the first leader writes to the log. */
  readonly writeQuorum: number;
  readonly lostWrites: LostWritesStore;
  readonly tickMs: number;
  readonly semisync: SemisyncSettings;
  /** The monotonic time of the last tick that the members have got. */
  tickedMs(): number;
  /** Called when the role, epoch or leader has changed. */
  onChanged(status: SemisyncStatus): void;
  /**
   * Called when the effective or the committed members change. A removed replica stays connected while this group
   * counts it.
   */
  onMembership(): void;
  /** Reports rolled-back entries, already saved as lost writes, to tests and to the simulator's checkers. */
  onDiscarded?(discarded: Discarded): void;
}
