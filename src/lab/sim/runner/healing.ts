import type { ReplicaId } from '../../../base/brand.js';
import { HEALED_DISK, HEALED_LINKS } from '../plan/healed.js';
import type { Stage } from '../plan/nemesis/index.js';
import type { Plan } from '../plan/plan.js';
import type { SimProcess, World } from '../world/types.js';
import type { Supervisor } from './supervisor.js';

/** The input of the healing step between the safety and liveness phases. */
export interface Healing {
  readonly plan: Plan;
  readonly world: World;
  readonly stage: Pick<Stage, 'atlas' | 'crash' | 'cut'> & { readonly supervisor: Pick<Supervisor, 'hold'> };
  /** The replicas that are healed and must serve. */
  readonly core: readonly SimProcess[];
}

/** An engine's policy for healing or abandoning each replica. */
export interface HealingPolicy {
  /** Whether all links are healed, not only those within the core. */
  readonly allLinks: boolean;
  isHealed(process: SimProcess): boolean;
  revive(process: SimProcess): void;
  abandon(process: SimProcess): void;
}

const RESTART_MS = 20;

export function healWorld({ world }: Healing, policy: HealingPolicy): void {
  const { network, processes } = world;
  network.faults = HEALED_LINKS;
  if (policy.allLinks) network.healAll();
  for (const process of processes.values()) {
    if (policy.isHealed(process)) policy.revive(process);
    else policy.abandon(process);
  }
}

/** Resets the connections within the core, because a frame with a tail delay would block all later ones. */
export function resetLinks({ core, world }: Healing, before?: (from: ReplicaId, to: ReplicaId) => void): void {
  for (const from of core) {
    for (const to of core) {
      if (from === to) continue;
      before?.(from.id, to.id);
      world.network.reset(from.id, to.id);
    }
  }
}

/** Restores a machine's speed, clock and disk latency, whether or not its process runs. */
export function restoreMachine(process: SimProcess): void {
  if (process.state === 'paused') process.resume();
  process.slow(0);
  process.setClock(1, 0);
  process.disk.faults = HEALED_DISK;
  process.disk.fill(Number.POSITIVE_INFINITY);
}

export function startSoon({ time }: World, process: SimProcess): void {
  time.after(RESTART_MS, () => {
    if (process.state === 'down') process.start();
  });
}

/** The permanent failure of a replica outside the core. A `deaf` one receives nothing; a `mute` one reaches nobody. */
export type Fate = 'dead' | 'cut off' | 'deaf' | 'mute';

/**
 * Fails a replica permanently, and kills it if its disk is damaged. All core members are cut off alike, because an
 * outside leader that reaches part of the core could legitimately keep leading.
 */
export function abandon({ core, stage }: Healing, process: SimProcess, fate: Fate): void {
  stage.supervisor.hold(process);
  if (fate === 'dead' || stage.atlas.isDamaged(process)) stage.crash(process, 'nothing', 0);
  for (const { id } of core) {
    if (fate !== 'deaf') stage.cut(process.id, id, true);
    if (fate !== 'mute') stage.cut(id, process.id, true);
  }
}
