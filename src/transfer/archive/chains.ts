import { Semaphore } from '../../base/semaphore.js';
import { isUsable, recordsOf, type Chain } from './contents.js';
import { DeletionList } from './deletions.js';
import type { ArchiveSource, Break, Cursor, LogPage, PartitionSnapshot } from './source.js';
import { beginning, finalized, isParentOf, type Followed, type Place } from './succession.js';
import type { Tenure } from './tenure.js';
import { timePage } from './timeline.js';
import { readPage } from './unheard.js';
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
  /** See `ArchiverOptions`. */
  readonly copyEveryMs: number;
}

/** A snapshot costs its replica a checkpoint, and a read holds a page of up to 4 MiB. */
const SNAPSHOTS_AT_ONCE = 2;
const READS_AT_ONCE = 32;
/** The idle partitions that may be read in each `pollMs`. */
const PARTITIONS_PER_POLL = 16;

/** For how long the archiver tries to read the last entries of a partition that the catalog no longer has. */
const LAST_READ_MS = 10_000;

const GAP_REASONS: Readonly<Partial<Record<Break, string>>> = {
  compacted: 'its log was compacted before the archiver could read it',
  replaced: 'it was split or dropped, and its last writes may be unread',
  diverged: 'it has lost archived writes, as by a forced promotion',
  lost: 'its replicas have lost archived writes, as with a disk that alone had them',
};

/** The name by which the cluster is asked for a partition. */
function partitionName(keyspace: string, partition: number, partitions: number): string {
  return partitions === 1 ? keyspace : `${keyspace}/${partition}`;
}

function nameOf({ keyspace, partition, partitions }: Place): string {
  return partitionName(keyspace, partition, partitions);
}

/** Tells apart the partitions of a keyspace before and after a split. */
function keyOf({ keyspace, partition, partitions }: Place): string {
  return `${keyspace}/${partition}/${partitions}`;
}

/** Keeps a chain going for each partition. During a renewal a partition has two, so that no gap opens. */
export class Chains {
  readonly #options: ChainsOptions;
  readonly #snapshots = new Semaphore(SNAPSHOTS_AT_ONCE);
  readonly #reads = new Semaphore(READS_AT_ONCE);
  /** By `keyOf`: the partitions that exist, those whose snapshot is under way, and the id of each one's newest usable chain. */
  #wanted = new Set<string>();
  readonly #beginning = new Set<string>();
  readonly #newest = new Map<string, string>();
  /** The tasks that read the logs, by the ids of their chains. */
  readonly #reading = new Map<string, Promise<void>>();
  readonly #deletions: DeletionList;
  #hasResumed = false;

  constructor(options: ChainsOptions) {
    this.#options = options;
    this.#deletions = new DeletionList(options.writer);
  }

