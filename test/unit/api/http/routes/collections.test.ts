/* oxlint-disable unicorn/no-thenable -- `then` is a part of a transaction */
import t, { type Test } from 'tap';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { FakeStore } from '../../../../fixtures/fake-store.js';
import { createHttpApp } from '../../../../fixtures/http-app.js';
import { accessWith, tokenOf, USERS } from '../../../../fixtures/users.js';
import { arrayWith } from '../../../../fixtures/patterns.js';

type App = Awaited<ReturnType<typeof createHttpApp>>;

/** Opens the API with the real state machine behind its default keyspace. */
async function open(t: Test, options: Parameters<typeof createHttpApp>[0] = {}): Promise<App> {
  const app = await createHttpApp(options);
  t.teardown(() => app.close());
  const store = new FakeStore();
  const keyspace = app.router.defaultKeyspace;
  keyspace.read = (_consistency, waiter, token) => waiter.onReadable(token, store);
  keyspace.submit = ({ calls, ...command }, waiter, token) =>
    waiter.onResult(token, store.apply({ ...command, ...(calls && { calls: { ...calls, level: SUPPORTED_LEVEL } }) }));
  return app;
}

async function call(app: App, ...command: readonly unknown[]): Promise<Readonly<Record<string, unknown>>> {
  return (await app.ask('POST', '/commands', { body: { command } })).json;
}

const BINARY = { base64: '/wA=' };

t.test('no route shows the header of a collection as a value', async (t) => {
  const app = await open(t);
  await call(app, 'HSET', 'h', 'a', 1, 'b', 2);
  const item = { key: 'h', type: 'hash', length: 2, revision: 1, create_revision: 1, version: 1 };
  for (const path of ['/kv', '/range?reverse=true', '/kv?keys_only=true']) {
    t.strictSame((await app.ask('GET', path)).json['items'], [item], path);
  }
  t.strictSame((await app.ask('POST', '/kv/mget', { body: { keys: ['h'] } })).json['entries'], [
    { ...item, found: true },
  ]);

  const refused = { status: 409, json: { code: 'wrong_type', value_type: 'hash' } };
  for (const accept of ['application/json', 'application/octet-stream', 'text/plain']) {
    const answer = await app.ask('GET', '/kv/h', { headers: { accept } });
    t.hasStrict(answer, { ...refused, json: { ...refused.json, length: 2, revision: 1 } }, accept);
  }
  t.hasStrict(await app.ask('HEAD', '/kv/h'), { status: 409, headers: { 'x-kvorum-type': 'hash' } });
  t.hasStrict(await app.ask('POST', '/kv/h/incr'), refused);
  t.hasStrict(await app.ask('POST', '/kv/h/incr?ttl_ms=1000&client_id=c&seq=1'), refused);
  t.hasStrict(await app.ask('POST', '/kv/h/cas', { body: { expected: '', value: 'v' } }), refused);
  t.hasStrict(await app.ask('POST', '/kv/h/cas', { body: { expected: null, value: 'v' } }), refused);
  t.hasStrict(await app.ask('POST', '/kv', { body: { key: 'h', value: 'v' } }), { json: { code: 'key_exists' } });
  const then = [
    { op: 'put', key: 'other', value: 'v' },
    { op: 'get', key: 'h' },
  ];
  t.hasStrict(await app.ask('POST', '/txn', { body: { then } }), refused);
  t.equal((await app.ask('GET', '/kv/other')).status, 404, 'the transaction has changed nothing');

  t.equal((await app.ask('POST', '/kv/h/expire?ttl_ms=600000')).status, 200);
  t.matchStrict((await app.ask('GET', '/kv/h/elements')).json, { length: 2, expires_at_ms: Number });
  t.equal((await app.ask('PUT', '/kv/h', { body: 'text', headers: { 'if-match': '"2"' } })).status, 200);
  t.hasStrict((await app.ask('GET', '/kv/h/elements')).json, { code: 'wrong_type', value_type: 'string' });
  await call(app, 'SADD', 's', 'a');
  t.equal((await app.ask('DELETE', '/kv/s')).status, 200);
  t.hasStrict((await app.ask('GET', '/kv/s/elements')).json, { code: 'key_not_found' });
});

t.test('the elements of each type, with any bytes', async (t) => {
  const app = await open(t);
  const cases = [
    [['HSET', 'hash', BINARY, 'é'], [{ field: null, field_base64: '/wA=', value: 'é' }]],
    [['RPUSH', 'list', '', BINARY], [{ index: 0, value: '' }, { index: 1, value: null, value_base64: '/wA=' }]],
    [['SADD', 'set', 10, 9], [{ member: '9' }, { member: '10' }]],
    [['ZADD', 'zset', 0.5, 'a', '-inf', 'b'], [{ member: 'b', score: '-inf' }, { member: 'a', score: 0.5 }]],
    [['XADD', 'stream', '7-1', 'f', 'v', 'f', 'w'], [{ id: '7-1', fields: [{ field: 'f', value: 'v' }, { field: 'f', value: 'w' }] }]],
  ] as const; // prettier-ignore
  for (const [command, elements] of cases) {
    await call(app, ...command);
    const { json } = await app.ask('GET', `/kv/${command[1]}/elements`);
    t.strictSame([json['type'], json['elements'], json['next_cursor']], [command[1], elements, null]);
    for (const cursor of ['x', 'other.1', `${command[1]}.x`, `${command[1]}.-1`]) {
      t.hasStrict((await app.ask('GET', `/kv/${command[1]}/elements?cursor=${cursor}`)).json, { code: 'bad_request' });
    }
    const beyond = await app.ask('GET', `/kv/${command[1]}/elements?cursor=${command[1]}.99999999999`);
    t.matchStrict(beyond.json, { complete: true });
  }
});

