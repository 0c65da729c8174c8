import t from 'tap';
import { ORIGINS } from '../../../../fixtures/fake-leaderless.js';
import { createHttpApp, type Answer, type HttpApp, type Method } from '../../../../fixtures/http-app.js';
import { until } from '../../../../fixtures/until.js';

/** Conditional requests after RFC 9110 §13, and what ETags they compare. */
let app: HttpApp;
t.beforeEach(async () => void (app = await createHttpApp({ feed: true })));
t.afterEach(() => app.close());

const put = (headers: Record<string, string> = {}, path = '/kv/a', body: unknown = { value: 'x' }): Promise<Answer> =>
  app.ask('PUT', path, { body, headers });

t.test('If-Match and If-None-Match of a write', async (t) => {
  for (const path of ['/kv/a', '/keyspaces/feed/kv/a']) {
    let revision = Number((await put({}, path)).json['revision']);
    /** `now` stands for the key's revision. */
    const check = async (status: number, match: string | null, noneMatch: string | null = null): Promise<void> => {
      const filled = (text: string): string => text.replaceAll('now', String(revision));
      const headers = {
        ...(match === null ? {} : { 'if-match': filled(match) }),
        ...(noneMatch === null ? {} : { 'if-none-match': filled(noneMatch) }),
      };
      const answer = await put(headers, path);
      t.equal(answer.status, status, `${path} ${JSON.stringify(headers)}`);
      if (status === 412) t.equal(answer.json['etag'], `"${revision}"`);
      else revision = Number(answer.json['revision']);
    };
    await check(200, '"now"');
    await check(200, '"99999", "now"');
    await check(200, '"now:bytes"');
    await check(200, ' "x" ,, "now:text" ');
    await check(200, '*');
    for (const none of ['W/"now"', '"99999"', '"abc"', '""', '"a,now,b"', '"99998", "99999"', '"now-gzip"'])
      await check(412, none);
    await check(200, null, '"99999"');
    await check(200, null, '"abc"');
    await check(412, null, '*');
    await check(412, null, '"now"');
    await check(412, null, '"99999", W/"now"');
    await check(200, '"now"', '"99999"');
    await check(412, '"now"', '*');
    await check(412, '*', '"now"');
  }
  t.equal((await put({ 'if-none-match': '"5"' }, '/kv/absent')).status, 201, 'an absent key has no tag');
  t.equal((await put({ 'if-match': '"1", "2"' }, '/kv/gone')).status, 412);
});

t.test('a DELETE takes the same conditions', async (t) => {
  const remove = (headers: Record<string, string>): Promise<Answer> => app.ask('DELETE', '/kv/a', { headers });
  const { revision } = (await put()).json;
  t.equal((await remove({ 'if-match': '"99999", W/"1"' })).status, 412);
  const weak = await remove({ 'if-match': `W/"${String(revision)}"` });
  t.matchStrict(weak.json, {
    status: 412,
    detail: /^The key is at revision \d+\. If-Match never holds for a weak ETag/,
  });
  t.equal((await remove({ 'if-none-match': '*' })).status, 412);
  t.equal((await remove({ 'if-none-match': `"${String(revision)}"` })).status, 412);
  t.equal((await remove({ 'if-match': `"0", "${String(revision)}"` })).status, 200);
  t.equal((await remove({ 'if-none-match': '*' })).status, 404);
});

t.test('with a client and its sequence number a condition is one command', async (t) => {
  const { revision } = (await put()).json;
  const session = { 'x-kvorum-client-id': 'c', 'x-kvorum-seq': '1' };
  for (const condition of [{ 'if-match': '"1", "2"' }, { 'if-none-match': '"99999"' }]) {
    t.matchStrict((await put({ ...session, ...condition })).json, { status: 400, detail: /one ETag/ });
  }
  const one = { ...session, 'if-match': `"${String(revision)}", "abc"` };
  t.equal((await put(one)).status, 200);
  t.hasStrict(await put(one), { status: 200, headers: { 'x-kvorum-duplicate': 'true' } }, 'and can be repeated');
});

