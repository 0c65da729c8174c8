import { assert } from '../../base/assert.js';
import { toKvorumError } from '../../base/errors/error.js';
import { writeBlob, type Blob } from './blobs.js';
import {
  blobOf,
  recordsOf,
  withSegment,
  type ArchiveRecord,
  type Chain,
  type Contents,
  type Deletion,
  type Summary,
} from './contents.js';
import { loggedSpans, newestRecords, restorableSpans } from './coverage.js';
import { blobName, segmentName } from './names.js';
import { firstNeeded, type Expiry } from './retention.js';
import { encodeBatches, sealSegment, type Block, type OpenedArchive } from './segments.js';
import type { Cursor, LoggedBatch } from './source.js';
import type { ArchiveTarget } from './target.js';
import type { Tenure } from './tenure.js';

export interface WriterTuning {
  /** The time between two segments while the cluster is written to, and while it is idle. Buckets charge per request. */
  readonly busyMs: number;
  readonly idleMs: number;
  /** The size from which a segment is written early, and of the objects of a blob. */
  readonly objectBytes: number;
  /** The entries that wait in memory for a slow target. Beyond that the archiver stops reading, and risks a gap. */
  readonly backlogBytes: number;
  /** Every this many segments one is full. A reader of the contents downloads the segments since then. */
  readonly fullEvery: number;
}

export interface WriterOptions {
  readonly target: ArchiveTarget;
  readonly tenure: Tenure;
  /** The random id of this tenure, in the names of its objects. */
  readonly writer: string;
  /** False while the claim may have run out, so that a standby may have taken over. */
  readonly isClaimed: () => boolean;
  readonly tuning: WriterTuning;
}

/** How often the writer checks whether a segment is due. */
const CHECK_MS = 50;
/** The same during a hurry, and how long its segment waits for a partition that lags, which the command may not need. */
const HURRY_MS = { check: 10, most: 500 } as const;
/** A target that fails for this long may be full, although it calls its error a passing one. */
const REFUSING_MS = 60_000;
/**
 * A full segment also follows once the log has grown by this much, and by this much for each record that it repeats. A target
 * that has run full can be freed only up to its last full segment.
 */
const FULL_AFTER_BYTES = { least: 1024 * 1024, perRecord: 16 * 1024 } as const;

/**
 * Collects changed records and entries, and stores them as segments, one at a time and in order.
 *
 * Invariant: a segment has the entries of a chain exactly up to the cursor in its record. Only `extend` changes either.
 */
export class ArchiveWriter {
  readonly #options: WriterOptions;
  #summary: Summary;
  readonly #records: Map<string, ArchiveRecord>;
  #stored: Contents | null;
  #restorableToMs: number | null;
  #sequence: number;
  /** The ids of the records that lack an object. Each stays for the times that it still restores, and gets a successor. */
  readonly #lost = new Set<string>();
  readonly #changed = new Set<string>();
  #blocks: Block[] = [];
  #blockBytes = 0;
  /** The time of the latest change in the cluster. Segments follow quickly until that time can be restored. */
  #changedMs = 0;
  /** True if a change other than the progress of time waits to be stored. */
  #isUrgent = true;
  /** The time that the segment of a hurry should reach, and the monotonic time at which that segment is due anyway. */
  #hurry: { readonly atMs: number; readonly dueMs: number } | null = null;
  #count = 0;
  /** The last full segment of this tenure, and the bytes of its entries and of the later segments; null if the next one must be full. */
  #full: { readonly sequence: number; bytes: number } | null = null;
  #previousFull = 0;
  /** The full segment at which readers begin. */
  #storedFull: number;
  #isRefused = false;
  /** The blobs that are being written, or whose records are not stored yet. */
  readonly #newBlobs = new Set<string>();

  constructor(options: WriterOptions, { contents, fullSequence, lastSequence }: OpenedArchive, summary: Summary) {
    this.#options = options;
    this.#summary = summary;
    this.#records = new Map(contents?.records);
    this.#stored = contents;
    this.#storedFull = fullSequence;
    this.#restorableToMs = contents && (restorableSpans(contents).at(-1)?.[1] ?? null);
    this.#sequence = lastSequence + 1;
  }

  get summary(): Summary {
    return this.#summary;
  }

  /** The records, with the changes that are not stored yet. */
  get records(): ReadonlyMap<string, ArchiveRecord> {
    return this.#records;
  }

  /** The contents of the target; null before its first segment. */
  get stored(): Contents | null {
    return this.#stored;
  }

  /** The last time that `stored` can restore. */
  get restorableToMs(): number | null {
    return this.#restorableToMs;
  }

  /** The number of the segment that will hold the next changes. */
  get sequence(): number {
    return this.#sequence;
  }

  isLost(id: string): boolean {
    return this.#lost.has(id);
  }

