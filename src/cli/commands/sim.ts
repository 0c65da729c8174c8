import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { hasLeader } from '../../base/engines.js';
import { KvorumError } from '../../base/errors/error.js';
import type { SeedViolation } from '../../lab/sim/job.js';
import { runCaught } from '../../lab/sim/job.js';
import { drawPlan, type DrawOptions } from '../../lab/sim/plan/draw/index.js';
import { FAULT_CLASSES, parseFaults, type FaultClass } from '../../lab/sim/plan/faults.js';
import { formatPlanFile, loadPlanFile } from '../../lab/sim/plan/file.js';
import { SIMULATED_ENGINES, type Plan, type SimulatedEngine } from '../../lab/sim/plan/plan.js';
import { runPlan, type FoundViolation, type RunResult } from '../../lab/sim/run.js';
import { Trace } from '../../lab/sim/runner/trace.js';
import { Sweep, type SweepResult } from '../../lab/sim/sweep.js';
import { ProgressLine } from '../output/sim-progress.js';
import { printSummary, summaryDocument } from '../output/sim-summary.js';
import { printJson } from '../output/json.js';
import { shellWord } from '../../base/shell.js';

const EXAMPLES = `
Fault classes: ${FAULT_CLASSES.join(', ')}.

Examples:
  $ kvorum sim                                          # seeds 1 to 100, all faults
  $ kvorum sim --seeds 1..100000 --minutes 10           # as many of them as ten minutes allow
  $ kvorum sim --seeds 7..7 --trace                     # what happens in one world, event by event
  $ kvorum sim --engine causal --seeds 1..1000          # groups without a leader
  $ kvorum sim --engine lww --merge                     # counters, hashes and sets that merge
  $ kvorum sim --engine semisync                        # a leader, followers and a write quorum
  $ kvorum sim --mixed --engine semisync                # all features at once
  $ kvorum sim --calm                                   # planned work, during which no request may fail
  $ kvorum sim --repair --engine lww                    # lost and damaged disks, repaired without an operator
  $ kvorum sim --faults crash,power,-rot --replicas 5
  $ kvorum sim --plan sim-failures/seed-123.json        # replay what a failure was reduced to

Exit code 9 if an invariant is violated; the output has the command that replays it.
The source tree describes the simulator in src/lab/sim/README.md.`;

/** The interval, in seeds, at which one seed runs twice to check determinism. */
const DETERMINISM_EVERY = 25;
const SHRINK_RUNS_MAX = 600;
const SHRINK_TIME_MAX_MS = 60_000;
const SEED_MAX = 0xffff_ffff;

interface SimFlags {
  readonly engine: SimulatedEngine;
  readonly seeds: SeedRange;
  readonly faults: FaultClass[];
  readonly replicas?: number;
  readonly idle?: true;
  readonly expiry?: true;
  readonly transactions?: true;
  readonly placed?: true;
  readonly splits?: true;
  readonly repair?: true;
  readonly mixed?: true;
  readonly calm?: true;
  readonly merge?: true;
  readonly regions?: number;
  readonly minutes?: number;
  readonly jobs: number;
  readonly trace?: true;
  readonly checkDeterminism?: true;
  readonly shrink: boolean;
  readonly keepGoing?: true;
  readonly plan?: string;
  readonly out: string;
}

interface SeedRange {
  readonly first: number;
  readonly last: number;
}

