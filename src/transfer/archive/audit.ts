/** Notices that a target has lost objects, as by a lost mount or a lifecycle rule, while writing to it still succeeds. */
import { objectsOf } from './blobs.js';
import { blobOf, type ArchiveRecord, type Contents, type Summary } from './contents.js';
import { newestRecords } from './coverage.js';
import { BLOBS, originOf, SEGMENTS } from './names.js';
import { isDamage, readSegment, segmentsBetween } from './segments.js';
import type { ArchiveTarget } from './target.js';
import type { Tenure } from './tenure.js';
import type { ArchiveWriter } from './writer.js';

/** A bucket lists 1,000 objects per request, so an audit of the log costs about two requests per interval. */
const LISTED_PER_INTERVAL = 2000;

/** An archive with fewer segments is audited this many times as often, since another one may have begun in the same target. */
const YOUNG = { segments: 6, audits: 10 } as const;

export interface Losses {
  /** The name of one missing object. */
  readonly example: string;
  /** The chains, copies and catalog of the newest state that need a missing object. */
  readonly records: readonly ArchiveRecord[];
  /** The highest number of a missing segment; 0 if none is missing. */
  readonly lastSequence: number;
}

/** The objects of a folder, without the cold ones, which no restore can read. */
export async function namesIn(target: ArchiveTarget, folder: string): Promise<ReadonlySet<string>> {
  const names = new Set<string>();
  for await (const { isCold, name } of target.list(folder)) if (isCold !== true) names.add(name);
  return names;
}

/**
 * True if readers would follow another writer's segment instead of the last one of `contents`. That happens when a lost mount
 * returns with an older and longer archive.
 */
export async function isOvertaken(
  target: ArchiveTarget,
  contents: Contents,
  names: Iterable<string>,
): Promise<boolean> {
  return (await rivalOf(target, contents, names)) !== null;
}

/** The summary of the segment by which `contents` are overtaken; null if they are not. */
async function rivalOf(
  target: ArchiveTarget,
  { segments }: Contents,
  names: Iterable<string>,
): Promise<Summary | null> {
  const { last = 0, writer = '' } = segments.at(-1) ?? {};
  for (const name of names) {
    const origin = originOf(name);
    if (origin === null || origin.sequence < last || origin.writer === writer) continue;
    // Of two segments with one number, readers take that of the lower writer. If both writers gave way, neither would go on.
    if (origin.sequence === last && origin.writer > writer) continue;
    // Readers pass over a stray file, and so does this check.
    const rival = await readSegment(target, name).catch((error: Error) =>
      isDamage(error) ? null : Promise.reject(error),
    );
    if (rival !== null) return rival.summary;
  }
  return null;
}

/** An archiver of 0.9 gives its archive no id, so the cluster counts too. */
function isOtherArchive(one: Summary, other: Summary): boolean {
  const differ = (field: 'cluster' | 'historyId' | 'id'): boolean =>
    (one[field] ?? other[field]) !== (other[field] ?? one[field]);
  return differ('id') || differ('cluster') || differ('historyId');
}

/** Compares the target's listing with the stored contents: the blobs each time, and a long log less often. */
class Audit {
  readonly #target: ArchiveTarget;
  /** The audits until the next one that lists the log. */
  #skips = 0;

  constructor(target: ArchiveTarget) {
    this.#target = target;
  }

  /** Resolves to null if nothing is missing, and to `overtaken` if the target is to be opened again. */
  async losses(contents: Contents): Promise<Losses | 'overtaken' | null> {
    const newest = newestRecords(contents);
    const blobs = await namesIn(this.#target, BLOBS);
    const missingParts = (record: ArchiveRecord): readonly string[] =>
      [blobOf(record) ?? []]
        .flat()
        .flatMap(objectsOf)
        .filter((name) => !blobs.has(name));
    const parts = newest.flatMap(missingParts);
    if (parts.length === 0 && this.#skips-- > 0) return null;
    const listed = await namesIn(this.#target, SEGMENTS);
    this.#skips = Math.floor(listed.size / LISTED_PER_INTERVAL);
    const segments = [...segmentsBetween(contents, 0, Infinity)].filter((name) => !listed.has(name));
    const sequences = segments.map((name) => originOf(name)?.sequence ?? 0);
    const lacksEntries = (record: ArchiveRecord): boolean =>
      record.kind === 'chain' && sequences.some((each) => each >= record.firstSequence && each <= record.lastSequence);
    const example = parts[0] ?? segments.at(-1);
    const rival = await rivalOf(this.#target, contents, listed);
    // A deposed archiver of this archive stops by itself. One of another archive has begun at the same time, and does not.
    if (rival !== null && (example !== undefined || isOtherArchive(rival, contents.summary))) return 'overtaken';
    if (example === undefined) return null;
    const records = newest.filter((record) => missingParts(record).length > 0 || lacksEntries(record));
    return { example, records, lastSequence: sequences.at(-1) ?? 0 };
  }
}

export interface AuditOptions {
  readonly target: ArchiveTarget;
  readonly tenure: Tenure;
  readonly writer: ArchiveWriter;
  readonly auditMs: number;
}

/** Looks for lost objects, until the tenure ends. */
export async function keepAuditing({ auditMs, target, tenure, writer }: AuditOptions): Promise<void> {
  const { onNotice } = tenure.options;
  const audit = new Audit(target);
  const { stored: opened } = writer;
  for (; !tenure.hasEnded; await tenure.sleep(writer.sequence < YOUNG.segments ? auditMs / YOUNG.audits : auditMs)) {
    const { stored } = writer;
    const losses = stored && (await tenure.retry('listing the archive', () => audit.losses(stored)));
    // The first segment of a tenure comes after all that the target had, so opening it again before that would find the same.
    if (losses === null || (losses === 'overtaken' && stored === opened)) continue;
    if (losses === 'overtaken') {
      onNotice(
        `${target.address} now holds another archive, as when a mount returns or two were begun at once, and is opened again`,
      );
      return tenure.end();
    }
    if (!writer.markLost(losses.records, losses.lastSequence)) continue;
    onNotice(
      `${target.address} has lost objects, such as ${losses.example}, so the present state is stored again. kvorum archive verify lists the times that are left`,
    );
  }
}
