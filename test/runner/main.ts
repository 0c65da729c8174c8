import { setMaxListeners } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { lackOfBreadth, seedsComment, sumSeeds } from './breadth.js';
import { ciFiles, isSimulated, needsIdleMachine, processesOf, TIERS, type TestProcess, type Tier } from './files.js';
import { Ledger } from './ledger.js';
import { missingPrograms } from './programs.js';
import { Progress } from './progress.js';
import { record } from './recorded-times.js';
import { digestOf, OUTPUT, run, type Finished } from './run.js';
import { searchJobs, searchReport, type Job } from './search.js';

/** `node dist/test/runner/main.js <tier> [option …] [prefix …]` runs the test files of a tier. test/README.md explains the options. */
const { positionals, values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: 'string' },
    minutes: { type: 'string' },
    record: { type: 'boolean' },
    report: { type: 'boolean' },
    resume: { type: 'boolean' },
  },
});
const [tier, ...prefixes] = positionals as [Tier, ...string[]];
if (!TIERS.includes(tier)) throw new Error(`Which tests: ${TIERS.join(', ')}?`);
if (tier !== 'search' && (flags.minutes ?? flags.report) !== undefined)
  throw new Error('--minutes and --report are options of the search');
if (flags.record === true && tier !== 'quick' && tier !== 'system')
  throw new Error("--record is an option of CI's tiers");

const CORES = availableParallelism();
/** Fixed, so that the load beside a test is the same in each run. Tests of clusters wait for processes and elections half of the time. */
const LANES: Readonly<Record<Tier, number>> = { quick: CORES + 1, system: 2 * CORES, long: CORES + 1, search: CORES };
/** Within the range of a timer. */
const MINUTES_MAX = 30_000;
const SLOWEST = 15;

const lanes = Number(flags.jobs ?? LANES[tier]);
if (!Number.isInteger(lanes) || lanes < 1) throw new Error('--jobs takes a positive integer');
const minutes = flags.minutes === undefined ? null : Number(flags.minutes);
if (minutes !== null && !(minutes > 0 && minutes <= MINUTES_MAX))
  throw new Error(`--minutes takes a positive number up to ${MINUTES_MAX}`);
const givenSeed = process.env['KVORUM_TEST_SEED'];
const isWhole = prefixes.length === 0;
const processes = processesOf(tier, prefixes);
if (processes.length === 0) throw new Error(`No test of ${tier} begins with ${prefixes.join(' or ')}`);

const ledger = new Ledger(process.env['KVORUM_TEST_LEDGER'] ?? `${OUTPUT}/ledger`, tier, digestOf);
const progress = new Progress(tier === 'search' ? null : processes.length);
const stop = new AbortController();
setMaxListeners(lanes + 1, stop.signal);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => {
    process.exitCode = 1;
    stop.abort();
  });
}

const FAILURE_LINES = 15;

function comment(...lines: readonly string[]): void {
  for (const line of lines) process.stdout.write(`# ${line}\n`);
}

async function runJob([next, firstSeed]: Job): Promise<void> {
  if (stop.signal.aborted) return;
  const result = await progress.during(next.name, run(next, tier, firstSeed, stop.signal));
  if (result === null) return;
  ledger.add(result);
  progress.add(result);
}

async function runInTurn(some: readonly TestProcess[]): Promise<void> {
  const seed = Number(givenSeed ?? 1);
  for (const next of some) {
    const known = flags.resume === true ? ledger.passes(next).find(({ firstSeed }) => firstSeed === seed) : undefined;
    if (known === undefined) await runJob([next, seed]);
    else progress.add(known, true);
  }
}

async function runFixed(): Promise<void> {
  const idlePhase = runInTurn(processes.filter(({ name }) => needsIdleMachine(name)));
  const waiting = processes.filter(({ name }) => !needsIdleMachine(name));
  // The first lane begins with the simulated tests, which use the processor time that the others leave.
  const work = async (lane: number): Promise<void> => {
    do {
      const at = lane === 0 ? waiting.findIndex(({ name }) => isSimulated(name)) : -1;
      if (at === -1) await idlePhase;
      await runInTurn(waiting.splice(Math.max(at, 0), 1));
    } while (waiting.length > 0);
  };
  await Promise.all([idlePhase, ...Array.from({ length: lanes }, (_, lane) => work(lane))]);
}

