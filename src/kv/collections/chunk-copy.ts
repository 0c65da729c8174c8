/** Converts between a stored collection and its logical form (chunk.ts), one chunk at a time. */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import { unreachable } from '../../base/assert.js';
import { CommandAborted } from '../containment.js';
import {
  CHUNK_BYTES_MAX,
  CHUNK_ELEMENTS_MAX,
  ChunkBuilder,
  NOT_ASCENDING,
  WITHOUT_GROUP,
  type CollectionChunk,
  type Element,
} from './chunk.js';
import type { Collection } from './collection.js';
import { Hash, type HashEntry } from './hash.js';
import { List } from './list.js';
import { ELEMENT_BYTES_MAX_FIELD, LENGTH_MAX_FIELD, raiseHighWaterMarks, type EntryPage } from './member-table.js';
import { MemberSet } from './set.js';
import { SortedSet } from './sorted-set.js';
import type { ConsumerGroup, PendingEntry } from './stream-groups.js';
import { compareIds, MIN_ID, type Uint64 } from './stream-id.js';
import { Stream } from './stream.js';

/**
 * The place of an element, valid while its collection does not change. Missing numbers are 0, so [] is the start.
 *
 * - list, sorted set: the index
 * - hash, set: the SCAN cursor of a page, and the index in that page
 * - stream: the section, the index of the group, and the id or the index of the consumer
 */
export type ChunkCursor = readonly Uint64[];

type Placed = Generator<readonly [element: Element, cursor: ChunkCursor], void, undefined>;

const SECTION = { entries: 0, counters: 1, group: 2, consumers: 3, pending: 4 } as const;
/** The fewest members in a page of a hash or set, so that one long member does not cost a scan for each short one. */
const PAGE_MEMBERS_MIN = 8;

/**
 * Reads the chunk that begins at `cursor`, and returns it with the cursor of the next one; null after the last. Expired
 * fields are included, so that a cursor stays valid while time passes, unless `isTimeFixed` is set.
 */
export function readChunk(
  collection: Collection,
  cursor: ChunkCursor,
  isTimeFixed = false,
): { readonly elements: Uint8Array; readonly next: ChunkCursor | null } {
  const builder = new ChunkBuilder();
  for (const [element, next] of elementsFrom(collection, cursor, isTimeFixed)) {
    if (!builder.add(element)) return { elements: builder.take(), next };
  }
  return { elements: builder.take(), next: null };
}

/** Yields all chunks of a collection that does not change. Each gets a new handle, since a handle caches its reads. */
export function* chunksOf(open: () => Collection, expiresAtMs: number | null): Generator<CollectionChunk, void> {
  let cursor: ChunkCursor | null = [];
  for (let index = 0; cursor !== null; index++) {
    const collection = open();
    const { elements, next } = readChunk(collection, cursor, true);
    yield { type: collection.type, index, isLast: next === null, expiresAtMs, elements };
    cursor = next;
  }
}

function elementsFrom(collection: Collection, cursor: ChunkCursor, isTimeFixed: boolean): Placed {
  switch (collection.type) {
    case 'hash': {
      const hash = new Hash(collection, isTimeFixed ? undefined : 0);
      const page = (from: number, count: number): ReturnType<Hash['page']> =>
        hash.isOrdered ? { entries: hash.all(), cursor: 0 } : hash.page(from, count);
      return paged(collection, cursor, page, fieldElement);
    }
    case 'set': {
      const set = new MemberSet(collection);
      return paged(collection, cursor, set.scanPage.bind(set), ({ member }) => ({ kind: 'value', value: member }));
    }
    case 'list': {
      const list = new List(collection);
      return indexed(collection, cursor, (index) => ({ kind: 'value', value: list.at(index) }));
    }
    case 'zset': {
      const set = new SortedSet(collection);
      return indexed(collection, cursor, (rank) => ({ kind: 'scored', ...set.at(rank) }));
    }
    case 'stream':
      return streamElements(new Stream(collection), cursor);
    default:
      return unreachable(collection.type);
  }
}

export function fieldElement({ expiresAtMs, member, value }: HashEntry): Element {
  return { kind: 'field', field: member, value, ...(expiresAtMs !== undefined && { expiresAtMs }) };
}

function* indexed({ length }: Collection, [first = 0]: ChunkCursor, at: (index: number) => Element): Placed {
  for (let index = Number(first); index < length; index++) yield [at(index), [index]];
}

function* paged<Entry>(
  collection: Collection,
  [first = 0, skipped = 0]: ChunkCursor,
  pageAt: (cursor: number, count: number) => EntryPage<Entry>,
  elementOf: (entry: Entry) => Element,
): Placed {
  // A page is read again by each chunk that it spans, so it is about a quarter of a chunk.
  const fitting = Math.floor(CHUNK_BYTES_MAX / (1 + 2 * collection.field(ELEMENT_BYTES_MAX_FIELD)));
  const count = Math.max(PAGE_MEMBERS_MIN, Math.min(fitting, CHUNK_ELEMENTS_MAX) >> 2);
  let [from, index] = [Number(first), Number(skipped)];
  do {
    const { cursor, entries } = pageAt(from, count);
    for (; index < entries.length; index++) yield [elementOf(entries[index] as Entry), [from, index]];
    [from, index] = [cursor, 0];
  } while (from !== 0);
}

