/**
 * The bodies of the routes for log pages and snapshots. They consist of the checksummed frames of a backup: `part` with a
 * JSON head, any number of `items`, and an empty `partEnd`.
 *
 * An `items` frame of a snapshot is one chunk. That of a page holds its batches (little endian):
 *
 *     batch := f64 time | u32 bytes of the payload | payload
 */
import { Buffer } from 'node:buffer';
import type { Break, LoggedBatch, LogPage, PartitionSnapshot } from '../transfer/archive/source.js';
import { damaged, FRAME, FrameDecoder, sealFrame, sealJson } from '../transfer/backup/format/frames.js';

const BATCH_HEAD_BYTES = 12;
const END = sealFrame(FRAME.partEnd, new Uint8Array(0));

export function encodePage(page: LogPage | Break): Buffer {
  if (typeof page === 'string') return Buffer.concat([sealJson(FRAME.part, { break: page }), END]);
  const { batches, ...head } = page;
  const body = Buffer.allocUnsafe(batches.reduce((sum, { payload }) => sum + BATCH_HEAD_BYTES + payload.length, 0));
  let at = 0;
  for (const { payload, timeMs } of batches) {
    at = body.writeUInt32LE(payload.length, body.writeDoubleLE(timeMs, at));
    body.set(payload, at);
    at += payload.length;
  }
  return Buffer.concat([sealJson(FRAME.part, head), sealFrame(FRAME.items, body), END]);
}

export async function* encodeSnapshot({ chunks, cursor, origin, place }: PartitionSnapshot): AsyncGenerator<Buffer> {
  yield sealJson(FRAME.part, { cursor, origin, place });
  for await (const chunk of chunks) yield sealFrame(FRAME.items, chunk);
  yield END;
}

/** Yields the head, and then the bodies of the `items` frames. Throws `backup_damaged`, also if the end is missing. */
export async function* bodiesOf(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  const decoder = new FrameDecoder();
  let isWhole = false;
  // The stream is read to its end, so that its connection can be used again.
  for await (const chunk of stream) {
    for (const { body, kind } of decoder.read(chunk)) {
      isWhole = kind === FRAME.partEnd;
      if (!isWhole) yield body;
    }
  }
  if (!isWhole) throw damaged('ends early');
}

export async function decodePage(stream: AsyncIterable<Buffer>): Promise<LogPage | Break> {
  const bodies: Buffer[] = [];
  for await (const body of bodiesOf(stream)) bodies.push(body);
  const [json, body = Buffer.alloc(0)] = bodies;
  const head = JSON.parse(String(json)) as Omit<LogPage, 'batches'> | { readonly break: Break };
  if ('break' in head) return head.break;
  const batches: LoggedBatch[] = [];
  for (let at = 0; at < body.length;) {
    const start = at + BATCH_HEAD_BYTES;
    const end = start + body.readUInt32LE(at + 8);
    batches.push({ timeMs: body.readDoubleLE(at), payload: body.subarray(start, end) });
    at = end;
  }
  return { ...head, batches };
}
