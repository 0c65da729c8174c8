/** What an undo knows about each key that a selected write has changed. It is on disk, since a flush selects every key. */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import type { Author } from '../../base/author.js';
import { ByteReader } from '../../kv/byte-reader.js';
import { ByteWriter } from '../../kv/byte-writer.js';
import type { CollectionChunk } from '../../kv/collections/chunk.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { ItemWriter, readItems, type BackupItem } from '../backup/format/items.js';
import type { ScratchMap } from './scratch-map.js';
import { itemsOf } from './values.js';

/** Why a key stays as it is. */
export const REASONS = [
  /** Somebody else has written it since the first selected write. */
  'written',
  /** One of its transactions has also written a key outside the prefix. */
  'outside_prefix',
  /** It is a lock now. */
  'lock',
  /** Its keyspace has no conditional writes. */
  'no_leader',
  /** Another key of its transactions stays. */
  'transaction',
  /** The keys of its transactions are in several partitions now, or exceed the limits of a request. */
  'apart',
  'too_large',
] as const;
export type Reason = (typeof REASONS)[number];

export interface Obstacle {
  readonly reason: Reason;
  /** The write in the way, if the archive has it. */
  readonly timeMs?: number | undefined;
  readonly author?: Author | null | undefined;
}

export interface Entry {
  readonly key: KeyString;
  /** The time of the first selected write, and its number among all writes of the replay. */
  readonly firstMs: number;
  readonly firstOrdinal: number;
  /** The revision that the selected writes have left; 0 if the key is absent. */
  readonly revision: number;
  /** The key's transactions, as a member of the union-find; 0 if each of its writes had no other key. */
  readonly group: number;
  readonly obstacle: Obstacle | null;
}

/** The keys that transactions have tied together. They may be iterated several times, and need not fit in memory. */
export type Group = () => Iterable<Entry>;

const NUMBER_DIGITS = 10;

function padded(number: number): string {
  return String(number).padStart(NUMBER_DIGITS, '0');
}

function decodeEntry(key: KeyString, bytes: Uint8Array): Entry {
  const reader = new ByteReader(bytes);
  const [firstMs, firstOrdinal, revision, group] = [reader.varint(), reader.varint(), reader.varint(), reader.varint()];
  if (reader.done) return { key, firstMs, firstOrdinal, revision, group, obstacle: null };
  const [reason, timeMs] = [REASONS[reader.varint()] as Reason, reader.varint()];
  const author = latin1Slice(bytes, reader.at, bytes.length) || null;
  return { key, firstMs, firstOrdinal, revision, group, obstacle: { reason, timeMs: timeMs || undefined, author } };
}

/** The map's keys begin with a letter for their kind, and the keyspace: `e` entries, `v` saved values, `g` the members of groups. */
export class UndoLedger {
  readonly #map: ScratchMap;
  readonly #writer = new ByteWriter();
  readonly #items = new ItemWriter();
  /** The union-find of groups, outside the heap. */
  #parents = new Uint32Array(1024);
  #groups = 0;

  constructor(map: ScratchMap) {
    this.#map = map;
  }

  get(keyspace: string, key: KeyString): Entry | null {
    const bytes = this.#map.get(`e${keyspace}\0${key}`);
    return bytes === undefined ? null : decodeEntry(key, bytes);
  }

  set(keyspace: string, { firstMs, firstOrdinal, group, key, obstacle, revision }: Entry): void {
    const writer = this.#writer;
    for (const number of [firstMs, firstOrdinal, revision, group]) writer.varint(number);
    if (obstacle !== null) {
      writer.varint(REASONS.indexOf(obstacle.reason));
      writer.varint(obstacle.timeMs ?? 0);
      writer.text(obstacle.author ?? '');
    }
    this.#map.set(`e${keyspace}\0${key}`, writer.take());
  }

  async flushIfFull(): Promise<void> {
    if (this.#map.isFull) await this.#map.flush();
  }

  /** Saves what a key held before its first selected write. */
  async save(keyspace: string, value: CopiedKey): Promise<void> {
    for (const item of itemsOf(value, 0)) {
      this.#items.add(item);
      this.#map.set(`v${keyspace}\0${padded(item.chunk?.index ?? 0)}${value.key}`, this.#items.take());
      await this.flushIfFull();
    }
  }

  #savedItem(keyspace: string, key: KeyString, index: number): BackupItem | undefined {
    const [item] = readItems(this.#map.get(`v${keyspace}\0${padded(index)}${key}`) ?? new Uint8Array(0));
    return item;
  }

  /** Returns null if the key was absent. */
  saved(keyspace: string, key: KeyString): CopiedKey | null {
    const first = this.#savedItem(keyspace, key, 0);
    if (first?.chunk === undefined) return first ?? null;
    const chunkAt = (index: number): CollectionChunk | undefined => this.#savedItem(keyspace, key, index)?.chunk;
    function* chunks(): Generator<CollectionChunk> {
      for (let [index, chunk] = [0, chunkAt(0)]; chunk !== undefined; chunk = chunkAt(++index)) yield chunk;
    }
    return { key, revision: 0, type: first.chunk.type, expiresAtMs: first.chunk.expiresAtMs, chunks };
  }

  #rootOf(group: number): number {
    const parents = this.#parents;
    let root = group;
    while (parents[root] !== 0) root = parents[root] as number;
    if (root !== group) parents[group] = root;
    return root;
  }

  /** Joins the groups, of which 0 stands for none, and returns the joint one. */
  join(groups: readonly number[]): number {
    const roots = new Set(groups.flatMap((group) => (group === 0 ? [] : this.#rootOf(group))));
    // The oldest group stays the root, so a transaction that joins a large group adds no level to it.
    const root = [...roots].reduce((lowest, each) => Math.min(lowest, each), this.#groups + 1);
    if (root > this.#groups && ++this.#groups === this.#parents.length) {
      const parents = new Uint32Array(2 * this.#groups);
      parents.set(this.#parents);
      this.#parents = parents;
    }
    for (const other of roots) if (other !== root) this.#parents[other] = root;
    return root;
  }

  /** Yields the groups of a keyspace. A key without a group is one by itself. */
  async *groupsOf(keyspace: string): AsyncGenerator<Group, void, undefined> {
    const map = this.#map;
    const entryOf = (key: KeyString): Entry => this.get(keyspace, key) as Entry;
    await map.flush();
    for (const [key, bytes] of map.under(`e${keyspace}\0`)) {
      const { group } = decodeEntry(key, bytes);
      if (group === 0) yield () => [entryOf(key)];
      else map.set(`g${keyspace}\0${padded(this.#rootOf(group))}\0${key}`, new Uint8Array(0));
      await this.flushIfFull();
    }
    await map.flush();
    let last = '';
    for (const [name] of map.under(`g${keyspace}\0`)) {
      const root = name.slice(0, NUMBER_DIGITS);
      if (root === last) continue;
      last = root;
      yield function* () {
        for (const [key] of map.under(`g${keyspace}\0${root}\0`)) yield entryOf(key);
      };
    }
  }
}
