/**
 * Compares a source with the cluster in bounded memory. The two sides come in different orders, so each is reduced to
 * records in a scratch store, which sorts the records of a key next to each other:
 *
 *   target:u16  key length:u24  key  0  side                      the key's type, digest and expiry
 *   target:u16  key length:u24  key  1  hash of a field  side     the expiry of that field
 *
 * An expiring field has a record of its own, because its time may differ slightly, and it may expire between the readings.
 */
import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ChunkBuilder, elementsOf, type Element } from '../../kv/collections/chunk.js';
import type { KeyString } from '../../kv/types.js';
import type { CheckpointChange } from '../../storage/storage.js';
import { beginsKey, type BackupItem, type BackupValue } from '../backup/format/items.js';
import type { ScratchStore } from './files/scratch-disk.js';

/** The records that are written to the scratch store at once. */
const BATCH = { records: 50_000, bytes: 8 * 1024 * 1024 } as const;
/** A key or field that is this close to its expiry may be absent on either side. */
const EXPIRING_MS = 1000;
/** The digest of a collection is two sums of 48 bits over the hashes of its elements, so their order is irrelevant. */
const SUM_MODULUS = 2 ** 48;
/** "HYLL". */
const HYPERLOGLOG_MAGIC = 0x48594c4c;

type Side = 's' | 't';
/** The type, the digest, the expiry, and the time at which the key or field is gone at the latest; 0 for never. Last is the digest with a stream's counters and consumers. */
type Facts = readonly [type: string, digest: string, expiresAtMs: number, goneAtMs: number, counters?: number];

/** How a key differs. `missing` is absent from the cluster, and `extra` from the source. */
export type DifferenceKind = 'missing' | 'extra' | 'type' | 'value' | 'counters' | 'expiry' | 'fields';

/** The offset of the key in a record's name. */
const KEY_AT = 5;

function u16(value: number): string {
  return String.fromCharCode(value >> 8, value & 0xff);
}

function u24(value: number): string {
  return String.fromCharCode(value >> 16) + u16(value & 0xffff);
}

/** Hashes a string, without the cached count of a HyperLogLog: in Redis, PFCOUNT changes it. */
function digestOf({ end, source, start }: BackupValue): string {
  const bytes = Buffer.from(source.buffer, source.byteOffset + start, end - start);
  const isHyperLogLog = bytes.length >= 16 && bytes.readUInt32BE() === HYPERLOGLOG_MAGIC;
  return hash('sha1', isHyperLogLog ? Buffer.from(bytes).fill(0, 8, 16) : bytes, 'base64');
}

/** The part of an element that Redis always replicates. A consumer that owns entries is compared through those. */
function replicatedPart(element: Element): Element | null {
  if (element.kind === 'consumer') return null;
  if (element.kind === 'counters') return { ...element, entriesAdded: 0, maxDeletedId: element.lastId };
  if (element.kind === 'group') return { ...element, entriesRead: null };
  return element.kind === 'pending' ? { ...element, deliveries: 0 } : element;
}

/** Reduces the items of one side to records. */
export class Recorder {
  readonly #store: ScratchStore;
  readonly #side: Side;
  readonly #hasExactTimes: boolean;
  readonly #builder = new ChunkBuilder();
  #records: CheckpointChange[] = [];
  #bytes = 0;
  #open = { count: 0, high: 0, low: 0, lastFieldMs: 0, counters: 0 };

  constructor(store: ScratchStore, side: Side, hasExactTimes: boolean) {
    this.#store = store;
    this.#side = side;
    this.#hasExactTimes = hasExactTimes;
  }

  async add(target: number, items: readonly BackupItem[]): Promise<void> {
    for (const item of items) this.#addItem(`${u16(target)}${u24(item.key.length)}${item.key}`, item);
    if (this.#records.length >= BATCH.records || this.#bytes >= BATCH.bytes) await this.flush();
  }

  async flush(): Promise<void> {
    await this.#store.write(this.#records);
    [this.#records, this.#bytes] = [[], 0];
  }

  #record(id: string, facts: Facts): void {
    this.#bytes += id.length;
    this.#records.push([`${id}${this.#side}`, Buffer.from(JSON.stringify(facts))]);
  }

  #addItem(id: string, item: BackupItem): void {
    const { chunk, values } = item;
    if (values.length > 0) {
      // The order of siblings follows the times of their writes, which a restore does not keep.
      const times = values.map(({ expiresAtMs }) => expiresAtMs ?? 0);
      const atMs = times.includes(0) ? 0 : Math.max(...times);
      this.#record(`${id}\0`, ['string', [...new Set(values.map(digestOf))].sort().join(), atMs, atMs]);
    }
    if (chunk === undefined) return;
    if (beginsKey(item)) this.#open = { count: 0, high: 0, low: 0, lastFieldMs: 0, counters: 0 };
    for (const element of elementsOf(chunk)) this.#addElement(id, element, chunk.type === 'list');
    if (!chunk.isLast) return;
    const { count, counters, high, lastFieldMs, low } = this.#open;
    const atMs = chunk.expiresAtMs ?? 0;
    const goneAtMs = count === 0 && lastFieldMs > 0 ? Math.min(lastFieldMs, atMs || Infinity) : atMs;
    this.#record(`${id}\0`, [chunk.type, `${count} ${high} ${low}`, atMs, goneAtMs, counters]);
  }

