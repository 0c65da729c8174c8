/**
 * Reads and writes single elements of a hash, set, sorted set or stream by name, for an undo. The log holds both the names and
 * the values, so their encodings never change:
 *
 *     name    'm' field or member | 'i' id of an entry | 'g' name of a consumer group
 *     value   (varint length | the elements of a chunk)…       one element, or a group with its consumers and pending entries
 */
import { latin1Slice, latin1ToBytes } from '../../../native-like/bytes/index.js';
import { LIMITS } from '../../base/limits.js';
import { ByteReader } from '../byte-reader.js';
import { ByteWriter } from '../byte-writer.js';
import { DECIMAL_CHARACTERS_MAX, parseDecimal, type Decimal } from '../decimal.js';
import type { CollectionType } from '../types.js';
import { addElements, elementsOfGroup, fieldElement } from './chunk-copy.js';
import { ChunkBuilder, elementsOf, sizeProblemOf, type Element } from './chunk.js';
import type { Collection } from './collection.js';
import { Hash } from './hash.js';
import { MemberSet } from './set.js';
import { SortedSet } from './sorted-set.js';
import { compareIds, encodeId, ID_BYTES, plus, readId, type StreamId } from './stream-id.js';
import { Stream } from './stream.js';

/** The types whose elements have names. Those of a list have only positions. */
export type NamedType = Exclude<CollectionType, 'list'>;
export const NAMED_TYPES: readonly NamedType[] = ['hash', 'set', 'zset', 'stream'];

/** A byte string. */
export type ElementName = string;

/** The first character of a name. */
export const NAME = { member: 'm', entry: 'i', group: 'g' } as const;
/** Stands for the expiry of the key, which an undo treats like an element. Its value is the time as a decimal number. */
export const EXPIRY_NAME: ElementName = 't';

export function nameOf(kind: keyof typeof NAME, bytes: Uint8Array): ElementName {
  return NAME[kind] + latin1Slice(bytes, 0, bytes.length);
}

export function entryName(id: StreamId): ElementName {
  return nameOf('entry', encodeId(id));
}

/** The name of an element, or of its consumer group. The counters of a stream have none. */
export function nameOfElement(element: Element): ElementName {
  if (element.kind === 'entry') return entryName(element.id);
  if (element.kind === 'counters') return '';
  if ('group' in element) return nameOf('group', element.group);
  return nameOf(
    'member',
    element.kind === 'field' ? element.field : element.kind === 'value' ? element.value : element.member,
  );
}

export function bytesOfName(name: ElementName): Uint8Array {
  return latin1ToBytes(name.slice(1));
}

const [builder, writer] = [new ChunkBuilder(), new ByteWriter()];

export function encodeValue(elements: Iterable<Element>): Uint8Array {
  const endChunk = (): void => {
    const chunk = builder.take();
    writer.varint(chunk.length);
    writer.bytes(chunk, 0, chunk.length);
  };
  // Reading may throw, which must not leave bytes in the shared buffers.
  for (const element of Array.from(elements)) while (!builder.add(element)) endChunk();
  endChunk();
  return writer.take();
}

/** Throws DecodeError. */
export function decodeValue(type: NamedType, value: Uint8Array): readonly Element[] {
  const chunks: Element[][] = [];
  for (const reader = new ByteReader(value); !reader.done;)
    chunks.push(elementsOf({ type, elements: value.subarray(reader.take(reader.varint()), reader.at) }));
  return chunks.flat();
}

/** The expiry of a field; Infinity for any other value. */
export function expiryOfElement(type: NamedType, value: Uint8Array | null): number {
  const [element] = type === 'hash' && value !== null ? decodeValue(type, value) : [];
  return (element?.kind === 'field' ? element.expiresAtMs : undefined) ?? Infinity;
}

