/** Runs one sequence in a new world, and judges it. */
import { assertDefined } from '../../src/base/assert.js';
import { Violation } from '../../src/lab/sim/world/types.js';
import { checkAlways, checkContent, checkMajorityReady, writeEverywhere } from './checks.js';
import { EVENTS } from './events.js';
import { begin, createWorld } from './founding.js';
import { followAdvice } from './operator.js';
import { parseSequence } from './sequences.js';
import { stagesOf } from './stages.js';
import { NoSurvivor, type World, type WorldOptions } from './world.js';

/** The time that an event gets to play out before the next one. */
const SETTLE_MS = 5000;

export interface Verdict {
  readonly sequence: string;
  /** `passed`, the violated invariant, or `cut-short` if an event was refused or left no disk, and those before it have passed. */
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
    const steps = await followAdvice(world);
    await checkContent(world);
    checkAlways(world);
    return { sequence, outcome: refused === null ? 'passed' : 'cut-short', detail: refused ?? steps.join(', ') };
  } catch (error) {
    if (error instanceof NoSurvivor) return { sequence, outcome: 'cut-short', detail: error.message };
    if (error instanceof Violation)
      return { sequence, outcome: error.invariant, detail: error.message.slice(`${error.invariant}: `.length) };
    return { sequence, outcome: 'uncaught-error', detail: (error as Error).stack ?? String(error) };
  } finally {
    world.say('end');
    await world.close();
  }
}

/** Returns the event that did not happen, or null. */
async function play(world: World, events: readonly string[]): Promise<string | null> {
  for (const name of events) {
    const event = assertDefined(EVENTS[name], 'the sequence was parsed');
    // A member that was struck while it left may be gone by now.
    const target = /^(?:stop|start|wipe|move|recover):(n\d)/.exec(name)?.[1];
    world.say(name);
    if ((target !== undefined && !world.members.has(target)) || (await event.run(world)) === false) return name;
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
