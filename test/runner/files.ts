import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Content } from './content.js';
import { LONG_FILES, RANDOM_FILES } from './long-files.js';

/** The compiled tests. */
export const TESTS = fileURLToPath(new URL('..', import.meta.url));
export const CONTENT = new Content(fileURLToPath(new URL('../../..', import.meta.url)));

/** CI runs `parts` and `system`. `long` is the gate. */
export const TIERS = ['parts', 'system', 'long', 'search'] as const;
export type Tier = (typeof TIERS)[number];

/** The tests of single parts, which `npm test` runs. All other files of CI test whole systems. */
const PARTS = /^(lint|tidy|unit\/(?!host\/)|(compat\/pinned|contract|scenarios|runner)\/)/;
/** The slow system tests begin first and in this order, so that none runs alone at the end. */
const SLOW_SYSTEMS: readonly string[] = [
  'compat/released-',
  'unit/host/',
  'browser/',
  'cluster/queues/',
  'cli/data',
  'installation/',
  'cluster/repair/',
  'cluster/',
  'cli/users',
  'recovery/',
  'conformance/',
];

const MUTANT_SEARCH = 'mutants/search.test.js';
/** The search divides its largest files into slices of a few minutes, so that a short run adds to the ledger too. */
const SLICES = { sweep: 8, mutants: 16 } as const;

const SWEEPS = /^import \{[^}]*\btestWorlds\b/m;
/** Files that run in CI with few cases, and in the gate with many, or until a sweep's rare events have happened. */
const SCALES = /^import \{[^}]*\b(effort|IS_LONG)\b|^import \{[^}]*\btestWorlds\b[^]*\brare\b/m;
const READS_SEED = /^import \{[^}]*\bFIRST_SEED\b/m;
/** These hooks of a file would run for the tests of all others, too, or outlast them: such files have a process of their own. */
const HAS_HOOKS = /^t\.(beforeEach|afterEach|teardown)\(/m;
/** In CI the files of such a directory share a process: most of them run faster than their modules load. */
const SHARED = /^(unit\/[^/]+|sim)(?=\/)/;

const FILES = readdirSync(TESTS, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.js'))
  .sort();

function textOf(file: string): string {
  return CONTENT.text(`dist/test/${file}`);
}

function isListed(list: readonly string[], file: string): boolean {
  return list.includes(file.replace(/\.test\.js$/, ''));
}

/** Whether a file or one of its fixtures draws cases from KVORUM_TEST_SEED. */
function isSeeded(file: string): boolean {
  const modules = [...CONTENT.withImports([`dist/test/${file}`])];
  return modules.some((path) => path.startsWith('dist/test/') && READS_SEED.test(CONTENT.text(path)));
}

/** The first tier that runs a file. The gate and the search may run it again with other cases. */
export function tierOf(file: string): Tier {
  if (file === MUTANT_SEARCH) return 'search';
  if (isListed(LONG_FILES, file)) return 'long';
  return PARTS.test(file) ? 'parts' : 'system';
}

function runsIn(tier: Tier, file: string): boolean {
  if (tierOf(file) === tier) return true;
  if (tier === 'long') return SCALES.test(textOf(file)) && !isListed(RANDOM_FILES, file);
  return tier === 'search' && isSeeded(file);
}

/** These tests run on virtual time, so they can yield the processor to those that run on real time. */
export function isSimulated(name: string): boolean {
  return /^(sim|mutants)\b/.test(name);
}

/** These tests fail on an overloaded machine, as `kvorum doctor` or an election should: only simulated tests run beside them. */
export function needsIdleMachine(name: string): boolean {
  return /^cluster\/(procedures|long-commands|faults\/bytes|repair\/(secured|damage\.))/.test(name);
}

/** Mutants are searched with fixed seeds, so a second pass on the same content proves nothing new. */
export function searchesMutants({ files }: TestProcess): boolean {
  return files.includes(MUTANT_SEARCH);
}

export interface TestProcess {
  /** A test file, a slice of one, or the directory of the files that share the process. */
  readonly name: string;
  readonly files: readonly string[];
  /** The process's KVORUM_TEST_SLICE. `number` counts from 1. */
  readonly slice?: readonly [number: number, of: number];
}

/** Long processes begin first, so that none runs alone at the end. The simulated ones have a lane of their own. */
function rank(tier: Tier, { files, name }: TestProcess): number {
  const last = SLOW_SYSTEMS.length;
  if (isSimulated(name)) return last + (/^sim($|\/(merging|mixed|repair)\.)/.test(name) ? 1 : 2);
  // A directory of unit tests takes about as long as it has files.
  if (files.length > 1) return -files.length;
  const at = tier === 'system' ? SLOW_SYSTEMS.findIndex((prefix) => name.startsWith(prefix)) : -1;
  return at === -1 ? last : at;
}

/** Interleaves slices and whole files evenly, so that a short search samples every kind. */
function searchProcesses(files: readonly string[]): TestProcess[] {
  const placed = files.flatMap((file, position): (readonly [number, TestProcess])[] => {
    if (file !== MUTANT_SEARCH && !SWEEPS.test(textOf(file)))
      return [[position / files.length, { name: file, files: [file] }]];
    const length = file === MUTANT_SEARCH ? SLICES.mutants : SLICES.sweep;
    return Array.from({ length }, (_, at) => [
      at / length,
      { name: `${file}@${at + 1}of${length}`, files: [file], slice: [at + 1, length] },
    ]);
  });
  return placed.sort(([a], [b]) => a - b).map(([, each]) => each);
}

/** The processes of a tier for the files or slices that begin with one of `prefixes`; without any, all. */
export function processesOf(tier: Tier, prefixes: readonly string[] = []): TestProcess[] {
  const isChosen = (name: string): boolean => prefixes.length === 0 || prefixes.some((each) => name.startsWith(each));
  const all = FILES.filter((file) => runsIn(tier, file));
  if (tier === 'search') return searchProcesses(all).filter(({ name }) => isChosen(name));
  const processes = new Map<string, string[]>();
  for (const file of all.filter(isChosen)) {
    const isAlone = tier === 'long' || HAS_HOOKS.test(textOf(file));
    const name = (isAlone ? undefined : SHARED.exec(file)?.[0]) ?? file;
    processes.set(name, [...(processes.get(name) ?? []), file]);
  }
  return [...processes].map(([name, files]) => ({ name, files })).sort((a, b) => rank(tier, a) - rank(tier, b));
}
