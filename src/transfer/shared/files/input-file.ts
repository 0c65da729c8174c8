import { Buffer } from 'node:buffer';
import { createReadStream, fstatSync, type Stats } from 'node:fs';
import { mkdtemp, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline, type Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { fileError } from './file-error.js';
import { temporary } from './temporary.js';

const READ_BYTES = 1024 * 1024;

/** The first bytes of a gzip file (RFC 1952 §2.3.1). */
const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);

/**
 * Gives `use` regular files, which can be read twice and from any byte. Pipes, devices, stdin (`-`) and files that are compressed with
 * gzip are copied to the temporary directory first.
 */
export async function withFiles<Result>(
  paths: readonly string[],
  use: (files: readonly string[]) => Promise<Result>,
): Promise<Result> {
  if (paths.indexOf('-') !== paths.lastIndexOf('-')) throw new KvorumError('usage', 'stdin (-) can be read only once');
  using copies = new Copies();
  const files: string[] = [];
  for (const path of paths) files.push(await plainFile(path, copies));
  return await use(files);
}

/** Temporary files. Their directory is made for the first one. */
class Copies implements Disposable {
  #directory: string | null = null;
  #remove: (() => void) | undefined;
  #count = 0;

  /** Writes a stream to a temporary file, and returns its path. */
  async add(name: string, chunks: AsyncIterable<Buffer>): Promise<string> {
    try {
      if (this.#directory === null) {
        this.#directory = await mkdtemp(join(tmpdir(), 'kvorum-restore-'));
        this.#remove = temporary(this.#directory);
      }
      const file = join(this.#directory, String(this.#count++));
      await writeFile(file, chunks, { mode: 0o600 });
      return file;
    } catch (error) {
      throw fileError(`${name} cannot be copied to ${tmpdir()} (TMPDIR names another directory)`, error);
    }
  }

  [Symbol.dispose](): void {
    this.#remove?.();
  }
}

async function plainFile(path: string, copies: Copies): Promise<string> {
  const open = await streamOf(path);
  const file = open === null ? path : await copies.add(path, reading(path, open));
  return (await isGzip(file)) ? await copies.add(path, gunzipped(path, file)) : file;
}

/** Returns an opener for a source that can be read only once; null for a regular file. */
async function streamOf(path: string): Promise<(() => Readable) | null> {
  if (path === '-') return () => process.stdin;
  const stats = await stat(path).catch((error: unknown) => Promise.reject(fileError(`${path} cannot be read`, error)));
  if (stats.isFile()) return null;
  if (stats.isDirectory()) throw new KvorumError('file_unusable', `${path} is a directory: name a file`);
  // /dev/stdin cannot be opened when it is a socket.
  return () => (isSameFile(stats, fstatSync(0)) ? process.stdin : createReadStream(path));
}

export function isSameFile(one: Stats, other: Stats): boolean {
  return one.dev === other.dev && one.ino === other.ino;
}

async function* gunzipped(name: string, file: string): AsyncGenerator<Buffer, void, undefined> {
  try {
    // The error of either stream ends the iteration.
    yield* pipeline(createReadStream(file), createGunzip(), () => undefined) as AsyncIterable<Buffer>;
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) throw fileError(`${name} cannot be read`, error);
    const { message } = toKvorumError(error);
    throw new KvorumError('backup_damaged', `${name} is not a valid gzip file: ${message}`, { cause: error });
  }
}

async function isGzip(path: string): Promise<boolean> {
  for await (const chunk of chunksOf(path)) return chunk.subarray(0, GZIP_MAGIC.length).equals(GZIP_MAGIC);
  return false;
}

/** Reads a regular file from byte `start`. */
export function chunksOf(path: string, start = 0): AsyncGenerator<Buffer, void, undefined> {
  return reading(path, () => createReadStream(path, { highWaterMark: READ_BYTES, start }));
}

async function* reading(name: string, open: () => Readable): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* open() as AsyncIterable<Buffer>;
  } catch (error) {
    throw fileError(`${name} cannot be read`, error);
  }
}
