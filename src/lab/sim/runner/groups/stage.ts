import type { Prng } from '../../../../base/prng.js';
import { CURRENT_RELEASE } from '../../../../base/releases.js';
import { isMerging } from '../../../../config/conflicts.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import type { Operator, PlacementOperator, Stage } from '../../plan/nemesis/stage.js';
import { pick } from '../../plan/random.js';
import type { MixedKeyspace } from '../../world/options.js';
import type { Served } from '../../world/served.js';
import type { CrashLoss, SimProcess } from '../../world/types.js';
import { DiskAtlas } from '../atlas.js';
import { FaultStage, IDLE_OPERATOR, type FaultStageOptions } from '../fault-stage.js';
import { Supervisor } from '../supervisor.js';
import { LateKeyspace } from './late-keyspace.js';
import { DiskLosses } from './losses.js';
import { MemberChanges, type MemberChangesOptions } from './member-changes.js';
import { PlannedWork } from './planned-work.js';
import type { KeyspaceView } from './view.js';

const POLL_MS = 50;
/** The timeout after which the operator tries another replica. */
const REQUEST_TIMEOUT_MS = 1000;

interface Asked {
  readonly process: SimProcess;
  /** The run of the process that took the request. No response comes once that run has ended. */
  readonly served: Served | null;
  readonly atMs: number;
}

export interface GroupsStageOptions extends FaultStageOptions, Pick<MemberChangesOptions, 'members' | 'records'> {
  readonly view: KeyspaceView;
  readonly keyspace: MixedKeyspace | undefined;
  readonly prng: Prng;
}

/**
 * The stage of worlds with several groups, whose operator creates, splits, moves and drops the keyspace, and upgrades replicas. The target
 * "leader" is that of a random partition, and disks are destroyed only if the replicas repair them.
 */
export class GroupsStage extends FaultStage implements Stage {
  readonly atlas: DiskAtlas;
  readonly operator: Operator = { ...IDLE_OPERATOR, transfer: (to) => this.#transfer(to) };
  readonly placements: PlacementOperator = {
    drain: ({ id }, isDrained) =>
      this.#ask(({ placement }) =>
        placement.rebalance({ drain: isDrained ? [id] : [], undrain: isDrained ? [] : [id], dryRun: false }),
      ),
    cancel: () => this.#ask(({ placement }) => placement.cancel()),
    split: () => this.#split(this.#options.view.groups.length),
    cancelSplit: () => this.#ask((system) => system.cancelSplit(this.#options.view.keyspace)),
  };
  readonly changes: MemberChanges;
  readonly planned: PlannedWork | undefined;
  readonly supervisor: Supervisor;
  readonly losses: DiskLosses | undefined;
  readonly late: LateKeyspace;
  readonly #options: GroupsStageOptions;
  /** The PRNG of creations and drops. */
  readonly #prng: Prng;
  readonly #asked = new Set<Asked>();
  #historyToDrop: number | null = null;
  #lastKind: 'create' | 'drop' | null = null;
  #absentMs = 0;
  #createAtMs = 0;

  constructor(options: GroupsStageOptions) {
    super(options);
    this.#options = options;
    this.#prng = options.prng.fork('keyspace');
    this.late = new LateKeyspace(this, options.plan);
    this.atlas = new DiskAtlas(options.statistics, () => false);
    this.supervisor = new Supervisor(options.world, options.statistics, this.atlas.isDamaged);
    this.changes = new MemberChanges({ ...options, stage: this });
    this.planned = options.plan.mixed?.calm && new PlannedWork({ ...options, stage: this });
    this.losses = options.plan.knobs.repairs === true ? new DiskLosses({ ...options, stage: this }) : undefined;
    if (this.losses !== undefined) this.supervisor.mayStop = this.losses.isDamaged;
  }

  /** A description of the operator's unfinished work; null if there is none. */
  get pending(): string | null {
    const { keyspace, view } = this.#options;
    const exists = view.record !== undefined && this.#historyToDrop === null && this.#underWay.length === 0;
    if (keyspace?.isCreated === true && !exists) return 'the keyspace is not created again';
    const unfinished = this.changes.pending ?? this.losses?.pending ?? this.#options.members.pending;
    if (unfinished !== null) return unfinished;
    const { level } = CURRENT_RELEASE;
    const below = this.members().find(({ served }) => served?.level.current !== level);
    return below === undefined ? this.late.pending : `${below.id} does not reach feature level ${level}`;
  }

