import { Audit, isOvertaken, namesIn } from './audit.js';
import { readBlob, writeBlob, type Blob } from './blobs.js';
import { blobOf, recordsOf, withSegment, type ArchiveRecord, type Contents, type Summary } from './contents.js';
import { newestRecords, restorableSpans } from './coverage.js';
import { blobName, segmentName, SEGMENTS } from './objects.js';
import { expiryOf, firstNeeded, sweep } from './retention.js';
import { isDamage, sealSegment, type Block, type OpenedArchive } from './segments.js';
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
  /** The time between two checks that the target still has the objects of the newest state. */
  readonly auditMs: number;
}

export interface WriterOptions {
  readonly target: ArchiveTarget;
  readonly tenure: Tenure;
  /** The random id of this tenure, in the names of its objects. */
  readonly writer: string;
  readonly keepMs: number;
  /** False while the claim may have run out, so that a standby may have taken over. */
  readonly isClaimed: () => boolean;
  readonly tuning: WriterTuning;
}

/** How often the writer checks whether a segment is due. */
const CHECK_MS = 50;
/** The longest time between two looks for expired records. Each deletion lists the whole archive. */
const EXPIRE_MS_MAX = 600_000;

/**
 * Collects changed records and entries, and stores them as segments, one at a time and in order.
 *
 * Invariant: a segment has the entries of a chain exactly up to the cursor in its record. Callers change both in one step.
 */
export class ArchiveWriter {
  summary: Summary;
  /** The records, with the changes that are not stored yet. */
  readonly records: Map<string, ArchiveRecord>;
  /** The contents of the target; null before its first segment. */
  stored: Contents | null;
  /** The last time that `stored` can restore. */
  restorableToMs: number | null;
  /** The number of the segment that will hold the next changes. */
  sequence: number;
  /** The ids of the records that lack an object. Each stays for the times that it still restores, and gets a successor. */
  readonly lost = new Set<string>();
  readonly #options: WriterOptions;
  readonly #changed = new Set<string>();
  #blocks: Block[] = [];
  #blockBytes = 0;
  /** The time of the latest change in the cluster. Segments follow quickly until that time can be restored. */
  #changedMs = 0;
  /** True if a change other than the progress of time waits to be stored. */
  #isUrgent = true;
  #count = 0;
  /** The last full segment of this tenure, and the bytes since; null if the next one must be full. */
  #full: { readonly sequence: number; bytes: number } | null = null;
  #previousFull = 0;
  /** The blobs that are being written, or whose records are not stored yet. */
  readonly #newBlobs = new Set<string>();

  constructor(options: WriterOptions, { contents, lastSequence }: OpenedArchive, summary: Summary) {
    this.#options = options;
    this.summary = summary;
    this.records = new Map(contents?.records);
    this.stored = contents;
    this.restorableToMs = contents && (restorableSpans(contents).at(-1)?.[1] ?? null);
    this.sequence = lastSequence + 1;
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
    this.advance(record);
    this.#isUrgent = true;
    this.#changedMs = Math.max(this.#changedMs, changedMs);
  }

  /** Stores a record with the next segment, and does not hasten that. */
  advance(record: ArchiveRecord): void {
    this.records.set(record.id, record);
    this.#changed.add(record.id);
  }

  append(block: Block): void {
    this.#blocks.push(block);
    this.#blockBytes += block.batches.length;
  }

