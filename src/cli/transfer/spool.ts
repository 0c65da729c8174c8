import { createReadStream, createWriteStream, mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { temporary } from './temporary.js';

export type Chunks = AsyncIterable<Uint8Array>;

/** Receives responses into temporary files until their turn comes, because replicas and proxies close idle connections. */
export class Spool {
  readonly remove: () => void;
  readonly #directory: string;
  #files = 0;

  constructor(parent: string) {
    try {
      this.#directory = mkdtempSync(join(parent, '.kvorum-spool-'));
    } catch (error) {
      throw unwritable(parent, error);
    }
    this.remove = temporary(this.#directory);
  }

  /** Starts to receive `chunks`. The result can be read once, and throws any error of the transfer. */
  add(chunks: Chunks): Chunks {
    const path = join(this.#directory, String(this.#files++));
    const received = pipeline(chunks, createWriteStream(path)).catch((error: unknown) => {
      const { syscall } = error as NodeJS.ErrnoException;
      throw syscall === 'open' || syscall === 'write' ? unwritable(this.#directory, error) : error;
    });
    received.catch(() => undefined);
    return replay(path, received);
  }
}

async function* replay(path: string, received: Promise<void>): Chunks {
  await received;
  yield* createReadStream(path);
  await rm(path);
}

function unwritable(directory: string, cause: unknown): KvorumError {
  const detail = `Temporary files cannot be written in ${directory}: ${toKvorumError(cause).message}`;
  return new KvorumError('usage', detail, { cause });
}
