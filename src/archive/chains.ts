import { Semaphore } from '../base/semaphore.js';
import { isUsable, recordsOf, type Chain } from './contents.js';
import { deletionIn, DeletionList } from './deletions.js';
import { encodeBatches } from './segments.js';
import type { ArchiveSource, Break, LoggedBatch, LogPage } from './source.js';
import { ENDED, type Tenure } from './tenure.js';
import type { ArchiveWriter } from './writer.js';

export interface ChainTuning {
  /** The time between two reads of a partition that is written to, and of an idle one. */
  readonly pollMs: number;
  readonly idlePollMs: number;
  /** A chain is renewed at this age, or when its log has this size and four times that of its snapshot. Both bound a replay. */
  readonly chainMs: number;
  readonly chainBytes: number;
}

export interface ChainsOptions {
  readonly source: ArchiveSource;
  readonly tenure: Tenure;
  readonly writer: ArchiveWriter;
  readonly tuning: ChainTuning;
}

/** A snapshot costs its replica a checkpoint, and a read holds a page of up to 4 MiB. */
const SNAPSHOTS_AT_ONCE = 2;
const READS_AT_ONCE = 32;
/** The idle partitions that may be read in each `pollMs`. */
const PARTITIONS_PER_POLL = 16;

const GAP_REASONS: Readonly<Record<Break | 'untimed', string>> = {
  untimed: 'a new leader has logged a write without its time',
  compacted: 'its log was compacted before the archiver could read it',
  replaced: 'it was split or dropped',
  diverged: 'it has lost archived writes, as by a forced promotion',
};

/** The name by which the cluster is asked for a partition. */
export function partitionName(keyspace: string, partition: number, partitions: number): string {
  return partitions === 1 ? keyspace : `${keyspace}/${partition}`;
}

/** Tells apart the partitions of a keyspace before and after a split. */
function keyOf({
  keyspace,
  partition,
  partitions,
}: Pick<Chain['place'], 'keyspace' | 'partition' | 'partitions'>): string {
  return `${keyspace}/${partition}/${partitions}`;
}

/** Keeps a chain going for each partition with a leader. During a renewal a partition has two, so that no gap opens. */
export class Chains {
  readonly #options: ChainsOptions;
  readonly #snapshots = new Semaphore(SNAPSHOTS_AT_ONCE);
  readonly #reads = new Semaphore(READS_AT_ONCE);
  /** By `keyOf`: the partitions that exist, those whose snapshot is under way, and the id of each one's newest usable chain. */
  #wanted = new Set<string>();
  readonly #beginning = new Set<string>();
  readonly #newest = new Map<string, string>();
  readonly #deletions: DeletionList;
  #hasResumed = false;

  constructor(options: ChainsOptions) {
    this.#options = options;
    this.#deletions = new DeletionList(options.writer);
  }