function* streamElements(stream: Stream, cursor: ChunkCursor): Placed {
  const [section = SECTION.entries, firstGroup = 0, ms = 0, seq = 0] = cursor;
  if (section === SECTION.entries) {
    for (const { fields, id } of stream.entries({ ms, seq })) {
      yield [{ kind: 'entry', id, fields }, [SECTION.entries, 0, id.ms, id.seq]];
    }
  }
  if (section <= SECTION.counters) {
    const { entriesAdded, lastId, maxDeletedId } = stream;
    yield [{ kind: 'counters', lastId, entriesAdded, maxDeletedId }, [SECTION.counters]];
  }
  let index = 0;
  for (const group of stream.groups) {
    const resumes = index === firstGroup && section > SECTION.group;
    if (index >= firstGroup) yield* groupElements(group, resumes ? cursor : [SECTION.group, index]);
    index++;
  }
}

function* groupElements(source: ConsumerGroup, [section, index = 0, ms = 0, seq = 0]: ChunkCursor): Placed {
  const group = source.name;
  if (section === SECTION.group) yield [{ kind: 'group', group, ...source.position }, [SECTION.group, index]];
  if (section !== SECTION.pending) {
    let at = 0;
    for (const { activeMs, name, seenMs } of source.consumers()) {
      const times = activeMs === seenMs ? { seenMs } : { seenMs, activeMs };
      if (at >= ms) yield [{ kind: 'consumer', group, consumer: name, ...times }, [SECTION.consumers, index, at]];
      at++;
    }
  }
  for (const entry of source.pendingEntries(section === SECTION.pending ? { ms, seq } : MIN_ID)) {
    const consumer = source.consumerName(entry.consumer);
    yield [{ ...entry, kind: 'pending', group, consumer }, [SECTION.pending, index, entry.id.ms, entry.id.seq]];
  }
}

/** A consumer group with its consumers and pending entries. */
export function* elementsOfGroup(group: ConsumerGroup): Generator<Element, void> {
  for (const [element] of groupElements(group, [SECTION.group])) yield element;
}

function ofKind<Kind extends Element['kind']>(
  elements: readonly Element[],
  kind: Kind,
): Extract<Element, { kind: Kind }>[] {
  return elements.filter((element): element is Extract<Element, { kind: Kind }> => element.kind === kind);
}

/** Adds the elements of a chunk. Throws CommandAborted if those of a stream do not continue it. */
export function addElements(collection: Collection, elements: readonly Element[], keepsNegativeZero: boolean): void {
  const values = ofKind(elements, 'value').map(({ value }) => value);
  if (collection.type === 'list') new List(collection).push('right', values);
  else if (collection.type === 'set') new MemberSet(collection).add(values);
  else if (collection.type === 'zset') addScored(collection, ofKind(elements, 'scored'), keepsNegativeZero);
  else if (collection.type === 'stream') addToStream(new Stream(collection), elements);
  else {
    const hash = new Hash(collection, 0);
    hash.batch(() => {
      for (const { expiresAtMs, field, value } of ofKind(elements, 'field')) hash.set(field, value, expiresAtMs);
    });
  }
}

function addScored(
  collection: Collection,
  members: readonly Extract<Element, { kind: 'scored' }>[],
  keepsNegativeZero: boolean,
): void {
  // The high-water marks rise first: a sorted set that counts as small would store a negative zero as zero.
  collection.setField(LENGTH_MAX_FIELD, Math.max(collection.field(LENGTH_MAX_FIELD), members.length));
  for (const { member } of members) raiseHighWaterMarks(collection, member.length);
  const set = new SortedSet(collection);
  set.keepsNegativeZero = keepsNegativeZero;
  set.add(members);
}

function addToStream(stream: Stream, elements: readonly Element[]): void {
  const entries = ofKind(elements, 'entry');
  let before = stream.lastId;
  for (const { id } of entries) before = compareIds(id, before) > 0 ? id : refuse(NOT_ASCENDING);
  stream.append(entries);
  for (const { entriesAdded, lastId, maxDeletedId } of ofKind(elements, 'counters')) {
    if (compareIds(lastId, stream.lastId) < 0) refuse(NOT_ASCENDING);
    stream.lastId = lastId;
    stream.entriesAdded = entriesAdded < stream.length ? stream.length : entriesAdded;
    stream.maxDeletedId = maxDeletedId;
  }
  const groups = new Map<string, { readonly handle: ConsumerGroup; readonly pending: PendingEntry[] }>();
  for (const element of elements) {
    if (!('group' in element)) continue;
    const name = latin1Slice(element.group, 0, element.group.length);
    const group = groups.get(name) ?? { handle: groupOf(stream, element), pending: [] };
    groups.set(name, group);
    const { handle, pending } = group;
    if (element.kind === 'group') handle.position = element;
    else if (element.kind === 'consumer') {
      const { activeMs, consumer, seenMs } = element;
      // Earlier releases store a repeated consumer twice, and all members must arrive at the same records.
      if (activeMs !== undefined) handle.seeConsumer(consumer, activeMs);
      handle.seeConsumer(consumer, seenMs, activeMs);
    } else {
      const { number } = handle.consumer(element.consumer) ?? handle.seeConsumer(element.consumer, element.deliveredMs);
      pending.push({ ...element, consumer: number });
    }
  }
  for (const { handle, pending } of groups.values()) handle.setPending(pending);
}

function groupOf({ groups }: Stream, element: Extract<Element, { group: Uint8Array }>): ConsumerGroup {
  const known = groups.get(element.group);
  return known ?? (element.kind === 'group' ? groups.create(element.group, element) : refuse(WITHOUT_GROUP));
}

function refuse(problem: string): never {
  throw new CommandAborted(`ERR The chunk has ${problem}`);
}
