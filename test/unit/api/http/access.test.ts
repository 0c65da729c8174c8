import t from 'tap';
import type { Logger } from '../../../../src/base/logger.js';
import { FakeFeed } from '../../../fixtures/fake-feed.js';
import { createHttpApp, type Method } from '../../../fixtures/http-app.js';
import { accessWith, basic, tokenOf, USERS, userWith } from '../../../fixtures/users.js';

const lines: (readonly [event: string, fields: unknown])[] = [];
const write = (event: string, fields?: unknown): void => void lines.push([event, fields]);
const logger: Logger = { debug: write, info: write, warn: write, error: write };
const { text: token, token: kept } = tokenOf('reader');
const access = accessWith({ users: [...USERS, userWith('archiver', { role: 'backup' })], tokens: [kept], secret: 'x' });
const app = await createHttpApp({ access, logger });
t.teardown(() => app.close());

type Who = 'nobody' | 'reader' | 'writer' | 'part' | 'root';
const WHO: readonly Who[] = ['nobody', 'reader', 'writer', 'part', 'root'];

async function codes(method: Method, url: string, body?: unknown): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {};
  for (const who of WHO) {
    const headers = who === 'nobody' ? {} : basic(who);
    const { json, status } = await app.ask(method, url, { headers, ...(body !== undefined && { body }) });
    found[who] = status === 401 || status === 403 ? json['code'] : 'ok';
  }
  return found;
}

const NOBODY = { nobody: 'unauthenticated' } as const;
const ADMIN = { ...NOBODY, reader: 'forbidden', writer: 'forbidden', part: 'forbidden', root: 'ok' } as const;
const USER = { ...NOBODY, reader: 'ok', writer: 'ok', part: 'ok', root: 'ok' } as const;

