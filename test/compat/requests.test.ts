/* oxlint-disable unicorn/no-thenable -- `then` is a member of the body of /txn */
import t from 'tap';
import { createHttpApp, type Method } from '../fixtures/http-app.js';

/** A query may have names that the API does not read, unless they ask for something that would not happen. A body may not. */
const app = await createHttpApp({ feed: true });
t.teardown(() => app.close());

type Request = readonly [method: Method, url: string, body?: unknown];

t.test('names that cannot change the meaning of a request are accepted', async (t) => {
  const requests: readonly Request[] = [
    ['PUT', '/kv/a?_=1735', { value: '1' }],
    ['PUT', '/kv/a?t=1&v=2&ts=3&cb=4&req=5&nocache&format=json&pretty&client=shop&trace_id=7', 'x'],
    ['PUT', '/kv/a?tag=a&tag=b&note=100%', 'x'],
    ['PUT', '/kv/a?keyspace=default', { value: '1', keyspace: 'default' }],
    ['POST', '/kv?_=1', { key: 'new', value: '1', revision: 3, version: 1 }],
    ['PUT', '/kv/a?expires=0&ttl=0', { value: '1', expires: 0, ttl: -1, comment: null }],
    ['DELETE', '/kv/new?_=1'],
    ['GET', '/kv/a?format=json&context_id=1&quorum=false&wait=false'],
    ['GET', '/kv?prefix=a&start_time=1&endpoint=x&t=1'],
    ['POST', '/admin/quorum?forward=false', { keyspace: 'feed', write_quorum: 1 }],
    ['POST', '/admin/quorum?consistency=strong&client_id=c&seq=1', { keyspace: 'feed', write_quorum: 1 }],
  ];
  for (const [method, url, body] of requests) {
    const { status, text } = await app.ask(method, url, { body });
    t.ok(status < 300, `${method} ${url} ${JSON.stringify(body)}`, { text });
  }
});

t.test('what was read can be sent back', async (t) => {
  for (const keyspace of ['default', 'feed', 'likes', 'carts']) {
    const url = `/keyspaces/${keyspace}/kv/echo`;
    await app.ask('PUT', `${url}?ttl_ms=60000`, { body: 'x' });
    const { json } = await app.ask('GET', url);
    t.equal((await app.ask('PUT', url, { body: json })).status, 400, `${keyspace} would lose the expiry`);
    await app.ask('PUT', url, { body: 'x' });
    const { json: lasting } = await app.ask('GET', url);
    t.equal((await app.ask('PUT', url, { body: lasting })).status, 200, keyspace);
  }
  const { json: found } = await app.ask('POST', '/kv/mget', { body: { keys: ['echo'] } });
  t.equal((await app.ask('POST', '/kv/mput', { body: found })).status, 200, 'mget to mput');
  for (const url of ['/admin/quorum?keyspace=feed', '/admin/read-policy']) {
    const { json } = await app.ask('GET', url);
    t.matchStrict(await app.ask('POST', url, { body: json }), { status: 200 }, url);
  }
});

