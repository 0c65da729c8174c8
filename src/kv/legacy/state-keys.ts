/** The exact forms of the keys in which 0.5, and a cluster below feature level 5, keep moves, loads and imports. Frozen. */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import { isMoveKeyOf05 } from '../../base/legacy-move-keys.js';
import type { Item, KeyString } from '../types.js';

export const IMPORT_PREFIX_OF_05 = 'kvorum:loading:follow';

const STAGING_KEY = /^kvorum:loading:[\da-z]{1,10}\{[^}]+\}$/;
const IMPORT_KEY = /^kvorum:loading:follow(?:\{\d+\}(?::\d+:\d+)?|:journal\{kvorum:loading:follow\})$/;
const MARKER_KEY = /^kvorum:loading:follow(?:\{\d+\})?$/;
const MARKER_VALUE = /^\{"id":"[\da-f-]{36}","commits":\d/;
const MARKER_HEAD_BYTES = 64;

/** Whether a key has the name of a staged collection, or of the record or value of a MOVE. */
export function isTransientKeyOf05(key: KeyString): boolean {
  return STAGING_KEY.test(key) || isMoveKeyOf05(key);
}

/** Whether a key is, by name and content, the checkpoint of an import or the marker of one of its partitions. */
export function isImportMarkerOf05(key: KeyString, value: Pick<Item, 'end' | 'source' | 'start'> | undefined): boolean {
  if (value === undefined || !key.startsWith(IMPORT_PREFIX_OF_05) || !MARKER_KEY.test(key)) return false;
  const { end, source, start } = value;
  return MARKER_VALUE.test(latin1Slice(source, start, Math.min(end, start + MARKER_HEAD_BYTES)));
}

/** Whether a key has the name of a partition's marker, of a value in transit, or of the journal of an import. */
export function isImportKeyOf05(key: KeyString): boolean {
  return IMPORT_KEY.test(key);
}
