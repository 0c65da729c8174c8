import t from 'tap';
import { RawClient } from '../../../../fixtures/resp-wire.js';
import { openRespSession } from '../../../../fixtures/resp-session.js';

function bulks(reply: string): string[] {
  return [...reply.matchAll(/\$\d+\r\n([^\r]*)\r\n/g)].map(([, text]) => text ?? '');
}

t.test('SCAN returns every key once, whatever is written in between', async (t) => {
  const { client } = await openRespSession(t);
  for (let at = 0; at < 25; at++) await client.ask('SET', `k${String(at).padStart(2, '0')}`, 'v');
  const seen: string[] = [];
  let cursor = '0';
  do {
    const [next = '', ...keys] = bulks(await client.ask('SCAN', cursor, 'COUNT', '7'));
    seen.push(...keys);
    cursor = next;
    await client.ask('DEL', 'k00');
    await client.ask('SET', 'a-new-one', 'v');
  } while (cursor !== '0');
  t.equal(seen.length, 25);
  t.equal(new Set(seen).size, 25);
});

t.test('options of SCAN', async (t) => {
  const { client, expect } = await openRespSession(t);
  for (const key of ['a1', 'a2', 'b1']) await client.ask('SET', key, 'v');
  const EMPTY = '*2\r\n$1\r\n0\r\n*0\r\n';
  await expect([
    ['SCAN 0', '*2\r\n$1\r\n0\r\n*3\r\n$2\r\na1\r\n$2\r\na2\r\n$2\r\nb1\r\n'],
    ['SCAN 0 match ?1', '*2\r\n$1\r\n0\r\n*2\r\n$2\r\na1\r\n$2\r\nb1\r\n'],
    ['SCAN 0 TYPE string MATCH b*', '*2\r\n$1\r\n0\r\n*1\r\n$2\r\nb1\r\n'],
    ['SCAN 0 TYPE list', EMPTY],
    ['SCAN 0 COUNT 0', '-ERR syntax error\r\n'],
    ['SCAN 0 COUNT x', '-ERR value is not an integer or out of range\r\n'],
    ['SCAN 0 COUNT', '-ERR syntax error\r\n'],
    ['SCAN 0 NOPE 1', '-ERR syntax error\r\n'],
    ['SCAN x', '-ERR invalid cursor\r\n'],
    ['SCAN 99', '*2\r\n$1\r\n0\r\n*3\r\n$2\r\na1\r\n$2\r\na2\r\n$2\r\nb1\r\n'],
    ['SCAN -1', '-ERR invalid cursor\r\n'],
    ['SCAN -', '-ERR invalid cursor\r\n'],
    ['SCAN 18446744073709551616', '-ERR invalid cursor\r\n'],
    ["SCAN '' MATCH b*", '-ERR invalid cursor\r\n'],
    ['SCAN -0 MATCH b*', '*2\r\n$1\r\n0\r\n*1\r\n$2\r\nb1\r\n'],
  ]);
  const [cursor = ''] = bulks(await client.ask('SCAN', '0', 'COUNT', '1'));
  await expect([[`SCAN ${cursor} COUNT 5`, '*2\r\n$1\r\n0\r\n*2\r\n$2\r\na2\r\n$2\r\nb1\r\n']]);
});

t.test('KEYS and RANDOMKEY', async (t) => {
  const { client, expect } = await openRespSession(t);
  await expect([
    ['KEYS *', '*0\r\n'],
    ['RANDOMKEY', '$-1\r\n'],
  ]);
  for (const key of ['user:1', 'user:2', 'use', 'v*']) await client.ask('SET', key, 'v');
  await expect([
    ['KEYS user:*', '*2\r\n$6\r\nuser:1\r\n$6\r\nuser:2\r\n'],
    ['KEYS user:[^1]', '*1\r\n$6\r\nuser:2\r\n'],
    ['KEYS v\\*', '*1\r\n$2\r\nv*\r\n'],
    ['KEYS use', '*1\r\n$3\r\nuse\r\n'],
    ['RANDOMKEY', /^\$\d\r\n(user:1|user:2|use|v\*)\r\n$/],
    ['TOUCH use none use', ':2\r\n'],
  ]);
});

