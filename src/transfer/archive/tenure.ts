import { InvariantViolation } from '../../base/assert.js';
import { toKvorumError } from '../../base/errors/error.js';
import type { Clock } from '../../base/clock.js';
import { isError } from '../../base/errors/is-error.js';
import type { Scheduler } from '../../base/scheduler.js';

/** The pauses between the attempts at one step. */
const RETRY_MS = { first: 100, last: 2000 } as const;
/** The pauses for a step that can wait, and whose attempts cost many requests: the least one after a refusal, and the longest. */
const SLOW_RETRY_MS = { refused: 15_000, last: 600_000 } as const;
/** A step that fails for less than this, as during an election, is not worth a message. */
const QUIET_MS = 5000;

/** The longest pause between two reads while a command waits for the archive. */
const HURRIED_MS = 40;

export interface TenureOptions {
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** Tells the operator what happens. */
  readonly onNotice: (text: string) => void;
}

/** Unwinds the tasks of a tenure that has ended. */
export const ENDED = new Error('the archiver has stopped writing');

/** The errors of a defect in this program, which another attempt would only repeat. */
const DEFECTS = [InvariantViolation, ReferenceError, TypeError];

/** The time in which one archiver holds the claim to an archive. It runs the archiver's tasks, and keeps their errors. */
export class Tenure {
  hasEnded = false;
  /** The first error of a spawned task. */
  failure: unknown = null;
  readonly options: TenureOptions;
  readonly #sleepers = new Set<() => void>();
  /** The sleepers that a hurry wakes. */
  readonly #pollers = new Set<() => void>();
  #hurriedUntilMs = 0;
  /** The steps that are failing, by their descriptions. */
  readonly #troubles = new Map<string, { readonly sinceMs: number; text: string | null }>();

  /** The conditions that only the operator can end, by their subjects. */
  readonly #warnings = new Map<string, string | null>();

  constructor(options: TenureOptions) {
    this.options = options;
  }

  /** The errors that have lasted, oldest first, and then the warnings; null if there are none. */
  get trouble(): string | null {
    const texts = [...[...this.#troubles.values()].map(({ text }) => text), ...this.#warnings.values()];
    return texts.filter((text) => text !== null).join('; ') || null;
  }

  /** Makes `text` a part of the trouble until it is replaced by null. */
  warn(subject: string, text: string | null): void {
    if (text !== null && text !== this.#warnings.get(subject)) this.options.onNotice(text);
    this.#warnings.set(subject, text);
  }

  /** Ends the pauses between polls, and keeps them short for some time, since an undo or a rewind waits for the archive. */
  hurry(forMs: number): void {
    for (const wake of this.#pollers) wake();
    this.#hurriedUntilMs = this.options.clock.monotonicMs() + forMs;
  }

  /** Like `sleep`, between two polls. It is short during a hurry. */
  pause(delayMs: number): Promise<void> {
    const isHurried = this.options.clock.monotonicMs() < this.#hurriedUntilMs;
    return this.sleep(isHurried ? Math.min(delayMs, HURRIED_MS) : delayMs, this.#pollers);
  }

  /** Resolves after `delayMs`, or when the tenure ends. */
  sleep(delayMs: number, among?: Set<() => void>): Promise<void> {
    if (this.hasEnded) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#sleepers.delete(wake);
        among?.delete(wake);
        resolve();
      };
      const cancel = this.options.scheduler.after(delayMs, wake);
      this.#sleepers.add(wake);
      among?.add(wake);
    });
  }

  /** Repeats `step` until it succeeds. Rejects with ENDED once the tenure has ended, and at once with the error of a defect. */
  retry<T>(what: string, step: () => Promise<T>): Promise<T> {
    return this.retryWhile(what, step, () => true) as Promise<T>;
  }

  /** Like `retry`, with pauses that grow to minutes. */
  retrySlowly<T>(what: string, step: () => Promise<T>): Promise<T> {
    return this.retryWhile(what, step, () => true, true) as Promise<T>;
  }

  /** Like `retry`, but resolves to null once `isWanted` is false. */
  async retryWhile<T>(
    what: string,
    step: () => Promise<T>,
    isWanted: () => boolean,
    isSlow = false,
  ): Promise<T | null> {
    const lastMs = isSlow ? SLOW_RETRY_MS.last : RETRY_MS.last;
    try {
      for (let pauseMs: number = RETRY_MS.first; !this.hasEnded; pauseMs = Math.min(2 * pauseMs, lastMs)) {
        if (!isWanted()) return null;
        try {
          const result = await step();
          if (typeof this.#troubles.get(what)?.text === 'string') this.options.onNotice(`${what} works again`);
          return result;
        } catch (error) {
          if (error === ENDED || DEFECTS.some((kind) => isError(error, kind))) throw error;
          this.#onFailed(what, error);
          if (isSlow && toKvorumError(error).spec.retry === 'never') pauseMs = Math.max(pauseMs, SLOW_RETRY_MS.refused);
        }
        await this.sleep(pauseMs);
      }
      throw ENDED;
    } finally {
      this.#troubles.delete(what);
    }
  }

  #onFailed(what: string, error: unknown): void {
    const nowMs = this.options.clock.monotonicMs();
    const trouble = this.#troubles.get(what) ?? { sinceMs: nowMs, text: null };
    this.#troubles.set(what, trouble);
    const { message, spec } = toKvorumError(error);
    if (this.hasEnded || (spec.retry !== 'never' && nowMs - trouble.sinceMs < QUIET_MS)) return;
    if (trouble.text === null) this.options.onNotice(`${what} fails: ${message}`);
    trouble.text = `${what} fails: ${message}`;
  }

  /** Runs a task in the background. An error that it does not handle ends the tenure. */
  spawn(task: Promise<unknown>): void {
    task.catch((error: unknown) => {
      if (error === ENDED) return;
      this.failure ??= error;
      this.end();
    });
  }

  end(): void {
    this.hasEnded = true;
    for (const wake of this.#sleepers) wake();
  }
}
