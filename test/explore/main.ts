/** The explorer's command line. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { explore, isFailure, replayCommand, type Verdict } from './explore.js';
import { sequencesOf } from './sequences.js';

const USAGE = `npm run explore -- [options]             runs all sequences of one length
npm run explore -- [--logs] <events>     replays one sequence, such as: mixed stop:n3 wipe:n1

  --depth <n>       the length (default: 2)
  --match <regex>   only the sequences that match
  --slice <i/n>     only every n-th sequence, beginning with the i-th
  --offset <n>      skips so many sequences of the slice, to go on with an earlier run
  --seconds <n>     begins no sequence after this time
  --jobs <n>        divides the slice among n processes
  --seed <n>        other timeouts and ids (default: 1)
  --all             also prints the sequences that pass, with the advice that they needed
  --list            prints the sequences, and runs none
  --logs            adds the replicas' logs to a replay
`;
/** A sweep cuts the details of a failure to this length. A replay prints them whole. */
const DETAIL_CHARS_MAX = 600;

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    depth: text,
    match: text,
    slice: text,
    offset: text,
    seconds: text,
    jobs: text,
    seed: text,
    list: flag,
    all: flag,
    logs: flag,
    help: flag,
  },
});

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function integerOf(name: string, value: string | undefined, fallback: number, least = 1): number {
  if (value === undefined) return fallback;
  if (/^\d+$/.test(value) && Number(value) >= least) return Number(value);
  throw new Error(`--${name} needs an integer of at least ${least}, not ${value}`);
}

const seed = integerOf('seed', values.seed, 1);
const jobs = integerOf('jobs', values.jobs, 1);
const [slice = 1, slices = 1] = (values.slice ?? '1/1').split('/').map((part) => integerOf('slice', part, 1));
if (slice > slices) throw new Error(`There is no slice ${slice} of ${slices}`);

function chosen(): readonly string[] {
  const pattern = new RegExp(values.match ?? '');
  const all = sequencesOf(integerOf('depth', values.depth, 2)).filter((sequence) => pattern.test(sequence));
  return all.filter((_, at) => at % slices === slice - 1).slice(integerOf('offset', values.offset, 0, 0));
}

async function replay(sequence: string): Promise<boolean> {
  const verdict = await explore(sequence, { seed, trace: print, hasLogs: values.logs });
  print(`${verdict.outcome} ${verdict.detail.replaceAll(' | ', '\n  ')}`);
  return !isFailure(verdict);
}

async function sweep(): Promise<boolean> {
  const sequences = chosen();
  const endMs = performance.now() + 1000 * integerOf('seconds', values.seconds, Infinity);
  const verdicts: Verdict[] = [];
  Error.stackTraceLimit = 0; // Replicas create many errors, and a replay shows the stack of the one that matters.
  // An error in a replica's timer ends the process.
  process.on('uncaughtExceptionMonitor', () =>
    print(`CRASH ${sequences[verdicts.length]} (offset ${verdicts.length})`),
  );
  for (const sequence of sequences) {
    if (performance.now() > endMs) break;
    const verdict = await explore(sequence, { seed });
    verdicts.push(verdict);
    if (values.all === true && !isFailure(verdict)) print(`ok ${sequence} => ${verdict.outcome}: ${verdict.detail}`);
    if (isFailure(verdict))
      print(`FAIL ${sequence} => ${verdict.outcome}: ${verdict.detail.slice(0, DETAIL_CHARS_MAX)}`);
  }
  const counts = new Map<string, number>();
  for (const { outcome } of verdicts) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  const { system, user } = process.cpuUsage();
  const tally = [...counts].map(([outcome, count]) => `${count} ${outcome}`).join(', ');
  print(
    `${verdicts.length} of ${sequences.length} sequences in ${Math.round((system + user) / 1e6)} s of CPU: ${tally}`,
  );
  const failure = verdicts.find(isFailure);
  if (failure !== undefined) print(`To replay: ${replayCommand(failure.sequence)} --seed ${seed}`);
  return failure === undefined;
}

/** Later options override earlier ones, so each process gets this one's arguments and a finer slice. */
async function sweepInProcesses(): Promise<boolean> {
  const offset = Math.floor(integerOf('offset', values.offset, 0, 0) / jobs);
  const codes = await Promise.all(
    Array.from({ length: jobs }, async (_, job) => {
      const own = ['--jobs=1', `--slice=${slice + job * slices}/${slices * jobs}`, `--offset=${offset}`];
      const child = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1), ...own], {
        stdio: 'inherit',
      });
      return ((await once(child, 'exit')) as [number | null])[0];
    }),
  );
  return codes.every((code) => code === 0);
}

if (values.help === true) process.stdout.write(USAGE);
else if (values.list === true) print(chosen().join('\n'));
else {
  const run = positionals.length > 0 ? replay(positionals.join(' ')) : jobs > 1 ? sweepInProcesses() : sweep();
  process.exitCode = (await run) ? 0 : 1;
}
