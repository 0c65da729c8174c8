import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The compiled tests. */
export const TESTS = fileURLToPath(new URL('..', import.meta.url));

const UNITS = readdirSync(`${TESTS}unit`).map((name) => `unit/${name}`);
/** src/host puts replicas together, so its tests start whole clusters. */
const HOST = 'unit/host';

/** `npm test` runs the tests of single parts, `npm run test:system` those of whole clusters, and those that try thousands of cases. */
export const KINDS = {
  parts: [...UNITS.filter((name) => name !== HOST), 'contract', 'scenarios', 'runner', 'lint.test.js', 'tidy.test.js'],
  system: [HOST, 'cli', 'cluster', 'compat', 'conformance', 'installation', 'mutants', 'recovery', 'sim'],
} as const;

export type Kind = keyof typeof KINDS;

/** These hooks of a file would run for the tests of all others, too: such files have a process of their own. */
const HAS_HOOKS = /^t\.(beforeEach|afterEach)\(/m;

/** Those that take longest, the longest first: begun last, one of them would run alone at the end. */
const LONGEST: readonly string[] = [
  'sim/semisync.test.js',
  'sim/raft.test.js',
  'sim',
  'sim/causal.test.js',
  'sim/placed.test.js',
  'sim/splits.test.js',
  'mutants/raft-service.test.js',
  'sim/lww.test.js',
  'sim/regressions.test.js',
  'mutants/raft-disks.test.js',
  'sim/runs.test.js',
  'cluster/procedures/procedures.test.js',
  'cluster/faults/membership.test.js',
  'compat/released.test.js',
  'cluster/kill.test.js',
  'cluster/report.test.js',
  'unit/host',
  'unit/replica',
  'lint.test.js',
  'unit/lab',
  'unit/engines',
  'unit/host/moves.test.js',
  'unit/api',
  'unit/host/supervisor.test.js',
  'unit/host/moved-and-lost.test.js',
  'unit/host/placed-keyspaces.test.js',
  'unit/host/split.test.js',
  'unit/replica/random.test.js',
  'unit/replica/leaderless/random.test.js',
  'unit/replica/forwarding/cluster.test.js',
];

function testFiles(path: string): string[] {
  if (path.endsWith('.js')) return [path];
  return readdirSync(`${TESTS}${path}`, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.js'))
    .map((file) => `${path}/${file}`)
    .sort();
}

/**
 * The files of a directory that run in one process: a process for each of them would take longer to load and compile the modules than
 * most of them take to run.
 */
export function filesTogether(directory: string): readonly string[] {
  return testFiles(directory).filter(
    (file) => !LONGEST.includes(file) && !HAS_HOOKS.test(readFileSync(`${TESTS}${file}`, 'utf8')),
  );
}

/** What processes run, in the order in which they begin: test files, and directories whose files run together. */
export function processesOf(kind: Kind): readonly string[] {
  const directories = KINDS[kind].filter((name) => name === 'sim' || UNITS.includes(name));
  const together = new Set(directories.flatMap(filesTogether));
  const alone = KINDS[kind].flatMap(testFiles).filter((file) => !together.has(file));
  const rank = (name: string): number => (LONGEST.includes(name) ? LONGEST.indexOf(name) : LONGEST.length);
  return [...directories, ...alone].sort((a, b) => rank(a) - rank(b));
}
