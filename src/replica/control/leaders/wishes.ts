/** The pure rule that says who should lead a group. The parts of the control plane state wishes, and the highest rank wins. */
import type { ReplicaId } from '../../../base/brand.js';

export interface Rule {
  /** How long a wish outranks others after it was last stated. Its source states it again before then, or has given it up. */
  readonly lastsMs: number;
  /** The least time between two attempts, because each attempt holds the group's writes. */
  readonly pauseMs: number;
  /** Whether the group has no leader, so that a Raft member campaigns instead of awaiting a leadership transfer. */
  readonly campaigns?: boolean;
  /** Whether the wish is void if it names a departing replica, or one with a slow disk. */
  readonly isOptional?: boolean;
}

/** The reasons to transfer a leadership, from the highest rank to the lowest. */
export const RULES = {
  /** The survivor of a partition that has lost its majority continues alone. */
  recovery: { lastsMs: 500, pauseMs: 0, campaigns: true },
  /** The semisync leader's copy is damaged, and it has asked this replica to take over. */
  damage: { lastsMs: 500, pauseMs: 0 },
  /** The semisync leader has a new address, at which it is admitted only once another replica leads. */
  addressChange: { lastsMs: 500, pauseMs: 0 },
  /** The leader is leaving the cluster. */
  departure: { lastsMs: 500, pauseMs: 1000 },
  /** The semisync leader is the source of a partition's move, and cannot remove itself. */
  partitionMove: { lastsMs: 500, pauseMs: 0 },
  /** Writes wait for the first leader of a split's child or of a new database. */
  firstElection: { lastsMs: 100, pauseMs: 0, campaigns: true },
  /** The leader's disk is much slower than those of its peers. */
  slowDisk: { lastsMs: 500, pauseMs: 1000, isOptional: true },
  /** A Redis client finds one master for all databases. The pause after a failure admits an operator's promotion. */
  database: { lastsMs: 500, pauseMs: 500, isOptional: true },
  /** The placement spreads the leaders of a keyspace's partitions. */
  placement: { lastsMs: 500, pauseMs: 0, isOptional: true },
} as const satisfies Record<string, Rule>;

export type Reason = keyof typeof RULES;

export interface Wish {
  readonly reason: Reason;
  readonly leader: ReplicaId;
  readonly statedMs: number;
}

const RANKS = Object.keys(RULES);

/** The wish that a group follows now; null if its leader may stay. */
export function wantedLeader(wishes: Iterable<Wish>, avoided: readonly ReplicaId[], nowMs: number): Wish | null {
  const valid = [...wishes].filter(({ leader, reason, statedMs }) => {
    const rule: Rule = RULES[reason];
    return nowMs - statedMs < rule.lastsMs && !(rule.isOptional === true && avoided.includes(leader));
  });
  return valid.sort((one, other) => RANKS.indexOf(one.reason) - RANKS.indexOf(other.reason))[0] ?? null;
}