  /** Follows the catalog: `partitionCounts` has the keyspaces with a leader. */
  follow(partitionCounts: ReadonlyMap<string, number>, nowMs: number): void {
    const places = [...partitionCounts].flatMap(([keyspace, partitions]) =>
      Array.from({ length: partitions }, (_, partition) => ({ keyspace, partition, partitions })),
    );
    this.#wanted = new Set(places.map(keyOf));
    if (!this.#hasResumed) this.#resume();
    for (const place of places) {
      const key = keyOf(place);
      if (this.#beginning.has(key) || !this.#needsChain(key, nowMs)) continue;
      this.#beginning.add(key);
      const name = partitionName(place.keyspace, place.partition, place.partitions);
      const { tenure } = this.#options;
      const begin = (): Promise<void> => this.#snapshots.run(() => this.#begin(name, key));
      const begun = tenure.persist(`the snapshot of ${name}`, begin, () => this.#wanted.has(key));
      tenure.spawn(begun.finally(() => this.#beginning.delete(key)));
    }
  }

  /** Continues the chains of an earlier archiver. */
  #resume(): void {
    this.#hasResumed = true;
    for (const chain of recordsOf(this.#options.writer, 'chain')) {
      if (chain.end !== null) continue;
      if (chain.snapshot === null) this.#end(chain.id, 'abandoned');
      else {
        this.#newest.set(keyOf(chain.place), chain.id);
        this.#options.tenure.spawn(this.#continue(chain.id));
      }
    }
  }

  #chain(id: string | undefined): Chain | undefined {
    const record = this.#options.writer.records.get(id ?? '');
    return record?.kind === 'chain' ? record : undefined;
  }

  #needsChain(key: string, nowMs: number): boolean {
    const chain = this.#chain(this.#newest.get(key));
    if (chain?.end !== null) return true;
    const { chainBytes, chainMs } = this.#options.tuning;
    const isLong = chain.logBytes >= Math.max(chainBytes, 4 * (chain.snapshot?.bytes ?? 0));
    return isUsable(chain) && (isLong || nowMs - chain.fromMs >= chainMs);
  }

  /** The log is read while the snapshot is stored, since the replica would compact it meanwhile. */
  async #begin(name: string, key: string): Promise<void> {
    const { source, tenure, writer } = this.#options;
    if (tenure.hasEnded) throw ENDED;
    const snapshot = await source.openSnapshot(name);
    const { cursor, place } = snapshot;
    const id = writer.newId();
    try {
      // The keyspace was split since the catalog was read.
      if (keyOf(place) !== key) throw ENDED;
      const times = { fromMs: 0, toMs: 0, lastMs: 0 };
      const log = { firstSequence: writer.sequence, lastSequence: writer.sequence, logBytes: 0 };
      writer.advance({
        kind: 'chain',
        id,
        place,
        snapshot: null,
        snapshotIndex: cursor.index,
        cursor,
        revision: 0,
        ...times,
        ...log,
        end: null,
      });
      tenure.spawn(this.#continue(id));
      await writer.addBlob(snapshot.chunks, (blob) => {
        const chain = this.#chain(id);
        if (chain === undefined) return;
        writer.put({ ...chain, snapshot: blob }, chain.fromMs);
        this.#newest.set(key, id);
      });
    } catch (error) {
      this.#end(id, 'abandoned');
      throw error;
    } finally {
      snapshot.close();
    }
  }

  #end(id: string, end: NonNullable<Chain['end']>): void {
    const chain = this.#chain(id);
    if (chain?.end === null) this.#options.writer.put({ ...chain, end }, 0);
  }

  /** A split or a drop takes the unread entries with it, so idle partitions are read as often as their number allows. */
  get #idlePauseMs(): number {
    const { idlePollMs, pollMs } = this.#options.tuning;
    return Math.min(idlePollMs, pollMs * Math.ceil(this.#wanted.size / PARTITIONS_PER_POLL));
  }

  #break(id: string, name: string, reason: keyof typeof GAP_REASONS): void {
    this.#options.tenure.options.onNotice(`${name} has a gap until its next snapshot, if any: ${GAP_REASONS[reason]}`);
    this.#end(id, reason);
  }

  /** Reads the log of a chain until the chain or the tenure ends. */
  async #continue(id: string): Promise<void> {
    const { source, tenure, tuning, writer } = this.#options;
    let pauseMs = 0;
    for (let chain = this.#chain(id); chain?.end === null && !tenure.hasEnded; chain = this.#chain(id)) {
      const { cursor, place } = chain;
      const [key, name] = [keyOf(place), partitionName(place.keyspace, place.partition, place.partitions)];
      const newest = this.#chain(this.#newest.get(key));
      if (!this.#wanted.has(key)) return this.#end(id, 'replaced');
      const isRenewed =
        newest !== undefined &&
        newest.id !== id &&
        newest.firstSequence >= chain.firstSequence &&
        chain.snapshot !== null;
      if (isRenewed && isUsable(newest) && chain.toMs >= newest.fromMs) return this.#end(id, 'renewed');
      // Null if the target is too far behind. That is checked last, since a read may have waited for its turn.
      const read = (): Promise<LogPage | Break | null> =>
        this.#reads.run(async () =>
          writer.isBacklogged || tenure.hasEnded ? null : await source.readLog(name, cursor),
        );
      const page = await tenure
        .persist(`reading the log of ${name}`, read, () => this.#wanted.has(key))
        .catch(() => null);
      if (typeof page === 'string') return this.#break(id, name, page);
      if (page?.batches.some(({ timeMs }) => timeMs === 0) === true) return this.#break(id, name, 'untimed');
      if (page !== null) this.#add(id, page);
      pauseMs = page?.batches.length === 0 ? Math.min(2 * pauseMs + tuning.pollMs, this.#idlePauseMs) : tuning.pollMs;
      if (page?.completeMs !== 0) await tenure.sleep(pauseMs);
    }
  }

  /** A time that is known to have passed. A replica whose clock is behind must not make a new snapshot serve the past. */
  #passedMs({ place }: Chain): number {
    const { writer } = this.#options;
    return recordsOf(writer, 'chain')
      .filter((each) => each.place.keyspace === place.keyspace)
      .reduce((latest, { toMs }) => Math.max(latest, toMs), writer.summary.catalogMs);
  }

  /**
   * Gives each batch its time in the archive. A batch is not earlier than the one before, and later than a time for which
   * the chain was complete without it. A deletion gets the next millisecond, so that a time lies between it and all earlier writes.
   */
  #add(id: string, { batches, completeMs, cursor, revision }: LogPage): void {
    const { writer } = this.#options;
    const chain = this.#chain(id);
    if (chain?.end !== null) return;
    let { lastMs, logBytes, lastSequence } = chain;
    const timed = batches.map(({ payload, timeMs }): LoggedBatch => {
      const deletion = deletionIn(payload);
      lastMs = Math.max(Math.ceil(timeMs), chain.toMs + 1, lastMs);
      if (deletion !== null) this.#deletions.add(chain.place, timeMs, { ...deletion, beforeMs: lastMs++ });
      return { payload, timeMs: lastMs };
    });
    if (cursor.index > chain.cursor.index) {
      const encoded = encodeBatches(timed);
      writer.append({ chain: id, after: chain.cursor.index, last: cursor.index, batches: encoded });
      logBytes += encoded.length;
      lastSequence = writer.sequence;
    }
    // Further batches may have the time of the last one.
    const toMs = Math.max(chain.toMs, completeMs > 0 ? Math.floor(completeMs) : lastMs - 1);
    // The snapshot has no write that is later than the first read after it, or than a timestamp after it.
    const afterMs = completeMs > 0 ? toMs : batches.some(({ timeMs }) => timeMs > 0) ? lastMs : 0;
    const fromMs = chain.fromMs > 0 || afterMs === 0 ? chain.fromMs : Math.max(afterMs, this.#passedMs(chain));
    const next = { ...chain, cursor, revision, fromMs, toMs, lastMs, logBytes, lastSequence };
    if (batches.length > 0 || chain.fromMs === 0) writer.put(next, Math.max(lastMs, fromMs));
    else writer.advance(next);
  }
}
