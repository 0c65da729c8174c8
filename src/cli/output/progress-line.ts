import type { Progress } from '../../transfer/shared/progress.js';

/** The interval between progress updates, on a terminal and in a log. */
const TERMINAL_MS = 200;
const LOG_MS = 10_000;

interface Output {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

/** The progress of a long command on stderr: one updating line on a terminal, otherwise an occasional new line. */
export class ProgressLine implements Progress {
  readonly #output: Output;
  readonly #startMs = performance.now();
  #shownMs = this.#startMs;
  #hasLine = false;

  constructor(output: Output = process.stderr) {
    this.#output = output;
  }

  get seconds(): number {
    return (performance.now() - this.#startMs) / 1000;
  }

  /** Updates the progress line if due. `text` is called only then. */
  show(text: () => string): void {
    const nowMs = performance.now();
    const isTerminal = this.#output.isTTY === true;
    if (nowMs - this.#shownMs < (isTerminal ? TERMINAL_MS : LOG_MS)) return;
    this.#shownMs = nowMs;
    this.#output.write(isTerminal ? `\r\u001b[K${text()}` : `${text()}\n`);
    this.#hasLine = isTerminal;
  }

  /** Prints a permanent line. */
  line(text: string): void {
    this.end();
    this.#output.write(`${text}\n`);
  }

  /** Clears the progress line. Call it before writing anything else. */
  end(): void {
    if (this.#hasLine) this.#output.write('\r\u001b[K');
    this.#hasLine = false;
  }
}
