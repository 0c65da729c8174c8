import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { wereRounded } from '../../../../src/lab/check/exact.js';
import { formatOperation } from '../../../../src/lab/check/history.js';
import { createModel } from '../../../../src/lab/check/model.js';
import type { Operation } from '../../../../src/lab/check/operation.js';
import { exactly } from '../../../fixtures/patterns.js';
import { randomHistory } from './random-history.js';
import { fixtures, op, parseHistory, toNdjson } from './fixtures.js';

const GOOD = { client: 1, op: 'put', key: 'k', value: 'v', call: 1, return: 2, ok: true };

/** The operation of one line: the good one with changes; undefined leaves a member out. */
function read(changes: Readonly<Record<string, unknown>>): unknown {
  const [operation] = parseHistory(JSON.stringify({ ...GOOD, ...changes }), 'h');
  return operation;
}

t.test('what a line means', async (t) => {
  t.strictSame(read({}), {
    client: 1,
    kind: 'put',
    key: 'k',
    value: 'v',
    call: 1,
    return: 2,
    outcome: 'ok',
    line: 1,
  });
  t.hasStrict(read({ ok: null }), { outcome: 'unknown', return: 2 });
  t.hasStrict(read({ return: null }), { outcome: 'unknown', return: null });
  t.hasStrict(read({ ok: false }), { outcome: 'failed' });
  t.hasStrict(read({ op: 'cas', expected: 'e' }), { expected: 'e', outcome: 'ok' });
  t.hasStrict(read({ op: 'cas', expected: null, ok: false }), { expected: null, outcome: 'mismatch' });
  t.hasStrict(read({ op: 'cas', expected: 'e', ok: false, refused: true }), { outcome: 'failed' });
  t.hasStrict(read({ op: 'get', value: null }), { value: null, outcome: 'ok' });
  t.hasStrict(read({ op: 'get', value: undefined, ok: null }), { value: null, outcome: 'unknown' });
  t.matchStrict(read({ op: 'delete', value: undefined, existed: true }), { existed: true, value: null });
  t.hasStrict(read({ client: 'c1', node: 'n2', extra: [1] }), { client: 'c1' });
});

