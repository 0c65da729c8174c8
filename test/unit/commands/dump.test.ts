import { Buffer } from 'node:buffer';
import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { createPrng } from '../../../src/base/prng.js';
import { crc64 } from '../../../src/commands/algorithms/crc64.js';
import { decodeDump, encodeDump } from '../../../src/commands/algorithms/dump.js';
import { decompressLzf } from '../../../src/commands/algorithms/lzf.js';

const MAX = 100_000;

function hex(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'hex'));
}

/** With the version and the checksum that belong to it. */
function payload(body: Uint8Array, version = 10): Uint8Array {
  const content = Buffer.concat([body, Uint8Array.of(version, 0)]);
  return Buffer.concat([content, crc64(content)]);
}

t.test('the checksum is the CRC-64 of Redis', async (t) => {
  t.equal(Buffer.from(crc64(latin1ToBytes('123456789'))).toString('hex'), 'cad9b8c414d9c6e9');
});

t.test('a dumped value is restored', async (t) => {
  const prng = createPrng(1);
  const values = ['', '0', '-1', '127', '128', '-129', '32768', '2147483647', '2147483648', '-2147483649', '007', '-'];
  for (const length of [63, 64, 16_383, 16_384, 70_000]) values.push('x'.repeat(length));
  for (let count = 0; count < 100; count++)
    values.push(String.fromCharCode(...Array.from({ length: 20 }, () => prng.between(0, 255))));
  for (const value of values) {
    const bytes = latin1ToBytes(value);
    t.strictSame(Buffer.from(decodeDump(encodeDump(bytes), MAX) as Uint8Array).toString('latin1'), value);
  }
});

t.test('what redis-server 7.0 has dumped is read', async (t) => {
  const dumped = {
    ['abcdefgh'.repeat(40)]: '00c313414008616263646566676861e0ff07e124070167680a007628fd45fe339d11',
    '-70000': '00c290eefeff0a002875de7b13eb2800',
    '12345678901': '000b31323334353637383930310a00304e52d727176510',
    short: '000573686f72740a00c47ccd5215235c12',
  };
  for (const [value, bytes] of Object.entries(dumped)) {
    t.strictSame(Buffer.from(decodeDump(hex(bytes), MAX) as Uint8Array).toString('latin1'), value);
  }
});

t.test('damaged payloads are told from others, and none is taken for a string', async (t) => {
  const good = encodeDump(latin1ToBytes('some text'));
  for (let at = 0; at < good.length; at++) {
    const damaged = good.slice();
    damaged[at] = (damaged[at] as number) ^ 0x10;
    t.equal(decodeDump(damaged, MAX), 'corrupt', `byte ${at}`);
    t.equal(decodeDump(good.subarray(0, at), MAX), 'corrupt', `the first ${at} bytes`);
  }
  t.equal(decodeDump(payload(hex('000141'), 11), MAX), 'corrupt', 'a later version');
  t.equal(decodeDump(payload(hex('0441')), MAX), 'other', 'a hash');
  t.equal(decodeDump(payload(hex('')), MAX), 'other', 'nothing');
  t.equal(decodeDump(payload(hex('00054142')), MAX), 'other', 'a string that is cut off');
  t.equal(decodeDump(payload(hex('00c101')), MAX), 'other', 'an integer that is cut off');
  t.equal(decodeDump(payload(hex('00c4')), MAX), 'other', 'an encoding that there is not');
  t.equal(decodeDump(payload(hex('0081ffffffffffffffff41')), MAX), 'too_long');
  t.equal(decodeDump(good, 8), 'too_long');
});

t.test('no compressed bytes are read outside of what there is', async (t) => {
  t.strictSame(
    decompressLzf(hex('0041e0ff00'), 265),
    Uint8Array.from({ length: 265 }, () => 0x41),
  );
  t.equal(decompressLzf(hex('004120'), 4), null, 'half of a reference');
  t.equal(decompressLzf(hex('00412001'), 4), null, 'a reference before the first byte');
  t.equal(decompressLzf(hex('0241'), 3), null, 'bytes that are missing');
  t.equal(decompressLzf(hex('0141422000'), 4), null, 'more than was promised');
  t.equal(decompressLzf(hex('0041'), 4), null, 'less than was promised');
  const prng = createPrng(2);
  for (let count = 0; count < 2000; count++) {
    const random = Uint8Array.from({ length: prng.between(0, 12) }, () => prng.between(0, 60));
    const length = prng.between(0, 40);
    const found = decompressLzf(random, length);
    if (found !== null && found.length !== length) t.fail('another length', { random });
  }
});
