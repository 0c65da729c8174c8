import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { connect } from '../../src/client/client.js';
import { run, type Outcome, type RunOptions } from '../cli/program.js';
import { effort, IS_LONG } from '../fixtures/effort.js';
import { containing } from '../fixtures/patterns.js';
import { startRedisCluster } from '../fixtures/redis-cluster.js';
import { startRedisServer, startValkeyServer } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import {
  contentOf,
  differences,
  filling,
  leavesOf,
  runAll,
  SAMPLE_KEYS,
  sampleCollections,
  withoutTimes,
  type Words,
} from '../fixtures/sample-collections.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

const REPLICAS = effort(1, 3);
const DATABASES = ['0', '3', '15'];
const LATER = '4102444800000';
const LIBRARY = "#!lua name=moved\nredis.register_function('answer', function() return 42 end)";

/** Beside the samples: the encodings of strings, a plain list node, and an intset of each width. */
const OTHERS: readonly Words[] = [
  ['MSET', 'int8', '-7', 'int16', '300', 'int32', '70000', 'lzf', 'ab'.repeat(500), 'empty', ''],
  ['PEXPIREAT', 'lzf', LATER],
  ['DEBUG', 'QUICKLIST-PACKED-THRESHOLD', '1000'],
  ['RPUSH', 'plain', 'a', 'x'.repeat(20_000)],
  ['SADD', 'set32', '70000'],
  ['SADD', 'set64', '5000000000', '-1'],
];
const KEYS = SAMPLE_KEYS + 8 + 2;

const EXPIRING_FIELDS: readonly Words[] = [
  ['HSET', 'tokens', 'short', 'a', 'permanent', 'b'],
  ['HPEXPIREAT', 'tokens', LATER, 'FIELDS', '1', 'short'],
  ...filling('HSET', 'leases', 1100, (at) => [`f${at}`, 'v']),
  ['HPEXPIREAT', 'leases', LATER, 'FIELDS', '2', 'f7', 'f1099'],
];

interface Server {
  readonly client: RawClient;
  readonly folder: string;
  readonly url: string;
}

/** Starts a server in a folder of its own, which may begin with a dump.rdb. */
async function serverOf(t: Test, start: typeof startRedisServer, folder: string, ...options: Words): Promise<Server> {
  const server = await start([
    '--dir',
    folder,
    '--enable-debug-command',
    'yes',
    '--sanitize-dump-payload',
    'yes',
    ...options,
  ]);
  if (server === null) throw new Error('the server is not installed, or has refused its file');
  const client = await RawClient.open(server.port);
  t.teardown(async () => {
    client.close();
    await server.stop();
  });
  return { client, folder, url: `redis://127.0.0.1:${server.port}` };
}

async function fill(client: RawClient): Promise<void> {
  await runAll(client, [['FUNCTION', 'LOAD', LIBRARY], ['SELECT', '0'], ...sampleCollections(1100), ...OTHERS]);
  for (const database of DATABASES.slice(1))
    await runAll(client, [
      ['SELECT', database],
      ['RPUSH', 'list:small', database],
    ]);
}

/** The content of all databases, with the shortest text of each score, and without the field of XINFO that Redis 7.0 lacks. */
async function everything(client: RawClient): Promise<Record<string, string>> {
  const all: Record<string, string> = {};
  for (const database of DATABASES) {
    await runAll(client, [['SELECT', database]]);
    for (const [key, text] of Object.entries(await contentOf(client))) {
      const scored = text.replaceAll(/(?<=\|)-?\d+\.\d+(?=\||$)/g, (score) => String(Number(score)));
      all[`${database}/${key}`] = scored.replaceAll(/\|active-time\|-?\d+/g, '');
    }
  }
  return all;
}

async function fieldExpiries(client: RawClient): Promise<string[]> {
  await runAll(client, [['SELECT', '3']]);
  const small = await leavesOf(client, 'HPEXPIRETIME', 'tokens', 'FIELDS', '2', 'short', 'permanent');
  return [...small, ...(await leavesOf(client, 'HPEXPIRETIME', 'leases', 'FIELDS', '3', 'f7', 'f8', 'f1099'))];
}
const FIELD_EXPIRIES = [LATER, '-1', LATER, '-1', LATER];

