import { logIndex, term } from '../../base/brand.js';
import { UNKNOWN_MEMBERSHIP } from '../../engines/raft/membership.js';
import { CHANGE_BYTES } from '../../kv/overlay.js';
import type { CheckpointMark, CheckpointStore } from '../../storage/storage.js';

/** A placeholder for the checkpoint mark, which only recovery reads: a scratch store is never reopened. */
export const SCRATCH_MARK: CheckpointMark = {
  index: logIndex(0),
  term: term(0),
  membership: { index: logIndex(0), membership: UNKNOWN_MEMBERSHIP },
  meta: new Uint8Array(0),
};

const MEMTABLE_BYTES_MAX = 16 * 1024 * 1024;

/** An ordered map of byte strings that may be larger than memory. */
export class ScratchMap {
  readonly #store: CheckpointStore;
  readonly #memtable = new Map<string, Uint8Array>();
  #bytes = 0;

  constructor(store: CheckpointStore) {
    this.#store = store;
  }

  get(key: string): Uint8Array | undefined {
    return this.#memtable.get(key) ?? this.#store.get(key);
  }

  /** The caller flushes a full map before it sets much more. */
  set(key: string, value: Uint8Array): void {
    this.#memtable.set(key, value);
    this.#bytes += 2 * CHANGE_BYTES + key.length + value.length;
  }

  get isFull(): boolean {
    return this.#bytes >= MEMTABLE_BYTES_MAX;
  }

  async flush(): Promise<void> {
    if (this.#memtable.size > 0) await this.#store.write(SCRATCH_MARK, this.#memtable);
    this.#memtable.clear();
    this.#bytes = 0;
  }

  /** Yields the entries whose keys begin with `prefix`, which ends with NUL, without it. It sees only what was flushed. */
  *under(prefix: string): Generator<readonly [key: string, value: Uint8Array], void, undefined> {
    for (const [key, value] of this.#store.range(prefix, `${prefix.slice(0, -1)}\x01`))
      yield [key.slice(prefix.length), value];
  }
}
