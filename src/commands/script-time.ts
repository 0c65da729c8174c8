/** TIME in scripts and transactions (replica/groups/execution/DESIGN.md). Times are in microseconds since 1970. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import type { RisingClock } from '../base/rising-clock.js';
import type { Transaction } from './transaction.js';
import type { Reply } from './types.js';

export function timeReply(timeUs: number): Reply {
  return [latin1ToBytes(String(Math.floor(timeUs / 1_000_000))), latin1ToBytes(String(timeUs % 1_000_000))];
}

/** Reads the time for the calls of one request. */
export class RequestTime {
  /** The latest reading for a caller that has named what it was told; 0 if there is none. */
  toldUs = 0;
  readonly #tx: Pick<Transaction, 'nowMs'>;
  readonly #clock: RisingClock | undefined;
  #lastUs = 0;

  /** Without a clock, readings rise only within the request. */
  constructor(tx: Pick<Transaction, 'nowMs'>, clock: RisingClock | undefined) {
    this.#tx = tx;
    this.#clock = clock;
  }

  /** Returns a time after all earlier readings and after `toldUs`, and not before the time by which keys expire. */
  read(toldUs: number | undefined): number {
    const { nowMs } = this.#tx;
    const afterUs = Math.max(toldUs ?? 0, this.#lastUs);
    this.#lastUs = this.#clock?.read(nowMs, afterUs) ?? Math.max(nowMs * 1000, afterUs + 1);
    if (toldUs !== undefined) this.toldUs = this.#lastUs;
    return this.#lastUs;
  }
}
