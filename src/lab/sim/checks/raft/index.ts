import type { Observer, World } from '../../world/types.js';
import { ApplyChecks } from './applying.js';
import { CommitChecks } from './commits.js';
import { checkConvergence } from './convergence.js';
import { DiskChecks } from './disks.js';
import { ElectionChecks } from './elections.js';
import { EngineChecks } from './engines.js';
import { Facts, type CheckStats } from './facts.js';
import { ForwardChecks } from './forwards.js';
import { LogChecks } from './logs.js';
import { MembershipChecks } from './memberships.js';
import { ReadChecks } from './reads.js';
import { WatchChecks } from './watches.js';

export type { CheckStats } from './facts.js';

export interface RaftChecks {
  /** The checkers, which the world must call in this order. */
  readonly observers: readonly Observer[];
  /** The final check, once faults have ended and the group had time to converge. Throws Violation. */
  atEnd(world: Pick<World, 'processes'>): void;
  readonly stats: CheckStats;
}

/**
 * Creates the invariant checkers of one Raft group (rule T2). Each invariant is checked at the moment it could break,
 * with work proportional to the event. `returns` allows removed members to rejoin.
 */
export function createRaftChecks(returns = false): RaftChecks {
  const facts = new Facts();
  const commits = new CommitChecks(facts);
  const observers = [
    new DiskChecks(facts), // Must precede `facts`: it compares new records with the old images.
    facts,
    new EngineChecks(),
    commits,
    new ElectionChecks(facts),
    new LogChecks(facts),
    new ForwardChecks(),
    new ApplyChecks(facts),
    new WatchChecks(),
    new ReadChecks(facts),
    new MembershipChecks(facts, returns),
  ];
  return {
    observers,
    atEnd: (world) => checkConvergence(world, commits.acknowledgedRevision),
    stats: facts.stats,
  };
}
