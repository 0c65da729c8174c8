import { replicaOf, type GroupId, type OriginId } from '../../../../base/brand.js';
import type { OriginBatch } from '../../../../engines/leaderless/types.js';
import type { Observer, SimProcess } from '../../world/types.js';

/** A write that a session depends on, as a `causal_history_lost` response names it. */
export interface MissingWrite {
  readonly replica: string;
  readonly need: number;
}

interface OriginLog {
  readonly origin: OriginId;
  /** The last batch that any replica has applied. */
  last: number;
  /** The last batch that each replica has applied on its present data directory. */
  readonly held: Map<string, number>;
}

/** Tracks the leaderless writes whose only copy was in a data directory that was wiped after latent damage. */
export class LostWrites implements Observer {
  readonly #logs = new Map<string, OriginLog>();

  onDelivered(
    { id }: Pick<SimProcess, 'id'>,
    group: GroupId,
    { origin, seq }: Pick<OriginBatch, 'origin' | 'seq'>,
  ): void {
    const log = this.#logs.get(`${group} ${origin}`) ?? { origin, last: 0, held: new Map<string, number>() };
    this.#logs.set(`${group} ${origin}`, log);
    log.last = Math.max(log.last, seq);
    log.held.set(id, Math.max(log.held.get(id) ?? 0, seq));
  }

  onWiped({ id }: Pick<SimProcess, 'id'>): void {
    for (const { held } of this.#logs.values()) held.delete(id);
  }

  /** Whether the named replica has made the write, and no data directory holds it any more. */
  readonly isLost = ({ need, replica }: MissingWrite): boolean =>
    [...this.#logs.values()].some(
      ({ held, last, origin }) => replicaOf(origin) === replica && last >= need && Math.max(0, ...held.values()) < need,
    );
}
