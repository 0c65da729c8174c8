/**
 * The pages by which the copies of a merging group are compared. As in ../dotted/page-digest.ts, each lists pairs of an
 * identity and the contents that follow from it, so members need no common version vector:
 *
 * - A key's last writes stand for its whole history. They determine its values, and the members in each span of a collection.
 * - A register's stamps determine its element's value, which can so be compared while the key is being written.
 *
 * A page starts at `i<key>` among the plain items, and then at `k<collection> <cursor><generation> <key>`. The generation is
 * `,<ordinal>,<seq>,<origin>`, or empty for generation 0.
 */
import type { OriginId } from '../../base/brand.js';
import { digestPage } from '../dotted/page-digest.js';
import type { DottedState } from '../dotted/state.js';
import { Hasher } from '../hasher.js';
import { PageHasher, preparePage, type PageDigest } from '../page-digest.js';
import type { KeyString } from '../types.js';
import { generationsOf } from './archive.js';
import type { MergedCollection } from './collection.js';
import { deadlineOf, partCount, sketchOf, stringOf, type Generation } from './generation.js';
import { GENERATION_0, isSameId, type GenerationId } from './generation-id.js';
import { isEmptyKey, valueBytesOf, type MergedKey } from './key.js';
import { recordsOf } from './pinned-keys.js';
import type { Register } from './register.js';
import { registersOf } from './sketches.js';
import type { Stamped } from './stamp.js';
import type { MergedState } from './state.js';

/** The elements of a span. A page ends only between spans, and a value may have megabytes. */
const SPAN_ELEMENTS = 4;
/** The cost of an element's lookups in the checkpoint, as a number of hashed bytes. Uncounted, they let a page outlast an election timeout. */
const LOOKUP_BYTES = 1024;

type Fact = string | number | Uint8Array;

/** A position within a key. */
interface Place {
  readonly id: GenerationId;
  readonly part: number;
  readonly cursor: number;
}

const KEY_START: Place = { id: GENERATION_0, part: 0, cursor: 0 };
const START = /^k(\d) (\d{1,10})(?:,(\d{1,15}),(\d{1,15}),(\S{1,255}))? (.*)$/s;

/** Hashes the page at `start`; null while the memtables are not sorted. Throws `checkpoint_corrupt`. */
export function digestMergedPage(plain: DottedState, state: MergedState, start: string): PageDigest | null {
  const [, part, cursor, ordinal, seq, origin, first] = START.exec(start) ?? [];
  if (first === undefined) {
    const page = digestPage(plain, start.slice(1));
    return page && { ...page, next: page.next === null ? 'k0 0 ' : `i${page.next}` };
  }
  if (!preparePage(state.keys) || !preparePage(state.store.layers)) return null;
  const hasher = new PageHasher();
  const id =
    origin === undefined ? GENERATION_0 : { origin: origin as OriginId, seq: Number(seq), ordinal: Number(ordinal) };
  for (const next of hashFrom(hasher, state, first, { id, part: Number(part), cursor: Number(cursor) })) {
    if (hasher.isFull) return hasher.page(next);
  }
  return hasher.page(null);
}

/** Hashes keys and spans, and yields each place at which the next page could start. */
function* hashFrom(hasher: PageHasher, state: MergedState, first: KeyString, from: Place): Generator<string> {
  for (const [key, read] of recordsOf(state.keys, valueBytesOf, first)) {
    yield `k0 0 ${key}`;
    const stored = state.keys.cached(key) ?? read;
    if (isEmptyKey(stored)) hasher.charge(key.length);
    else yield* hashKey(hasher, state, [key, stored], key === first ? from : KEY_START);
  }
}

function* hashKey(
  hasher: PageHasher,
  state: MergedState,
  [key, stored]: readonly [KeyString, MergedKey],
  from: Place,
): Generator<string> {
  const writes = stored.writes.map(stampText).sort();
  for (const generation of generationsOf(state.elements, key, stored, from.id)) {
    if (partCount(generation) === 0) continue;
    const { id } = generation;
    const name = id === GENERATION_0 ? '' : `,${id.ordinal},${id.seq},${id.origin}`;
    let { cursor, part } = isSameId(id, from.id) ? from : KEY_START;
    yield `k${part} ${cursor}${name} ${key}`;
    const collections = generation.collections.map((each) => state.open(key, each));
    const names = id === GENERATION_0 ? [key] : [key, name];
    const identity = { key: hashOf(names), history: hashOf([...names, ...writes]) };
    list(hasher, [identity.history], [key, ...contentsOf(generation, collections)]);
    while (part < collections.length) {
      cursor = hashSpan(hasher, identity, collections[part] as MergedCollection, cursor);
      if (cursor === 0) part++;
      if (part < collections.length) yield `k${part} ${cursor}${name} ${key}`;
    }
  }
}

function contentsOf(generation: Generation, collections: readonly MergedCollection[]): readonly Fact[] {
  const sketch = sketchOf([generation]);
  const lengths = collections.flatMap(({ length, type }) => [type, length]);
  return [
    deadlineOf(generation),
    stringOf([generation]) ?? 1,
    sketch === undefined ? 1 : registersOf(sketch),
    ...lengths,
  ];
}

/** Returns the cursor of the next span; 0 after the last one. */
function hashSpan(
  hasher: PageHasher,
  { history, key }: Readonly<Record<'history' | 'key', number>>,
  collection: MergedCollection,
  from: number,
): number {
  const { type } = collection;
  const { cursor, entries } = collection.page(from, SPAN_ELEMENTS);
  const elements = entries.map(([member, register]) =>
    list(hasher, [key, type, member, ...stampsOf(register)], [member, collection.find(member) ?? 1]),
  );
  hasher.charge(entries.length * LOOKUP_BYTES);
  // Large registers end a span early, and their sizes differ between members.
  list(hasher, [history, type, from, entries.length], elements);
  return cursor;
}

function stampText({ stamp: { counter, origin, seq, wallMs } }: Stamped): string {
  return `${origin} ${seq} ${counter} ${wallMs}`;
}

function stampsOf({ assignments, shares }: Register): readonly string[] {
  return [
    ...assignments.map(stampText),
    ...shares.map((share) => `${stampText(share)} ${share.removed.seq} ${share.folded}`),
  ].sort();
}

/** Adds a pair to the page, and returns the hash of its contents. */
function list(hasher: PageHasher, identity: readonly Fact[], contents: readonly Fact[]): number {
  const pair = [hashOf(identity), hashOf(contents)] as const;
  hasher.versions.push(...pair);
  for (const hash of pair) hasher.number(hash);
  hasher.charge(contents.reduce<number>((bytes, fact) => bytes + (typeof fact === 'number' ? 0 : fact.length), 0));
  return pair[1];
}

function hashOf(facts: readonly Fact[]): number {
  const hasher = new Hasher();
  for (const fact of facts) {
    if (typeof fact === 'string') hasher.text(fact);
    else if (typeof fact === 'number') hasher.number(fact);
    else hasher.bytes(fact);
  }
  return hasher.uint53();
}
