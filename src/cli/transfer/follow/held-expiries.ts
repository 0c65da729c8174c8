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
const BATCH = { keys: 2000, hashes: 32 } as const;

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
    const index = databases.get(record.database)?.held;
    if (expiresAtMs !== null && expiresAtMs < untilMs) {
      index?.keys.add(record.key);
      expiresAtMs = held(expiresAtMs);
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
  readonly index: Database['held'];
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
    if (storedMs !== atMs) for (const key of keys) (isField ? index.hashes : index.keys).add(stringOf(key));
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

/** Reads a whole database, rebuilds its index of held expiries, and holds those before `untilMs`. */
export async function holdUntil(database: Database, untilMs: number): Promise<void> {
  const { hashes, keys } = database.held;
  await withRetries(RETRY_MS, async () => {
    keys.clear();
    hashes.clear();
    for await (const items of copyKeyspace(database.client, database.view)) {
      for (const { chunk, key, values } of items) {
        if (released((chunk ?? values[0])?.expiresAtMs ?? Infinity) < untilMs) keys.add(key);
        if (chunk?.type === 'hash' && [...elementsOf(chunk)].some(isExpiringField)) hashes.add(key);
      }
    }
  });
  await retime(database, (atMs) => held(atMs, untilMs));
}

/** Gives all keys and fields their true expiries. */
export async function release(database: Database): Promise<void> {
  const hashes = [...database.held.hashes];
  while (hashes.length > 0) {
    await Promise.all(
      hashes.splice(-BATCH.hashes).map((key) => withRetries(RETRY_MS, () => releaseFields(database, key))),
    );
    await database.flush();
  }
  await retime(database, released);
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

async function retime(database: Database, change: (atMs: number) => number): Promise<void> {
  for (const group of database.byPartition(database.held.keys, (key) => key)) {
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
