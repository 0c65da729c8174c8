import type { Plan, SimulatedEngine } from './plan/plan.js';
import { GroupsRun } from './runner/groups/run.js';
import { LeaderlessRun } from './runner/leaderless/run.js';
import type { RunOptions } from './runner/options.js';
import type { EngineRun } from './runner/phases.js';
import { RaftRun } from './runner/raft/run.js';
import { SemisyncRun } from './runner/semisync/run.js';
import { acknowledged, POOR_RUN_OPERATIONS, type Statistics } from './runner/statistics.js';
import { Inconclusive, Violation } from './world/types.js';

export type { RunOptions } from './runner/options.js';

/** A violated invariant, and when it was detected. */
export interface FoundViolation {
  readonly invariant: string;
  readonly detail: string;
  readonly atMs: number;
  /** The number of the event in which the violation was detected. */
  readonly event: number;
}

export interface RunResult {
  /** The first violation; null if all invariants held. */
  readonly violation: FoundViolation | null;
  /** A hash over all events. The same plan always gives the same hash. */
  readonly hash: number;
  readonly statistics: Statistics;
}

const RUNS: Readonly<Record<SimulatedEngine, new (plan: Plan, options: RunOptions) => EngineRun>> = {
  raft: RaftRun,
  semisync: SemisyncRun,
  lww: LeaderlessRun,
  causal: LeaderlessRun,
};

/**
 * Executes a plan (rule T1): a safety phase with arbitrary faults, a liveness phase in which a healed quorum must
 * serve, and the final checks of the whole history.
 */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunResult> {
  const hasGroups = plan.mixed !== undefined || plan.placed !== undefined;
  const run = new (hasGroups ? GroupsRun : RUNS[plan.engine])(plan, options);
  const violation = await execute(run);
  return { violation, hash: run.world.time.hash, statistics: run.statistics };
}

/** Runs all phases and returns the first violation, or null. */
async function execute(run: EngineRun): Promise<FoundViolation | null> {
  const { statistics, world } = run;
  const { time } = world;
  try {
    await run.phases();
    return null;
  } catch (error) {
    if (error instanceof Inconclusive) {
      statistics.excused = 1;
      return null;
    }
    if (!(error instanceof Violation)) throw error;
    const { invariant, message } = error;
    return { invariant, detail: message.slice(invariant.length + 2), atMs: time.nowMs, event: time.events };
  } finally {
    run.end();
    statistics.runs = 1;
    statistics.events = time.events;
    statistics.virtualMs = time.nowMs;
    if (acknowledged(statistics) < POOR_RUN_OPERATIONS) statistics.poorRuns = 1;
    world.close();
  }
}
