/** Import and export neither lose nor overwrite data in silence. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { run, type Outcome } from '../cli/program.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { startRedisServer } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { TestCluster } from './test-cluster.js';

t.setTimeout(300_000);

const keyspaces = { default: {}, billing: {}, likes: { engine: 'lww' }, chosen: { database: 3 } };
const cluster = await TestCluster.start(t, { replicas: 1, hosts: 'this thread', settings: { keyspaces } });
const talk = await talkTo(t, cluster, 'n1');

function kvorum(...words: string[]): Promise<Outcome> {
  return run([...words, '--node', cluster.url('n1')], { cwd: cluster.folder });
}

function imported(name: string, content: Buffer | string): Promise<Outcome> {
  writeFileSync(join(cluster.folder, name), content);
  return kvorum('import', name);
}

/** An RDB file without a checksum. */
function rdb(records: string): Buffer {
  return Buffer.concat([
    Buffer.from('REDIS0009'),
    Buffer.from(`${records}ff`.replaceAll(' ', ''), 'hex'),
    Buffer.alloc(8),
  ]);
}

t.test('an import replaces no key in a keyspace that has its number by position', async (t) => {
  await talk('SELECT 1', 'HSET a f old', 'SELECT 2', 'SET a old', 'SELECT 3', 'SET a old', 'SELECT 0');
  const file = rdb([0, 1, 2, 3].map((database) => `fe0${database} 00 0161 036e6577`).join(''));
  const { exit, stderr } = await imported('all.rdb', file);
  t.equal(exit, 2);
  t.matchStrict(
    stderr.replaceAll(/\s+/g, ' '),
    /1 keys \(a\) of keyspace billing; database 2 [^;]* likes\. .*--overwrite/,
  );
  t.strictSame(await talk('EXISTS a', 'SELECT 1', 'HGET a f'), [':0', '+OK', 'old']);
  const apart = await imported(
    'apart.rdb',
    rdb('fe01 00 0162 0131 fc0100000000000000 00 0163 0131  fe03 00 0161 036e6577'),
  );
  t.matchStrict(apart, { exit: 0, stdout: /^2 keys imported, 1 had expired/ }, 'other keys, and a stated number');
  t.matchStrict(await kvorum('import', 'all.rdb', '--overwrite'), { exit: 0 });
  t.strictSame(await talk('GET a', 'SELECT 0'), ['new', '+OK']);
});

t.test('a file that is empty, or packed, is named as that', async (t) => {
  t.matchStrict(await imported('DUMP.RDB.bak', ''), { exit: 9, stderr: /truncated/ });
  t.matchStrict(await imported('dump.rdb.xz', Buffer.from('fd377a585a000004', 'hex')), {
    exit: 2,
    stderr: /compressed with xz/,
  });
  const tar = Buffer.alloc(1024).fill('dump.rdb', 0, 8).fill('ustar', 257, 262);
  t.matchStrict(await imported('dump.tgz', gzipSync(tar)), { exit: 2, stderr: /is a tar archive/ });
  const directory = join(cluster.folder, 'aof');
  mkdirSync(directory);
  writeFileSync(join(directory, 'a.aof.manifest'), 'file a.aof.1.incr.aof seq 1 type i\n');
  writeFileSync(join(directory, '._a.aof.manifest'), '\0\x05\x16\x07');
  writeFileSync(join(directory, 'a.aof.1.incr.aof'), '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n');
  t.matchStrict(await kvorum('import', 'aof'), { exit: 0, stdout: /^1 keys imported/ });
});

t.test('the expiries of KeyDB and a negative zero are imported', async (t) => {
  const sized = (word: string): string => Buffer.from(String.fromCharCode(word.length) + word).toString('hex');
  const expiry = (member: string, atMs: string): string =>
    `fa${sized('keydb-subexpire-key')}${sized(member)}fa${sized('keydb-subexpire-when')}${sized(atMs)}`;
  const hash = `04 0168 02 0161 0131 0162 0132 ${expiry('a', '5')} ${expiry('b', '4102444800000')}`;
  const outcome = await imported(
    'keydb.rdb',
    rdb(`${hash} 02 0173 01 0161 ${expiry('a', '5')} 05 017a 01 016d 0000000000000080`),
  );
  t.matchStrict(outcome, { exit: 2, stderr: /left out: 1 keys \(s\) lack the expiries/ });
  t.strictSame(await talk('HPEXPIRETIME h FIELDS 2 a b', 'ZSCORE z m'), ['*2 :-2 :4102444800000', '-0']);
});

t.test('Redis loads an export, which has the keys and libraries that it counts', async (t) => {
  await talk('FLUSHDB', 'SET kept 1', 'HSET gone f v', 'HPEXPIREAT gone 4102444800000 FIELDS 1 f');
  const libraries = {
    plain: "redis.register_function('a', function() return 'server.x' end)",
    later: "redis.register_function('b', function() return server.call('PING') end)",
    valkey: "local api = server api.register_function('c', function() return 1 end)",
  };
  for (const [name, code] of Object.entries(libraries))
    await talk.client.ask('FUNCTION', 'LOAD', `#!lua name=${name}\n${code}`);
  const { exit, stderr, stdout } = await kvorum('export', '--format', 'rdb', '--keyspace', 'default');
  t.equal(exit, 2);
  t.matchStrict(
    stderr,
    /database 0: 1 keys\n2 function libraries\nwarning: the function library later uses[^]*left out: the function library valkey/,
  );
  t.notMatch(stderr, /library plain/);
  writeFileSync(join(cluster.folder, 'dump.rdb'), stdout, 'latin1');
  const server = await startRedisServer(['--dir', cluster.folder]);
  if (server === null) throw new Error('redis-server is not installed, or has refused the file');
  t.teardown(() => server.stop());
  const client = await RawClient.open(server.port);
  t.strictSame([await client.ask('DBSIZE'), await client.ask('FCALL', 'a', '0')], [':1\r\n', '$8\r\nserver.x\r\n']);
  client.close();
});

t.test('MOVE leaves nothing behind, and a replica completes one that was interrupted', async (t) => {
  await talk('FLUSHDB', 'SELECT 3', 'FLUSHDB', 'SET string 1', 'RPUSH list a b');
  t.strictSame(await talk('MOVE string 0', 'MOVE list 0', 'DBSIZE'), [':1', ':1', ':0']);
  const leave = (database: number, state: string, key: string, ...keyspaces: string[]): Promise<unknown> =>
    talk(
      `SELECT ${database}`,
      `RPUSH kvorum:move:value:1{${key}} job`,
      `SET kvorum:move:record:1{${key}} ${JSON.stringify([state, 1, key, ...keyspaces])}`,
    );
  await leave(0, 'taken', 'orphan', 'default', 'dropped', 'dropped');
  await leave(3, 'taken', 'left', 'chosen', 'default');
  await leave(0, 'open', 'left', 'chosen', 'default');
  t.strictSame(await talk('BLPOP left 0', 'KEYS *'), ['*2 left job', '*2 list string']);
});
