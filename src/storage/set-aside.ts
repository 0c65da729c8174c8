import { basename, join } from 'node:path';
import { systemClock, type Clock } from '../base/clock.js';
import { DATA_DIR } from './data-directory.js';
import type { SpaceLeft } from './disk-limits.js';
import {
  errorCode,
  namesIn,
  readFileSync,
  replaceFileSync,
  type DirectoryLock,
  type FileSystem,
} from './file-system.js';
import { IDENTITY_FILE } from './identity.js';
import { nodeFileSystem } from './node-file-system.js';
import { ReserveFile } from './reserve.js';
import { storageError } from './runs/errors.js';
import { SALVAGE_DIR } from './salvage.js';

/** Exists while files are being set aside: in the data directory, or in the directory of a group's checkpoint. */
export const SETTING_ASIDE = 'SETTING-ASIDE';
const REASON_FILE = 'REASON';
/** The files that make up a replica's state. The WAL goes first: no release opens an IDENTITY without it. */
const STATE_NAMES = [DATA_DIR.log, DATA_DIR.checkpoint, SALVAGE_DIR, 'CLOCK', `${IDENTITY_FILE}.tmp`, IDENTITY_FILE];
/** `<UTC time>-<subject>`, so that names sort by age. */
const ENTRY_NAME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{3})Z-[^/]+$/;
const REPAIRED_NAME = /^[^-]+-repaired-(?:IDENTITY|MANIFEST|segment)$/;

const ENTRIES_MAX = 8;
const SHARE_OF_DISK_MAX = 1 / 10;
/** The size from which a file's blocks are freed in the background. */
const LARGE_FILE_BYTES = 1024 * 1024;

/** The directory `set-aside`, which keeps damaged or retired files for inspection: one entry for each event. */
export class SetAsideArea {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #clock: Clock;
  /** The sizes of the entries. An entry is filled in the turn that creates it, and never changes afterwards. */
  #sizes = new Map<string, number>();

  constructor(fs: FileSystem, dataDir: string, clock: Clock = systemClock) {
    this.#fs = fs;
    this.#dir = join(dataDir, DATA_DIR.setAside);
    this.#clock = clock;
  }

