import { InvariantViolation } from '../../../../base/assert.js';
import type { ReplicaId } from '../../../../base/brand.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { MergeStateChecks } from '../merging/states.js';
import { checkFailure } from '../raft/engines.js';
import { ConvergenceChecks } from './convergence.js';
import { DeliveryChecks } from './delivery.js';
import { ClaimChecks } from './disks.js';
import { LeaderlessFacts, type LeaderlessCheckStats } from './facts.js';
import { GuaranteeChecks } from './guarantees.js';
import { StabilityChecks } from './stability.js';

export interface LeaderlessChecks {
  readonly facts: LeaderlessFacts;
  readonly guarantees: GuaranteeChecks;
  readonly merged: MergeStateChecks;
  readonly stability: StabilityChecks;
  /** The checkers, which the world must call in this order. */
  readonly observers: readonly Observer[];
  readonly stats: LeaderlessCheckStats;
}

export interface LeaderlessCheckOptions {
  readonly engine: 'lww' | 'causal';
  readonly conflicts: 'lww' | 'siblings' | 'merge';
  /** The group's members, as known to the replica `to` if one is given. */
  readonly members: (to?: SimProcess) => readonly ReplicaId[];
  /** Whether a key is in this group's partition. By default, all keys are. */
  readonly belongs?: (key: string) => boolean;
  /** The replicas that were removed without a handover. */
  readonly givenUp?: ReadonlySet<ReplicaId>;
  /** The checker of the partition from which this group was split. */
  readonly parentStability?: StabilityChecks | undefined;
}

/**
 * Creates the invariant checkers of one leaderless group (rule T2). They see every disk, message and write, and check
 * each invariant at the moment it could break.
 */
export function createLeaderlessChecks(options: LeaderlessCheckOptions): LeaderlessChecks {
  const facts = new LeaderlessFacts(options.belongs, options.givenUp);
  const guarantees = new GuaranteeChecks(facts, options);
  const merged = new MergeStateChecks(facts, options);
  const stability = new StabilityChecks(facts, options);
  const observers = [
    facts,
    new MemberChecks(),
    new ClaimChecks(facts),
    stability,
    new DeliveryChecks(facts, options.engine),
    merged,
    new ConvergenceChecks(facts),
  ];
  return { facts, guarantees, merged, stability, observers, stats: facts.stats };
}

/**
 * Checks the engine's own invariants (engines/leaderless/invariants.ts) after every turn, and that no assertion fails.
 */
class MemberChecks implements Observer {
  onTurn(process: SimProcess): void {
    checkFailure(process);
    const { leaderless } = process;
    if (leaderless === null) return;
    try {
      leaderless.core.checkInvariants();
    } catch (error) {
      if (!(error instanceof InvariantViolation)) throw error;
      throw new Violation('engine-invariants', `${process.id}: ${error.message}`);
    }
  }

  onCrashed(process: SimProcess): void {
    checkFailure(process);
  }
}
