import type { Clock } from '../../base/clock.js';
import type { Router } from '../../replica/router.js';
import type { CommandOutcome, CommandUsage } from './command-usage.js';

/** The metrics label of unknown commands. Client input must not become a label. */
export const UNKNOWN_COMMAND = 'unknown';

/** Strips the subcommand: `client|id` becomes `client`. */
function withoutSubcommand(name: string): string {
  const end = name.indexOf('|');
  return end === -1 ? name : name.slice(0, end);
}

/** Consecutive commands with the same name, outcome and start time. */
interface Run {
  readonly command: string;
  readonly outcome: CommandOutcome;
  readonly startedMs: number;
  count: number;
}

/**
 * Counts answered commands for INFO and metrics. The commands of one chunk start together and are answered at the end
 * of one turn, so they share one clock reading.
 */
export class Accounting {
  readonly #router: Router;
  readonly #usage: CommandUsage;
  readonly #clock: Clock;
  #runs: Run[] = [];

  constructor(router: Router, usage: CommandUsage, clock: Clock) {
    this.#clock = clock;
    this.#router = router;
    this.#usage = usage;
  }

  /** Counts a command by its full name. Returns its latency in milliseconds, or 0 if it continues the previous run. */
  answered(command: string, outcome: CommandOutcome, startedMs: number): number {
    const last = this.#runs.at(-1);
    if (last?.command === command && last.outcome === outcome && last.startedMs === startedMs) {
      last.count++;
      return 0;
    }
    this.#runs.push({ command, outcome, startedMs, count: 1 });
    return this.#clock.monotonicMs() - startedMs;
  }

  /** Records the latency of all counted commands, whose replies are being sent. */
  flush(nowMs: number): void {
    for (const { command, count, outcome, startedMs } of this.#runs) {
      const tookMs = nowMs - startedMs;
      const observed = outcome === 'ok' || outcome === 'unknown' ? outcome : 'rejected';
      if (command !== UNKNOWN_COMMAND) this.#usage.answered(command, outcome, tookMs, count);
      this.#router.observeRequest('resp', withoutSubcommand(command), observed, tookMs, count);
    }
    this.#runs = [];
  }
}
