import t from 'tap';
import { isKvorumError } from '../../../../src/base/errors/error.js';
import { member, parseJsonObject } from '../../../../src/api/http/format/json.js';

function refusal(body: string | Buffer): string {
  try {
    parseJsonObject(Buffer.from(body));
    return 'none';
  } catch (error) {
    return isKvorumError(error) ? `${error.code}: ${error.message}` : String(error);
  }
}

t.test('a syntax error names its position or its token', async (t) => {
  for (const [text, found] of [
    ['{"a" 1}', 'at position 5'],
    ['{"a":1,}', 'at position 7'],
    ['{\n  "a": tru\n}', "Unexpected token '\n'"],
    ['{"a":01}', 'at position 6'],
    ['{"a":"x', 'at position 7'],
    ['{"a":"\\x"}', 'at position 7'],
    ['{"a":"\t"}', 'at position 6'],
    ['{"a":1}}', 'at position 7'],
    ['{"a":[1,2}', 'at position 9'],
    ["{'a':1}", 'at position 1'],
  ] as const) {
    t.matchStrict(refusal(text), new RegExp(`^malformed_json: .*${found}(?!\\d)`), text);
  }
  t.matchStrict(refusal(''), /malformed_json: The body is empty/);
  t.matchStrict(refusal(Buffer.from([0x22, 0xff, 0x22])), /not valid UTF-8/);
  t.matchStrict(refusal('[1]'), /bad_request/);
  t.matchStrict(refusal('null'), /bad_request/);
});

t.test('deep nesting is refused before it is parsed', async (t) => {
  const bomb = `{"a":${'['.repeat(8_000_000)}`;
  const parsed = t.capture(JSON, 'parse', JSON.parse);
  const reason = refusal(bomb);
  t.equal(parsed().length, 0);
  t.matchStrict(reason, /nested deeper than 32/);
  t.equal(refusal(`{"a":"${'['.repeat(1000)}","b":"\\"${'{'.repeat(1000)}"}`), 'none', 'brackets in strings are text');
  t.equal(refusal(`{"a":${'[[],'.repeat(20)}1${']'.repeat(20)}}`), 'none', 'wide is not deep');
});

t.test('half a surrogate pair has no UTF-8 form', async (t) => {
  t.matchStrict(refusal('{"value":"\\ud800"}'), /surrogate/);
  t.matchStrict(refusal('{"\\udc00":1}'), /surrogate/);
  t.matchStrict(refusal('{"a":[{"b":"\\ud800x"}]}'), /surrogate/);
  t.equal(refusal('{"value":"\\ud83d\\ude00"}'), 'none');
});

t.test('members are own members', async (t) => {
  const object = parseJsonObject(Buffer.from('{"__proto__":{"a":1},"b":2}'));
  t.equal(member(object, 'a'), undefined);
  t.equal(member(object, 'toString'), undefined);
  t.equal(member(object, 'b'), 2);
  t.equal(({} as Record<string, unknown>)['a'], undefined);
});
