import { KvorumError } from '../../base/errors/error.js';

/** Walks the local records beside those of a full sync, both by ascending key, to find the ones that were not sent. */
export class Unsent<T> {
  readonly #local: Iterator<readonly [key: string, value: T]>;
  /** Read ahead, so that the walk never meets a record that the join has added. */
  #next: IteratorResult<readonly [key: string, value: T]>;
  #lastSent: string | null = null;

  constructor(local: Iterable<readonly [key: string, value: T]>) {
    this.#local = local[Symbol.iterator]();
    this.#next = this.#local.next();
  }

  /** Yields the local records between the previous sent key and `sent`; with null, the rest. Throws `checkpoint_corrupt`. */
  *before(sent: string | null): Generator<readonly [key: string, value: T]> {
    if (sent !== null && this.#lastSent !== null && sent <= this.#lastSent)
      throw new KvorumError('checkpoint_corrupt', 'The records of a full sync are out of order');
    this.#lastSent = sent;
    while (this.#next.done !== true) {
      const record = this.#next.value;
      if (sent !== null && record[0] > sent) return;
      this.#next = this.#local.next();
      if (record[0] !== sent) yield record;
    }
  }
}
