import { parseOriginLog, type GroupId } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import { decodeBatch } from '../../../engines/leaderless/batch-codec.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { errorCode } from '../../../storage/file-system.js';
import type { Storage } from '../../../storage/storage.js';

/**
 * Carries the batches of a leaderless group across the loss of its checkpoint. The WAL is intact, and may hold the last
 * copies of acknowledged writes, so the empty member accepts them again once its peers have supplied their predecessors.
 */
export class SalvagedBatches {
  readonly #storage: Pick<Storage, 'log' | 'salvage'>;
  readonly #logger: Logger;

  constructor(storage: Pick<Storage, 'log' | 'salvage'>, logger: Logger) {
    this.#storage = storage;
    this.#logger = logger;
  }

  /** The stored batches of the group, by ascending position. */
  stored(group: GroupId): readonly OriginBatch[] {
    return ordered(this.#attempt(group, () => this.#storage.salvage?.read(group)) ?? []);
  }

  /** Adds the batches that the WAL had at the start. */
  keepRecovered(group: GroupId): readonly OriginBatch[] {
    const logs = [...this.#storage.log.recovered].filter(([name]) => parseOriginLog(name)?.group === group);
    return this.keep(group, ordered(logs.flatMap(([, { entries }]) => entries.map(({ payload }) => payload))));
  }

  /** Durably adds batches, and returns all. Without room for the file they last until the next restart. */
  keep(group: GroupId, batches: readonly OriginBatch[]): readonly OriginBatch[] {
    const byDot = new Map([...this.stored(group), ...batches].map((batch) => [`${batch.origin} ${batch.seq}`, batch]));
    const all = [...byDot.values()].sort((one, other) => one.seq - other.seq);
    const encoded = all.map((batch) => batch.encoded);
    this.#attempt(group, () => this.#storage.salvage?.write(group, encoded));
    return all;
  }

  drop(group: GroupId): void {
    this.#attempt(group, () => this.#storage.salvage?.write(group, []));
  }

  #attempt<T>(group: GroupId, action: () => T): T | undefined {
    try {
      return action();
    } catch (error) {
      if (errorCode(error) === '') throw error;
      this.#logger.warn('salvage_failed', { group, detail: String(error) });
      return undefined;
    }
  }
}

function ordered(encoded: readonly Uint8Array[]): readonly OriginBatch[] {
  return encoded.flatMap((bytes) => decodeBatch(bytes) ?? []).sort((one, other) => one.seq - other.seq);
}
