/** Stepping through a membership change, so that the next event strikes in its middle. */
import { groupId } from '../../src/base/brand.js';
import type { Intent } from '../../src/replica/control/members/intents.js';
import type { World } from './world.js';

const STAGE_MS_MAX = 10_000;

/** The pending changes, at the member that has applied the most. */
export function intentsOf({ contacts }: World): readonly Intent[] {
  const systems = contacts.flatMap(({ node }) => node?.replica.system ?? []);
  const [newest] = systems.toSorted((one, other) => other.member.appliedIndex - one.member.appliedIndex);
  return newest?.reconciler.intents.list ?? [];
}

/** The stage of each change, and the voters in the members' logs of `feed`, which change within one stage of the intent. */
export function stagesOf(world: World): string {
  const stages = intentsOf(world).map(({ id, stage }) => `${id} ${stage}`);
  const views = [...world.members.values()].flatMap(({ node }) => {
    const member = node?.replica.members.get(groupId('feed', 0));
    return (member?.engine === 'semisync' && member.memberships.latest.membership.voters.join('+')) || [];
  });
  return stages.length === 0 ? '' : `${stages.join(', ')}; feed ${[...new Set(views)].sort().join(' or ')}`;
}

/** Runs until the turn in which the next stage begins; returns false if the change ends or stalls instead. */
export async function advance(world: World): Promise<boolean> {
  const { cluster } = world;
  const before = stagesOf(world);
  const endMs = cluster.nowMs + STAGE_MS_MAX;
  await cluster.until('the next stage', () => stagesOf(world) !== before || cluster.nowMs > endMs);
  return ![before, ''].includes(stagesOf(world));
}
