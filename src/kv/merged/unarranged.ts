/** Reads a key without arranging it, and so without a write to its state. */
import { ChunkBuilder, type CollectionChunk, type Element } from '../collections/chunk.js';
import type { CollectionType, Item, KeyString } from '../types.js';
import { Archive } from './archive.js';
import type { MergedCollection, RegisterEntry } from './collection.js';
import { scoreOf } from './fields.js';
import type { Generation } from './generation.js';
import { itemOf, layoutOf, NO_KEY, shownOf, type MergedKey } from './key.js';
import { combined, shownValue } from './register.js';
import type { MergedState } from './state.js';

function shownAt(
  state: MergedState,
  key: KeyString,
  { archive, generations }: MergedKey,
  nowMs: number,
): readonly Generation[] {
  if (archive === null) return shownOf(generations, nowMs);
  const live = new Archive(state.elements, key, archive).expiring(nowMs, Infinity, Infinity);
  return shownOf([...generations, ...live], nowMs);
}

/** The item that a key shows, except that a collection which is not arranged has the header of one generation. */
export function outlineOf(state: MergedState, key: KeyString, stored: MergedKey, nowMs: number): Item | null {
  const shown = shownAt(state, key, stored, nowMs);
  return itemOf(stored, shown, () => layoutOf(stored, shown) ?? shown[0]?.collections[0]) ?? null;
}

/** Yields the chunks of the collection that a key shows, in a state that does not change. */
export function* chunksOfGenerations(
  state: MergedState,
  key: KeyString,
  nowMs: number,
  head: Pick<CollectionChunk, 'expiresAtMs' | 'type'>,
): Generator<CollectionChunk, void> {
  const shown = shownAt(state, key, state.keys.find(key) ?? NO_KEY, nowMs);
  const stored = shown.flatMap(({ collections }) => collections.slice(0, 1));
  let [builder, index] = [new ChunkBuilder(), 0];
  for (const entry of mergedEntries(stored.map((each) => state.open(key, each)))) {
    const element = elementOf(head.type, entry);
    while (!builder.add(element)) {
      yield { ...head, index: index++, isLast: false, elements: builder.take() };
      builder = new ChunkBuilder();
    }
  }
  yield { ...head, index, isLast: true, elements: builder.take() };
}

function elementOf(type: CollectionType, [member, register]: RegisterEntry): Element {
  if (type === 'set') return { kind: 'value', value: member };
  const value = shownValue(register);
  return type === 'hash' ? { kind: 'field', field: member, value } : { kind: 'scored', member, score: scoreOf(value) };
}

interface Head {
  readonly collection: MergedCollection;
  readonly identity: string;
  readonly entry: RegisterEntry;
  readonly rest: Iterator<RegisterEntry>;
}

/** The next entry of a collection; none after its last. */
function headOf(collection: MergedCollection, rest: Iterator<RegisterEntry>): Head[] {
  const next = rest.next();
  if (next.done === true) return [];
  return [{ collection, identity: collection.identityOf(next.value[0]), entry: next.value, rest }];
}

/** Merges the register tables, which are all sorted by identity. */
function* mergedEntries(collections: readonly MergedCollection[]): Generator<RegisterEntry> {
  for (let heads = collections.flatMap((each) => headOf(each, each.entries())); heads.length > 0;) {
    const lowest = heads.reduce((a, b) => (b.identity < a.identity ? b : a));
    const equal = heads.filter(({ identity }) => identity === lowest.identity);
    yield [lowest.entry[0], combined(equal.map(({ collection, entry }) => collection.resolved(...entry)))];
    heads = heads.flatMap((head) => (equal.includes(head) ? headOf(head.collection, head.rest) : head));
  }
}