t.test('from Redis and Valkey to Kvorum, and back', async (t) => {
  const cluster = await startCalmCluster(
    { default: { engine: 'raft' }, likes: { engine: 'lww' } },
    undefined,
    REPLICAS,
  );
  t.teardown(() => cluster.close());
  const leader = await cluster.leader();
  const admin = cluster.client(leader);
  const kvorum = (args: readonly string[], options: RunOptions = {}): Promise<Outcome> =>
    run([...args, '--node', leader.endpoints.http ?? ''], options);
  const target = await redisClientOf(t, leader);
  const empty = (): Promise<void> =>
    runAll(target, [
      ['FUNCTION', 'FLUSH'],
      ['SELECT', '1'],
      ['DEL', 'weak'],
      ...DATABASES.flatMap((database) => [['SELECT', database], ['FLUSHDB']]),
    ]);
  const exported = async (t: Test, format: string, exit: number, stderr: RegExp): Promise<string> => {
    const outcome = await kvorum(['export', '--format', format]);
    t.matchStrict({ exit: outcome.exit, stderr: outcome.stderr }, { exit, stderr });
    const folder = testDirectory(t);
    writeFileSync(join(folder, 'dump.rdb'), outcome.stdout, 'latin1');
    return folder;
  };

  await t.test('the file of Redis 7.0', async (t) => {
    const { client, folder } = await serverOf(
      t,
      startRedisServer,
      testDirectory(t),
      '--maxmemory-policy',
      'allkeys-lfu',
    );
    await fill(client);
    await runAll(client, [['SAVE']]);
    const file = join(folder, 'dump.rdb');
    const bytes = readFileSync(file);
    t.matchStrict(await kvorum(['import', file, '--dry-run']), {
      exit: 0,
      stdout: new RegExp(`^${KEYS} keys would be imported .*4 stream.*; 1 function libraries`),
      stderr: containing('database 15 → keyspace default.15 (raft, new)'),
    });
    const cut = await kvorum(['import', '-'], { input: bytes.subarray(0, -20) });
    t.matchStrict(cut, {
      exit: 9,
      stderr: new RegExp(`stdin is truncated at offset ${bytes.length - 20}.*Nothing was imported`),
    });
    t.matchStrict(await kvorum(['import', file, '--keyspace', 'default']), {
      exit: 2,
      stderr: /0, 3, 15, which --keyspace would merge/,
    });
    t.strictSame(
      [(await admin.keyspaces()).length, await leavesOf(target, 'DBSIZE')],
      [2, ['0']],
      'nothing is written so far',
    );

    t.matchStrict(await kvorum(['import', '-'], { input: gzipSync(bytes) }), {
      exit: 0,
      stdout: containing(`${KEYS} keys imported`),
    });
    t.strictSame(differences(await everything(target), await everything(client)), []);
    t.strictSame(await leavesOf(target, 'FCALL', 'answer', '0'), ['42']);
    t.matchStrict(await kvorum(['import', file, '--verify']), {
      exit: 0,
      stdout: containing(`${KEYS} keys are equal, 0 differ\n`),
    });

    const back = await serverOf(t, startRedisServer, await exported(t, 'rdb', 0, /default\.3 → database 3: 1 keys/));
    t.strictSame(differences(await everything(back.client), await everything(client)), [], 'Redis loads the export');
    t.strictSame(await leavesOf(back.client, 'FCALL', 'answer', '0'), ['42']);

    await runAll(target, [
      ['SELECT', '0'],
      ['DEL', 'int8'],
      ['SET', 'more', '1'],
      ['SET', 'set32', '70000'],
      ['PEXPIREAT', 'lzf', `${Number(LATER) + 1}`],
      ['LMOVE', 'list:large', 'list:large', 'LEFT', 'RIGHT'],
      ['XACK', 'stream:large', '\xff\0\r\n\x80', '7-1'],
      ['ZINCRBY', 'zset:small', '1', 'a2'],
      ['FUNCTION', 'DELETE', 'moved'],
    ]);
    const { exit, stdout } = await kvorum(['import', file, '--verify', '-o', 'json']);
    const found = (JSON.parse(stdout) as { differences: { kind: string; names: string[] }[] }).differences;
    t.equal(exit, 9);
    t.strictSame(Object.fromEntries(found.map(({ kind, names }) => [kind, names.join()])), {
      missing: 'int8',
      extra: 'more',
      type: 'set32',
      expiry: 'lzf',
      value: 'list:large,zset:small,stream:large',
      library: 'moved',
    });
  });

  await t.test('the file of Valkey 9, and in the long tier the running server', async (t) => {
    const { client, folder, url } = await serverOf(
      t,
      startValkeyServer,
      testDirectory(t),
      '--maxmemory-policy',
      'allkeys-lru',
    );
    await fill(client);
    await runAll(client, [['SELECT', '3'], ...EXPIRING_FIELDS, ['SAVE']]);
    const wanted = await everything(client);
    await empty();
    t.matchStrict(await kvorum(['import', join(folder, 'dump.rdb')]), {
      exit: 0,
      stdout: containing(`${KEYS + 2} keys imported`),
    });
    t.strictSame(differences(await everything(target), wanted), []);
    t.strictSame(await fieldExpiries(target), FIELD_EXPIRIES);

    const back = await serverOf(t, startValkeyServer, await exported(t, 'rdb-valkey-9', 0, /1 function libraries/));
    t.strictSame(differences(await everything(back.client), wanted), [], 'Valkey loads the export');
    t.strictSame(await fieldExpiries(back.client), FIELD_EXPIRIES);
    if (!IS_LONG) return;

    t.matchStrict(await kvorum(['import', url, '--verify']), {
      exit: 0,
      stdout: containing(`${KEYS + 2} keys are equal`),
    });
    const common = await serverOf(
      t,
      startValkeyServer,
      await exported(t, 'rdb', 2, /left out: 2 hashes \(leases, tokens\) lack their expiring/),
    );
    t.strictSame(await fieldExpiries(common.client), ['-2', '-1', '-2', '-1', '-2'], 'no field becomes permanent');
    const forRedis = join(await exported(t, 'rdb-redis-7.4', 0, /database 0/), 'dump.rdb');
    await runAll(target, [
      ['HPERSIST', 'tokens', 'FIELDS', '1', 'short'],
      ['HPEXPIRE', 'leases', '500000', 'FIELDS', '1', 'f7'],
    ]);
    t.matchStrict(await kvorum(['import', forRedis, '--verify']), {
      exit: 9,
      stdout:
        /, 2 differ\n1 with other expiring fields \(leases\) in keyspace default.3\n1 with another value \(tokens\)/,
    });

    await empty();
    await runAll(client, [
      ['SELECT', '1'],
      ['SET', 'weak', '1'],
      ['SADD', 'refused', 'x'],
      ['SWAPDB', '5', '6'],
    ]);
    t.matchStrict(await kvorum(['import', url, '--dry-run']), {
      exit: 2,
      stderr: /left out: the command SWAPDB \(1 calls\)/,
    });
    const live = await kvorum(['import', url]);
    t.matchStrict(live, {
      exit: 2,
      stdout: containing(`${KEYS + 3} keys imported, 0 had expired; 1 function libraries`),
    });
    t.matchStrict(
      live.stderr,
      containing('warning: database 1 goes to keyspace likes, whose engine lww guarantees less than raft'),
    );
    t.matchStrict(live.stderr, containing('left out: 1 of type set (refused) in database 1, as the engine lww'));
    t.strictSame(differences(withoutTimes(await everything(target)), withoutTimes(wanted)), []);
    const offsets = (await fieldExpiries(target)).map((atMs, at) =>
      Math.abs(Number(atMs) - Number(FIELD_EXPIRIES[at])),
    );
    t.ok(Math.max(...offsets) < PATIENCE_MS, 'times to live count from the cluster time');
  });

  await t.test('a database that only another master of a Valkey Cluster has', async (t) => {
    const ports = await startRedisCluster(t, startValkeyServer, ['--cluster-databases', '4']);
    const other = await RawClient.open(ports[1] ?? 0);
    t.teardown(() => other.close());
    await runAll(other, [
      ['SELECT', '3'],
      ['SET', 'foo', 'in slot 12182'],
    ]);
    await empty();
    t.matchStrict(await kvorum(['import', `redis://127.0.0.1:${ports[0]}`]), { exit: 0, stdout: /^1 keys imported/ });
    await runAll(target, [['SELECT', '3']]);
    t.strictSame(await leavesOf(target, 'GET', 'foo'), ['in slot 12182']);
  });

  const bases = [
    ['Redis, with commands as its base', startRedisServer, 'no'],
    ['Valkey, with an RDB file as its base', startValkeyServer, 'yes'],
  ] as const;
  for (const [name, start, preamble] of bases.slice(0, effort(1, 2))) {
    await t.test(`the append-only directory of ${name}`, async (t) => {
      const options = ['--appendonly', 'yes', '--aof-use-rdb-preamble', preamble, '--aof-timestamp-enabled', 'yes'];
      const { client, folder } = await serverOf(t, start, testDirectory(t), ...options);
      await runAll(client, [['SET', 'flushed', '1'], ['FLUSHALL']]);
      await fill(client);
      await runAll(client, [['BGREWRITEAOF']]);
      await retryUntil('the rewrite ends', async () =>
        (await client.ask('INFO', 'persistence')).includes('aof_rewrite_in_progress:0'),
      );
      await runAll(client, [
        ['SELECT', '0'],
        ['MULTI'],
        ['INCR', 'int8'],
        ['SPOP', 'set:large', '5'],
        ['EXEC'],
        ['EVAL', "redis.call('incrbyfloat', 'int16', '0.5') redis.call('expire', 'int16', 5000)", '0'],
        ['XREADGROUP', 'GROUP', '\xff\0\r\n\x80', 'first', 'STREAMS', 'stream:large', '>'],
        ['MOVE', 'zset:large', '3'],
        ['SWAPDB', '3', '15'],
        // The reference is what the server makes of its own files.
        ['DEBUG', 'LOADAOF'],
      ]);
      await empty();
      await runAll(target, [['SET', 'other data', 'stays']]);
      const directory = join(folder, 'appendonlydir');
      t.matchStrict(await kvorum(['import', directory]), {
        exit: 0,
        stdout: containing(`${KEYS} keys imported, 0 had expired; 1 function`),
      });
      t.strictSame(await leavesOf(target, 'GETDEL', 'other data'), ['stays']);
      const [found, wanted] = [await everything(target), await everything(client)].map((content) =>
        Object.fromEntries(Object.entries(content).map(([key, text]) => [key, text.replaceAll(/seen-time\|\d+/g, '')])),
      );
      t.strictSame(differences(found ?? {}, wanted ?? {}), []);
      if (preamble === 'yes') t.matchStrict(await kvorum(['import', directory, '--verify']), { exit: 0 });
    });
  }
});

