import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { isReset } from '../../../../storage/wal/unit-encoder.js';
import { partitionOfGroup } from '../../world/group-names.js';
import type { Observer, SimProcess } from '../../world/types.js';

/** Reports a member of `group` that was set aside as a wiped disk, and its repair record as a rejoin floor. */
export function withRebuiltMembers(group: GroupId, to: Required<Observer>): Observer {
  /** The replicas whose member was set aside, while the records of its old log are still in flight. */
  const resetting = new Set<ReplicaId>();
  const onRepair = (process: SimProcess): void => {
    to.onRepair(process);
    for (const [log, { floor }] of Object.entries(process.repair.groups)) {
      if (floor !== undefined && partitionOfGroup(log as GroupId) === group) to.onFloor(process, floor);
    }
  };
  return {
    ...to,
    onRepair,
    onSetAside: (process) => {
      resetting.add(process.id);
      to.onWiped(process);
      to.onStarted(process, new Map());
      onRepair(process);
    },
    onStarted: (process, recovered) => {
      resetting.delete(process.id);
      to.onStarted(process, recovered);
    },
    onDurable: (process, records) => {
      if (!resetting.has(process.id)) return to.onDurable(process, records);
      const resetAt = records.findLastIndex(isReset);
      if (resetAt === -1) return to.onDurableLate(process, records);
      resetting.delete(process.id);
      to.onDurableLate(process, records.slice(0, resetAt));
      to.onDurable(process, records.slice(resetAt + 1));
    },
  };
}
