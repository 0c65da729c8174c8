import { Violation } from '../../world/types.js';
import type { HistoryId } from './ledger.js';

/**
 * Checks that the fencing tokens of a keyspace that is created again are above all of its predecessors'. The order of the
 * answers does not count, since a dropped keyspace may answer late.
 */
export class RecreatedTokensCheck {
  readonly #spans = new Map<HistoryId, readonly [lowest: number, highest: number]>();

  /** Records a token of the one lock that is checked. Throws Violation. */
  issued(history: HistoryId, token: number): void {
    const [lowest, highest] = this.#spans.get(history) ?? [token, token];
    this.#spans.set(history, [Math.min(lowest, token), Math.max(highest, token)]);
    for (const [other, [first, last]] of this.#spans) {
      if (other === history || (other < history ? last < token : token < first)) continue;
      const detail = `history ${history} issues token ${token}, and history ${other} has issued ${first} to ${last}`;
      throw new Violation('fencing-tokens-rise', detail);
    }
  }
}
