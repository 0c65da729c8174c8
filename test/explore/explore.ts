/** Runs one sequence in a new world, and judges it. */
import { assertDefined } from '../../src/base/assert.js';
import { Violation } from '../../src/lab/sim/world/types.js';
import { checkAlways, checkContent, checkMajorityReady, writeEverywhere } from './checks.js';
import { EVENTS } from './events.js';
import { begin, createWorld } from './founding.js';
import type { Host } from './host.js';
import { followAdvice } from './operator.js';
import { parseSequence } from './sequences.js';
import { stagesOf } from './stages.js';
import type { World, WorldOptions } from './world.js';

/** The time that an event gets to play out before the next one. */
const SETTLE_MS = 5000;

export interface Verdict {
  readonly sequence: string;
  /** `passed`, the violated invariant, or `cut-short` if an event was refused and those before it have passed. */
  readonly outcome: string;
  /** The violation, the refused event, or after a pass the findings whose advice the operator had to follow. */
  readonly detail: string;
}

export function isFailure({ outcome }: Verdict): boolean {
  return outcome !== 'passed' && outcome !== 'cut-short';
}

export function replayCommand(sequence: string): string {
  return `npm run explore -- ${sequence}`;
}

export async function explore(sequence: string, options: WorldOptions = {}): Promise<Verdict> {
  const { past: events, shape } = parseSequence(sequence);
  const world = await createWorld(shape, options);
  try {
    await begin(world);
    await writeEverywhere(world);
    const refused = await play(world, events);
    if (hasLostAll(world))
      return { sequence, outcome: 'cut-short', detail: 'all listed disks are lost, and a new cluster begins' };
    const steps = await followAdvice(world);
    await checkContent(world);
    checkAlways(world);
    return { sequence, outcome: refused === null ? 'passed' : 'cut-short', detail: refused ?? steps.join(', ') };
  } catch (error) {
    if (error instanceof Violation)
      return { sequence, outcome: error.invariant, detail: error.message.slice(`${error.invariant}: `.length) };
    return { sequence, outcome: 'uncaught-error', detail: (error as Error).stack ?? String(error) };
  } finally {
    world.say('end');
    await world.close();
  }
}

/** Whether the hosts that run or that their files list have no data, so that they rightly found a new cluster. */
function hasLostAll(world: World): boolean {
  const running = world.staying.filter(({ node }) => node !== null);
  const isKnown = (host: Host): boolean => host.node !== null || running.some(({ file }) => host.id in file.ports);
  const known = [...world.members.values()].filter((host) => running.length === 0 || isKnown(host));
  return world.disksOf(known).every(({ keys }) => keys.size === 0);
}

/** Returns the event that did not happen or has left no data, or null. */
async function play(world: World, events: readonly string[]): Promise<string | null> {
  for (const name of events) {
    const event = assertDefined(EVENTS[name], 'the sequence was parsed');
    // A member that was struck while it left may be gone by now.
    const target = /^(?:stop|start|wipe|move|recover):(n\d)/.exec(name)?.[1];
    world.say(name);
    if ((target !== undefined && !world.members.has(target)) || (await event.run(world)) === false) return name;
    if (hasLostAll(world)) return name;
    if (event.leavesPending === true) {
      world.say(`  ${stagesOf(world)}`);
      continue;
    }
    await world.wait(SETTLE_MS, () => !world.isChanging && world.contacts.every((host) => host.isReady));
    await checkMajorityReady(world);
    for (const trouble of world.hosts.flatMap((host) => (host.node === null ? [] : host.troubles)))
      world.say(`  ${trouble}`);
    await writeEverywhere(world);
  }
  return null;
}
