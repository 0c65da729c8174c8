import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import type { Started } from './part.js';

/** Runs a program with its stdout in the file `output`. Throws with the end of its stderr if it fails. */
export async function runProgram([program = '', ...args]: readonly string[], output: string = devNull): Promise<void> {
  const file = openSync(output, 'w');
  const child = spawn(program, args, { stdio: ['ignore', file, 'pipe'] });
  closeSync(file);
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (stderr = (stderr + text).slice(-400)));
  const [status] = (await once(child, 'close')) as [number | null];
  if (status !== 0) throw new Error(`exit code ${status}: ${stderr.trim()}`);
}

/** Runs the command line of a build against the leader of its cluster. */
export function runCommandLine({ running, spec }: Started, args: readonly string[], output?: string): Promise<void> {
  return runProgram([...(spec.commandLine ?? []), ...args, '--node', `http://127.0.0.1:${running.httpPort}`], output);
}
