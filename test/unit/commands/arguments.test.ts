import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { doubleOf, looseDoubleOf } from '../../../src/commands/arguments.js';

/** Texts with their value as a score, and as the end of a range. */
const DOUBLES: readonly (readonly [text: string, strict: number | null, loose?: number])[] = [
  ['1.5', 1.5],
  ['-0', -0],
  ['+.5e1', 5],
  ['5.', 5],
  ['-INF', -Infinity],
  ['infinity', Infinity],
  ['0x1.8p1', 3],
  ['-0X.8', -0.5],
  ['0x1p-1074', 5e-324],
  ['0x20000000000001', 2 ** 53],
  ['0x20000000000001.0000001', 2 ** 53 + 2],
  [`0x${'0'.repeat(500)}1${'0'.repeat(500)}p-2000`, 1],
  ['0e999999', 0],
  ['1e-310', 1e-310],
  ['', null, 0],
  [' 1', null, 1],
  ['1\0x', null, 1],
  ['1e400', null, Infinity],
  ['1e-400', null, 0],
  ['0x1p1024', null, Infinity],
  ['0x1p-1075', null, 0],
  ...['nan', 'infi', '1 ', ' ', '.', '1e', '0x', '0x.', '0b1', '0o7', '1\xa0', '1e+', '1.2.3', '1_0', '1\n'].map(
    (text) => [text, null] as const,
  ),
];

t.test('doubles are parsed as Redis parses them', async (t) => {
  for (const [text, strict, loose = strict] of DOUBLES) {
    const argument = latin1ToBytes(text);
    t.ok(Object.is(doubleOf(argument), strict) && Object.is(looseDoubleOf(argument), loose), JSON.stringify(text));
  }
});
