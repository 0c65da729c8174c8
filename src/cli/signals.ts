import { closeSync, openSync } from 'node:fs';
import { startedWithNohup, whenNpmIsGone } from '../host/started-by.js';

/** The terminal sends Ctrl-C to every process, and npm passes it on as well: one key, two signals. */
const SAME_KEY_MS = 1000;
/** How long threads may take to end when everything is to end at once. */
const AT_ONCE_MS_MAX = 2000;
/** Process 1 of a container ignores signals that it sends to itself. */
const IGNORED_MS = 500;

type EndSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP';
const EXIT_CODES: Readonly<Record<EndSignal, number>> = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 };

export interface Ending {
  /** Instead of draining on SIGHUP, where no terminal can have sent it: a service manager asks for a reload. */
  reload(): void;
  /** Resolves when everything has ended in order. */
  drain(): Promise<void>;
  /** The same, without waiting for requests. */
  stop(): Promise<void>;
}

/**
 * Drains after the first SIGINT, SIGTERM or SIGHUP of a terminal, or when npm, which was to wait for this process, is gone. The second signal ends
 * the process at once. Resolves when everything has drained.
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
      if (signal === 'SIGHUP' && !terminal) {
        process.stderr.write('SIGHUP: looking at the certificates\n');
        ending.reload();
        return;
      }
      if (drainingSinceMs === null) return drain(signal);
      // A terminal that closes sends it more than once.
      if (signal === 'SIGHUP') return;
      const byNpm = process.env['npm_lifecycle_event'] !== undefined;
      if (byNpm && performance.now() - drainingSinceMs < SAME_KEY_MS) return;
      process.stderr.write('stopped at once\n');
      void endAtOnce(ending, signal);
    };
    for (const signal of Object.keys(EXIT_CODES) as EndSignal[]) process.on(signal, () => onSignal(signal));
    whenNpmIsGone(() => {
      if (drainingSinceMs === null) drain('npm has ended');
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
 * Ends the process whatever its threads do. `process.exit` waits for them, and for ever if one hangs in native code. With a signal the
 * exit status is that of a process which the signal has ended.
 */
export function killThisProcess(signal: EndSignal | 'SIGKILL'): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  setTimeout(() => process.abort(), IGNORED_MS);
}
