import { assert, assertDefined } from '../../base/assert.js';
import type { Operation, OperationKind, Outcome, Value, Version } from './operation.js';

/** The request of an operation. */
export interface Invocation {
  readonly kind: OperationKind;
  readonly key: string;
  /** The value that a put, append or cas writes. */
  readonly value?: Value;
  readonly expected?: Value;
  readonly session?: string | number;
}

/** The response to an operation. */
export interface Answer {
  /** The value that a get read. */
  readonly value?: Value;
  /** Whether a delete found the key. */
  readonly existed?: boolean;
  /** The version written or read. */
  readonly version?: Version;
}

declare const tokenBrand: unique symbol;
/** A handle for an operation that was invoked. */
export type Token = number & { readonly [tokenBrand]: true };

const OPERATIONS_MAX = 1_000_000;

/**
 * Records a history of clients that all run in this process. Times are the ordinals of calls and returns, so they are
 * unique and need no clock. A client may keep its name after an operation with the outcome `unknown`.
 */
export class HistoryRecorder {
  readonly #operations: Operation[] = [];
  readonly #operationsMax: number;
  #now = 0;

  constructor(operationsMax = OPERATIONS_MAX) {
    this.#operationsMax = operationsMax;
  }

  /** True if the history is full. Clients must then stop, since an unrecorded write would cause false violations. */
  get isFull(): boolean {
    return this.#operations.length >= this.#operationsMax;
  }

  get size(): number {
    return this.#operations.length;
  }

  /** Records an invocation. Must be called before the request is sent. */
  invoke(client: string | number, { expected, key, kind, session, value = null }: Invocation): Token {
    assert(!this.isFull, 'the history is not full');
    const operation: Operation = {
      client,
      ...(session === undefined ? {} : { session }),
      kind,
      key,
      value,
      ...(expected === undefined ? {} : { expected }),
      call: this.#now++,
      return: null,
      outcome: 'unknown',
    };
    return (this.#operations.push(operation) - 1) as Token;
  }

  /** Records the response, at most once per operation. Operations without a response count as unknown. */
  complete(token: Token, outcome: Outcome, answer: Answer = {}): void {
    const begun = assertDefined(this.#operations[token], 'the operation was begun');
    assert(begun.return === null, 'an operation returns once');
    assert(outcome !== 'mismatch' || begun.kind === 'cas', 'only a cas compares');
    assert(outcome !== 'ok' || begun.kind !== 'get' || answer.value !== undefined, 'a successful get has a value');
    this.#operations[token] = { ...begun, ...answer, return: this.#now++, outcome };
  }

  operations(): readonly Operation[] {
    return this.#operations;
  }
}