  #addElement(id: string, element: Element, isOrdered: boolean): void {
    const open = this.#open;
    // A running Redis does not list the owner of entries that XNACK has released.
    if (element.kind === 'consumer' && element.consumer.length === 0) return;
    const comparable = this.#comparable(element);
    const plain = replicatedPart(comparable);
    if (plain !== comparable) {
      this.#builder.add(comparable);
      open.counters =
        (open.counters + Number.parseInt(hash('sha1', this.#builder.take()).slice(0, 12), 16)) % SUM_MODULUS;
    }
    if (plain === null) return;
    this.#builder.add(plain);
    if (isOrdered) this.#builder.add({ kind: 'scored', member: new Uint8Array(0), score: open.count });
    const digest = hash('sha1', this.#builder.take());
    if (element.kind === 'field' && element.expiresAtMs !== undefined) {
      open.lastFieldMs = Math.max(open.lastFieldMs, element.expiresAtMs);
      return this.#record(`${id}\x01${digest}`, ['field', '', element.expiresAtMs, element.expiresAtMs]);
    }
    open.count++;
    open.high = (open.high + Number.parseInt(digest.slice(0, 12), 16)) % SUM_MODULUS;
    open.low = (open.low + Number.parseInt(digest.slice(12, 24), 16)) % SUM_MODULUS;
  }

  /** Clears what may differ between equal elements: the times that a reading derives, and the sign of a zero. */
  #comparable(element: Element): Element {
    if (element.kind === 'field') return { kind: 'field', field: element.field, value: element.value };
    if (element.kind === 'scored' && element.score === 0) return { ...element, score: 0 };
    if (element.kind === 'consumer')
      return { kind: 'consumer', group: element.group, consumer: element.consumer, seenMs: 0 };
    return element.kind === 'pending' && !this.#hasExactTimes ? { ...element, deliveredMs: 0 } : element;
  }
}

/** Yields each id with the facts of the source and of the target. */
function* joined({ reader }: ScratchStore): Generator<readonly [id: string, sides: Partial<Record<Side, Facts>>]> {
  let open: [string, Partial<Record<Side, Facts>>] | null = null;
  for (const [name, bytes] of reader.range('', null)) {
    const id = name.slice(0, -1);
    if (open?.[0] !== id) {
      if (open !== null) yield open;
      open = [id, {}];
    }
    open[1][name.at(-1) as Side] = JSON.parse(Buffer.from(bytes).toString()) as Facts;
  }
  if (open !== null) yield open;
}

function isGone(facts: Facts | undefined, nowMs: number): boolean {
  return facts === undefined || (facts[3] > 0 && facts[3] <= nowMs + EXPIRING_MS);
}

/** `gone` is a key or field that has expired on the side that still had it, or on both. */
function verdictOf(
  { s, t }: Partial<Record<Side, Facts>>,
  nowMs: number,
  toleranceMs: number,
): DifferenceKind | 'equal' | 'gone' {
  if (isGone(s, nowMs) && isGone(t, nowMs)) return 'gone';
  if (s === undefined || t === undefined) return s === undefined ? 'extra' : 'missing';
  if (s[0] !== t[0]) return 'type';
  if (s[1] !== t[1]) return 'value';
  if ((s[2] === 0) !== (t[2] === 0) || Math.abs(s[2] - t[2]) > toleranceMs) return 'expiry';
  return s[4] === t[4] ? 'equal' : 'counters';
}

export interface ComparedKey {
  readonly target: number;
  readonly key: KeyString;
  readonly verdict: DifferenceKind | 'equal';
  /** False if the source lacks the key, or its value has expired. */
  readonly isInSource: boolean;
  /** False if the cluster lacks the key, or its value has expired. */
  readonly isInTarget: boolean;
}

/** Yields each recorded key once, except those that have expired on both sides. */
export async function* comparedKeys(
  store: ScratchStore,
  nowMs: number,
  toleranceMs: number,
): AsyncGenerator<ComparedKey, void, undefined> {
  let steps = 0;
  /** The key whose expiring fields follow, and the beginning of their records. */
  let open: { readonly name: string; compared: ComparedKey } | null = null;
  for (const [id, sides] of joined(store)) {
    if (++steps % BATCH.records === 0) await nextTurn();
    const end = KEY_AT + (id.charCodeAt(2) << 16) + (id.charCodeAt(3) << 8) + id.charCodeAt(4);
    const [name, verdict] = [id.slice(0, end), verdictOf(sides, nowMs, toleranceMs)];
    if (id.length > end + 1) {
      if (open?.name === name && open.compared.verdict === 'equal' && verdict !== 'equal' && verdict !== 'gone')
        open.compared = { ...open.compared, verdict: 'fields' };
      continue;
    }
    if (open !== null) yield open.compared;
    const [target, key] = [256 * id.charCodeAt(0) + id.charCodeAt(1), name.slice(KEY_AT)];
    const [isInSource, isInTarget] = [!isGone(sides.s, nowMs), !isGone(sides.t, nowMs)];
    open = verdict === 'gone' ? null : { name, compared: { target, key, verdict, isInSource, isInTarget } };
  }
  if (open !== null) yield open.compared;
}