t.test('a key that changes between the look at it and the write', async (t) => {
  const { defaultKeyspace } = app.router;
  await put();
  defaultKeyspace.held = [];
  const conditional = put({ 'if-none-match': '"99999"' });
  const step = async (): Promise<void> => {
    await until('a held request', () => defaultKeyspace.held?.length !== 0);
    const held = defaultKeyspace.held ?? [];
    defaultKeyspace.held = [];
    for (const task of held) task();
  };
  await step(); // It is looked at,
  const other = put({}, '/kv/a', { value: 'other' });
  await until('two held requests', () => (defaultKeyspace.held?.length ?? 0) >= 2);
  defaultKeyspace.held?.reverse(); // and changed before it is written.
  await step();
  defaultKeyspace.release();
  t.equal((await other).status, 200);
  t.equal((await conditional).status, 200, 'which is no reason to refuse it');
  t.hasStrict((await app.ask('GET', '/kv/a')).json, { value: 'x', version: 3 });
});

t.test('each form of a value has an ETag of its own', async (t) => {
  const types = ['application/json', 'application/octet-stream', 'text/plain'];
  for (const path of ['/kv/a', '/keyspaces/likes/kv/a']) {
    const written = await put({ 'content-type': 'application/octet-stream' }, path, 'text');
    const tags: string[] = [];
    for (const accept of types) {
      const got = await app.ask('GET', path, { headers: { accept } });
      t.hasStrict(got, { status: 200, headers: { vary: 'accept' } });
      tags.push(String(got.headers['etag']));
    }
    t.equal(new Set(tags).size, 3, tags.join(' '));
    t.equal(written.headers['etag'], tags[1], 'a body that is stored as it came has the tag of the bytes');
    t.equal((await put({}, `${path}2`)).headers['etag'], undefined, 'one in JSON has none');
    for (const [at, accept] of types.entries()) {
      for (const [other, tag] of tags.entries()) {
        const get = async (name: string, value: string): Promise<number> =>
          (await app.ask('GET', path, { headers: { accept, [name]: value } })).status;
        t.equal(await get('if-none-match', `"0", W/${tag}`), at === other ? 304 : 200, `${accept} ${tag}`);
        t.equal(await get('if-match', tag), at === other || other === 0 ? 200 : 412, `${accept} ${tag}`);
        t.equal(await get('if-match', `W/${tag}`), 412);
      }
    }
  }
});

t.test('a value that appears beside another changes the ETag', async (t) => {
  const { carts } = app.router;
  const tag = async (): Promise<unknown> => (await app.ask('GET', '/keyspaces/carts/kv/a')).headers['etag'];
  carts.deliver(ORIGINS.n2, 4, 9, 'a', 'newer');
  t.equal(await tag(), '"9@n2~b"');
  const value = { source: Buffer.from('newer'), start: 0, end: 5 };
  const dots = [ORIGINS.n2, ORIGINS.n1].map((origin, at) => ({ ...value, dot: { origin, seq: 4 + at } }));
  carts.siblings.set('a', dots);
  const beside = await tag();
  t.matchStrict(beside, /^"9@n2~b:[\w-]{16}"$/);
  carts.siblings.set('a', [...dots, { ...value, dot: { origin: ORIGINS.n2, seq: 1 } }]);
  t.not(await tag(), beside);
});

t.test('routes that compare nothing refuse conditions', async (t) => {
  for (const [method, path, body] of [
    ['POST', '/kv/mput', { entries: [{ key: 'a', value: '1' }] }],
    ['POST', '/kv/mdelete', { keys: ['a'] }],
    ['POST', '/kv/', { key: 'a', value: '1' }],
    ['POST', '/kv/a/cas', { expected: null, value: '1' }],
    ['PUT', '/kvs/a', { value: '1' }],
    ['DELETE', '/kvs/a', undefined],
  ] as readonly (readonly [Method, string, unknown])[]) {
    for (const name of ['if-match', 'if-none-match']) {
      const answer = await app.ask(method, path, { body, headers: { [name]: '*' } });
      t.matchStrict(answer.json, { status: 400, detail: new RegExp(name) }, `${method} ${path}`);
    }
  }
  t.equal(app.router.defaultKeyspace.reader.size, 0);
});

t.test('Accept', async (t) => {
  await put();
  for (const [accept, type] of [
    ['text/html,application/xhtml+xml,application/xml;q=0.9,image/webp,*/*;q=0.8', 'application/json'],
    ['text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2', 'application/json'],
    ['application/octet-stream, */*', 'application/octet-stream'],
    ['application/json;q=0.5, application/octet-stream', 'application/octet-stream'],
    ['application/octet-stream, application/json', 'application/json'],
    ['application/json;q=0, */*', 'application/octet-stream'],
    ['Text/*', 'text/plain'],
    ['image/png', 'application/json'],
  ] as const) {
    const { headers } = await app.ask('GET', '/kv/a', { headers: { accept } });
    t.equal(String(headers['content-type']).split(';', 1)[0], type, accept);
  }
});
