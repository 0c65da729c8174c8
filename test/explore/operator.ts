/** An operator who does what the doctor advises, and nothing else. */
import { Violation } from '../../src/lab/sim/world/types.js';
import type { Finding } from '../../src/observe/findings.js';
import { ADVICE } from './advice.js';
import { describe, diagnose } from './doctor.js';
import type { World } from './world.js';

/** The pause between two runs of the doctor. */
const LOOK_MS = 1000;
/** The time without a step after which the operator takes a last resort. */
const LAST_RESORT_MS = 12_000;
/** The time without a step after which the operator gives up: longer than any warning takes to appear. */
const GIVE_UP_MS = 45_000;
const STEPS_MAX = 10;

/** Resolves when the doctor finds nothing. */
export async function followAdvice(world: World): Promise<void> {
  const steps: string[] = [];
  let sinceMs = world.cluster.nowMs;
  for (let findings = diagnose(world); findings.length > 0 || world.isChanging; findings = diagnose(world)) {
    const waitedMs = world.cluster.nowMs - sinceMs;
    if (waitedMs > GIVE_UP_MS || steps.length >= STEPS_MAX) {
      const trouble = findings.map(describe).join(' | ') || 'a change does not end, and doctor finds nothing';
      const why = waitedMs > GIVE_UP_MS ? 'no advice is left' : 'the advice does not end';
      throw new Violation('advice-ends-trouble', `${why} after ${steps.length} steps: ${trouble}`);
    }
    const step = await takeStep(world, findings, waitedMs >= LAST_RESORT_MS);
    if (step !== null) {
      for (const finding of findings) world.say(`  ${finding === step ? 'followed' : 'beside  '} ${describe(finding)}`);
      steps.push(step.finding);
      sinceMs = world.cluster.nowMs;
    }
    await world.wait(LOOK_MS);
  }
}

/** Follows one advice, and returns the finding that gave it; null if there is nothing to do. */
async function takeStep(world: World, findings: readonly Finding[], isDesperate: boolean): Promise<Finding | null> {
  for (const advice of ADVICE.filter(({ isLastResort }) => isDesperate || isLastResort !== true)) {
    for (const finding of findings) {
      const match = advice.pattern.exec(describe(finding));
      if (match === null) continue;
      const { id = finding.replica, name } = match.groups ?? {};
      if (await advice.follow(world, world.members.get(id), name)) return finding;
    }
  }
  return null;
}
