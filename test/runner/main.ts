import { availableParallelism } from 'node:os';
import { processesOf, TIERS, type Tier } from './files.js';
import { endAll, run, type Finished } from './run.js';

/**
 * `node dist/test/runner/main.js parts|system|long [prefix …]`: runs the test files of a tier, or those whose paths begin with a
 * prefix, and prints what failed and how much passed.
 */
const [tier, ...prefixes] = process.argv.slice(2) as [Tier, ...string[]];
if (!TIERS.includes(tier)) throw new Error(`Which tests: ${TIERS.join(', ')}?`);

/** Fixed, so that the load beside a test is the same in each run. Tests of clusters wait for processes and elections half of the time. */
const concurrency = tier === 'system' ? 2 * availableParallelism() : availableParallelism() + 1;
const SLOWEST = 10;

const waiting = processesOf(tier).filter(
  (name) => prefixes.length === 0 || prefixes.some((prefix) => name.startsWith(prefix)),
);
if (waiting.length === 0) throw new Error(`No test of ${tier} begins with ${prefixes.join(' or ')}`);
const finished: Finished[] = [];
const beganMs = performance.now();

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => {
    endAll();
    process.exit(1);
  });
}

async function work(): Promise<void> {
  for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
    const result = await run(next, tier === 'long');
    finished.push(result);
    if (result.fail > 0) process.stdout.write(`\nFAILED ${result.name}\n${result.failures}\n`);
    else for (const line of result.skipped) process.stdout.write(`SKIPPED ${result.name}: ${line}\n`);
  }
}

await Promise.all(Array.from({ length: concurrency }, work));

const sum = (count: (result: Finished) => number): number =>
  finished.reduce((total, result) => total + count(result), 0);
const [pass, fail] = [sum((result) => result.pass), sum((result) => result.fail)];
const slowest = [...finished].sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
const lines = slowest.map(({ name, seconds }) => `# ${seconds.toFixed(1).padStart(6)} s  ${name}\n`);
const took = ((performance.now() - beganMs) / 1000).toFixed(0);
process.stdout.write(`# the slowest of ${finished.length} processes, in ${took} s:\n${lines.join('')}`);
process.stdout.write(`# { total: ${pass + fail}, pass: ${pass}${fail === 0 ? '' : `, fail: ${fail}`} }\n`);
process.exitCode = fail === 0 ? 0 : 1;
