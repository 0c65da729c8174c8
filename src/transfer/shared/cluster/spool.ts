import { randomUUID } from 'node:crypto';
import { open, unlink, writeFile, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileError } from '../files/file-error.js';

export type Chunks = AsyncIterable<Uint8Array>;

/**
 * Receives responses into temporary files until their turn comes, because replicas and proxies close idle connections.
 * The files are unlinked, so that not even a killed command leaves data behind.
 */
export class Spool {
  readonly #directory: string;
  readonly #files: Promise<FileHandle>[] = [];

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Starts to receive `chunks`. The result can be read once, and throws any error of the transfer. */
  add(chunks: Chunks): Chunks {
    const file = this.#receive(chunks);
    file.catch(() => undefined);
    this.#files.push(file);
    return replay(file);
  }

  /** Frees the files, each once its response has ended. */
  remove(): void {
    for (const file of this.#files) file.then((handle) => handle.close()).catch(() => undefined);
  }

  async #receive(chunks: Chunks): Promise<FileHandle> {
    const directory = this.#directory;
    const path = join(directory, `.kvorum-spool-${randomUUID()}`);
    let file: FileHandle | undefined;
    try {
      file = await open(path, 'wx+', 0o600);
      await unlink(path);
      await writeFile(file, chunks);
      return file;
    } catch (cause) {
      await file?.close();
      const { syscall } = cause as NodeJS.ErrnoException;
      if (syscall !== 'open' && syscall !== 'write') throw cause;
      const where = directory === tmpdir() ? `${directory} (set TMPDIR for another)` : directory;
      const detail = `Keyspaces that use MOVE need temporary room for their uncompressed data in ${where}`;
      throw fileError(detail, cause);
    }
  }
}

async function* replay(file: Promise<FileHandle>): Chunks {
  yield* (await file).createReadStream({ start: 0 });
}
