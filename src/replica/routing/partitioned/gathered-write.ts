import type { Author } from '../../../base/author.js';
import type { Revision, Term } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import { errorOfAll } from '../../../base/errors/partial.js';
import { totalRevision } from '../../../base/revision-floor.js';
import { budgetRefusal } from '../../../commands/budget.js';
import type { CommandPartResult, CommandResult, OperationResult } from '../../../kv/types.js';
import type { WriteWaiter } from '../../router.js';
import type { CommandPart } from './command-parts.js';

/** The error of a write that a rewind has refused in some partitions, and that the others have taken. */
export class PartlyRewinding extends KvorumError {
  readonly partitions: readonly number[];
  /** Submits the refused parts again. The waiter is then answered once more, for the whole write. */
  readonly resume: () => void;

  constructor({ cause, extra, message }: KvorumError, partitions: readonly number[], resume: () => void) {
    super('outcome_unknown', message, { cause, ...(extra && { extra }) });
    this.partitions = partitions;
    this.resume = resume;
  }
}

/**
 * Answers a multi-partition command once all parts are answered; each is submitted with its index in `parts` as the
 * token.
 */
export class GatheredWrite implements WriteWaiter {
  readonly author: Author | undefined;
  readonly #parts: readonly CommandPart[];
  readonly #waiter: WriteWaiter;
  readonly #token: number;
  readonly #results: (CommandResult | KvorumError)[] = [];
  readonly #epochOf: (partition: number) => Term | undefined;
  /**
   * Each part's epoch at the time of its answer; a later epoch may have discarded the write before the last part ends.
   */
  readonly #epochs: (Term | undefined)[] = [];
  readonly #submit: (part: CommandPart, at: number) => void;
  #left: number;

  constructor(
    parts: readonly CommandPart[],
    waiter: WriteWaiter,
    token: number,
    epochOf: (partition: number) => Term | undefined,
    submit: (part: CommandPart, at: number) => void,
  ) {
    this.#submit = submit;
    this.author = waiter.author;
    this.#parts = parts;
    this.#epochOf = epochOf;
    this.#waiter = waiter;
    this.#token = token;
    this.#left = parts.length;
  }

  onPut(at: number, created: boolean, revision: Revision, dot?: Dot): void {
    const status = created ? 'created' : 'replaced';
    const operations: readonly OperationResult[] = [{ status, previous: null, integer: null, revision }];
    this.#take(at, { revision, operations, error: null, duplicate: false, ...(dot !== undefined && { dot }) });
  }

  onResult(at: number, result: CommandResult): void {
    this.#take(at, result);
  }

  onError(at: number, error: KvorumError): void {
    this.#take(at, error);
  }

  #take(at: number, result: CommandResult | KvorumError): void {
    this.#results[at] = result;
    this.#epochs[at] = this.#epochOf(this.#parts[at]?.partition ?? 0);
    this.#left--;
    if (this.#left > 0) return;
    const errors = this.#results.filter((each) => each instanceof KvorumError);
    const [first] = errors;
    if (first === undefined) this.#answer(this.#results as CommandResult[]);
    else if (errors.length === this.#results.length) this.#waiter.onError(this.#token, errorOfAll(first, errors));
    else if (errors.some(({ code }) => code !== 'rewinding')) this.#waiter.onError(this.#token, this.#partly(first));
    else this.#waiter.onError(this.#token, this.#resumable(first));
  }

  #resumable(first: KvorumError): PartlyRewinding {
    const refused = [...this.#parts.entries()].filter(([at]) => this.#results[at] instanceof KvorumError);
    const partitions = refused.map(([, { partition }]) => partition);
    return new PartlyRewinding(this.#partly(first), partitions, () => {
      this.#left = refused.length;
      for (const [at, part] of refused) this.#submit(part, at);
    });
  }

  /** A call for all partitions, such as FLUSHDB in a transaction of a merging keyspace, may exceed the budget of only some. */
  #answer(results: readonly CommandResult[]): void {
    const refused = results.filter(({ replies = [] }) => budgetRefusal(replies) !== null).length;
    if (refused === 0 || refused === results.length) return this.#waiter.onResult(this.#token, this.#whole(results));
    const detail = `The request is too large for ${refused} of ${results.length} partitions, and has run in the others`;
    this.#waiter.onError(this.#token, new KvorumError('outcome_unknown', detail));
  }

  #whole(results: readonly CommandResult[]): CommandResult {
    const operations: OperationResult[] = [];
    for (const [at, result] of results.entries()) {
      const positions = this.#parts[at]?.positions ?? [];
      for (const [index, operation] of result.operations.entries()) operations[positions[index] ?? 0] = operation;
    }
    const { published, replies } = results[0] ?? {};
    return {
      ...(replies !== undefined && { replies }),
      ...(published !== undefined && { published }),
      revision: totalRevision(results),
      operations,
      error: results.find(({ error }) => error !== null)?.error ?? null,
      duplicate: results.every(({ duplicate }) => duplicate),
      parts: results.map(({ dot, revision }, at): CommandPartResult => {
        const partition = this.#parts[at]?.partition ?? 0;
        const epoch = this.#epochs[at];
        return { partition, revision, ...(dot !== undefined && { dot }), ...(epoch !== undefined && { epoch }) };
      }),
    };
  }

  /** The error for a partially applied command. The client may repeat it whole, since it only puts and deletes. */
  #partly(first: KvorumError): KvorumError {
    const failed = this.#parts.filter((_, at) => this.#results[at] instanceof KvorumError);
    const keys = failed.reduce((sum, { positions }) => sum + positions.length, 0);
    const all = this.#parts.reduce((sum, { positions }) => sum + positions.length, 0);
    const detail = `${keys} of ${all} keys are in partitions that did not take the write (${first.message}); the others are written`;
    return new KvorumError('outcome_unknown', detail, {
      cause: first,
      extra: { failed_partitions: failed.map(({ partition }) => partition) },
    });
  }
}
