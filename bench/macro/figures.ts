// Runs the benchmarks that bench/README.md names in its `<!-- figures: program arguments -->` blocks, one after another,
// and replaces the content of each block with the command and the tables that it printed. Then it writes the block
// `run`, and the tables and picture of the project's README. `--all` also runs the page's other benchmarks, whose tables go
// only into the report in .out/figures/. Exits with 1 if equal workloads disagree, or if a figure of the README has a mark
// or too wide a spread.
//
// Results are kept per commit in .out/figures/, so a second call measures only the missing programs and those that it
// names. The pages are written once every chosen block has a result.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { disturbanceOf } from '../../src/lab/workload/disturbance.js';
import { describeMachine } from '../../src/lab/workload/machine.js';
import { readMachineTime } from '../../src/lab/workload/meter.js';
import { checkUsage, hasFlag } from '../arguments.js';
import {
  commandsOf,
  figuresOf,
  fillBlocks,
  MICRO_SUMMARY,
  otherCommandsOf,
  programOf,
  refusalOf,
  tablesOf,
  wordsOf,
  type Result,
} from './blocks.js';
import { OUTPUT } from './engine-load.js';
import { PICTURE } from './headline.js';
import { userUs } from './processes.js';

const named = checkUsage('[--all] [programs such as peers/main or idle …]');
const refusal = refusalOf(process.versions.node);
if (refusal !== null) {
  process.stderr.write(`${refusal}\n`);
  process.exit(2);
}

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const PAGES = ['bench/README.md', 'README.md'];

function git(...args: string[]): string {
  return spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' }).stdout.trim();
}

/** Runs a program; returns null if it failed. */
function measure(command: string): Result | null {
  process.stderr.write(`${wordsOf(command).join(' ')}\n`);
  const before = { machine: readMachineTime(), userUs: userUs(process.pid) };
  const { status, stdout } = spawnSync(process.execPath, wordsOf(command), {
    cwd: ROOT,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const after = readMachineTime();
  const disturbance =
    before.machine && after && disturbanceOf(before.machine, after, userUs(process.pid) - before.userUs);
  return status === 0 && tablesOf(stdout).length > 0 ? { stdout, disturbance } : null;
}

const changed = git('status', '--porcelain', '--untracked-files=no', '--', '.', ':!*.md', `:!${PICTURE}`);
if (changed !== '')
  throw new Error(`The figures must be those of a commit, but these files differ from it:\n${changed}`);
const commit = git('rev-parse', '--short=8', 'HEAD');
const file = join(OUTPUT, 'figures', `${commit}.json`);
mkdirSync(join(OUTPUT, 'figures'), { recursive: true });
const results = new Map(existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as [string, Result][]) : []);

const listing = readFileSync(join(ROOT, 'bench/README.md'), 'utf8');
const commands = [...commandsOf(listing), MICRO_SUMMARY, ...(hasFlag('all') ? otherCommandsOf(listing) : [])];
const unknown = named.find((program) => !commands.some((command) => programOf(command) === program));
if (unknown !== undefined) throw new Error(`No chosen command runs ${unknown}; --all adds the other benchmarks`);
const failed: string[] = [];
for (const command of commands) {
  if (results.has(command) && !named.includes(programOf(command))) continue;
  const result = measure(command);
  if (result === null) failed.push(command);
  else writeFileSync(file, JSON.stringify([...results.set(command, result)]));
}
if (failed.length > 0)
  throw new Error(`No page was written, because these failed: ${failed.join('; ')}. Call again to repeat only those.`);

const { cores, cpu, date, memoryGiB, node } = describeMachine();
const { contents, differing, doubts, picture, report } = figuresOf({
  commit,
  date: date.slice(0, 10),
  machine: `${cpu}, ${cores} cores, ${memoryGiB} GiB, Node ${node}`,
  results: new Map(commands.flatMap((command) => [...results].filter(([known]) => known === command))),
});
for (const page of PAGES.map((name) => join(ROOT, name)))
  writeFileSync(page, fillBlocks(readFileSync(page, 'utf8'), contents));
writeFileSync(join(ROOT, PICTURE), picture);
writeFileSync(join(OUTPUT, 'figures', `${commit}.md`), report);
spawnSync(join(ROOT, 'node_modules/.bin/oxfmt'), PAGES, { cwd: ROOT, stdio: 'ignore' });
if (doubts.length > 0) {
  const advice =
    'The pages were written, but these figures are unfit to publish. Call again with the names of their programs.';
  process.stderr.write(`${[advice, ...doubts].join('\n  ')}\n`);
  process.exitCode = 1;
}
if (differing.length > 0) {
  process.stderr.write(`These workloads differ by more than their spreads: ${differing.join('; ')}\n`);
  process.exitCode = 1;
}
