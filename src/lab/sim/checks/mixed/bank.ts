import { Violation } from '../../world/types.js';
import type { HistoryId } from './ledger.js';

/** Transfers move amounts between the accounts of one bank, which begin at 0. Throws Violation. */
export function checkTotal(balances: ReadonlyMap<string, number>): void {
  const total = [...balances.values()].reduce((sum, balance) => sum + balance, 0);
  if (total === 0) return;
  const shown = [...balances].map(([key, balance]) => `${key}=${balance}`).join(' ');
  throw new Violation('transaction-atomic', `the accounts add up to ${total}, not 0: ${shown}`);
}

/** Each transfer also increments a counter of its client: it shows whether a transfer was lost, done twice, or done although refused. */
export class TransferCount {
  readonly #acknowledged = new Map<HistoryId, number>();
  /** Transfers without an answer, and those that were sent more than once, may have taken effect in any history. */
  #possible = 0;

  sent(): void {
    this.#possible++;
  }

  /** The transfer has certainly not taken effect. */
  refused(): void {
    this.#possible--;
  }

  acknowledged(history: HistoryId): void {
    this.#acknowledged.set(history, (this.#acknowledged.get(history) ?? 0) + 1);
  }

  /** `count`: as a read of the client's own session shows it. Throws Violation. */
  check(history: HistoryId, key: string, count: number): void {
    const acknowledged = this.#acknowledged.get(history) ?? 0;
    if (count >= acknowledged && count <= this.#possible) return;
    const detail = `${key} counts ${count} transfers; ${acknowledged} were acknowledged, and at most ${this.#possible} can have happened`;
    throw new Violation('transaction-once', detail);
  }
}
