import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { assert, assertDefined } from '../../src/base/assert.js';
import { CURRENT_CLI } from '../compat/build.js';

/** Between two attempts to reach a process that starts, and how long an attempt may take. */
const POLL_MS = 50;
const ASK_MS = 5000;
/** Bounds the output that a soak test keeps. */
const STDERR_CHARS_MAX = 1_000_000;

/** Every process that runs: ended with this one, whatever ends it. A stopped process ends by SIGKILL too. */
const LIVING = new Set<ChildProcess>();

function endAll(): void {
  for (const child of LIVING) child.kill('SIGKILL');
}

process.on('exit', endAll);
for (const [signal, number] of [
  ['SIGTERM', 15],
  ['SIGINT', 2],
  ['SIGHUP', 1],
] as const) {
  process.once(signal, () => process.exit(128 + number));
}

export interface Launch {
  /** The `kvorum` of the version to run. Default: this build. */
  readonly cli?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** A `kvorum start` that can be ended and started again. */
export class HostProcess {
  readonly #topologyFile: string;
  /** Base of the replica's HTTP addresses. */
  readonly #http: string;
  /** What the command line stands behind: nothing, or `ip netns exec …`. */
  readonly #wrapper: readonly string[];
  #child: ChildProcess | null = null;
  #paused = false;
  /** The output of all runs. */
  stderr = '';
  /** Resolves, when the last run ends, to its exit code or signal, and to its output. */
  ended: Promise<{ readonly exit: number | string; readonly stderr: string }> | undefined;

  constructor(topologyFile: string, http: string, wrapper: readonly string[]) {
    this.#http = http;
    this.#topologyFile = topologyFile;
    this.#wrapper = wrapper;
  }

  get running(): boolean {
    const child = this.#child;
    return child !== null && child.exitCode === null && child.signalCode === null;
  }

  get paused(): boolean {
    return this.#paused;
  }

  /**
   * Resolves when the replica listens; it prints its endpoints when it has a leader, and a removed one never has.
   * Rejects when the process ends before.
   */
  async start({ cli = CURRENT_CLI, env }: Launch = {}): Promise<void> {
    assert(!this.running, 'a process is started when the one before has ended');
    const words = [...this.#wrapper, process.execPath, cli, 'start', this.#topologyFile];
    const child = spawn(assertDefined(words[0], 'a command'), words.slice(1), {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, ...env },
    });
    this.#child = child;
    this.#paused = false;
    LIVING.add(child);
    child.once('exit', () => LIVING.delete(child));
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr = (stderr + text).slice(-STDERR_CHARS_MAX);
      this.stderr = (this.stderr + text).slice(-STDERR_CHARS_MAX);
    });
    this.ended = once(child, 'close').then(([code, signal]) => ({ exit: (code ?? signal) as number | string, stderr }));
    await this.#listening(child);
    if (!this.running) throw new Error(`ended with ${(await this.ended).exit}: ${stderr.slice(-4000)}`);
  }

  async #listening(child: ChildProcess): Promise<void> {
    while (this.#child === child && this.running) {
      try {
        const answer = await fetch(`${this.#http}/livez`, { signal: AbortSignal.timeout(ASK_MS) });
        await answer.arrayBuffer();
        return;
      } catch {
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      }
    }
  }

  /** SIGKILL, also when it is stopped. */
  async kill(): Promise<void> {
    const child = this.#child;
    if (child === null || !this.running) return;
    child.kill('SIGKILL');
    await once(child, 'exit');
  }

  /** SIGSTOP: connections live, nobody answers. */
  pause(): void {
    if (!this.running) return;
    this.#child?.kill('SIGSTOP');
    this.#paused = true;
  }

  resume(): void {
    if (this.running) this.#child?.kill('SIGCONT');
    this.#paused = false;
  }

  /** SIGTERM; resolves to the exit code. */
  async drain(): Promise<number | null> {
    const child = this.#child;
    if (child === null || !this.running) return child?.exitCode ?? null;
    child.kill('SIGTERM');
    const [code] = (await once(child, 'exit')) as [number | null];
    return code;
  }
}
