/** An RDB file, or the final state of an append-only file or directory, as the source of an import. */
import { closeSync, openSync } from 'node:fs';
import { basename } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ChunkCutter } from '../../backup/format/chunks.js';
import { ITEMS_BYTES } from '../../backup/format/frames.js';
import type { BackupItem } from '../../backup/format/items.js';
import { DATABASES } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import { ElementTooLong } from '../../../commands/algorithms/rdb.js';
import { ChunkBuilder, type Element } from '../../../kv/collections/chunk.js';
import type { KeyString } from '../../../kv/types.js';
import { libraryOf, type ImportContext, type ImportSource, type Library, type Page } from '../import-source.js';
import type { Target } from '../import-targets.js';
import { barText } from '../../shared/progress.js';
import { ScratchDisk } from '../../shared/files/scratch-disk.js';
import { filesOfManifest, isAof } from './aof-file.js';
import { FileReader, type OpenFile } from './file-reader.js';
import {
  isRdb,
  PERMANENT_MEMBERS,
  readRdb,
  type MemberExpiries,
  type StoredElements,
  type StoredKey,
  type StoredRecord,
} from './rdb-file.js';
import { checkFormat, HEAD_BYTES } from './other-formats.js';

/** The bytes of a file that are checked between two turns of the event loop. */
const TURN_BYTES = 4 * 1024 * 1024;
/** The bytes that an item counts in a page besides its key and value. */
const ITEM_BYTES = 64;
/** The delimiter of a diskless replication stream, which `redis-cli --rdb -` leaves behind the file. */
const EOF_MARK = /^[\da-f]{40}$/;

/** Keeps files open, and the scratch disk, until the import ends. */
export class RedisFiles implements AsyncDisposable {
  readonly #context: ImportContext;
  readonly #open: number[] = [];
  #disk: ScratchDisk | null = null;

  constructor(context: ImportContext) {
    this.#context = context;
  }

  /** Reads a regular file once, to its end. Returns null if it is not one of Redis. Throws `source_damaged`. */
  async sourceOf(path: string, name: string): Promise<ImportSource | null> {
    const file = this.#openFile(path, name);
    const head = new FileReader(file).ahead(HEAD_BYTES);
    if (!isRdb(head) && !isAof(head)) checkFormat(head, name);
    const text = Buffer.from(head).toString('latin1');
    if (/\.manifest$/i.test(name) && !text.startsWith('{')) return await this.sourceOfManifest(name);
    const part = /\.\d+\.(base|incr)\.(?:aof|rdb)(?:\.gz)?$/i.exec(name)?.[1];
    if (part !== undefined) {
      const writes = `the writes ${part === 'base' ? 'since' : 'before'} the last rewrite`;
      this.#context.findings.omit(`${writes}, which ${name} does not hold: name its directory for all keys`);
    }
    if (isAof(head)) return await this.#replayed([file]);
    // JSON lines may be in a file named *.rdb. They begin with white space, a brace, a byte order mark or UTF-16.
    const isMisnamed = /^(?:[\s{\xef\xfe\xff]|\0[^\0])/.test(text);
    const isNamedRdb = /\.rdb(?![a-z])/i.test(basename(name)) && !/\.(?:nd)?jsonl?(?:\.gz)?$/i.test(name);
    if (isRdb(head) || (isNamedRdb && !isMisnamed)) return await this.#checked(file);
    if (head.length === 0) this.#context.findings.warn(`${name} is empty`);
    return null;
  }

  /** Reads the snapshot that a master has sent. */
  async sourceOfSnapshot(file: OpenFile): Promise<ImportSource> {
    return await this.#checked(file);
  }

  async sourceOfManifest(path: string): Promise<ImportSource> {
    return await this.#replayed(filesOfManifest(path).map((each) => this.#openFile(each, each)));
  }

  #openFile(path: string, name: string): OpenFile {
    const fd = openSync(path, 'r');
    this.#open.push(fd);
    return { fd, name };
  }

