import { Violation } from '../../world/types.js';
import type { HistoryId } from './ledger.js';

export interface Holder {
  readonly client: string;
  readonly token: number;
  readonly lost: { readonly aborted: boolean };
}

/** A lock has one holder whose `lost` is not aborted, and each holder has a higher fencing token than all before it. */
export class LockCheck {
  /** By history and name: a drop of the keyspace deletes its locks, as it does all other keys. */
  readonly #last = new Map<string, Holder>();
  readonly #released = new WeakSet<Holder>();

  /** Throws Violation. */
  acquired(history: HistoryId, name: string, holder: Holder): void {
    if (holder.lost.aborted) return;
    const last = this.#last.get(`${history} ${name}`);
    this.#last.set(`${history} ${name}`, holder);
    if (last === undefined) return;
    const { client, token } = holder;
    if (!this.#released.has(last) && !last.lost.aborted) {
      const detail = `${client} gets ${name} with token ${token}, while ${last.client} holds it with ${last.token}`;
      throw new Violation('one-holder', detail);
    }
    if (token > last.token) return;
    throw new Violation('fencing-tokens-rise', `${client} gets ${name} with token ${token}, after ${last.token}`);
  }

  /** To be called before the holder asks for the release. */
  released(holder: Holder): void {
    this.#released.add(holder);
  }
}
