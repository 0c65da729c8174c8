import { fork, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { SIMULATOR_FLAGS, SIMULATOR_NODE } from '../fixtures/simulator-node.js';
import { cpuMsOf, hangProbe } from './hang.js';
import type { Mutant } from './mutant.js';
import type { ChildMessage, Outcome, Task } from './task.js';
import { noticedByTest } from './unit-test.js';

/** A single run that takes longer hangs: a mutant may loop for ever. */
const RUN_TIMEOUT_MS = 240_000;

/** Searches the mutants in order and reports each outcome. Null stands for the unchanged program. */
export async function search<M extends Mutant | null>(
  mutants: readonly M[],
  options: Omit<Task, 'name'>,
  onOutcome: (mutant: M, outcome: Outcome) => void,
): Promise<void> {
  let child: ChildProcess | null = null;
  try {
    for (const mutant of mutants) {
      if (mutant?.test !== undefined && options.random !== true) {
        onOutcome(mutant, await runTest(mutant, mutant.test));
        continue;
      }
      if (child === null || child.killed) child = startChild();
      onOutcome(mutant, await runInChild(child, { ...options, name: mutant?.name ?? null }));
    }
  } finally {
    child?.kill('SIGKILL');
  }
}

function startChild(): ChildProcess {
  const file = (name: string): string => new URL(name, import.meta.url).href;
  return fork(fileURLToPath(file('./child.js')), [], {
    execPath: SIMULATOR_NODE,
    execArgv: [...SIMULATOR_FLAGS, '--import', file('./register.js')],
    env: { ...process.env, KVORUM_MUTANT: undefined },
  });
}

async function runTest(mutant: Mutant, test: string): Promise<Outcome> {
  const detail = await noticedByTest(mutant, test, RUN_TIMEOUT_MS);
  const finding = detail === null ? null : { where: 'its test', invariant: test, detail };
  return { finding, runs: 1, hits: finding === null ? 0 : 1, cpuMs: 0 };
}

function runInChild(child: ChildProcess, task: Task): Promise<Outcome> {
  let timer: NodeJS.Timeout;
  return new Promise<Outcome>((resolve, reject) => {
    let where = 'its start';
    let runs = 0;
    const fail = (detail: string): void => reject(new Error(`${task.name ?? 'the unchanged program'}: ${detail}`));
    const probe = (): (() => boolean) => hangProbe(() => cpuMsOf(child.pid), RUN_TIMEOUT_MS);
    let hangs = probe();
    timer = setInterval(() => {
      if (!hangs()) return;
      child.kill('SIGKILL');
      const finding = { where, invariant: 'progress', detail: `the run did not end within ${RUN_TIMEOUT_MS} ms` };
      resolve({ finding, runs, hits: 1, cpuMs: 0 });
    }, RUN_TIMEOUT_MS);
    child.on('exit', (code, signal) => fail(`the child ended with ${code ?? signal} in ${where}`));
    child.on('message', (message: ChildMessage) => {
      if (message.type === 'failed') return fail(message.detail);
      if (message.type === 'done') return resolve(message.outcome);
      where = message.where;
      runs++;
      hangs = probe();
      timer.refresh();
    });
    child.send(task);
  }).finally(() => {
    clearInterval(timer);
    child.removeAllListeners();
  });
}
