/** Finds the commands in a log that delete many keys at once, so that an operator can restore the time before them. */
import { Buffer } from 'node:buffer';
import { FLUSHES } from '../../access/denied-commands.js';
import { DELETION_LINE, deletionOf, withoutDeletion, type Author } from '../../base/author.js';
import { stringOf } from '../../commands/arguments.js';
import { decodeBatch as decodeDelta } from '../../engines/leaderless/batch-codec.js';
import { AuthorReader } from '../../kv/batch-authors.js';
import { BatchReader, decodeBatch } from '../../kv/batch-reader.js';
import { uncompressBatch } from '../../kv/compressed-batch.js';
import { outlinesOf } from '../../kv/dotted/outlines.js';
import { bodyOf } from '../../kv/merged/effects.js';
import { recordsOf, type Chain, type Deletion } from './contents.js';
import { DELETION_RECORD } from './source.js';
import type { ArchiveWriter } from './writer.js';

const DETAIL_BYTES_MAX = 300;

type LoggedDeletion = Pick<FoundDeletion, 'action' | 'author' | 'detail' | 'startMs'>;

function byAuthor(logged: Author | undefined): Pick<Deletion, 'author'> {
  const author = withoutDeletion(logged);
  return author === null ? {} : { author };
}

export function deletionIn(payload: Uint8Array): LoggedDeletion | null {
  const batch = uncompressBatch(payload);
  const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.length);
  // Decoding every batch would cost the archiver more than all its other work.
  if (![...FLUSHES, DELETION_RECORD].some((name) => bytes.includes(name, 0, 'latin1'))) return null;
  if (!decodeBatch(batch).ok) return null;
  const [reader, authors] = [new BatchReader(batch), new AuthorReader(batch)];
  while (reader.next() !== 'end') {
    const author = authors.next();
    if (reader.changeSet() !== null) continue;
    for (const { args, name } of reader.decode().calls?.list ?? []) {
      if (FLUSHES.includes(name)) return { action: 'flush', detail: '', ...byAuthor(author) };
      if (name !== 'private.set' || !stringOf(args[0]).startsWith(DELETION_RECORD)) continue;
      const detail = Buffer.from(args[1] ?? []).toString('utf8', 0, DETAIL_BYTES_MAX);
      return { action: 'range', detail, ...byAuthor(author) };
    }
  }
  return null;
}

/** Like `deletionIn`, for a batch of a leaderless group. Each batch of the command has the time of its start. */
export function deletionInDelta(encoded: Uint8Array): LoggedDeletion | null {
  const payload = decodeDelta(encoded)?.payload;
  if (payload === undefined) return null;
  const body = uncompressBatch(bodyOf(payload));
  if (!Buffer.from(body.buffer, body.byteOffset, body.length).includes(DELETION_LINE, 0, 'latin1')) return null;
  for (const { author, keys } of outlinesOf(payload)) {
    const deletion = keys.length > 0 ? deletionOf(author) : null;
    if (deletion === null) continue;
    return {
      action: deletion.detail === undefined ? 'flush' : 'range',
      detail: deletion.detail ?? '',
      startMs: deletion.startMs,
      ...byAuthor(author),
    };
  }
  return null;
}

/** The partitions of one command are taken to delete within this time of each other. */
const SAME_COMMAND_MS = 1000;
/** One author's flushes of two keyspaces that are this close count as one FLUSHALL, with which the writes between them are concurrent. */
const CONCURRENT_MS = 100;
const RECENT_MAX = 64;
/** Every full segment repeats the list, and a test suite may flush all day. */
const LISTED_MAX = 2000;

export interface FoundDeletion extends Pick<Deletion, 'action' | 'author' | 'beforeMs' | 'detail'> {
  /** The timestamp that the deletion's batch has in the log. */
  readonly stampMs: number;
  /** The time of the chain's batch before that one. */
  readonly writtenMs: number;
  /** Identifies a command in leaderless keyspaces, which may log many batches in each partition. */
  readonly startMs?: number;
}

/** Lists each command once, though every partition logs it. */
export class DeletionList {
  readonly #writer: ArchiveWriter;
  /** The latest commands, each with its timestamp in the partitions that have shown it, and the time of their last earlier batch. */
  readonly #recent: {
    record: Deletion;
    writtenMs: number;
    readonly starts: Set<number>;
    readonly stamps: Map<string, number>;
  }[] = [];

  constructor(writer: ArchiveWriter) {
    this.#writer = writer;
  }

  add({ keyspace, partition }: Chain['place'], { stampMs, startMs, writtenMs, ...found }: FoundDeletion): void {
    const name = `${keyspace}/${partition}`;
    // A FLUSHALL is logged like one FLUSHDB per keyspace. Flushes that are further apart share a row only if no write lies between them.
    const losesWrites = (other: { readonly record: Deletion; readonly writtenMs: number }): boolean =>
      !other.record.keyspaces.includes(keyspace) &&
      Math.abs(found.beforeMs - other.record.beforeMs) > CONCURRENT_MS &&
      Math.max(writtenMs, other.writtenMs) > Math.min(found.beforeMs, other.record.beforeMs);
    // A batch of a replica of 0.9 names no author, so it may belong to anybody's command.
    const ofAuthor = this.#recent.filter(
      ({ record: { author } }) => author === undefined || found.author === undefined || author === found.author,
    );
    let command = ofAuthor.find(
      ({ record: { detail }, starts }) => startMs !== undefined && starts.has(startMs) && detail === found.detail,
    );
    if (command?.stamps.has(name) === true && command.record.beforeMs <= found.beforeMs) return;
    // During a renewal two chains of a partition show the same entry.
    command ??= ofAuthor
      .filter((each) => !losesWrites(each))
      .find(
        ({ record: { action, beforeMs, detail }, stamps }) =>
          action === found.action &&
          detail === found.detail &&
          Math.abs(beforeMs - found.beforeMs) < SAME_COMMAND_MS &&
          (stamps.get(name) ?? stampMs) === stampMs,
      );
    if (command === undefined) {
      command = {
        record: { kind: 'deletion', id: this.#writer.newId(), keyspaces: [], ...found },
        writtenMs,
        starts: new Set(),
        stamps: new Map(),
      };
      if (this.#recent.push(command) > RECENT_MAX) this.#recent.shift();
      for (const { id } of recordsOf(this.#writer, 'deletion').slice(0, 1 - LISTED_MAX)) this.#writer.withdraw(id);
    }
    const { beforeMs, keyspaces } = command.record;
    command.stamps.set(name, stampMs);
    if (startMs !== undefined) command.starts.add(startMs);
    command.writtenMs = Math.max(command.writtenMs, writtenMs);
    command.record = {
      ...found,
      ...command.record,
      keyspaces: [...new Set([...keyspaces, keyspace])].sort(),
      beforeMs: Math.min(beforeMs, found.beforeMs),
    };
    this.#writer.put(command.record, found.beforeMs);
  }
}
