import type { ReplicaId } from '../../../base/brand.js';
import type { Plan } from '../plan/plan.js';
import { shuffled, type Operator, type Target, type Trigger } from '../plan/nemesis/stage.js';
import type { DiskFaults, LinkFaults, SimProcess, World } from '../world/types.js';
import type { Statistics } from './statistics.js';
import type { Triggers } from './triggers.js';
import { unreachable } from '../../../base/assert.js';
import type { Prng } from '../../../base/prng.js';

export interface FaultStageOptions {
  readonly plan: Plan;
  readonly world: World;
  readonly statistics: Statistics;
  readonly triggers: Triggers;
}

/** The base of every engine's stage. It lets faults overlap and end independently. */
export abstract class FaultStage {
  readonly world: World;
  readonly #plan: Plan;
  readonly #statistics: Statistics;
  readonly #triggers: Triggers;
  /** The number of active cuts of each directed link. */
  readonly #cuts = new Map<string, number>();
  readonly #disturbances: Partial<LinkFaults>[] = [];
  #ended = false;

  constructor({ plan, statistics, triggers, world }: FaultStageOptions) {
    this.#plan = plan;
    this.world = world;
    this.#statistics = statistics;
    this.#triggers = triggers;
  }

  abstract leader(): SimProcess | null;

  members(): readonly SimProcess[] {
    return [...this.world.processes.values()];
  }

  pick(prng: Prng, target: Target): readonly SimProcess[] {
    return pickTarget(prng, target, this.members(), this.leader());
  }

  /** Ends the fault phase. Scheduled actions are dropped, and existing damage remains. */
  end(): void {
    this.#ended = true;
    for (const { disk } of this.world.processes.values()) disk.loseNoSync();
    this.#triggers.stop();
  }

  after(delayMs: number, task: () => void): void {
    this.world.time.after(delayMs, () => {
      if (!this.#ended) task();
    });
  }

  once(trigger: Trigger, withinMs: number, task: (process: SimProcess) => void): void {
    this.#triggers.once(trigger, withinMs, task);
  }

  cut(from: ReplicaId, to: ReplicaId, silent: boolean): void {
    const link = `${from} ${to}`;
    const count = this.#cuts.get(link) ?? 0;
    this.#cuts.set(link, count + 1);
    this.#statistics.cuts++;
    if (count === 0) this.world.network.cut(from, to, silent);
  }

  heal(from: ReplicaId, to: ReplicaId): void {
    const link = `${from} ${to}`;
    const count = this.#cuts.get(link) ?? 0;
    if (count <= 1) this.#cuts.delete(link);
    else this.#cuts.set(link, count - 1);
    if (count === 1) this.world.network.heal(from, to);
  }

  pause(process: SimProcess, durationMs: number, isAsleep = false): void {
    if (process.state !== 'running') return;
    this.#statistics.pauses++;
    process.pause(isAsleep);
    this.after(durationMs, () => {
      if (process.state === 'paused') process.resume();
    });
  }

  disturbNetwork(faults: Partial<LinkFaults>, durationMs: number): void {
    const { network } = this.world;
    const apply = (): void => {
      network.faults = Object.assign({}, this.#plan.network, ...this.#disturbances) as LinkFaults;
    };
    this.#disturbances.push(faults);
    apply();
    this.after(durationMs, () => {
      this.#disturbances.splice(this.#disturbances.indexOf(faults), 1);
      apply();
    });
  }

  slowDisk(process: SimProcess, faults: DiskFaults, durationMs: number): void {
    process.disk.faults = faults;
    this.after(durationMs, () => {
      process.disk.faults = this.#plan.disk;
    });
  }
}

function nothing(): void {}

/** The no-op operator of groups with a fixed membership and no leadership transfer. */
export const IDLE_OPERATOR: Operator = {
  grow: nothing,
  remove: nothing,
  addAgain: nothing,
  replace: nothing,
  transfer: nothing,
  changing: false,
};

/** Resolves a target to members. Without a leader, the target `leader` is a random member. */
function pickTarget(
  prng: Prng,
  target: Target,
  members: readonly SimProcess[],
  leader: SimProcess | null,
): readonly SimProcess[] {
  const mixed = shuffled(prng, members);
  switch (target) {
    case 'leader':
      return leader === null ? mixed.slice(0, 1) : [leader];
    case 'follower':
      return mixed.filter((process) => process !== leader && process.state === 'running').slice(0, 1);
    case 'any':
      return mixed.slice(0, 1);
    case 'minority':
      return mixed.slice(0, prng.between(1, Math.max(1, Math.floor((mixed.length - 1) / 2))));
    case 'majority':
      return mixed.slice(0, Math.floor(mixed.length / 2) + 1);
    case 'all':
      return mixed;
    default:
      return unreachable(target);
  }
}
