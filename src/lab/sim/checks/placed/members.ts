import type { ReplicaId } from '../../../../base/brand.js';
import {
  intentOf,
  NO_INTENTS,
  readIntents,
  type Intents,
  type Leaving,
} from '../../../../replica/control/members/intents.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { partitionOfGroup } from '../../world/group-names.js';
import type { Observer, SimProcess, World } from '../../world/types.js';
import type { RecordChecks } from './records.js';

/** Tracks the system group's intents, and judges the memberships of a healed cluster. */
export class MemberChecks implements Observer {
  /** The newest intents that any replica has applied. */
  intents: Intents = NO_INTENTS;
  /** The replicas whose removal is final. */
  readonly removed = new Set<ReplicaId>();
  /** The removed replicas that were allowed to leave without a handover. The writes that only they have may be lost. */
  readonly givenUp = new Set<ReplicaId>();
  /** Called with the replica whose intent has begun, advanced or ended. */
  onStage: (subject: SimProcess) => void = () => undefined;
  readonly #world: Pick<World, 'processes' | 'time'>;
  readonly #records: RecordChecks;
  readonly #begunMs = new Map<ReplicaId, number>();
  readonly #stages = new Map<ReplicaId, number>();
  #revision = 0;

  constructor(world: Pick<World, 'processes' | 'time'>, records: RecordChecks) {
    this.#world = world;
    this.#records = records;
  }

  /** The number of stages that the intents of a replica have gone through. */
  stagesOf(id: ReplicaId): number {
    return this.#stages.get(id) ?? 0;
  }

  onTurn(process: SimProcess): void {
    const { disk, member } = process;
    if (member === null || member.revision <= this.#revision) return;
    const before = this.intents;
    const intents = unlessDamaged(disk, () => readIntents(member.reader));
    if (intents === null) return;
    this.#revision = member.revision;
    this.intents = intents;
    for (const id of new Set([...before.list, ...intents.list].map((each) => each.id))) {
      const [was, is] = [intentOf(before, id), intentOf(intents, id)];
      if (was?.stage === is?.stage) continue;
      if (was === undefined) this.#begunMs.set(id, this.#world.time.nowMs);
      if (is?.state === 'leaving') this.#onLeaving(is, was?.stage === 'handedOver');
      this.#stages.set(id, this.stagesOf(id) + 1);
      this.onStage(this.#world.processes.get(id) ?? process);
    }
  }

  #onLeaving({ givesUpAfterMs = Infinity, id, stage }: Leaving, hasHandedOver: boolean): void {
    if (stage !== 'removed' || this.removed.has(id)) return;
    this.removed.add(id);
    const isOverdue = this.#world.time.nowMs - (this.#begunMs.get(id) ?? 0) >= givesUpAfterMs;
    if (!hasHandedOver && isOverdue) this.givenUp.add(id);
  }

  /** Describes an intent that has not ended, or a group whose members are not the cluster's; null if there is none. */
  get pending(): string | null {
    const { processes } = this.#world;
    if (this.intents.list.length > 0) return `the intents ${JSON.stringify(this.intents.list)} do not end`;
    const gone = this.#records.records
      .flatMap(({ assignment = [] }) => assignment.flat())
      .find((id) => !processes.has(id));
    if (gone !== undefined) return `${gone} has left, and does not lose its partitions`;
    for (const { id, served } of processes.values()) {
      for (const member of served?.members.values() ?? []) {
        const isPlaced = isLeaderless(member)
          ? this.#records.holders(partitionOfGroup(member.group)).length > 0
          : member.isPlaced;
        const ids = isLeaderless(member) ? member.core.members : member.memberships.committed.membership.voters;
        if (isPlaced || (ids.length === processes.size && ids.every((each) => processes.has(each)))) continue;
        return `${member.group} at ${id} has the members ${ids.join()}, and does not get ${[...processes.keys()].join()}`;
      }
    }
    return null;
  }
}
