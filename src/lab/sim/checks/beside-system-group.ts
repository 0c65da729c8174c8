import type { GroupId } from '../../../base/brand.js';
import { SYSTEM_GROUP } from '../../../replica/control/metadata/records.js';
import { forwardTo } from '../world/forward.js';
import type { Observer, SimProcess } from '../world/types.js';
import { Scope } from './placed/scope.js';
import { createRaftChecks } from './raft/index.js';

/**
 * The observers of a world with one keyspace and the system group. `observers` were written for a single group, and get
 * every event but those of the system group. Raft's invariants are checked in the system group separately.
 */
export function besideSystemGroup(observers: readonly Observer[]): readonly Observer[] {
  const system = new Scope(SYSTEM_GROUP).observe(forwardTo(createRaftChecks().observers));
  return [withoutSystemGroup(forwardTo(observers)), system];
}

function withoutSystemGroup(to: Required<Observer>): Observer {
  const ofOthers =
    <Rest extends unknown[]>(listener: (process: SimProcess, group: GroupId, ...rest: Rest) => void) =>
    (process: SimProcess, group: GroupId, ...rest: Rest): void => {
      if (group !== SYSTEM_GROUP) listener(process, group, ...rest);
    };
  return {
    ...to,
    onStarted: (process, recovered) =>
      to.onStarted(process, new Map([...recovered].filter(([group]) => group !== SYSTEM_GROUP))),
    onDurable: (process, records) => {
      const others = records.filter(({ group }) => group !== SYSTEM_GROUP);
      if (others.length > 0) to.onDurable(process, others);
    },
    onMessage: ofOthers(to.onMessage),
    onReceived: ofOthers(to.onReceived),
    onApplied: ofOthers(to.onApplied),
    onCheckpoint: ofOthers(to.onCheckpoint),
    onCheckpointFound: ofOthers(to.onCheckpointFound),
  };
}
