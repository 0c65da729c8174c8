/**
 * Frozen: only leaders of 0.4 write lookup hints (command.proto, Batch.hints). A hint repeats the metadata that a put finds
 * in the member's own state, so the field is skipped.
 */
import { stampBytes } from '../batch-time.js';
import { ByteReader } from '../byte-reader.js';
import { BATCH } from '../command-fields.js';

export function hasHints(payload: Uint8Array): boolean {
  return payload[stampBytes(payload)] === BATCH.hints;
}

/** The offset of the first byte that the proposer has written: the leader adds the timestamp, its lead and the hints. */
export function proposedStart(payload: Uint8Array): number {
  if (!hasHints(payload)) return stampBytes(payload);
  const reader = new ByteReader(payload, stampBytes(payload) + 1);
  reader.take(reader.varint());
  return reader.at;
}