t.test('what cannot be read names the line, what was read and what is allowed', async (t) => {
  const refused = (text: string, message: RegExp): void => {
    t.throws(
      () => parseHistory(`${JSON.stringify(GOOD)}\n\n${text}`, 'h'),
      { code: exactly('history_invalid'), message },
      text,
    );
  };
  const changed = (changes: Readonly<Record<string, unknown>>): string =>
    JSON.stringify({ ...GOOD, client: 2, ...changes });
  refused('{"client":1', /^h:3: \{"client":1 is not JSON/);
  refused('[]', /^h:3: \[\] is not an object; each line must be one, such as \{"client":1/);
  refused('[', /^h:3: a JSON array begins here; a history has one object per line/);
  refused(`[${JSON.stringify(GOOD)}]`, /a JSON array begins here/);
  refused('```json', /^h:3: a Markdown code fence; remove it/);
  refused('null', /not an object/);
  refused(changed({ op: 'pot' }), /^h:3: "op" is "pot"; allowed: put, get, append, delete, cas$/);
  refused(changed({ op: undefined }), /"op" is missing; it is put, get/);
  refused(changed({ client: null }), /"client" is null; allowed: a string or a number/);
  refused(changed({ key: 5 }), /"key" is 5; allowed: a string/);
  refused(changed({ value: 5 }), /"value" is 5; allowed: a string/);
  refused(changed({ value: null }), /"value" is null; allowed: a string/);
  refused(changed({ op: 'get', value: undefined }), /"value" is missing; it is a string, or null for an absent key/);
  refused(changed({ op: 'cas' }), /"expected" is missing/);
  refused(changed({ op: 'delete', existed: 1 }), /"existed" is 1; allowed: true, false or null/);
  refused(changed({ call: 'soon' }), /"call" is "soon"; allowed: a number/);
  refused(changed({ call: '' }), /"call" is ""; allowed: a number/);
  refused(changed({ call: 1, return: '1,5' }), /"return" is "1,5"; allowed: a number/);
  refused(changed({ return: undefined }), /"return" is missing; it is a number, or null when it never returned/);
  refused(changed({ return: 0 }), /"return" 0 lies before "call" 1/);
  refused(changed({ ok: 'yes' }), /"ok" is "yes"; allowed: true, false, or null/);
  refused(changed({ ok: undefined }), /"ok" is missing/);
  refused(changed({ refused: true }), /"refused": true needs "ok": false/);
  refused(`"${'x'.repeat(1000)}"`, /^.{0,200}$/);
  refused('{"\u001b[2J', /\{"\\u001b\[2J is not JSON/);
});

t.test('a client does one thing at a time', async (t) => {
  const lines = (...all: readonly object[]): string =>
    all.map((each) => JSON.stringify({ ...GOOD, ...each })).join('\n');
  t.throws(() => parseHistory(lines({ call: 1, return: 10 }, { client: 2 }, { call: 9, return: 12 }), 'h'), {
    code: exactly('history_invalid'),
    message: /^h:3: client 1 calls at 9, before its operation of line 1 returned at 10/,
  });
  t.throws(() => parseHistory(lines({ call: 9, return: 12 }, { call: 1, return: 10 }), 'h'), {
    message: /^h:1: client 1 calls at 9, before its operation of line 2/,
  });
  t.equal(parseHistory(lines({ call: 1, return: 10 }, { call: 10, return: 12 })).length, 2, 'they may touch');
  t.equal(parseHistory(lines({ call: 1, return: null }, { call: 5, return: 12 })).length, 2, 'it gave up waiting');
  t.equal(parseHistory(lines({ client: 1 }, { client: '1' })).length, 2, '1 and "1" are two clients');
});

t.test('what is written is read back', async (t) => {
  const prng = createPrng(2);
  for (let round = 0; round < 50; round++) {
    const options = { clients: 4, operations: 30, unknown: 0.2, texts: ['', 'ä\u0000"\n', '\u{1f600}', 'x'] };
    const history = randomHistory(prng, createModel('kv'), options);
    const text = history.map((operation) => `${formatOperation(operation)}\n`).join('');
    const again = parseHistory(text).map(({ line: _line, ...operation }) => operation);
    t.strictSame(again.map(formatOperation), history.map(formatOperation));
  }
});

t.test('sessions and versions are read for the models that use them, and passed over otherwise', async (t) => {
  const record = {
    client: 1,
    session: 2,
    op: 'get',
    key: 'x',
    value: 'a',
    version: [7, 'n1'],
    call: 1,
    return: 2,
    ok: true,
  };
  const parse = (change: object = {}, readsVersions = true): Operation | undefined =>
    parseHistory(JSON.stringify({ ...record, ...change }), 'history', readsVersions)[0];
  const operation = parse();
  t.hasStrict(operation, { session: 2, version: [7, 'n1'] });
  t.strictSame(JSON.parse(formatOperation(operation as Operation)), record);
  t.notMatch(parse({ version: 'mine', session: {} }, false), { version: 'mine' });
  t.equal(parse({ version: null, session: null })?.version, undefined);
  t.equal(parse({ ok: null, version: 'of a read without an answer' })?.version, undefined);
  for (const version of [7, [7], ['7', 'n1'], [7, null], [7, 'n1', 2]]) {
    t.throws(() => parse({ version }), {
      code: exactly('history_invalid'),
      message: /"version" is .*; allowed: a counter and/,
    });
  }
  t.throws(() => parse({ session: [] }), { message: /"session" is \[\]; allowed: a string or a number/ });
});

t.test('numbers that a double would round keep their order', async (t) => {
  const history = (...times: readonly (readonly [string, string])[]): string =>
    times
      .map(
        ([call, end], client) =>
          `{"client":${client},"op":"put","key":"k","value":"v","call":${call},"return":${end},"ok":true}`,
      )
      .join('\n');
  const order = (text: string): number[] => {
    const operations = parseHistory(text);
    const all = operations.flatMap(({ call, return: end }) => [call, end ?? 0]);
    const places = [...new Set(all)].sort((a, b) => a - b);
    return all.map((time) => places.indexOf(time));
  };
  const long = history(['9007199254740993', '9007199254740994'], ['9007199254740992', '9007199254740993']);
  t.strictSame(order(long), [1, 2, 0, 1]);
  t.equal(parseHistory(long).map(formatOperation).join('\n'), long, 'and are written as they were');
  t.strictSame(
    order(history(['1766102400.1234567891', '1766102400.1234567892'], ['1766102400', '1766102401'])),
    [1, 2, 0, 3],
  );
  t.strictSame(
    order(history(['5', '1.7661024001234567891e18'], ['1766102400123456790', '1766102400123456791'])),
    [0, 1, 2, 3],
  );
  t.strictSame(order(history(['0', '1e-999999999'], ['9007199254740992', '9007199254740993'])), [0, 0, 1, 2]);
  t.throws(() => parseHistory(history(['1', '2'], ['9007199254740993', '9007199254740992']), 'h'), {
    message: /^h:2: "return" 9007199254740992 lies before "call" 9007199254740993$/,
  });
  t.throws(() => parseHistory('{"client":1,"op":"put","key":9007199254740993,"value":"v"}', 'h'), {
    message: /"key" is 9007199254740993; allowed: a string/,
  });
});

t.test('times that a recorder has rounded are noticed', async (t) => {
  const text = (first: bigint, step: bigint, inDoubles = false): string =>
    Array.from({ length: 8 }, (_, at) => first + BigInt(at) * step)
      .map(
        (call) =>
          `{"client":1,"op":"put","key":"k","value":"v","call":${inDoubles ? Number(call) : call},"return":${inDoubles ? Number(call + step) : call + step},"ok":true}`,
      )
      .join('\n');
  t.equal(wereRounded(parseHistory(text(1_734_557_600_123_456_789n, 90n, true))), true);
  t.equal(wereRounded(parseHistory(text(1_734_557_600_123_456_768n, 90n))), false);
  t.equal(wereRounded(parseHistory(text(0n, 256n))), false);
});

t.test('a written history is read back unchanged, with sessions and versions (rule D5)', async (t) => {
  for (const { name, operations } of fixtures()) t.strictSame(parseHistory(toNdjson(operations)), operations, name);
  const put = op([0, 1], { kind: 'put', client: 'c', session: 2, value: 'a', version: [7, 'n1'] });
  t.hasStrict(JSON.parse(toNdjson([put])), { client: 'c', session: 2, op: 'put', version: [7, 'n1'] });
});
