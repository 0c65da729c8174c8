import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The compiled tests. */
export const TESTS = fileURLToPath(new URL('..', import.meta.url));

const UNITS = readdirSync(`${TESTS}unit`).map((name) => `unit/${name}`);
/** src/host puts replicas together, so its tests start whole clusters. */
const HOST = 'unit/host';
/** The recorded logs replay without a cluster, unlike the rest of test/compat. */
const PINNED = 'compat/pinned';

/** The directories and files of the two tiers of CI: `npm test` runs single parts, `npm run test:system` whole clusters. */
const QUICK = {
  parts: [
    ...UNITS.filter((name) => name !== HOST),
    PINNED,
    'contract',
    'scenarios',
    'runner',
    'lint.test.js',
    'tidy.test.js',
  ],
  system: [HOST, 'browser', 'cli', 'cluster', 'compat', 'conformance', 'installation', 'mutants', 'recovery', 'sim'],
} as const;

export const TIERS = ['parts', 'system', 'long'] as const;
export type Tier = (typeof TIERS)[number];

/** Directories and files that only `npm run test:long` runs: reports, procedures, random faults in real time, and worlds that the mixed workload covers in CI. */
const LONG_ONLY: readonly string[] = [
  'cli/bench.test.js',
  'cli/memory.test.js',
  'cli/sim.test.js',
  'cluster/client',
  'cluster/faults',
  'cluster/lab-scenarios.test.js',
  'cluster/membership.test.js',
  'cluster/moves',
  'cluster/procedures',
  'cluster/queues/other-languages.test.js',
  'cluster/report.test.js',
  'cluster/semisync-members.test.js',
  'cluster/small-heaps.test.js',
  'cluster/transfer-collections.test.js',
  'installation/promtool.test.js',
  'sim/order-statistic.test.js',
  'sim/placed.test.js',
  'sim/splits.test.js',
  'sim/sweeps.test.js',
  'unit/host/moved-and-lost.test.js',
  'unit/replica/groups/leaderless/random.test.js',
  'unit/replica/random.test.js',
];
/** The search for mutants runs only in the long tier, too. */
const SEARCHES_MUTANTS = /^testNoticed\(/m;
/** Files that run in CI with few cases, and in the long tier with many or with new seeds. */
const SCALES = /from '[./]+(fixtures\/effort|fixtures\/fast-check|sweep)\.js'/;
/** These hooks of a file would run for the tests of all others, too, or outlast them: such files have a process of their own. */
const HAS_HOOKS = /^t\.(beforeEach|afterEach|teardown)\(/m;

/** The slowest processes, in the order in which they begin: begun last, one of them would run alone at the end. */
const SLOWEST: readonly string[] = [
  'mutants/',
  'sim',
  'compat/',
  'browser/',
  'cluster/procedures/',
  'cluster/faults/membership.test.js',
  'cluster/semisync.test.js',
  'cluster/queues/',
  'cluster/applications.test.js',
  'cluster/backup.test.js',
  'cli/start.test.js',
  'unit/host',
  'unit/replica',
  'lint.test.js',
  'unit/lab',
  'unit/engines',
  'unit/api',
];
/** Files that are too slow to share the process of their directory. */
const ALONE = /^(sim\/(mixed|regressions)|unit\/host\/(moves|placed-keyspaces|split|supervisor))\.test\.js$/;

function testFiles(path: string): string[] {
  if (path.endsWith('.js')) return [path];
  return readdirSync(`${TESTS}${path}`, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.js'))
    .map((file) => `${path}/${file}`)
    .sort();
}

function textOf(file: string): string {
  return readFileSync(`${TESTS}${file}`, 'utf8');
}

function isLongOnly(file: string): boolean {
  return LONG_ONLY.some((path) => file === path || file.startsWith(`${path}/`)) || SEARCHES_MUTANTS.test(textOf(file));
}

/**
 * The files of a directory that run in one process in CI: a process for each would take longer to load and compile the modules than
 * most of them take to run.
 */
export function filesTogether(directory: string): readonly string[] {
  return testFiles(directory).filter((file) => !ALONE.test(file) && !isLongOnly(file) && !HAS_HOOKS.test(textOf(file)));
}

function unordered(tier: Tier): string[] {
  if (tier === 'long') {
    const files = [...new Set(Object.values(QUICK).flat().flatMap(testFiles))];
    return files.filter((file) => isLongOnly(file) || SCALES.test(textOf(file)));
  }
  const directories = QUICK[tier].filter((name) => name === 'sim' || UNITS.includes(name));
  const together = new Set(directories.flatMap(filesTogether));
  const files = QUICK[tier].flatMap(testFiles).filter((file) => tier === 'parts' || !file.startsWith(PINNED));
  return [...directories, ...files.filter((file) => !together.has(file) && !isLongOnly(file))];
}

/** The processes of a tier, in the order in which they begin: test files, and directories whose files run together. */
export function processesOf(tier: Tier): readonly string[] {
  const rank = (name: string): number => {
    const at = SLOWEST.findIndex((prefix) => name.startsWith(prefix));
    return at === -1 ? SLOWEST.length : at;
  };
  return unordered(tier).sort((a, b) => rank(a) - rank(b));
}