t.test('who may do what', async (t) => {
  const own = { entries: [{ key: 'part-1', value: '1' }] };
  const others = { entries: [{ key: 'part-1', value: '1' }, { key: 'x', value: '1' }] }; // prettier-ignore
  const lease = { value: '1', ttl_ms: 60_000 };
  const renewals = (...keys: string[]): object => ({ entries: keys.map((key) => ({ key, revision: 1, ttl_ms: 1 })) });
  for (const [method, url, body, expected] of [
    ['GET', '/livez', undefined, { ...USER, nobody: 'ok' }],
    ['GET', '/readyz', undefined, { ...USER, nobody: 'ok' }],
    ['GET', '/openapi.json', undefined, { ...USER, nobody: 'ok' }],
    ['GET', '/metrics', undefined, USER],
    ['GET', '/status', undefined, USER],
    ['HEAD', '/status', undefined, USER],
    ['GET', '/kv/x', undefined, { ...USER, part: 'forbidden' }],
    ['GET', '/kv/part-1', undefined, USER],
    ['GET', '/keyspaces/other/kv/x', undefined, USER],
    ['GET', '/kv', undefined, { ...USER, part: 'forbidden' }],
    ['GET', '/kv?prefix=part-', undefined, USER],
    ['GET', '/kv?start=part-&end=part.', undefined, USER],
    ['POST', '/kv/mget', { keys: ['part-1', 'x'] }, { ...USER, part: 'forbidden' }],
    ['PUT', '/kv/x', { value: '1' }, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['PUT', '/kv/part-1', { value: '1' }, { ...USER, reader: 'forbidden' }],
    ['PUT', '/keyspaces/other/kv/x', { value: '1' }, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['POST', '/kv/mput', own, { ...USER, reader: 'forbidden' }],
    ['POST', '/kv/mput', others, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['POST', '/kv/x/lease', lease, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['POST', '/kv/part-2/lease', lease, { ...USER, reader: 'forbidden' }],
    ['POST', '/kv/%7Bx%7D/lease', { ...lease, queued: true }, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['POST', '/kv/part-%7Bx%7D/lease', { ...lease, queued: true }, { ...USER, reader: 'forbidden' }],
    ['POST', '/kv/renew', renewals('part-2'), { ...USER, reader: 'forbidden' }],
    ['POST', '/kv/renew', renewals('part-2', 'x'), { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['POST', '/replicate', { keyspace: 'other', ...own }, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['DELETE', '/kvs/part-1', {}, { ...USER, reader: 'forbidden', part: 'forbidden' }],
    ['POST', '/admin/read-policy', { policy: 'stale' }, ADMIN],
    ['GET', '/admin/conflicts', undefined, ADMIN],
    ['GET', '/admin/users', undefined, ADMIN],
  ] as const) {
    t.strictSame(await codes(method, url, body), expected, `${method} ${url}`);
  }
});

t.test('every path says what it needs, and refuses strangers', async (t) => {
  const { paths } = (await app.ask('GET', '/openapi.json')).json as {
    paths: Record<string, Record<string, { readonly responses: object; readonly security?: readonly object[] }>>;
  };
  const open = ['/health', '/health/', '/healthz', '/livez', '/readyz', '/openapi.json'];
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, { responses, security = [] }] of Object.entries(operations)) {
      const url = path.replaceAll(/\{\w+\}/g, 'x');
      const { status } = await app.ask(method.toUpperCase() as Method, url);
      if (open.includes(path)) t.not(status, 401, path);
      else t.equal(status, 401, `${method} ${path}`);
      const refusals = ['401', '403', '429'].filter((refusal) => refusal in responses);
      t.strictSame(
        [refusals.length, security.length],
        open.includes(path) ? [0, 0] : [3, 3],
        `${method} ${path} describes it`,
      );
    }
  }
});

t.test('the role backup reaches the routes of archivers and backups, and no key', async (t) => {
  const { paths } = (await app.ask('GET', '/openapi.json')).json as { paths: Record<string, Record<string, unknown>> };
  for (const [path, operations] of Object.entries(paths)) {
    // Every user may open the stream of the page, which never ends.
    if (!path.startsWith('/admin/') || path === '/admin/live') continue;
    for (const method of Object.keys(operations)) {
      const isRefused = async (who: string): Promise<boolean> => {
        const url = path.replaceAll(/\{\w+\}/g, 'x');
        return (await app.ask(method.toUpperCase() as Method, url, { headers: basic(who) })).status === 403;
      };
      const isOwn = /^\/admin\/(archive\/|backup)/.test(path);
      if (isOwn || (await isRefused('writer')))
        t.strictSame([await isRefused('archiver'), await isRefused('writer')], [!isOwn, true], `${method} ${path}`);
    }
  }
  const statusOf = async (method: Method, url: string, body?: object): Promise<number> =>
    (await app.ask(method, url, { headers: basic('archiver'), ...(body && { body }) })).status;
  t.equal(await statusOf('GET', '/admin/functions'), 200);
  t.equal(await statusOf('POST', '/admin/functions', { code_base64: [btoa('#!lua name=a')] }), 403);
  t.equal(await statusOf('GET', '/kv/x'), 403);
  t.equal(await statusOf('PUT', '/kv/x', { value: '1' }), 403);
  t.equal(await statusOf('DELETE', '/range?all=true'), 403);
});

t.test('how a client says who it is', async (t) => {
  const ask = (headers: Readonly<Record<string, string>>) => app.ask('GET', '/status', { headers });
  t.equal((await ask({ authorization: `Bearer ${token}` })).status, 200);
  t.equal((await ask(basic('reader', token))).status, 200, 'a token in the place of the password');
  const nobody = await ask({});
  t.hasStrict(nobody.json, { code: 'unauthenticated', retry: 'never', status: 401 });
  t.matchStrict(nobody.headers['www-authenticate'], /Basic realm="kvorum"/);
  for (const authorization of [
    'Bearer x',
    'Basic x',
    'Nope',
    'Basic',
    'Kvorum-Replica 1.x',
    basic('reader', 'wrong').authorization,
  ]) {
    t.hasStrict((await ask({ authorization })).json, { code: 'wrong_password', status: 401 }, authorization);
  }
  t.matchStrict(
    (await app.ask('GET', '/livez', { headers: basic('reader', 'wrong') })).status,
    200,
    'nobody is asked there',
  );
});

t.test('the log names who did what, and no secret', async (t) => {
  lines.length = 0;
  const body = { name: 'new', password: 'a secret of mine', role: 'admin' };
  await app.ask('POST', '/admin/users', { body, headers: basic('root') });
  await app.ask('POST', '/admin/read-policy', { body: { policy: 'stale' }, headers: basic('reader') });
  await app.ask('POST', '/admin/read-policy', { body: { policy: 'stale' }, headers: basic('root') });
  t.hasStrict(lines, [
    [
      'audit',
      { action: 'createUser', user: 'root', details: { name: 'new', role: 'admin' }, result: 'unsupported_operation' },
    ],
    ['audit', { action: 'setReadPolicy', user: 'reader', result: 'forbidden', path: '/admin/read-policy' }],
    ['audit', { action: 'setReadPolicy', user: 'root', details: { policy: 'stale' }, result: 'ok' }],
  ]);
  t.equal(lines.length, 3, 'nothing else is written');
  t.notMatch(JSON.stringify(lines), /secret of mine|correct horse|kvt_/);
});

t.test('the steps of an import are one line a minute, without their values', async (t) => {
  lines.length = 0;
  for (const value of ['secret1', 'secret2'])
    await app.ask('POST', '/admin/import', { body: { commands: [['NOSUCH', 'k', value]] }, headers: basic('root') });
  t.hasStrict(lines, [['audit', { action: 'importCommands', user: 'root' }]]);
  t.strictSame([lines.length, JSON.stringify(lines).includes('secret')], [1, false]);
});

t.test('a restore is thousands of requests, and one line a minute', async (t) => {
  lines.length = 0;
  const restore = (keyspace: string) =>
    app.ask('POST', `/admin/restore?keyspace=${keyspace}`, { body: {}, headers: basic('root') });
  for (const keyspace of ['default', 'default', 'other', 'default']) await restore(keyspace);
  t.hasStrict(lines, [
    ['audit', { action: 'restore', user: 'root', details: { keyspace: 'default' } }],
    ['audit', { action: 'restore', user: 'root', details: { keyspace: 'other' } }],
  ]);
  t.equal(lines.length, 2);
});

t.test('a watch ends with the right to it', async (t) => {
  const known = accessWith({ users: USERS });
  const watched = await createHttpApp({ access: known });
  t.teardown(() => watched.close());
  watched.router.defaultKeyspace.feed = new FakeFeed();
  const url = await watched.listen();
  const refused = await fetch(`${url}/watch?prefix=x`, { headers: basic('part') });
  t.equal(refused.status, 403);
  await refused.arrayBuffer();
  const stream = await fetch(`${url}/watch?prefix=part-`, { headers: basic('part') });
  t.equal(stream.status, 200);
  known.follow({ users: USERS.filter(({ name }) => name !== 'part'), tokens: [], secret: null });
  t.matchStrict(await stream.text(), /event: end\n[^]*"code":"forbidden"/);
});
