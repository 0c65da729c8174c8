import { spawn, spawnSync } from 'node:child_process';
import { closeSync, cpSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { dirname, resolve as resolvePath } from 'node:path';
import { IS_CI } from '../fixtures/ci.js';
import { SIMULATOR_FLAGS, SIMULATOR_NODE } from '../fixtures/simulator-node.js';
import { seedsIn, type Seeds } from './breadth.js';
import type { Trace } from './content.js';
import { CONTENT, isSimulated, TESTS, type TestProcess, type Tier } from './files.js';
import { hasFailure, resultOf, timesOf, type Result, type Time } from './result.js';

/** Bounds what hangs, also on a machine several times slower than a developer's. */
const TIMEOUT_S = { quick: 1200, long: 3600 };
/** The search, and the gate's simulated tests, get only the processor time that the others leave. */
const LOW_PRIORITY_FACTOR = 4;
/** The output of each process. */
export const OUTPUT = '.out/tests';

export interface Finished extends Result {
  readonly name: string;
  readonly times: readonly Time[];
  readonly seeds: readonly Seeds[];
  /** The process's KVORUM_TEST_SEED. */
  readonly firstSeed: number;
  readonly trace: Trace;
  /** The digest of the process's inputs; null if one changed while the runner ran. */
  readonly content: string | null;
  /** The commit and the time are for readers of the ledger: only the content decides. */
  readonly commit: string;
  readonly endedAt: string;
}

/** The output and the directories of this run's failed tests, which no later run overwrites. */
const FAILURES = `${OUTPUT}/failed/${new Date().toISOString().replaceAll(':', '-')}`;

function outputOf(program: string, ...args: readonly string[]): string {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : 'unknown';
}

const COMMIT = outputOf('git', 'describe', '--always', '--dirty');
const SIMULATOR_VERSION = outputOf(SIMULATOR_NODE, '--version');
/** The variables that change what tests do. */
const VARIABLES = Object.entries(process.env)
  .filter(([name]) => /^(KVORUM_(?!TEST_(SEED|LEDGER|CI)$)|TAP_|NODE_OPTIONS$|(RAFT|SEMISYNC|LEADERLESS)_)/.test(name))
  .map((entry) => entry.join('='))
  .sort();

export function digestOf({ files, name }: TestProcess, trace: Trace): string {
  return CONTENT.digestOf(files, trace, [process.version, isSimulated(name) && SIMULATOR_VERSION, ...VARIABLES].join());
}

/** Merges the traces that a process and its traced children have written, without the modules that its imports imply. */
function readTrace(path: string, files: readonly string[]): Trace {
  const traces = readFileSync(path, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Trace);
  const imported = CONTENT.withImports(files.map((file) => `dist/test/${file}`));
  const reads = traces
    .flatMap((trace) => trace.reads)
    .filter((read) => !imported.has(read) && read !== 'dist/test/runner/together.js');
  return { reads: [...new Set(reads)], spawns: traces.some(({ spawns }) => spawns) };
}

/** Ends a process of tests, and what it has started. */
function endGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // It has ended.
  }
}

const LOW_PRIORITY = 10;

function lowerPriority(pid: number): void {
  try {
    setPriority(pid, LOW_PRIORITY);
    // Linux may share the processors among sessions first, by the priority of each session's autogroup.
    writeFileSync(`/proc/${pid}/autogroup`, String(LOW_PRIORITY));
  } catch {
    // This system has no autogroups.
  }
}

function commandOf({ files, name }: TestProcess): readonly string[] {
  const node = /^sim\b/.test(name) ? [SIMULATOR_NODE, ...SIMULATOR_FLAGS] : [process.execPath];
  // KVORUM_SHIFT acts through the loader hook of the mutants.
  if ('KVORUM_SHIFT' in process.env && /^(sim|unit\/lab)/.test(name))
    node.push('--import', `${TESTS}mutants/register.js`);
  const entry = name.includes('.test.js') ? [`${TESTS}${files[0]}`] : [`${TESTS}runner/together.js`, ...files];
  return [...node, `${TESTS}runner/traced.js`, ...entry];
}

/** Runs test files in a process of their own. Resolves to null if `stop` ends the process before an assertion has failed. */
export async function run(
  tests: TestProcess,
  tier: Tier,
  firstSeed: number,
  stop: AbortSignal,
): Promise<Finished | null> {
  const { files, name, slice } = tests;
  const isLong = tier === 'long' || tier === 'search';
  const isLowPriority = tier === 'search' || (isLong && isSimulated(name));
  const timeoutS = (isLong ? TIMEOUT_S.long : TIMEOUT_S.quick) * (isLowPriority ? LOW_PRIORITY_FACTOR : 1);
  const path = `${OUTPUT}/${tier}/${name.replace('.test.js', '')}.tap`;
  const tracePath = resolvePath(`${path}.trace`);
  const kept = `${FAILURES}/${name}`;
  mkdirSync(dirname(path), { recursive: true });
  const output = openSync(path, 'w');
  writeFileSync(tracePath, '');
  const beganMs = performance.now();
  // Without source maps, which cost each process half a second. The shell reports the CPU time of the process and its children.
  const child = spawn('sh', ['-c', '"$@"; code=$?; times; exit $code', 'sh', ...commandOf(tests)], {
    detached: true, // A group, which can be ended as a whole.
    // No test connects to another host, and with extra authorities each process of Node.js takes three times as long to start.
    env: {
      ...process.env,
      NODE_EXTRA_CA_CERTS: undefined,
      TAP_TIMEOUT: String(timeoutS),
      KVORUM_TEST_SEED: String(firstSeed),
      KVORUM_TEST_SLICE: slice?.join('/'),
      KVORUM_TEST_TRACE: tracePath,
      KVORUM_TEST_KEEP: resolvePath(kept),
      KVORUM_TEST_LONG: isLong ? '1' : undefined,
    },
    stdio: ['ignore', output, output],
  });
  closeSync(output);
  const { pid } = child;
  const end = (): void => {
    if (pid !== undefined) endGroup(pid);
  };
  stop.addEventListener('abort', end);
  if (pid !== undefined && isLowPriority) lowerPriority(pid);
  let isLate = false;
  const timer = setTimeout(
    () => {
      isLate = true;
      end();
    },
    (timeoutS + 60) * 1000,
  ); // tap itself ends a late test before, and says which one it is.
  const reason = await new Promise<string | null>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('exit', (code, signal) => {
      if (isLate) resolve(`it did not end within ${timeoutS} s`);
      else resolve(code === 0 ? null : `it ended with ${signal ?? `exit code ${code}`}`);
    });
  });
  clearTimeout(timer);
  stop.removeEventListener('abort', end);
  const text = readFileSync(path, 'utf8');
  if (stop.aborted && !hasFailure(text)) return null;
  const trace = readTrace(tracePath, files);
  const content = CONTENT.hasChanged(files, trace, performance.timeOrigin) ? null : digestOf(tests, trace);
  const times = timesOf(text, name, (performance.now() - beganMs) / 1000);
  const finished = {
    name,
    commit: COMMIT,
    endedAt: new Date().toISOString(),
    content,
    firstSeed,
    ...resultOf(text, reason, IS_CI),
    seeds: seedsIn(text),
    times,
    trace,
  };
  if (finished.fail === 0) return finished;
  cpSync(path, `${kept}/output.tap`);
  return { ...finished, failures: `${finished.failures}\nKVORUM_TEST_SEED=${firstSeed}; the logs are in ${kept}` };
}
