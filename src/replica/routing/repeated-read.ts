import type { KvorumError } from '../../base/errors/error.js';
import type { Reply } from '../../commands/types.js';
import type { KvReader } from '../../kv/types.js';
import { asReadError, isDamage, isOfLocalCopy, namingDamage } from '../damage-errors.js';
import type { Consistency, ReadOptions, ReadWaiter } from '../router.js';
import { isRefusal } from './forwarding/index.js';

/** A read of several partitions may find one damaged, and then another one stopped. */
const REPEATS_MAX = 2;

/** Starts a read again, in a later turn: the storage has reported the damage by then. */
export type Repeat = (consistency: Consistency, waiter: ReadWaiter, token: number, options: ReadOptions) => void;

/** A read that is repeated at other replicas if it meets a damaged block, or if its member stops for a repair. */
export class RepeatedRead implements ReadWaiter {
  readonly #repeat: Repeat;
  readonly #consistency: Consistency;
  readonly #waiter: ReadWaiter;
  readonly #options: ReadOptions | undefined;
  #repeats = 0;
  #damage: KvorumError | null = null;

  constructor(repeat: Repeat, consistency: Consistency, waiter: ReadWaiter, options: ReadOptions | undefined) {
    this.#repeat = repeat;
    this.#consistency = consistency;
    this.#waiter = waiter;
    this.#options = options;
  }

  onReadable(token: number, reader: KvReader, reply?: Reply): void {
    try {
      this.#waiter.onReadable(token, reader, reply);
    } catch (error) {
      this.onError(token, asReadError(error));
    }
  }

  onError(token: number, error: KvorumError): void {
    if (!isOfLocalCopy(error) || this.#repeats++ === REPEATS_MAX) {
      return this.#waiter.onError(token, isRefusal(error) ? namingDamage(error, this.#damage) : error);
    }
    if (isDamage(error)) this.#damage = error;
    this.#repeat(this.#consistency, this, token, { ...this.#options, avoidsDamage: true });
  }
}
