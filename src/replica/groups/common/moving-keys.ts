/** Finds, for a backup, the keys that a MOVE has taken out of a group (backup/FORMAT.md#private-records). */
import { Buffer } from 'node:buffer';
import type { MovingKey } from '../../../transfer/backup/format/documents.js';
import { valueOf } from '../../../commands/arguments.js';
import { parseRecord } from '../../../kv/move-record.js';
import { PRIVATE, rangeOfKind, recordOf } from '../../../kv/private-records.js';
import { decodeItem, PREFIX, type KvBase } from '../../../kv/records.js';

/** Begins the name of an original whose own name a client has reused. */
export const RESCUED_PREFIX = 'kvorum:moved:';

/** The moving keys in the order of their saved names, each with the checkpoint key of its value. */
export function movingKeysIn(base: KvBase): readonly (readonly [MovingKey, record: string])[] {
  const { end, start } = rangeOfKind(PRIVATE.move);
  const moves = Array.from(base.range(PREFIX.element + start, PREFIX.element + end), ([record, bytes]) => ({
    suffix: record.slice(PREFIX.element.length + start.length),
    parsed: parseRecord(Buffer.from(valueOf(decodeItem(record, bytes))).toString()),
  }));
  const found = new Map<string, readonly [MovingKey, string]>();
  for (const { parsed, suffix } of moves) {
    const record = PREFIX.element + recordOf(PRIVATE.value + suffix);
    // The value beside an open record is a copy, whose original is in the source.
    if (parsed === null || parsed.state === 'open' || !base.has(record)) continue;
    const { key, to } = parsed.move;
    const name = base.has(PREFIX.data + key) || found.has(key) ? RESCUED_PREFIX + suffix : key;
    if (!base.has(PREFIX.data + name))
      found.set(name, [{ key, saved_as: name, ...(parsed.state === 'taken' && { to }) }, record]);
  }
  return [...found].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, each]) => each);
}
