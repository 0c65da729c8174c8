/** Converts between stored collections and the values of DUMP payloads. */
import type { Collection } from '../kv/collections/collection.js';
import { EXPIRY_FIELD } from '../kv/collections/field-expiry.js';
import { Hash } from '../kv/collections/hash.js';
import { List } from '../kv/collections/list.js';
import { concatenated, expectRecords, HEAP, mapMetered } from '../kv/collections/meter.js';
import { MemberSet } from '../kv/collections/set.js';
import { SortedSet, sortByScore } from '../kv/collections/sorted-set.js';
import type { ConsumerGroup } from '../kv/collections/stream-groups.js';
import { MIN_ID } from '../kv/collections/stream-id.js';
import { Stream } from '../kv/collections/stream.js';
import { ENTRY_HEAP_BYTES, type DumpedGroup, type DumpedStream } from './algorithms/dump-stream.js';
import type { Counted, DumpedCollection } from './algorithms/dump.js';
import { RDB_WORK } from './algorithms/rdb.js';
import { OPERAND_HEAP_BYTES } from './members.js';
import type { Transaction } from './types.js';
import { expiryTimeOf } from './values.js';

function counted<T>({ length }: Pick<Collection, 'length'>, pages: Iterable<Iterable<T>>): Counted<T> {
  return {
    length,
    *[Symbol.iterator]() {
      for (const page of pages) yield* page;
    },
  };
}

/** Opens a collection for one pass over its elements. */
export function dumpedOf(collection: Collection): DumpedCollection {
  const { type } = collection;
  if (type === 'list') return { type, elements: counted(collection, [new List(collection).elements()]) };
  if (type === 'set') return { type, elements: counted(collection, new MemberSet(collection).pages()) };
  if (type === 'hash') {
    const hash = new Hash(collection);
    const elements = counted(hash, hash.pages());
    return hash.hasExpiries
      ? { type, elements, firstExpiryMs: collection.field(EXPIRY_FIELD.firstMs) }
      : { type, elements };
  }
  if (type === 'zset') return { type, elements: counted(collection, [new SortedSet(collection).entries()]) };
  const stream = new Stream(collection);
  const { entriesAdded, lastId, maxDeletedId } = stream;
  const groups = Array.from(stream.groups, (group) => dumpedGroupOf(collection, group));
  return { type, entries: stream.entries(), lastId, maxDeletedId, entriesAdded, groups };
}

/** Charges for the names as they are read, because all groups are in memory before the first is written. */
function dumpedGroupOf(collection: Collection, group: ConsumerGroup): DumpedGroup {
  collection.charge(RDB_WORK.byte * group.name.length);
  collection.hold(OPERAND_HEAP_BYTES + group.name.length + (ENTRY_HEAP_BYTES + HEAP.slot) * group.pendingCount());
  const consumers = Array.from(group.consumers(), (consumer) => {
    const { name, seenMs } = consumer;
    collection.charge(RDB_WORK.byte * name.length);
    collection.hold(2 * HEAP.object + HEAP.view + name.length);
    return { name, seenMs, pending: [...group.pendingEntries(MIN_ID, consumer)] };
  });
  return { name: group.name, position: group.position, consumers };
}

/** Drops the fields of a hash that have expired; null if none is left. Only an expiry makes it read the time. */
export function withoutExpired(
  value: DumpedCollection,
  tx: Pick<Transaction, 'isImporting' | 'nowMs'>,
): DumpedCollection | null {
  if (value.type !== 'hash') return value;
  const elements = [...value.elements].filter(
    ({ expiresAtMs }) => expiresAtMs === undefined || expiresAtMs > expiryTimeOf(tx),
  );
  return elements.length === 0 ? null : { type: 'hash', elements };
}

/** Fills an empty collection of the value's type. */
export function fillFromDump(collection: Collection, value: DumpedCollection): void {
  if (value.type !== 'list' && value.type !== 'stream') expectRecords(collection, value.elements.length);
  switch (value.type) {
    case 'list':
      return new List(collection).push('right', [...value.elements]);
    case 'set':
      return new MemberSet(collection).load([[...value.elements]]);
    case 'hash':
      return new Hash(collection).load([...value.elements]);
    case 'zset': {
      const entries = [...value.elements];
      sortByScore(entries, collection);
      return new SortedSet(collection).load(entries);
    }
    case 'stream':
      return fillStream(new Stream(collection), value);
  }
}

function fillStream(stream: Stream, value: DumpedStream): void {
  const { collection } = stream;
  stream.append([...value.entries]);
  stream.lastId = value.lastId;
  stream.maxDeletedId = value.maxDeletedId;
  stream.entriesAdded = value.entriesAdded;
  for (const { consumers, name, position } of value.groups) {
    const group = stream.groups.create(name, position);
    const pending = consumers.map((consumer) => {
      const { number } = group.seeConsumer(consumer.name, consumer.seenMs, consumer.activeMs);
      return mapMetered(consumer.pending, collection, HEAP.object, ({ deliveredMs, deliveries, id }) => ({
        id,
        consumer: number,
        deliveredMs,
        deliveries,
      }));
    });
    group.setPending(concatenated(pending, collection));
  }
}
