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
import { beginsKey, type BackupItem, type BackupValue } from '../backup/format/items.js';
import type { KvorumClient } from '../../client/client.js';
import { ChunkBuilder, elementsOf, type Element } from '../../kv/collections/chunk.js';
import type { CheckpointChange } from '../../storage/storage.js';
import { KeySample } from '../shared/findings.js';
import { isImporterItem } from './follow/legacy/marks.js';
import { type ImportContext, type ImportSource } from './import-source.js';
import { copyKeyspace } from '../shared/cluster/keyspace-copy.js';
import { barText } from '../shared/progress.js';
import { ScratchDisk, type ScratchStore } from '../shared/files/scratch-disk.js';

const NAMES_MAX = 20;
/** The records that are written to the scratch store at once. */
const BATCH_RECORDS = 50_000;
/** A key or field that is this close to its expiry may be absent on either side. */
const EXPIRING_MS = 1000;
/** The digest of a collection is two sums of 48 bits over the hashes of its elements, so their order is irrelevant. */
const SUM_MODULUS = 2 ** 48;
/** "HYLL". */
const HYPERLOGLOG_MAGIC = 0x48594c4c;

type Side = 's' | 't';
/** The type, the digest, the expiry, and the time at which the key or field is gone at the latest; 0 for never. Last is the digest with a stream's counters and consumers. */
type Facts = readonly [type: string, digest: string, expiresAtMs: number, goneAtMs: number, counters?: number];

const KINDS = {
  missing: 'missing in the cluster',
  extra: 'only in the cluster',
  type: 'of another type',
  value: 'with another value',
  counters: 'with other idle consumers or other stream counters only, which Redis may not replicate',
  expiry: 'with another expiry',
  fields: 'with other expiring fields',
} as const;
type Kind = keyof typeof KINDS;

export interface Difference {
  readonly kind: Kind | 'library';
  readonly keyspace: string | null;
  readonly sample: KeySample;
  readonly text: string;
}

export interface Comparison {
  /** The live keys that are equal on both sides. */
  readonly equal: number;
  readonly differences: readonly Difference[];
}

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
class Recorder {
  readonly #store: ScratchStore;
  readonly #side: Side;
  readonly #hasExactTimes: boolean;
  readonly #builder = new ChunkBuilder();
  #records: CheckpointChange[] = [];
  #open = { count: 0, high: 0, low: 0, lastFieldMs: 0, counters: 0 };

  constructor(store: ScratchStore, side: Side, hasExactTimes: boolean) {
    this.#store = store;
    this.#side = side;
    this.#hasExactTimes = hasExactTimes;
  }

  async add(target: number, items: readonly BackupItem[]): Promise<void> {
    for (const item of items)
      if (!isImporterItem(item)) this.#addItem(`${u16(target)}${u24(item.key.length)}${item.key}`, item);
    if (this.#records.length >= BATCH_RECORDS) await this.flush();
  }

  async flush(): Promise<void> {
    await this.#store.write(this.#records);
    this.#records = [];
  }

  #record(id: string, facts: Facts): void {
    this.#records.push([`${id}${this.#side}`, Buffer.from(JSON.stringify(facts))]);
  }