  async #turn(verb: string, { name, offset, size }: FileReader): Promise<void> {
    this.#context.progress.show(() => `${barText(offset / size)} ${verb} ${name}`);
    await nextTurn();
  }

  /** The first pass finds damage, which only the checksum at the end may reveal, before anything is written. */
  async #checked(file: OpenFile): Promise<ImportSource> {
    const reader = new FileReader(file);
    const databases = new Set<number>();
    const libraries: Library[] = [];
    const expiries: MemberExpiries = new Map();
    let turnAt = TURN_BYTES;
    for (const record of readRdb(reader)) {
      if (record.kind === 'memberExpiry') {
        const members = expiries.get(record.keyAt) ?? new Map<string, number>();
        expiries.set(record.keyAt, members.set(record.member, record.atMs));
      }
      if (record.kind === 'key' && !this.#context.targets.exclusions.has(record.key)) databases.add(record.database);
      else if (record.kind === 'library') libraries.push(libraryOf(record.code));
      if (reader.offset < turnAt) continue;
      turnAt = reader.offset + TURN_BYTES;
      await this.#turn('checking', reader);
    }
    if (isAof(reader.ahead(2))) return await this.#replayed([file]);
    this.#checkTrailer(reader);
    const targets = await this.#targetsOf([...databases], file.name);
    const pages = (): AsyncIterable<Page> => {
      const again = new FileReader(file);
      return new Pager(this.#context, targets).pages(readRdb(again, expiries), () => again.offset / again.size);
    };
    return { targets: [...targets.values()], ...this.#databases, libraries, toleranceMs: 0, pages };
  }

  /** Lists bytes behind the checksum, which may be a second file, or commands whose beginning is damaged. */
  #checkTrailer(reader: FileReader): void {
    const { name, offset, size } = reader;
    if (offset === size || EOF_MARK.test(Buffer.from(reader.ahead(64)).toString('latin1'))) return;
    this.#context.findings.omit(
      `the ${size - offset} bytes of ${name} behind the end of its RDB data at offset ${offset}`,
    );
  }

  async #replayed(files: readonly OpenFile[]): Promise<ImportSource> {
    const { findings, nowMs } = this.#context;
    // Imported lazily: the module loads the state machine.
    const { AofReplay } = await import('./aof-replay.js');
    const replay = new AofReplay((this.#disk ??= await ScratchDisk.create()), findings, nowMs());
    for (const file of files) {
      const reader = new FileReader(file);
      await replay.replay(reader, file === files.at(-1), () => this.#turn('replaying', reader));
    }
    const { hasRelativeTimes, libraries, sizes } = replay;
    const targets = await this.#targetsOf([...sizes.keys()], 'The append-only file');
    const total = [...sizes.values()].reduce((sum, size) => sum + size, 0);
    const pages = (): AsyncIterable<Page> =>
      new Pager(this.#context, targets).pages(replay.keys(), (keys) => keys / total);
    return {
      targets: [...targets.values()],
      ...this.#databases,
      libraries,
      toleranceMs: hasRelativeTimes ? Infinity : 0,
      pages,
    };
  }

  /** A file does not say how many databases its server had. */
  get #databases(): Pick<ImportSource, 'databases'> {
    return this.#context.targets.isChosen ? {} : { databases: DATABASES };
  }

  async #targetsOf(databases: readonly number[], name: string): Promise<ReadonlyMap<number, Target>> {
    const { targets } = this.#context;
    if (!targets.isChosen) return await targets.byNumber(databases);
    if (databases.length <= 1) return new Map(databases.map((database) => [database, targets.chosen(database)]));
    const remedy = 'Without --keyspace, each goes to the database of its number';
    throw new KvorumError(
      'usage',
      `${name} has the databases ${databases.join(', ')}, which --keyspace would merge. ${remedy}`,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const fd of this.#open) closeSync(fd);
    await this.#disk?.close();
  }
}

/** Turns stored keys into pages of the items that their targets take, and lists the others. */
class Pager {
  readonly #context: ImportContext;
  readonly #targets: ReadonlyMap<number, Target>;
  /** Shared by all collections, since its buffer would cost more than the elements of a small one. */
  readonly #builder = new ChunkBuilder();
  #nowMs: number;

  constructor(context: ImportContext, targets: ReadonlyMap<number, Target>) {
    this.#context = context;
    this.#targets = targets;
    this.#nowMs = context.nowMs();
  }

  async *pages(
    records: Iterable<StoredRecord>,
    doneAfter: (keys: number) => number,
  ): AsyncGenerator<Page, void, undefined> {
    for (const page of this.#cut(records, doneAfter)) {
      yield page;
      // The file is read synchronously, and requests and signals need the event loop.
      await nextTurn();
      this.#nowMs = this.#context.nowMs();
    }
  }

  *#cut(records: Iterable<StoredRecord>, doneAfter: (keys: number) => number): Generator<Page, void, undefined> {
    let [items, bytes, keys] = [[] as BackupItem[], 0, 0];
    let target: Target | undefined;
    const take = (of: Target): Page => {
      const page = { target: of, items, done: doneAfter(keys) };
      [items, bytes] = [[], 0];
      return page;
    };
    for (const record of records) {
      if ('text' in record) this.#context.findings.add(record);
      if ('key' in record && this.#context.targets.exclusions.has(record.key)) continue;
      if (record.kind === 'memberExpiry' && record.isFirstLost)
        this.#context.findings.leaveOut(record.key, PERMANENT_MEMBERS);
      if (record.kind !== 'key') continue;
      keys++;
      const next = this.#targets.get(record.database);
      if (target !== undefined && (next !== target || bytes >= ITEMS_BYTES)) yield take(target);
      target = next;
      if (target === undefined) continue;
      bytes += ITEM_BYTES + record.key.length;
      for (const item of this.#itemsOf(target, record)) {
        if (bytes >= ITEMS_BYTES && items.length > 0) yield take(target);
        items.push(item);
        bytes += item.chunk?.elements.length ?? item.values[0]?.end ?? 0;
      }
    }
    if (target !== undefined) yield take(target);
  }

  #itemsOf(target: Target, stored: StoredKey): Iterable<BackupItem> {
    const { findings } = this.#context;
    const { expiresAtMs, key, value } = stored;
    if (expiresAtMs !== null && expiresAtMs <= this.#nowMs) findings.expired++;
    else if (value instanceof Uint8Array) {
      if (!target.takes(key, value.length)) return [];
      return [{ key, revision: 0, values: [{ source: value, start: 0, end: value.length, expiresAtMs }] }];
    } else if (!('loss' in value)) {
      if (target.takesType(key, value.type) && target.takes(key, 0)) return this.#chunksOf(target, stored, value);
    } else if (value.loss === 'type') target.takesType(key, value.type);
    else if (value.loss === 'size') target.takes(key, Infinity);
    else findings.leaveOut(key, { subject: 'keys', because: `${target.where}, written by ${value.reason}` });
    return [];
  }

  /** Yields no last chunk if an element does not fit, so that the sender discards the others. */
  *#chunksOf(
    target: Target,
    { expiresAtMs, key }: StoredKey,
    { elements, type }: StoredElements,
  ): Generator<BackupItem, void, undefined> {
    const cutter = new ChunkCutter(key, type, this.#builder);
    const counts = { live: 0, expired: 0, refused: 0 };
    try {
      yield* cutter.add(this.#fitting(target, key, elements, counts));
    } catch (error) {
      if (!(error instanceof ElementTooLong)) throw error;
      target.takes(key, Infinity);
      counts.refused++;
    }
    // Ending the cutter also empties the shared builder.
    const last = cutter.end(expiresAtMs);
    if (counts.refused > 0) return;
    if (counts.live > 0) yield last;
    else if (counts.expired > 0) this.#context.findings.expired++;
  }

  /**
   * Yields the live elements up to the first one that the target refuses. It is no closure, because V8 gives the
   * generators of each closure a hidden class of their own.
   */
  *#fitting(
    target: Target,
    key: KeyString,
    elements: Iterable<Element>,
    counts: Record<'expired' | 'live' | 'refused', number>,
  ): Generator<Element, void, undefined> {
    const nowMs = this.#nowMs;
    for (const element of elements) {
      if (element.kind === 'field' && (element.expiresAtMs ?? Infinity) <= nowMs) counts.expired++;
      else if (target.takesElement(key, element)) {
        counts.live++;
        yield element;
      } else {
        counts.refused++;
        return;
      }
    }
  }
}
