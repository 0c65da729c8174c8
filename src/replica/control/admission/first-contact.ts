import type { ReplicaId } from '../../../base/brand.js';

/** The longest wait, which only a peer that neither answers nor refuses the connection uses up. */
const WAIT_MS = 1000;

/**
 * The moment after a start until a peer has admitted this replica, or every peer of the topology was tried. Clients wait for
 * it, because a stranger or an empty replica would otherwise acknowledge leaderless writes before it learns what it is.
 */
export class FirstContact {
  readonly over: Promise<void>;
  readonly #untried: Set<ReplicaId>;
  #resolve: () => void = () => undefined;
  #untilMs = Number.POSITIVE_INFINITY;

  constructor(peers: readonly ReplicaId[]) {
    this.#untried = new Set(peers);
    this.over = new Promise((resolve) => (this.#resolve = resolve));
    if (this.isOver) this.end();
  }

  get isOver(): boolean {
    return this.#untried.size === 0;
  }

  start(nowMs: number): void {
    this.#untilMs = nowMs + WAIT_MS;
  }

  tick(nowMs: number): void {
    if (!this.isOver && nowMs >= this.#untilMs) this.end();
  }

  onFailed(peer: ReplicaId): void {
    this.#untried.delete(peer);
    if (this.isOver) this.end();
  }

  end(): void {
    this.#untried.clear();
    this.#resolve();
  }
}