t.test('KEYS of a large keyspace lets others write meanwhile', async (t) => {
  const { client, server } = await openRespSession(t);
  const other = await RawClient.open(server.address.port);
  t.teardown(() => other.close());
  const names = Array.from({ length: 25_000 }, (_, at) => `k${String(at).padStart(5, '0')}`);
  for (let at = 0; at < names.length; at += 5000) {
    await client.ask('MSET', ...names.slice(at, at + 5000).flatMap((name) => [name, 'v']));
  }
  const keys = { isKnown: false };
  const all = client.ask('KEYS', '*').finally(() => (keys.isKnown = true));
  let written = 0;
  for (; !keys.isKnown; written++) await other.ask('SET', `a${written}`, 'v');
  t.ok(written > 1, `${written} writes`);
  t.strictSame(
    bulks(await all).filter((key) => key.startsWith('k')),
    names,
  );
  t.equal(
    await client.ask('KEYS', '*999'),
    `*25\r\n${names
      .filter((name) => name.endsWith('999'))
      .map((name) => `$6\r\n${name}\r\n`)
      .join('')}`,
  );
});

t.test('RANDOMKEY samples all parts of a large keyspace', async (t) => {
  const { client } = await openRespSession(t);
  const prefixes = ['a', 'b', 'c'];
  for (const prefix of prefixes)
    await client.ask('MSET', ...Array.from({ length: 5000 }, (_, at) => [prefix + at, 'v']).flat());
  const sampled: string[] = [];
  for (let at = 0; at < 90; at++)
    sampled.push(
      bulks(await client.ask('RANDOMKEY'))
        .join()
        .charAt(0),
    );
  const counts = prefixes.map((prefix) => sampled.filter((each) => each === prefix).length);
  t.ok(Math.min(...counts) >= 10, `each prefix has about 30 of the samples: ${counts.join()}`);
});

t.test('RANDOMKEY passes expired keys a slice at a time, until it finds one that is alive', async (t) => {
  const { client, router } = await openRespSession(t);
  const keyspace = router.defaultKeyspace;
  await client.ask('SET', 'z', 'v');
  const status = keyspace.status();
  keyspace.status = () => ({ ...status, keys: 20_000 });
  const scan = keyspace.store.scan.bind(keyspace.store);
  keyspace.store.scan = (options) => {
    t.ok(options.expiredMax !== undefined);
    return options.start.length < 2 ? { items: [], next: `${options.start}a` } : scan(options);
  };
  t.equal(await client.ask('RANDOMKEY'), '$1\r\nz\r\n');
  t.equal(keyspace.consistencies.length, 3);
});

t.test("SCAN visits only the keys with its pattern's prefix, escapes included", async (t) => {
  const { client } = await openRespSession(t);
  for (const key of ['a', 'a!', 'a*1', 'a*2', 'a\\', 'ab', 'b1', 'b2', 'c']) await client.ask('SET', key, 'v');
  const page = async (cursor: string, pattern: string) =>
    bulks(await client.ask('SCAN', cursor, 'MATCH', pattern, 'COUNT', '2'));
  t.strictSame(await page('0', 'b*'), ['0', 'b1', 'b2']);
  t.strictSame(await page('0', 'a\\**'), ['0', 'a*1', 'a*2']);
  t.strictSame(await page('0', '\\a\\\\*'), ['0', 'a\\']);
  t.strictSame(bulks(await client.ask('KEYS', 'a\\')), ['a\\'], 'a trailing backslash is literal');
  const [cursor = ''] = await page('0', '*');
  t.strictSame(await page(cursor, 'b?'), ['0', 'b1', 'b2'], 'a cursor before the prefix');
  t.strictSame(await page(cursor, 'a!*'), ['0'], 'a cursor behind the prefix');
});
