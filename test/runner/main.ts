import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { lackOfBreadth, seedsComment, sumSeeds } from './breadth.js';
import { isSimulated, needsIdleMachine, processesOf, TESTS, TIERS, type TestProcess, type Tier } from './files.js';
import { Journal } from './journal.js';
import { missingPrograms } from './programs.js';
import { endAll, OUTPUT, run, type Finished } from './run.js';

/**
 * `node dist/test/runner/main.js parts|system|long [--resume] [prefix …]`: runs the test files of a tier, or those whose paths begin with a
 * prefix, and prints what failed and how much passed. With `--resume`, a process that has passed with this build does not run again,
 * and one that has failed repeats its seeds.
 */
const { positionals, values: flags } = parseArgs({ allowPositionals: true, options: { resume: { type: 'boolean' } } });
const [tier, ...prefixes] = positionals as [Tier, ...string[]];
if (!TIERS.includes(tier)) throw new Error(`Which tests: ${TIERS.join(', ')}?`);

/** Fixed, so that the load beside a test is the same in each run. Tests of clusters wait for processes and elections half of the time. */
const concurrency = tier === 'system' ? 2 * availableParallelism() : availableParallelism() + 1;
const SLOWEST = 15;

const processes = processesOf(tier, prefixes.length > 0 ? prefixes : undefined);
if (processes.length === 0) throw new Error(`No test of ${tier} begins with ${prefixes.join(' or ')}`);
if (tier === 'long') process.stdout.write(missingPrograms());
const journal = new Journal(OUTPUT, tier, readFileSync(`${TESTS}../.sources`, 'utf8'));
const earlier = flags.resume === true ? journal.results() : null;
const finished: Finished[] = [];
const beganMs = performance.now();

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => {
    endAll();
    process.exit(1);
  });
}

async function runInTurn(...some: readonly TestProcess[]): Promise<void> {
  for (const next of some) {
    const known = earlier?.get(next.name);
    const result = known?.fail === 0 ? known : await run(next, tier === 'long', known?.firstSeed);
    if (result !== known) journal.add(result);
    finished.push(result);
    if (result.fail > 0) process.stdout.write(`\nFAILED ${result.name}\n${result.failures}\n`);
    else for (const line of result.skipped) process.stdout.write(`SKIPPED ${result.name}: ${line}\n`);
  }
}

const idlePhase = runInTurn(...processes.filter(({ name }) => needsIdleMachine(name)));
const waiting = processes.filter(({ name }) => !needsIdleMachine(name));

/** The first lane begins with the simulated tests, which use the processor time that the others leave. */
async function work(lane: number): Promise<void> {
  do {
    const at = lane === 0 ? waiting.findIndex(({ name }) => isSimulated(name)) : -1;
    if (at === -1) await idlePhase;
    await runInTurn(...waiting.splice(Math.max(at, 0), 1));
  } while (waiting.length > 0);
}

await Promise.all(Array.from({ length: concurrency }, (_, lane) => work(lane)));

const sum = (count: (result: Finished) => number): number =>
  finished.reduce((total, result) => total + count(result), 0);
const seeds = sumSeeds(finished.flatMap((result) => result.seeds));
const lack = prefixes.length === 0 ? lackOfBreadth(tier, seeds) : null;
if (seeds.fixed + seeds.drawn > 0) process.stdout.write(`# ${seedsComment(seeds)}\n`);
if (lack !== null) process.stdout.write(`\nFAILED the breadth of the sweeps\n${lack}\n`);
const [pass, fail] = [sum((result) => result.pass), sum((result) => result.fail) + Number(lack !== null)];
const times = finished.flatMap((result) => result.times).sort((a, b) => b.seconds - a.seconds);
const column = (seconds: number): string => `${seconds.toFixed(1).padStart(7)} s`;
const lines = times.map(({ cpuSeconds, file, seconds }) => `# ${column(seconds)} ${column(cpuSeconds)} CPU  ${file}\n`);
const list = `${OUTPUT}/${tier}-times.txt`;
writeFileSync(list, lines.join(''));
const took = ((performance.now() - beganMs) / 1000).toFixed(0);
const cpu = times.reduce((total, { cpuSeconds }) => total + cpuSeconds, 0).toFixed(0);
process.stdout.write(`# ${times.length} files in ${took} s and ${cpu} s of CPU; the slowest (all are in ${list}):\n`);
process.stdout.write(lines.slice(0, SLOWEST).join(''));
process.stdout.write(`# { total: ${pass + fail}, pass: ${pass}${fail === 0 ? '' : `, fail: ${fail}`} }\n`);
process.exitCode = fail === 0 ? 0 : 1;
