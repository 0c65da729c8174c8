import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Content } from './content.js';
import { LONG_FILES, RANDOM_FILES } from './long-files.js';
import { RECORDED } from './recorded-times.js';

/** The compiled tests. */
export const TESTS = fileURLToPath(new URL('..', import.meta.url));
export const CONTENT = new Content(fileURLToPath(new URL('../../..', import.meta.url)));

/** CI runs `quick`, which is `npm test`, and `system`. `long` is the gate. */
export const TIERS = ['quick', 'system', 'long', 'search'] as const;
export type Tier = (typeof TIERS)[number];

/** The tests of single parts. The fast ones among them make up the quick tier. */
const PARTS = /^(unit\/(?!host\/)|(compat\/pinned|contract|scenarios|runner)\/)/;
/** The recorded times up to which a file is fast. The wall time leaves out files that mostly wait. */
const FAST_MAX = { seconds: 3, cpuSeconds: 0.8 } as const;
/** The whole systems of the quick tier: a few simulated worlds of each engine, and a real cluster that loses its leader. */
const SMOKE = /^(sim|cluster)\/smoke\./;
/** The module through which a test reports that a program besides Node.js is missing. */
const NEEDS_PROGRAM = 'dist/test/fixtures/ci.js';
/** The recorded wall time of the files that share a process. A longer process would run alone at the end. */
const SHARED_SECONDS_MAX = 90;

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
  return SMOKE.test(file) || isFastPart(file) ? 'quick' : 'system';
}

/** A part without a recorded time counts as fast, so that `npm test` runs a new test. */
function isFastPart(file: string): boolean {
  const { cpuSeconds = 0, seconds = 0 } = RECORDED.get(file) ?? {};
  if (!PARTS.test(file) || seconds > FAST_MAX.seconds || cpuSeconds > FAST_MAX.cpuSeconds) return false;
  return !CONTENT.withImports([`dist/test/${file}`]).has(NEEDS_PROGRAM);
}

/** The files that CI runs. */
export function ciFiles(): string[] {
  return FILES.filter((file) => ['quick', 'system'].includes(tierOf(file)));
}

function runsIn(tier: Tier, file: string): boolean {
  if (tierOf(file) === tier) return true;
  if (tier === 'long') return SCALES.test(textOf(file)) && !isListed(RANDOM_FILES, file);
  return tier === 'search' && isSeeded(file);
}

/** These tests run on virtual time, so they can yield the processor to those that run on real time. */
export function isSimulated(name: string): boolean {
  return /^(sim|mutants|explore)\b/.test(name);
}

/** These tests fail on an overloaded machine, as `doctor`, `bench` or an election should: only simulated tests run beside them. */
export function needsIdleMachine(name: string): boolean {
  return /^(cli\/bench\.|cluster\/(procedures|long-commands|faults\/bytes|repair\/(secured|damage\.)))/.test(name);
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

function secondsOf(files: readonly string[]): number {
  return files.reduce((sum, file) => sum + (RECORDED.get(file)?.seconds ?? 0), 0);
}

/** Divides the files of a directory among processes, of which the second is named `<directory>+2`. */
function sharedProcesses(name: string, files: readonly string[]): TestProcess[] {
  const parts: string[][] = [];
  for (const file of files) {
    const last = parts.at(-1);
    if (last !== undefined && secondsOf([...last, file]) <= SHARED_SECONDS_MAX) last.push(file);
    else parts.push([file]);
  }
  return parts.map((part, at) => ({ name: at === 0 ? name : `${name}+${at + 1}`, files: part }));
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
  // Long processes begin first, so that none runs alone at the end.
  return [...processes]
    .flatMap(([name, files]) => sharedProcesses(name, files))
    .sort((a, b) => secondsOf(b.files) - secondsOf(a.files));
}
