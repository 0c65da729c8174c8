/**
 * The authors of a batch's commands (command.proto, Batch). Consecutive commands of one author form a run:
 *
 *   run: varint number of commands | varint length of the author, 0 if there is none | author
 */
import { latin1Slice } from '../../native-like/bytes/index.js';
import type { Author } from '../base/author.js';
import { ByteReader } from './byte-reader.js';
import { ByteWriter } from './byte-writer.js';
import { BATCH } from './command-fields.js';

/** Collects the authors of one batch after another. */
export class AuthorRuns {
  #runs: ByteWriter | null = null;
  #author: Author | undefined;
  #count = 0;

  /** Notes the author of the next command. */
  add(author: Author | undefined): void {
    if (author !== this.#author) {
      this.#endRun();
      this.#author = author;
    }
    this.#count++;
  }

  #endRun(): void {
    if (this.#count === 0) return;
    const [runs, author] = [(this.#runs ??= new ByteWriter()), this.#author ?? ''];
    runs.varint(this.#count);
    runs.varint(author.length);
    runs.text(author);
    this.#count = 0;
  }

  /** Writes the field behind the batch's commands, unless no command has an author, and begins the next batch. */
  writeTo(batch: ByteWriter): void {
    if (this.#author !== undefined) this.#endRun();
    this.#count = 0;
    const runs = this.#runs;
    if (runs === null || runs.at === 0) return;
    batch.head(BATCH.authors, runs.at);
    batch.bytes(runs.buffer, 0, runs.at);
    runs.at = 0;
  }
}

/** Yields the authors of a batch's commands in order, and undefined for a command without one. */
export class AuthorReader {
  readonly #runs: ByteReader | null = null;
  #author: Author | undefined;
  #left = 0;

  /** `batch` is uncompressed. Throws DecodeError, as `next` does. */
  constructor(batch: Uint8Array) {
    for (const reader = new ByteReader(batch); !reader.done;) {
      const tag = reader.varint();
      if (tag === BATCH.authors) this.#runs = new ByteReader(batch, reader.take(reader.varint()), reader.at);
      else reader.skip(tag);
    }
  }

  next(): Author | undefined {
    const runs = this.#runs;
    while (this.#left === 0) {
      if (runs === null || runs.done) return undefined;
      this.#left = runs.varint();
      this.#author = latin1Slice(runs.source, runs.take(runs.varint()), runs.at) || undefined;
    }
    this.#left--;
    return this.#author;
  }
}
