/** The keys in which one keyspace differs from its past state. They are on disk, since after a flush they are all keys. */
import { Buffer } from 'node:buffer';
import { valueOf } from '../../commands/arguments.js';
import { parseRecord } from '../../kv/move-record.js';
import { PRIVATE } from '../../kv/private-records.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import type { ReplayedPartition, ReplayedWrite } from '../archive/replayed-partition.js';
import { ItemWriter, readItems, type BackupItem } from '../backup/format/items.js';
import type { ScratchMap } from './scratch-map.js';
import { bytesOf, isLock, isSame, itemsOf, liveAt, pagesOf, readIn } from './values.js';

export interface DifferenceOptions {
  readonly keyspace: string;
  readonly prefix: KeyString;
  /** The partitions at the wanted time; none if the keyspace did not exist. */
  readonly past: readonly ReplayedPartition[];
  /** The keys that a MOVE had in transit at that time, each with its value if it belongs here, and otherwise with null. */
  readonly moved: ReadonlyMap<KeyString, CopiedKey | null>;
  /** The partitions at the end of the archive. */
  readonly present: () => readonly ReplayedPartition[];
  readonly map: ScratchMap;
  /** Reports that a page of keys was compared. */
  readonly onCompared: (keys: number) => void;
}

/** A key that a rewind has to write. */
export interface Differing {
  readonly key: KeyString;
  /** Null if the key is to be deleted. A collection of one chunk may come as that item. */
  readonly wanted: CopiedKey | null;
  /** The last chunk of a collection whose other chunks are staged. */
  readonly staged?: BackupItem | undefined;
}

/**
 * The note of a key is empty, or has an item. That is the last chunk of a staged collection, or else the whole past value of a key that
 * is known to differ, which spares the pause two lookups. Its revision is then the number of the comparison that has found it.
 */
const UNKNOWN = new Uint8Array(0);
/** A longer value takes more time to send than to look up. */
const NOTED_BYTES_MAX = 4096;
const STAGED = 0;

/** Compares both states once, and from then on only notes the keys that the present state changes. */
export class Difference {
  readonly keyspace: string;
  /** The collections of several chunks among the noted keys, until the rewind takes them to stage them. */
  readonly large: KeyString[] = [];
  readonly #options: DifferenceOptions;
  /** The partitions whose keys were compared, and whose changes are noted since. */
  readonly #compared = new WeakSet<ReplayedPartition>();
  readonly #writer = new ItemWriter();
  #comparisons = 0;

  constructor(options: DifferenceOptions) {
    this.keyspace = options.keyspace;
    this.#options = options;
  }

  past(key: KeyString): CopiedKey | null {
    const { moved, past } = this.#options;
    return moved.has(key) ? (moved.get(key) ?? null) : readIn(past, key);
  }

  #set(key: KeyString, item: BackupItem | null): void {
    if (item !== null) this.#writer.add(item);
    this.#options.map.set(`${this.keyspace}\0${key}`, item === null ? UNKNOWN : this.#writer.take());
  }

  /** Notes a key that may differ. */
  #note(key: KeyString): void {
    const note = this.#options.map.get(`${this.keyspace}\0${key}`);
    const [item] = note === undefined ? [] : readItems(note);
    if (note !== undefined && (item?.revision ?? STAGED) === STAGED) return;
    this.#set(key, null);
    const wanted = this.past(key);
    const [first] = wanted === null || 'values' in wanted ? [] : wanted.chunks();
    if (first?.isLast === false) this.large.push(key);
  }

  /** Notes a key that differs from `stored`. */
  #noteDiffering(wanted: CopiedKey, stored: CopiedKey | null): void {
    const [item] = itemsOf(wanted, this.#comparisons);
    const expires = ('values' in wanted ? wanted.values : [wanted]).some(({ expiresAtMs }) => expiresAtMs !== null);
    const isPlain = !expires && !isLock(wanted) && !isLock(stored);
    if (isPlain && item !== undefined && item.chunk?.isLast !== false && bytesOf(item) <= NOTED_BYTES_MAX)
      this.#set(wanted.key, item);
    else this.#note(wanted.key);
  }

  onStaged(last: BackupItem): void {
    this.#set(last.key, { ...last, revision: STAGED });
  }

  /** Applies a batch to a present partition. */
  apply(partition: ReplayedPartition, payload: Uint8Array): void {
    if (!this.#compared.has(partition)) return partition.apply(payload);
    const note = ({ changes, isFlush }: ReplayedWrite): void => {
      if (isFlush) this.#compared.delete(partition);
      for (const { key } of changes) if (key.startsWith(this.#options.prefix)) this.#note(key);
    };
    for (const writes of partition.steps(payload)) writes.forEach(note);
  }

  /** Compares the states, unless the changes of every present partition were noted since the last comparison. */
  async compare(): Promise<void> {
    const { map, moved, onCompared, past, prefix } = this.#options;
    const present = this.#options.present();
    if (present.length > 0 && present.every((partition) => this.#compared.has(partition))) return;
    this.#comparisons++;
    const walk = async (partitions: readonly ReplayedPartition[], look: (value: CopiedKey) => void): Promise<void> => {
      for (const partition of partitions) {
        for await (const page of pagesOf(partition, prefix)) {
          page.forEach(look);
          onCompared(page.length);
          if (map.isFull) await map.flush();
        }
      }
    };
    await walk(past, (value) => {
      const stored = readIn(present, value.key);
      if (!isSame(value, stored, false)) this.#noteDiffering(value, stored);
    });
    await walk(present, ({ key }) => readIn(past, key) === null && this.#note(key));
    for (const key of moved.keys()) if (key.startsWith(prefix)) this.#note(key);
    for (const partition of present) this.#compared.add(partition);
  }

  /** Yields the keys that differ at `nowMs`, after a flush of the map. A key that is a lock now stays, since its holder relies on it. */
  *keys(nowMs: number): Generator<Differing, void, undefined> {
    const present = this.#options.present();
    for (const [key, bytes] of this.#options.map.under(`${this.keyspace}\0`)) {
      const [item] = readItems(bytes);
      if (item?.revision === this.#comparisons) {
        yield { key, wanted: item };
        continue;
      }
      const [stored, wanted] = [readIn(present, key), liveAt(this.past(key), nowMs)];
      const staged = item?.revision === STAGED ? item : undefined;
      if (isLock(stored)) continue;
      // Comparing a staged collection would take as long as staging it has.
      if (staged !== undefined || !isSame(wanted, liveAt(stored, nowMs), false)) yield { key, wanted, staged };
    }
  }

  /** The private records of the MOVE commands that are under way. A sweep would finish them after the rewind, with their abandoned keys. */
  moves(): readonly string[] {
    const records = this.#options.present().flatMap(({ reader }) => reader?.unsettledRecords?.(Infinity) ?? []);
    return records.flatMap(([name, item]) => {
      const key = name.startsWith(PRIVATE.move)
        ? parseRecord(Buffer.from(valueOf(item)).toString())?.move.key
        : undefined;
      return key?.startsWith(this.#options.prefix) === true
        ? [name, PRIVATE.value + name.slice(PRIVATE.move.length)]
        : [];
    });
  }
}
