import { BatchReader } from '../../../kv/batch-reader.js';
import type { KvReader } from '../../../kv/types.js';

/**
 * True if a split may have rejected commands of the batch. If that split is cancelled, their retries are the first to
 * take effect. `reader` is the state after the batch.
 */
export function mayBeRefused(reader: Pick<KvReader, 'closed'>, payload: Uint8Array): boolean {
  if ((reader.closed ?? 0) !== 0) return true;
  const batch = new BatchReader(payload);
  while (batch.next() !== 'end') if (batch.changeSet() === null && batch.decode().closes !== undefined) return true;
  return false;
}