/** `kvorum sim`: runs seeds of the deterministic simulator, or replays a plan. */
export function simCommand(): Command {
  return new Command('sim')
    .description('Simulate whole clusters on virtual time with injected faults, and check all invariants')
    .addOption(new Option('--engine <engine>', 'engine of the keyspace').choices(SIMULATED_ENGINES).default('raft'))
    .addOption(
      new Option('--seeds <a..b>', 'seeds to run: 7, 1..1000, or 1.. until --minutes have passed')
        .argParser(parseSeeds)
        .default({ first: 1, last: 100 }, '1..100'),
    )
    .addOption(
      new Option('--faults <list>', 'fault classes: all, none, or names; a leading dash excludes one')
        .argParser(readFaults)
        .default(parseFaults('all'), 'all'),
    )
    .option('--replicas <n>', 'initial number of replicas (default: random)', numberBetween(1, 9))
    .option('--idle', 'include idle periods, in which the group quiesces (raft, lww, causal)')
    .option('--expiry', 'some clients write keys that expire (raft, semisync)')
    .option('--transactions', 'some clients run transactions and scripts, others watch their keys (raft, semisync)')
    .option('--placed', 'place partitions on subsets of the replicas, in regions that fail as a whole')
    .option('--splits', 'like --placed, with online splits')
    .option('--repair', 'disks are lost and damaged, and the cluster repairs them; also with --placed or --mixed')
    .addOption(
      new Option(
        '--mixed',
        'sessions, watches, locks, transactions and expiry, while the keyspace is split, moved and dropped',
      ).conflicts(['idle', 'expiry', 'placed', 'splits', 'regions']),
    )
    .addOption(
      new Option('--calm', 'no faults, but overlapping planned operations, during which no request may fail').conflicts(
        ['faults', 'idle', 'expiry', 'transactions', 'placed', 'splits', 'repair', 'mixed', 'regions'],
      ),
    )
    .addOption(
      new Option(
        '--merge',
        'the keyspace merges counters, hashes and sets (lww, causal); also with --mixed or --calm',
      ).conflicts(['placed', 'splits']),
    )
    .option('--regions <n>', 'spread the replicas over this many regions (default: none)', numberBetween(1, 9))
    .option('--minutes <m>', 'start no more seeds after this time', positiveNumber)
    .option('--jobs <n>', 'worker threads', numberBetween(1, 256), availableParallelism())
    .option('--trace', 'print every event (one seed, or a plan)')
    .option('--check-determinism', `run every seed twice, not only every ${DETERMINISM_EVERY}th`)
    .option('--no-shrink', 'do not shrink a failure to a minimal plan')
    .option('--keep-going', 'count violations instead of stopping at the first')
    .option('--plan <file>', 'replay this plan instead of seeds')
    .option('--out <dir>', 'directory for the plans of failures', 'sim-failures')
    .addHelpText('after', EXAMPLES)
    .action((flags: SimFlags, command: Command) => run(flags, command.optsWithGlobals()['output'] === 'json'));
}

function parseSeeds(text: string): SeedRange {
  const [, first = '', range, last = ''] = /^(\d+)(\.\.(\d*))?$/.exec(text) ?? [];
  const from = Number(first);
  const to = range === undefined ? from : last === '' ? SEED_MAX : Number(last);
  if (first === '' || from > to || to > SEED_MAX) throw new InvalidArgumentError('write 7, 1..1000 or 1..');
  return { first: from, last: to };
}

