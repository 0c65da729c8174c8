/**
 * The fields that a leader puts before the commands that it has executed (command.proto, Batch). Their order is receipt,
 * messages, script time, and each may be absent. A batch must be uncompressed to be read.
 */
import { latin1Slice } from '../../native-like/bytes/index.js';
import { stampBytes, timeOf } from './batch-time.js';
import { ByteReader } from './byte-reader.js';
import { BATCH } from './command-fields.js';
import type { ByteWriter } from './byte-writer.js';
import type { ScriptMessage } from './types.js';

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

/**
 * Encodes the messages of a log entry with an empty `writer`:
 *
 *   message: varint 2 * length of the channel, + 1 for a shard channel | channel | varint length | payload
 */
export function encodeMessages(messages: readonly ScriptMessage[], writer: ByteWriter): Uint8Array {
  for (const message of messages) writeMessage(message, writer);
  return writer.take();
}

export function writeMessage({ channel, kind, payload }: ScriptMessage, writer: ByteWriter): void {
  writer.varint(2 * channel.length + Number(kind === 'shard'));
  writer.text(channel);
  writer.varint(payload.length);
  writer.bytes(payload, 0, payload.length);
}

/** The number of encoded messages. Throws DecodeError. */
export function countMessages(bytes: Uint8Array): number {
  let count = 0;
  for (const reader = new ByteReader(bytes); !reader.done; count++) {
    reader.take(Math.floor(reader.varint() / 2));
    reader.take(reader.varint());
  }
  return count;
}

/** Decodes the messages of a log entry. Their payloads are views of `bytes`. Throws DecodeError. */
export function* decodeMessages(bytes: Uint8Array): Generator<ScriptMessage> {
  for (const reader = new ByteReader(bytes); !reader.done;) {
    const head = reader.varint();
    const channel = latin1Slice(bytes, reader.take(Math.floor(head / 2)), reader.at);
    const payload = bytes.subarray(reader.take(reader.varint()), reader.at);
    yield { kind: head % 2 === 1 ? 'shard' : 'channel', channel, payload };
  }
}
