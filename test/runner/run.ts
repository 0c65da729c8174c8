import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { IS_CI } from '../fixtures/ci.js';
import { TESTS } from './files.js';
import { resultOf, type Result } from './result.js';

/** Bounds what hangs, also on a machine several times slower than a developer's. */
const TIMEOUT_S = { quick: 1200, long: 3600 };
/** What each process printed. */
const OUTPUT = '.out/tests';

export interface Finished extends Result {
  readonly name: string;
  readonly seconds: number;
}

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

/** Runs a test file, or those of a directory that run together, in a process of its own. */
export async function run(name: string, isLong: boolean): Promise<Finished> {
  const timeoutS = isLong ? TIMEOUT_S.long : TIMEOUT_S.quick;
  const path = `${OUTPUT}/${name.replace(/\.test\.js$/, '')}.tap`;
  mkdirSync(dirname(path), { recursive: true });
  const output = openSync(path, 'w');
  const entry = name.endsWith('.js') ? [`${TESTS}${name}`] : [`${TESTS}runner/together.js`, name];
  const beganMs = performance.now();
  const child = spawn(process.execPath, ['--enable-source-maps', ...entry], {
    detached: true, // A group, which can be ended as a whole.
    // No test connects to another host, and with extra authorities each process of Node.js takes three times as long to start.
    env: {
      ...process.env,
      NODE_EXTRA_CA_CERTS: undefined,
      TAP_TIMEOUT: String(timeoutS),
      KVORUM_TEST_LONG: isLong ? '1' : undefined,
    },
    stdio: ['ignore', output, output],
  });
  closeSync(output);
  const { pid } = child;
  if (pid !== undefined) running.add(pid);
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
  return {
    name,
    seconds: (performance.now() - beganMs) / 1000,
    ...resultOf(readFileSync(path, 'utf8'), reason, IS_CI),
  };
}
