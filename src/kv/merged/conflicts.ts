/** The entries that a merged state adds to the conflict log. */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { collectionLength } from '../collections/header.js';
import type { ConflictLog } from '../dotted/conflict-log.js';
import { DELETED, type Version } from '../dotted/item.js';
import type { KeyString } from '../types.js';
import { collectionOf, isLive, partCount, partsOf, type Generation, type Part } from './generation.js';
import { latestWrite, writtenAt, type MergedKey } from './key.js';
import { isSameStamp, type Stamp } from './stamp.js';

export function versionOf({ counter, origin, seq, wallMs }: Stamp, value: Uint8Array | null): Version {
  const source = value ?? DELETED;
  return { source, start: 0, end: source.length, write: { origin, seq, wallMs, hash: 0 }, counter, expiresAtMs: 0 };
}

/** Records each type that a change has hidden behind another. A description stands for its value. */
export function recordHiddenTypes(log: ConflictLog, key: KeyString, before: MergedKey | null, after: MergedKey): void {
  if (after.generations.reduce((sum, each) => sum + partCount(each), 0) < 2) return;
  const liveOf = ({ generations }: MergedKey): Generation[] =>
    generations.filter((each) => isLive(each, writtenAt(after)));
  const [shown, ...hidden] = partsOf(liveOf(after));
  if (hidden.length === 0) return;
  const [shownBefore, ...hiddenBefore] = before === null ? [] : partsOf(liveOf(before));
  const old = latestWrite(before ?? after);
  const arrived = after.writes.findLast(({ stamp }) => !isSameStamp(stamp, old))?.stamp ?? old;
  const [winner, loser] = shown === shownBefore ? [old, arrived] : [arrived, old];
  for (const part of hidden.filter((each) => !hiddenBefore.includes(each))) {
    const text = `${describe(liveOf(after), part)}, hidden by a ${shown}`;
    log.record(key, versionOf(winner, null), versionOf(loser, latin1ToBytes(text)));
  }
}

function describe(generations: readonly Generation[], part: Part): string {
  let length = 0;
  for (const { foreign, header } of generations.flatMap((each) => collectionOf(each, part) ?? []))
    length += collectionLength({ source: header, start: 0, end: header.length }) - foreign;
  if (length === 0) return `a ${part}`;
  return `a ${part} of ${length} ${length === 1 ? 'element' : 'elements'}`;
}
