import { assertDefined } from '../../../base/assert.js';
import type { GroupId } from '../../../base/brand.js';
import { chunksOf } from '../../../kv/collections/chunk-copy.js';
import type { Collection } from '../../../kv/collections/collection.js';
import { collectionIn } from '../../../kv/collections/open-collection.js';
import { isTombstone, versionsOf, type DottedItem } from '../../../kv/dotted/item.js';
import { decodeDottedMeta } from '../../../kv/dotted/meta.js';
import { Origins } from '../../../kv/dotted/origins.js';
import { itemRecords } from '../../../kv/dotted/records.js';
import { LOCK_MARK_LEVEL } from '../../../kv/feature-level.js';
import { holdsLock, prolonged } from '../../../kv/locks.js';
import { IMPORT_MODE, privateItem, REWIND, rewindStateOf } from '../../../kv/private-records.js';
import { decodeMeta, PREFIX } from '../../../kv/records.js';
import { itemIn } from '../../../kv/string-store.js';
import type { KeyString, Item } from '../../../kv/types.js';
import type { BackupItem } from '../../../transfer/backup/format/items.js';
import { SnapshotChunkReader } from '../../../storage/checkpoint/snapshot-chunks.js';
import type { SnapshotSource } from '../../../storage/storage.js';
import { copyOfMerged } from './merged-copy.js';
import type { CopiedKey, StateCopy } from '../../group-admin.js';
import { movingKeysIn } from './moving-keys.js';

const EMPTY: Omit<StateCopy, 'history'> = {
  revision: 0,
  keys: 0,
  next: () => null,
  close: () => undefined,
};

type Decode = (key: KeyString, record: Uint8Array) => CopiedKey | null;
type CopyFacts = Pick<StateCopy, 'history' | 'keys' | 'revision'>;

/** A key of a group with a leader. `unmarked` is as in `holdsLock`, and `open` opens the key if it is a collection. */
export function copiedKey(key: KeyString, item: Item, unmarked: number, open: () => Collection): CopiedKey {
  const { end, expiresAtMs = null, modRevision: revision, source, start, type } = item;
  if (type !== undefined) return { key, revision, type, expiresAtMs, chunks: () => chunksOf(open, expiresAtMs) };
  const value = { source, start, end, expiresAtMs };
  return { key, revision, values: [holdsLock(key, item, unmarked) ? { ...value, isLock: true } : value] };
}

export function copyOfOrdered(source: SnapshotSource | null, group: GroupId): StateCopy {
  // The history ignores the suffix that a moved partition has on each replica (`….2/0`). A recreated keyspace has other
  // group names.
  const name = group.replace(/\.\d+(?=\/\d+$)/, '');
  // A forced promotion may reuse revisions, so it starts a new history.
  const history = `${name}:${source?.mark.quorum?.forcedTerm ?? 0}`;
  if (source === null) return { ...EMPTY, history };
  const { downtimeMs = 0, level = 0, revision, size, unmarkedRevision = 0 } = decodeMeta(source.mark.meta);
  const unmarked = level >= LOCK_MARK_LEVEL ? unmarkedRevision : Number.POSITIVE_INFINITY;
  const base = assertDefined(source.reader, 'a snapshot of pairs has a reader');
  const decode = (key: KeyString, record: Uint8Array): CopiedKey => {
    const item = prolonged(itemIn(base, key, record), downtimeMs);
    return copiedKey(key, item, unmarked, () => collectionIn(base, key, item));
  };
  const moving: StateCopy['moving'] = () =>
    movingKeysIn(base).map(([facts, record]) => ({
      facts,
      // The revision is above that of every earlier backup, so no increment takes the key for unchanged.
      read: () => ({
        ...decode(facts.saved_as, assertDefined(base.get(record), 'the value exists')),
        revision: revision + 1,
      }),
    }));
  const copy = new RecordCopy(source, { revision, keys: size, history }, PREFIX.data, decode);
  const elements = { get: (record: string) => base.get(PREFIX.element + record) ?? null };
  const isImporting = privateItem(elements, IMPORT_MODE) !== null;
  return Object.assign(copy, {
    moving,
    isImporting,
    isRewinding: rewindStateOf(privateItem(elements, REWIND)).isClosed,
  });
}

/**
 * Copies a leaderless group for a backup. Tombstones are omitted, because restored keys are new writes and so win over
 * every delete.
 */
export function copyOfLeaderless(source: SnapshotSource | null, nowMs = 0): StateCopy {
  if (source === null) return { ...EMPTY, history: '' };
  const { conflicts, counter, merged, origins, size } = decodeDottedMeta(source.mark.meta);
  if (merged !== undefined) return copyOfMerged(source, conflicts, nowMs);
  const records = itemRecords(new Origins(origins));
  const { prefix } = records;
  const decode: Decode = (key, record) => itemOf(key, records.decode(key, record));
  return new RecordCopy(source, { revision: counter, keys: size, history: '' }, prefix, decode);
}

function itemOf(key: KeyString, item: DottedItem): BackupItem | null {
  const versions = versionsOf(item).filter((version) => !isTombstone(version));
  if (versions.length === 0) return null;
  const values = versions.map(({ end, expiresAtMs, source, start }) => {
    return { source, start, end, expiresAtMs: expiresAtMs === 0 ? null : expiresAtMs };
  });
  return { key, revision: item.counter, values };
}

/** Extracts the key-value items from the records of a checkpoint. */
class RecordCopy implements StateCopy {
  readonly revision: number;
  readonly keys: number;
  readonly history: string;
  readonly #source: SnapshotSource;
  readonly #reader = new SnapshotChunkReader();
  readonly #prefix: string;
  readonly #decode: Decode;
  #isPast = false;
  /** The rest of the last chunk, last record first. A short record may be the head of a large string. */
  readonly #records: (readonly [KeyString, Uint8Array])[] = [];

  constructor(source: SnapshotSource, { history, keys, revision }: CopyFacts, prefix: string, decode: Decode) {
    this.#source = source;
    this.revision = revision;
    this.keys = keys;
    this.history = history;
    this.#prefix = prefix;
    this.#decode = decode;
  }

  next(maxBytes: number): readonly CopiedKey[] | null {
    if (this.#records.length === 0 && !this.#readChunk(maxBytes)) return null;
    const items: CopiedKey[] = [];
    for (let bytes = 0; bytes <= maxBytes;) {
      const next = this.#records.pop();
      if (next === undefined) break;
      const item = this.#decode(...next);
      if (item === null) continue;
      items.push(item);
      if ('values' in item) for (const { end, start } of item.values) bytes += end - start;
    }
    return items;
  }

  /** Returns false at the end of the items. */
  #readChunk(maxBytes: number): boolean {
    const chunk = this.#isPast ? null : this.#source.next(maxBytes);
    if (chunk === null) return false;
    this.#reader.read(chunk, (key, record) => {
      if (key.startsWith(this.#prefix)) this.#records.push([key.slice(this.#prefix.length), record]);
      else if (key > this.#prefix) this.#isPast = true; // Records are sorted, so no item follows.
    });
    this.#records.reverse();
    return true;
  }

  close(): void {
    this.#source.close();
  }
}