  follow(keyspaces: readonly Followed[], nowMs: number): void {
    const places = keyspaces.flatMap((followed) =>
      Array.from({ length: followed.partitions }, (_, partition) => ({ ...followed, partition })),
    );
    this.#wanted = new Set(places.map(keyOf));
    if (!this.#hasResumed) this.#resume();
    for (const place of places) {
      const key = keyOf(place);
      if (this.#beginning.has(key) || !this.#needsChain(key, nowMs)) continue;
      this.#beginning.add(key);
      const { tenure } = this.#options;
      const begin = (): Promise<void> => this.#snapshots.run(() => this.#begin(place));
      const begun = tenure.retryWhile(`the snapshot of ${nameOf(place)}`, begin, () => this.#wanted.has(key));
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
        this.#read(chain.id, this.#continue(chain.id));
      }
    }
  }

  #chain(id: string | undefined): Chain | undefined {
    const record = this.#options.writer.records.get(id ?? '');
    return record?.kind === 'chain' ? record : undefined;
  }

  #needsChain(key: string, nowMs: number): boolean {
    const chain = this.#chain(this.#newest.get(key));
    if (chain?.end !== null || this.#options.writer.isLost(chain.id)) return true;
    const { chainBytes, chainMs } = this.#options.tuning;
    const isLong = chain.logBytes >= Math.max(chainBytes, 4 * (chain.snapshot?.bytes ?? 0));
    const ageMsMax = chain.cursor.vector === undefined ? chainMs : Math.min(chainMs, this.#options.copyEveryMs);
    return isUsable(chain) && (isLong || nowMs - chain.fromMs >= ageMsMax);
  }

  #read(id: string, task: Promise<void>): void {
    const reading = task.finally(() => this.#reading.delete(id));
    this.#reading.set(id, reading);
    this.#options.tenure.spawn(reading);
  }

  /** The chains of the keyspace's present lifetime. */
  #chainsOf({ freeMs, keyspace }: Followed): readonly Chain[] {
    return recordsOf(this.#options.writer, 'chain').filter(
      ({ end, place, toMs }) => place.keyspace === keyspace && (end === null || toMs > freeMs),
    );
  }

  /** The log is read while the snapshot is stored, since the replica would compact it meanwhile. */
  async #begin(wanted: Followed & Place): Promise<void> {
    const { source, tenure, writer } = this.#options;
    if (tenure.hasEnded) return;
    const key = keyOf(wanted);
    const earlier = this.#chainsOf(wanted);
    const parents = earlier.filter(({ place }) => isParentOf(place, wanted)).map(({ id }) => id);
    const isFirst = !earlier.some((chain) => keyOf(chain.place) === key && chain.snapshot !== null);
    const snapshot = await source.openSnapshot(nameOf(wanted), isFirst && (wanted.freeMs > 0 || parents.length > 0));
    const { cursor, place } = snapshot;
    const id = writer.newId();
    try {
      // The keyspace was split since the catalog was read.
      if (keyOf(place) !== key) return;
      const times = { fromMs: 0, toMs: 0, lastMs: 0 };
      const log = { firstSequence: writer.sequence, lastSequence: writer.sequence, logBytes: 0 };
      writer.putLater({
        kind: 'chain',
        id,
        place,
        snapshot: null,
        snapshotIndex: cursor.index,
        cursor,
        revision: snapshot.origin?.revision ?? 0,
        ...times,
        ...log,
        end: null,
      });
      const started = snapshot.origin === null ? Promise.resolve() : this.#succeed(id, snapshot, wanted, parents);
      this.#read(
        id,
        started.then(() => this.#continue(id)),
      );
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

  /** Lets a chain that begins with its group take over without a gap, once its parents' chains are read to their ends. */
  async #succeed(
    id: string,
    snapshot: PartitionSnapshot,
    wanted: Followed,
    parentIds: readonly string[],
  ): Promise<void> {
    for (const parentId of parentIds) await this.#reading.get(parentId);
    const chain = this.#chain(id);
    const parents = parentIds.flatMap((parentId) => this.#chain(parentId) ?? []);
    const start = beginning(snapshot, wanted, parents);
    if (chain === undefined || start === null) return;
    this.#options.writer.put({ ...chain, ...start.times }, start.times.fromMs);
    for (const parent of start.parents) this.#finalize(parent.id);
  }

  #finalize(id: string): void {
    const { writer } = this.#options;
    for (const chain of finalized(recordsOf(writer, 'chain'), id)) writer.put(chain, chain.toMs);
  }

  #end(id: string, end: NonNullable<Chain['end']>): void {
    const chain = this.#chain(id);
    if (chain?.end === null) this.#options.writer.put({ ...chain, end }, 0);
  }

