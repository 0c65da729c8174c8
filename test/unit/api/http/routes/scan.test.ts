import t from 'tap';
import { afterPrefix } from '../../../../../src/kv/prefix.js';
import { createHttpApp } from '../../../../fixtures/http-app.js';
import * as fc from '../../../../fixtures/fast-check.js';

const app = await createHttpApp();
const { ask } = app;
t.teardown(() => app.close());

interface Page {
  readonly items: readonly { readonly key: string | null; readonly value: string }[];
  readonly next_cursor: string | null;
  readonly revision: number;
  readonly first_revision: number;
}

async function page(query: string): Promise<Page> {
  const answer = await ask('GET', `/kv${query}`);
  t.equal(answer.status, 200, query);
  return answer.json as unknown as Page;
}

async function keys(query: string): Promise<(string | null)[]> {
  return (await page(query)).items.map(({ key }) => key);
}

const names = ['a', 'a/1', 'a/2', 'b', 'c', 'é'];
await ask('POST', '/kv/mput', {
  body: { entries: [...names.map((key) => ({ key, value: key })), { key_base64: '/w==', value: 'last' }] },
});

t.test('in byte order, within bounds', async (t) => {
  t.strictSame(await keys(''), [...names, null]);
  t.strictSame(await keys('/?limit=10'), [...names, null], 'with a final slash as well');
  t.strictSame(await keys('?prefix=a%2f'), ['a/1', 'a/2']);
  t.strictSame(await keys('?prefix=a/'), ['a/1', 'a/2']);
  t.strictSame(await keys('?start=a/2&end=c'), ['a/2', 'b']);
  t.strictSame(await keys('?prefix=a&start=a/2'), ['a/2']);
  t.strictSame(await keys('?prefix=a&end=a/2'), ['a', 'a/1']);
  t.strictSame(await keys('?start=z&end=a'), []);
  t.strictSame(await keys('?prefix=%C3%A9'), ['é']);
  t.strictSame(await keys('?prefix=%ff'), [null]);
});

t.test('the empty key is no listing', async (t) => {
  for (const path of ['/kv/', '/kv/?consistency=stale', '/keyspaces/likes/kv/']) {
    for (const method of ['GET', 'PUT', 'DELETE'] as const) {
      const answer = await ask(method, path, method === 'PUT' ? { body: { value: '1' } } : {});
      t.hasStrict(answer.json, { status: 400, code: 'empty_key' }, `${method} ${path}`);
    }
  }
  t.hasStrict((await ask('POST', '/kv//cas', { body: { expected: null, value: '1' } })).json, { code: 'empty_key' });
});

t.test('a plus in a query is a blank, as in forms; in a path it is a plus', async (t) => {
  const other = await createHttpApp();
  t.teardown(() => other.close());
  for (const path of ['a+b', 'a%20b']) await other.ask('PUT', `/kv/${path}`, { body: { value: path } });
  const found = async (query: string): Promise<unknown> =>
    (await other.ask('GET', `/kv?prefix=${query}`)).json['items'];
  t.hasStrict(await found('a%2Bb'), [{ key: 'a+b' }]);
  t.hasStrict(await found('a+b'), [{ key: 'a b' }]);
});

t.test('a page reports whether it is complete, and its limit', async (t) => {
  t.matchStrict(await page('?limit=2'), { complete: false, limit: 2 });
  t.matchStrict(await page('?limit=1000000000000'), { complete: true, limit: 10_000 });
  t.matchStrict((await ask('GET', '/kv?limit=0')).json, { status: 400, detail: /1 to 10000/ });
});

t.test('pages join without gaps or repeats', async (t) => {
  const seen: (string | null)[] = [];
  let query = '?limit=2&prefix=a';
  for (;;) {
    const { items, next_cursor } = await page(query);
    t.ok(items.length <= 2);
    seen.push(...items.map(({ key }) => key));
    if (next_cursor === null) break;
    query = `?limit=2&prefix=a&cursor=${next_cursor}`;
  }
  t.strictSame(seen, ['a', 'a/1', 'a/2']);
});

t.test('a page reports changes since the first page', async (t) => {
  const first = await page('?limit=1');
  t.equal(first.revision, first.first_revision);
  await ask('PUT', '/kv/b', { body: { value: 'changed' } });
  const second = await page(`?limit=1&cursor=${String(first.next_cursor)}`);
  t.equal(second.first_revision, first.revision);
  t.ok(second.revision > second.first_revision);
});

t.test('wrong parameters are refused', async (t) => {
  const other = (await page('?limit=1&prefix=a')).next_cursor;
  for (const query of [
    'limit=0',
    'limit=-1',
    'limit=x',
    'limit=1.5',
    'cursor=%%%',
    'cursor=AAAA',
    'cursor=',
    `cursor=${String(other)}&prefix=b`,
    'prefix=%zz',
    'prefix=a&prefix=b',
    'consistency=quorums',
  ]) {
    t.equal((await ask('GET', `/kv?${query}`)).status, 400, query);
  }
  t.strictSame(
    await keys('?limit=999999999&unknown=1'),
    [...names, null],
    'a limit above the highest means the highest',
  );
});

t.test('afterPrefix is the first key beyond all keys with the prefix', async () => {
  const bytes = fc.string({ unit: fc.integer({ min: 0, max: 255 }).map((byte) => String.fromCharCode(byte)) });
  fc.assert(
    fc.property(bytes, bytes, (prefix, key) => {
      const end = afterPrefix(prefix);
      const within = key >= prefix && (end === null || key < end);
      return within === key.startsWith(prefix);
    }),
    { numRuns: 2000 },
  );
  fc.assert(fc.property(bytes, bytes, (prefix, rest) => (afterPrefix(prefix) ?? '\u0100') > prefix + rest));
});