async function runSearch(): Promise<void> {
  if (minutes !== null) setTimeout(() => stop.abort(), minutes * 60_000).unref();
  const jobs =
    givenSeed === undefined
      ? searchJobs(processes, ledger, minutes !== null)
      : processes.map((each): Job => [each, Number(givenSeed)]).values();
  const latest = new Map<TestProcess, Promise<void>>();
  const work = async (): Promise<void> => {
    for (const job of jobs) {
      if (stop.signal.aborted) return;
      // Two runs of one process would share their output and directories.
      const ended = Promise.resolve(latest.get(job[0])).then(() => runJob(job));
      latest.set(job[0], ended);
      await ended;
    }
  };
  await Promise.all(Array.from({ length: lanes }, work));
}

function printTimes(finished: readonly Finished[]): void {
  const times = finished.flatMap((result) => result.times).sort((a, b) => b.seconds - a.seconds);
  const column = (seconds: number): string => `${seconds.toFixed(1).padStart(7)} s`;
  const lines = times.map(({ cpuSeconds, file, seconds }) => `${column(seconds)} ${column(cpuSeconds)} CPU  ${file}`);
  const list = `${OUTPUT}/${tier}-times.txt`;
  mkdirSync(OUTPUT, { recursive: true });
  writeFileSync(list, `${lines.join('\n')}\n`);
  const cpu = times.reduce((total, { cpuSeconds }) => total + cpuSeconds, 0).toFixed(0);
  comment(
    `${process.uptime().toFixed(0)} s, and ${cpu} s of CPU; the slowest files (all are in ${list}):`,
    ...lines.slice(0, SLOWEST),
  );
}

function printSummary(finished: readonly Finished[]): void {
  const sum = (name: 'pass' | 'fail'): number => finished.reduce((total, result) => total + result[name], 0);
  const seeds = sumSeeds(finished.flatMap((result) => result.seeds));
  if (seeds.fixed + seeds.drawn > 0) comment(seedsComment(seeds));
  const narrow = isWhole ? lackOfBreadth(tier, seeds) : null;
  // The ledger, not one run, decides whether the search is complete.
  const lack = tier === 'search' ? null : stop.signal.aborted ? 'The run was interrupted' : narrow;
  // The end of each failure is repeated, because a CI server may keep only the end of the output.
  for (const { fail, failures, name } of finished)
    if (fail > 0)
      process.stdout.write(`${failures.trimEnd().split('\n').slice(-FAILURE_LINES).join('\n')}\nFAILED ${name}\n`);
  if (lack !== null) process.stdout.write(`FAILED: ${lack}\n`);
  const [pass, fail] = [sum('pass'), sum('fail') + Number(lack !== null)];
  comment(`{ total: ${pass + fail}, pass: ${pass}${fail === 0 ? '' : `, fail: ${fail}`} }`);
  if (fail > 0) process.exitCode = 1;
}

if (flags.report !== true) {
  if (tier === 'long') process.stdout.write(missingPrograms());
  comment(
    `${tier}: ${new Set(processes.flatMap(({ files }) => files)).size} files in ${processes.length} processes, ${lanes} at a time`,
  );
  await (tier === 'search' ? runSearch() : runFixed());
  printTimes(progress.finished);
  printSummary(progress.finished);
  const passed = progress.finished.filter(({ fail }) => fail === 0);
  if (flags.record === true)
    record(
      passed.flatMap(({ times }) => times),
      ciFiles(),
    );
}
if (tier === 'search') {
  const { isCovered, lines, openFailures } = searchReport(processes, ledger, isWhole);
  comment(...lines);
  if (minutes === null ? !isCovered : openFailures > 0) process.exitCode = 1;
}
