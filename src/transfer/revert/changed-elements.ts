/** Finds the elements that one step of a replay may have changed, at a cost that follows the change and not the collection. */
import { Buffer } from 'node:buffer';
import { chunksOf } from '../../kv/collections/chunk-copy.js';
import { elementsOf } from '../../kv/collections/chunk.js';
import type { Collection, SubKey } from '../../kv/collections/collection.js';
import { FIELD_TABLES } from '../../kv/collections/hash.js';
import { collectionId, PACKED } from '../../kv/collections/header.js';
import { MemberTable } from '../../kv/collections/member-table.js';
import {
  entryName,
  nameOf,
  nameOfElement,
  readElement,
  type ElementName,
} from '../../kv/collections/named-elements.js';
import { SET_TABLE } from '../../kv/collections/set.js';
import { SCORE_TABLE } from '../../kv/collections/sorted-set.js';
import { idsInRecord, Stream } from '../../kv/collections/stream.js';
import type { StoredKey } from '../archive/replayed-partition.js';

const TABLES: Readonly<Record<string, readonly number[]>> = {
  hash: FIELD_TABLES,
  set: [SET_TABLE],
  zset: [SCORE_TABLE],
};

function* allNames(stored: StoredKey | null): Generator<ElementName, void, undefined> {
  for (const chunk of stored === null ? [] : chunksOf(stored.open, null)) {
    for (const element of elementsOf(chunk))
      if (!['counters', 'consumer', 'pending'].includes(element.kind)) yield nameOfElement(element);
  }
}

function differingRecords(before: Collection, after: Collection): readonly SubKey[] {
  const all = { start: '', end: null, limit: Infinity };
  const old = new Map(before.scan(all));
  const changed = after.scan(all).flatMap(([subKey, record]) => {
    const was = old.get(subKey);
    old.delete(subKey);
    return was !== undefined && Buffer.compare(was, record) === 0 ? [] : subKey;
  });
  return [...changed, ...old.keys()];
}

function namesInRecord(collection: Collection, subKey: SubKey): readonly ElementName[] {
  if (collection.type === 'stream') return idsInRecord(collection, subKey).map(entryName);
  const table = subKey.charCodeAt(0);
  const entry = TABLES[collection.type]?.includes(table) ? new MemberTable(collection, table).entryAt(subKey) : null;
  return entry === null ? [] : [nameOf('member', entry.member)];
}

/** Each consumer group with a few figures, of which a delivery, a claim, an acknowledgement or XGROUP changes at least one. */
function groupsOf(collection: Collection): ReadonlyMap<ElementName, string> {
  const groups = collection.type === 'stream' ? [...new Stream(collection).groups] : [];
  return new Map(
    groups.map((group) => {
      const { entriesRead, lastDeliveredId: id } = group.position;
      const pending = [...group.consumers()].map((consumer) => group.pendingCount(consumer));
      return [nameOf('group', group.name), [id.ms, id.seq, entriesRead, ...pending].join()];
    }),
  );
}

/**
 * Yields, once each, the name of every element that differs between two states of a key, and perhaps of others. `written` has the
 * sub-keys of the records that the step has written, by the id of their collection.
 */
export function* changedElements(
  before: StoredKey | null,
  after: StoredKey | null,
  written: ReadonlyMap<number, ReadonlySet<SubKey>>,
): Generator<ElementName, void, undefined> {
  const [old, now, id] = [before?.open() ?? null, after?.open() ?? null, collectionId(after?.item ?? null)];
  if (old === null || now === null || collectionId(before?.item ?? null) !== id) {
    yield* allNames(before);
    for (const name of allNames(after)) if (readElement(old, name, 0) === null) yield name;
    return;
  }
  const names = new Set<ElementName>();
  for (const subKey of id === PACKED ? differingRecords(old, now) : (written.get(id) ?? [])) {
    const had = new Set(namesInRecord(old, subKey));
    // An entry never changes, and an append rewrites its whole segment.
    for (const name of namesInRecord(now, subKey)) if (!had.delete(name) || old.type !== 'stream') names.add(name);
    for (const name of had) names.add(name);
  }
  const [had, has] = [groupsOf(old), groupsOf(now)];
  for (const name of [...had.keys(), ...has.keys()]) if (had.get(name) !== has.get(name)) names.add(name);
  yield* names;
}
