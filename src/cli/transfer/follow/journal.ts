/**
 * The redo journal. A batch takes several log entries if it spans partitions, so it is stored in the cluster first, and
 * a later run can complete its transactions without the source.
 */
import { Buffer } from 'node:buffer';
import type { Command } from '../../../client/collections.js';
import { limitsOf } from '../key-limits.js';
import { withRetries } from '../retries.js';
import { JOURNAL_KEY, type Batch, type Checkpoint } from './checkpoint.js';
import { RETRY_MS, type FollowContext } from './context.js';
import type { Stream } from './master-link.js';
import { Spool } from './spool.js';

const CHUNK_BYTES = 64 * 1024;
const REQUEST_CHUNKS = 32;

export async function writeJournal(
  { targets }: FollowContext,
  checkpoint: Checkpoint,
  batch: Batch,
  bytes: Buffer,
): Promise<void> {
  const size = Math.min(CHUNK_BYTES, limitsOf(targets.chosen(0).view).value_bytes);
  const commands: Command[] = [['DEL', JOURNAL_KEY]];
  for (let at = 0; at < bytes.length; at += size) commands.push(['RPUSH', JOURNAL_KEY, bytes.subarray(at, at + size)]);
  while (commands.length > REQUEST_CHUNKS) await checkpoint.save({ batch: null }, commands.splice(0, REQUEST_CHUNKS));
  await checkpoint.save({ batch }, commands);
}

/** Returns the part of the journal beyond the checkpoint's position; null if there is none. */
export async function readJournal(
  { client }: FollowContext,
  { state: { batch, positions } }: Checkpoint,
): Promise<(Stream & Batch & Disposable) | null> {
  const start = batch === null ? undefined : positions?.[batch.master];
  if (batch === null || start === undefined || start.offset >= batch.endOffset) return null;
  const chunks: Uint8Array[] = [];
  for (;;) {
    const [chunk] = await withRetries(RETRY_MS, () => client.commands([['LINDEX', JOURNAL_KEY, chunks.length]]));
    if (typeof chunk !== 'string' && !(chunk instanceof Uint8Array)) break;
    chunks.push(Buffer.from(chunk));
  }
  const spool = new Spool(start.offset);
  spool.append(Buffer.concat(chunks).subarray(start.offset - batch.endOffset), batch.arrivalMs);
  return { ...batch, start, spool, [Symbol.dispose]: () => spool.close() };
}
