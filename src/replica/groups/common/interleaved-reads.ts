import { assert } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KvReader } from '../../../kv/types.js';
import type { ReadWaiter } from '../../router.js';
import { closedGroup, answerRead } from './reads.js';

/**
 * Reads that stand between the writes of one batch: each sees the writes before it and none after it.
 *
 *     position    0     1     2          a read at position 2 is served when two commands of the batch are applied
 *     batch         SET   SET   DEL
 *
 * The batch enters the log after the read was asked for, and everything committed before the batch is applied before
 * it. So the read is linearizable on whichever replica applies the batch, without a read index of its own.
 */
export class InterleavedReads {
  readonly #positions: number[] = [];
  readonly #waiters: ReadWaiter[] = [];
  readonly #tokens: number[] = [];
  /** The number of reads served so far. */
  #served = 0;

  get count(): number {
    return this.#positions.length;
  }

  /** The batch position of the next read; -1 when all reads are served. */
  get next(): number {
    return this.#positions[this.#served] ?? -1;
  }

  /** The distinct positions of the unserved reads. */
  get positions(): number[] {
    return [...new Set(this.#positions.slice(this.#served))];
  }

  add(position: number, waiter: ReadWaiter, token: number): void {
    assert(position >= (this.#positions.at(-1) ?? 0), 'reads are added in the order of the batch');
    this.#positions.push(position);
    this.#waiters.push(waiter);
    this.#tokens.push(token);
  }

  /** Serves the reads that follow exactly the first `applied` commands of the batch. Returns their number. */
  serve(applied: number, reader: KvReader): number {
    const from = this.#served;
    while (this.#positions[this.#served] === applied) {
      const at = this.#served++;
      if (reader.closed === 2) this.#waiters[at]?.onError(this.#tokens[at] ?? 0, closedGroup());
      else answerRead(this.#waiters[at] as ReadWaiter, this.#tokens[at] ?? 0, reader);
    }
    return this.#served - from;
  }

  /** Passes the unserved reads to `read`, which answers them by another path. */
  handOver(read: (waiter: ReadWaiter, token: number) => void): void {
    const from = this.#served;
    this.#served = this.count;
    for (let at = from; at < this.count; at++) {
      const waiter = this.#waiters[at];
      if (waiter !== undefined) read(waiter, this.#tokens[at] ?? 0);
    }
  }

  /** Fails the unserved reads of a batch whose writes have failed with `error`. */
  fail(error: KvorumError): void {
    // A read changes nothing, so its outcome is never unknown.
    const unread = error.code === 'outcome_unknown' ? new KvorumError('read_timeout', READ_TIMEOUT) : error;
    this.handOver((waiter, token) => waiter.onError(token, unread));
  }
}

const READ_TIMEOUT = 'The read waited for a write before it, which was not committed in time';
