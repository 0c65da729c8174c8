/**
 * A replica must not expire keys by its own clock: a PERSIST or INCR that the master ran in time may still be on its
 * way. So the importer holds an expiry that is near by adding HOLD_MS to it, applies the master's DEL, and releases
 * the remaining expiries at its end. Expiries of hash fields are all held, which keeps their order for GT and LT.
 */
import { Buffer } from 'node:buffer';
import { isKvorumError } from '../../../base/errors/error.js';
import { stringOf, wordOf } from '../../../commands/arguments.js';
import { elementsOf, isExpiringField, type Element } from '../../../kv/collections/chunk.js';
import type { KeyString } from '../../../kv/types.js';
import { copyKeyspace } from '../keyspace-copy.js';
import type { StoredRecord } from '../redis-files/rdb-file.js';
import { withRetries } from '../retries.js';
import { RETRY_MS } from './context.js';
import { keyBytes, type Database } from './databases.js';

/** About 4,460 years. A held time stays below the 2^48 ms that DUMP can state for a field. */
const HOLD_MS = 2 ** 47;
/** The year 2248. No later time is held. */
const HELD_BELOW_MS = 2 ** 43;
/** Bounds the work of the release, for which the writers wait. */
const HELD_KEYS = 20_000;
const BATCH = { keys: 2000, hashes: 32, step: 100_000 } as const;

type Words = readonly Uint8Array[];

function held(atMs: number, untilMs = HELD_BELOW_MS): number {
  return atMs < untilMs ? Math.max(1, atMs) + HOLD_MS : atMs;
}

function released(atMs: number): number {
  return atMs > HOLD_MS && atMs < HOLD_MS + HELD_BELOW_MS ? atMs - HOLD_MS : atMs;
}

/** Holds the expiries in a snapshot. */
export function* heldRecords(
  records: Iterable<StoredRecord>,
  databases: ReadonlyMap<number, Database>,
  untilMs: number,
): Generator<StoredRecord, void, undefined> {
  for (const record of records) {
    if (record.kind !== 'key') {
      yield record;
      continue;
    }
    let { expiresAtMs, value } = record;
    const index = databases.get(record.database)?.expiring;
    if (expiresAtMs !== null) {
      index?.keys.set(record.key, expiresAtMs);
      expiresAtMs = held(expiresAtMs, untilMs);
    }
    if ('elements' in value && value.type === 'hash')
      value = { type: 'hash', elements: heldFields(value.elements, () => index?.hashes.add(record.key)) };
    yield { ...record, expiresAtMs, value };
  }
}

function* heldFields(elements: Iterable<Element>, onHeld: () => void): Generator<Element, void, undefined> {
  for (const element of elements) {
    if (element.kind === 'field' && element.expiresAtMs !== undefined) {
      onHeld();
      yield { ...element, expiresAtMs: held(element.expiresAtMs) };
    } else yield element;
  }
}

/** The position of the first option of the commands that take EX, PX, EXAT and PXAT. */
const OPTIONS_AT: ReadonlyMap<string, number> = new Map([
  ['set', 2],
  ['getex', 1],
  ['hsetex', 1],
  ['hgetex', 1],
]);
const [PXAT, ABSTTL] = [Buffer.from('PXAT'), Buffer.from('ABSTTL')];

export interface Holding {
  readonly index: Database['expiring'];
  readonly untilMs: number;
  /** The time from which a time to live counts. Redis 6 replicates those, later versions Unix times. */
  readonly arrivalMs: number;
}

/** Rewrites a command so that its expiry, if any, is absolute, and held where due. */
export function heldCommand(
  name: string,
  args: Words,
  { arrivalMs, index, untilMs }: Holding,
): readonly [string, Words] {
  const optionsAt = name === 'msetex' ? 1 + 2 * Number(stringOf(args[0])) : (OPTIONS_AT.get(name) ?? Infinity);
  /** `form` is a command or option such as `pexpire` or `exat`, whose spelling gives the unit and the epoch. */
  const timeAt = (at: number, form: string): Uint8Array => {
    const atMs = Number(stringOf(args[at])) * (form.startsWith('p') ? 1 : 1000) + (form.endsWith('at') ? 0 : arrivalMs);
    const isField = name.startsWith('h');
    const storedMs = isField ? held(atMs) : held(atMs, untilMs);
    const keys = name === 'msetex' ? args.slice(1, optionsAt).filter((_, each) => each % 2 === 0) : args.slice(0, 1);
    for (const key of keys.map(stringOf)) {
      if (isField) index.hashes.add(key);
      else index.keys.set(key, atMs);
    }
    return Buffer.from(String(Math.min(storedMs, Number.MAX_SAFE_INTEGER)));
  };
  // The master replicates only an EXPIRE whose condition held, so the condition is dropped.
  if (/^p?expire(?:at)?$/.test(name)) return ['pexpireat', [...args.slice(0, 1), timeAt(1, name)]];
  if (/^hp?expire(?:at)?$/.test(name)) return ['hpexpireat', args.with(1, timeAt(1, name.slice(1)))];
  if (name === 'setex' || name === 'psetex') return ['set', [...args.toSpliced(1, 1), PXAT, timeAt(1, name)]];
  if (name === 'restore' && stringOf(args[1]) !== '0') {
    const isAbsolute = args.slice(3).some((word) => wordOf(word) === 'absttl');
    return [name, isAbsolute ? args.with(1, timeAt(1, 'pxat')) : [...args.with(1, timeAt(1, 'px')), ABSTTL]];
  }
  for (let at = optionsAt; at < args.length - 1; at++) {
    const option = wordOf(args[at]);
    if (option === 'fields') break;
    if (option.startsWith('if')) at++;
    else if (/^[ep]x(?:at)?$/.test(option)) return [name, args.toSpliced(at, 2, PXAT, timeAt(at + 1, option))];
  }
  return [name, args];
}

