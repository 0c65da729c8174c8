import { runInNewContext } from 'node:vm';
import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { createCluster } from '../../../src/host/cluster.js';
import { answer, fakeReplica, WRITTEN } from '../../fixtures/fake-replica.js';
import { exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';

/** A client without argument types, as plain JavaScript or a cast sees it. */
type Loose = Record<string, (...args: unknown[]) => Promise<unknown>>;

function loose(client: KvorumClient): Loose {
  return client as unknown as Loose;
}

t.test('an unknown option is refused, with the one that was meant', async (t) => {
  const { seen, url } = await fakeReplica(t, WRITTEN);
  using client = connect(url);
  const js = loose(client);
  const cases: readonly (readonly [() => unknown, RegExp])[] = [
    [() => js['put']?.('k', 'v', { ifabsent: true }), /no option ifabsent: did you mean ifAbsent/],
    [() => js['put']?.('k', 'v', { ttl: 5 }), /did you mean ttlMs/],
    [() => js['put']?.('k', 'v', { nx: true }), /did you mean ifAbsent/],
    [() => js['get']?.('k', { timeout: 5 }), /did you mean timeoutMs/],
    [() => js['get']?.('k', { ifAbsent: true }), /get has no option ifAbsent: there are signal/],
    [() => js['scan']?.({ count: 5 }), /did you mean limit/],
    [() => js['cas']?.('k', 'a', 'b', { ifRevision: 5 }), /no option ifRevision/],
    [() => js['status']?.({ abort: 1 }), /status has no option abort/],
    [
      () => js['put']?.('k', 'v', { ttlMs: '60000' }),
      /ttlMs of put takes a whole number from 1, not the string '60000'/,
    ],
    [() => js['put']?.('k', 'v', { ifAbsent: 1 }), /takes true or false, not the number 1/],
    [() => js['get']?.('k', 'stale'), /get takes its options as an object, not the string 'stale'/],
    [() => js['get']?.('k', { timeoutMs: NaN }), /takes a number of milliseconds/],
  ];
  for (const [call, message] of cases) await t.rejects(Promise.resolve(call()), { code: exactly('usage'), message });
  await js['put']?.('k', 'v', { ifAbsent: undefined, whatever: undefined });
  t.equal(seen.length, 1, 'what is undefined is left out');
  await t.rejects(createCluster({ nodes: 3 } as never), { code: exactly('usage'), message: /did you mean replicas/ });
  await t.rejects(createCluster({ replicas: '3' } as never), { code: exactly('usage') });
});

t.test('connect', async (t) => {
  const { seen, url } = await fakeReplica(t, WRITTEN);
  using client = connect(url);
  await client.put('k', 'v');
  t.equal(seen.length, 1, 'an address alone is enough');
  const bad: readonly unknown[] = [undefined, null, {}, 8101, [url], { nodes: [] }, { nodes: url }, { node: 5 }];
  for (const options of bad)
    t.throws(() => connect(options as never), { code: exactly('usage') }, JSON.stringify(options));
  t.throws(() => connect({ url } as never), { code: exactly('usage'), message: /did you mean node\?/ });
  t.throws(() => connect({ node: url, nodes: [url] }), { code: exactly('usage') });
  t.throws(() => connect({ nodes: [url, 'n2:8101'] }), { code: exactly('usage'), message: /n2:8101/ });
});

t.test('keys and values that are none', async (t) => {
  const { seen, url } = await fakeReplica(t, WRITTEN);
  using client = connect(url);
  const js = loose(client);
  for (const value of [5, true, null, undefined, 5n, () => 1, Symbol('s')]) {
    await t.rejects(js['put']!('k', value), { code: exactly('usage'), message: /^The value is / }, String(value));
    await t.rejects(js['put']!(value, 'v'), { code: exactly('usage'), message: /^The key is / }, String(value));
    await t.rejects(js['get']!(value), { code: exactly('usage') });
  }
  await t.rejects(js['put']!('k', 5), { message: /for example '5'/ });
  const lost: readonly object[] = [
    new Map([['a', 1]]),
    new Set([1]),
    Promise.resolve('v'),
    new ArrayBuffer(2),
    /x/,
    new Float64Array(2),
  ];
  for (const value of lost)
    await t.rejects(client.put('k', value), { code: exactly('usage'), message: /^JSON does not keep/ });
  const ring: Record<string, unknown> = {};
  ring['self'] = ring;
  await t.rejects(client.put('k', ring), { code: exactly('usage'), message: /cannot be written as JSON/ });
  await t.rejects(client.put('k', { n: 5n }), { code: exactly('usage') });
  await t.rejects(js['mget']!('abc'), { code: exactly('usage'), message: /takes a list, not the string 'abc'/ });
  t.equal(seen.length, 0);
});

t.test('the empty key is refused everywhere', async (t) => {
  const { seen, url } = await fakeReplica(t, WRITTEN);
  using client = connect(url);
  const none = new Uint8Array();
  const calls: readonly Promise<unknown>[] = [
    client.get(''),
    client.get(none),
    client.put('', 'v'),
    client.delete(''),
    client.cas('', 'a', 'b'),
    client.mget(['a', '']),
    client.mput([['', 'v']]),
    client.mdelete([none]),
  ];
  for (const call of calls) await t.rejects(call, { code: exactly('empty_key') });
  t.equal(seen.length, 0);
});

t.test('values that no replica takes are refused before they are sent', async (t) => {
  const { seen, url } = await fakeReplica(t, WRITTEN);
  using client = connect(url);
  await t.rejects(client.put('k', Buffer.alloc(100_000_000)), {
    code: exactly('value_too_large'),
    message: /100000000 bytes/,
  });
  await t.rejects(client.cas('k', null, 'x'.repeat(9_000_000)), { code: exactly('value_too_large') });
  t.equal(seen.length, 0);
});

t.test('objects and arrays are kept as JSON', async (t) => {
  const item = { key: 'k', revision: 5, create_revision: 5, version: 1 };
  const replica = await fakeReplica(t, WRITTEN);
  using client = connect(replica.url);
  await client.put('k', { apples: 3 });
  await client.put('k', [1, 'ü']);
  await client.put('k', runInNewContext('new Uint8Array([97])') as Uint8Array);
  t.strictSame(
    replica.seen.map(({ body }) => (JSON.parse(body) as { value: unknown }).value),
    ['{"apples":3}', '[1,"ü"]', 'a'],
  );
  replica.answering = answer(200, { ...item, value: '{"apples":3}' });
  const found = await client.get('k');
  t.equal(found?.value, '{"apples":3}');
  t.strictSame(found?.json<{ apples: number }>(), { apples: 3 });
  t.strictSame(Object.keys(found ?? {}), [
    'key',
    'keyBytes',
    'value',
    'valueBytes',
    'revision',
    'createRevision',
    'version',
  ]);
  replica.answering = answer(200, { ...item, value: 'plain' });
  const plain = await client.get('k');
  t.throws(() => plain?.json(), { code: exactly('not_json'), message: /"k" is not JSON/ });
});

t.test('batches', async (t) => {
  const replica = await fakeReplica(
    t,
    answer(200, { result: 'ok', revision: 9, results: [{ key: 'a', result: 'created' }] }),
  );
  using client = connect(replica.url);
  const raw = new Uint8Array([0xff]);
  t.strictSame(
    await client.mput(
      new Map<string, string | object>([
        ['a', '1'],
        ['b', { c: 2 }],
      ]),
    ),
    { revision: 9, results: ['created'] },
  );
  await client.mput([{ key: raw, value: raw }]);
  await client.mdelete(['a', raw]);
  replica.answering = answer(200, {
    revision: 9,
    entries: [
      { key: 'a', found: true, value: '1', revision: 9, create_revision: 9, version: 1 },
      { key: 'x', found: false },
    ],
  });
  const found = await client.mget(['a', 'x'], { consistency: 'stale' });
  t.hasStrict(found, [{ key: 'a', value: '1', revision: 9 }, null]);
  t.strictSame(
    replica.seen.map(({ body, method, url }) => [method, url, body]),
    [
      ['POST', '/kv/mput', '{"entries":[{"key":"a","value":"1"},{"key":"b","value":"{\\"c\\":2}"}]}'],
      ['POST', '/kv/mput', '{"entries":[{"key_base64":"/w==","value_base64":"/w=="}]}'],
      ['POST', '/kv/mdelete', '{"keys":["a",{"key_base64":"/w=="}]}'],
      ['POST', '/kv/mget?consistency=stale', '{"keys":["a","x"]}'],
    ],
  );
});

t.test('entries fetches pages as they are needed', async (t) => {
  const item = (key: string): object => ({ key, value: key, revision: 1, create_revision: 1, version: 1 });
  const replica = await fakeReplica(t, (seen, response, socket) => {
    const isLast = seen.url.includes('cursor=next');
    answer(200, {
      items: isLast ? [item('c')] : [item('a'), item('b')],
      next_cursor: isLast ? null : 'next',
      revision: 3,
    })(seen, response, socket);
  });
  using client = connect(replica.url);
  t.throws(() => client.entries({ pref: 'a' } as never), { code: exactly('usage') }, 'before anything is iterated');
  const keys = async (options?: Parameters<typeof client.entries>[0]): Promise<string> => {
    let text = '';
    for await (const { key } of client.entries(options)) text += key;
    return text;
  };
  t.equal(await keys({ prefix: 'p' }), 'abc');
  t.equal(replica.seen[1]?.url, '/kv?prefix=p&limit=1000&cursor=next');
  t.equal(await keys({ limit: 2 }), 'ab');
  t.equal(replica.seen.length, 3, 'no page beyond the limit');
  for await (const { key } of client.entries()) if (key === 'a') break;
  t.equal(replica.seen.length, 4);
});

t.test('a signal ends a call: on its way, between attempts, and before it begins', async (t) => {
  const replica = await fakeReplica(t, () => undefined);
  using client = connect({ nodes: [replica.url] });
  const controller = new AbortController();
  const reason = new Error('enough');
  const put = client.put('k', 'v', { signal: controller.signal });
  await until('the request', () => replica.seen.length > 0);
  controller.abort(reason);
  t.equal(await put.catch((error: unknown) => error), reason);
  t.equal(await client.get('k', { signal: controller.signal }).catch((error: unknown) => error), reason);
  t.equal(replica.seen.length, 1);
  replica.answering = answer(503, { code: 'no_leader' });
  await t.rejects(client.get('k', { signal: AbortSignal.timeout(300) }), { name: exactly('TimeoutError') });
  await t.rejects(client.get('k', { timeoutMs: 100 }), { code: exactly('no_leader') }, 'a time of its own');
});
