import type { ReplicaId } from '../base/brand.js';

/**
 * How far a replica is on its way out.
 *
 * - `leaving`: it serves, but is unready and is named as no master, so that new clients go elsewhere.
 * - `fenced`: it has dismissed its clients, and refuses writes. A withdrawn removal returns it to `staying`.
 * - `removed`: it refuses all data commands, and closes each connection that sends one.
 */
export type DepartureStage = 'staying' | 'leaving' | 'fenced' | 'removed';

/** The one state that readiness and the client protocols follow, whether a shutdown, a removal or a replacement brings it on. */
export class Departure {
  /** Set when a shutdown begins. */
  isStopping = false;
  readonly #self: ReplicaId;
  readonly #listeners = new Set<() => void>();
  #departing: readonly ReplicaId[] = [];
  #ofRemoval: DepartureStage = 'staying';

  constructor(self: ReplicaId) {
    this.#self = self;
  }

  get stage(): DepartureStage {
    return this.#ofRemoval === 'staying' && this.isStopping ? 'leaving' : this.#ofRemoval;
  }

  /** Whether clients must not be sent to a replica. A peer's shutdown is known only by the loss of its link. */
  includes(id: ReplicaId): boolean {
    return id === this.#self ? this.stage !== 'staying' : this.#departing.includes(id);
  }

  /**
   * Calls `dismiss` just as this replica is fenced, and again when it is removed. The listener must start no further request of
   * a connected client, who then repeats it elsewhere instead of getting an error. Returns the function that stops listening.
   */
  onDismissal(dismiss: () => void): () => void {
    this.#listeners.add(dismiss);
    return () => void this.#listeners.delete(dismiss);
  }

  /** Follows the cluster metadata. `departing` are the replicas whose removal has begun. */
  follow(departing: readonly ReplicaId[], own: { readonly isFenced: boolean; readonly isRemoved: boolean }): void {
    const before = this.#ofRemoval;
    this.#departing = departing;
    if (own.isRemoved) this.#ofRemoval = 'removed';
    else if (own.isFenced) this.#ofRemoval = 'fenced';
    else this.#ofRemoval = departing.includes(this.#self) ? 'leaving' : 'staying';
    if (this.#ofRemoval === before || !(own.isRemoved || own.isFenced)) return;
    for (const dismiss of this.#listeners) dismiss();
  }
}
