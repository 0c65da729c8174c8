import { randomBytes } from 'node:crypto';
import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import pg from 'pg';
import t, { type Test } from 'tap';
import type { MirroredKey, MirrorTarget, TargetOptions } from '../../src/transfer/mirror/mirror-target.js';
import { PostgresTarget } from '../../src/transfer/mirror/postgres-target.js';
import { RedisTarget } from '../../src/transfer/mirror/redis-target.js';
import { redisAddress } from '../../src/transfer/shared/redis.js';
import { exactly } from '../fixtures/patterns.js';
import { startPostgres } from '../fixtures/postgres-server.js';
import { startRedisCluster } from '../fixtures/redis-cluster.js';
import { startRedisServer } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';

function redisTarget(options: TargetOptions & { readonly prefix: string }): RedisTarget {
  return new RedisTarget(redisAddress(options.url), options);
}

const CHANGED = { code: exactly('mirror_target_changed') };
const said: string[] = [];

function optionsFor(t: Test, url: string, more: Partial<TargetOptions> = {}): TargetOptions {
  const ending = new AbortController();
  t.teardown(() => ending.abort());
  return {
    url,
    source: 'c/default',
    silenceMs: PATIENCE_MS,
    signal: ending.signal,
    onNotice: (text) => said.push(text),
    onLeftOut: (key) => said.push(`left out ${key}`),
    ...more,
  };
}

function change(key: string, value: string | null = 'v', expiresAtMs: number | null = null): MirroredKey {
  return { key, revision: 1, value: value === null ? null : Buffer.from(value, 'latin1'), expiresAtMs };
}

/** A lock of PostgreSQL outlives its connection for a moment. */
async function opened(target: MirrorTarget): Promise<string | null> {
  const { position } = await retryUntil('the target is free', async () => ({ position: await target.open() }));
  return position;
}

async function copy(target: MirrorTarget, ...changes: readonly MirroredKey[]): Promise<number> {
  async function* pages(): AsyncGenerator<readonly MirroredKey[]> {
    for (const each of changes) yield [each];
  }
  await opened(target);
  return await target.replace(pages(), () => '1');
}

t.test('PostgreSQL', async (t) => {
  const server = await startPostgres();
  if (server === null) return t.plan(0, 'PostgreSQL is not installed');
  t.teardown(() => server.stop());
  const database = new pg.Client(server.url);
  await database.connect();
  t.teardown(() => database.end());
  const column = async (sql: string): Promise<unknown[]> =>
    (await database.query({ text: sql, rowMode: 'array' })).rows.flat();
  const tableIn = (t: Test, table: string, more: Partial<TargetOptions> & { text?: boolean } = {}): PostgresTarget =>
    new PostgresTarget({ ...optionsFor(t, server.url), table, text: true, ...more });

  await t.test('changes by others are noticed', async (t) => {
    const target = tableIn(t, 'edited');
    for (const sql of [
      `DELETE FROM edited WHERE key = 'a'`,
      `UPDATE edited SET value = 'other'`,
      'UPDATE edited SET expires_at = NULL',
      `INSERT INTO edited VALUES ('x', 'x', 1)`,
      'TRUNCATE edited',
    ]) {
      t.equal(await copy(target, change('a'), change('b'), change('x'), change('x', null)), 2);
      await target.apply([change('b', null), change('c', 'v', Number.MAX_SAFE_INTEGER), change('past', 'v', 7)], '2');
      t.strictSame(await column('SELECT key, expires_at::text FROM edited ORDER BY key'), ['a', null, 'c', 'infinity']);
      await target.check();
      await database.query(sql);
      await target.apply([change('d')], '3');
      await t.rejects(target.check(), CHANGED, sql);
    }
    await database.query('DROP TABLE edited');
    await t.rejects(target.apply([change('a')], '4'), CHANGED);
    t.equal(await opened(target), null, 'the position of a dropped table is forgotten');
    await database.query('DELETE FROM kvorum_mirrors');
    await t.rejects(target.apply([change('a')], '5'), CHANGED);
  });

  await t.test('a table is known by any of its names, and by its columns', async (t) => {
    const long = 't'.repeat(63);
    const first = tableIn(t, `${long}_1`);
    await copy(first, change('a'));
    await t.rejects(tableIn(t, `${long}_2`, { source: 'c/carts' }).open(), /is the mirror of c\/default.*63 bytes/);
    await t.rejects(tableIn(t, `public.${long}`).open(), { code: exactly('busy') });
    first.close();
    const again = tableIn(t, `public.${long}`);
    t.equal(await opened(again), '1');
    await copy(tableIn(t, 'bytes', { text: false }), change('\xff', '\0'));
    await database.query('CREATE TABLE texts (LIKE edited); CREATE TABLE people (key text, name text)');
    await t.rejects(tableIn(t, 'texts', { text: false }).open(), /add --text/);
    await t.rejects(tableIn(t, 'people').open(), /has no column value, revision, expires_at/);
  });

  await t.test('bytes that are no text are left out, with the value before them', async (t) => {
    const target = tableIn(t, 'words');
    await copy(target, change('a'), change('b'));
    said.length = 0;
    await target.apply([change('a', '\0'), change('\xff'), change('\xfe', null)], '2');
    t.strictSame([await column('SELECT key FROM words'), said], [['b'], ['left out a', 'left out \xff']]);
  });

  await t.test('a key that PostgreSQL cannot index is left out', async (t) => {
    const [fits, long] = [randomBytes(2692).toString('latin1'), randomBytes(2693).toString('latin1')];
    said.length = 0;
    t.equal(await copy(tableIn(t, 'long_keys', { text: false }), change(fits), change(long)), 1);
    t.strictSame(said, [`left out ${long}`]);
  });

  await t.test('a role needs only its own schema', async (t) => {
    await database.query('CREATE ROLE app LOGIN; CREATE SCHEMA reports AUTHORIZATION app');
    const url = server.url.replace('kvorum@', 'app@');
    t.equal(await copy(tableIn(t, 'reports.orders', { url }), change('a')), 1);
    await t.rejects(tableIn(t, 'orders', { url }).open(), {
      code: exactly('external_refused'),
      message: /"orders" cannot be created/,
    });
  });

  await t.test('a table of version 0.2.0 is continued, unless it was emptied', async (t) => {
    await database.query(
      `CREATE SCHEMA old; CREATE TABLE old.kept (LIKE edited INCLUDING ALL); CREATE TABLE old.emptied (LIKE edited INCLUDING ALL);
       INSERT INTO old.kept VALUES ('a', 'v', 1);
       INSERT INTO kvorum_mirrors VALUES ('old.kept', 'c/default', '12,7', now()), ('old.emptied', 'c/default', '3', now())`,
    );
    const kept = tableIn(t, 'old.kept');
    t.equal(await kept.open(), '12,7');
    await kept.apply([change('b')], '13,7');
    await t.resolves(kept.check());
    t.equal(await tableIn(t, 'old.emptied').open(), null);
  });

  await t.test('a statement that waits for a lock is reported, and not cut off', async (t) => {
    const { promise: reported, resolve } = withResolver<string>();
    const target = tableIn(t, 'locked', { silenceMs: 2000, onNotice: resolve });
    await copy(target);
    await database.query('BEGIN; LOCK locked');
    const applied = target.apply([change('a')], '2');
    t.matchStrict(await reported, /waiting for PostgreSQL .* holds a lock/);
    await database.query('COMMIT');
    await t.resolves(applied);
  });
});

