import { assert } from '../../../base/assert.js';
import type { LogIndex } from '../../../base/brand.js';
import type { Entry } from '../../../engines/entry.js';

/**
 * The payload bytes applied per turn, so that heartbeats and acknowledgements keep flowing: a few thousand small
 * commands.
 */
const APPLY_BYTES_PER_TURN = 256 * 1024;
/** Work units (commands/budget.ts) after which a turn applies no further entry: some milliseconds. */
const APPLY_WORK_PER_TURN = 2 ** 21;

/** Committed entries that are not applied yet; after a restart, the whole tail of the log. */
export class ApplyQueue {
  #entries: Entry[] = [];

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  get first(): Entry | undefined {
    return this.#entries[0];
  }

  add(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /**
   * Passes one turn's share of the entries to `apply`, in order, and returns how many left the queue. Entries up to
   * `applied` are skipped, because a snapshot has covered them. `work` is a counter that `apply` raises. The
   * turn ends at an entry that `mustWait`.
   */
  run(
    applied: LogIndex,
    apply: (entry: Entry) => void,
    work: () => number,
    mustWait: (entry: Entry) => boolean,
  ): number {
    const workMax = work() + APPLY_WORK_PER_TURN;
    let at = applied;
    let bytes = 0;
    let count = 0;
    for (const entry of this.#entries) {
      if (bytes >= APPLY_BYTES_PER_TURN || work() >= workMax || mustWait(entry)) break;
      count++;
      if (entry.index <= at) continue;
      assert(entry.index === at + 1, 'entries are applied in order, without a gap');
      apply(entry);
      at = entry.index;
      bytes += entry.payload.length;
    }
    this.#entries = count === this.#entries.length ? [] : this.#entries.slice(count);
    return count;
  }

  /** Drops the entries up to `index`, which a snapshot covers. */
  dropUpTo(index: LogIndex): void {
    this.#entries = this.#entries.filter((entry) => entry.index > index);
  }

  /** Drops all entries, because they belong to a history that was rolled back. */
  clear(): void {
    this.#entries = [];
  }
}
