import { closeSync, openSync } from 'node:fs';
import { startedWithNohup, whenNpmIsGone } from '../host/started-by.js';

/**
 * The window in which two signals count as one: the terminal sends Ctrl-C to every process, and npm forwards it too.
 */
const SAME_KEY_MS = 1000;
/** The time that threads get to exit after an immediate stop. */
const AT_ONCE_MS_MAX = 2000;
/** The delay before aborting if a self-sent signal is ignored, as it is for PID 1 of a container. */
const IGNORED_MS = 500;

type EndSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP';
const EXIT_CODES: Readonly<Record<EndSignal, number>> = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 };

export interface Ending {
  /** Reloads certificates. Without a terminal, SIGHUP is a service manager's reload request rather than a hangup. */
  reload(): void;
  /** Shuts down gracefully, finishing requests in progress. */
  drain(): Promise<void>;
  /** Shuts down without waiting for requests. */
  stop(): Promise<void>;
  /** Replaces `drain` and `reload` for a hangup and for the end of npm, which nobody may have intended. */
  readonly hangUp?: () => void;
}

/**
 * Drains on the first SIGINT, SIGTERM or terminal SIGHUP, or when the parent npm exits. A second signal stops the
 * process immediately. Resolves once drained.
 */
export function drainWhenSignalled(ending: Ending): Promise<void> {
  return new Promise((resolve, reject) => {
    let drainingSinceMs: number | null = null;
    const terminal = hasTerminal();
    const drain = (why: string): void => {
      drainingSinceMs = performance.now();
      process.stderr.write(`${why}: draining; again to stop at once\n`);
      ending.drain().then(resolve, reject);
    };
    const onSignal = (signal: EndSignal): void => {
      if (signal === 'SIGHUP' && startedWithNohup()) return;
      if (signal === 'SIGHUP' && ending.hangUp !== undefined) return ending.hangUp();
      if (signal === 'SIGHUP' && !terminal) {
        process.stderr.write('SIGHUP: looking at the certificates\n');
        ending.reload();
        return;
      }
      if (drainingSinceMs === null) return drain(signal);
      // A closing terminal sends SIGHUP more than once.
      if (signal === 'SIGHUP') return;
      const byNpm = process.env['npm_lifecycle_event'] !== undefined;
      if (byNpm && performance.now() - drainingSinceMs < SAME_KEY_MS) return;
      process.stderr.write('stopped at once\n');
      void endAtOnce(ending, signal);
    };
    for (const signal of Object.keys(EXIT_CODES) as EndSignal[]) process.on(signal, () => onSignal(signal));
    whenNpmIsGone(() => {
      if (drainingSinceMs !== null) return;
      if (ending.hangUp === undefined) drain('npm has ended');
      else ending.hangUp();
    });
  });
}

/** Whether a terminal controls this process: one that closes sends SIGHUP. */
function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'));
    return true;
  } catch {
    return false;
  }
}

async function endAtOnce(ending: Ending, signal: EndSignal): Promise<void> {
  const late = new Promise((resolve) => setTimeout(resolve, AT_ONCE_MS_MAX, 'late'));
  if ((await Promise.race([ending.stop(), late])) !== 'late') process.exit(EXIT_CODES[signal]);
  killThisProcess(signal);
}

/**
 * Ends the process with a signal, which shows in the exit status. `process.exit` would wait for threads, forever if one
 * hangs in native code.
 */
export function killThisProcess(signal: EndSignal | 'SIGKILL'): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  setTimeout(() => process.abort(), IGNORED_MS);
}
