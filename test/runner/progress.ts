import type { Finished } from './run.js';

/** The longest time without a line. */
const SILENCE_MS = 15_000;

/** Prints whole lines, which read the same on a terminal and in a log. */
export class Progress {
  readonly finished: Finished[] = [];
  readonly #total: number | null;
  readonly #running: string[] = [];
  readonly #timer = setInterval(() => this.#print(`running ${this.#running.join(', ')}`), SILENCE_MS).unref();

  /** `total` is the number of processes; null if time bounds the run. */
  constructor(total: number | null) {
    this.#total = total;
  }

  #print(text: string): void {
    const count = `${this.finished.length}${this.#total === null ? '' : `/${this.#total}`}`;
    process.stdout.write(`[${count}, ${process.uptime().toFixed(0)} s] ${text}\n`);
    this.#timer.refresh();
  }

  async during<Result>(name: string, work: Promise<Result>): Promise<Result> {
    this.#running.push(name);
    return await work.finally(() => this.#running.splice(this.#running.indexOf(name), 1));
  }

  add(result: Finished, isResumed = false): void {
    const { commit, fail, failures, name, pass, skipped } = result;
    this.finished.push(result);
    if (fail > 0) return this.#print(`FAILED ${name}\n${failures}\n`);
    this.#print(`ok ${name}: ${pass} passed${isResumed ? ` earlier, on ${commit}` : ''}`);
    for (const line of skipped) process.stdout.write(`SKIPPED ${name}: ${line}\n`);
  }
}