  /** True while the target is so far behind that no further entries should be read. */
  get isBacklogged(): boolean {
    return this.#blockBytes >= this.#options.tuning.backlogBytes;
  }

  newId(): string {
    return `${this.#options.writer}-${++this.#count}`;
  }

  /** Stores a record soon. `changedMs` is the time of the change in the cluster that it records. */
  put(record: ArchiveRecord, changedMs: number): void {
    this.putLater(record);
    this.#isUrgent = true;
    this.#changedMs = Math.max(this.#changedMs, changedMs);
  }

  /** Stores a record with the next segment, and does not hasten that. */
  putLater(record: ArchiveRecord): void {
    const known = this.#records.get(record.id);
    if (record.kind === 'chain' && known?.kind === 'chain')
      assert(record.cursor === known.cursor, 'the cursor of a chain moves only with its entries');
    this.#set(record);
  }

  /** Adds the batches among a chain's entries up to `cursor`, and moves the chain's cursor there. Returns the new record. */
  extend(id: string, cursor: Cursor, batches: readonly LoggedBatch[]): Chain {
    const chain = this.#records.get(id);
    assert(chain?.kind === 'chain' && chain.end === null, 'only an open chain gets entries');
    const after = chain.cursor.index;
    assert(cursor.index >= after, 'the cursor of a chain never moves back');
    if (cursor.index === after) {
      assert(batches.length === 0, 'batches move the cursor');
      return this.#set({ ...chain, cursor });
    }
    const encoded = encodeBatches(batches);
    this.#blocks.push({ chain: id, after, last: cursor.index, batches: encoded });
    this.#blockBytes += encoded.length;
    return this.#set({ ...chain, cursor, logBytes: chain.logBytes + encoded.length, lastSequence: this.#sequence });
  }

