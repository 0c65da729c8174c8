import { assertDefined } from '../../../../base/assert.js';
import type { ReplicaId } from '../../../../base/brand.js';
import { createPrng } from '../../../../base/prng.js';
import { createLeaderlessChecks, type LeaderlessChecks } from '../../checks/leaderless/index.js';
import { MergeResponseChecks } from '../../checks/merging/responses.js';
import { LeaderlessClient, type LeaderlessContext } from '../../clients/leaderless/client.js';
import { LeaderlessHistory } from '../../clients/leaderless/history.js';
import { LeaderlessWire } from '../../clients/leaderless/wire.js';
import { MergingClient } from '../../clients/merging/client.js';
import { Workload } from '../../clients/workload.js';
import type { Plan } from '../../plan/plan.js';
import { createWorld } from '../../world/index.js';
import { forwardTo } from '../../world/forward.js';
import type { Observer, World } from '../../world/types.js';
import type { RunOptions } from '../options.js';
import { runUntilOf, safetyPhase, type EngineRun, type SafetyPhase } from '../phases.js';
import { createStatistics, type Statistics } from '../statistics.js';
import { Triggers } from '../triggers.js';
import { LeaderlessLiveness } from './liveness.js';
import { LeaderlessStage } from './stage.js';
import type { LeaderlessMember } from '../../../../replica/groups/leaderless/member.js';

const SETTLED_WITHIN_MS = 3000;

/** Assembles and drives one run of a leaderless group. */
export class LeaderlessRun implements EngineRun {
  readonly statistics: Statistics = createStatistics();
  readonly world: World;
  readonly #safety: SafetyPhase;
  readonly #checks: LeaderlessChecks;
  readonly #history: LeaderlessHistory;
  readonly #liveness: LeaderlessLiveness;
  readonly #counts: EngineCounts;

  constructor(plan: Plan, options: RunOptions) {
    const prng = createPrng(plan.seed);
    const knobs = assertDefined(plan.leaderless, 'the plan has leaderless settings');
    const engine = plan.engine === 'lww' ? 'lww' : 'causal';
    const members = (): ReplicaId[] => [...this.world.processes.keys()];
    this.#checks = createLeaderlessChecks({ engine, conflicts: knobs.conflicts, members });
    this.#counts = new EngineCounts(this.statistics);
    const late: Observer[] = [];
    this.world = createWorld({
      prng: prng.fork('world'),
      replicas: plan.replicas,
      observers: [...this.#checks.observers, this.#counts.observer, forwardTo(late), ...(options.observers ?? [])],
      network: plan.network,
      disk: plan.disk,
      knobs: plan.knobs,
      leaderless: { ...knobs, engine },
    });
    const { statistics, world } = this;
    const run = runUntilOf(world, options);
    const triggers = new Triggers(world.time);
    const wire = new LeaderlessWire({
      world,
      links: plan.clientLinks,
      prng: prng.fork('client links'),
      guarantees: this.#checks.guarantees,
    });
    const stage = new LeaderlessStage({ plan, world, statistics, triggers });
    late.push(leaderlessTriggers(this.world, triggers, statistics), wire.observer, stage.observer);
    const siblings = knobs.conflicts === 'siblings';
    this.#history = new LeaderlessHistory(this.#checks.facts, { engine, siblings });
    const context = {
      time: world.time,
      wire,
      history: this.#history,
      stats: statistics.clients,
      siblings,
      replicas: () => (this.#liveness.core.length > 0 ? this.#liveness.core : [...world.processes.values()]),
    };
    const workload = this.#workloadOf(plan, context);
    this.#liveness = new LeaderlessLiveness({
      plan,
      world,
      stage,
      wire,
      workload,
      checks: this.#checks,
      statistics,
      prng: prng.fork('liveness'),
      run,
    });
    late.push(this.#liveness.observer);
    const settledWithinMs = SETTLED_WITHIN_MS;
    const isSettled = (): boolean =>
      [...this.world.processes.values()].every(({ leaderless }) => leaderless?.core.ready === true);
    this.#safety = { plan, world, stage, workload, options, run, settledWithinMs, isSettled };
    options.onWorld?.(world);
  }

  #workloadOf({ clients: plans, merging: mix }: Plan, context: LeaderlessContext): Workload {
    const { facts, guarantees, merged } = this.#checks;
    const checks = new MergeResponseChecks(facts, guarantees, merged);
    const clients = plans.map((client, number) =>
      mix !== undefined
        ? new MergingClient(client, { ...context, world: this.world, mix, checks })
        : new LeaderlessClient(client, number, context),
    );
    facts.whenLost((dot) => {
      for (const client of clients) client.onLost(dot);
    });
    return new Workload(clients);
  }