  /** A failure of the whole cluster takes the unread entries with it, so idle partitions are read as often as their number allows. */
  get #idlePauseMs(): number {
    const { idlePollMs, pollMs } = this.#options.tuning;
    return Math.min(idlePollMs, pollMs * Math.ceil(this.#wanted.size / PARTITIONS_PER_POLL));
  }

  #break(id: string, name: string, reason: Break): void {
    const why = GAP_REASONS[reason];
    if (why !== undefined)
      this.#options.tenure.options.onNotice(`${name} has a gap until its next snapshot, if any: ${why}`);
    this.#end(id, reason);
    if (reason === 'dropped') this.#finalize(id);
  }

  async #readPage(name: string, cursor: Cursor): Promise<LogPage | Break> {
    const { source, tenure } = this.#options;
    let warning: string | null = null;
    const page = await readPage(source, name, cursor, (members) => {
      warning = `the writes to ${name} at ${members.join(', ')} are not archived until the replicas reach each other again`;
    });
    if (cursor.vector !== undefined) tenure.warn(`the members of ${name}`, warning);
    return page;
  }

  /** Reads the log of a chain until the chain or the tenure ends. */
  async #continue(id: string): Promise<void> {
    const { tenure, tuning, writer } = this.#options;
    const { clock } = tenure.options;
    let [pauseMs, wantedMs] = [0, clock.monotonicMs()];
    for (let chain = this.#chain(id); chain?.end === null && !tenure.hasEnded; chain = this.#chain(id)) {
      const { cursor, place } = chain;
      const [key, name] = [keyOf(place), nameOf(place)];
      const newest = this.#chain(this.#newest.get(key));
      const isWanted = (): boolean => {
        if (this.#wanted.has(key)) wantedMs = clock.monotonicMs();
        return clock.monotonicMs() - wantedMs < LAST_READ_MS;
      };
      if (!isWanted()) return this.#break(id, name, 'replaced');
      const isRenewed =
        newest !== undefined &&
        newest.id !== id &&
        newest.firstSequence >= chain.firstSequence &&
        chain.snapshot !== null;
      if (isRenewed && isUsable(newest) && chain.toMs >= newest.fromMs) return this.#end(id, 'renewed');
      // Null if the target is too far behind. That is checked last, since a read may have waited for its turn.
      const read = (): Promise<LogPage | Break | null> =>
        this.#reads.run(async () =>
          writer.isBacklogged || tenure.hasEnded ? null : await this.#readPage(name, cursor),
        );
      const passedMs = this.#passedMs(chain);
      const page = await tenure.retryWhile(`reading the log of ${name}`, read, isWanted);
      if (typeof page === 'string') return this.#break(id, name, page);
      if (page !== null) this.#add(id, page, passedMs);
      pauseMs = page?.batches.length === 0 ? Math.min(2 * pauseMs + tuning.pollMs, this.#idlePauseMs) : tuning.pollMs;
      if (page?.completeMs !== 0) await tenure.pause(pauseMs);
    }
  }

  /**
   * A time that is known to have passed, with which a replica's clock is compared. A new chain also counts its keyspace's other chains, since
   * a clock that is behind would date its snapshot to a time that those chains already restore.
   */
  #passedMs({ fromMs, place, toMs }: Chain): number {
    const { writer } = this.#options;
    const earlier =
      fromMs > 0 ? [] : recordsOf(writer, 'chain').filter((each) => each.place.keyspace === place.keyspace);
    return earlier.reduce((latest, each) => Math.max(latest, each.toMs), Math.max(toMs, writer.summary.catalogMs));
  }

  #add(id: string, page: LogPage, passedMs: number): void {
    const { writer } = this.#options;
    const chain = this.#chain(id);
    if (chain?.end !== null) return;
    const { cursor, revision } = page;
    const { batches, deletions, times } = timePage(chain, page, passedMs);
    for (const deletion of deletions) this.#deletions.add(chain.place, deletion);
    const next = { ...writer.extend(id, cursor, batches), ...times, revision };
    if (batches.length > 0 || chain.fromMs === 0) writer.put(next, Math.max(times.lastMs, times.fromMs));
    else writer.putLater(next);
  }
}