function withResolver<Value>(): { readonly promise: Promise<Value>; readonly resolve: (value: Value) => void } {
  let resolve: (value: Value) => void = () => undefined;
  const promise = new Promise<Value>((done) => (resolve = done));
  return { promise, resolve };
}

t.test('Redis', async (t) => {
  const server = await startRedisServer();
  if (server === null) return t.plan(0, 'redis-server is not installed');
  t.teardown(() => server.stop());
  const redis = await RawClient.open(server.port);
  t.teardown(() => redis.close());
  const url = `redis://127.0.0.1:${server.port}`;
  const keysAt = (t: Test, prefix: string, more: Partial<TargetOptions> = {}): RedisTarget =>
    redisTarget({ ...optionsFor(t, url, more), prefix });
  const has = async (...keys: string[]): Promise<number> => Number((await redis.ask('EXISTS', ...keys)).slice(1));
  t.beforeEach(() => redis.ask('FLUSHALL'));

  await t.test('changes by others are noticed', async (t) => {
    const target = keysAt(t, '');
    for (const command of ['DEL a', 'SET a w', 'DEL far', 'FLUSHALL']) {
      t.equal(await copy(target, change('a'), change('far', 'v', Number.MAX_SAFE_INTEGER), change('past', 'v', 7)), 3);
      await target.check();
      await redis.ask(...command.split(' '));
      await t.rejects(target.check(), CHANGED, command);
    }
    await t.rejects(target.apply([change('b')], '2'), CHANGED);
    t.equal(await has('b', 'kvorum:mirror'), 0, 'no position is written into an emptied database');
  });

  await t.test('a full copy deletes only keys of the mirror', async (t) => {
    const target = keysAt(t, '');
    await copy(target, change('stale'), change('\xff'));
    await redis.ask('SET', 'foreign', '1');
    said.length = 0;
    t.equal(await copy(target, change('a'), change('kvorum:mirror')), 1);
    t.strictSame(
      [await has('a', 'foreign'), await redis.ask('DBSIZE'), said],
      [2, ':3\r\n', ['left out kvorum:mirror']],
    );
    t.equal(await target.open(), '1');
  });

  await t.test('prefixes may not overlap', async (t) => {
    await copy(keysAt(t, 'shop:carts:'));
    for (const prefix of ['', 'shop:', 'shop:carts:old:'])
      await t.rejects(keysAt(t, prefix).open(), /overlap with shop:carts:\*/);
    t.equal(await keysAt(t, 'shop:c*').open(), null);
  });

  await t.test('the mirror that started last writes', async (t) => {
    const [first, second] = [keysAt(t, ''), keysAt(t, '')];
    await copy(first);
    t.equal(await second.open(), '1');
    await t.rejects(first.apply([change('a')], '2'), { code: exactly('busy') });
    await t.rejects(first.open(), { code: exactly('busy') });
    await t.resolves(second.apply([change('a')], '2'));
  });

  await t.test('keys of version 0.2.0 are continued', async (t) => {
    for (const prefix of ['shop:', 'shop:carts:']) {
      await redis.ask('HSET', `${prefix}kvorum:mirror`, 'source', 'c/default', 'position', '12');
      await redis.ask('SET', `${prefix}stale`, 'v');
    }
    const target = keysAt(t, 'shop:');
    t.equal(await target.open(), '12');
    await target.check();
    await copy(target);
    t.strictSame([await has('shop:stale'), await has('shop:carts:stale')], [0, 1]);
  });

  await t.test('a refusal is permanent', async (t) => {
    const refused = (message: RegExp): { code: RegExp; message: RegExp } => ({
      code: exactly('external_refused'),
      message,
    });
    await t.rejects(keysAt(t, '', { url: `${url}/16` }).open(), refused(/refuses database 16/));
    await t.rejects(keysAt(t, '', { url: url.replace('//', '//nobody:wrong@') }).open(), refused(/WRONGPASS/));
    await redis.ask('ACL', 'SETUSER', 'narrow', 'on', '>pw', '~p:*', '+@all', '-@dangerous', '-set');
    const narrow = keysAt(t, 'p:', { url: url.replace('//', '//narrow:pw@') });
    await narrow.open();
    await t.rejects(narrow.apply([change('a')], '2'), refused(/NOPERM/));
  });
});

