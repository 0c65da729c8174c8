import { join } from 'node:path';
import type { GroupId } from '../../base/brand.js';
import { messageOf } from '../../base/errors/is-error.js';
import type { Entry } from '../../engines/entry.js';
import type { File, FileSystem } from '../file-system.js';
import { storageError } from '../runs/errors.js';
import type { LostWritesContent, LostWritesFile, LostWritesHead, LostWritesStore } from '../storage.js';
import { encodeLostWrites, LostWritesReader } from './codec.js';

/** Maximum number of lost-writes files listed, newest epochs first; listing opens each one. */
const LISTED_MAX = 256;
/** Maximum number of files with the same epoch and index range, which other groups or runs may share. */
const SAME_NAME_MAX = 64;
const NAME = /^epoch-(\d{1,16})-(\d{1,16})-(\d{1,16})(?:-(\d{1,3}))?\.log$/;

/**
 * Stores rolled back entries in files of the data directory: written before the entries are replaced, never changed.
 */
export class LostWritesDirectory implements LostWritesStore {
  readonly #fs: FileSystem;
  readonly #dir: string;

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#dir = dir;
  }

  save(head: LostWritesHead, entries: readonly Entry[]): string {
    try {
      return this.#save(head, entries);
    } catch (error) {
      throw storageError(`${this.#dir}: lost writes cannot be recorded`, error);
    }
  }

  #save(head: LostWritesHead, entries: readonly Entry[]): string {
    const { epoch, fromIndex, toIndex } = head;
    this.#fs.makeDirSync(this.#dir);
    for (let copy = 1; copy <= SAME_NAME_MAX; copy++) {
      const name = `epoch-${epoch}-${fromIndex}-${toIndex}${copy === 1 ? '' : `-${copy}`}.log`;
      const there = this.#head(name);
      // A crash between writing the file and replacing the entries makes the same loss be reported again.
      if (there !== null && isSameLoss(there, head)) return name;
      if (this.#fs.existsSync(join(this.#dir, name))) continue;
      this.#write(name, encodeLostWrites(head, entries));
      return name;
    }
    throw new Error(`there are ${SAME_NAME_MAX} files of epoch ${epoch} from ${fromIndex} to ${toIndex} already`);
  }

  /** Writes a file atomically: it gets its name only when complete, and both are durable on return. */
  #write(name: string, parts: readonly Uint8Array[]): void {
    const path = join(this.#dir, name);
    const temporary = `${path}.tmp`;
    if (this.#fs.existsSync(temporary)) this.#fs.unlinkSync(temporary);
    const file = this.#fs.openSync(temporary, 'create');
    try {
      let position = 0;
      for (let at = 0; at < parts.length; at += PARTS_PER_WRITE) {
        const some = parts.slice(at, at + PARTS_PER_WRITE);
        file.writevSync(some, position);
        for (const part of some) position += part.length;
      }
      file.syncSync();
    } finally {
      file.closeSync();
    }
    this.#fs.renameSync(temporary, path);
    this.#fs.syncDirSync(this.#dir);
  }

  list(group: GroupId): readonly LostWritesFile[] {
    try {
      return this.#list(group);
    } catch (error) {
      throw storageError(`${this.#dir} cannot be listed`, error);
    }
  }

  #list(group: GroupId): readonly LostWritesFile[] {
    const files: LostWritesFile[] = [];
    for (const name of this.#names().slice(0, LISTED_MAX)) {
      const head = this.#open(name, (reader) => reader.head() ?? reader.damage);
      if (head === null) continue;
      // A damaged head does not name the group: every group lists the file.
      if (typeof head === 'string') files.push({ file: name, head: headOf(name, group), damage: head });
      else if (head.group === group) files.push({ file: name, head, damage: null });
    }
    return files;
  }

  read(group: GroupId, file: string, bytesMax: number): LostWritesContent | null {
    if (!NAME.test(file)) return null; // The name comes from a client, and must not reach any other file.
    return this.#open(file, (reader) => {
      const head = reader.head();
      if (head === null) return { file, head: headOf(file, group), entries: [], damage: reader.damage };
      if (head.group !== group) return null;
      const entries: Entry[] = [];
      for (let left = bytesMax; entries.length < head.entries && left > 0;) {
        const entry = reader.next();
        if (entry === null) break;
        entries.push(entry);
        left -= entry.payload.length;
      }
      return { file, head, entries, damage: reader.damage };
    });
  }

  /** Names of the lost-writes files, newest epochs first. */
  #names(): string[] {
    if (!this.#fs.existsSync(this.#dir)) return [];
    const parsed = this.#fs.listSync(this.#dir).flatMap((name) => {
      const found = NAME.exec(name);
      return found === null ? [] : [{ name, epoch: Number(found[1]), from: Number(found[2]) }];
    });
    return parsed.sort((a, b) => b.epoch - a.epoch || b.from - a.from).map(({ name }) => name);
  }

  #head(name: string): LostWritesHead | null {
    return this.#open(name, (reader) => reader.head());
  }

  /** Runs `use` on a reader of the file; null if it does not exist. An I/O error is treated as damage. */
  #open<T>(name: string, use: (reader: LostWritesReader) => T): T | null {
    const path = join(this.#dir, name);
    if (!this.#fs.existsSync(path)) return null;
    let file: File | null = null;
    try {
      file = this.#fs.openSync(path, 'read');
      const opened = file;
      return use(new LostWritesReader((target, position) => opened.readSync(target, position)));
    } catch (error) {
      const reader = new LostWritesReader(() => 0);
      reader.damage = messageOf(error);
      return use(reader);
    } finally {
      file?.closeSync();
    }
  }
}

/** Maximum number of buffers per writev call (IOV_MAX). */
const PARTS_PER_WRITE = 1024;

/** Reconstructs what it can of a damaged header from the file's name. */
function headOf(name: string, group: GroupId): LostWritesHead {
  const [, epoch = 0, fromIndex = 0, toIndex = 0] = (NAME.exec(name) ?? []).map(Number);
  const unknown = { lastEpoch: 0, entries: 0, writes: 0, acknowledged: 0, commit: 0, certain: false, beforeLog: false };
  return { group, epoch, fromIndex, toIndex, ...unknown };
}

/** True if two headers describe the same loss; the last entry's index and epoch identify a log up to there. */
function isSameLoss(a: LostWritesHead, b: LostWritesHead): boolean {
  return (
    a.group === b.group &&
    a.lastEpoch === b.lastEpoch &&
    a.entries === b.entries &&
    a.acknowledged >= b.acknowledged &&
    a.certain === b.certain &&
    a.beforeLog === b.beforeLog
  );
}
