import { assertDefined } from '../../../../base/assert.js';
import type { GroupId } from '../../../../base/brand.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import { CURRENT_RELEASE, RELEASES } from '../../../../base/releases.js';
import { votes } from '../../../../cluster/placement.js';
import { GIVE_UP_MS } from '../../../../replica/control/members/requests.js';
import { SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';
import { ClusterChecks } from '../../checks/placed/cluster-checks.js';
import { RecordChecks } from '../../checks/placed/records.js';
import { CopyChecks } from '../../checks/placed/copies.js';
import { MemberChecks } from '../../checks/placed/members.js';
import { RepairChecks } from '../../checks/placed/repairs.js';
import { VersionChecks } from '../../checks/placed/versions.js';
import {
  CACHE_KEYSPACE,
  FLUSHED_KEYSPACE,
  flushedCopiesOf,
  IMPORTED_KEYSPACE,
  REVERTED_KEYSPACE,
  SERVICES_KEYSPACE,
} from '../../plan/mixed-clients.js';
import { HEALED_DISK, HEALED_LINKS } from '../../plan/healed.js';
import type { Plan } from '../../plan/plan.js';
import { forwardTo } from '../../world/forward.js';
import type { KeyspaceShape } from '../../world/group-names.js';
import { createWorld } from '../../world/index.js';
import { MIXED_KEYSPACE, type MixedKeyspace } from '../../world/options.js';
import { writesAtQuorum } from '../../world/topology.js';
import { Violation, type Observer, type SimProcess, type World } from '../../world/types.js';
import { surviveDisasters } from '../disasters/disasters.js';
import { Moments } from '../disasters/moments.js';
import type { RunOptions } from '../options.js';
import { healOrdered, SETTLED_WITHIN_MS } from '../ordered.js';
import { OrderedTriggers } from '../ordered-triggers.js';
import { runUntilOf, safetyPhase, type EngineRun, type RunUntil } from '../phases.js';
import { createStatistics, type Statistics } from '../statistics.js';
import { Triggers } from '../triggers.js';
import type { Clients } from './clients.js';
import { found } from './founding.js';
import { LATE_SHAPE } from './late-keyspace.js';
import { mixedClients } from './mixed-clients.js';
import { registerClients } from './register-clients.js';
import { GroupsStage } from './stage.js';
import { coreOf, KeyspaceView } from './view.js';

/** The longest extension of the fault phase for nemeses that wait until an earlier loss is repaired. */
const OVERTIME_MS = 3000;
/** The time for which the clients of a calm world go on after the last operation. */
const AFTERMATH_MS = 600;

/** Assembles and drives one run of a world with a system group and a keyspace of several partitions. */
export class GroupsRun implements EngineRun {
  readonly statistics: Statistics = createStatistics();
  readonly world: World;
  readonly #plan: Plan;
  readonly #options: RunOptions;
  readonly #run: RunUntil;
  readonly #checks: ClusterChecks;
  readonly #view: KeyspaceView;
  readonly #stage: GroupsStage;
  readonly #clients: Clients;
  readonly #moments: Moments | null;

  constructor(plan: Plan, options: RunOptions) {
    this.#plan = plan;
    this.#options = options;
    const { statistics } = this;
    const prng = createPrng(plan.seed);
    const shape = shapeOf(plan);
    const keyspace = keyspaceOf(plan);
    const records = new RecordChecks({ nowMs: () => this.world.time.nowMs, tickMs: plan.knobs.tickMs });
    const late: Observer[] = [];
    const observers = [records, forwardTo(late), ...(options.observers ?? [])];
    const world = (this.world = worldOf(plan, keyspace, prng.fork('world'), observers));
    const run = (this.#run = runUntilOf(world, options));
    const triggers = new Triggers(world.time);
    const view = (this.#view = new KeyspaceView(world, shape, records));
    records.onChanged = (process, before) => {
      if (records.splitting) triggers.fire('splitting', process);
      view.count(statistics, before);
    };
    const members = new MemberChecks(world, records);
    members.onStage = (subject) => triggers.fire('changing', subject);
    const { givenUp } = members;
    // A group's observers see a process only as its member of that group, and nemeses need the whole process.
    const fire: Triggers['fire'] = (trigger, { id }) =>
      triggers.fire(trigger, assertDefined(world.processes.get(id), 'the process exists'));
    const checks = (this.#checks = new ClusterChecks({
      world,
      shapes: [shape, ...otherShapesOf(shape, plan)],
      records,
      givenUp,
      engine: plan.engine,
      declaredVoters: (group) => this.#stage.late.firstVotersOf(group),
      observerOf: (group) => new OrderedTriggers({ fire }, statistics, (at) => coreOf(at.memberOf(group))).observer,
    }));
    this.#stage = new GroupsStage({
      plan,
      world,
      view,
      records,
      members,
      keyspace,
      statistics,
      triggers,
      prng: prng.fork('stage'),
    });
    const converge = (): Promise<void> => this.#converge();
    const beyondRepair = (): GroupId | null => this.#stage.losses?.beyondRepair ?? null;
    const parts = {
      plan,
      world,
      view,
      checks,
      records,
      statistics,
      options,
      run,
      prng,
      converge,
      beyondRepair,
      givenUp,
    };
    this.#clients = plan.mixed === undefined ? registerClients(parts) : mixedClients(parts, plan.mixed);
    const processes = this.#stage.members();
    for (const [at, process] of processes.entries()) {
      process.install(RELEASES.find(({ name }) => name === plan.mixed?.releases?.[at]) ?? CURRENT_RELEASE);
    }
    statistics.upgrades = processes.filter(({ release }) => release !== CURRENT_RELEASE).length;
    if (plan.knobs.founding !== undefined) statistics.repair.grown++;
    const { losses } = this.#stage;
    if (losses !== undefined) late.push(new RepairChecks(world), losses.observer);
    const versions = new VersionChecks(() => this.#stage.members().filter(({ id }) => !members.removed.has(id)));
    late.push(members, this.#stage.late, checks.observer, versions, new CopyChecks(), ...this.#clients.observers);
    this.#moments = this.#createMoments();
    if (this.#moments !== null) late.push(this.#moments);
    options.onWorld?.(world);
  }

  #createMoments(): Moments | null {
    const plans = this.#plan.mixed?.disasters;
    const isWhole = (process: SimProcess): boolean => this.#stage.losses?.isWhole(process) !== false;
    return plans === undefined ? null : new Moments({ world: this.world, view: this.#view, plans, isWhole });
  }

  async phases(): Promise<void> {
    await this.#ownPhases();
    if (this.#moments === null) return;
    const calm = { ...this.#plan, network: HEALED_LINKS, disk: HEALED_DISK };
    const { founding: _, ...knobs } = calm.knobs;
    await surviveDisasters({
      world: this.world,
      moments: this.#moments,
      statistics: this.statistics.mixed,
      createWorld: (prng) => worldOf({ ...calm, knobs }, keyspaceOf(calm), prng, []),
    });
  }

  async #ownPhases(): Promise<void> {
    const { world } = this;
    const [plan, run, stage, view, workload] = [this.#plan, this.#run, this.#stage, this.#view, this.#clients];
    const phase = { plan, world, stage, workload, run, options: this.#options };
    const { founding } = plan.knobs;
    if (founding !== undefined) await found({ world, run }, founding);
    await safetyPhase({
      ...phase,
      settledWithinMs: world.time.nowMs + SETTLED_WITHIN_MS + (plan.mixed?.setupMs ?? 0),
      isSettled: () => workload.isSetUp?.() ?? view.isServing,
    });
    if (stage.losses !== undefined) await run(world.time.nowMs + OVERTIME_MS, () => stage.losses?.scripts === 0);
    stage.end();
    if (stage.planned === undefined) this.#heal();
    else {
      await run(world.time.nowMs + plan.livenessMs, () => stage.planned?.isDone === true);
      await run(world.time.nowMs + AFTERMATH_MS, () => false);
    }
    workload.heal();
    if (stage.losses !== undefined && stage.losses.beyondRepair !== null) return workload.finishBeyondRepair();
    if (stage.changes.dead !== null)
      await run(world.time.nowMs + GIVE_UP_MS.repeated, () => stage.changes.dead === null);
    await run(world.time.nowMs + plan.livenessMs, () => stage.pending === null);
    if (stage.pending !== null) throw new Violation('liveness', `${stage.pending} within ${plan.livenessMs} ms`);
    await workload.finish();
    await workload.finishArchive?.();
    await this.#converge(); // Removing a key that expired meanwhile takes another entry.
    // Only current groups are checked, because splits and drops have retired the others.
    for (const group of this.#groups) this.#checks.of(group).atEnd(world);
  }

  end(): void {}

  #heal(): void {
    const stage = this.#stage;
    stage.changes.heal();
    stage.losses?.endOutages();
    for (const process of stage.members()) stage.upgrade(process, 0);
    healOrdered({ plan: this.#plan, world: this.world, stage, core: stage.members() }, () => 'dead');
  }

  get #groups(): readonly GroupId[] {
    return votes(this.world.topology) ? [SYSTEM_GROUP, ...this.#view.groups] : this.#view.groups;
  }

  /** Waits until moves and splits have finished and each group's replicas agree, at the newest level. Throws Violation. */
  async #converge(): Promise<void> {
    const view = this.#view;
    const apart = (): readonly GroupId[] =>
      this.#groups.filter((group) => !view.agrees(group) || view.lagsInLevel(group));
    const isDone = (): boolean => !view.moving && apart().length === 0;
    await this.#run(this.world.time.nowMs + this.#plan.livenessMs, isDone);
    if (isDone()) return;
    if (view.moving) throw new Violation('moves-end', `moves or splits are still running: ${view.describeMoves()}`);
    const low = apart().find((group) => view.agrees(group));
    if (low !== undefined) throw new Violation('level-reached', `${low} stays below the newest feature level`);
    throw new Violation('convergence', `the replicas of ${apart().join(', ')} do not converge`);
  }
}

function shapeOf({ mixed, placed }: Plan): KeyspaceShape {
  if (mixed !== undefined) return { name: MIXED_KEYSPACE, ...mixed };
  const { copies, partitions, perRegion, regions } = assertDefined(placed, 'the plan is mixed or placed');
  return {
    name: 'default',
    isCreated: false,
    partitions,
    ...(copies !== undefined && { copies: perRegion ? copies * regions : copies }),
  };
}

/** The other keyspaces that use the world's engine. */
function otherShapesOf(shape: KeyspaceShape, plan: Plan): readonly KeyspaceShape[] {
  const created = [FLUSHED_KEYSPACE, CACHE_KEYSPACE, IMPORTED_KEYSPACE, SERVICES_KEYSPACE, REVERTED_KEYSPACE].map(
    (name) => createdShapeOf(name, shape, plan),
  );
  return plan.engine === 'semisync' ? [...created, LATE_SHAPE] : created;
}

/** A keyspace that a client creates. */
function createdShapeOf(name: string, { copies }: KeyspaceShape, plan: Plan): KeyspaceShape {
  return {
    name,
    isCreated: true,
    partitions: 2,
    ...(copies !== undefined && { copies: flushedCopiesOf(plan) }),
  };
}

function keyspaceOf({ engine, knobs, leaderless, mixed, semisync }: Plan): MixedKeyspace | undefined {
  if (mixed === undefined) return undefined;
  const { copies, isCreated, partitions } = mixed;
  const options = {
    engine,
    partitions,
    ...(copies !== undefined && { replicationFactor: copies }),
    ...(writesAtQuorum(knobs) && leaderless !== undefined && { writes: 'quorum' }),
    ...(leaderless?.reads !== undefined && { reads: leaderless.reads }),
    ...(leaderless?.conflicts === 'merge' && { conflicts: 'merge' }),
    ...(semisync !== undefined && { writeQuorum: semisync.writeQuorum, promotion: semisync.promotion }),
  };
  return { options, isCreated, isCalm: mixed.calm !== undefined };
}

function worldOf(plan: Plan, mixed: MixedKeyspace | undefined, prng: Prng, observers: readonly Observer[]): World {
  const { disk, engine, knobs, leaderless, network, placed, replicas, semisync } = plan;
  return createWorld({
    prng,
    replicas,
    observers,
    network,
    disk,
    knobs,
    ...(mixed !== undefined && { mixed }),
    ...(mixed === undefined && placed !== undefined && { placed }),
    ...(semisync !== undefined && { semisync }),
    ...(leaderless !== undefined && { leaderless: { ...leaderless, engine: engine === 'lww' ? 'lww' : 'causal' } }),
  });
}
