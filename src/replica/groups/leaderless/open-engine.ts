import { originOf } from '../../../base/brand.js';
import { createCausal } from '../../../engines/causal/index.js';
import type { LeaderlessOptions } from '../../../engines/leaderless/events.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import { createLww } from '../../../engines/lww/index.js';
import type { DottedKv } from '../../../kv/dotted/index.js';
import type { LeaderlessMemberOptions } from './options.js';
import { recoverLogs } from './recover.js';
import { isMergeBatch } from '../../../kv/merged/effects.js';

export interface OpenedEngine {
  readonly core: Leaderless;
  /** Whether none of this replica's earlier writes is stored here, although other members may have some. */
  readonly fresh: boolean;
  readonly hasWrites: boolean;
}

/** Creates the engine of one group from its checkpoint and the recovered logs of its origins. */
export function openEngine(
  member: LeaderlessMemberOptions,
  kv: DottedKv,
  { admits, mayQuiesce, root }: Pick<LeaderlessOptions, 'admits' | 'mayQuiesce' | 'root'>,
): OpenedEngine {
  const { engine, group, identity, log, members, protocol, salvaged = [], self } = member;
  const applied = new Map(kv.vector);
  const appliedBoots = new Map(kv.boots);
  const { origins, repairs } = recoverLogs(group, log.recovered, { vector: applied, boots: appliedBoots });
  if (repairs.length > 0) log.append(repairs, true, () => undefined);
  const origin = originOf(self, identity.incarnation);
  const known = origins.some((other) => other.origin === origin);
  // An origin created by a renewal in another group has never written here, so no other member has writes of it.
  const earlier = origins.some((other) => other.origin.startsWith(`${self}~`));
  const fresh = !known && (identity.fresh || earlier);
  const { collectedTo, counter } = kv;
  const options: LeaderlessOptions = {
    ...protocol,
    engine,
    self,
    origin,
    boot: identity.boot,
    fresh,
    members,
    sharesRounds: true,
    admits,
    mayQuiesce,
    root,
    recovered: { origins, applied, appliedBoots, counter, collectedTo, retired: [...kv.retired], salvaged },
  };
  const hasWrites = origins.some(({ baseSeq, batches }) => baseSeq + batches.length > 0);
  return { core: engine === 'lww' ? createLww(options, isMergeBatch) : createCausal(options), fresh, hasWrites };
}
