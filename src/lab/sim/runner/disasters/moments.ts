import { parseGroupId, type GroupId, type ReplicaId } from '../../../../base/brand.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import type { Topology } from '../../../../config/topology.js';
import { readIntents, type Intent } from '../../../../replica/control/members/intents.js';
import { SYSTEM_GROUP, type PlacedRecord } from '../../../../replica/control/metadata/records.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import type { SimulatedFileSystem } from '../../../../storage/memory/simulated-file-system.js';
import { SHARED_KEYS } from '../../clients/mixed/session.js';
import type { DisasterPlan } from '../../plan/plan.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import type { Observer, SimProcess, World } from '../../world/types.js';
import { coreOf, type KeyspaceView } from '../groups/view.js';

/** For how long after a split a replica's steps still count as part of it: the children elect, and the parent is deleted. */
const AFTER_SPLIT_MS = 200;

export interface MachineImage {
  readonly id: ReplicaId;
  readonly topology: Topology;
  readonly disk: SimulatedFileSystem;
}

/** The keys of the session clients that a replica has had durably, each with its revision. Nobody deletes these keys. */
export interface HeldKeys {
  /** The keyspace's creation and last move at that time. After another one, the replica need not have the keys. */
  readonly tenure: string;
  readonly revisions: ReadonlyMap<string, number>;
}

/** The disks of a cluster at one instant. */
export interface Moment {
  /** The replica that has just written to its disk. */
  readonly survivor: ReplicaId;
  readonly machines: readonly MachineImage[];
  readonly held: HeldKeys | undefined;
  readonly isInSplit: boolean;
  /** Whether the survivor's addition or removal is under way, so that some groups may not have it as a member. */
  readonly isChanging: boolean;
}

export interface MomentsOptions {
  readonly world: World;
  readonly view: KeyspaceView;
  readonly plans: readonly DisasterPlan[];
  /** Whether no fault has destroyed data of the replica that is still to be repaired. */
  isWhole(process: SimProcess): boolean;
}

interface Draw {
  readonly plan: DisasterPlan;
  readonly prng: Prng;
  /** The number of candidates so far, of which `moment` is a uniform sample. */
  count: number;
  moment: Moment | null;
}

/** The tenure of HeldKeys; null while a partition moves. */
export function tenureIn(record: PlacedRecord | undefined): string | null {
  if ((record?.moves?.length ?? 0) > 0) return null;
  // A keyspace of the topology may get its record only by a split.
  return `${record?.isOfTopology === true ? 0 : (record?.created ?? 0)} ${record?.lastMove ?? 0}`;
}

/** The orders to add or remove the process that some replica has applied, without having seen their end. */
export function intentsFor({ processes }: World, { id }: SimProcess): readonly Intent[] {
  return [...processes.values()].flatMap(({ disk, member }) => {
    const intents = member === null || member.closed ? null : unlessDamaged(disk, () => readIntents(member.reader));
    return intents?.list.filter((intent) => intent.id === id) ?? [];
  });
}

function recordAt({ served }: SimProcess): PlacedRecord | undefined {
  return served?.records().find(({ config }) => config.name === MIXED_KEYSPACE);
}

/** Draws the moment of each disaster from the writes to all disks, and notes the highest revision of each keyspace name. */
export class Moments implements Observer {
  /** The highest revision that a partition has applied, by keyspace name. Any of them may have been a fencing token. */
  readonly highest = new Map<string, number>();
  readonly #options: MomentsOptions;
  readonly #draws: readonly Draw[];
  readonly #held = new Map<ReplicaId, HeldKeys>();
  /** The replicas that have written in the current event. Disks are copied only between events. */
  readonly #writers = new Set<SimProcess>();
  readonly #inSplitMs = new Map<ReplicaId, number>();

  constructor(options: MomentsOptions) {
    this.#options = options;
    this.#draws = options.plans.map((plan) => ({ plan, prng: createPrng(plan.seed), count: 0, moment: null }));
  }

  /** The disasters for which the run has had a moment. */
  get drawn(): readonly (readonly [DisasterPlan, Moment])[] {
    return this.#draws.flatMap(({ moment, plan }) => (moment === null ? [] : [[plan, moment] as const]));
  }

