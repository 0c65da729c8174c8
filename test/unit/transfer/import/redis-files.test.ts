import { deepStrictEqual, match } from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { closeSync, ftruncateSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { isKvorumError } from '../../../../src/base/errors/error.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { Findings } from '../../../../src/transfer/shared/findings.js';
import { filesOfManifest } from '../../../../src/transfer/import/redis-files/aof-file.js';
import { AofReplay } from '../../../../src/transfer/import/redis-files/aof-replay.js';
import { FileReader } from '../../../../src/transfer/import/redis-files/file-reader.js';
import {
  readRdb,
  type MemberExpiries,
  type StoredRecord,
} from '../../../../src/transfer/import/redis-files/rdb-file.js';
import { ScratchDisk } from '../../../../src/transfer/shared/files/scratch-disk.js';
import { Crc64, crc64 } from '../../../../src/commands/algorithms/crc64.js';
import { ElementTooLong, RdbWriter } from '../../../../src/commands/algorithms/rdb.js';
import { ChunkBuilder, type Element } from '../../../../src/kv/collections/chunk.js';
import { pick } from '../../../fixtures/call-commands.js';
import { EXPIRING_SAMPLES, SAMPLES, STREAM_PARTS } from '../../../fixtures/dump-payloads.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { exactly } from '../../../fixtures/patterns.js';
import { encodeRequest } from '../../../fixtures/resp-wire.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const NOW_MS = 1_800_000_000_000;

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

function fileOf(header: string, ...records: readonly (string | Uint8Array)[]): Buffer {
  const parts = records.map((record) => (typeof record === 'string' ? hex(record) : record));
  const content = Buffer.concat([Buffer.from(header), ...parts, hex('ff')]);
  return Buffer.concat([content, crc64(content)]);
}

/** The record of the key `k` with the type and the value of a payload. */
const keyed = (body: string): string => `${body.slice(0, 2)} 016b ${body.slice(2)}`;

/** Returns a function that reads bytes as a file. */
function opener(t: Test): (bytes: Uint8Array) => FileReader {
  const fd = openSync(join(testDirectory(t), 'file'), 'w+');
  t.teardown(() => closeSync(fd));
  return (bytes) => {
    writeSync(fd, bytes, 0, bytes.length, 0);
    ftruncateSync(fd, bytes.length);
    return new FileReader({ fd, name: 'file' });
  };
}

function wordsOf(element: Element): string {
  // Whatever a reader yields must be encodable.
  new ChunkBuilder().add(element);
  if (element.kind === 'field') {
    return `${latin1(element.field)} ${latin1(element.value)}${element.expiresAtMs ? `@${element.expiresAtMs}` : ''}`;
  }
  if (element.kind === 'value') return latin1(element.value);
  if (element.kind === 'scored') return `${latin1(element.member)} ${element.score}`;
  if (element.kind === 'entry') return `${element.id.ms}-${element.id.seq} ${element.fields.map(latin1).join(' ')}`;
  if (element.kind === 'pending') return `${element.id.ms}-${element.id.seq}>${latin1(element.consumer)}`;
  return element.kind;
}

function describe(record: StoredRecord): string {
  if ('text' in record) return `${record.kind}: ${record.text}`;
  if (record.kind === 'memberExpiry')
    return `${record.key}.${record.member}@${record.atMs}${record.isFirstLost ? ' lost' : ''}`;
  if (record.kind !== 'key') return `${record.kind} ${latin1(record.code)}`;
  const { database, expiresAtMs, key, value } = record;
  const name = `${database}/${key}${expiresAtMs === null ? '' : `@${expiresAtMs}`}`;
  if (value instanceof Uint8Array) return `${name} ${latin1(value)}`;
  if ('loss' in value) return `${name} lost: ${Object.values(value).join(' ')}`;
  try {
    return `${name} ${value.type} ${Array.from(value.elements, wordsOf).join(' ')}`;
  } catch (error) {
    if (error instanceof ElementTooLong) return `${name} too large`;
    throw error;
  }
}

const read = (reader: FileReader): string[] => Array.from(readRdb(reader), describe);

/** The id of the module type ReJSON-RL, and a value with each kind of part. */
const MODULE = '81 45e25238df912c03  0105 0206 0300000000 040000000000000000 05026869 00';
const TIME = '00d8c32cbb030000';

/** Every opcode of Redis, around a few keys. */
const OPCODES = [
  'fa 036c7561 0131  fa 0161 c001  f5 0166  f6 016e 036c7561 01 0164 0163',
  `f7 ${MODULE}  fe 03  fb 0201  f4 010203  6b 05`,
  `fc ${TIME} f8 07 00 0161 0131  fd 005786f4 f9 09 00 0162 c1e803  00 0163 00`,
  `f3 01 01020304 0201 00  07 016d ${MODULE}`,
  '1c 0172 02 0105 00 03 0178 07 01 0c00000000000000',
  'f2 07 02 0178 0179  20 0174 07 0131 0132  1e 0175 0d 0d000000 0300 0701 0301 0401 ff',
];

t.test('CRC-64 has its check value, in pieces of any length', async (t) => {
  t.equal(Buffer.from(crc64(Buffer.from('123456789'))).readBigUInt64LE(), 0xe9c6d914c4b8d9can);
  const prng = createPrng(1);
  const bytes = Uint8Array.from({ length: 200_000 }, () => prng.between(0, 255));
  const bytewise = new Crc64();
  for (let at = 0; at < bytes.length; at += 7) bytewise.add(bytes.subarray(at, at + 7));
  t.strictSame(bytewise.digest(), crc64(bytes));
});

t.test('every opcode is read', async (t) => {
  const open = opener(t);
  t.strictSame(read(open(fileOf('REDIS0015', ...OPCODES))), [
    'script 1',
    'library f',
    'omission: the function library n, which a release candidate of Redis 7.0 wrote',
    'warning: the record that the module ReJSON-RL keeps beside the keys is passed over',
    '3/a@4102444800000 1',
    '3/b@1 1000',
    '3/c ',
    'omission: the metadata that modules have attached to keys',
    '3/m lost: type ReJSON-RL',
    '3/r lost: type array',
    '3/t hash x 1 y 2',
    '3/u hash x 3 y 4',
  ]);
  t.matchStrict(read(open(fileOf('VALKEY080', 'f3 016a 02 0001 0507  00 0161 0131'))), [
    /^warning: .* slots/,
    exactly('0/a 1'),
  ]);
  t.strictSame(
    read(open(Buffer.concat([Buffer.from('REDIS0004'), hex('00 0161 0131 ff')]))),
    ['0/a 1'],
    'before checksums',
  );
  t.throws(
    () => read(open(fileOf('REDIS0014', '21 0161'))),
    /is intact. A server wrote it as RDB version 14, and Kvorum cannot read the type or opcode 33 before offset 10/,
  );
});

const sized = (value: string): Buffer => Buffer.concat([Buffer.of(value.length), Buffer.from(value)]);
const aux = (name: string, value: string): Buffer => Buffer.concat([hex('fa'), sized(name), sized(value)]);

t.test('an expiry in seconds is converted to milliseconds', async (t) => {
  t.strictSame(read(opener(t)(fileOf('REDIS0006', 'fd 00943577 00 0161 0131'))), ['0/a@2000000000000 1']);
});

t.test('only a checksum of eight zero bytes is absent', async (t) => {
  const open = opener(t);
  const content = fileOf('REDIS0010', '00 0161 0131').subarray(0, -8);
  t.strictSame(read(open(Buffer.concat([content, Buffer.alloc(8)]))), ['0/a 1']);
  for (const checksum of ['00 11111111111111', '00000000000000 01']) {
    t.throws(() => read(open(Buffer.concat([content, hex(checksum)]))), /its checksum at offset 15 is wrong/);
  }
});

t.test('an intact file that cannot be read is not called damaged', async (t) => {
  const open = opener(t);
  const files = [
    [
      fileOf('REDIS0099', aux('redis-ver', '12.0.1')),
      /Redis 12.0.1 wrote it as RDB version 99, and Kvorum cannot read the version 99/,
    ],
    [
      fileOf('REDIS0008', '06 016d 81 45e25238df912c03 0105'),
      /cannot read a value of the module ReJSON-RL from before Redis 4.0/,
    ],
    [
      fileOf('REDIS0009', aux('redis-ver', '6.2.11'), aux('df-ver', '1'), '20 0161 01'),
      /Dragonfly.* cannot read the type or opcode 32/,
    ],
    [fileOf('REDIS0009', '10 0161 03 010203'), /cannot read the encoding before offset 16 \(in the key a/],
  ] as const;
  for (const [file, message] of files) {
    t.throws(() => read(open(file)), { code: exactly('source_unsupported'), message });
    file.writeUInt8(file.readUInt8(file.length - 1) ^ 1, file.length - 1);
    t.throws(() => read(open(file)), { code: exactly('source_damaged') }, 'with a wrong checksum');
  }
});

t.test(
  'the expiries that KeyDB stores behind a key reach the fields of a hash, and are otherwise reported',
  async (t) => {
    const open = opener(t);
    const expiry = (member: string, atMs: string): Buffer[] => [
      aux('keydb-subexpire-key', member),
      aux('keydb-subexpire-when', atMs),
    ];
    const file = fileOf(
      'REDIS0009',
      '04 0168 02 0161 0131 0162 0132',
      ...expiry('b', '77'),
      '02 0173 02 0161 0162',
      ...expiry('a', '5'),
      ...expiry('b', '6'),
    );
    const expiries: MemberExpiries = new Map();
    for (const record of readRdb(open(file))) {
      if (record.kind === 'memberExpiry') expiries.set(record.keyAt, new Map([[record.member, record.atMs]]));
    }
    t.strictSame(Array.from(readRdb(open(file), expiries), describe), [
      '0/h hash a 1 b 2@77',
      'h.b@77',
      '0/s set a b',
      's.a@5 lost',
      's.b@6',
    ]);
  },
);

t.test('a listpack is decoded as its elements are taken', async (t) => {
  // The second element has an unknown encoding.
  const [record] = readRdb(opener(t)(fileOf('REDIS0010', '12 016b 01 02 0b 0b000000 0200 0701 f500 ff')));
  const value = record?.kind === 'key' && 'elements' in record.value ? record.value : null;
  const elements = value?.elements[Symbol.iterator]();
  t.equal(wordsOf(elements?.next().value as Element), '7');
  t.throws(() => elements?.next(), /cannot read the encoding/);
});

t.test('a type means what the server of the header means by it', async (t) => {
  const open = opener(t);
  for (const [name, { body, content, version }] of Object.entries(EXPIRING_SAMPLES)) {
    t.strictSame(read(open(fileOf(version === 80 ? 'VALKEY080' : 'REDIS0012', keyed(body)))), [`0/k ${content}`], name);
  }
  const { consumers, counters, entries, group, pending } = STREAM_PARTS;
  const [first, second] = ['00000000000000050000000000000001', '00000000000000060000000000000000'];
  const owner = `01 0163 ${TIME} ${TIME} 01 ${first}`;
  const body = `1b ${entries.slice(2)} ${counters} ${group} ${pending} ${owner} 01 ${second} 0101 01 0170 01 0169 0501 0100`;
  t.matchStrict(read(open(fileOf('REDIS0014', keyed(body)))), [/consumer consumer 5-1>c 6-0>$/, /^omission: .*IDMP/]);
  t.throws(() => read(open(fileOf('VALKEY080', keyed(`1a ${consumers}`)))), /cannot read the type or opcode 26/);
});

t.test('a key above every limit is passed over without its bytes', async (t) => {
  const writer = new RdbWriter();
  for (const head of ['00 0161', '02 0162 02 0178']) {
    writer.raw(hex(head));
    writer.string(Buffer.alloc(9_000_000));
  }
  // A listpack that would decompress to 4 GB.
  writer.raw(hex('10 0163 c3 02 80f0000000 0000  00 0164 0131'));
  t.strictSame(read(opener(t)(fileOf('REDIS0010', writer.take()))), [
    '0/a lost: size',
    '0/b too large',
    '0/c too large',
    '0/d 1',
  ]);
});

const WHOLE = fileOf(
  'REDIS0015',
  ...OPCODES,
  ...Object.values(SAMPLES).map(({ body }) => keyed(body)),
  ...Object.values(EXPIRING_SAMPLES).flatMap(({ body, version }) => (version === 80 ? [] : [keyed(body)])),
);

function checkDamaged(error: unknown): void {
  if (isKvorumError(error) && error.code === 'source_unsupported')
    return match(error.message, /^file has no checksum.* offset \d+/);
  if (!isKvorumError(error) || error.code !== 'source_damaged') throw error;
  match(error.message, /^file is (truncated|damaged).* offset \d+/);
}

t.test('a file that is cut off, or has a changed bit, is refused with an offset', async (t) => {
  const open = opener(t);
  const refusal = (bytes: Uint8Array): string => {
    try {
      return read(open(bytes)).join();
    } catch (error) {
      checkDamaged(error);
      return String(error);
    }
  };
  for (let at = 0; at < WHOLE.length; at += effort(3, 1)) {
    match(refusal(WHOLE.subarray(0, at)), new RegExp(`is truncated at offset ${at}\\b`));
    // An earlier version in the header would have no checksum.
    if (at >= 9)
      match(refusal(WHOLE.map((byte, index) => (index === at ? byte ^ (1 << (at % 8)) : byte))), /^KvorumError/);
  }
  t.strictSame(
    read(open(Buffer.concat([WHOLE.subarray(0, -8), Buffer.alloc(8)]))),
    read(open(WHOLE)),
    'a checksum of 0 is off',
  );
});

const NOTABLE = [
  '00',
  '01',
  '3f',
  '40',
  '7f',
  '80',
  '80ffffffff',
  '81ffffffffffffffff',
  'c0',
  'c3',
  'f0',
  'fe',
  'ff',
  '2a',
  '39',
];

function mutated(prng: Prng, bytes: Buffer): Buffer {
  let result = bytes;
  for (let left = pick(prng, [1, 1, 2, 4]); left > 0; left--) {
    const at = prng.between(0, result.length - 1);
    const near = ((result[at] ?? 0) + pick(prng, [-1, 1])) & 0xff;
    const put = pick(prng, [Buffer.of(near), Buffer.of(prng.between(0, 255)), hex(pick(prng, NOTABLE)), hex('')]);
    result = Buffer.concat([result.subarray(0, at), put, result.subarray(at + pick(prng, [0, 1, 1, 1]))]);
  }
  return result;
}

t.test('a mutated file without a checksum is read, or refused with an offset', async (t) => {
  const open = opener(t);
  const outcomes = { read: 0, refused: 0 };
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(1500, 30_000); seed++) {
    try {
      read(open(Buffer.concat([mutated(createPrng(seed), WHOLE.subarray(0, -8)), Buffer.alloc(8)])));
      outcomes.read++;
    } catch (error) {
      if (!isKvorumError(error)) t.comment(`seed ${seed}`);
      checkDamaged(error);
      outcomes.refused++;
    }
  }
  t.ok(outcomes.read > 100 && outcomes.refused > 100, JSON.stringify(outcomes));
});

function logOf(...commands: readonly string[]): Buffer {
  return Buffer.concat(
    commands.map((line) => Buffer.from(line.startsWith('#') ? `${line}\r\n` : encodeRequest(...line.split(' ')))),
  );
}

/** Returns a function that replays files, and describes the keys, the libraries and the findings. */
async function replayer(t: Test): Promise<(...files: readonly Uint8Array[]) => Promise<string[]>> {
  const open = opener(t);
  const disk = await ScratchDisk.create();
  t.teardown(() => disk.close());
  return async (...files) => {
    const findings = new Findings();
    const replay = new AofReplay(disk, findings, NOW_MS);
    for (const [at, bytes] of files.entries())
      await replay.replay(open(bytes), at === files.length - 1, async () => undefined);
    const { left_out: leftOut, warnings } = findings.document as Record<'left_out' | 'warnings', string[]>;
    return [
      ...Array.from(replay.keys(), describe),
      ...replay.libraries.map(({ name }) => name),
      ...leftOut,
      ...warnings,
    ];
  };
}

t.test('an append-only file is replayed as Redis loads it', async (t) => {
  const replay = await replayer(t);
  const expect = async (commands: readonly string[], wanted: readonly string[], name: string): Promise<void> =>
    void t.strictSame(await replay(logOf(...commands)), wanted, name);
  await expect(
    [
      '#TS:5',
      'SET a 1 PXAT 1000',
      'INCR a',
      'PERSIST a',
      'HSET h f 1',
      'HPEXPIREAT h 1000 FIELDS 1 f',
      'HINCRBY h f 1',
      'HPEXPIREAT h 2000 FIELDS 1 f',
    ],
    ['0/a 2', '0/h hash f 2@2000'],
    'nothing expires meanwhile',
  );
  await expect(
    ['SETEX a 10 v', 'SET b v NX PX 7'],
    [`0/a@${NOW_MS + 10_000} v`, `0/b@${NOW_MS + 7} v`],
    'a time to live counts from now',
  );
  await expect(
    [
      'XADD s 1-0 limit 1',
      'XADD s 2-0 f v',
      'XADD s NOMKSTREAM MAXLEN = 2 LIMIT 100 3-0 limit 3',
      'XTRIM s DELREF LIMIT 100 MINID = 3-0',
    ],
    ['0/s stream 3-0 limit 3 counters'],
    'an approximate trim is logged as an exact one with its LIMIT',
  );
  await expect(
    [
      'SET old 1',
      'SELECT 2',
      'SET old 2',
      'FLUSHALL',
      'RPUSH l a b',
      'PEXPIREAT l 9',
      'COPY l m DB 4',
      'COPY l n DB 2',
      'MOVE l 0',
      'SWAPDB 0 1',
    ],
    ['1/l@9 list a b', '2/n@9 list a b', '4/m@9 list a b'],
    'commands across databases',
  );
  await expect(
    [
      "EVAL return(redis.call('incrby',KEYS[1],ARGV[1])) 1 n 5",
      "SCRIPT LOAD redis.call('incr','n')",
      `EVALSHA ${createHash('sha1').update("redis.call('incr','n')").digest('hex')} 0`,
    ],
    ['0/n 6'],
    'scripts',
  );
  await expect(
    [
      'FUNCTION LOAD #!lua\tname=a\n',
      'FUNCTION FLUSH',
      'FUNCTION LOAD #!lua\tname=b\n',
      'FUNCTION LOAD REPLACE #!lua\tname=c\n',
      'FUNCTION DELETE b',
    ],
    ['c'],
    'libraries',
  );
  await expect(
    [
      'JSON.SET a $ 1',
      'RENAME a b',
      'JSON.SET c $ 1',
      'DEL c',
      'JSON.SET d $ 1',
      'SET d v',
      'SUNIONSTORE e b',
      'FT.CREATE d',
    ],
    [
      '0/b lost: command JSON.SET, which Kvorum lacks',
      '0/d v',
      '0/e lost: command SUNIONSTORE, which failed here with "WRONGTYPE Operation against a key holding the wrong kind of value"',
      'the effect of the command FT.CREATE',
    ],
    'a key that an unknown command has written is lost, until it is replaced',
  );
  await expect(
    ['SET a old', 'JSON.MSET a $ 1 b $ 2'],
    ['a', 'b'].map((key) => `0/${key} lost: command JSON.MSET, which Kvorum lacks`),
    'an unknown command with several keys',
  );
  await expect(['SET a old PXAT 1000', 'MSETEX 2 a 1 b 2 KEEPTTL'], ['0/a@1000 1', '0/b 2'], 'MSETEX');
  const preamble = fileOf('REDIS0009', 'fe 01  fc e803000000000000 01 016c 01 0161');
  t.strictSame(await replay(Buffer.concat([preamble, logOf('SET a 1', 'SELECT 1', 'RPUSH l b')]), logOf('INCR a')), [
    '0/a 2',
    '1/l@1000 list a b',
  ]);
});

t.test('only the last file may have a torn tail, which ends at the last whole transaction', async (t) => {
  const replay = await replayer(t);
  const [whole, tail] = [logOf('SET a 1'), logOf('MULTI', 'INCR a', 'EXEC')];
  for (let at = 1; at < tail.length; at += 5) {
    const torn = Buffer.concat([whole, tail.subarray(0, at)]);
    const [key, warning = ''] = await replay(torn);
    deepStrictEqual(key, '0/a 1');
    match(warning, new RegExp(`offset ${whole.length}: the last ${at} bytes are ignored`));
  }
  t.strictSame(await replay(Buffer.concat([whole, tail])), ['0/a 2']);
  await t.rejects(replay(whole.subarray(0, -1), whole), {
    code: exactly('source_damaged'),
    message: /truncated at offset 26/,
  });
  await t.rejects(replay(Buffer.concat([whole, hex('00'), whole])), {
    message: /damaged at offset 28: expected a command/,
  });
});

t.test('a mutated append-only file is replayed, or refused with an offset', async (t) => {
  const replay = await replayer(t);
  const log = logOf(
    'SELECT 1',
    'MULTI',
    'RPUSH l a',
    'MOVE l 2',
    'EXEC',
    'COPY l m DB 1',
    'XADD s 1-1 f v',
    'SWAPDB 1 2',
    'FUNCTION RESTORE x',
    'EVALSHA 0 0',
  );
  let replayed = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(150, 1500); seed++) {
    await replay(mutated(createPrng(seed), log)).then(() => replayed++, checkDamaged);
  }
  t.ok(replayed > 5);
});