function readFaults(text: string): FaultClass[] {
  try {
    return parseFaults(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

function numberBetween(low: number, high: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!Number.isInteger(value) || value < low || value > high) {
      throw new InvalidArgumentError(`a whole number from ${low} to ${high}`);
    }
    return value;
  };
}

function positiveNumber(text: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new InvalidArgumentError('a number above 0');
  return value;
}

async function run(flags: SimFlags, json: boolean): Promise<void> {
  const { first, last } = flags.seeds;
  if (flags.idle !== undefined && flags.engine === 'semisync') {
    throw new KvorumError('usage', '--idle is for --engine raft, lww or causal: semisync groups never quiesce');
  }
  const isOrdered = hasLeader(flags);
  if ((flags.expiry ?? flags.transactions) !== undefined && !isOrdered) {
    throw new KvorumError('usage', '--expiry and --transactions are for --engine raft or semisync');
  }
  if (flags.merge !== undefined && isOrdered) throw new KvorumError('usage', '--merge is for --engine lww or causal');
  if (flags.merge !== undefined && flags.repair !== undefined && flags.mixed === undefined) {
    throw new KvorumError('usage', '--merge with --repair needs --mixed');
  }
  if (flags.plan !== undefined) return runOne(flags, loadPlanFile(flags.plan).plan, json);
  if (flags.trace !== undefined) {
    if (first !== last) throw new KvorumError('usage', '--trace shows one seed: --seeds 7..7');
    return runOne(flags, drawPlan(first, drawOptions(flags)), json);
  }
  if (last === SEED_MAX && flags.minutes === undefined) {
    throw new KvorumError('usage', 'Seeds without an end need --minutes');
  }
  return sweep(flags, json);
}

function drawOptions(flags: SimFlags): DrawOptions {
  const { calm, engine, expiry, faults, idle, merge, mixed, placed, regions, repair, replicas, splits, transactions } =
    flags;
  return { calm, engine, expiry, faults, replicas, idle, merge, mixed, placed, regions, repair, splits, transactions };
}

/** Runs one plan in the current thread. */
async function runOne(flags: SimFlags, plan: Plan, json: boolean): Promise<void> {
  const result = flags.trace === undefined ? await runCaught(plan, true) : await runTraced(plan);
  const { hash, statistics, violation } = result;
  if (json) printJson({ schemaVersion: 1, ok: violation === null, hash, violation, statistics });
  else if (flags.trace === undefined) printSummary(statistics, null);
  if (violation !== null) throw broken(violation, flags.plan === undefined ? [] : [replayOfPlan(flags.plan)]);
}

function runTraced(plan: Plan): Promise<RunResult> {
  const trace = new Trace((line) => process.stdout.write(`${line}\n`));
  return runPlan(plan, {
    observers: [trace.observer],
    onWorld: ({ time }) => trace.use(time),
    onClient: (client, line) => trace.print(client, line),
    onStrike: ({ nemesis, options }) => trace.print('nemesis', `${nemesis} ${JSON.stringify(options)}`),
  });
}

async function sweep(flags: SimFlags, json: boolean): Promise<void> {
  const progress = new ProgressLine(process.stderr);
  const sweep = new Sweep({
    firstSeed: flags.seeds.first,
    lastSeed: flags.seeds.last,
    draw: drawOptions(flags),
    determinismEvery: flags.checkDeterminism === undefined ? DETERMINISM_EVERY : 1,
    jobs: flags.jobs,
    keepGoing: flags.keepGoing !== undefined,
    timeMaxMs: (flags.minutes ?? Infinity) * 60_000,
    onProgress: (each) => progress.show(each),
  });
  const stop = (): void => void sweep.stop();
  process.once('SIGINT', stop);
  try {
    const result = await sweep.run();
    progress.end();
    const [violation] = result.violations;
    if (violation === undefined) return print(flags, result, [], json);
    const replay = [replayOfSeed(flags, violation.seed)];
    replay.push(...(await saveFailure(flags, sweep, violation)));
    print(flags, result, replay, json);
    throw broken(violation, json ? [] : replay);
  } finally {
    process.off('SIGINT', stop);
    await sweep.close();
  }
}

function print(flags: SimFlags, result: SweepResult, replay: readonly string[], json: boolean): void {
  if (json) printJson(summaryDocument(flags.engine, result, replay));
  else printSummary(result.statistics, result);
}

/** Shrinks a failure (unless --no-shrink) and saves its plan. Returns the command that replays it. */
async function saveFailure(flags: SimFlags, sweep: Sweep, violation: SeedViolation): Promise<string[]> {
  const { detail, invariant, seed } = violation;
  const drawn = drawPlan(seed, drawOptions(flags));
  let plan = drawn;
  let about = `seed ${seed}: ${invariant}: ${detail}`;
  if (flags.shrink) {
    process.stderr.write(`seed ${seed}: ${invariant}; reducing it, up to ${SHRINK_TIME_MAX_MS / 1000} s\n`);
    const limits = { runsMax: SHRINK_RUNS_MAX, timeMaxMs: SHRINK_TIME_MAX_MS };
    const shrunk = await sweep.shrink({ plan: drawn, invariant, ...limits });
    if (shrunk.violation !== null) {
      plan = shrunk.plan;
      about = `seed ${seed}, reduced in ${shrunk.runs} runs: ${invariant}: ${shrunk.violation.detail}`;
    }
  }
  mkdirSync(flags.out, { recursive: true });
  const path = join(flags.out, `seed-${seed}.json`);
  writeFileSync(path, formatPlanFile({ about, plan }));
  return [replayOfPlan(path)];
}

function replayOfSeed(flags: SimFlags, seed: number): string {
  const { engine, expiry, faults, idle, placed, regions, replicas, splits, transactions } = flags;
  const restricted = faults.length === FAULT_CLASSES.length ? '' : ` --faults ${faults.join(',') || 'none'}`;
  const fixed = replicas === undefined ? '' : ` --replicas ${replicas}`;
  const still = idle === undefined ? '' : ' --idle';
  const expires = expiry === undefined ? '' : ' --expiry';
  const transacts = transactions === undefined ? '' : ' --transactions';
  const places = placed === undefined ? '' : ' --placed';
  const divides = splits === undefined ? '' : ' --splits';
  const mixes = flags.mixed === undefined ? '' : ' --mixed';
  const calm = flags.calm === undefined ? '' : ' --calm';
  const merges = flags.merge === undefined ? '' : ' --merge';
  const repairs = flags.repair === undefined ? '' : ' --repair';
  const apart = regions === undefined ? '' : ` --regions ${regions}`;
  return `kvorum sim --engine ${engine} --seeds ${seed}..${seed}${restricted}${fixed}${still}${expires}${transacts}${places}${divides}${mixes}${calm}${merges}${repairs}${apart}`;
}

function replayOfPlan(path: string): string {
  return `kvorum sim --plan ${shellWord(path)}`;
}

function broken({ atMs, detail, event, invariant }: FoundViolation, replay: readonly string[]): KvorumError {
  for (const line of replay) process.stderr.write(`replay: ${line}\n`);
  return new KvorumError('check_failed', `${invariant}, at ${atMs.toFixed(3)} ms, event ${event}: ${detail}`);
}
