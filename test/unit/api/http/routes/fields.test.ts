import t from 'tap';
import { createHttpApp, type HttpApp, type Method } from '../../../../fixtures/http-app.js';

/** A field of a JSON body is also accepted as a query parameter, with the same meaning. */
let app: HttpApp;
t.beforeEach(async () => void (app = await createHttpApp({ feed: true })));
t.afterEach(() => app.close());

t.test('what a write cannot do is refused wherever it is asked for', async (t) => {
  const writes: readonly (readonly [Method, string, Record<string, unknown>])[] = [
    ['PUT', 'a', { value: '1' }],
    ['DELETE', 'a', {}],
    ['POST', 'a/cas', { expected: null, value: '1' }],
    ['POST', '', { key: 'a', value: '1' }],
    ['POST', 'mput', { entries: [{ key: 'a', value: '1' }] }],
    ['POST', 'mdelete', { keys: ['a'] }],
  ];
  const takeTtl = ['a', 'a/cas', ''];
  for (const keyspace of ['default', 'feed']) {
    for (const [method, path, body] of writes) {
      const url = `/keyspaces/${keyspace}/kv/${path}`;
      for (const [name, value] of [
        ['ttl_ms', 500],
        ['context', 'x'],
      ] as const) {
        if (name === 'ttl_ms' && method !== 'DELETE' && takeTtl.includes(path)) continue;
        const inBody = await app.ask(method, url, { body: { ...body, [name]: value } });
        const inQuery = await app.ask(method, `${url}?${name}=${value}`, { body });
        t.equal(inBody.status, 400, `${method} ${url} ${name}`);
        t.hasStrict(inQuery.json, { status: 400, code: inBody.json['code'] }, 'in the query');
      }
      for (const level of ['most', 'bounded', 'nonsense']) {
        const answer = await app.ask(method, `${url}?consistency=${level}`, { body });
        t.hasStrict(answer.json, { code: 'unsupported_consistency' }, `${method} ${url} ${level}`);
      }
    }
    t.equal((await app.ask('PUT', `/keyspaces/${keyspace}/kv/b?consistency=strong`, { body: 'x' })).status, 201);
    t.equal((await app.ask('PUT', `/keyspaces/${keyspace}/kv/c?consistency=one`, { body: 'x' })).status, 201);
  }
  t.equal((await app.ask('GET', '/kv/a')).status, 404);
});

t.test('an unknown name is refused where it asks for something that would not happen', async (t) => {
  const refused = async (method: Method, url: string, body: unknown, detail: RegExp): Promise<void> => {
    const answer = await app.ask(method, url, { body });
    t.matchStrict(answer.json, { status: 400, detail }, `${method} ${url} ${JSON.stringify(body)}`);
  };
  await refused('PUT', '/keyspaces/likes/kv/a?ttl=500', 'x', /no parameter "ttl" here: did you mean ttl_ms\?/);
  await refused(
    'PUT',
    '/keyspaces/likes/kv/a',
    { value: 'x', ttl: 500 },
    /no member "ttl" here: did you mean ttl_ms\?/,
  );
  await refused('PUT', '/kv/a?if_match=5', 'x', /no parameter "if_match" here: there are forward, /);
  await refused('DELETE', '/kv/a?consistancy=all', undefined, /did you mean consistency\?/);
  await refused('POST', '/kv/mput', { entries: [{ key: 'a', value: 'x', ttl: 5 }] }, /no member "ttl"/);
  await refused('POST', '/kv/mdelete', { keys: ['a'], session: 'b' }, /no member "session"/);
  await refused('POST', '/admin/transfer-leader', { to: 'n2' }, /no member "to" here: did you mean target\?/);
  await refused('PUT', '/kv/a?keyspace=likes', 'x', /part of the path/);
  await refused('GET', '/kv/a?keyspace=likes', undefined, /part of the path/);
  await refused('GET', '/kv?perfix=a', undefined, /did you mean prefix\?/);
  t.equal((await app.ask('GET', '/kv/a?_=1')).status, 404, 'what is added against caches means nothing');
  t.equal((await app.ask('GET', '/livez?verbose')).status, 200);
  t.equal((await app.ask('GET', '/status?content=all')).status, 200);
  t.equal((await app.ask('PUT', '/kvs/a?more=1', { body: { value: 'x', more: 1 } })).status, 201, 'the causal API');
});