t.test('a replay that is larger than its memtable', async (t) => {
  const value = 'v'.repeat(1_000_000);
  const pushes = Array.from({ length: 20 }, (_, at) => `SET big${at} ${value}`);
  const fields = Array.from({ length: 3000 }, (_, at) => `f${at} ${at}`).join(' ');
  const deletes = pushes.map((_, at) => `DEL big${at}`);
  const log = logOf(`HSET h ${fields}`, 'SET n 1', ...pushes, 'INCR n', 'HINCRBY h f7 1', 'MOVE h 1', ...deletes);
  const [counter, hash = '', ...others] = await (await replayer(t))(log);
  t.strictSame([counter, hash.split(' ').length, / f7 8\b/.test(hash), others], ['0/n 2', 6002, true, []]);
});

t.test('a manifest lists the base file, and then the incremental files', async (t) => {
  const folder = testDirectory(t);
  const path = join(folder, 'a.manifest');
  writeFileSync(path, '# note\nfile old seq 1 type h\nfile "a\\x20b" seq 2 type i\nseq 2 type b file type\n');
  t.strictSame(filesOfManifest(path), [join(folder, 'type'), join(folder, 'a b')]);
  writeFileSync(path, 'file a seq 1 type b\nfile ../b seq 1 type i\n');
  t.throws(() => filesOfManifest(path), { code: exactly('source_damaged'), message: /offset 20/ });
});
