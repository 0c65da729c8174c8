import type { PartHead } from '../transfer/backup/format/documents.js';
import { FRAME, ITEMS_BYTES, sealFrame, sealJson } from '../transfer/backup/format/frames.js';
import { ItemWriter } from '../transfer/backup/format/items.js';
import { checksumOf, KeyWriter } from '../transfer/backup/format/key-digest.js';
import type { StateCopy } from './group-admin.js';

type Moving = ReturnType<NonNullable<StateCopy['moving']>>;

/** Yields pages of a snapshot's keys, with the moving ones in their places. */
function* pagesOf(
  copy: Pick<StateCopy, 'moving' | 'next'>,
  moving: Moving,
): Generator<NonNullable<ReturnType<StateCopy['next']>>> {
  let items = copy.next(ITEMS_BYTES);
  for (const each of moving) {
    const follows = ({ key }: { readonly key: string }): boolean => key > each.facts.saved_as;
    for (; items !== null && !items.some(follows); items = copy.next(ITEMS_BYTES)) yield items;
    yield [...(items ?? []).filter((item) => !follows(item)), each.read()];
    items &&= items.filter(follows);
  }
  for (; items !== null; items = copy.next(ITEMS_BYTES)) yield items;
}

/** Encodes a snapshot as one part of a backup. `withMoving` adds the keys that a MOVE has taken. */
export function* framesOf(
  head: PartHead,
  copy: Pick<StateCopy, 'moving' | 'next'>,
  withMoving: boolean,
): Generator<Buffer, void, undefined> {
  const moving = withMoving ? (copy.moving?.() ?? []) : [];
  yield sealJson(FRAME.part, { ...head, ...(moving.length > 0 && { moving: moving.map(({ facts }) => facts) }) });
  const { since } = head;
  const writer = new ItemWriter();
  const others = new KeyWriter();
  let [keys, unchanged] = [0, 0];
  for (const items of pagesOf(copy, moving)) {
    for (const item of items) {
      const { key, revision } = item;
      // A renewal changes the expiry of a lock without a revision.
      const isLock = 'values' in item && item.values[0]?.isLock === true;
      if (since !== undefined && revision <= since && !isLock) {
        unchanged++;
        others.add(key, checksumOf('chunks' in item ? { revision, values: [], chunk: item } : item));
        continue;
      }
      keys++;
      if (!('chunks' in item)) writer.add(item);
      else {
        for (const chunk of item.chunks()) {
          writer.add({ key, revision, values: [], chunk });
          if (writer.bytes >= ITEMS_BYTES) yield sealFrame(FRAME.items, writer.take());
        }
      }
    }
    if (writer.items > 0) yield sealFrame(FRAME.items, writer.take());
    if (others.bytes > 0) yield sealFrame(FRAME.unchanged, others.take());
  }
  yield sealJson(FRAME.partEnd, { keys, ...(since !== undefined && { unchanged }) });
}