t.test('an unknown member of a body is refused, but an item may be sent back', async (t) => {
  await app.ask('PUT', '/kv/state', { body: 'locked' });
  const { json: item } = await app.ask('GET', '/kv/state');
  const put = { op: 'put', key: 'door', value: 'open' };
  const bodies: readonly (readonly [url: string, body: object, member: string])[] = [
    ['/txn', JSON.parse('{"if":[{"key":"state","value":"locked","result":"NOT_EQUAL"}]}') as object, 'result'],
    ['/txn', { if: [item] }, 'create_revision'],
    ['/txn', { if: [{ key: 'state', exists: true, ttl_ms: 5 }] }, 'ttl_ms'],
    ['/txn', { else: [{ ...put, ignore_value: true }] }, 'ignore_value'],
    ['/txn', JSON.parse('{"then":[{"op":"delete","key":"state","value":"mine"}]}') as object, 'value'],
    ['/txn', JSON.parse('{"then":[{"op":"get","key":"state","ttl_ms":5}]}') as object, 'ttl_ms'],
    ['/kv/n/incr', { max: 5 }, 'max'],
    ['/kv/', { key: 'door', value: 'open', revision: 7 }, 'revision'],
    ['/kv/', { ...item, key: 'door', expires_at_ms: 1 }, 'expires_at_ms'],
    ['/kv/mput', { entries: [{ key: 'door', value: 'open', mode: 'create' }] }, 'mode'],
    ['/kv/mdelete', { keys: [{ key: 'state', value: 'other' }] }, 'value'],
    ['/kv/state/persist', { dry_run: true }, 'dry_run'],
    ['/admin/transfer-leader', { target: 'n2', gently: true }, 'gently'],
  ];
  for (const [url, body, member] of bodies) {
    const detail = new RegExp(`^There is no member "${member}" here`);
    t.matchStrict((await app.ask('POST', url, { body })).json, { status: 400, detail }, `${url}: ${member}`);
  }
  t.equal((await app.ask('GET', '/kv/door')).status, 404);
  t.equal((await app.ask('PUT', '/kv/copy', { body: { ...item, note: null } })).status, 201);
  t.equal((await app.ask('POST', '/kv/mput', { body: { entries: [item] } })).status, 200);
  t.equal((await app.ask('POST', '/kv/mdelete', { body: { keys: [item] } })).status, 200);
});

t.test('ttl_ms', async (t) => {
  const at = '/keyspaces/likes/kv/a';
  const expiry = async (): Promise<unknown> => (await app.ask('GET', at)).json['expires_at_ms'];
  t.equal((await app.ask('PUT', `${at}?ttl_ms=60000`, { body: 'x' })).status, 201);
  t.type(await expiry(), 'number');
  t.equal((await app.ask('PUT', at, { body: { value: 'x', ttl_ms: '60000' } })).status, 200);
  t.type(await expiry(), 'number');
  for (const ttl of ['', '0', '-1', '1.5', 'x', '99999999999999999999']) {
    t.equal((await app.ask('PUT', `${at}?ttl_ms=${ttl}`, { body: 'x' })).status, 400, JSON.stringify(ttl));
  }
  const both = await app.ask('PUT', `${at}?ttl_ms=5`, { body: { value: 'x', ttl_ms: 6 } });
  t.matchStrict(both.json, { status: 400, detail: /body and the query/ });
  t.equal((await app.ask('PUT', '/kvs/a?ttl_ms=60000', { body: { value: 'x' } })).status, 201);
  t.type((await app.ask('GET', '/keyspaces/carts/kv/a')).json['expires_at_ms'], 'number', 'in the causal API, too');
});

t.test('fields of administration', async (t) => {
  const { feed } = app.router;
  const policy = await app.ask('POST', '/admin/read-policy?keyspace=feed&policy=strong', { body: {} });
  t.hasStrict(policy.json, { keyspace: 'feed', consistency: 'strong' });
  t.equal(app.router.defaultKeyspace.defaultConsistency, 'linearizable', 'the other keyspaces are as they were');
  const transferred = await app.ask('POST', '/admin/transfer-leader?keyspace=other&target=n2');
  t.hasStrict(transferred.json, { keyspace: 'other', leader: 'n2' });
  t.equal(app.router.defaultKeyspace.leaderId, 'n1');
  const other = await app.ask('POST', '/admin/transfer-leader?keyspace=other', { body: { keyspace: 'default' } });
  t.equal(other.status, 400, 'the body and the query name another one');
  t.matchStrict((await app.ask('POST', '/admin/quorum?write_quorum=2', { body: {} })).json, { write_quorum: 2 });
  t.equal((await app.ask('POST', '/admin/promote?force=perhaps')).status, 400);
  t.hasStrict((await app.ask('POST', '/admin/promote?force=true')).json, { keyspace: 'feed' });
  t.equal(feed.name, 'feed');
  t.equal((await app.ask('POST', '/admin/scrub?keyspace=default')).status, 400);
});

t.test('what a route reads is in the OpenAPI document', async (t) => {
  type Named = readonly { readonly name: string; readonly in: string }[];
  const { json } = await app.ask('GET', '/openapi.json');
  const paths = json['paths'] as Record<string, Record<string, { readonly parameters?: Named }>>;
  const namesOf = (method: string, path: string): readonly string[] =>
    (paths[path]?.[method]?.parameters ?? []).map(({ name }) => name);
  t.strictSame(namesOf('get', '/readyz'), ['verbose', 'exclude', 'keyspace']);
  t.matchStrict(await app.ask('GET', '/readyz?verbos'), { status: 200 }, 'a misspelt name does not end a process');
  const put = ['forward', 'consistency', 'client_id', 'seq', 'ttl_ms', 'context'];
  t.ok(put.every((name) => namesOf('put', '/kv/{key}').includes(name)));
  for (const name of ['ttl_ms', 'client_id', 'seq']) t.ok(namesOf('put', '/kvs/{key}').includes(name), name);
  t.ok(namesOf('put', '/kv/{key}').includes('If-Match'));
});
