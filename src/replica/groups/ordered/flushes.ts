import type { Revision } from '../../../base/brand.js';
import type { FlushedKeys, PinnedBase } from '../../../kv/flushed-keys.js';
import type { KvBase } from '../../../kv/records.js';
import type { ChangeHistory } from '../../../state-machine/index.js';
import type { CheckpointStore } from '../../../storage/storage.js';
import type { UnlistedFlushes } from '../../change-feed.js';

const NO_CHECKPOINT: KvBase = { get: () => undefined, has: () => false, range: () => [] };

type Store = Pick<CheckpointStore, 'mark' | 'openSnapshot'>;

/** Keeps the keys of a group's last large flush while its watches read them. */
export class KeptFlushes implements UnlistedFlushes {
  isWanted = false;
  kept: FlushedKeys | null = null;
  readonly #store: Store;
  #history: ChangeHistory | null = null;
  /** The revisions of the last two flushes whose deletions the history lacks; 0 for none. */
  #last = 0;
  #previous = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Follows a history, which may have replaced the previous one. */
  attach(history: ChangeHistory): void {
    if (history === this.#history) return;
    this.release();
    this.#history = history;
    this.#last = this.#previous = 0;
    history.pinBase = () => (this.isWanted ? pin(this.#store) : null);
    history.onUnlisted = (keys) => {
      this.release();
      this.kept = keys;
      this.#previous = this.#last;
      this.#last = history.last;
    };
  }

  get first(): Revision {
    return Math.max(this.#history?.first ?? 0, (this.kept === null ? this.#last : this.#previous) + 1) as Revision;
  }

  /** The revision from which on the history lists all deletions. */
  get listedFrom(): Revision {
    return (this.#last + 1) as Revision;
  }

  release(): void {
    this.kept?.close();
    this.kept = null;
  }
}

/** Returns null if the checkpoint cannot be opened. That ends the watches, and must not fail the flush. */
function pin(store: Store): PinnedBase | null {
  if (store.mark === null) return { base: NO_CHECKPOINT, close: () => undefined };
  try {
    const snapshot = store.openSnapshot();
    if (snapshot.reader !== undefined) return { base: snapshot.reader, close: () => snapshot.close() };
    snapshot.close();
  } catch {
    // The store reports its own damage.
  }
  return null;
}
