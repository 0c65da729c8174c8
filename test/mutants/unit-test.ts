import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { cpuMsOf, hangProbe } from './hang.js';
import { filesOf, type Mutant } from './mutant.js';

/** How a test file ended, run by itself in a process. */
interface Run {
  readonly passed: boolean;
  /** What it wrote, as TAP. */
  readonly output: string;
  /** The marks of the files that were changed (hooks.ts). */
  readonly loaded: readonly string[];
}

/** The test files that the unchanged program has passed. */
const passing = new Set<string>();

/**
 * Runs `file`, a unit test, as the mutant. Returns the first assertion that fails then and holds for the program as it is;
 * null: the test passes. What a test throws is no assertion: a mutant that is merely broken would throw, too.
 */
export async function noticedByTest(mutant: Mutant, file: string, timeoutMs: number): Promise<string | null> {
  if (!passing.has(file)) {
    const original = await run(file, null, timeoutMs);
    if (!original.passed) throw new Error(`${file} fails also for the program as it is:\n${original.output}`);
    passing.add(file);
  }
  const { loaded, output, passed } = await run(file, mutant.name, timeoutMs);
  const unused = filesOf(mutant).find((each) => !loaded.includes(`${mutant.name} ${each}`));
  if (unused !== undefined)
    throw new Error(`${file} does not load ${unused}: ${mutant.name} changes nothing\n${output}`);
  if (passed) return null;
  const failed = failedAssertion(output);
  if (failed === null) throw new Error(`${file} fails as ${mutant.name}, and no assertion failed:\n${output}`);
  return failed;
}

async function run(file: string, mutant: string | null, timeoutMs: number): Promise<Run> {
  const here = (name: string): string => new URL(name, import.meta.url).href;
  const compiled = fileURLToPath(new URL(`../../${file.replace(/\.ts$/, '.js')}`, import.meta.url));
  // The runner's settings are for its own tests. The cases that CI runs must notice the mutant, not only the long sweeps.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(TAP|KVORUM_TEST_(LONG|SEED|SLICE))/.test(name)),
  );
  // tap names a test's directory after the test, and several mutants may run the same file at once.
  const root = fileURLToPath(new URL(`../../../.out/mutants/${process.pid}`, import.meta.url));
  const child = spawn(
    process.execPath,
    [
      '--import',
      here('./register.js'),
      '--import',
      here('./witness.js'),
      fileURLToPath(here('../runner/traced.js')),
      compiled,
    ],
    {
      env: { ...env, TAP: '1', TAP_TIMEOUT: '0', TAP_CWD: root, KVORUM_MUTANT: mutant ?? undefined },
      stdio: ['ignore', 'pipe', 'inherit', 'pipe'],
    },
  );
  const hangs = hangProbe(() => cpuMsOf(child.pid), timeoutMs);
  const timer = setInterval(() => hangs() && child.kill('SIGKILL'), timeoutMs);
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve(code));
  }).finally(() => clearInterval(timer));
  const [output, marks, code] = await Promise.all([text(child.stdout!), text(child.stdio[3] as Readable), ended]);
  if (code === null)
    throw new Error(`${file} as ${mutant ?? 'the program as it is'} hangs, or needs more than ${timeoutMs} ms of CPU`);
  return { passed: code === 0, output, loaded: marks === '' ? [] : (JSON.parse(marks) as string[]) };
}

/** The name of the first assertion in `tap` that does not hold. Whole subtests, and what was thrown, are none. */
export function failedAssertion(tap: string): string | null {
  for (const [, name = '', details = ''] of tap.matchAll(
    /^ *not ok \d+ - (.*)\n(?: *---\n((?:.*\n)*?) *\.\.\.\n)?/gm,
  )) {
    if (!/# time=/.test(name) && !/^ *tapCaught:/m.test(details)) return name;
  }
  return null;
}
