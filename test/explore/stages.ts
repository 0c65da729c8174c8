/** Stepping through a membership change, so that the next event strikes in its middle. */
import type { World } from './world.js';

const STAGE_MS_MAX = 10_000;

/** The stages of the pending changes, at the member that has applied the most. */
export function stagesOf({ contacts }: World): string {
  const systems = contacts.flatMap(({ node }) => node?.replica.system ?? []);
  const [newest] = systems.toSorted((one, other) => other.member.appliedIndex - one.member.appliedIndex);
  return newest?.reconciler.intents.list.map(({ id, stage }) => `${id} ${stage}`).join(', ') ?? '';
}

/** Runs until the turn in which the next stage is committed; returns false if the change ends or stalls instead. */
export async function advance(world: World): Promise<boolean> {
  const { cluster } = world;
  const before = stagesOf(world);
  const endMs = cluster.nowMs + STAGE_MS_MAX;
  await cluster.until('the next stage', () => stagesOf(world) !== before || cluster.nowMs > endMs);
  return ![before, ''].includes(stagesOf(world));
}