  get #underWay(): readonly Asked[] {
    return [...this.#asked].filter(({ process, served }) => process.served === served);
  }

  leader(): SimProcess | null {
    const { prng, view } = this.#options;
    return view.groups.length === 0 ? null : view.leader(pick(prng, view.groups));
  }

  crash(process: SimProcess, loss: CrashLoss, restartMs: number): void {
    this.supervisor.crash(process, loss, restartMs);
  }

  forge(): void {}

  upgrade(process: SimProcess, restartMs: number): void {
    if (process.release === CURRENT_RELEASE) return;
    process.install(CURRENT_RELEASE);
    this.crash(process, 'nothing', restartMs);
  }

  recreate(absentMs: number): void {
    const { keyspace, view } = this.#options;
    if (keyspace?.isCreated !== true) return;
    this.#historyToDrop = view.record?.created ?? null;
    this.#absentMs = absentMs;
  }

  /** Keeps asking while faults last: the switch is refused during an upgrade, and a new creation needs it again. */
  alterToMerge(): boolean {
    const { keyspace, view } = this.#options;
    if (keyspace?.isCreated !== true) return false;
    if (view.record !== undefined && !isMerging(view.record.config))
      this.#ask((system) => system.setConflicts(view.keyspace, 'merge'));
    this.after(4 * POLL_MS, () => this.alterToMerge());
    return true;
  }

  /** Drives pending drops and creations. It keeps running after faults have ended. */
  watch(): void {
    const { keyspace, view } = this.#options;
    if (keyspace?.isCreated !== true) return;
    const { time } = this.world;
    const { record } = view;
    if (this.#historyToDrop !== null && record?.created !== this.#historyToDrop) {
      this.#historyToDrop = null;
      this.#createAtMs = time.nowMs + this.#absentMs;
    }
    if (this.#historyToDrop !== null) this.#askTracked('drop', (system) => system.drop(view.keyspace));
    else if (record === undefined && time.nowMs >= this.#createAtMs) {
      this.#askTracked('create', (system) => system.create(view.keyspace, keyspace.options));
    }
    time.after(POLL_MS, () => this.watch());
  }

  /** Hands over the leadership of every partition: by a transfer in raft, and by a promotion in semisync. */
  #transfer(target: SimProcess | null): void {
    const { prng, view } = this.#options;
    const to = target ?? pick(prng, this.members());
    for (const [partition, group] of view.groups.entries()) {
      const asked = to.memberOf(group)?.engine === 'semisync' ? to : view.leader(group);
      asked?.request(() => {
        const keyspace = asked.served?.keyspace(view.keyspace);
        void (keyspace?.partitions?.groups[partition] ?? keyspace)?.admin?.transferLeader(to.id).catch(() => undefined);
      });
    }
  }

  /** Requests a split until it has happened. It is refused during outages and moves, and may be cancelled. */
  #split(partitions: number): void {
    const { view } = this.#options;
    const isDue = (): boolean => view.groups.length === partitions && !view.splitting;
    if (view.groups.length !== partitions) return;
    if (isDue())
      this.#ask((system) =>
        isDue() ? system.split(view.keyspace) : Promise.reject(new Error('The split has already begun')),
      );
    this.after(POLL_MS, () => this.#split(partitions));
  }

  /** Sends a request to a random replica, and ignores refusals and timeouts. */
  #ask(request: (system: SystemControl) => Promise<unknown>): void {
    const { prng, statistics } = this.#options;
    const asked = pick(prng, this.members());
    const { system } = asked;
    if (system === null) return;
    const count = (): number => statistics.membershipChanges++;
    asked.request(() => void request(system).then(count, () => undefined));
  }

  /** Sends a create or a drop. A create does not wait for the drop's response, which a partitioned replica may delay. */
  #askTracked(kind: 'create' | 'drop', request: (system: SystemControl) => Promise<unknown>): void {
    const { time } = this.world;
    if (kind === this.#lastKind && this.#underWay.some(({ atMs }) => time.nowMs - atMs < REQUEST_TIMEOUT_MS)) return;
    const process = pick(this.#prng, this.members());
    const { served, system } = process;
    if (system === null) return;
    const asked = { process, served, atMs: time.nowMs };
    const answered = (): boolean => this.#asked.delete(asked);
    this.#lastKind = kind;
    this.#asked.add(asked);
    process.request(() => void request(system).then(answered, answered));
  }
}
