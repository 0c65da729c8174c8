import { parseGroupId, type GroupId } from '../../base/brand.js';
import { hasLeader } from '../../base/engines.js';
import { KvorumError } from '../../base/errors/error.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { plainRuleOf } from '../../config/conflicts.js';
import type {
  KeyspaceConfig,
  LeaderlessKeyspaceConfig,
  OrderedKeyspaceConfig,
  SemisyncKeyspaceConfig,
  Topology,
} from '../../config/topology.js';
import type { GroupKeyspace } from '../groups/common/keyspace.js';
import { LeaderlessKeyspace, type DivertWrite } from '../groups/leaderless/keyspace.js';
import { RaftKeyspace, type KeyspaceOptions } from '../groups/raft/keyspace.js';
import type { Keyspace, ReplicaInfo } from '../router.js';
import { SemisyncKeyspace } from '../groups/semisync/keyspace.js';
import { SYSTEM_GROUP } from '../control/metadata/records.js';
import { SYSTEM_CONFIG, SystemKeyspace, type SystemGroup } from '../control/metadata/system-group.js';
import type { ReplicaView } from './replica-view.js';
import type { AnyMember } from '../groups/any-member.js';
import { isGroupOf } from '../control/metadata/records.js';
import { refusalAfter, UnderRepair } from '../damage-errors.js';

export interface GroupKeyspacesOptions {
  readonly topology: Topology;
  readonly replica: ReplicaView;
  readonly replicas: readonly ReplicaInfo[];
  readonly scheduler?: Scheduler;
  /** Whether the replica is shutting down and refuses new requests. */
  draining(): boolean;
  /** The error for requests before this replica has joined an existing cluster; null for a founder. */
  notJoined(): KvorumError | null;
  /** The reason why this replica takes no part in leaderless groups; null if it does. */
  admissionError(): KvorumError | null;
  /** The error with which writes are refused while the disk or heap is full, or null. */
  full(): KvorumError | null;
}

/** Wraps this replica's group members as keyspaces, or as partitions of keyspaces. */
export class GroupKeyspaces {
  readonly limits: Keyspace['limits'];
  readonly #options: GroupKeyspacesOptions;

  constructor(options: GroupKeyspacesOptions) {
    this.#options = options;
    const { keyBytes, valueBytes } = options.topology.limits;
    this.limits = { keyBytes, valueBytes };
  }

  create(config: KeyspaceConfig, group: GroupId, divert?: DivertWrite): GroupKeyspace {
    if (config.engine === 'raft') return new RaftKeyspace(this.#raftOptions(config, group));
    if (config.engine === 'semisync') return this.#createSemisync(config, group);
    return this.#createLeaderless(config, group, divert);
  }

  createSystem(system: SystemGroup): Keyspace {
    return new SystemKeyspace(this.#raftOptions(SYSTEM_CONFIG, SYSTEM_GROUP), system);
  }

  #raftOptions(config: OrderedKeyspaceConfig, group: GroupId): KeyspaceOptions {
    const { replica, scheduler, topology } = this.#options;
    const member = replica.raftMember(group);
    return {
      self: replica.self,
      member,
      limits: this.limits,
      consistency: config.reads,
      replicas: this.#options.replicas,
      addressesOf: (id) => replica.addresses.of(id),
      racks: replica.racks,
      scheduler: scheduler ?? systemScheduler,
      transferTimeoutMs: 2 * topology.timing.electionTimeoutMs[1],
      notJoined: () => (replica.declared?.isWaiting(group) === true ? null : this.#options.notJoined()),
      unformed: () => this.#unformed(group),
      draining: () => this.#options.draining(),
      failure: () => this.#failureOf(member),
      full: () => this.#options.full() ?? this.#tooNew(member),
      ...namesOf(config, group),
    };
  }

  #unformed(group: GroupId): KvorumError | null {
    const { admission, declared } = this.#options.replica;
    const reason = declared?.waitsBecause(group) ?? null;
    return reason === null ? admission.notBootstrapped : new KvorumError('no_leader', reason);
  }

  #tooNew(member: AnyMember): KvorumError | null {
    return this.#options.replica.declared?.writeRefusal(member) ?? null;
  }

  #createSemisync(config: SemisyncKeyspaceConfig, group: GroupId): GroupKeyspace {
    const { replica } = this.#options;
    const member = replica.semisyncMember(group);
    return new SemisyncKeyspace({
      self: replica.self,
      member,
      limits: this.limits,
      consistency: config.reads,
      replicas: this.#options.replicas,
      addressesOf: (id) => replica.addresses.of(id),
      racks: replica.racks,
      unformed: () => this.#unformed(group),
      draining: () => this.#options.draining(),
      failure: () => this.#failureOf(member),
      // Only a semisync leader accepts writes itself, so only its disk and heap matter.
      full: () => (member.leader === replica.self ? this.#options.full() : null) ?? this.#tooNew(member),
      ...namesOf(config, group),
    });
  }

  #createLeaderless(config: LeaderlessKeyspaceConfig, group: GroupId, divert: DivertWrite | undefined): GroupKeyspace {
    const { replica, topology } = this.#options;
    const member = replica.leaderlessMember(group);
    return new LeaderlessKeyspace({
      member,
      divert,
      limits: this.limits,
      consistency: config.reads,
      writes: config.writes,
      conflicts: plainRuleOf(config),
      ordered: topology.keyspaces.filter(hasLeader).map(({ name }) => name),
      forwardTo: config.forwardTo,
      draining: () => this.#options.draining(),
      failure: () => this.#failureOf(member),
      refusal: () => this.#options.admissionError(),
      full: () => this.#options.full(),
      ...namesOf(config, group),
    });
  }

  /**
   * The error for requests to a failed or refused replica, to a member that a repair has halted, or to a group that was split, moved
   * or dropped while a request was held or a connection had selected it.
   */
  #failureOf(member: AnyMember): KvorumError | null {
    const { replica } = this.#options;
    const { group } = member;
    if (replica.failure !== null) return refusalAfter(replica.failure);
    if (replica.admission.outcast !== null) return replica.admission.outcast;
    const current = replica.members.get(group);
    if (current !== undefined) return current === member && !replica.repair.isHalted(group) ? null : new UnderRepair();
    if (replica.system?.records.some((record) => isGroupOf(record, group)) === true)
      return new KvorumError('not_member', 'The partition was split, or is on other replicas now');
    return new KvorumError('unknown_keyspace', `Keyspace ${parseGroupId(group).keyspace} was dropped`);
  }
}

/**
 * The name and session scope of a group's keyspace. A partition is named like its group, without the creation number.
 */
export function namesOf(
  { name, partitions, placement }: KeyspaceConfig,
  group: GroupId,
): { readonly name: string; readonly scope: string } {
  if (partitions === 1 && placement === undefined) return { name, scope: name };
  const partition = `${name}/${parseGroupId(group).partition}`;
  return { name: partition, scope: partition + (/x\d+/.exec(group.slice(name.length))?.[0] ?? '') };
}
