import type { LogIndex, Revision } from '../../../base/brand.js';
import { revisionFloor } from '../../../base/revision-floor.js';
import type { AppliedState } from './applied-state.js';

export interface FloorGateOptions {
  readonly state: Pick<AppliedState, 'index' | 'kv' | 'revision'>;
  /** The revision below which the group's past is unknown, by the cluster metadata; null until that is loaded. */
  readonly required: () => number | null;
  /** Whether the log has a forced promotion that is not applied yet. */
  readonly isForcing: () => boolean;
  /** The cluster time, in milliseconds since 1970. */
  readonly nowMs: () => number;
  /** The last index of the log; null unless this member leads, and has applied an entry of its term. */
  readonly ledIndex: () => LogIndex | null;
  /** Appends the entry that raises the revision, unless the engine refuses it now. */
  readonly raise: (minRevision: Revision) => void;
}

/**
 * Has a leader log the revision floor before any write, if its group's past is unknown (kv/LEASES.md). The gate keeps no
 * state, so the next leader does the same until the entry is applied.
 */
export class FloorGate {
  readonly #options: FloorGateOptions;

  constructor(options: FloorGateOptions) {
    this.#options = options;
  }

  /** Returns whether the leader must hold its next batch back, and appends the floor if that is what the batch waits for. */
  holds(): boolean {
    const { state } = this.#options;
    const required = this.#options.required();
    if (required === null || this.#options.isForcing()) return true;
    if (state.revision >= required && !state.kv.awaitsFloor) return false;
    // An entry that is not applied yet may be the floor, or may close or reopen the group.
    if (this.#options.ledIndex() !== state.index) return true;
    // A closed group ignores the floor, and must get the command that reopens it.
    if (state.kv.reader.closed !== 0) return false;
    this.#options.raise(Math.max(required, revisionFloor(this.#options.nowMs(), state.revision)) as Revision);
    return true;
  }
}