  get bytes(): number {
    try {
      this.#measure();
    } catch (error) {
      if (errorCode(error) === '') throw error; // Otherwise the last figure serves.
    }
    return [...this.#sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  /** A name that sorts after all entries, even if the clock went back. */
  nextName(subject: string): string {
    const newestMs = Date.parse(this.#entries().at(-1)?.replace(ENTRY_NAME, '$1-$2-$3T$4:$5:$6Z') ?? '') || 0;
    const time = new Date(Math.max(this.#clock.wallMs(), newestMs + 1)).toISOString();
    return `${time.replaceAll(/[-:]/g, '')}-${subject}`;
  }

  /** Durably moves those of `names` that exist in `from` into the entry. */
  move(from: string, names: readonly string[], entry: string): void {
    const fs = this.#fs;
    const present = names.filter((name) => fs.existsSync(join(from, name)));
    if (present.length === 0) return;
    const to = join(this.#dir, entry);
    fs.makeDirSync(to);
    for (const name of present) fs.renameSync(join(from, name), join(to, name));
    fs.syncDirSync(to);
    fs.syncDirSync(from);
  }

  /**
   * Names an entry for a file that was repaired from memory, and deletes the oldest such entries to make room. They
   * never hold the only copy of anything, so they need not wait for `prune`.
   */
  nextRepairedName(file: string): string {
    const name = this.nextName(`repaired-${file}`);
    const known = this.#entries().filter((entry) => REPAIRED_NAME.test(entry));
    for (const entry of known.slice(0, 1 - ENTRIES_MAX)) this.#remove(join(this.#dir, entry));
    return name;
  }

  /** Copies a small file that is about to be rewritten into a new entry, unless it is missing or the copy fails. */
  keepCopy(path: string): void {
    try {
      const bytes = readFileSync(this.#fs, path);
      const to = join(this.#dir, this.nextRepairedName(basename(path)));
      this.#fs.makeDirSync(to);
      replaceFileSync(this.#fs, to, join(to, basename(path)), bytes);
    } catch (error) {
      if (errorCode(error) === '') throw error;
    }
  }

  /**
   * Deletes the oldest entries beyond the bounds; the newest one only while the disk still lacks bytes. `keepsDirectories` spares
   * whole data directories, which may hold the only copy of a partition.
   */
  prune(space: SpaceLeft | null, lackingBytes: number, keepsDirectories = false): void {
    this.#measure();
    const bytesMax = (space?.totalBytes ?? 0) * SHARE_OF_DISK_MAX || Number.POSITIVE_INFINITY;
    let bytes = this.bytes;
    let lacking = lackingBytes;
    for (const [entry, entryBytes] of this.#sizes) {
      const isBeyondBounds = this.#sizes.size > ENTRIES_MAX || (this.#sizes.size > 1 && bytes > bytesMax);
      if (!isBeyondBounds && lacking <= 0) return;
      if (keepsDirectories && entry.endsWith('-all')) continue;
      this.#remove(join(this.#dir, entry));
      this.#sizes.delete(entry);
      bytes -= entryBytes;
      lacking -= entryBytes;
    }
  }

  #remove(entry: string): void {
    for (const path of this.#filesIn(entry)) {
      if (this.#sizeOf(path) >= LARGE_FILE_BYTES) this.#fs.unlinkSync(path, true);
    }
    this.#fs.removeDirSync(entry);
  }

  #measure(): void {
    const sizeOf = (entry: string): number =>
      this.#filesIn(join(this.#dir, entry)).reduce((sum, path) => sum + this.#sizeOf(path), 0);
    this.#sizes = new Map(this.#entries().map((entry) => [entry, this.#sizes.get(entry) ?? sizeOf(entry)]));
  }

  /** The entries, oldest first. An operator's files are not among them. */
  #entries(): readonly string[] {
    return namesIn(this.#fs, this.#dir).filter((name) => ENTRY_NAME.test(name));
  }

  /** The files below `path`. Empty directories count as files, since the file system tells them apart only by listing. */
  #filesIn(path: string): readonly string[] {
    const names = namesIn(this.#fs, path);
    return names.length === 0 ? [path] : names.flatMap((name) => this.#filesIn(join(path, name)));
  }

  #sizeOf(path: string): number {
    if (!this.#fs.existsSync(path)) return 0;
    const file = this.#fs.openSync(path, 'read');
    try {
      return file.sizeSync();
    } finally {
      file.closeSync();
    }
  }
}

export interface SetAsideOptions {
  readonly dir: string;
  /** The text of the file REASON in the new entry. */
  readonly reason: string;
  readonly fs?: FileSystem | undefined;
  readonly clock?: Clock | undefined;
}

/**
 * Moves the state of a closed data directory into `set-aside/<time>-all`, and returns that path. The next `openStorage`
 * finds a new directory, or first completes the move after a crash. Throws data_dir_locked or storage_failed.
 */
export function setAsideDirectory({ clock, dir, fs = nodeFileSystem, reason }: SetAsideOptions): string {
  const failure = (error: unknown): Error => storageError(`${dir} cannot be set aside`, error);
  const step = (): string => {
    try {
      if (!fs.existsSync(join(dir, SETTING_ASIDE))) {
        const entry = new SetAsideArea(fs, dir, clock).nextName('all');
        replaceFileSync(fs, dir, join(dir, SETTING_ASIDE), Buffer.from(`${entry}\n${reason}\n`));
      }
      return completeSetAside(fs, dir, clock);
    } catch (error) {
      throw failure(error);
    }
  };
  let lock: DirectoryLock | null = null;
  try {
    lock = fs.lockSync(join(dir, DATA_DIR.lock));
    return new ReserveFile(fs, dir).lend(step);
  } catch (error) {
    throw failure(error);
  } finally {
    lock?.release();
  }
}

/** Moves the state of a locked directory that has the file SETTING-ASIDE, whose first line names the entry. */
export function completeSetAside(fs: FileSystem, dir: string, clock: Clock | undefined): string {
  const area = new SetAsideArea(fs, dir, clock);
  const marker = join(dir, SETTING_ASIDE);
  fs.syncDirSync(dir); // After kill -9 the marker may be unsynced.
  const [named = ''] = readFileSync(fs, marker).toString('utf8').split('\n');
  const entry = ENTRY_NAME.test(named) ? named : area.nextName('all');
  const path = join(dir, DATA_DIR.setAside, entry);
  for (const name of STATE_NAMES) area.move(dir, [name], entry);
  fs.makeDirSync(path);
  fs.renameSync(marker, join(path, REASON_FILE));
  fs.syncDirSync(path);
  fs.syncDirSync(dir);
  return path;
}