t.test('a dry run lists what the import then leaves out', async (t) => {
  const cluster = await startCalmCluster({ default: { engine: 'raft' } }, undefined, REPLICAS);
  t.teardown(() => cluster.close());
  const leader = await cluster.leader();
  const admin = cluster.client(leader);
  const kvorum = (args: readonly string[], options: RunOptions = {}): Promise<Outcome> =>
    run(['import', ...args, '--node', leader.endpoints.http ?? ''], options);
  const { client, folder } = await serverOf(t, startRedisServer, testDirectory(t));
  await runAll(client, [
    ['FUNCTION', 'LOAD', LIBRARY],
    ['FUNCTION', 'LOAD', LIBRARY.replace('moved', 'fits').replace('answer', 'other')],
    ['MSET', 'a', '1', 'k'.repeat(65_536), '1', 'l'.repeat(65_537), '1'],
    ...['7', '8'].flatMap((database) => [
      ['SELECT', database],
      ['SET', 'a', '1'],
    ]),
    ['SAVE'],
  ]);
  const file = join(folder, 'dump.rdb');
  await admin.createKeyspace('gone', { database: 7 });
  await admin.dropKeyspace('gone');
  await admin.loadFunctionLibrary(Buffer.from(LIBRARY.replace('moved', 'present')));

  const [dry, real] = [await kvorum([file, '--dry-run', '-o', 'json']), await kvorum([file, '-o', 'json'])];
  const [foreseen, found] = [dry, real].map(({ exit, stdout }) => {
    const { keys, left_out: leftOut, libraries } = JSON.parse(stdout) as Record<string, unknown>;
    return { exit, keys, libraries, leftOut: (leftOut as string[]).sort() };
  });
  t.strictSame(foreseen, found);
  t.matchStrict(dry.stderr, /`reads: lease`.*clocks/);
  t.matchStrict(found, {
    exit: 2,
    keys: 3,
    libraries: 1,
    leftOut: [
      /^1 with a name of more than 65536 bytes \(l+\S+\), which no value of limits.keyBytes admits$/,
      /^database 7, as that number is reserved/,
      /^the function library moved: Function answer already exists/,
    ],
  });
  if (!IS_LONG) return; // Each run of the program costs a second of CPU time.

  t.matchStrict(
    await kvorum(['-', '--dry-run'], { input: Buffer.from('{"keyspace":"default.7","key":"a","value":"1"}') }),
    {
      stderr: /keyspace default.7, which does not exist/,
    },
  );

  const bytes = readFileSync(file);
  const base = join(folder, 'appendonly.aof.1.base.rdb');
  writeFileSync(base, Buffer.concat([bytes, bytes]));
  const { stderr } = await kvorum([base, '--dry-run']);
  t.matchStrict(stderr, new RegExp(`left out: the ${bytes.length} bytes of .* behind the end of its RDB data`));
  t.matchStrict(stderr, containing('left out: the writes since the last rewrite'));
  const marked = await kvorum(['-', '--dry-run'], { input: Buffer.concat([bytes, Buffer.alloc(40, 'f')]) });
  t.notMatch(marked.stderr, 'behind the end', 'the mark of redis-cli --rdb is no data');

  const [node, root] = [leader.endpoints.http ?? '', { user: 'root', password: 'a long password' }];
  await connect({ node }).createUser({ name: root.user, password: root.password });
  await connect({ node, ...root }).createUser({ name: 'app', password: root.password, role: 'write' });
  const line = {
    input: Buffer.from('{"key":"a","value":"1"}'),
    env: { KVORUM_USER: 'app', KVORUM_PASSWORD: root.password },
  };
  t.matchStrict(await kvorum(['-', '--dry-run'], line), {
    exit: 2,
    stderr: containing('left out: all keys, as an import takes the role admin'),
  });
});
