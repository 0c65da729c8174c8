import { KvorumError } from '../../base/errors/error.js';
import { PartChecker, readBackup, type BackupSummary, type PartSummary } from './format/checker.js';
import { FRAME, FrameDecoder } from './format/frames.js';
import { decoded } from './format/increment.js';
import { beginsKey, readItems, type BackupItem } from './format/items.js';
import { checksumOf, contentOf, decodeKept, hashOf, wordOf, type KeptKeys, type KeyHash } from './format/key-digest.js';
import { elementsOf, isExpiringField, needsOrder } from '../../kv/collections/chunk.js';
import { contentOfChain, type NamedSummary } from './chain-summary.js';
import { naming } from '../shared/files/file-error.js';
import { chunksOf, withFiles } from '../shared/files/input-file.js';
import { utcText } from '../../base/time-text.js';

/** An input file and its name in errors, which differ for a temporary copy. */
export interface NamedFile {
  readonly file: string;
  readonly name: string;
}

/** Gives `use` the backup files that the arguments of `restore` or `export` name. */
export function withBackups<Result>(
  paths: readonly string[],
  use: (files: readonly NamedFile[]) => Promise<Result>,
): Promise<Result> {
  return withFiles(paths, (files) => use(files.map((file, at) => ({ file, name: paths[at] ?? file }))));
}

/** One partition's part in one file of a backup chain. */
interface Link extends PartSummary {
  readonly source: NamedFile;
  /** The file offset of the part's first frame. */
  readonly offset: number;
  /** The earlier keys that an increment keeps; null if the part is complete in itself. */
  readonly kept: KeptKeys | null;
}

/** A full backup and the increments that continue it, oldest first. */
export interface BackupChain {
  /** The summary of what the files hold together, with the final key counts and the total bytes of all files. */
  readonly summary: BackupSummary;
  /** The parts that make up each partition of the summary, oldest first, starting with a full copy. */
  readonly links: readonly (readonly Link[])[];
  /** Warnings about contents that come from an earlier file than the last, or are left out. */
  readonly warnings?: readonly string[];
}

function notContinued(why: string): KvorumError {
  return new KvorumError('backup_not_continued', why);
}

function checkOrder(name: string, { continues }: BackupSummary, before: NamedSummary | null): void {
  if (before === null) {
    if (continues === undefined) return;
    const missing = `the backup of ${utcText(continues.taken_at_ms)}`;
    throw notContinued(`${name} is an increment: name ${missing}, which it continues, before it`);
  }
  if (continues === undefined) {
    throw notContinued(`${name} is a full backup, and continues none: name it first, or alone`);
  }
  if (continues.sha256 === before.sha256) return;
  const [wanted, given] = [utcText(continues.taken_at_ms), utcText(before.taken_at_ms)];
  throw notContinued(`${name} continues the backup of ${wanted}, and not ${before.name}, which is of ${given}`);
}

async function readFile(
  source: NamedFile,
  onProgress: (bytes: number) => void,
): Promise<[BackupSummary, readonly Link[]]> {
  const found: { offset: number; kept: KeptKeys | null }[] = [];
  const frames = readBackup(chunksOf(source.file));
  for (;;) {
    const next = await frames.next();
    if (next.done === true) {
      const { parts } = next.value;
      return [next.value, parts.map((part, at) => ({ ...part, source, offset: 0, kept: null, ...found[at] }))];
    }
    const { frame } = next.value;
    const last = found.at(-1);
    if (frame.kind === FRAME.part) found.push({ offset: frame.offset, kept: null });
    else if (frame.kind === FRAME.kept && last !== undefined) {
      last.kept = decoded(frame, () => decodeKept(frame.body));
    }
    onProgress(frame.offset);
  }
}

/**
 * Reads all files, and checks that each continues the one before, and that what they hold fits together. Throws `backup_damaged` and
 * `backup_not_continued`.
 */
