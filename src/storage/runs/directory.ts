import { dirname } from 'node:path';
import { crc32 } from '../../base/crc32.js';
import { readFileSync, syncDir, type FileSystem } from '../file-system.js';
import { CommitInDoubt, isOutOfSpace } from '../machine-failure.js';
import { corrupt, storageError } from './errors.js';
import { decodeManifest, encodeManifest, type Manifest } from './manifest.js';
import { syncFile } from './run-host.js';
import { tablesOf } from './run.js';
import { MANIFEST_NAME, tablePath, type TableInfo } from './table.js';

const NEXT_MANIFEST = `${MANIFEST_NAME}.tmp`;
/** An empty file that exists while the manifest's rename may not be durable. Without it, a startup needs no fsync. */
const COMMITTING = 'COMMITTING';
/** The manifest's name while the store is being deleted, so that the remaining tables do not look like damage. */
const DROPPED = 'DROPPED';
/** A table, or with `.part` a table of a snapshot that is being received. */
const TABLE_NAME = /^(\d{1,15})\.(run|part)$/;

/** The size and CRC-32 of the file MANIFEST. */
export interface ManifestFile {
  readonly bytes: number;
  readonly checksum: number;
}

/** The files of one store, and the order of operations that makes a commit atomic. Other files are left alone. */
export class StoreDirectory {
  readonly path: string;
  /** The error of a commit after which either manifest may survive. From then on no file is changed. */
  poison: Error | null = null;
  /** Describes the manifest from its rename on, for the scrubber; null if there is none. */
  manifestFile: ManifestFile | null = null;
  readonly #fs: FileSystem;
  #hasManifest = false;
  #nextId = 1;

  constructor(fs: FileSystem, path: string) {
    this.#fs = fs;
    this.path = path;
  }

  /** Tables may be created only once this is true, so that tables without a manifest prove damage. */
  get hasManifest(): boolean {
    return this.#hasManifest;
  }

  /** Reads the manifest, checks the sizes of its tables, and removes the leftovers of a crash. */
  recover(): Manifest | null {
    if (this.#fs.existsSync(this.#pathOf(DROPPED))) this.remove();
    const names = new Set(this.#names());
    const path = this.#pathOf(MANIFEST_NAME);
    this.#hasManifest = names.delete(MANIFEST_NAME);
    if (!this.#hasManifest && [...names].some((name) => name.endsWith('.run')))
      throw corrupt(path, 0, 'the file is missing');
    const bytes = this.#hasManifest ? readFileSync(this.#fs, path) : null;
    const manifest = bytes && decodeManifest(path, bytes);
    this.manifestFile = bytes && { bytes: bytes.length, checksum: crc32(bytes) };
    for (const name of names) this.#nextId = Math.max(this.#nextId, Number(TABLE_NAME.exec(name)?.[1] ?? 0) + 1);
    for (const table of tablesOf(manifest?.runs ?? [])) {
      this.#nextId = Math.max(this.#nextId, table.id + 1);
      if (table.image === null) this.#checkFile(table, names.delete(`${table.id}.run`));
    }
    // After kill -9 a power loss could still bring back the previous manifest, which needs the leftover tables.
    if (names.size > 0) this.#fs.syncDirSync(this.path);
    for (const name of names) this.#fs.unlinkSync(this.#pathOf(name));
    return manifest;
  }

  #checkFile({ dataBytes, id, indexBytes }: TableInfo, exists: boolean): void {
    const path = tablePath(this.path, id);
    if (!exists) throw corrupt(path, 0, 'the file is missing');
    const file = this.#fs.openSync(path, 'read');
    try {
      const [found, expected] = [file.sizeSync(), dataBytes + indexBytes];
      if (found !== expected) throw corrupt(path, Math.min(found, expected), `the file should have ${expected} bytes`);
    } finally {
      file.closeSync();
    }
  }

  /** Reserves `count` consecutive table ids and returns the first. */
  takeIds(count: number): number {
    this.#nextId += count;
    return this.#nextId - count;
  }

  create(): void {
    if (!this.#hasManifest) this.#fs.makeDirSync(this.path, false);
  }

  /** Durably replaces the manifest. Its tables must be fsynced; `hasNewFiles` makes their names durable first. */
  async commit(manifest: Manifest, hasNewFiles: boolean): Promise<void> {
    if (this.poison !== null) throw this.poison;
    const fs = this.#fs;
    const [next, marker] = [this.#pathOf(NEXT_MANIFEST), this.#pathOf(COMMITTING)];
    let isRenaming = false;
    let isRenamed = false;
    try {
      this.create();
      if (!fs.existsSync(marker)) fs.openSync(marker, 'create').closeSync();
      const bytes = encodeManifest(manifest);
      await this.#writeDurably(next, bytes);
      if (hasNewFiles) await syncDir(fs, this.path);
      if (!this.#hasManifest) await syncDir(fs, dirname(this.path));
      isRenaming = true;
      fs.renameSync(next, this.#pathOf(MANIFEST_NAME));
      this.manifestFile = { bytes: bytes.length, checksum: crc32(bytes) };
      isRenamed = true;
      await syncDir(fs, this.path);
    } catch (cause) {
      const path = this.#pathOf(MANIFEST_NAME);
      const error = isRenamed ? new CommitInDoubt(path, cause) : storageError(path, cause);
      if (isRenamed || (isRenaming && !isOutOfSpace(cause))) this.poison = error;
      this.discard(next);
      throw error;
    } finally {
      this.discard(marker);
    }
    this.#hasManifest = true;
  }

  /** Removes a file that no manifest needs, if it exists. The next startup removes it if this fails. */
  discard(path: string, freesLater = false): void {
    try {
      if (this.poison === null && this.#fs.existsSync(path)) this.#fs.unlinkSync(path, freesLater);
    } catch {
      // A leftover file only takes space.
    }
  }

  /** Deletes the store's files. After a crash the store is either whole or absent. */
  remove(): void {
    const fs = this.#fs;
    const names = this.#names();
    const dropped = this.#pathOf(DROPPED);
    if (names.length === 0) return;
    if (names.includes(MANIFEST_NAME)) fs.renameSync(this.#pathOf(MANIFEST_NAME), dropped);
    fs.syncDirSync(this.path);
    for (const name of this.#names()) if (name !== DROPPED) fs.unlinkSync(this.#pathOf(name));
    fs.syncDirSync(this.path);
    if (fs.existsSync(dropped)) fs.unlinkSync(dropped);
    fs.syncDirSync(this.path);
  }

  async #writeDurably(path: string, bytes: Uint8Array): Promise<void> {
    this.discard(path);
    const file = this.#fs.openSync(path, 'create');
    try {
      file.writevSync([bytes], 0);
      await syncFile(file);
    } finally {
      file.closeSync();
    }
  }

  #names(): string[] {
    const names = this.#fs.existsSync(this.path) ? this.#fs.listSync(this.path) : [];
    return names.filter(
      (name) => [MANIFEST_NAME, NEXT_MANIFEST, COMMITTING, DROPPED].includes(name) || TABLE_NAME.test(name),
    );
  }

  #pathOf(name: string): string {
    return `${this.path}/${name}`;
  }
}