t.test('a page is bounded in bytes', async (t) => {
  const app = await open(t);
  for (let count = 0; count < 6; count++) await call(app, 'RPUSH', 'l', 'v'.repeat(1024 * 1024));
  t.hasStrict((await app.ask('GET', '/kv/l/elements')).json, {
    elements: arrayWith({ length: 4 }),
    next_cursor: 'list.4',
  });
});

t.test('replies and errors of commands', async (t) => {
  const app = await open(t);
  const commands = [
    ['SET', 'n', '9007199254740992'],
    ['incr', 'n'],
    ['HSET', 'h', 'f', BINARY],
    ['HGETALL', 'h'],
    ['LPUSH', 'h', 'x'],
    ['ZADD', 'z', 'inf', 'a', 1.5, 'b'],
    ['ZRANGE', 'z', 0, -1, 'WITHSCORES'],
    ['LPOP', 'none', 2],
  ];
  t.strictSame((await app.ask('POST', '/commands', { body: { commands } })).json, {
    replies: [
      'OK',
      { integer: '9007199254740993' },
      1,
      [['f', BINARY]],
      { error: 'WRONGTYPE Operation against a key holding the wrong kind of value' },
      2,
      [
        ['b', 1.5],
        ['a', { double: 'inf' }],
      ],
      null,
    ],
    revision: 1,
  });
  t.strictSame(await call(app, 'HLEN', 'h'), { reply: 1, revision: 1 });
  t.strictSame(
    (await call(app, 'SORT_RO', 'z', 'BY', 'weight:*'))['reply'],
    ['a', 'b'],
    'one partition holds any pattern',
  );
  const refusals = [
    ['wrong_type', 'LLEN', 'h'],
    ['wrong_type', 'SADD', 'h', 'a'],
    ['command_failed', 'HINCRBY', 'h', 'f', 1],
    ['command_failed', 'HGET', 'h'],
    ['command_failed', 'SINTERCARD', 'x', 'h'],
    ['request_too_large', 'HRANDFIELD', 'h', '-9223372036854775807'],
    ['value_too_large', 'HSET', 'h', 'f', 'v'.repeat(1024 * 1024 + 1)],
    ['empty_key', 'HLEN', ''],
    ['key_too_large', 'HLEN', 'k'.repeat(5000)],
    ...['FLUSHDB', 'EVAL', 'PFSELFTEST', 'constructor'].map((name) => ['bad_request', name]),
    ...[null, true, [], 2 ** 53, { base64: '?' }].map((argument) => ['bad_request', 'HGET', 'h', argument]),
  ];
  for (const [code, ...command] of refusals) t.equal((await call(app, ...command))['code'], code);
  const command = ['DEL', 'h'];
  const bodies = [{}, { commands: [] }, { commands: [command, []] }, { command, commands: [command] }];
  for (const body of [...bodies, { command, read_only: true }, { command, client_id: 'c', seq: 1 }]) {
    t.equal((await app.ask('POST', '/commands', { body })).json['code'], 'bad_request', JSON.stringify(body));
  }
  t.matchStrict(await call(app, 'EXISTS', 'h'), { reply: 1, revision: 1 }, 'no refused request had an effect');
});

t.test('each command needs the role for its own keys', async (t) => {
  const tokens = { reader: tokenOf('reader'), part: tokenOf('part') };
  const access = accessWith({ users: USERS, tokens: Object.values(tokens).map(({ token }) => token) });
  const app = await open(t, { access });
  const cases = [
    [200, 'reader', { command: ['HGETALL', 'h'] }],
    [200, 'reader', { commands: [['HLEN', 'h'], ['SORT_RO', 'l', 'BY', 'w*']] }],
    [403, 'reader', { commands: [['HLEN', 'h'], ['HSET', 'h', 'f', 'v']] }],
    [200, 'part', { command: ['SADD', 'part-s', 'a'] }],
    [200, 'part', { command: ['SADD', 's', 'a'], key_prefix: 'part-' }],
    [403, 'part', { command: ['SADD', 'part-s', 'a'], key_prefix: 'x' }],
    [200, 'part', { command: ['SADD', 'part-s', 'a'], if: [{ key: 'part-t', exists: true }] }],
    [403, 'part', { command: ['SADD', 'part-s', 'a'], if: [{ key: 'secret', exists: true }] }],
    [403, 'part', { command: ['SUNIONSTORE', 'part-s', 'secret'] }],
    [403, 'part', { command: ['SINTERCARD', 2, 'part-s', 'secret'] }],
    [403, 'part', { command: ['SORT', 'part-s', 'GET', 'secret*'] }],
    [403, 'part', { command: ['SORT', 'part-s', 'ALPHA', 'STORE', 'secret'] }],
  ] as const; // prettier-ignore
  for (const [status, user, body] of cases) {
    const headers = { authorization: `Bearer ${tokens[user].text}` };
    t.equal((await app.ask('POST', '/commands', { body, headers })).status, status, JSON.stringify(body));
  }
  const headers = { authorization: `Bearer ${tokens.part.text}` };
  t.equal((await app.ask('GET', '/kv/part-s/elements', { headers })).status, 200);
  t.equal((await app.ask('GET', '/kv/secret/elements', { headers })).status, 403);
});
