import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import t, { type Test } from 'tap';
import { MirrorFeed } from '../../src/transfer/mirror/mirror-feed.js';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { putEach } from '../fixtures/put-each.js';
import { retryUntil } from '../fixtures/until.js';
import { startCalmCluster } from './calm-cluster.js';
import { run } from '../cli/program.js';
import { startPostgres } from '../fixtures/postgres-server.js';
import { startRedisServer } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';

const KVORUM = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));

function startMirror(t: Test, args: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, [KVORUM, 'mirror', ...args], { stdio: ['ignore', 'ignore', 'inherit'] });
  t.teardown(() => child.kill('SIGKILL'));
  return child;
}

async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<number | null> {
  child.kill(signal);
  const [code] = (await once(child, 'exit')) as [number | null];
  return code;
}

/** Puts and deletes; each key changes often. */
async function write(client: KvorumClient, from: number, count: number): Promise<void> {
  for (let at = from; at < from + count; at++) {
    const key = `k${at % 17}`;
    await (at % 5 === 4 ? client.delete(key) : client.put(key, `v${at}`));
  }
}

async function contentOf(client: KvorumClient): Promise<string> {
  const rows: string[] = [];
  for await (const { key, revision, value } of client.entries()) rows.push(`${key}=${value}@${revision}`);
  return rows.join();
}

t.test('a mirror has each change once, wherever it is cut off', async (t) => {
  const cluster = await startCalmCluster({ default: { engine: 'raft' } });
  t.teardown(() => cluster.close());
  const client = cluster.client(await cluster.leader());
  const node = ['--node', cluster.nodes.map(({ endpoints }) => endpoints.http).join()];
  await write(client, 0, 60);

  await t.test('PostgreSQL', async (t) => {
    const server = await startPostgres();
    if (server === null) return t.plan(0, 'PostgreSQL is not installed');
    t.teardown(() => server.stop());
    const database = new pg.Client(server.url);
    await database.connect();
    t.teardown(() => database.end());
    const args = [...node, '--to', server.url, '--table', 'orders', '--text'];
    const isEqual = (): Promise<true> =>
      retryUntil('the table is equal', async () => {
        const { rows } = await database.query<{ key: string; value: string; revision: string }>(
          'SELECT key, value, revision FROM orders ORDER BY key COLLATE "C"',
        );
        const table = rows.map(({ key, revision, value }) => `${key}=${value}@${revision}`).join();
        return table === (await contentOf(client));
      });

    let mirror = startMirror(t, args);
    await isEqual();
    await database.query(
      `CREATE TABLE seen (key text, revision bigint);
       CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen VALUES (new.key, new.revision); RETURN new; END';
       CREATE TRIGGER seeing AFTER INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION see()`,
    );
    for (let round = 1; round <= 2; round++) {
      const writing = write(client, round * 100, 100);
      await retryUntil('some changes arrive', async () => {
        const { rows } = await database.query('SELECT 1 FROM seen OFFSET $1 LIMIT 1', [round * 10]);
        return rows.length > 0;
      });
      await end(mirror, 'SIGKILL');
      await writing;
      mirror = startMirror(t, args);
      await isEqual();
    }
    const { rows } = await database.query('SELECT key FROM seen GROUP BY key, revision HAVING count(*) > 1');
    t.strictSame(rows, [], 'nothing was written twice');
    t.equal(await end(mirror, 'SIGTERM'), 0);
    const other = await run(['mirror', ...args, '--keyspace', 'nope']);
    t.matchStrict(other, { exit: 7, stderr: /unknown_keyspace/ });
  });

  await t.test('a split during the full copy', async (t) => {
    const halved = connect({ nodes: cluster.nodes.map(({ endpoints }) => endpoints.http ?? ''), keyspace: 'halved' });
    const ending = new AbortController();
    t.teardown(() => {
      ending.abort();
      halved.close();
    });
    await client.createKeyspace('halved', { partitions: 2 });
    // More than the feed and the sockets hold, so that the copy is under way at the split.
    const value = 'x'.repeat(50_000);
    const keys = Array.from({ length: 400 }, (_, at) => `key${at}`).sort();
    for (let at = 0; at < keys.length; at += 50) {
      await retryUntil('a batch', () =>
        putEach(
          halved,
          keys.slice(at, at + 50).map((key) => [key, value]),
        ),
      );
    }
    const feed = new MirrorFeed(halved, null, ending.signal);
    const copied = new Set<string>();
    for await (const page of feed.state()) {
      if (copied.size === 0 && page.length > 0) await client.splitKeyspace('halved');
      for (const { key } of page) copied.add(key);
    }
    t.strictSame([...copied].sort(), keys);
  });

  await t.test('Redis', async (t) => {
    const redis = await startRedisServer();
    if (redis === null) return t.plan(0, 'redis-server is not installed');
    t.teardown(() => redis.stop());
    const target = await RawClient.open(redis.port);
    t.teardown(() => target.close());
    await target.ask('SET', 'foreign', '1');
    const to = ['--to', `redis://127.0.0.1:${redis.port}/0`];
    t.matchStrict(await run(['mirror', ...node, ...to]), { exit: 2, stderr: /not from a mirror/ });
    const mirror = startMirror(t, [...node, ...to, '--prefix', 'kv:']);
    await write(client, 1000, 30);
    await client.put('last', 'one');
    await retryUntil('the last change arrives', async () => {
      return (await target.ask('GET', 'kv:last')).includes('one');
    });
    for (let at = 0; at < 17; at++) {
      const value = (await client.get(`k${at}`))?.value ?? null;
      t.equal(
        await target.ask('GET', `kv:k${at}`),
        value === null ? '$-1\r\n' : `$${value.length}\r\n${value}\r\n`,
        `k${at}`,
      );
    }
    t.equal(await target.ask('GET', 'foreign'), '$1\r\n1\r\n');
    t.equal(await end(mirror, 'SIGTERM'), 0);

    await t.test('a keyspace that no replica holds whole, across a split and a new creation', async (t) => {
      const placed = connect({ nodes: cluster.nodes.map(({ endpoints }) => endpoints.http ?? ''), keyspace: 'placed' });
      t.teardown(() => placed.close());
      const fill = async (name: string, count: number): Promise<void> => {
        for (let at = 0; at < count; at++) await retryUntil('a put', () => placed.put(`${name}${at}`, 'v'));
      };
      const holds = (name: string, count: number): Promise<true> =>
        retryUntil(`${count} keys ${name}`, async () => {
          return (await target.ask('KEYS', `placed:${name}*`)).startsWith(`*${count}\r`);
        });
      const args = [...node, ...to, '--prefix', 'placed:', '--keyspace', 'placed'];
      const settings = { partitions: 2, replicationFactor: 1 };
      await client.createKeyspace('placed', settings);
      await fill('old', 20);
      const first = startMirror(t, args);
      await holds('old', 20);
      await client.splitKeyspace('placed');
      await fill('old', 40);
      await holds('old', 40);
      t.equal(await end(first, 'SIGTERM'), 0);

      await client.dropKeyspace('placed');
      await client.createKeyspace('placed', { ...settings, partitions: 4 });
      await fill('new', 60);
      const second = startMirror(t, args);
      await holds('new', 60);
      await holds('old', 0);
      t.equal(await end(second, 'SIGTERM'), 0);
    });
  });
});
