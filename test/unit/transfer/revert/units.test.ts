import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { encodeValue } from '../../../../src/kv/collections/named-elements.js';
import { DecodeError } from '../../../../src/kv/decode-error.js';
import { decodeUnits, encodeUnits } from '../../../../src/transfer/revert/target.js';
import { UnitSender, unitOf } from '../../../../src/transfer/revert/unit-sender.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';

const VALUE = { source: Buffer.from('value'), start: 0, end: 5, expiresAtMs: 9 };
const FIELD = encodeValue([{ kind: 'field', field: Buffer.from('f'), value: Buffer.from('v') }]);
const ELEMENTS = unitOf({
  patches: [
    {
      key: 'h',
      type: 'hash',
      createdUntilMs: 5,
      elements: [
        ['mf', null, FIELD],
        ['mg', FIELD, null],
      ],
    },
  ],
  additions: [{ key: 'n', type: 'string', name: '', amount: -(10n ** 23n), first: 3, last: 4, absentAtMs: 9 }],
});
const ENCODED = encodeUnits([
  unitOf({ items: [{ key: 'k\xff', revision: 7, values: [VALUE] }], deleted: [{ key: 'gone', revision: 2 ** 50 }] }),
  unitOf({ moves: ['move:1'] }),
  ELEMENTS,
]);

t.test('units keep their keys, conditions and values', async (t) => {
  const [first, second, third] = decodeUnits(ENCODED);
  t.hasStrict(first, { items: [{ key: 'k\xff', revision: 7 }], deleted: [{ key: 'gone', revision: 2 ** 50 }] });
  t.strictSame(second, unitOf({ moves: ['move:1'] }));
  t.strictSame(third, ELEMENTS);
  t.strictSame(encodeUnits(decodeUnits(ENCODED)), ENCODED);
});

t.test('changed bytes are decoded, or refused with DecodeError', async (t) => {
  const [prng, others] = [createPrng(FIRST_SEED), new Set<string>()];
  for (let round = effort(3000, 100_000); round > 0; round--) {
    const bytes = Uint8Array.from(ENCODED).subarray(0, ENCODED.length - prng.between(0, 1) * prng.between(0, 20));
    for (let changes = prng.between(1, 3); changes > 0; changes--)
      bytes[prng.between(0, bytes.length - 1)] = prng.between(0, 255);
    try {
      decodeUnits(bytes);
    } catch (error) {
      if (!(error instanceof DecodeError)) others.add(String(error));
    }
  }
  t.strictSame([...others], []);
});

t.test('a sender bounds its requests, and gives each unit its own outcome', async (t) => {
  const sizes: number[] = [];
  const sender = new UnitSender(
    {
      write: async (_keyspace, units) => {
        sizes.push(units.length);
        return units.map(({ deleted }) => (deleted[0]?.key === '700' ? 'changed' : 'done'));
      },
    },
    'default',
    { rewindId: 0, load: 1 },
  );
  const failed: number[] = [];
  for (let n = 0; n < 1200; n++)
    await sender.add(
      unitOf({ deleted: [{ key: `${n}`, revision: 1 }] }),
      (outcome) => outcome === 'done' || failed.push(n),
    );
  await sender.finish();
  t.strictSame([sizes, failed], [[500, 500, 200], [700]]);
});
