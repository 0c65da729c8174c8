import { KvorumError } from '../../../base/errors/error.js';
import type { Dot } from '../../../base/dot.js';
import type { Revision } from '../../../base/brand.js';
import type { Command, CommandResult, Operation, OperationResult } from '../../../kv/types.js';
import type { WriteWaiter } from '../../router.js';

/** Runs a multi-key delete as independent single deletes, and gathers their results into one answer. */
export class SplitDeletes implements WriteWaiter {
  readonly #operations: readonly Operation[];
  readonly #results: OperationResult[] = [];
  #waiting: number;
  #failed = 0;
  #waiter: WriteWaiter | null = null;
  #token = 0;
  #revision = 0 as Revision;
  #dot: Dot | undefined;
  #error: KvorumError | null = null;

  private constructor(operations: readonly Operation[]) {
    this.#operations = operations;
    this.#waiting = operations.length;
  }

  /** Creates the splitter for a command of several unconditional deletes; null for any other command. */
  static of({ operations }: Command): SplitDeletes | null {
    const only = operations.length > 1 && operations.every(isPlainDelete);
    return only ? new SplitDeletes(operations) : null;
  }

  get author(): WriteWaiter['author'] {
    return this.#waiter?.author;
  }

  run(waiter: WriteWaiter, token: number, submit: (one: Command, part: WriteWaiter, at: number) => void): void {
    this.#waiter = waiter;
    this.#token = token;
    for (const [at, operation] of this.#operations.entries()) submit({ operations: [operation] }, this, at);
  }

  onPut(): void {
    // Not called: all operations are deletes.
  }

  onResult(at: number, { operations, revision, dot }: CommandResult): void {
    const [result] = operations;
    if (result !== undefined) this.#results[at] = result;
    if (revision > this.#revision) this.#revision = revision;
    this.#dot = dot ?? this.#dot;
    this.#onAnswer();
  }

  onError(_at: number, error: KvorumError): void {
    if (this.#error === null || error.spec.retry === 'outcome-unknown') this.#error = error;
    this.#failed++;
    this.#onAnswer();
  }

  #onAnswer(): void {
    if (--this.#waiting > 0) return;
    if (this.#error !== null) return this.#waiter?.onError(this.#token, this.#outcome(this.#error));
    const operations = this.#results;
    const dot = this.#dot === undefined ? {} : { dot: this.#dot };
    this.#waiter?.onResult(this.#token, {
      revision: this.#revision,
      operations,
      error: null,
      duplicate: false,
      ...dot,
    });
  }

  /** The error for the whole request. One that promises no effect is returned only if all deletes failed. */
  #outcome(error: KvorumError): KvorumError {
    const all = this.#failed === this.#operations.length;
    if (all || error.spec.retry === 'outcome-unknown') return error;
    return new KvorumError('outcome_unknown', `Some of the keys were deleted, others not: ${error.message}`);
  }
}

function isPlainDelete(operation: Operation): boolean {
  return operation.op === 'delete' && operation.condition === undefined && operation.returnPrevious !== true;
}
