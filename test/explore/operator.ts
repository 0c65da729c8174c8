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

/** Resolves, once the doctor finds nothing, to the findings whose advice was followed. */
export async function followAdvice(world: World): Promise<readonly string[]> {
  const steps: string[] = [];
  const spent = new Set<string>();
  let sinceMs = world.cluster.nowMs;
  for (let findings = diagnose(world); findings.length > 0 || world.isChanging; findings = diagnose(world)) {
    const waitedMs = world.cluster.nowMs - sinceMs;
    if (waitedMs > GIVE_UP_MS || steps.length >= STEPS_MAX) {
      const trouble = findings.map(describe).join(' | ') || 'a change does not end, and doctor finds nothing';
      const why = waitedMs > GIVE_UP_MS ? 'no advice is left' : 'the advice does not end';
      throw new Violation('advice-ends-trouble', `${why} after ${steps.length} steps: ${trouble}`);
    }
    const step = await takeStep(world, findings, waitedMs >= LAST_RESORT_MS ? spent : null);
    if (step !== null) {
      for (const finding of findings) world.say(`  ${finding === step ? 'followed' : 'beside  '} ${describe(finding)}`);
      steps.push(step.finding);
      sinceMs = world.cluster.nowMs;
    }
    await world.wait(LOOK_MS);
  }
  return steps;
}

/**
 * Follows one advice, and returns the finding that gave it; null if there is nothing to do. `spent` holds the last
 * resorts that were taken, none of which is repeated, and is null while it is too early for one.
 */
async function takeStep(
  world: World,
  findings: readonly Finding[],
  spent: Set<string> | null,
): Promise<Finding | null> {
  for (const advice of ADVICE.filter(({ isLastResort }) => spent !== null || isLastResort !== true)) {
    for (const finding of findings) {
      const match = advice.pattern.exec(describe(finding));
      if (match === null) continue;
      const { id = finding.replica, name } = match.groups ?? {};
      const step = `${advice.pattern.source} ${id}`;
      if (spent?.has(step) === true || !(await advice.follow(world, world.members.get(id), name))) continue;
      if (advice.isLastResort === true) spent?.add(step);
      return finding;
    }
  }
  return null;
}
