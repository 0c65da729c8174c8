// Runs the benchmarks that bench/README.md names in its `<!-- figures: program arguments -->` blocks, one after another,
// and replaces the content of each block with the command and the tables that it printed. Then it writes the blocks
// `run` and `agreement`, and the block `headline` of the project's README. Exits with 1 if equal workloads disagree.
//
// Results are kept per commit in .out/figures/, so a second call measures only the missing programs and those that it
// names. The pages are written once every block has a result, so they never mix commits.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { disturbanceOf, type Disturbance } from '../../src/lab/workload/disturbance.js';
import { describeMachine } from '../../src/lab/workload/machine.js';
import { readMachineTime } from '../../src/lab/workload/meter.js';
import { checkUsage } from '../arguments.js';
import { agreementOf } from './agreement.js';
import { OUTPUT } from './engine-load.js';
import { headlineOf } from './headline.js';
import { formatRows, type Rates, type Row } from './output.js';
import { userUs } from './processes.js';

const named = checkUsage('[programs such as peers/main or idle …]');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const PAGES = ['bench/README.md', 'README.md'];
const BLOCK = /(<!-- figures: (.+?) -->\n)[^]*?(<!-- end -->)/g;
const TABLE = /(?:^\|.*\n)+/gm;
/** The blocks that are derived from the results of others. */
const DERIVED = ['run', 'agreement', 'headline'];

interface Result {
  readonly stdout: string;
  readonly disturbance: Disturbance | null;
}

function git(...args: string[]): string {
  return spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' }).stdout.trim();
}

const programOf = (command: string): string => command.split(' ')[0] ?? '';
const wordsOf = (command: string): string[] => [
  `dist/bench/macro/${programOf(command)}.js`,
  ...command.split(' ').slice(1),
];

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
  return status === 0 && stdout.match(TABLE) !== null ? { stdout, disturbance } : null;
}

/** The lines of JSON that `print` puts after each table. */
function documentsOf({ stdout }: Result): { readonly rows?: readonly Row[]; readonly rates?: Rates }[] {
  return (stdout.match(/^\{.*\}$/gm) ?? []).map((line) => JSON.parse(line) as object);
}

function contentOf(command: string, { disturbance, stdout }: Result): string {
  const percent = Math.round(100 * ((disturbance?.others ?? 0) + (disturbance?.steal ?? 0)));
  const mark = disturbance?.isDisturbed === true ? ` **Disturbed**: other work took ${percent} % of the machine.` : '';
  return [`\`node ${wordsOf(command).join(' ')}\`${mark}\n`, ...(stdout.match(TABLE) ?? [])].join('\n');
}

const changed = git('status', '--porcelain', '--untracked-files=no', '--', '.', ':!*.md');
if (changed !== '')
  throw new Error(`The figures must be those of a commit, but these files differ from it:\n${changed}`);
const commit = git('rev-parse', '--short=8', 'HEAD');
const file = join(OUTPUT, 'figures', `${commit}.json`);
mkdirSync(join(OUTPUT, 'figures'), { recursive: true });
const results = new Map(existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as [string, Result][]) : []);

const blocks = [...readFileSync(join(ROOT, 'bench/README.md'), 'utf8').matchAll(BLOCK)];
const commands = blocks.map(([, , command = '']) => command).filter((command) => !DERIVED.includes(command));
const unknown = named.find((program) => !commands.some((command) => programOf(command) === program));
if (unknown !== undefined) throw new Error(`No block runs ${unknown}`);
const failed: string[] = [];
for (const command of commands) {
  if (results.has(command) && !named.includes(programOf(command))) continue;
  const result = measure(command);
  if (result === null) failed.push(command);
  else writeFileSync(file, JSON.stringify([...results.set(command, result)]));
}
if (failed.length > 0)
  throw new Error(`No page was written, because these failed: ${failed.join('; ')}. Call again to repeat only those.`);

const measured = commands.flatMap((command) => [...results].filter(([known]) => known === command));
const documents = measured.flatMap(([command, result]) =>
  documentsOf(result).map((each) => ({ program: programOf(command), ...each })),
);
const agreement = agreementOf(
  documents.flatMap(({ program, rates }) => (rates === undefined ? [] : [{ program, rates }])),
);
const { cores, cpu, date, memoryGiB, node } = describeMachine();
const contents = new Map([
  ...measured.map(([command, result]) => [command, contentOf(command, result)] as const),
  [
    'run',
    `All figures are from one run of commit \`${commit}\` on ${date.slice(0, 10)}: ${cpu}, **${cores} cores**, ${memoryGiB} GiB, Node ${node}.\n`,
  ],
  ['agreement', formatRows(agreement.rows)],
  [
    'headline',
    formatRows(headlineOf(documents.flatMap(({ program, rows = [] }) => (program === 'peers/main' ? rows : [])))),
  ],
]);
for (const page of PAGES.map((name) => join(ROOT, name))) {
  const filled = (_: string, start: string, command: string, end: string): string =>
    `${start}\n${contents.get(command)}\n${end}`;
  writeFileSync(page, readFileSync(page, 'utf8').replaceAll(BLOCK, filled));
}
spawnSync(join(ROOT, 'node_modules/.bin/oxfmt'), PAGES, { cwd: ROOT, stdio: 'ignore' });
if (agreement.differing.length > 0) {
  process.stderr.write(`These workloads differ by more than their spreads: ${agreement.differing.join('; ')}\n`);
  process.exitCode = 1;
}
