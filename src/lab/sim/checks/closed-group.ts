import { BatchReader } from '../../../kv/batch-reader.js';
import type { KvReader } from '../../../kv/types.js';

/**
 * Whether a split may have kept commands of the batch from taking effect: if it is cancelled, their repetitions are the first to be applied.
 * `reader`: the state after the batch.
 */
export function mayBeRefused(reader: Pick<KvReader, 'closed'>, payload: Uint8Array): boolean {
  if ((reader.closed ?? 0) !== 0) return true;
  const batch = new BatchReader(payload);
  while (batch.next() !== 'end') if (batch.decode().closes !== undefined) return true;
  return false;
}
