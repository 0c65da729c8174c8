import t from 'tap';
import { bytes, fresh, run } from '../kv/support.js';
import * as fc from '../../fixtures/fast-check.js';

const OPERATORS = {
  and: (left: number, right: number) => left & right,
  or: (left: number, right: number) => left | right,
  xor: (left: number, right: number) => left ^ right,
  not: (left: number) => ~left,
};

t.test('BITOP equals the bytewise operation, whatever the lengths of its sources', async (t) => {
  const value = fc.uint8Array({ minLength: 1, maxLength: 70, size: 'max' });
  const operator = fc.constantFrom('and', 'or', 'xor', 'not');
  const property = fc.property(operator, value, value, (name, left, right) => {
    const sources = name === 'not' ? ['a'] : ['a', 'b'];
    const list = [
      { name: 'mset', args: [bytes('a'), left, bytes('b'), right] },
      { name: 'bitop', args: [name, 'c', ...sources].map(bytes) },
      { name: 'get', args: [bytes('c')] },
    ];
    const { replies } = run(fresh(), { operations: [], calls: { list, keyBytes: 8, valueBytes: 100 } });
    const length = name === 'not' ? left.length : Math.max(left.length, right.length);
    const expected = Uint8Array.from({ length }, (_, at) => OPERATORS[name](left[at] ?? 0, right[at] ?? 0));
    return Buffer.from(expected).equals(replies?.[2] as Uint8Array);
  });
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 300 }));
});

t.test('BITCOUNT and BITPOS equal a count and a search bit by bit, in any range of a long value', async (t) => {
  const BYTES = 20_000;
  const offset = fc.nat(8 * BYTES - 1);
  const patch = fc.tuple(fc.nat(BYTES - 70), fc.uint8Array({ maxLength: 70, size: 'max' }));
  const patches = fc.array(patch, { maxLength: 3 });
  const property = fc.property(fc.constantFrom(0, 1), patches, offset, offset, (bit, list, one, other) => {
    const value = new Uint8Array(BYTES).fill(bit === 1 ? 0 : 0xff);
    for (const [at, part] of list) value.set(part, at);
    const [first, last] = [Math.min(one, other), Math.max(one, other)];
    let [ones, position] = [0, -1];
    for (let at = last; at >= first; at--) {
      const found = ((value[at >> 3] as number) >> (7 - (at & 7))) & 1;
      ones += found;
      if (found === bit) position = at;
    }
    const calls = [
      { name: 'set', args: [bytes('a'), value] },
      { name: 'bitcount', args: `a ${first} ${last} bit`.split(' ').map(bytes) },
      { name: 'bitpos', args: `a ${bit} ${first} ${last} bit`.split(' ').map(bytes) },
    ];
    const { replies } = run(fresh(), { operations: [], calls: { list: calls, keyBytes: 8, valueBytes: BYTES } });
    return Number(replies?.[1]) === ones && Number(replies?.[2]) === position;
  });
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 200 }));
});
