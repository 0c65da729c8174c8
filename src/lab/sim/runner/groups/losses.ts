import type { GroupId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { Topology } from '../../../../config/topology.js';
import { isRetired, readReplacements, REPLACEMENTS_MAX } from '../../../../replica/control/repair/incarnations.js';
import { SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import type { Losses, Stage } from '../../plan/nemesis/stage.js';
import type { Plan } from '../../plan/plan.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { Violation, type CrashLoss, type DamageTarget, type Observer, type SimProcess } from '../../world/types.js';
import type { Statistics } from '../statistics.js';
import type { Triggers } from '../triggers.js';
import { coreOf, type KeyspaceView } from './view.js';

/** The time within which the scrubber notices a deleted file. */
const NOTICE_MS = 3000;
/** The time for which a replica runs without a disk that has an only copy. */
const UNMOUNTED_MS = 600;

export interface DiskLossesOptions {
  readonly plan: Plan;
  readonly stage: Pick<Stage, 'after' | 'crash' | 'members' | 'world'> & {
    readonly changes: { readonly dead: SimProcess | null };
  };
  readonly view: KeyspaceView;
  readonly statistics: Statistics;
  readonly triggers: Pick<Triggers, 'fire'>;
}

/** Data that a replica has lost or may yet find damaged. */
interface Loss {
  readonly process: SimProcess;
  /** Null if the whole directory is at stake. */
  readonly group: GroupId | null;
  /** True while the replica may not know of the loss. */
  isLatent(): boolean;
}

/** A cluster in which only one replica has its data. */
interface Outage {
  readonly survivor: SimProcess;
  readonly folder: string | null;
  readonly wiped: readonly SimProcess[];
  /** The highest index of each group in any log when the disks were lost. */
  readonly ends: ReadonlyMap<GroupId, number>;
}

/** The disks of a world with self-repair. It allows one unrepaired loss per group, unless a nemesis names more victims. */
export class DiskLosses implements Losses {
  scripts = 0;
  /** The group of which every copy was damaged; null if none. */
  beyondRepair: GroupId | null = null;
  readonly #options: DiskLossesOptions;
  #losses: readonly Loss[] = [];
  /** The directories that each replica may have lost, of which the cluster replaces only a few per hour. */
  readonly #replacements = new Map<SimProcess, number>();
  #outage: Outage | null = null;
  /** The replicas whose absent disk has an only copy, with its directory. Such a disk always returns. */
  readonly #unmounted = new Map<SimProcess, string | null>();
  /** The replicas that have recorded a feature level, and so repair, even if they are down now. */
  readonly #atRepairLevel = new Set<SimProcess>();
  #hasRepairLevel = false;

  constructor(options: DiskLossesOptions) {
    this.#options = options;
  }

  get observer(): Observer {
    const {
      statistics: { repair },
      triggers,
    } = this.#options;
    const onStep = (process: SimProcess): void => {
      if (process.repair.rebuildsAll || Object.keys(process.repair.groups).length > 0)
        triggers.fire('repairing', process);
    };
    return {
      onStarted: (process) => {
        if (this.#losses.some((loss) => loss.process === process)) triggers.fire('repairing', process);
      },
      onRepair: (process) => {
        for (const [holder, folder] of this.#unmounted) checkKept(holder, folder, process);
        repair.replacements = Math.max(repair.replacements, process.repair.incarnations.epoch);
        onStep(process);
      },
      onCheckpoint: onStep,
      onSetAside: () => repair.groupsSetAside++,
      onMessage: (process, _group, message) => {
        const isVote =
          message.type === 'voteResponse' ? !message.preVote : message.type === 'promiseResponse' && !message.ask;
        if (isVote) triggers.fire('voted', process);
      },
      onTurn: (process) => {
        if (!this.#hasRepairLevel && process.served?.level.isRecorded === true) this.#atRepairLevel.add(process);
        if (this.#outage !== null) checkOutage(this.#outage, process, this.#options.stage.world.topology);
      },
    };
  }

  groups(): readonly GroupId[] {
    return this.#options.view.groups;
  }

  holders(group: GroupId): readonly SimProcess[] {
    return this.#options.view.holders(group);
  }

  leader(group: GroupId): SimProcess | null {
    return this.#options.view.leader(group);
  }

  get #unrepaired(): readonly Loss[] {
    const { processes } = this.#options.stage.world;
    return (this.#losses = this.#losses.filter(
      (loss) => processes.has(loss.process.id) && (loss.isLatent() || !reportsWhole(loss.process)),
    ));
  }

  isWhole(process: SimProcess): boolean {
    return this.#unrepaired.every((loss) => loss.process !== process);
  }

  /** Whether the replica may stop because of damage. */
  readonly isDamaged = (process: SimProcess): boolean => this.#losses.some((loss) => loss.process === process);

  mayLose(victims: readonly SimProcess[], group: GroupId | null): boolean {
    const { stage, view } = this.#options;
    this.#hasRepairLevel ||= stage.members().every((each) => this.#atRepairLevel.has(each));
    if (!this.#hasRepairLevel || this.#outage !== null || this.beyondRepair !== null) return false;
    if (stage.changes.dead !== null || !victims.every((each) => stage.members().includes(each))) return false;
    if (group === null && victims.some((each) => (this.#replacements.get(each) ?? 0) >= REPLACEMENTS_MAX - 1))
      return false;
    // An empty directory learns the feature level from its peers, and repairs nothing before that.
    const lacksLevel = ({ served }: SimProcess): boolean => served?.level.isRecorded === false;
    if (group !== null && victims.some(lacksLevel)) return false;
    if (victims.some((each) => this.#unmounted.has(each))) return false;
    const isApart = (other: GroupId | null): boolean =>
      group !== null &&
      other !== null &&
      other !== group &&
      !view.splitting &&
      [group, other].every((each) => view.groups.includes(each));
    return this.#unrepaired.every(
      (loss) => (victims.length === 1 && loss.process === victims[0]) || isApart(loss.group),
    );
  }

  /** Whether no other replica holds one of this replica's partitions, or need have its acknowledged writes. */
  #hasOnlyCopy(process: SimProcess): boolean {
    const { plan, view } = this.#options;
    if (plan.knobs.writesAlone === true) return true;
    if (plan.placed?.perRegion === true && plan.placed.regions > 1) return false;
    return view.record?.config.placement?.copies === 1 && this.#holdsPartition(process);
  }

  #holdsPartition(process: SimProcess): boolean {
    const { view } = this.#options;
    return view.groups.some((group) => view.holders(group).includes(process));
  }

  #add(process: SimProcess, group: GroupId | null, isLatent: () => boolean = () => false): void {
    this.#losses = [...this.#losses, { process, group, isLatent }];
    if (group === null) this.#replacements.set(process, (this.#replacements.get(process) ?? 0) + 1);
  }

  wipe(process: SimProcess, loss: CrashLoss, restartMs: number): void {
    const { stage, statistics } = this.#options;
    stage.crash(process, loss, restartMs);
    statistics.repair.wipes++;
    if (this.#hasOnlyCopy(process)) {
      statistics.repair.unmounts++;
      // A replica without a partition may be replaced.
      this.#unmounted.set(process, this.#holdsPartition(process) ? process.folder : null);
      stage.after(UNMOUNTED_MS, () => this.#unmounted.has(process) && this.giveBack(process, 2));
    }
    process.wipe();
    this.#add(process, null);
  }

  giveBack(process: SimProcess, restartMs: number): void {
    const { stage, statistics, view } = this.#options;
    stage.crash(process, 'nothing', restartMs);
    this.#unmounted.delete(process);
    if (this.#outage?.wiped.includes(process) === true) this.#outage = null; // Its disk restores the majority.
    if (!process.giveBack()) return;
    statistics.repair.returns++;
    const { folder } = process;
    const retires = (each: SimProcess): boolean => {
      const system = each.memberOf(SYSTEM_GROUP);
      const record =
        system === null || system.closed ? null : unlessDamaged(each.disk, () => readReplacements(system.reader));
      return record !== null && isRetired(record.table, process.id, folder);
    };
    // Its retirement may be in a log and not yet committed, or applied and not yet acted on.
    const mayBeRetired = (): boolean => !view.agrees(SYSTEM_GROUP) || stage.members().some(retires);
    this.#add(process, null, () => process.folder === folder && mayBeRetired());
  }

  damage(process: SimProcess, target: DamageTarget, prng: Prng): boolean {
    const damage = this.#hasOnlyCopy(process) ? null : process.disk.damage(prng, target);
    if (damage === null) return false;
    this.#options.statistics.repair.damagedFiles++;
    const { served } = process;
    const isOfGroup = (target.file === 'table' || target.file === 'manifest') && target.group !== SYSTEM_GROUP;
    const { time } = this.#options.stage.world;
    const damagedAtMs = time.nowMs;
    const hasHadTime = (): boolean =>
      process.state !== 'paused' && time.nowMs >= Math.max(damagedAtMs, process.resumedAtMs) + NOTICE_MS;
    const isUnnoticed = (): boolean =>
      target.how === 'delete' &&
      served !== null &&
      process.served === served &&
      (!hasHadTime() || served.scrubber?.damagedSegments !== 0);
    this.#add(process, isOfGroup ? target.group : null, () => damage.remains() || isUnnoticed());
    return true;
  }

  wipeMajority(survivor: SimProcess, durationMs: number): void {
    const { stage, statistics, view } = this.#options;
    const endOf = (group: GroupId): number =>
      Math.max(
        ...stage
          .members()
          .map((each) => (each.served === null ? Infinity : (coreOf(each.memberOf(group))?.lastIndex ?? 0))),
      );
    // A partition that only the survivor holds keeps its quorum.
    const shared = view.groups.filter((group) => view.holders(group).some((each) => each !== survivor));
    const ends = new Map([SYSTEM_GROUP, ...shared].map((group) => [group, endOf(group)]));
    const wiped = stage.members().filter((each) => each !== survivor);
    for (const process of wiped) this.wipe(process, 'nothing', 2);
    statistics.repair.outages++;
    this.#outage = { survivor, folder: survivor.folder, wiped, ends };
    stage.after(durationMs, () => this.#endOutage());
  }

  /** Gives back the disks without which the cluster cannot serve. */
  endOutages(): void {
    this.#endOutage();
    for (const process of this.#unmounted.keys()) this.giveBack(process, 2);
  }

  /** Gives one of the two wiped replicas its disk back. */
  #endOutage(): void {
    const [first] = this.#outage?.wiped ?? [];
    this.#outage = null;
    if (first !== undefined) this.giveBack(first, 2);
  }

  giveUp(group: GroupId): void {
    this.beyondRepair = group;
    this.#options.statistics.repair.beyondRepair++;
  }

  /** A description of a replica that is not whole; null if all are. */
  get pending(): string | null {
    const [loss] = this.#unrepaired;
    const process = loss?.process ?? this.#options.stage.members().find((each) => !reportsWhole(each));
    if (process === undefined) return null;
    const { failure, id, served, state } = process;
    const latent = loss?.isLatent() === true ? ', with latent damage' : '';
    return `${id} (${state}${latent}, ${JSON.stringify(served?.repair.status() ?? failure)}) does not become whole`;
  }
}

/** Whether the replica would pass its readiness check, as far as lost data is concerned. */
function reportsWhole(process: SimProcess): boolean {
  const { served } = process;
  if (served === null || !served.admission.open) return false;
  // A joining replica opens its admission before a peer can tell it that its directory is not the known one.
  if (process.member?.membershipStatus === 'unknown') return false;
  const { awaitedPeers, damaged, rebuilding, waitsBecause } = served.repair.status();
  return (
    waitsBecause === null &&
    awaitedPeers.length === 0 &&
    served.level.isRecorded &&
    damaged.length === 0 &&
    rebuilding.length === 0 &&
    !process.repair.rebuildsAll &&
    [...served.members.values()].every((member) => !isLeaderless(member) || member.caughtUp)
  );
}

/** Whether the replica has opened its admission, or, if it is marked as joining and opens at once, has a membership. */
function takesPart({ id, member, served }: SimProcess, { replicas }: Topology): boolean {
  const isJoining = replicas.some((each) => each.id === id && each.joining);
  return isJoining ? (member?.membershipStatus ?? 'unknown') !== 'unknown' : served?.admission.open === true;
}

/** Checks that `process` knows of no retirement of the directory in which `holder` has an only copy. */
function checkKept(holder: SimProcess, folder: string | null, { id, repair }: SimProcess): void {
  if (isRetired(repair.incarnations, holder.id, folder))
    throw new Violation('last-copy-kept', `${id} retires the directory of ${holder.id}, which has an only copy`);
}

/** Checks that nothing happens without a majority of intact replicas. */
function checkOutage({ ends, folder, survivor, wiped }: Outage, process: SimProcess, topology: Topology): void {
  const { id, repair } = process;
  if (wiped.includes(process) && takesPart(process, topology)) {
    throw new Violation(
      'no-second-cluster',
      `${id} takes part with an empty disk, although only ${survivor.id} has its data`,
    );
  }
  if (process !== survivor) return;
  if (process.folder !== folder || repair.abandoned !== undefined)
    throw new Violation('last-copy-kept', `${id} sets aside the only intact data directory`);
  for (const [group, end] of ends) {
    if ((coreOf(process.memberOf(group))?.commitIndex ?? 0) <= end) continue;
    throw new Violation(
      'quorum-before-commit',
      `${id} commits a new entry of ${group}, although its peers have lost their disks`,
    );
  }
}