/** Reads a whole database, rebuilds its index of expiries, and holds exactly those before `untilMs`. */
export async function reindex(database: Database, untilMs: number): Promise<void> {
  const { hashes, keys } = database.expiring;
  const misplaced = new Set<KeyString>();
  await withRetries(RETRY_MS, async () => {
    for await (const items of copyKeyspace(database.client, database.view)) {
      for (const { chunk, key, values } of items) {
        if (chunk?.type === 'hash' && [...elementsOf(chunk)].some(isExpiringField)) hashes.add(key);
        const storedMs = (chunk ?? values[0])?.expiresAtMs ?? null;
        if (storedMs === null) continue;
        keys.set(key, released(storedMs));
        if (held(released(storedMs), untilMs) !== storedMs) misplaced.add(key);
      }
    }
  });
  await retime(database, misplaced, untilMs);
}

/**
 * The next step from `fromMs` towards the latest time, within `minMs` and `maxMs`, before which at most HELD_KEYS keys
 * expire. A step back is short, so that it ends before the keys that it releases expire.
 */
export function holdLimit(databases: readonly Database[], fromMs: number, minMs: number, maxMs: number): number {
  const perSecond = new Uint32Array(Math.ceil((maxMs - minMs) / 1000));
  let heldKeys = 0;
  for (const { expiring } of databases) {
    for (const atMs of expiring.keys.values()) {
      const second = Math.max(0, Math.floor((atMs - minMs) / 1000));
      if (atMs < fromMs) heldKeys++;
      if (atMs < maxMs) perSecond[second] = (perSecond[second] ?? 0) + 1;
    }
  }
  let keys = 0;
  const seconds = perSecond.findIndex((count) => (keys += count) > Math.max(HELD_KEYS, heldKeys - BATCH.step));
  return seconds === -1 ? maxMs : minMs + 1000 * seconds;
}

export function expiringIn({ expiring }: Database, fromMs: number, toMs: number): KeyString[] {
  const keys: KeyString[] = [];
  for (const [key, atMs] of expiring.keys) if (fromMs <= atMs && atMs < toMs) keys.push(key);
  return keys;
}

/** Moves the time before which the expiries of keys are held, in either direction. */
export async function moveHold(database: Database, fromMs: number, toMs: number): Promise<void> {
  await retime(database, expiringIn(database, Math.min(fromMs, toMs), Math.max(fromMs, toMs)), toMs);
}

/** Gives all fields, and the keys that expire before `untilMs`, their true expiries. */
export async function release(database: Database, untilMs: number): Promise<void> {
  const hashes = [...database.expiring.hashes];
  while (hashes.length > 0) {
    await Promise.all(
      hashes.splice(-BATCH.hashes).map((key) => withRetries(RETRY_MS, () => releaseFields(database, key))),
    );
    await database.flush();
  }
  await moveHold(database, untilMs, -Infinity);
}

async function releaseFields(database: Database, key: KeyString): Promise<void> {
  try {
    for await (const { expiresAtMs = 0, fieldBytes } of database.client.elements(keyBytes(key), 'hash')) {
      const atMs = released(expiresAtMs);
      if (atMs !== expiresAtMs)
        database.add({ key, command: ['HPEXPIREAT', keyBytes(key), atMs, 'FIELDS', 1, fieldBytes] });
    }
  } catch (error) {
    if (!isKvorumError(error) || error.code !== 'wrong_type') throw error;
  }
}

async function retime(database: Database, all: Iterable<KeyString>, untilMs: number): Promise<void> {
  const change = (atMs: number): number => held(released(atMs), untilMs);
  for (const group of database.byPartition(all, (key) => key)) {
    while (group.length > 0) {
      const keys = group.splice(-BATCH.keys);
      const [times] = await Promise.all([
        database.read(keys.map((key) => ['PEXPIRETIME', keyBytes(key)])),
        database.flush(),
      ]);
      for (const [at, key] of keys.entries()) {
        const atMs = Number(times[at]);
        if (atMs > 0 && change(atMs) !== atMs)
          database.add({ key, command: ['PEXPIREAT', keyBytes(key), change(atMs)] });
      }
    }
  }
  await database.flush();
}
