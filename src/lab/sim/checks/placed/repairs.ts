import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { isBefore } from '../../../../engines/log/log.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { partitionOfGroup } from '../../world/group-names.js';
import { Violation, type Observer, type SimProcess, type World } from '../../world/types.js';

/** Checks self-repair (rule M10): no vote without the lost state's floor, no second cluster, and no loss of a last copy. */
export class RepairChecks implements Observer {
  readonly #world: Pick<World, 'processes'>;
  /** The data directory with which each replica formed the cluster, or was promoted. */
  readonly #founding = new Map<ReplicaId, string | null>();
  /** The replicas whose promotion is committed. A learner has no vote to lose, and may change its directory. */
  readonly #bound = new Set<ReplicaId>();

  constructor(world: Pick<World, 'processes'>) {
    this.#world = world;
  }

  onStarted({ folder, id }: SimProcess): void {
    if (!this.#founding.has(id) || this.#mayRebind(id)) this.#founding.set(id, folder);
  }

  #mayRebind(id: ReplicaId): boolean {
    return this.#bound.size > 0 && !this.#bound.has(id);
  }

  onTurn({ folder, id, member }: SimProcess): void {
    for (const info of member?.memberships.committed.membership.members ?? []) {
      if (info.folder === null || this.#bound.has(info.id)) continue;
      this.#bound.add(info.id);
      this.#founding.set(info.id, info.folder);
    }
    if (folder === this.#founding.get(id) || member?.raft.role !== 'leader') return;
    if (member.memberships.latest.membership.voters.length === 1)
      throw new Violation('no-second-cluster', `${id} forms a cluster by itself with a new data directory`);
  }

  onMessage(process: SimProcess, group: GroupId, message: EngineMessage): void {
    if (!isVote(message)) return;
    const reason = this.#whyMute(process, group);
    if (reason === null) return;
    throw new Violation(
      'votes-when-whole',
      `${process.id} sends ${message.to} a ${message.type} in ${group}, ${reason}`,
    );
  }

  #whyMute(process: SimProcess, group: GroupId): string | null {
    const { folder, id, repair } = process;
    const admitted = repair.incarnations.replicas.find((each) => each.id === id)?.folder ?? this.#founding.get(id);
    if (folder !== admitted) return 'from a data directory that the cluster has not admitted, or has retired';
    const member = process.memberOf(partitionOfGroup(group));
    if (member === null || isLeaderless(member)) return null;
    const rebuild = repair.groups[member.group] ?? (repair.rebuildsAll ? {} : null);
    if (rebuild === null || rebuild.keepsVote === true) return null;
    if (rebuild.floor === undefined) return 'but it has lost its votes and knows no rejoin floor';
    return isBefore(member.logEnd, rebuild.floor) ? `but its log ends before its floor, ${rebuild.floor.index}` : null;
  }

  /** A copy that does not open is set aside by a starting process. One that runs needs a peer that has kept its own. */
  onSetAside(process: SimProcess, log: GroupId): void {
    const group = partitionOfGroup(log);
    if (process.state === 'starting' || process.memberOf(group) === null) return;
    const others = [...this.#world.processes.values()].filter((each) => each !== process);
    const lacks = ({ repair }: SimProcess): boolean =>
      repair.rebuildsAll || Object.keys(repair.groups).some((each) => partitionOfGroup(each as GroupId) === group);
    if (others.some((each) => !lacks(each) && (each.served === null || each.memberOf(group) !== null))) return;
    throw new Violation('last-copy-kept', `${process.id} sets its copy of ${group} aside; no other replica has one`);
  }
}

/** Whether the message grants a vote or a promise, to its receiver or to its sender. */
function isVote(message: EngineMessage): boolean {
  if (message.type === 'voteResponse' || message.type === 'promiseResponse') return message.granted;
  return message.type === 'voteRequest' || message.type === 'promiseRequest';
}
