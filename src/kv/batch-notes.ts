/**
 * The fields that a leader puts before the commands that it has executed (command.proto, Batch). Their order is receipt,
 * messages, script time, and each may be absent. All functions take an uncompressed batch.
 */
import { stampBytes, timeOf } from './batch-time.js';
import { ByteReader } from './byte-reader.js';
import { BATCH } from './command-fields.js';

/** The offset behind the length-delimited field `tag` if that begins at `at`; otherwise `at`. */
function behind(batch: Uint8Array, at: number, tag: number): number {
  if (batch[at] !== tag) return at;
  const reader = new ByteReader(batch, at + 1);
  reader.take(reader.varint());
  return reader.at;
}

/** The offset behind the receipt and the messages, which are not part of the state. */
export function stateStart(batch: Uint8Array): number {
  return behind(batch, behind(batch, stampBytes(batch), BATCH.receipt), BATCH.messages);
}

/** The encoded messages that the commands have published, as a view of the batch; null if there are none. */
export function messagesIn(batch: Uint8Array): Uint8Array | null {
  const at = behind(batch, stampBytes(batch), BATCH.receipt);
  if (batch[at] !== BATCH.messages) return null;
  const reader = new ByteReader(batch, at + 1);
  return batch.subarray(reader.take(reader.varint()), reader.at);
}

/** The latest TIME that the commands have seen, in microseconds since 1970; 0 if none has asked. */
export function scriptTimeIn(batch: Uint8Array): number {
  const at = stateStart(batch);
  return batch[at] === BATCH.scriptTime ? timeOf(batch) * 1000 + new ByteReader(batch, at + 1).varint() : 0;
}
