import t from 'tap';
import { addLongDoubles, formatLongDouble, parseLongDouble } from '../../../src/commands/algorithms/long-double.js';

function sum(a: string, b: string): string {
  const [first, second] = [parseLongDouble(a), parseLongDouble(b)];
  if (first === null || second === null) return 'no number';
  if (first === 'infinite' || second === 'infinite') return 'infinite';
  const result = addLongDoubles(first, second);
  return result === 'infinite' ? 'infinite' : formatLongDouble(result);
}

/** The replies of redis-server 7.0 on x86-64 to INCRBYFLOAT. */
const SUMS: readonly (readonly [string, string, string])[] = [
  ['10.50', '0.1', '10.6'],
  ['5.0e3', '2.0e2', '5200'],
  ['3', '1.000000000000000005', '4.00000000000000001'],
  ['0', '1e-18', '0'],
  ['0', '-1e-18', '0'],
  ['0', '6e-18', '0.00000000000000001'],
  ['18446744073709551615', '0.5', '18446744073709551616'],
  ['0x1.8p1', '+.5', '3.5'],
  ['1e4932', 'inf', 'infinite'],
  ['1.1e4932', '1.1e4932', 'infinite'],
];

t.test('sums are rounded and written as Redis does it', async (t) => {
  for (const [a, b, expected] of SUMS) t.equal(sum(a, b), expected, `${a} + ${b}`);
});

t.test('only whole numbers are numbers', async (t) => {
  for (const text of [
    '',
    ' 1',
    '1 ',
    '.',
    'e5',
    '1e',
    '0x',
    'nan',
    '1,5',
    '1\0',
    '1e5000',
    '1e-5000',
    '9'.repeat(6000),
  ]) {
    t.equal(parseLongDouble(text), null, JSON.stringify(text.slice(0, 20)));
  }
  t.ok(parseLongDouble(`0.${'0'.repeat(4900)}1e4901`), 'digits and exponent outweigh each other');
});
