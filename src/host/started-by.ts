import { readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { clearInterval, setInterval } from '../base/timers.js';

/** Interval for polling whether the parent process is alive; Node.js has no event for its exit. */
const POLL_MS = 200;

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Whether the parent is npm (npx, `npm run`) or npm's script shell, and waits for this process. Such a parent exits
 * only when killed, and forwards no signal. A server put into the background by `&`, nohup or setsid outlives its
 * parent on purpose. `parent` is the parent's command line.
 */
export function npmWaits(parent: readonly string[], env: Environment): boolean {
  const script = env['npm_lifecycle_script'];
  if (script === undefined || isDetached(script)) return false;
  const [program = '', flag, command] = parent;
  if (isNpm(parent)) return true;
  return /^(sh|dash|bash)$/.test(basename(program)) && flag === '-c' && (command ?? '').startsWith(script);
}

export function startedByNpm(): boolean {
  return npmWaits(commandOf(process.ppid), process.env);
}

/** Recognises npm by its process title, such as `npm start` or `npm exec kvorum`. */
function isNpm([program = '']: readonly string[]): boolean {
  return /^(npm|npx)( |$)/.test(program);
}

/** Whether a shell script puts a command into the background. `2>&1`, `&>` and `&&` do not count. */
function isDetached(script: string): boolean {
  return /(?<![&<>])&(?![&>])|\b(nohup|setsid|disown|daemonize|start-stop-daemon)\b/.test(script);
}

/** Calls `gone` when the npm process that waits for this one has exited. Returns a function that stops the polling. */
export function whenNpmIsGone(gone: () => void): () => void {
  const parent = process.ppid;
  const command = commandOf(parent);
  if (startedWithNohup() || !npmWaits(command, process.env)) return () => undefined;
  // The script shell survives when npm is killed, so the grandparent is watched too.
  const npm = isNpm(command) ? null : parentOf(parent);
  const timer = setInterval(() => {
    if (process.ppid === parent && (npm === null || parentOf(parent) === npm)) return;
    clearInterval(timer);
    gone();
  }, POLL_MS).unref();
  return () => clearInterval(timer);
}

function commandOf(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
  } catch {
    return []; // No /proc outside Linux; there `sh -c` execs its last command, which npm signals directly.
  }
}

function parentOf(pid: number): number | null {
  try {
    return Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  } catch {
    return null;
  }
}

/**
 * Detects nohup(1), whose request to ignore SIGHUP Node.js undoes before any JavaScript runs. Two traces remain: the
 * shell's `_` variable, and a standard input that is /dev/null opened for writing.
 */
export function startedWithNohup(env: Environment = process.env): boolean {
  if (basename(env['_'] ?? '') === 'nohup') return true;
  try {
    const [, flags = '0'] = /flags:\s*(\d+)/.exec(readFileSync('/proc/self/fdinfo/0', 'utf8')) ?? [];
    return readlinkSync('/proc/self/fd/0') === '/dev/null' && (Number.parseInt(flags, 8) & 3) === 1;
  } catch {
    return false;
  }
}
