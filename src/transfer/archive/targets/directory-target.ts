import { randomBytes } from 'node:crypto';
import { mkdir, open, opendir, readdir, readFile, rename, stat, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { systemClock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import { failureOf, nullWhenMissing } from '../../../base/errors/failure.js';
import type { ArchiveTarget, StoredObject } from '../target.js';
import { checkedFolder, checkedName, isNamePart } from './object-names.js';
import { damagedObject, OBJECT_BYTES_MAX, unreadable } from '../unreadable.js';

const TEMPORARY_NAME = /^\.kvorum-[0-9a-f]{16}\.part$/;
/** The age from which a temporary file counts as left by a crash. A younger one may be another archiver's write in progress. */
const STALE_MS = 60 * 60 * 1000;

/** The answers of a file system that has no fsync for directories, such as some network shares. */
const NO_FOLDER_SYNC: ReadonlySet<string> = new Set(['EINVAL', 'EBADF', 'ENOTSUP']);
/** The errors of a read that say nothing about other files. */
const OF_ONE_FILE: ReadonlySet<string> = new Set(['EIO', 'EISDIR', 'ELOOP']);

/** An archive in a directory. An object is a file, which gets its name only when it is complete and durable. */
export class DirectoryTarget implements ArchiveTarget {
  readonly address: string;
  /** The folders that were made and swept since `#preparedSinceMs`. Concurrent writes wait for one preparation. */
  readonly #prepared = new Map<string, Promise<void>>();
  #preparedSinceMs = systemClock.monotonicMs();

  constructor(path: string) {
    this.address = resolve(path);
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    const path = join(this.address, checkedName(name));
    const folder = dirname(path);
    const part = join(folder, `.kvorum-${randomBytes(8).toString('hex')}.part`);
    try {
      await this.#prepare(folder);
      await writeDurably(part, content);
      await rename(part, path);
      await syncFolder(folder);
    } catch (error) {
      this.#prepared.delete(folder);
      await unlink(part).catch(() => undefined);
      throw failure(path, 'written', error);
    }
  }

  async get(name: string): Promise<Uint8Array | null> {
    const path = join(this.address, checkedName(name));
    try {
      const stats = await stat(path).catch(nullWhenMissing);
      if ((stats?.size ?? 0) <= OBJECT_BYTES_MAX) return await readFile(path).catch(nullWhenMissing);
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      throw OF_ONE_FILE.has(code) ? unreadable(failure(path, 'read', error), code) : failure(path, 'read', error);
    }
    throw damagedObject(this, name, 'is too large');
  }

  async *list(folder: string): AsyncGenerator<StoredObject, void, undefined> {
    const prefix = checkedFolder(folder);
    const path = join(this.address, prefix);
    try {
      for await (const entry of (await opendir(path).catch(nullWhenMissing)) ?? []) {
        if (!isNamePart(entry.name)) continue;
        const stats = await stat(join(path, entry.name)).catch(nullWhenMissing);
        if (stats?.isFile() === true) yield { name: `${prefix}${entry.name}`, bytes: stats.size };
      }
    } catch (error) {
      throw failure(path, 'listed', error);
    }
  }

  async delete(names: readonly string[]): Promise<void> {
    const paths = names.map((name) => join(this.address, checkedName(name)));
    const failed = (path: string) => (cause: unknown) => Promise.reject(failure(path, 'deleted', cause));
    for (const path of paths) await unlink(path).catch(nullWhenMissing).catch(failed(path));
    // The caller may rely on the order of its deletions, also after a power cut.
    for (const folder of new Set(paths.map((path) => dirname(path)))) {
      await syncFolder(folder).catch(nullWhenMissing).catch(failed(folder));
    }
  }

  close(): void {
    this.#prepared.clear();
  }

  /** Only writes prepare a folder, so reading an archive changes nothing. */
  #prepare(folder: string): Promise<void> {
    if (systemClock.monotonicMs() - this.#preparedSinceMs > STALE_MS) {
      this.#prepared.clear();
      this.#preparedSinceMs = systemClock.monotonicMs();
    }
    const prepared = this.#prepared.get(folder) ?? this.#makeFolder(folder).then(() => removeStaleFiles(folder));
    this.#prepared.set(folder, prepared);
    return prepared;
  }

  async #makeFolder(folder: string): Promise<void> {
    const firstMade = await mkdir(folder, { recursive: true, mode: 0o700 });
    // The folders of the archive are synced even if they exist, because their maker may have crashed before it did so.
    const top = firstMade !== undefined && firstMade.length <= this.address.length ? dirname(firstMade) : this.address;
    for (let child = folder; child.length > top.length; child = dirname(child)) await syncFolder(dirname(child));
  }
}

async function writeDurably(path: string, content: Uint8Array): Promise<void> {
  // Only the owner may read the data and the hashes of passwords.
  await using file = await open(path, 'wx', 0o600);
  await file.writeFile(content);
  await file.sync();
}

async function syncFolder(path: string): Promise<void> {
  await using folder = await open(path);
  await folder.sync().catch((error: NodeJS.ErrnoException) => {
    if (!NO_FOLDER_SYNC.has(error.code ?? '')) throw error;
  });
}

async function removeStaleFiles(folder: string): Promise<void> {
  for (const name of (await readdir(folder)).filter((each) => TEMPORARY_NAME.test(each))) {
    const path = join(folder, name);
    const stats = await stat(path).catch(nullWhenMissing);
    // A file that cannot be removed only takes room, which is no reason to stop archiving.
    if (stats !== null && systemClock.wallMs() - stats.mtimeMs > STALE_MS) await unlink(path).catch(() => undefined);
  }
}

function failure(path: string, action: string, cause: unknown): KvorumError {
  const { code, message } = failureOf(cause);
  return new KvorumError(code, `${path} cannot be ${action}: ${message.replace(`${path}: `, '')}`, { cause });
}
