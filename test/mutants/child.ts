import { join } from 'node:path';
import * as original from '../../src/lab/sim/job.js';
import { drawPlan, DEFAULT_DRAW } from '../../src/lab/sim/plan/draw/index.js';
import { loadPlanFile } from '../../src/lab/sim/plan/file.js';
import type { Plan } from '../../src/lab/sim/plan/plan.js';
import { projectRoot } from '../fixtures/project-root.js';
import { mutantOf } from './catalogue.js';
import { filesOf, isNoticedBy, type Mutant } from './mutant.js';
import type { ChildMessage, Finding, Outcome, Task } from './task.js';

/** A process that searches one mutant after the other. Each gets its own instance of the modules it changes (hooks.ts). */

const RANDOM_SEEDS = 100;
/** A directed plan sets up the interleaving, but delays in the world may still spoil it, so it gets several tries. */
const WORLD_SEEDS = 20;

async function simulatorOf(mutant: Mutant): Promise<typeof original> {
  const simulator = (await import(`../../src/lab/sim/job.js?mutant=${mutant.name}`)) as typeof original;
  const loaded = (globalThis as { kvorumMutants?: Set<string> }).kvorumMutants;
  const unused = filesOf(mutant).find((file) => loaded?.has(`${mutant.name} ${file}`) !== true);
  if (unused !== undefined) throw new Error(`the simulator does not load ${unused}: ${mutant.name} changes nothing`);
  return simulator;
}

function* plansOf(mutant: Mutant | null, { random, seeds, skip = 0 }: Task): Iterable<readonly [string, Plan]> {
  const given = random === true ? null : (mutant?.plan ?? null);
  const plan = typeof given === 'string' ? loadPlanFile(join(projectRoot(), given)).plan : given;
  const end = skip + (seeds ?? (plan === null ? RANDOM_SEEDS : WORLD_SEEDS));
  for (let at = skip; at < end; at++) {
    if (plan === null) yield [`seed ${at + 1}`, drawPlan(at + 1, { ...DEFAULT_DRAW, ...mutant })];
    else yield [`its plan +${at}`, { ...plan, seed: (plan.seed + at) >>> 0 }];
  }
}

/** The plans that the unchanged program has passed, as JSON. Many mutants are noticed in the same first seeds. */
const passed = new Set<string>();

/** A violation that the unchanged program shares is a bug of its own, and proves nothing about a mutant. */
async function mustPass(plan: Plan, where: string): Promise<void> {
  const json = JSON.stringify(plan);
  if (passed.has(json)) return;
  const { violation } = await original.runCaught(plan, false);
  if (violation !== null) throw new Error(`the unchanged program fails in ${where}: ${JSON.stringify(violation)}`);
  passed.add(json);
}

async function work(task: Task): Promise<Outcome> {
  const before = process.cpuUsage();
  const mutant = task.name === null ? null : mutantOf(task.name);
  const simulator = mutant === null ? original : await simulatorOf(mutant);
  const findings: Finding[] = [];
  let runs = 0;
  for (const [where, plan] of plansOf(mutant, task)) {
    send({ type: 'running', where });
    runs++;
    const { violation } = await simulator.runCaught(plan, false);
    if (violation === null) continue;
    const { detail, invariant } = violation;
    if (mutant !== null) {
      if (!isNoticedBy(mutant, invariant, detail)) continue;
      await mustPass(plan, where);
    }
    findings.push({ where, invariant, detail });
    if (task.rate !== true) break;
  }
  const { system, user } = process.cpuUsage(before);
  return { finding: findings[0] ?? null, runs, hits: findings.length, cpuMs: (system + user) / 1000 };
}

function send(message: ChildMessage): void {
  process.send?.(message);
}

process.on('message', (task: Task) => {
  work(task).then(
    (outcome) => send({ type: 'done', outcome }),
    (error: unknown) => send({ type: 'failed', detail: (error instanceof Error && error.stack) || String(error) }),
  );
});
