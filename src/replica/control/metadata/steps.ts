import { toKvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';

/** The errors that no election or retry cures. Refusals, timeouts and lost conditions are part of normal operation. */
const LASTING_CODES: readonly string[] = ['internal', 'storage_failed', 'checkpoint_corrupt'];

/**
 * The running steps of splits or moves, by key. A failed step is derived again at the next check, so one that fails for
 * a lasting reason is logged, once for each reason.
 */
export class Steps {
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #event: string;
  readonly #running = new Set<string>();
  #lastLogged: string | null = null;

  constructor(logger: Pick<Logger, 'warn'>, event: string) {
    this.#logger = logger;
    this.#event = event;
  }

  get keys(): ReadonlySet<string> {
    return this.#running;
  }

  /** Starts a step unless one with the same key is running. `start` returns null if there is nothing to do. */
  run(key: string, start: () => Promise<unknown> | null): void {
    const step = this.#running.has(key) ? null : start();
    if (step === null) return;
    this.#running.add(key);
    void step.catch((error: unknown) => this.#onFailed(key, error)).then(() => this.#running.delete(key));
  }

  #onFailed(step: string, error: unknown): void {
    const { code, message: detail } = toKvorumError(error);
    if (!LASTING_CODES.includes(code) || detail === this.#lastLogged) return;
    this.#lastLogged = detail;
    this.#logger.warn(this.#event, { step, code, detail });
  }
}
