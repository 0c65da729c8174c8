import type { BackupItem } from '../../../transfer/backup/format/items.js';
import { assertDefined } from '../../../base/assert.js';
import type { PlainRule } from '../../../config/topology.js';
import { chunksOf } from '../../../kv/collections/chunk-copy.js';
import { collectionIn } from '../../../kv/collections/open-collection.js';
import { DottedKv } from '../../../kv/dotted/index.js';
import { chunksOfGenerations } from '../../../kv/merged/unarranged.js';
import type { KvBase } from '../../../kv/records.js';
import type { Item, KeyString } from '../../../kv/types.js';
import type { SnapshotSource } from '../../../storage/storage.js';
import type { CopiedCollection, StateCopy } from '../../group-admin.js';

const PAGE = { end: null, limit: 1024, maxBytes: 4 * 1024 * 1024 } as const;

/** Copies the keys that a merging group shows at `nowMs`. A restore makes new writes of them, so no metadata is needed. */
export function copyOfMerged(source: SnapshotSource, conflicts: PlainRule, nowMs: number): StateCopy {
  const base = assertDefined(source.reader, 'a snapshot of pairs has a reader');
  const kv = DottedKv.open(base, source.mark.meta, { conflicts, conflictLog: 0 });
  const { reader } = kv;
  reader.nowMs = nowMs;
  let start: KeyString | null = '';
  return {
    revision: reader.revision,
    keys: reader.size,
    history: '',
    next(maxBytes) {
      if (start === null) return null;
      const page = reader.scanOutlines({ ...PAGE, start, maxBytes });
      start = page.next;
      return page.items.map(([key, item]) => copyOfItem(base, kv, key, item));
    },
    close: () => source.close(),
  };
}

function copyOfItem(
  base: KvBase,
  { merged, reader }: DottedKv,
  key: KeyString,
  item: Item,
): BackupItem | CopiedCollection {
  const { expiresAtMs = null, modRevision: revision, siblings = [item], type } = item;
  if (type === undefined)
    return { key, revision, values: siblings.map(({ end, source, start }) => ({ source, start, end, expiresAtMs })) };
  const chunks: CopiedCollection['chunks'] = () =>
    merged.isArranged(key, reader.nowMs)
      ? chunksOf(() => collectionIn(base, key, item), expiresAtMs)
      : chunksOfGenerations(merged, key, reader.nowMs, { type, expiresAtMs });
  return { key, revision, type, expiresAtMs, chunks };
}
