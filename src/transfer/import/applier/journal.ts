/**
 * The redo journal. A batch takes several log entries if it spans partitions, so it is stored in the cluster first, and
 * a later run can complete its transactions without the source.
 */
import { Buffer } from 'node:buffer';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { journalRecord, journalRemovals, type Batch, type Checkpoint, type CheckpointState } from './checkpoint.js';
import type { Reply, TargetCluster } from './cluster.js';
import type { CommandStream, StreamCommand } from './stream.js';

const CHUNK_BYTES = 1024 * 1024;

export type Journal = CommandStream & Batch;

export async function writeJournal(checkpoint: Checkpoint, batch: Batch, bytes: Buffer): Promise<void> {
  const count = Math.ceil(bytes.length / CHUNK_BYTES);
  for (let at = 0; at < count; at++) {
    await checkpoint.save({ batch: at === count - 1 ? batch : null, journalChunks: at + 1 }, [
      ['private.set', journalRecord(at), bytes.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES)],
      ...journalRemovals(checkpoint.state).slice(at + 1),
    ]);
  }
}

/** Returns the part of the journal beyond the checkpoint's position; null if there is none. */
export function readJournal({ home }: TargetCluster, { state }: Checkpoint): Promise<Journal | null> {
  return journalOf(state, async (at) => (await home.run([['private.get', journalRecord(at)]])).replies[0]);
}

/** As `readJournal`, from chunks that end with a null. */
export async function journalOf(
  { batch, positions }: CheckpointState,
  chunkAt: (index: number) => Promise<Reply | KvorumError | undefined>,
): Promise<Journal | null> {
  const start = batch === null ? undefined : positions?.[batch.master];
  if (batch === null || start === undefined || start.offset >= batch.endOffset) return null;
  const chunks: Uint8Array[] = [];
  for (;;) {
    const chunk = await chunkAt(chunks.length);
    if (isKvorumError(chunk)) throw chunk;
    if (typeof chunk !== 'string' && !(chunk instanceof Uint8Array)) break;
    chunks.push(Buffer.from(chunk));
  }
  const commands = commandsIn(Buffer.concat(chunks).subarray(start.offset - batch.endOffset), batch);
  return { ...batch, start, spool: { received: batch.endOffset, next: () => commands.next().value ?? null } };
}

/** Parses the whole RESP commands with which a batch ends. */
function* commandsIn(bytes: Buffer, { arrivalMs, endOffset }: Batch): Generator<StreamCommand, undefined> {
  let at = 0;
  const count = (): number => {
    const [header = '', digits] = /^[*$](\d+)\r\n/.exec(bytes.toString('latin1', at, at + 24)) ?? [];
    if (digits === undefined) throw new KvorumError('source_damaged', 'The journal of the import is damaged');
    at += header.length;
    return Number(digits);
  };
  while (at < bytes.length) {
    const start = at;
    const words = Array.from({ length: count() }, () => {
      const length = count();
      at += length + 2;
      return bytes.subarray(at - length - 2, at - 2);
    });
    yield { words, encoded: bytes.subarray(start, at), offset: endOffset - bytes.length + at, arrivalMs };
  }
}
