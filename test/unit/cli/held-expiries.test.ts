import t from 'tap';
import type { Database } from '../../../src/cli/transfer/follow/databases.js';
import {
  heldCommand,
  heldRecords,
  holdLimit,
  moveHold,
  release,
} from '../../../src/cli/transfer/follow/held-expiries.js';
import type { Write } from '../../../src/cli/transfer/follow/lane.js';
import type { StoredRecord } from '../../../src/cli/transfer/redis-files/rdb-file.js';

const UNTIL_MS = 50_000;
/** The offset is stored in the keys of unfinished imports, so later releases must keep it. */
const held = (atMs: number): number => atMs + 2 ** 47;

/** A database with the stored expiries of `keys`, and of the `fields` of one hash. */
function databaseOf(keys: Record<string, number> = {}, fields: Record<string, number> = {}): Database {
  return {
    expiring: { keys: new Map(), hashes: new Set() },
    client: {
      elements: () => Object.entries(fields).map(([fieldBytes, expiresAtMs]) => ({ fieldBytes, expiresAtMs })),
    },
    byPartition: (all: Iterable<string>) => [[...all]],
    read: async (commands: [string, Buffer][]) => commands.map(([, key]) => keys[key.toString()] ?? -2),
    add: ({ command, key }: Write) => {
      if (command[0] === 'PEXPIREAT') keys[key] = Number(command[2]);
      else fields[command[5] as string] = Number(command[2]);
    },
    flush: async () => undefined,
  } as unknown as Database;
}

function rewritten(line: string, index = databaseOf().expiring): string {
  const [name = '', ...words] = line.split(' ');
  const args = words.map((word) => Buffer.from(word));
  return heldCommand(name, args, { arrivalMs: 1000, index, untilMs: UNTIL_MS }).flat().join(' ');
}

t.test('every form of an expiry becomes absolute, and is held if it is near or belongs to a field', async (t) => {
  for (const [line, expected] of Object.entries({
    'expire k 2 GT': `pexpireat k ${held(3000)}`,
    'pexpire k 2': `pexpireat k ${held(1002)}`,
    'expireat k -5': `pexpireat k ${held(1)}`,
    'pexpireat k 49999': `pexpireat k ${held(49_999)}`,
    'expireat k 50': 'pexpireat k 50000',
    'setex k 2 v': `set k v PXAT ${held(3000)}`,
    'psetex k 2 v': `set k v PXAT ${held(1002)}`,
    'set k ex NX EX 2': `set k ex NX PXAT ${held(3000)}`,
    'set k v IFEQ ex PX 2': `set k v IFEQ ex PXAT ${held(1002)}`,
    'getex k EXAT 2': `getex k PXAT ${held(2000)}`,
    'msetex 2 a ex b px EX 2': `msetex 2 a ex b px PXAT ${held(3000)}`,
    'restore k 2 dump': `restore k ${held(1002)} dump ABSTTL`,
    'restore k 2 dump ABSTTL': `restore k ${held(2)} dump ABSTTL`,
    'hexpire h 90 GT FIELDS 1 f': `hpexpireat h ${held(91_000)} GT FIELDS 1 f`,
    'hsetex h PXAT 90000 FIELDS 1 f v': `hsetex h PXAT ${held(90_000)} FIELDS 1 f v`,
  }))
    t.equal(rewritten(line), expected, line);
  for (const line of ['set ex 2', 'set k v KEEPTTL', 'restore k 0 dump', 'hsetex h FIELDS 1 ex 2', 'rpush k a ex 2'])
    t.equal(rewritten(line), line);
});

t.test('commands and snapshots enter the true expiries in the index', async (t) => {
  const database = databaseOf();
  const { expiring } = database;
  for (const line of ['msetex 2 a 1 b 2 EX 2', 'hexpire h 2 FIELDS 1 f']) rewritten(line, expiring);
  const records = (near: number): StoredRecord[] =>
    Object.entries({ near, far: UNTIL_MS, lasting: null }).map(
      ([key, expiresAtMs]) => ({ kind: 'key', database: 0, key, expiresAtMs, value: {} }) as StoredRecord,
    );
  t.same([...heldRecords(records(7), new Map([[0, database]]), UNTIL_MS)], records(held(7)));
  t.same(
    [Object.fromEntries(expiring.keys), [...expiring.hashes]],
    [{ a: 3000, b: 3000, near: 7, far: UNTIL_MS }, ['h']],
  );
});

t.test('the hold moves both ways, and a repeated release restores the true expiries', async (t) => {
  const [keys, fields] = [{ a: held(10), b: 20, c: 30, persisted: -1 }, { f: held(90) }];
  const database = databaseOf(keys, fields);
  for (const [key, atMs] of Object.entries({ a: 10, b: 20, c: 30, persisted: 20, deleted: 20 }))
    database.expiring.keys.set(key, atMs);
  database.expiring.hashes.add('h');
  await moveHold(database, 20, 31);
  t.same(keys, { a: held(10), b: held(20), c: held(30), persisted: -1 });
  await moveHold(database, 31, 30);
  t.same(keys, { a: held(10), b: held(20), c: 30, persisted: -1 });
  for (const round of ['first', 'second']) {
    await release(database, 30);
    t.same([keys, fields], [{ a: 10, b: 20, c: 30, persisted: -1 }, { f: 90 }], `the ${round} release`);
  }
});

t.test('the hold ends before the second in which it would exceed 20,000 keys', async (t) => {
  const database = databaseOf();
  for (let at = 0; at < 20_000; at++) database.expiring.keys.set(`k${at}`, 2000);
  t.equal(holdLimit([database], 1000, 1000, 9000), 9000);
  database.expiring.keys.set('one more', 5500);
  t.equal(holdLimit([database], 1000, 1000, 9000), 5000);
});
