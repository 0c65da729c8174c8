import { crc32 } from '../../base/crc32.js';
import { errorCode, readFileSync } from '../file-system.js';
import type { Spool } from '../storage.js';
import type { StoreDirectory } from './directory.js';
import { corrupt, storageError } from './errors.js';
import type { RunHost } from './run-host.js';

const LENGTH_BYTES = 4;

interface SpoolFile {
  readonly path: string;
  readonly checksum: number;
}

/** A spool in small `.part` files, so that reading frees disk space. No file is fsynced, since a startup deletes them all. */
export class FileSpool implements Spool {
  readonly #host: RunHost;
  readonly #directory: StoreDirectory;
  /** The queue consists of `#head`, the files, and `#tail`. */
  #head: Uint8Array[] = [];
  readonly #files: SpoolFile[] = [];
  readonly #tail: Uint8Array[] = [];
  #tailBytes = 0;

  constructor(host: RunHost, directory: StoreDirectory) {
    this.#host = host;
    this.#directory = directory;
  }

  push(record: Uint8Array): void {
    this.#tail.push(record);
    this.#tailBytes += LENGTH_BYTES + record.length;
    if (this.#tailBytes > this.#host.tuning.embeddedBytes) this.#writeTail();
  }

  #writeTail(): void {
    const directory = this.#directory;
    const path = `${directory.path}/${directory.takeIds(1)}.part`;
    const content = Buffer.allocUnsafe(this.#tailBytes);
    let at = 0;
    for (const record of this.#tail) {
      content.set(record, content.writeUInt32LE(record.length, at));
      at += LENGTH_BYTES + record.length;
    }
    try {
      directory.create();
      const file = this.#host.fs.openSync(path, 'create');
      try {
        file.writevSync([content], 0);
      } finally {
        file.closeSync();
      }
    } catch (error) {
      directory.discard(path);
      throw storageError(path, error);
    }
    this.#files.push({ path, checksum: crc32(content) });
    this.#takeTail();
  }

  #takeTail(): Uint8Array[] {
    this.#tailBytes = 0;
    return this.#tail.splice(0);
  }

  shift(): Uint8Array | null {
    if (this.#head.length === 0) {
      const file = this.#files.shift();
      this.#head = file === undefined ? this.#takeTail() : this.#takeFile(file);
    }
    return this.#head.shift() ?? null;
  }

  #takeFile({ checksum, path }: SpoolFile): Uint8Array[] {
    try {
      const content = readFileSync(this.#host.fs, path);
      if (crc32(content) !== checksum) throw corrupt(path, 0, 'wrong checksum');
      const records: Uint8Array[] = [];
      for (let at = 0; at < content.length;) {
        const length = content.readUInt32LE(at);
        records.push(new Uint8Array(content.buffer, content.byteOffset + at + LENGTH_BYTES, length));
        at += LENGTH_BYTES + length;
      }
      return records;
    } catch (error) {
      throw errorCode(error) === 'ENOENT' ? corrupt(path, 0, 'the file is missing') : storageError(path, error);
    } finally {
      this.#directory.discard(path);
    }
  }

  close(): void {
    this.#head = [];
    this.#takeTail();
    for (const { path } of this.#files.splice(0)) this.#directory.discard(path);
  }
}
