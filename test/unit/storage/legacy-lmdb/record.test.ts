import t from 'tap';
import { compress } from '../../../../src/base/snappy/index.js';
import { openRecord } from '../../../../src/storage/legacy-lmdb/record.js';
import { sealRecord } from '../../../fixtures/lmdb-file.js';
import { exactly } from '../../../fixtures/patterns.js';

t.test('a record is bound to its key; an error names file and key', async (t) => {
  const value = Buffer.from('a value');
  for (const key of ['k', '\xff\0', 'x'.repeat(1900)]) {
    const record = Buffer.from(sealRecord(key, value));
    t.equal(openRecord('f', key, record).toString(), 'a value');
    for (let bit = 0; bit < record.length * 8; bit++) {
      const flipped = Buffer.from(record);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      if (bit % 7 === 0) t.throws(() => openRecord('f', key, flipped), { code: exactly('checkpoint_corrupt') });
    }
    t.throws(() => openRecord('f', `${key}.`, record), { code: exactly('checkpoint_corrupt') });
  }
  const large = Buffer.alloc(1_000_000, 'large');
  t.strictSame(openRecord('f', 'k', sealRecord('k', large)), large);
  t.equal(openRecord('f', 'k', sealRecord('k', Buffer.alloc(0))).length, 0);
  t.throws(() => openRecord('/d/gen-1.mdb', 'ab', Buffer.from('bad')), { message: /gen-1\.mdb: .*0x6162 / });
});

t.test('a compressed record gives back its value, and no damage', async (t) => {
  const value = Buffer.from('city: Oslo, '.repeat(300));
  const record = Buffer.from(sealRecord('k', compress(value) ?? value, true));
  t.ok(record.length < value.length / 5);
  t.strictSame(openRecord('f', 'k', record), value);
  for (let bit = 0; bit < record.length * 8; bit++) {
    const flipped = Buffer.from(record);
    flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    t.throws(() => openRecord('f', 'k', flipped), { code: exactly('checkpoint_corrupt') });
  }
  t.throws(() => openRecord('f', 'k', Buffer.from(sealRecord('k', value, true))), { message: /cannot be read/ });
});
