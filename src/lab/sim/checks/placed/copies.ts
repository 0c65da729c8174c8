import type { GroupId } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';

/** Checks that the comparison of copies sees no difference, confirmed or not: no fault changes data unnoticed. */
export class CopyChecks implements Observer {
  /** The first hash reported for each subject of a request: a version, or 0 for the page of a leader-based group. */
  readonly #rounds = new Map<number, { readonly isOrdered: boolean; readonly hashes: Map<number, number> }>();

  onMessage({ id }: SimProcess, group: GroupId, message: EngineMessage): void {
    if (message.type === 'digestRequest' && !this.#rounds.has(message.id))
      this.#rounds.set(message.id, { isOrdered: message.index > 0, hashes: new Map() });
    if (this.#differs(message)) throw new Violation('copies-equal', `a ${message.type} of ${id} differs in ${group}`);
  }

  #differs(message: EngineMessage): boolean {
    if (message.type !== 'digestRequest' && message.type !== 'digestResponse') return message.type === 'digestVerdict';
    const round = this.#rounds.get(message.id);
    if (round === undefined || message.digest === 0) return false;
    const pairs = round.isOrdered ? [0, message.digest] : 'versions' in message ? message.versions : [];
    for (let at = 0; at < pairs.length; at += 2) {
      const [subject, hash] = [pairs[at] as number, pairs[at + 1] as number];
      if ((round.hashes.get(subject) ?? hash) !== hash) return true;
      round.hashes.set(subject, hash);
    }
    return false;
  }
}
