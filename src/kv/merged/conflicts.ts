/** The entries that a merged state adds to the conflict log. */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { collectionLength } from '../collections/header.js';
import type { ConflictLog } from '../dotted/conflict-log.js';
import { DELETED, type Version } from '../dotted/item.js';
import type { KeyString } from '../types.js';
import { latestWrite, partsOf, type MergedKey, type Part } from './key.js';
import { isSameStamp, type Stamp } from './stamp.js';

export function versionOf({ counter, origin, seq, wallMs }: Stamp, value: Uint8Array | null): Version {
  const source = value ?? DELETED;
  return { source, start: 0, end: source.length, write: { origin, seq, wallMs, hash: 0 }, counter, expiresAtMs: 0 };
}

/** Records each type that a change has hidden behind another. A description stands for its value. */
export function recordHiddenTypes(log: ConflictLog, key: KeyString, before: MergedKey | null, after: MergedKey): void {
  const [shownBefore, ...hiddenBefore] = before === null ? [] : partsOf(before);
  const [shown, ...hidden] = partsOf(after);
  const old = latestWrite(before ?? after);
  const arrived = after.writes.findLast(({ stamp }) => !isSameStamp(stamp, old))?.stamp ?? old;
  const [winner, loser] = shown === shownBefore ? [old, arrived] : [arrived, old];
  for (const part of hidden.filter((each) => !hiddenBefore.includes(each))) {
    const text = `${describe(after, part)}, hidden by a ${shown}`;
    log.record(key, versionOf(winner, null), versionOf(loser, latin1ToBytes(text)));
  }
}

function describe({ collections }: MergedKey, part: Part): string {
  const source = collections.find(({ type }) => type === part)?.header;
  if (source === undefined) return `a ${part}`;
  const length = collectionLength({ source, start: 0, end: source.length });
  return `a ${part} of ${length} ${length === 1 ? 'element' : 'elements'}`;
}
