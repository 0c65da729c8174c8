import type { GroupId } from '../../../base/brand.js';
import type { Storage } from '../../../storage/storage.js';
import type { RaftMember } from '../../groups/raft/member.js';

/** Pause before retrying the deletion of a group; long, because the cause may be a full disk. */
const AGAIN_MS = 10_000;

export interface DroppedGroupsOptions {
  /** The member of the system group, whose state determines which other groups exist. */
  readonly system: Pick<RaftMember, 'appliedIndex' | 'checkpointIndex' | 'checkpointNow'>;
  readonly storage: Pick<Storage, 'forget'>;
  onFailed(error: unknown): void;
}

/** Deletes the local data of groups that this replica no longer belongs to. */
export class DroppedGroups {
  readonly #options: DroppedGroupsOptions;
  readonly #deleting = new Set<GroupId>();
  /** Groups whose deletion had to be postponed. */
  readonly #kept = new Set<GroupId>();
  #againMs = 0;

  constructor(options: DroppedGroupsOptions) {
    this.#options = options;
  }

  /**
   * Deletes a group once `closed` resolves and its files are unused. Does nothing if the deletion is already running.
   */
  delete(group: GroupId, closed: Promise<void> = Promise.resolve()): void {
    if (this.#deleting.has(group)) return;
    this.#deleting.add(group);
    closed
      .then(() => this.#delete(group))
      .catch((error: unknown) => this.#options.onFailed(error))
      .finally(() => this.#deleting.delete(group));
  }

  /** Retries postponed deletions; called once per tick. */
  check(nowMs: number): void {
    if (this.#kept.size === 0 || nowMs < this.#againMs) return;
    this.#againMs = nowMs + AGAIN_MS;
    const kept = [...this.#kept];
    this.#kept.clear();
    for (const group of kept) this.delete(group);
  }

  /**
   * Deletes a group only after a checkpoint of the system group records its removal; otherwise a restart would expect
   * the deleted data. If no checkpoint can be written (full disk, shutdown), a retry or the next start deletes it.
   */
  async #delete(group: GroupId): Promise<void> {
    const { storage, system } = this.#options;
    const { appliedIndex } = system;
    await system.checkpointNow();
    if (system.checkpointIndex >= appliedIndex) await storage.forget(group);
    else this.#kept.add(group);
  }
}
