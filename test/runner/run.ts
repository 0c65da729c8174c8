import { spawn } from 'node:child_process';
import { closeSync, cpSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { dirname, resolve as resolvePath } from 'node:path';
import { IS_CI } from '../fixtures/ci.js';
import { firstSeedOf } from '../fixtures/effort.js';
import { seedsIn, type Seeds } from './breadth.js';
import { isSimulated, TESTS, type TestProcess } from './files.js';
import { resultOf, timesOf, type Result, type Time } from './result.js';

/** Bounds what hangs, also on a machine several times slower than a developer's. */
const TIMEOUT_S = { quick: 1200, long: 3600 };
/** In the long tier, simulated tests get only the processor time that the others leave. */
const LOW_PRIORITY_FACTOR = 4;
/** The output of each process. */
export const OUTPUT = '.out/tests';

export interface Finished extends Result {
  readonly name: string;
  readonly times: readonly Time[];
  readonly seeds: readonly Seeds[];
  /** The process's KVORUM_TEST_SEED. */
  readonly firstSeed: number;
}

/** The output and the directories of this run's failed tests, which no later run overwrites. */
const FAILURES = `${OUTPUT}/failed/${new Date().toISOString().replaceAll(':', '-')}`;

const running = new Set<number>();

/** Ends the processes of tests, and what they have started. */
export function endAll(): void {
  for (const pid of running) endGroup(pid);
}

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

/** Runs test files in a process of their own. */
export async function run(
  { files, name }: TestProcess,
  isLong: boolean,
  firstSeed = firstSeedOf(isLong),
): Promise<Finished> {
  const isLowPriority = isLong && isSimulated(name);
  const timeoutS = (isLong ? TIMEOUT_S.long : TIMEOUT_S.quick) * (isLowPriority ? LOW_PRIORITY_FACTOR : 1);
  const path = `${OUTPUT}/${name.replace(/\.test\.js$/, '')}.tap`;
  const kept = `${FAILURES}/${name}`;
  mkdirSync(dirname(path), { recursive: true });
  const output = openSync(path, 'w');
  const entry = name.endsWith('.js') ? [`${TESTS}${name}`] : [`${TESTS}runner/together.js`, ...files];
  // KVORUM_SHIFT acts through the loader hook of the mutants.
  if ('KVORUM_SHIFT' in process.env && /^(sim|unit\/lab)/.test(name))
    entry.unshift('--import', `${TESTS}mutants/register.js`);
  // A simulated world's objects then die young, which saves their promotion.
  if (isSimulated(name)) entry.unshift('--max-semi-space-size=64');
  const beganMs = performance.now();
  // Without source maps, which cost each process half a second. The shell reports the CPU time of the process and its children.
  const child = spawn('sh', ['-c', '"$@"; code=$?; times; exit $code', 'sh', process.execPath, ...entry], {
    detached: true, // A group, which can be ended as a whole.
    // No test connects to another host, and with extra authorities each process of Node.js takes three times as long to start.
    env: {
      ...process.env,
      NODE_EXTRA_CA_CERTS: undefined,
      TAP_TIMEOUT: String(timeoutS),
      KVORUM_TEST_SEED: String(firstSeed),
      KVORUM_TEST_KEEP: resolvePath(kept),
      KVORUM_TEST_LONG: isLong ? '1' : undefined,
    },
    stdio: ['ignore', output, output],
  });
  closeSync(output);
  const { pid } = child;
  if (pid !== undefined) running.add(pid);
  if (pid !== undefined && isLowPriority) lowerPriority(pid);
  let isLate = false;
  const timer = setTimeout(
    () => {
      isLate = true;
      if (pid !== undefined) endGroup(pid);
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
  if (pid !== undefined) running.delete(pid);
  const text = readFileSync(path, 'utf8');
  const times = timesOf(text, name, (performance.now() - beganMs) / 1000);
  const finished = { name, times, firstSeed, seeds: seedsIn(text), ...resultOf(text, reason, IS_CI) };
  if (finished.fail === 0) return finished;
  cpSync(path, `${kept}/output.tap`);
  return { ...finished, failures: `${finished.failures}\nKVORUM_TEST_SEED=${firstSeed}; the logs are in ${kept}` };
}
