import t from 'tap';
import { globMatcher } from '../../../src/base/glob.js';
import { createPrng } from '../../../src/base/prng.js';

const CASES: readonly (readonly [pattern: string, text: string, matches: boolean])[] = [
  ['*', '', true],
  ['', '', true],
  ['', 'a', false],
  ['a*c', 'abbc', true],
  ['a*c', 'abcd', false],
  ['*a*b*', 'xxaxxbxx', true],
  ['h?llo', 'hello', true],
  ['h?llo', 'hllo', false],
  ['h[ae]llo', 'hallo', true],
  ['h[^e]llo', 'hello', false],
  ['h[^e]llo', 'hbllo', true],
  ['h[a-c]llo', 'hbllo', true],
  ['h[c-a]llo', 'hbllo', true],
  ['\\*', '*', true],
  ['\\*', 'x', false],
  ['[\\]]', ']', true],
  ['[abc', 'b', true],
];

t.test('patterns match as in Redis', async (t) => {
  for (const [pattern, text, matches] of CASES) t.equal(globMatcher(pattern)(text), matches, `${pattern} ${text}`);
  t.ok(globMatcher('SA*', true)('save'));
});

t.test('nested stars take no exponential time', async (t) => {
  t.notOk(globMatcher(`${'a*'.repeat(30)}b`)('a'.repeat(200)));
});

t.test('a compiled pattern reads its pattern once and each text once', async (t) => {
  const pattern = `*${'a'.repeat(1000)}[${'b'.repeat(1000)}]`;
  const text = 'a'.repeat(2000);
  const matches = globMatcher(pattern);
  t.ok(matches(`${text}b`));
  let reads = 0;
  const counted = { length: text.length, charCodeAt: (at: number) => (reads++, text.charCodeAt(at)) };
  t.notOk(matches(counted as unknown as string));
  t.equal(reads, text.length);
});

t.test('patterns of many elements match as the same regular expression does', async (t) => {
  const prng = createPrng(1);
  const elements = [
    ['a', 'a', 'a'],
    ['b', 'b', 'b'],
    ['?', '.', 'b'],
    ['[^b]', '[^b]', 'a'],
    ['[b-a]', '[ab]', 'a'],
    ['\\*', '\\*', '*'],
  ] as const;
  const wrong: string[] = [];
  let matched = 0;
  for (let round = 0; round < 1000; round++) {
    const parts: (readonly string[])[] = Array.from(
      { length: prng.between(0, 100) },
      () => elements[prng.between(0, 5)] ?? [],
    );
    for (let stars = prng.between(0, 3); stars > 0; stars--) {
      parts.splice(prng.between(0, parts.length), 0, ['*', '.*', 'ab'.repeat(prng.between(0, 20))]);
    }
    const [pattern = '', expression = '', fitting = ''] = [0, 1, 2].map((at) => parts.map((part) => part[at]).join(''));
    const matches = globMatcher(pattern);
    const at = prng.between(0, fitting.length);
    for (const text of [fitting, `${fitting.slice(0, at)}b${fitting.slice(at + 1)}`, fitting.slice(0, at) + fitting]) {
      if (matches(text)) matched++;
      if (matches(text) !== new RegExp(`^${expression}$`).test(text)) wrong.push(`${pattern} ${text}`);
    }
  }
  t.strictSame(wrong, []);
  t.ok(matched > 1000 && matched < 3000);
});