/** Whether `writeElements` can give the value to an element of this name. Throws DecodeError. */
export function isValueOf(type: NamedType, name: ElementName, value: Uint8Array | null): boolean {
  const isEntry = name.startsWith(NAME.entry) && name.length === 1 + ID_BYTES;
  if (type === 'stream' ? !isEntry && !name.startsWith(NAME.group) : !name.startsWith(NAME.member)) return false;
  if (value === null) return true;
  const [first, ...rest] = decodeValue(type, value);
  const isNamed = (element: Element): boolean =>
    nameOfElement(element) === name && sizeProblemOf(element, LIMITS.valueBytesCeiling) === null;
  if (first === undefined || first.kind === 'consumer' || first.kind === 'pending' || !isNamed(first)) return false;
  return rest.every((element) => 'consumer' in element && isNamed(element));
}

/** Returns null for an absent element, and for a field that has expired by `nowMs`. */
export function readElement(collection: Collection | null, name: ElementName, nowMs: number): Uint8Array | null {
  const bytes = bytesOfName(name);
  if (collection === null) return null;
  if (collection.type === 'hash') {
    const entry = new Hash(collection, 0).find(bytes);
    return entry === null || (entry.expiresAtMs ?? Infinity) <= nowMs ? null : encodeValue([fieldElement(entry)]);
  }
  if (collection.type === 'set')
    return new MemberSet(collection).has(bytes) ? encodeValue([{ kind: 'value', value: bytes }]) : null;
  if (collection.type === 'zset') {
    const score = new SortedSet(collection).scoreOf(bytes);
    return score === null ? null : encodeValue([{ kind: 'scored', member: bytes, score }]);
  }
  const stream = new Stream(collection);
  if (name.startsWith(NAME.group)) {
    const group = stream.groups.get(bytes);
    return group && encodeValue(elementsOfGroup(group));
  }
  const entry = stream.get(readId(bytes));
  return entry && encodeValue([{ kind: 'entry', id: entry.id, fields: entry.fields }]);
}

/** Gives elements with distinct names their values, of which null removes one. Throws DecodeError. */
export function writeElements(
  collection: Collection,
  values: readonly (readonly [name: ElementName, value: Uint8Array | null])[],
): void {
  const type = collection.type as NamedType;
  const added = values.flatMap(([, value]) => (value === null ? [] : decodeValue(type, value)));
  if (type === 'stream') {
    const stream = new Stream(collection);
    for (const [name] of values) {
      if (name.startsWith(NAME.group)) stream.groups.get(bytesOfName(name))?.destroy();
      else stream.delete(readId(bytesOfName(name)));
    }
    stream.insert(added.filter((element) => element.kind === 'entry'));
    const ofGroups = added.filter((element) => 'group' in element);
    addElements(collection, ofGroups, true);
    return coverGroups(new Stream(collection));
  }
  // The removals come last, because a sorted set that has lost all members can only be stored.
  addElements(collection, added, true);
  const removed = values.flatMap(([name, value]) => (value === null ? [bytesOfName(name)] : []));
  if (type === 'set') new MemberSet(collection).delete(removed);
  else if (type === 'zset') new SortedSet(collection).remove(removed);
  else {
    const hash = new Hash(collection, 0);
    hash.batch(() => removed.forEach((field) => hash.delete(field)));
  }
}

/** A stream that was created anew has lower counters than its restored groups, whose lag would be negative, and which would miss new entries. */
function coverGroups(stream: Stream): void {
  for (const { position } of stream.groups) {
    const { entriesRead, lastDeliveredId } = position;
    if (entriesRead === null) continue;
    const added = plus(entriesRead, stream.countAfter(lastDeliveredId, Infinity));
    if (added > stream.entriesAdded) stream.entriesAdded = added;
    if (compareIds(lastDeliveredId, stream.lastId) > 0) stream.lastId = lastDeliveredId;
  }
}

/** The number in a string; null if there is none. */
export function numberIn(bytes: Uint8Array): Decimal | null {
  return bytes.length > DECIMAL_CHARACTERS_MAX ? null : parseDecimal(latin1Slice(bytes, 0, bytes.length));
}

/** The number of a field or a score, and 0 for an absent one; null if the element can be no counter. */
export function numberOfElement(type: NamedType, value: Uint8Array | null): Decimal | null {
  if (type !== 'hash' && type !== 'zset') return null;
  const [element] = value === null ? [] : decodeValue(type, value);
  if (element?.kind === 'field') return numberIn(element.value);
  return element?.kind === 'scored' ? parseDecimal(String(element.score)) : 0n;
}