export async function readChain(
  sources: readonly NamedFile[],
  onProgress: (bytes: number) => void = () => undefined,
): Promise<BackupChain> {
  const all: Link[] = [];
  let bytes = 0;
  const files: NamedSummary[] = [];
  for (const source of sources) {
    const [summary, links] = await readFile(source, onProgress).catch(naming(source.name));
    checkOrder(source.name, summary, files.at(-1) ?? null);
    files.push({ ...summary, name: source.name });
    bytes += summary.bytes;
    all.push(...links);
  }
  const last = files.at(-1);
  if (last === undefined) throw new KvorumError('usage', 'A backup has a file');
  const { summary, warnings } = contentOfChain(files, last);
  const links = summary.parts.map(({ keyspace, partition }) => {
    const own = all.filter((link) => link.keyspace === keyspace && link.partition === partition);
    return own.slice(own.findLastIndex(({ since }) => since === undefined));
  });
  const parts: PartSummary[] = [];
  for (const [at, part] of summary.parts.entries()) {
    const own = links[at] ?? [];
    if (own[0]?.since !== undefined) throw notContinued(`${last.name} has a part without a beginning`);
    parts.push(own.length === 1 ? part : await withMergedCounts(part, own));
  }
  const keys = parts.reduce((sum, part) => sum + part.keys, 0);
  return { summary: { ...summary, parts, keys, bytes }, links, warnings };
}

/** The summary of a partition's last part, with the numbers of keys that all its parts give together. */
async function withMergedCounts(part: PartSummary, links: readonly Link[]): Promise<PartSummary> {
  let [keys, collections, ordered, expiring] = [0, 0, 0, 0];
  for await (const item of itemsOf(links)) {
    if (beginsKey(item)) keys++;
    if (item.chunk?.index === 0) collections++;
    if (item.chunk?.index === 0 && needsOrder(item.chunk.type)) ordered++;
    if (item.chunk?.type === 'hash') expiring += elementsOf(item.chunk).filter(isExpiringField).length;
  }
  return {
    ...part,
    keys,
    ...(collections > 0 && { collections }),
    ...(ordered > 0 && { lists_and_streams: ordered }),
    ...(expiring > 0 && { expiring_fields: expiring }),
  };
}

/** The items of one part of a file, in key order. */
async function* itemsIn({ offset, source }: Link): AsyncGenerator<BackupItem, null, undefined> {
  const decoder = new FrameDecoder(offset);
  const checker = new PartChecker();
  for await (const chunk of chunksOf(source.file, offset)) {
    for (const frame of decoder.read(chunk)) {
      if (frame.kind === FRAME.items) yield* readItems(frame.body);
      if (checker.accept(frame) !== null) return null;
    }
  }
  return null;
}

/** An iterator over one file's part of a partition during the merge. */
class Cursor {
  item: BackupItem | null = null;
  /** The count and checksum of earlier keys that this increment leaves unchanged. */
  unchanged = 0;
  content = 0;
  readonly link: Link;
  readonly #items: AsyncGenerator<BackupItem, null, undefined>;

  constructor(link: Link) {
    this.link = link;
    this.#items = itemsIn(link);
  }

  async next(): Promise<void> {
    this.item = (await this.#items.next()).value;
  }

  /** Whether a key of an earlier file, absent from this increment, still exists. */
  keeps(item: BackupItem, hash: () => KeyHash): boolean {
    const { kept } = this.link;
    if (kept !== null && kept.kept.size > 0) {
      const words = kept.kept.get(hash().low & (kept.buckets - 1));
      if (words !== undefined && !words.has(wordOf(hash()))) return false;
    }
    this.unchanged++;
    this.content ^= contentOf(item.key, checksumOf(item));
    return true;
  }
}

/** The keys of a partition as they were when its last file was taken, in key order. Throws `backup_not_continued`. */
export async function* itemsOf(links: readonly Link[]): AsyncGenerator<BackupItem, void, undefined> {
  const cursors = links.map((link) => new Cursor(link));
  for (const cursor of cursors) await cursor.next();
  for (;;) {
    let key: string | null = null;
    for (const { item } of cursors) if (item !== null && (key === null || item.key < key)) ({ key } = item);
    if (key === null) break;
    const current = key;
    let hash: KeyHash | null = null;
    let live: BackupItem | null = null;
    for (const cursor of cursors) {
      if (cursor.item?.key === current) live = cursor.item;
      else if (live !== null && !cursor.keeps(live, () => (hash ??= hashOf(current)))) live = null;
    }
    // A collection has an item for each chunk, and all of them come from one file.
    for (const cursor of cursors) {
      const isLive = cursor.item === live;
      for (; cursor.item?.key === current; await cursor.next()) if (isLive) yield cursor.item;
    }
  }
  for (const { content, link, unchanged } of cursors) {
    if (link.since === undefined || (link.unchanged === unchanged && link.kept?.content === content >>> 0)) continue;
    const name = `${link.keyspace}/${link.partition}`;
    throw notContinued(
      `${link.source.name} does not fit the files before it: they hold other keys or values of ${name}`,
    );
  }
}