  #set<Kind extends ArchiveRecord>(record: Kind): Kind {
    this.#records.set(record.id, record);
    this.#changed.add(record.id);
    return record;
  }

  /** Forgets a deletion, which readers still see until the next full segment. */
  withdraw(id: Deletion['id']): void {
    this.#records.delete(id);
  }

  /** Changes the summary, which every segment holds. */
  updateSummary(changes: Partial<Summary>): void {
    this.#summary = { ...this.#summary, ...changes };
  }

  /** Stores a blob, and passes it to `record`, which puts its record. Rejects if `chunks` throws, or the tenure ends. */
  async addBlob(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, record: (blob: Blob) => void): Promise<void> {
    const { target, tenure, tuning, writer } = this.#options;
    const name = blobName({ sequence: this.#sequence, writer }, ++this.#count);
    this.#newBlobs.add(name);
    try {
      const put = (part: string, object: Uint8Array): Promise<void> =>
        tenure.retry(`writing ${name}`, () => target.put(part, object));
      record(await writeBlob(name, chunks, tuning.objectBytes, put));
    } finally {
      this.#newBlobs.delete(name);
    }
  }

  /** Causes one segment, as soon as all writes up to `atMs` are read. A distant reader pays a round trip for each further one. */
  hurry(atMs: number): void {
    this.#hurry = {
      atMs,
      dueMs: this.#hurry?.dueMs ?? this.#options.tenure.options.clock.monotonicMs() + HURRY_MS.most,
    };
  }

  /** Returns true once for a hurry, when its segment is due. */
  #takeHurry(nowMs: number): boolean {
    const hurry = this.#hurry;
    if (hurry === null || (nowMs < hurry.dueMs && (loggedSpans(this).at(-1)?.[1] ?? 0) < hurry.atMs)) return false;
    this.#hurry = null;
    return true;
  }

  /** Writes segments until the tenure ends. */
  async run(): Promise<void> {
    const { isClaimed, tenure, tuning } = this.#options;
    const { clock } = tenure.options;
    for (let lastMs = clock.monotonicMs(); !tenure.hasEnded;) {
      const isBusy = this.#isUrgent || (this.#restorableToMs ?? 0) < this.#changedMs;
      const nowMs = clock.monotonicMs();
      const isDue = this.#takeHurry(nowMs) || nowMs - lastMs >= (isBusy ? tuning.busyMs : tuning.idleMs);
      // Readers follow the highest sequence, so a deposed writer must not race its successor. Entries are always stored,
      // since the cluster may be lost.
      const mayWrite = isClaimed() || this.#blocks.length > 0;
      if (mayWrite && (isDue || this.#blockBytes >= tuning.objectBytes)) {
        lastMs = nowMs;
        await this.#writeSegment((name, object) => this.#putUntilStored(name, object));
      } else await tenure.pause(Math.min(this.#hurry === null ? CHECK_MS : HURRY_MS.check, tuning.busyMs));
    }
  }

  async #putUntilStored(name: string, object: Uint8Array): Promise<void> {
    const { target, tenure } = this.#options;
    const { clock } = tenure.options;
    const sinceMs = clock.monotonicMs();
    await tenure.retry('writing the log', () =>
      target.put(name, object).catch((error: unknown) => {
        this.#isRefused =
          toKvorumError(error).code !== 'external_unavailable' || clock.monotonicMs() - sinceMs > REFUSING_MS;
        throw error;
      }),
    );
    this.#isRefused = false;
  }

  /** Makes one attempt to store the remaining changes, after `run` has resolved. */
  async finish(): Promise<void> {
    await this.#writeSegment((name, object) => this.#options.target.put(name, object));
  }

  async #writeSegment(put: (name: string, object: Uint8Array) => Promise<void>): Promise<void> {
    const { tuning, writer } = this.#options;
    const sequence = this.#sequence++;
    const last = this.#full;
    const { least, perRecord } = FULL_AFTER_BYTES;
    const bytesMax = Math.min(tuning.backlogBytes, least + perRecord * this.#records.size);
    const isFull = last === null || sequence - last.sequence >= tuning.fullEvery || last.bytes >= bytesMax;
    const before = this.#stored?.segments ?? [];
    // The previous full segment stays, for a reader that finds this one damaged.
    const first = isFull ? Math.min(firstNeeded(recordsOf(this, 'chain')), this.#previousFull) : 0;
    const segments = before
      .filter((range) => range.last >= first)
      .map((range) => ({ ...range, first: Math.max(range.first, first) }));
    const contents = {
      summary: this.#summary,
      records: new Map(this.#records),
      segments: withSegment(segments, writer, sequence),
    };
    const previous = before.at(-1);
    const name = segmentName({ sequence, writer });
    const object = sealSegment(name, {
      previous: previous === undefined ? null : segmentName({ sequence: previous.last, writer: previous.writer }),
      summary: this.#summary,
      records: [...this.#records.values()].filter(({ id }) => isFull || this.#changed.has(id)),
      ...(isFull && { segments }),
      blocks: this.#blocks,
    });
    this.#changed.clear();
    if (isFull) [this.#full, this.#previousFull] = [{ sequence, bytes: this.#blockBytes }, sequence];
    else last.bytes += object.length;
    [this.#blocks, this.#blockBytes, this.#isUrgent] = [[], 0, false];
    await put(name, object);
    if (isFull) this.#storedFull = sequence;
    this.#stored = contents;
    this.#restorableToMs = restorableSpans(contents).at(-1)?.[1] ?? null;
  }

  /** False while the newest stored state needs an object that the target has lost. */
  get isWhole(): boolean {
    return (
      this.#lost.size === 0 ||
      this.#stored === null ||
      !newestRecords(this.#stored).some(({ id }) => this.#lost.has(id))
    );
  }

  /**
   * Notes that the target has lost objects of `records`, and segments up to `lastSequence`, and makes the next segment full.
   * Returns false if the archive has made up for those losses already.
   */
  markLost(records: readonly ArchiveRecord[], lastSequence: number): boolean {
    // Readers go back to the last full segment, and need every segment on the way.
    const hidesContents = lastSequence >= (this.#full?.sequence ?? Infinity);
    if (!hidesContents && records.every(({ id }) => this.isLost(id))) return false;
    for (const { id } of records) this.#lost.add(id);
    this.#hastenFullSegment();
    return true;
  }

  /** Drops expired records. Their objects may be deleted once the next segment, a full one, is stored. */
  expire({ expired, fromMs }: Expiry): void {
    for (const { id } of expired) this.#records.delete(id);
    this.updateSummary({ fromMs });
    this.#hastenFullSegment();
  }

  #hastenFullSegment(): void {
    this.#full = null;
    this.#isUrgent = true;
  }

  /**
   * The first segment and the blobs that must stay: those that a stored or coming segment refers to. While the target refuses
   * the log, it may be full. What only expired records refer to must then go first, since their removal cannot be stored.
   */
  get needed(): { readonly first: number; readonly blobs: ReadonlySet<string> } {
    const stored = this.#isRefused ? null : this.#stored;
    const records = [...(stored?.records.values() ?? []), ...this.#records.values()];
    return {
      first: stored?.segments[0]?.first ?? Math.min(firstNeeded(recordsOf(this, 'chain')), this.#storedFull),
      blobs: new Set([...records.flatMap((record) => blobOf(record)?.name ?? []), ...this.#newBlobs]),
    };
  }

  /** Notes that the segments before `first` are being deleted. If the stored contents list any, a full segment without them follows. */
  forgetBefore(first: number): void {
    if (first <= (this.#stored?.segments[0]?.first ?? 0)) return;
    this.#previousFull = Math.max(this.#previousFull, first);
    this.#hastenFullSegment();
  }
}