  #addItem(id: string, item: BackupItem): void {
    const {
      chunk,
      values: [value],
    } = item;
    if (value !== undefined) {
      const atMs = value.expiresAtMs ?? 0;
      this.#record(`${id}\0`, ['string', digestOf(value), atMs, atMs]);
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

/** `gone` is a key or field that has expired on the side that still had it, or on both. */
function verdictOf(
  { s, t }: Partial<Record<Side, Facts>>,
  nowMs: number,
  toleranceMs: number,
): Kind | 'equal' | 'gone' {
  const isGone = (facts: Facts | undefined): boolean =>
    facts === undefined || (facts[3] > 0 && facts[3] <= nowMs + EXPIRING_MS);
  if (isGone(s) && isGone(t)) return 'gone';
  if (s === undefined || t === undefined) return s === undefined ? 'extra' : 'missing';
  if (s[0] !== t[0]) return 'type';
  if (s[1] !== t[1]) return 'value';
  if ((s[2] === 0) !== (t[2] === 0) || Math.abs(s[2] - t[2]) > toleranceMs) return 'expiry';
  return s[4] === t[4] ? 'equal' : 'counters';
}

async function judge(store: ScratchStore, { targets, toleranceMs }: ImportSource, nowMs: number): Promise<Comparison> {
  const samples = targets.map(() => new Map<Kind, KeySample>());
  let [equal, steps] = [0, 0];
  /** The beginning of the records of a key that is equal so far. */
  let equalKey: string | null = null;
  for (const [id, sides] of joined(store)) {
    if (++steps % BATCH_RECORDS === 0) await nextTurn();
    const end = KEY_AT + (id.charCodeAt(2) << 16) + (id.charCodeAt(3) << 8) + id.charCodeAt(4);
    const isField = id.length > end + 1;
    if (isField && id.slice(0, end) !== equalKey) continue;
    const verdict = verdictOf(sides, nowMs, toleranceMs);
    if (!isField) equalKey = verdict === 'equal' ? id.slice(0, end) : null;
    if (!isField && verdict === 'equal') equal++;
    if (verdict === 'equal' || verdict === 'gone') continue;
    if (isField) [equal, equalKey] = [equal - 1, null];
    const [kind, kinds] = [isField ? 'fields' : verdict, samples[256 * id.charCodeAt(0) + id.charCodeAt(1)]] as const;
    const sample = kinds?.get(kind) ?? new KeySample(NAMES_MAX);
    kinds?.set(kind, sample);
    sample.add(id.slice(KEY_AT, end));
  }
  const differences = targets.flatMap(({ view: { keyspace } }, at) =>
    [...(samples[at] ?? [])].map(([kind, sample]) => {
      const text = sample.textOf({ subject: KINDS[kind], because: ` in keyspace ${keyspace}` });
      // The JSON reports a counter that differs as a value.
      return { kind: kind === 'counters' ? 'value' : kind, keyspace, sample, text };
    }),
  );
  return { equal, differences };
}

async function compareLibraries(client: KvorumClient, { libraries }: ImportSource): Promise<readonly Difference[]> {
  const loaded = libraries.length === 0 ? [] : await client.functionLibraries();
  const sample = new KeySample(NAMES_MAX);
  for (const { code, name } of libraries) {
    if (!loaded.some((each) => Buffer.compare(each.code, code) === 0)) sample.add(name);
  }
  const text = sample.textOf({ subject: 'function libraries missing in the cluster, or with other code' });
  return sample.count === 0 ? [] : [{ kind: 'library', keyspace: null, sample, text }];
}

/** Compares the keys and libraries of a source with those of its targets. Writes nothing to the cluster. */
export async function compare(
  client: KvorumClient,
  source: ImportSource,
  { nowMs, progress, targets: { exclusions } }: ImportContext,
): Promise<Comparison> {
  const { targets, toleranceMs } = source;
  const disk = await ScratchDisk.create();
  try {
    const store = disk.newStore();
    const [ofSource, ofTarget] = [
      new Recorder(store, 's', toleranceMs === 0),
      new Recorder(store, 't', toleranceMs === 0),
    ];
    for await (const { done, items, target } of source.pages()) {
      await ofSource.add(targets.indexOf(target), items);
      progress.show(() => `${barText(done)} reading the source`);
    }
    await ofSource.flush();
    for (const [at, { exists, view }] of targets.entries()) {
      let keys = 0;
      for await (const items of exists ? copyKeyspace(client, view) : []) {
        await ofTarget.add(
          at,
          items.filter(({ key }) => !exclusions.has(key)),
        );
        keys += items.filter(beginsKey).length;
        progress.show(() => `reading keyspace ${view.keyspace}: ${keys} keys`);
      }
    }
    await ofTarget.flush();
    const { differences, equal } = await judge(store, source, nowMs());
    return { equal, differences: [...differences, ...(await compareLibraries(client, source))] };
  } finally {
    await disk.close();
  }
}