t.test('a Redis Cluster takes a prefix with a hash tag', async (t) => {
  const ports = await startRedisCluster(t);
  for (const port of ports) {
    const options = optionsFor(t, `redis://127.0.0.1:${port}`);
    await t.rejects(redisTarget({ ...options, prefix: 'a:' }).open(), /Redis Cluster.*hash tag/);
    const target = redisTarget({ ...options, prefix: '{a}:' });
    t.equal(await copy(target, change('x'), change('y')), 2);
    await t.resolves(target.check());
  }
});

t.test('a server that never answers is given up, and the signal ends the wait', async (t) => {
  const server = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => void server.close());
  const at = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const make of [
    (more: Partial<TargetOptions>) => redisTarget({ ...optionsFor(t, `redis://${at}`, more), prefix: '' }),
    (more: Partial<TargetOptions>) =>
      new PostgresTarget({ ...optionsFor(t, `postgres://a@${at}/b`, more), table: 't', text: false }),
  ]) {
    await t.rejects(make({ silenceMs: 300 }).open(), {
      code: exactly('external_unavailable'),
      message: /no answer within 300 ms/,
    });
    const ending = new AbortController();
    server.once('connection', () => ending.abort());
    await t.rejects(make({ silenceMs: 2 ** 30, signal: ending.signal }).open(), {
      code: exactly('external_unavailable'),
    });
  }
});

t.test('a port of another protocol is refused for good', async (t) => {
  const server = createServer((socket) =>
    socket
      .on('error', () => undefined)
      .resume()
      .write('HTTP/1.1 400 Bad Request\r\n\r\n'),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const url = `redis://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const target = redisTarget({ ...optionsFor(t, url), prefix: '' });
  await t.rejects(target.open(), { code: exactly('external_refused'), message: /does not speak the Redis protocol/ });
});

t.test('a malformed address is refused without being repeated', async (t) => {
  const refused = { code: exactly('usage'), message: /^The address is not of the form .* percent-encode/ };
  for (const password of ['Ab+c/d==', '12/34', '12#34', '12?34', 'a@b/c']) {
    const rest = `app:${password}@127.0.0.1:1/0`;
    t.throws(() => redisTarget({ ...optionsFor(t, `redis://${rest}`), prefix: '' }), refused);
    await t.rejects(
      new PostgresTarget({ ...optionsFor(t, `postgres://${rest}`), table: 't', text: false }).open(),
      refused,
    );
  }
  t.throws(() => redisTarget({ ...optionsFor(t, 'redis://app:secret%@127.0.0.1:1'), prefix: '' }), refused);
  for (const path of ['/db3', '/-1', '/1x', '?db=x']) {
    t.throws(() => redisTarget({ ...optionsFor(t, `redis://127.0.0.1:1${path}`), prefix: '' }), /database is a number/);
  }
});