  async phases(): Promise<void> {
    await safetyPhase(this.#safety);
    await this.#liveness.run();
    await this.#liveness.converge();
    await this.#liveness.readBack();
    for (const process of this.#liveness.core) this.#checks.merged.atEnd(process);
    this.statistics.undecidedKeys = this.#history.check().undecided;
    this.world.time.fold(this.#history.operations.length);
  }

  end(): void {
    this.#counts.end(this.world);
    this.statistics.leaderless.lostBatches = this.#checks.stats.lost;
    this.statistics.leaderless.rootsCompared = this.#checks.stats.roots;
    this.statistics.leaderless.refusals = this.#checks.stats.refusals;
    this.statistics.leaderless.mergedKeys = this.#checks.stats.mergedKeys;
    this.statistics.leaderless.typeConflicts = this.#checks.stats.typeConflicts;
  }
}

/**
 * Fires the triggers of a leaderless group: `elected` on start, `committed` on a local write, `appending` on a push.
 */
function leaderlessTriggers(world: World, triggers: Triggers, statistics: Statistics): Observer {
  return {
    onStarted: (process) => triggers.fire('elected', process),
    onDelivered: (process, _group, { origin }) => {
      if (origin === process.leaderless?.core.origin) triggers.fire('committed', process);
    },
    onMessage: (process, _group, message) => {
      statistics.messages++;
      if (message.type === 'gossipDelta' && message.batches.length > 0) triggers.fire('appending', process);
      if (message.type !== 'fullSyncEnd') return;
      triggers.fire('installed', process);
      const receiver = world.processes.get(message.to);
      if (receiver !== undefined) triggers.fire('joining', receiver);
    },
    onCheckpoint: () => {
      statistics.checkpoints++;
    },
  };
}

/** Sums the members' counters over all runs of their processes. */
class EngineCounts {
  readonly #statistics: Statistics;
  readonly #living = new Map<ReplicaId, LeaderlessMember>();

  constructor(statistics: Statistics) {
    this.#statistics = statistics;
  }

  get observer(): Observer {
    return {
      onTurn: ({ id, leaderless }) => {
        if (leaderless !== null) this.#living.set(id, leaderless);
      },
      onCrashed: ({ id }) => this.#take(id),
      onWiped: () => {
        this.#statistics.leaderless.wipes++;
      },
      onRolledBack: () => {
        this.#statistics.leaderless.rollbacks++;
      },
    };
  }

  end({ processes }: World): void {
    for (const id of processes.keys()) this.#take(id);
  }

  #take(id: ReplicaId): void {
    const member = this.#living.get(id);
    if (member === undefined) return;
    this.#living.delete(id);
    const { counters } = member.status();
    const { stats } = member;
    const { leaderless: into } = this.#statistics;
    into.gossipRounds += counters.rounds;
    into.batchesSent += counters.batchesSent;
    into.duplicates += counters.duplicates;
    into.gaps += counters.gaps;
    into.overflows += counters.overflows;
    into.rejected += counters.rejectedCounters + counters.rejectedBatches;
    into.fullSyncs += counters.fullSyncsDone;
    into.renewals += counters.renewals;
    into.conflicts += member.kv.overwritten(0).total;
    into.waits += stats.dependencyWaits;
    into.waitsTimedOut += stats.dependencyTimeouts;
    into.readRepairs += stats.readRepairs;
    into.tombstonesCollected += stats.tombstonesCollected;
  }
}
