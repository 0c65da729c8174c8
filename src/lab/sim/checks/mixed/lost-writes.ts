import { replicaOf, type GroupId, type OriginId } from '../../../../base/brand.js';
import type { Dot } from '../../../../base/dot.js';
import { decodeDottedMeta } from '../../../../kv/dotted/meta.js';
import type { CheckpointMark } from '../../../../storage/storage.js';
import { partitionOfGroup } from '../../world/group-names.js';
import type { Observer, SimProcess } from '../../world/types.js';

/** A write that a session depends on, as a `causal_history_lost` response names it. */
export interface MissingWrite {
  readonly replica: string;
  readonly need: number;
}

type Holder = Pick<SimProcess, 'id'>;

interface OriginLog {
  /** The last batch that any replica has applied. */
  last: number;
  /** The last batch that each replica has applied on its present data directory. */
  readonly held: Map<string, number>;
}

/** The batches of an origin above `kept`, up to `last`. */
interface LostRange {
  readonly origin: OriginId;
  readonly kept: number;
  readonly last: number;
}

/** Tracks the leaderless writes whose only copy was wiped or set aside before they had reached their quorum, or was given up with its replica. */
export class LostWrites implements Observer {
  readonly #groups = new Map<GroupId, Map<OriginId, OriginLog>>();
  /** The losses at the time that a disk returned, which a response in flight may still report. */
  readonly #beforeReturn: LostRange[] = [];
  readonly #givenUp: ReadonlySet<string>;

  constructor(givenUp: ReadonlySet<string> = new Set()) {
    this.#givenUp = givenUp;
  }

  onDelivered({ id }: Holder, stay: GroupId, { origin, seq }: Dot): void {
    const group = partitionOfGroup(stay);
    const logs = this.#groups.get(group) ?? new Map<OriginId, OriginLog>();
    const log = logs.get(origin) ?? { last: 0, held: new Map<string, number>() };
    this.#groups.set(group, logs.set(origin, log));
    log.last = Math.max(log.last, seq);
    log.held.set(id, Math.max(log.held.get(id) ?? 0, seq));
  }

  /** A full sync brings writes without delivering their batches. */
  onCheckpoint(holder: Holder, stay: GroupId, { meta }: Pick<CheckpointMark, 'meta'>): void {
    if (!this.#groups.has(partitionOfGroup(stay))) return;
    for (const [origin, seq] of decodeDottedMeta(meta).vector) this.onDelivered(holder, stay, { origin, seq });
  }

  onSetAside({ id }: Holder, stay: GroupId): void {
    for (const { held } of this.#groups.get(partitionOfGroup(stay))?.values() ?? []) held.delete(id);
  }

  onWiped(holder: Holder): void {
    for (const group of this.#groups.keys()) this.onSetAside(holder, group);
  }

  /** The former disk replaces the present one. */
  onRolledBack(holder: Holder): void {
    this.onWiped(holder);
    this.#beforeReturn.push(...this.#unheld);
  }

  get #unheld(): readonly LostRange[] {
    return [...this.#groups.values()]
      .flatMap((logs) => [...logs])
      .map(([origin, { held, last }]) => ({
        origin,
        last,
        kept: Math.max(0, ...[...held].map(([id, seq]) => (this.#givenUp.has(id) ? 0 : seq))),
      }))
      .filter(({ kept, last }) => kept < last);
  }

  get ranges(): readonly LostRange[] {
    return [...this.#beforeReturn, ...this.#unheld];
  }

  /** Whether the named replica has made the write, and its last copy was lost. */
  readonly isLost = ({ need, replica }: MissingWrite): boolean =>
    this.ranges.some(({ kept, last, origin }) => replicaOf(origin) === replica && kept < need && need <= last);
}
