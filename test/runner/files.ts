import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { RELEASES } from '../compat/build.js';

/** The compiled tests. */
export const TESTS = fileURLToPath(new URL('..', import.meta.url));

export const TIERS = ['parts', 'system', 'long'] as const;
export type Tier = (typeof TIERS)[number];

/**
 * The tests of CI, by the prefixes of their paths: `npm test` runs single parts, and `npm run test:system` one representative of each
 * kind of whole system. A file belongs to the longest prefix that it has, here or in `LONG_ONLY`, and without one to the long tier.
 */
const QUICK = {
  parts: ['lint', 'unit/', 'compat/pinned/', 'contract/', 'scenarios/', 'runner/', 'tidy'],
  // Processes begin in this order, so that no slow one runs alone at the end.
  system: [
    `compat/released-${RELEASES.at(-1)}`,
    'unit/host/',
    'browser/page',
    'cluster/queues/bullmq.',
    'cli/data',
    'installation/',
    'cluster/repair/lost-disk',
    'cluster/repair/grown',
    'cluster/repair/comparison',
    'cluster/member-removal',
    'cluster/recover-regrowth',
    'cluster/restore',
    'cluster/transfer-guards',
    'cluster/redis-move',
    'cluster/differing-limits',
    'cluster/kill',
    'cluster/failover',
    'cli/users',
    'recovery/',
    'conformance/',
    'cluster/blocking',
    'cluster/leaderless/convergence',
    'cluster/mirror-targets',
    'cluster/greedy-reader',
    'cluster/sentinel',
    'cluster/stand-in',
    'cluster/watch',
    'cli/bench-output',
    'cli/bench-usage',
    'cli/config',
    'cli/daily',
    'cli/wal',
    'compat/effects',
    'compat/requests',
    'mutants/',
    'sim/',
  ],
} as const;

/** Slow tests within the directories of CI that guard no everyday change, or whose subject a faster test covers there. */
const LONG_ONLY: readonly string[] = [
  'conformance/geo-document',
  'conformance/lamport-document',
  'installation/kube-apiserver',
  'installation/promtool',
  'mutants/unit-test',
  'recovery/failing-entries',
  'recovery/legacy-lmdb-',
  'sim/order-statistic',
  'sim/runs',
  'sim/sweeps',
  'unit/host/layouts',
  'unit/host/levels',
  'unit/host/move',
  'unit/host/partition-leaders',
  'unit/host/placed-keyspaces',
  'unit/host/region-loss',
  'unit/host/split',
  'unit/kv/hostile-input',
  'unit/lab/check/causal/brute-force',
  'unit/lab/check/parallel',
  'unit/lab/report/quorum',
  'unit/lab/sim/world/regions',
  'unit/replica/groups/leaderless/quiescence',
  'unit/replica/log-bounds',
];
/** The search for mutants runs only in the long tier, too. */
const SEARCHES_MUTANTS = /^testNoticed\(/m;
/** Files that run in CI with few cases, and in the long tier with many or with new seeds. */
const SCALES = /from '[./]+(fixtures\/(effort|fast-check|compare-types)|sweep)\.js'/;
/** These hooks of a file would run for the tests of all others, too, or outlast them: such files have a process of their own. */
const HAS_HOOKS = /^t\.(beforeEach|afterEach|teardown)\(/m;
/** In CI the files of such a directory share a process: most of them run faster than their modules load. */
const SHARED = /^(unit\/[^/]+|sim)(?=\/)/;

const FILES = readdirSync(TESTS, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.js'))
  .sort();

function textOf(file: string): string {
  return readFileSync(`${TESTS}${file}`, 'utf8');
}

function prefixOf(file: string): string | undefined {
  const prefixes = [...QUICK.parts, ...QUICK.system, ...LONG_ONLY].filter((prefix) => file.startsWith(prefix));
  return prefixes.sort((a, b) => b.length - a.length)[0];
}

function filesOf(tier: Tier): string[] {
  if (tier !== 'long') {
    const files = QUICK[tier].flatMap((prefix) => FILES.filter((file) => prefixOf(file) === prefix));
    return files.filter((file) => !SEARCHES_MUTANTS.test(textOf(file)));
  }
  const quick = new Set([...filesOf('parts'), ...filesOf('system')]);
  return FILES.filter((file) => !quick.has(file) || SCALES.test(textOf(file)));
}

/** These tests run on virtual time, so they can yield the processor to those that run on real time. */
export function isSimulated(name: string): boolean {
  return /^(sim|mutants)\b/.test(name);
}

/** These tests fail on an overloaded machine, as `kvorum doctor` or an election should: only simulated tests run beside them. */
export function needsIdleMachine(name: string): boolean {
  return /^cluster\/(procedures|long-commands|faults\/bytes|repair\/(secured|damage\.))/.test(name);
}

export interface TestProcess {
  /** A test file, or the directory of the files that share the process. */
  readonly name: string;
  readonly files: readonly string[];
}

/** Long processes begin first, so that none runs alone at the end. */
function rank({ files, name }: TestProcess): number {
  // A directory of unit tests takes about as long as it has files.
  if (!isSimulated(name)) return -files.length;
  return /^sim\/(merging|mixed|repair)\./.test(name) ? 0 : 1;
}

/** The processes of a tier for the files that begin with one of `prefixes`. The simulated ones come last. */
export function processesOf(tier: Tier, prefixes: readonly string[] = ['']): TestProcess[] {
  const processes = new Map<string, string[]>();
  for (const file of filesOf(tier).filter((file) => prefixes.some((prefix) => file.startsWith(prefix)))) {
    const isAlone = tier === 'long' || HAS_HOOKS.test(textOf(file));
    const name = (isAlone ? undefined : SHARED.exec(file)?.[0]) ?? file;
    processes.set(name, [...(processes.get(name) ?? []), file]);
  }
  return [...processes].map(([name, files]) => ({ name, files })).sort((a, b) => rank(a) - rank(b));
}