  /** Stores a blob, and passes it to `record`, which puts its record. Rejects if `chunks` throws, or the tenure ends. */
  async addBlob(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, record: (blob: Blob) => void): Promise<void> {
    const { target, tenure, tuning, writer } = this.#options;
    const name = blobName({ sequence: this.sequence, writer }, ++this.#count);
    this.#newBlobs.add(name);
    try {
      const put = (part: string, object: Uint8Array): Promise<void> =>
        tenure.persist(`writing ${name}`, () => target.put(part, object));
      record(await writeBlob(name, chunks, tuning.objectBytes, put));
    } finally {
      this.#newBlobs.delete(name);
    }
  }

  /** Writes segments until the tenure ends. */
  async run(): Promise<void> {
    const { isClaimed, target, tenure, tuning } = this.#options;
    const { clock } = tenure.options;
    for (let lastMs = clock.monotonicMs(); !tenure.hasEnded;) {
      const isBusy = this.#isUrgent || (this.restorableToMs ?? 0) < this.#changedMs;
      const isDue = clock.monotonicMs() - lastMs >= (isBusy ? tuning.busyMs : tuning.idleMs);
      // Readers follow the highest sequence, so a deposed writer must not race its successor. Entries are always stored,
      // since the cluster may be lost.
      const mayWrite = isClaimed() || this.#blocks.length > 0;
      if (mayWrite && (isDue || this.#blockBytes >= tuning.objectBytes)) {
        lastMs = clock.monotonicMs();
        await this.#writeSegment((name, object) => tenure.persist('writing the log', () => target.put(name, object)));
      } else await tenure.sleep(Math.min(CHECK_MS, tuning.busyMs));
    }
  }

  /** Makes one attempt to store the remaining changes, after `run` has resolved. */
  async finish(): Promise<void> {
    await this.#writeSegment((name, object) => this.#options.target.put(name, object));
  }

  async #writeSegment(put: (name: string, object: Uint8Array) => Promise<void>): Promise<void> {
    const { tuning, writer } = this.#options;
    const sequence = this.sequence++;
    const last = this.#full;
    const isFull = last === null || sequence - last.sequence >= tuning.fullEvery || last.bytes >= tuning.backlogBytes;
    const before = this.stored?.segments ?? [];
    // The previous full segment stays, for a reader that finds this one damaged.
    const first = isFull ? Math.min(firstNeeded(recordsOf(this, 'chain')), this.#previousFull) : 0;
    const segments = before.flatMap(([by, from, to]) => (to < first ? [] : [[by, Math.max(from, first), to] as const]));
    const contents = {
      summary: this.summary,
      records: new Map(this.records),
      segments: withSegment(segments, writer, sequence),
    };
    const [previousWriter, , previous] = before.at(-1) ?? [];
    const name = segmentName({ sequence, writer });
    const object = sealSegment(name, {
      previous: previousWriter === undefined ? null : segmentName({ sequence: previous ?? 0, writer: previousWriter }),
      summary: this.summary,
      records: [...this.records.values()].filter(({ id }) => isFull || this.#changed.has(id)),
      ...(isFull && { segments }),
      blocks: this.#blocks,
    });
    this.#changed.clear();
    [this.#blocks, this.#blockBytes, this.#isUrgent] = [[], 0, false];
    if (isFull) [this.#full, this.#previousFull] = [{ sequence, bytes: 0 }, sequence];
    else last.bytes += object.length;
    await put(name, object);
    this.stored = contents;
    this.restorableToMs = restorableSpans(contents).at(-1)?.[1] ?? null;
  }

  /** False while the newest stored state needs an object that the target has lost. */
  get isWhole(): boolean {
    return (
      this.lost.size === 0 || this.stored === null || !newestRecords(this.stored).some(({ id }) => this.lost.has(id))
    );
  }

  /** Looks for lost objects, until the tenure ends. */
  async audit(): Promise<void> {
    const { target, tenure, tuning } = this.#options;
    const audit = new Audit(target);
    for (; !tenure.hasEnded; await tenure.sleep(tuning.auditMs)) {
      const { stored } = this;
      const losses = stored && (await tenure.persist('listing the archive', () => audit.losses(stored)));
      if (losses === null) continue;
      if (losses.isOvertaken) {
        tenure.options.onNotice(
          `${target.address} now holds another archive, as when a mount returns, and is opened again`,
        );
        return tenure.end();
      }
      const records = losses.records.filter(({ id }) => !this.lost.has(id));
      // Readers go back to the last full segment, and need every segment on the way.
      const hidesContents = losses.lastSequence >= (this.#full?.sequence ?? Infinity);
      if (records.length === 0 && !hidesContents) continue;
      tenure.options.onNotice(
        `${target.address} has lost objects, such as ${losses.example}, so the present state is stored again. kvorum archive verify lists the times that are left`,
      );
      for (const { id } of records) this.lost.add(id);
      this.#full = null;
      this.#isUrgent = true;
    }
  }

  /** Deletes what has expired, until the tenure ends. */
  async expire(): Promise<void> {
    const { isClaimed, keepMs, target, tenure } = this.#options;
    for (let swept = 0; !tenure.hasEnded; await tenure.sleep(Math.min(keepMs / 4, EXPIRE_MS_MAX))) {
      await tenure.persist('expiring old data', () => this.#dropExpired());
      const { stored } = this;
      const first = stored?.segments[0]?.[1] ?? 0;
      if (stored === null || first <= swept || !isClaimed()) continue;
      const blobs = [...stored.records.values(), ...this.records.values()].flatMap(
        (record) => blobOf(record)?.name ?? [],
      );
      const kept = new Set([...blobs, ...this.#newBlobs]);
      const listed = await tenure.persist('listing the archive', () => namesIn(target, SEGMENTS));
      if (isOvertaken(stored, listed) || !isClaimed()) continue;
      await tenure.persist('deleting old objects', () => sweep(target, first, kept));
      swept = first;
    }
  }

  /** Drops the expired records, unless what takes their place is damaged. Their objects go after the next full segment. */
  async #dropExpired(): Promise<void> {
    const { keepMs, target, tenure } = this.#options;
    const expiry = this.stored && expiryOf(this.stored, keepMs, tenure.options.clock.wallMs());
    if (expiry === null) return;
    try {
      for (const blob of expiry.successors) for await (const _chunk of readBlob(target, blob));
    } catch (error) {
      if (!isDamage(error)) throw error;
      return tenure.options.onNotice(`${error.message}, so older data is kept`);
    }
    for (const { id } of expiry.expired) this.records.delete(id);
    this.summary = { ...this.summary, fromMs: expiry.fromMs };
    this.#full = null;
    this.#isUrgent = true;
  }
}
