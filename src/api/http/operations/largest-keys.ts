import { Buffer } from 'node:buffer';
import { LIMITS } from '../../../base/limits.js';
import type { LargestKeys } from '../../../base/load-view.js';
import { nextTurn } from '../../../base/timers.js';
import { memoryUsage, readFrom } from '../../../commands/memory-usage.js';
import { withoutUses } from '../../../kv/eviction/no-touch.js';
import type { KeyString, KvReader, ScanOptions } from '../../../kv/types.js';
import { keptName } from '../../../replica/load/monitor.js';
import type { Keyspace } from '../../../replica/router.js';
import { localConsistency } from '../../../replica/routing/supply.js';
import { escapedText } from '../../cluster-load.js';
import { readOf } from '../../resp/keyspace-promises.js';

/** The keys of one turn, few enough that sampling as many large collections takes some milliseconds, and the turns of a request. */
const SLICE_KEYS = 200;
const SLICES = 50;
const SHOWN_KEYS = 20;

function sliceOf(reader: KvReader, range: ScanOptions): { keys: LargestKeys['keys']; next: KeyString | null } {
  const { items, next } = reader.scan(range);
  const read = readFrom(reader);
  const keys = items.map(([key, item]) => ({ key, type: item.type ?? 'string', bytes: memoryUsage(read, key, item) }));
  return { keys, next };
}

/** Scans a bounded part of a keyspace from `from` on, and serves other clients between its slices. */
export async function largestKeys(keyspace: Keyspace, from: KeyString): Promise<LargestKeys> {
  let largest: LargestKeys['keys'] = [];
  let scanned = 0;
  let start: KeyString | null = from;
  for (let slice = 0; slice < SLICES && start !== null; slice++) {
    const bounds = { limit: SLICE_KEYS, maxBytes: LIMITS.scanBytes, expiredMax: SLICE_KEYS };
    const range: ScanOptions = { start, end: null, keysOnly: true, ...bounds };
    const { keys, next } = await readOf(keyspace, localConsistency(keyspace), { range, noTouch: true }, (reader) =>
      withoutUses(() => sliceOf(reader, range)),
    );
    largest = [...largest, ...keys].sort((one, other) => other.bytes - one.bytes).slice(0, SHOWN_KEYS);
    scanned += keys.length;
    start = next;
    await nextTurn();
  }
  return {
    keys: largest.map((found) => ({ ...found, key: escapedText(keptName(found.key)) })),
    scanned,
    next_cursor: start === null ? null : Buffer.from(start, 'latin1').toString('base64'),
  };
}
