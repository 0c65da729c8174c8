import { once } from 'node:events';
import { fstatSync } from 'node:fs';
import { open, readlink, realpath, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { pipeline, type Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { constants, createGzip } from 'node:zlib';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { nullWhenMissing } from '../../../base/errors/failure.js';
import { fileError } from './file-error.js';
import { isSameFile } from './input-file.js';
import { temporary } from './temporary.js';

/** A temporary file that is to take the place of `target`. */
interface Replacement {
  readonly part: string;
  readonly target: string;
  readonly remove: () => void;
}

/**
 * The destination of a backup. A regular file, even behind symbolic links, is replaced once the new one is complete and
 * durable. Pipes, devices and stdout (`-`) are written directly. A name ending in `.gz` is compressed.
 */
export class OutputFile {
  /** A problem of `finish` that has left the file complete. */
  warning: string | null = null;
  readonly #path: string;
  readonly #replacement: Replacement | null;
  readonly #file: Writable;
  /** The stream to write to: the file, or the compressor in front of it. */
  readonly #stream: Writable;
  #failure: Error | null = null;

  private constructor(path: string, file: Writable, replacement: Replacement | null) {
    this.#path = path;
    this.#replacement = replacement;
    this.#stream = this.#file = file;
    // Other commands end with success when stdout loses its reader; a backup that is cut off must not.
    if (file === process.stdout) file.removeAllListeners('error');
    file.on('error', (error) => (this.#failure = error));
    if (!path.endsWith('.gz')) return;
    const gzip = createGzip({ level: constants.Z_BEST_SPEED });
    // A file error also destroys the compressor, so that no write waits for it.
    pipeline(gzip, file, (error) => (this.#failure ??= error ?? null));
    this.#stream = gzip;
  }

  /** Opens the destination, waiting for the reader of a named pipe. Throws `file_unusable`. */
  static async open(path: string): Promise<OutputFile> {
    if (path === '-') return new OutputFile(path, process.stdout, null);
    try {
      const stats = await stat(path).catch(nullWhenMissing);
      if (stats?.isDirectory() === true || path.endsWith('/')) {
        throw new KvorumError(
          'file_unusable',
          `${path} is a directory: name a file, such as ${join(path, 'monday.backup')}`,
        );
      }
      if (stats !== null && isSameFile(stats, fstatSync(1))) return new OutputFile(path, process.stdout, null);
      if (stats?.isFile() === false) return new OutputFile(path, (await open(path, 'w')).createWriteStream(), null);
      const target = await resolveLinks(path);
      const part = `${target}.${process.pid}.part`;
      await rm(part, { force: true });
      // Only the owner may read the data and the hashes of passwords.
      const file = (await open(part, 'wx', 0o600)).createWriteStream({ flush: true });
      return new OutputFile(path, file, { part, target, remove: temporary(part) });
    } catch (error) {
      throw unwritable(path, error);
    }
  }

  /** Whether the backup goes to stdout, where nothing else may then be printed. */
  get isStdout(): boolean {
    return this.#file === process.stdout;
  }

  /** The directory of a regular file, which can be discarded and written again; otherwise undefined. */
  get directory(): string | undefined {
    return this.#replacement === null ? undefined : dirname(this.#replacement.target);
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#check();
    if (!this.#stream.write(bytes)) await once(this.#stream, 'drain').catch(() => undefined);
    this.#check();
  }

  /** Resolves when everything is written; a regular file is durable then, under its name. */
  async finish(): Promise<void> {
    this.#check();
    try {
      if (this.#stream === process.stdout) return await flushed(this.#stream);
      this.#stream.end();
      await finished(this.isStdout ? this.#stream : this.#file);
      if (this.#replacement !== null) this.warning = await replace(this.#replacement);
    } catch (error) {
      throw unwritable(this.#path, error);
    }
  }

  /** Abandons the output and removes the temporary file. */
  discard(): void {
    if (this.isStdout) return;
    this.#stream.destroy();
    this.#file.destroy();
    this.#replacement?.remove();
  }

  #check(): void {
    if (this.#failure !== null) throw unwritable(this.#path, this.#failure);
  }
}

function flushed(stream: Writable): Promise<void> {
  return new Promise((resolve, reject) => stream.write('', (error) => (error ? reject(error) : resolve())));
}

/** Returns a warning if the directory cannot be fsynced, as in one without read permission: the file is complete even so. */
async function replace({ part, remove, target }: Replacement): Promise<string | null> {
  await rename(part, target);
  remove();
  try {
    await using directory = await open(dirname(target));
    await directory.sync();
    return null;
  } catch (error) {
    return `${target} is complete, but may lose its name in a power failure soon: ${toKvorumError(error).message}`;
  }
}

/** Resolves symbolic links, including dangling ones, unlike realpath. The caller's stat has ruled out loops. */
async function resolveLinks(path: string): Promise<string> {
  const directory = await realpath(dirname(path));
  const link = await readlink(path).catch(() => null);
  return link === null ? join(directory, basename(path)) : await resolveLinks(resolve(directory, link));
}

function unwritable(path: string, cause: unknown): KvorumError {
  return fileError(`${path === '-' ? 'stdout' : path} cannot be written`, cause);
}
