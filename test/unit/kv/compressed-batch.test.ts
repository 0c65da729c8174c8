import t from 'tap';
import { decodeSnappyInto } from '../../../src/base/snappy/decoder.js';
import { compress, uncompress, uncompressedBytes } from '../../../src/base/snappy/index.js';
import { timeOf, withTime } from '../../../src/kv/batch-time.js';
import {
  appliedBytes,
  BatchCompressor,
  compressBatch,
  isCompressed,
  isSameBatch,
  uncompressBatch,
} from '../../../src/kv/compressed-batch.js';
import { decodeBatch, validateBatch } from '../../../src/state-machine/index.js';
import { applyAll, batchOf, fresh, put, textOf } from './support.js';
import * as fc from '../../fixtures/fast-check.js';

/** Texts with repetitions, as documents have them, and without. */
const document = fc
  .array(fc.tuple(fc.string({ maxLength: 12 }), fc.nat({ max: 40 })), { maxLength: 200 })
  .map((parts) => Buffer.from(parts.map(([text, times]) => text.repeat(times)).join('')));

/** Decodes a whole block with the decoder of prefixes. */
function decodeSnappy(block: Uint8Array): Uint8Array {
  const target = new Uint8Array(uncompressedBytes(block));
  decodeSnappyInto(block, target, Number.POSITIVE_INFINITY);
  return target;
}

const json = (at: number): string =>
  JSON.stringify(Array.from({ length: 60 }, (_, row) => ({ id: at * row, name: `customer ${row}`, city: 'Oslo' })));

function random(bytes: number): string {
  let state = 1;
  const chars = Array.from({ length: bytes }, () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return String.fromCharCode(state >>> 24);
  });
  return chars.join('');
}

t.test('what the library compresses, both decoders give back', (t) => {
  fc.assert(
    fc.property(document, (bytes) => {
      const block = compress(bytes);
      t.equal(uncompressedBytes(block), bytes.length);
      t.ok(bytes.equals(uncompress(block, bytes.length)), 'the library');
      t.ok(bytes.equals(decodeSnappy(block)), 'ours');
    }),
  );
  t.end();
});

t.test('damaged blocks are refused by both decoders, or give as many bytes as they say', (t) => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat({ max: 255 })), { minLength: 1, maxLength: 4 });
  fc.assert(
    fc.property(document, damage, fc.nat(), (bytes, changes, cut) => {
      const block = Uint8Array.from(compress(bytes));
      for (const [at, value] of changes) block[at % block.length] = value;
      const damaged = block.subarray(0, block.length - (cut % 3));
      const results = [decodeSnappy, (given: Uint8Array) => uncompress(given, 1 << 20)].map((decode) => {
        try {
          return Buffer.from(decode(damaged)).toString('latin1');
        } catch (error) {
          if (!(error instanceof RangeError)) throw error;
          return null;
        }
      });
      t.equal(results[0], results[1], 'they agree');
    }),
    { numRuns: 300 },
  );
  t.end();
});

t.test('a length that the bytes cannot hold takes no memory', (t) => {
  const bomb = Uint8Array.from([0xff, 0xff, 0xff, 0xff, 0x0f, 0]);
  t.throws(() => uncompress(bomb, Number.POSITIVE_INFINITY), RangeError);
  t.throws(() => decodeSnappy(bomb), RangeError);
  t.throws(() => uncompress(compress(Buffer.alloc(5000)), 4999), /at most 4999/);
  t.end();
});

t.test('a compressed batch has the same commands, time and effect', (t) => {
  const commands = [{ operations: [put('a', json(1))] }, { operations: [put('b', json(2)), put('c', 'x')] }];
  const plain = Buffer.from(batchOf(...commands));
  for (const batch of [plain, withTime(plain, 1_700_000_000_000)]) {
    const packed = compressBatch(batch);
    if (packed === null) throw new Error('documents shrink');
    t.ok(isCompressed(packed) && packed.length < batch.length / 2);
    t.notOk(isCompressed(batch));
    t.equal(timeOf(packed), timeOf(batch));
    t.equal(appliedBytes({ kind: 'commands', payload: packed }), plain.length);
    t.strictSame(Buffer.from(uncompressBatch(packed)), Buffer.from(batch));
    t.strictSame(decodeBatch(packed), decodeBatch(batch));
    t.ok(validateBatch(packed));
    const [one, other] = [fresh(), fresh()];
    t.strictSame(applyAll(one, packed), applyAll(other, batch));
    t.equal(one.digest(), other.digest(), 'a digest does not depend on the form');
    t.equal(textOf(one.reader.get('a')), json(1));
    t.ok(isSameBatch(packed, plain) && isSameBatch(plain, packed) && isSameBatch(packed, withTime(packed, 5)));
    t.notOk(isSameBatch(packed, batchOf({ operations: [put('a', json(1))] })));
  }
  t.end();
});

t.test('damaged compressed batches are no batches', (t) => {
  const packed = compressBatch(batchOf({ operations: [put('a', json(1))] })) ?? new Uint8Array(0);
  t.notOk(validateBatch(packed.subarray(0, -1)), 'cut short');
  t.notOk(validateBatch(Uint8Array.from([0x1a])), 'without a length');
  t.notOk(validateBatch(Uint8Array.from([...packed, ...packed])), 'two of them');
  const nested = compress(Buffer.concat([packed]));
  t.notOk(validateBatch(Uint8Array.from([0x1a, nested.length & 0x7f, nested.length >> 7, ...nested])), 'nested');
  t.notOk(validateBatch(Uint8Array.from([...batchOf({ operations: [put('a', '1')] }), ...packed])), 'beside commands');
  t.end();
});

t.test('only batches of long commands are tried, and those that do not shrink less and less often', (t) => {
  const stats = { compressedFrom: 0, compressedTo: 0 };
  const compressor = new BatchCompressor(stats, true);
  const small = batchOf(...Array.from({ length: 50 }, (_, at) => ({ operations: [put(`k${at}`, 'x'.repeat(256))] })));
  t.equal(compressor.pack(small, 50), small);
  t.ok(compressBatch(small), 'although it would shrink');
  const noise = batchOf({ operations: [put('a', random(20_000))] });
  for (let at = 0; at < 1000; at++) t.equal(compressor.pack(noise, 1), noise);
  const text = batchOf({ operations: [put('a', json(1))] });
  let tries = 1;
  while (compressor.pack(text, 1) === text) tries++;
  t.ok(tries > 1 && tries <= 32, `batches are skipped after the noise, and the change is noticed after ${tries}`);
  t.not(compressor.pack(text, 1), text, 'and compressed from then on');
  t.equal(stats.compressedFrom, 2 * text.length);
  t.ok(stats.compressedTo < stats.compressedFrom / 2);
  t.equal(new BatchCompressor(stats, false).pack(text, 1), text, 'not with compression off');
  t.end();
});
