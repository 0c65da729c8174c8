import { crc32 } from 'node:zlib';
import t from 'tap';
import { openRecord, sealRecord } from '../../../../src/storage/legacy-lmdb/record.js';
import { exactly } from '../../../fixtures/patterns.js';

t.test('records of every length have the checksum of zlib, whatever their keys', async (t) => {
  const bytes = Buffer.from(Array.from({ length: 300 }, (_, at) => (at * 37) & 0xff));
  for (const key of ['k', 'key:000000000042', '\x7f\x80\xbf\xc0\xff', 'é'.repeat(60)]) {
    for (let length = 0; length <= 300; length++) {
      const value = bytes.subarray(0, length);
      const record = Buffer.from(sealRecord(key, value));
      if (record.readUInt32LE(0) !== crc32(Buffer.concat([Buffer.from(key), value]))) t.fail(`${key}, ${length} bytes`);
      if (!openRecord('file', key, record).equals(value)) t.fail(`${key}, ${length} bytes: another value`);
      if (length > 0) record.writeUInt8(record.readUInt8(4 + (length >> 1)) ^ 1, 4 + (length >> 1));
      if (length > 0) t.throws(() => openRecord('file', key, record), { code: exactly('checkpoint_corrupt') });
    }
  }
});
