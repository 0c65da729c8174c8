import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { ClusterChecks } from '../../checks/placed/cluster-checks.js';
import type { RecordChecks } from '../../checks/placed/records.js';
import type { Plan } from '../../plan/plan.js';
import type { Observer } from '../../world/types.js';
import type { RunOptions } from '../options.js';
import type { LivenessWait } from '../phases.js';
import type { Statistics } from '../statistics.js';
import type { KeyspaceView } from './view.js';

/** The workload of a world with several groups. */
export interface Clients {
  readonly observers: readonly Observer[];
  start(): void;
  /** Whether the faults may begin. By default, they begin when the keyspace serves. */
  isSetUp?(): boolean;
  /** Heals the clients' links, and lets them start no new operations. */
  heal(): void;
  /** Checks that the healed cluster serves, and that it has kept the clients' guarantees. Throws Violation. */
  finish(): Promise<void>;
  /** Checks that the archive, if there is one, catches up and restores the past. Throws Violation. */
  finishArchive?(): Promise<void>;
  /** Checks the history of a cluster that need not serve, with the final reads that succeed. Throws Violation. */
  finishBeyondRepair(): Promise<void>;
}

export interface ClientsOptions extends LivenessWait {
  readonly plan: Plan;
  readonly view: KeyspaceView;
  readonly checks: ClusterChecks;
  readonly records: RecordChecks;
  readonly statistics: Statistics;
  readonly options: RunOptions;
  readonly prng: Prng;
  /** The replicas that were removed without a handover. */
  readonly givenUp: ReadonlySet<ReplicaId>;
  /** The group of which every copy was damaged; null if none. */
  readonly beyondRepair: () => GroupId | null;
  /** Waits until moves and splits have finished and each group's replicas agree. Throws Violation. */
  readonly converge: () => Promise<void>;
}