t.test('names that ask for something that would not happen are refused, and nothing changes', async (t) => {
  const put = { op: 'put', key: 'z', value: '1' };
  const inPut = ['ttl', 'TTL', 'ttlMs', 'ttl_s', 'ttl_seconds', 'expires', 'expires_in', 'expiry', 'ex', 'px', 'lease'];
  const more = [
    'expires_at_ms',
    'key_ttl',
    'keyExpiry',
    'exp',
    'tll',
    'expected_revision',
    'nx',
    'if_match',
    'if_revision',
    'expected',
    'prevExist',
    'dry_run',
    'clientId',
    'vaule',
  ];
  const requests: readonly Request[] = [
    ...[...inPut, ...more].flatMap((name): Request[] => [
      ['PUT', `/kv/z?${name}=5`, 'x'],
      ['PUT', '/kv/z', { value: '1', [name]: 5 }],
      ['POST', '/kv/mput', { entries: [{ key: 'z', value: '1', [name === 'clientId' ? 'client_id' : name]: 5 }] }],
    ]),
    ['PUT', '/kv/z', { value: '1', options: { ttl: 5 } }],
    ['PUT', '/kv/z', { value: '1', opts: { ttl_ms: 5 } }],
    ['POST', '/kv/mput', { entries: [{ key: 'z', value: '1', options: { nx: true } }] }],
    ['PUT', '/kv/z?revision=3', 'x'],
    ...['revision=1', 'rev=1', 'at_revision=1', 'version=1', 'as_of=1', 'quorum=true', 'wait=true'].flatMap(
      (query): Request[] => [
        ['GET', `/kv/a?${query}`],
        ['GET', `/kv?prefix=a&${query}`],
      ],
    ),
    ['GET', '/kv?range_end=b'],
    ['GET', '/kv?sort_order=descend'],
    ['GET', '/watch?key=a&start_revision=1'],
    ['POST', '/kv/mget?revision=1', { keys: ['a'] }],
    ['POST', '/kv/mget', { keys: ['a'], revision: 1 }],
    ['POST', '/kv/mdelete', { keys: ['a'], revision: 1 }],
    ['POST', '/txn', { then: [{ op: 'get', key: 'a', revision: 1 }, put] }],
    ['PUT', '/kv/z?prevExist=false', 'x'],
    ['PUT', '/kv/z', { value: '1', expected: null }],
    ['DELETE', '/admin/users/u?role=read'],
    ['POST', '/admin/promote', { keyspace: 'feed', target: 'n2' }],
    ['POST', '/admin/keyspaces/k/split?partitions=8'],
    ['PUT', '/kv/z?consistency_level=all', 'x'],
    ['PUT', '/kv/z?ttl_ms=5&ttl_ms=6', 'x'],
    ['PUT', '/kv/z', { value: '1', consistency: 'all' }],
    ['PUT', '/kv/z', { value: '1', keyspace: 'likes' }],
    ['PUT', '/kv/z', { value: '1', overwrite: false }],
    ['DELETE', '/kv/z?recursive=true'],
    ['POST', '/kv/mput', { entries: [{ key: 'z', value: '1', op: 'delete' }] }],
    ['POST', '/kv/mget', { keys: ['z'], consistency: 'strong' }],
    ['POST', '/txn', { compare: [{ key: 'z', exists: true }], then: [put] }],
    ['POST', '/txn', { if: [{ key: 'z', value: '1', op: '!=' }], then: [put] }],
    ['POST', '/txn', { then: [put], otherwise: [put] }],
    ['POST', '/admin/keyspaces', { name: 'k', engine: 'lww' }],
    ['POST', '/admin/keyspaces', { name: 'k', options: {}, database: 20 }],
    ['POST', '/admin/tokens', { user: 'u', expires: '90d' }],
    ['POST', '/admin/tokens', { user: 'u', role: 'read' }],
    ['POST', '/admin/users', { name: 'u', roles: ['write'] }],
    ['DELETE', '/admin/members/n2?dry_run=true'],
    ['PUT', '/kv/a', { key: 'a', value: '1', revision: 3 }],
    ['PUT', '/kv/a', { value: '1', comment: 'x', value_type: 'text', content: 'x', meta: { ttl: 1 }, id: 7 }],
    ['PUT', '/kv/a', { value: '1', ttl: null, nx: false, dry_run: false, overwrite: true }],
    ['PUT', '/kv/a?expires=0&ttl=0', { value: '1', expires: 0, ttl: -1, expected_by: 'x', throttle: 5, export: 1 }],
    ['PUT', '/kv/a', { value: '1', options: { ttl: 0, label: 'x' } }],
    ['POST', '/kv/a/cas', { key: 'a', expected: '1', value: '2', revision: 9, expected_by: 'x' }],
    ['POST', '/kv/mput?_=1', { entries: [{ key: 'a', value: '1', found: true, op: 'put' }], revision: 1 }],
    ['POST', '/kv/mget?_=1', { keys: ['a'], client_id: 'c', seq: 1 }],
    ['POST', '/kv/mdelete', { keys: ['b'], reason: 'tidy' }],
    ['DELETE', '/kv/new?_=1', { key: 'new', value: '1', revision: 3 }],
    ['POST', '/admin/read-policy?_=1', { policy: 'stale', reason: 'test' }],
  ];
  for (const [method, url, body] of requests) {
    const { json } = await app.ask(method, url, { body });
    const detail = /^There is no (member|parameter)|part of the path|given twice/;
    t.matchStrict(json, { status: 400, detail }, `${method} ${url} ${JSON.stringify(body)}`);
  }
  t.equal((await app.ask('GET', '/kv/z')).status, 404);
});