  onApplied(process: SimProcess, group: GroupId): void {
    // The entry may end the parents of a split that the replica has missed.
    if (group === SYSTEM_GROUP) return this.#noteHeld(process);
    const member = process.memberOf(group);
    const { keyspace } = parseGroupId(group);
    if (member !== null && !isLeaderless(member))
      this.highest.set(keyspace, Math.max(this.highest.get(keyspace) ?? 0, member.revision));
  }

  onDurable(process: SimProcess): void {
    this.#writers.add(process);
  }

  onCheckpoint(process: SimProcess): void {
    this.#writers.add(process);
  }

  onWiped({ id }: SimProcess): void {
    this.#held.delete(id);
  }

  onRolledBack(process: SimProcess): void {
    this.onWiped(process);
  }

  onSetAside(process: SimProcess): void {
    this.onWiped(process);
  }

  onTurn(process: SimProcess): void {
    if (!this.#writers.delete(process) || !this.#canSurvive(process)) return;
    const isInSplit = this.#isInSplit(process);
    for (const draw of this.#draws) {
      const { kind, isInSplit: wantsSplit } = draw.plan;
      if (wantsSplit && draw.moment?.isInSplit === true && !isInSplit) continue;
      const needsAll = kind === 'promotion' || kind === 'partition';
      const processes = needsAll ? [...this.#options.world.processes.values()] : [process];
      if (needsAll && !this.#areMembers(processes, process)) continue;
      if (wantsSplit && isInSplit && draw.moment?.isInSplit === false) draw.count = 0;
      if (draw.prng.between(1, ++draw.count) > 1) continue;
      this.#noteHeld(process);
      const machines = processes.map(({ disk, id, topology }) => ({ id, topology, disk: disk.image() }));
      draw.moment = {
        survivor: process.id,
        machines,
        held: this.#held.get(process.id),
        isInSplit,
        isChanging: intentsFor(this.#options.world, process).length > 0,
      };
    }
  }

  /** True for a voter with a sound disk, in a cluster that has had a write. */
  #canSurvive(process: SimProcess): boolean {
    const { member, served } = process;
    if (served?.level.isRecorded !== true || !this.highest.has(MIXED_KEYSPACE)) return false;
    return member?.membershipStatus === 'voter' && this.#isSound(process);
  }

  #isSound(process: SimProcess): boolean {
    return !process.disk.broken && !process.disk.lies && this.#options.isWhole(process);
  }

  /** Whether the processes are the voters that `witness` knows, all with sound disks. */
  #areMembers(processes: readonly SimProcess[], { member }: SimProcess): boolean {
    const { members = [], voters = [] } = member?.memberships.committed.membership ?? {};
    if (members.length !== processes.length) return false;
    return processes.every((each) => voters.includes(each.id) && this.#isSound(each));
  }

  #isInSplit(process: SimProcess): boolean {
    const { view, world } = this.#options;
    const own = recordAt(process);
    const hasMissed = view.record?.isSplit === true && own?.config.partitions !== view.record.config.partitions;
    if (view.splitting || own?.splitting !== undefined || hasMissed) this.#inSplitMs.set(process.id, world.time.nowMs);
    return world.time.nowMs - (this.#inSplitMs.get(process.id) ?? -Infinity) <= AFTER_SPLIT_MS;
  }

  #noteHeld(process: SimProcess): void {
    const { disk, id, served } = process;
    const keyspace = served?.keyspace(MIXED_KEYSPACE);
    const tenure = tenureIn(recordAt(process));
    if (served === null || keyspace === undefined || tenure === null || !this.#isSound(process)) return;
    const before = this.#held.get(id);
    const revisions = new Map(before?.tenure === tenure ? before.revisions : []);
    for (const key of SHARED_KEYS) {
      const group = (keyspace.partitions?.groups[keyspace.partitions.of(key)] ?? keyspace).admin?.status().group;
      const member = group === undefined ? undefined : served.members.get(group);
      if (member === undefined || isLeaderless(member) || member.closed) continue;
      if ((coreOf(member)?.persistedIndex ?? 0) < member.appliedIndex) continue;
      const revision = unlessDamaged(disk, () => member.reader.get(key)?.modRevision) ?? 0;
      if (revision > (revisions.get(key) ?? 0)) revisions.set(key, revision);
    }
    this.#held.set(id, { tenure, revisions });
  }
}
