/**
 * Frozen: only leaders of 0.4 write lookup hints (command.proto, Batch.hints). A hint repeats the metadata that a put finds
 * in the member's own state, so the field is skipped.
 */
import { hasTime, TIME_BYTES } from '../batch-time.js';
import { ByteReader } from '../byte-reader.js';
import { BATCH } from '../command-fields.js';

function fieldStart(payload: Uint8Array): number {
  return hasTime(payload) ? TIME_BYTES : 0;
}

export function hasHints(payload: Uint8Array): boolean {
  return payload[fieldStart(payload)] === BATCH.hints;
}

/** The offset of the first byte that the proposer has written: the leader adds the timestamp and the hints. */
export function proposedStart(payload: Uint8Array): number {
  if (!hasHints(payload)) return fieldStart(payload);
  const reader = new ByteReader(payload, fieldStart(payload) + 1);
  reader.take(reader.varint());
  return reader.at;
}
