import { once } from 'node:events';
import { connect } from 'node:net';
import type { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { parseInfo } from '../../src/transfer/shared/redis.js';
import { run } from '../cli/program.js';
import { startRedis8, startRedisServer, startReferenceRedis, startValkeyServer } from '../fixtures/redis-server.js';
import { retryUntil } from '../fixtures/until.js';
import { arrived, AT_ONCE, failure, inSync, moveFrom, refusal, say, sourceOf } from './following.js';

const FULL = ['--maxmemory', '16mb', '--maxmemory-policy', 'allkeys-lru', '--latency-tracking', 'no'];

async function stat(redis: Redis, field: string): Promise<number> {
  return Number(parseInfo(await redis.info()).get(field));
}

async function replicatedSource(t: Test) {
  const options = [...AT_ONCE, '--masterauth', 'p@ss'];
  const [master, url] = await sourceOf(t, startReferenceRedis, options);
  const [replica, replicaUrl] = await sourceOf(t, startReferenceRedis, [
    ...options,
    '--replicaof',
    '127.0.0.1',
    new URL(url).port,
  ]);
  await master.set('n', 1);
  await retryUntil('the replica has the key', async () => (await replica.get('n')) === '1');
  await master.set('streams', 1);
  await retryUntil('the replica has the stream', async () => (await replica.get('streams')) === '1');
  return { master, replica, replicaUrl, ...(await moveFrom(t, url)) };
}

t.test('WAIT and FAILOVER pass the importer over, and it continues at the new master', async (t) => {
  const { client, followAt, follow, master, replica, replicaUrl } = await replicatedSource(t);
  const first = await inSync(follow());
  // A writable replica is no relay, so the importer stays at the master.
  await say(replica, 'CONFIG SET replica-read-only no');
  await say(master, 'INCR n; SET seen 1; WAIT 1 0');
  await arrived(client, 'seen');
  t.ok((await master.wait(2, 500)) < 2);
  await master.call('FAILOVER');
  t.matchStrict(
    await failure(first),
    new RegExp(`^2[^]*kvorum import redis://${new URL(replicaUrl).host} --follow[^]*has become a replica`),
  );
  await replica.incr('n');
  const second = await inSync(followAt(replicaUrl));
  second.signal('SIGINT');
  t.matchStrict(await failure(second), /^0[^]*continuing from offset/);
  t.strictSame([(await client.get('n'))?.value, await stat(replica, 'sync_full')], ['3', 0]);
});

t.test('a hangup suspends the import, and a promotion meanwhile prevents its finish', async (t) => {
  const { cli, follow, replica } = await replicatedSource(t);
  const first = await inSync(follow());
  first.signal('SIGHUP');
  t.matchStrict(await failure(first), /^2[^]*suspended/);
  await say(replica, 'REPLICAOF NO ONE; INCR n');
  const second = await inSync(follow());
  second.signal('SIGINT');
  t.matchStrict(await failure(second), /^2[^]*continuing from offset[^]*error: .*has been promoted/);
  t.matchStrict(await cli('doctor'), { stdout: /import_unfinished/ });
});

t.test('a promotion prevents the finish, also while the promoted server is down', async (t) => {
  const { follow, replica } = await replicatedSource(t);
  const importer = await inSync(follow());
  await say(replica, 'REPLICAOF NO ONE; INCR n');
  await importer.until('stderr', /has been promoted/);
  replica.call('SHUTDOWN', 'NOSAVE').catch(() => undefined);
  await new Promise((resolve) => replica.once('close', resolve));
  importer.signal('SIGINT');
  t.matchStrict(await failure(importer), /^2[^]*error: .*may be deposed/);
});

t.test('a promotion prevents the finish, also while the master lists the replica as in contact', async (t) => {
  const { follow, master, replica, replicaUrl } = await replicatedSource(t);
  // This link outlives the promotion, as the replica's own does if its end is lost in a partition.
  const link = connect(Number(master.options.port), '127.0.0.1').on('error', () => undefined);
  link.resume().write(`AUTH p@ss\r\nREPLCONF capa eof listening-port ${new URL(replicaUrl).port}\r\n`);
  await once(link, 'data');
  link.write('PSYNC ? -1\r\n');
  const timer = setInterval(() => link.write('REPLCONF ACK 1\r\n'), 200);
  t.teardown(() => (clearInterval(timer), link.destroy()));
  const importer = await inSync(follow());
  await say(replica, 'REPLICAOF NO ONE; INCR n');
  importer.signal('SIGINT');
  t.matchStrict(await failure(importer), /^2[^]*error: .*has been promoted/);
});

t.test('a promotion before the import prevents every finish, until the master takes a write', async (t) => {
  const { finish, follow, master, replica } = await replicatedSource(t);
  await say(replica, 'REPLICAOF NO ONE; INCR n');
  await retryUntil('the replica leaves', async () => (await stat(master, 'connected_slaves')) === 0);
  for (const attempt of ['first', 'repeated']) {
    const importer = await inSync(follow());
    importer.signal('SIGINT');
    t.matchStrict(
      await failure(importer),
      /^2[^]*import --finish[^]*error: .*replicas left before the import/,
      attempt,
    );
  }
  await master.incr('n');
  await finish(await inSync(follow()));
});

t.test('neither a backup nor a rehearsal makes an idle master look deposed', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  await redis.set('n', 1);
  const backup = connect(Number(redis.options.port), '127.0.0.1').resume();
  backup.write('AUTH p@ss\r\nREPLCONF rdb-only 1\r\n');
  await once(backup, 'data');
  backup.write('SYNC\r\n');
  await once(backup, 'close');
  const { cli, finish, follow } = await moveFrom(t, url);
  await (await inSync(follow())).kill();
  t.hasStrict(await cli('import', '--finish'), { exit: 0 });
  await finish(await inSync(follow('--overwrite')));
});

t.test('a shutdown does not wait for the importer, which then names the successor', async (t) => {
  const { follow, master, replica } = await replicatedSource(t);
  const importer = await inSync(follow());
  await say(master, 'CONFIG SET shutdown-timeout 100000');
  master.call('SHUTDOWN', 'NOSAVE').catch(() => undefined);
  await importer.until('stderr', /ECONNREFUSED/);
  await say(replica, 'REPLICAOF NO ONE');
  t.matchStrict(await failure(importer), /^2[^]*error: .*has been promoted/);
});

t.test('an offset beyond the backlog costs one snapshot', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, [...AT_ONCE, '--repl-backlog-size', '16kb']);
  const { finish, follow } = await moveFrom(t, url);
  await (await inSync(follow())).kill();
  for (let at = 0; at < 20; at++) await redis.set('a', 'x'.repeat(20_000));
  await finish(await inSync(follow()));
  t.equal(await stat(redis, 'sync_full'), 2);
});

t.test('a full cache loses no key to a dry run, an import, a comparison or a backlog', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, [...AT_ONCE, ...FULL]);
  const { cli, follow } = await moveFrom(t, url);
  await redis.set('large', Buffer.alloc(2_000_000, 'abcdefg'));
  for (let at = 0; at < 100; at++) {
    const [value, ids] = ['v'.repeat(10_000), Array.from({ length: 400 }, (_, id) => id)];
    await redis
      .pipeline()
      .set(`${value}${at}`, value)
      .hset('h', at, value)
      .rpush('l', value)
      .xadd('x', '*', 'f', value)
      .sadd(`s${at}`, ids)
      .exec();
  }
  // CLIENT INFO is current, whereas `mem_clients_normal` may predate the large value.
  const clientBytes = async () => Number(/tot-mem=(\d+)/.exec(await redis.client('INFO'))?.[1]);
  await retryUntil('the query buffer shrinks', async () => (await clientBytes()) < 100_000);
  await redis.config('SET', 'maxmemory', (await stat(redis, 'used_memory')) + 400_000);
  t.matchStrict(await cli('import', url, '--follow', '--dry-run'), {
    exit: 2,
    stderr: /--askpass CONFIG SET repl-backlog-size \d+\n/,
  });
  t.matchStrict(await refusal(follow()), /^2[^]*would make it evict/);
  t.hasStrict(await cli('import', url), { exit: 0 });
  t.matchStrict(await cli('import', url, '--verify'), { exit: 0, stdout: /^204 keys are equal/ });
  t.strictSame([await stat(redis, 'evicted_keys'), await stat(redis, 'sync_full')], [0, 0]);
});

for (const start of [startRedisServer, startValkeyServer]) {
  t.test(`a dry run finds a denied PSYNC without a snapshot (${start.name})`, async (t) => {
    const [redis, url] = await sourceOf(t, start, AT_ONCE);
    const { cli } = await moveFrom(t, url);
    t.hasStrict(await cli('import', url, '--follow', '--dry-run'), { exit: 0 });
    await say(redis, 'ACL SETUSER default -psync');
    t.matchStrict(await cli('import', url, '--follow', '--dry-run'), { exit: 2, stderr: /needs PSYNC/ });
    t.matchStrict(await cli('import', url, '--dry-run'), { exit: 0, stderr: /--follow would stop.*needs PSYNC/ });
    t.strictSame([await stat(redis, 'sync_full'), await stat(redis, 'repl_backlog_active')], [0, 0]);
  });
}

t.test('a key that does not fit stops --follow before its first write, unless it is excluded', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, client, follow } = await moveFrom(t, url);
  const exclude = ['--exclude', 'big:*'];
  await say(redis, 'SET a 1; SETRANGE big:1 9000000 x');
  await client.put('mine', '1');
  t.matchStrict(await refusal(follow('--overwrite')), /^2[^]*big:1[^]*--exclude/);
  t.strictSame([(await client.get('mine'))?.value, await client.count()], ['1', 1]);
  await (await inSync(follow('--overwrite', ...exclude))).kill();
  await say(redis, 'APPEND big:1 y; MSET big:2 1 b 2; RENAME a big:3');
  t.matchStrict(await refusal(follow()), /^2[^]*another --exclude/);
  const importer = await inSync(follow(...exclude));
  importer.signal('SIGINT');
  t.equal(await importer.ended(), 0);
  t.matchStrict(await cli('import', url, '--verify', ...exclude), { exit: 0, stdout: /^1 keys are equal/ });
  t.equal(await client.count(), 1);
});

t.test('the dry run sizes each type as the cluster does, also where CONFIG is disabled', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, [...FULL, '--rename-command', 'CONFIG', 'hidden']);
  const { cli, client } = await moveFrom(t, url);
  const writes = [
    "'SET', k .. i, i",
    "'SADD', k, i",
    "'HSET', k, i, i",
    "'ZADD', k, i, i",
    "'RPUSH', k, i",
    "'XADD', k, '*', 'f', i",
  ];
  for (const [database, write] of writes.entries()) {
    await redis.select(database);
    await redis.eval(`for k, n in ipairs({3, 100, 400, 2100}) do for i = 1, n do redis.call(${write}) end end`, 0);
  }
  await say(redis, 'XGROUP CREATE 4 g 0; XREADGROUP GROUP g c STREAMS 4 >');
  const advice = [
    ...(await cli('import', url, '--dry-run')).stderr.matchAll(/will store (\S+) kB.*\n {2}kvorum (.*)/g),
  ];
  t.equal(advice.length, writes.length);
  for (const [, , line = ''] of advice) t.hasStrict(await run(line.split(' ')), { exit: 0 });
  t.notMatch((await cli('import', url)).stderr, /warning/);
  for (const [at, [, kilobytes]] of advice.entries()) {
    await retryUntil(`database ${at} stores ${kilobytes} kB`, async () => {
      const bytes = (await client.keyspaces()).find(({ database }) => database === at)?.bound?.stored_bytes ?? 0;
      if (Math.abs(bytes / 1000 / Number(kilobytes) - 1) > 0.01) throw new Error(`it stores ${bytes} bytes`);
      return true;
    });
  }
});

t.test('data that outgrows its bound after the snapshot is announced by either finish', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, follow } = await moveFrom(t, url);
  const announced = /exceeds its bound of 100000 bytes, so it will evict.*\n {2}kvorum keyspace alter default/;
  t.hasStrict(await cli('keyspace', 'alter', 'default', '--max-bytes', '100000', '--eviction', 'allkeys-lru'), {
    exit: 0,
  });
  await redis.set('a', 1);
  const importer = await inSync(follow('--overwrite'));
  await say(redis, 'SETRANGE a 200000 x');
  importer.signal('SIGINT');
  t.matchStrict(await failure(importer), announced);
  await (await inSync(follow('--overwrite'))).kill();
  t.matchStrict(await cli('import', '--finish'), { exit: 0, stderr: announced });
});

t.test('the stream commands of Redis 8 arrive, and the dry run finds idempotent producers', async (t) => {
  const [redis, url] = await sourceOf(t, startRedis8, AT_ONCE);
  const { cli, finish, follow } = await moveFrom(t, url);
  const importer = await inSync(follow());
  for (const mode of ['KEEPREF', 'DELREF', 'ACKED']) {
    for (let id = 1; id <= 9; id++) await say(redis, `XADD ${mode} ${mode} MAXLEN ~ 500 LIMIT 10 ${id} f v`);
    for (const group of ['g', 'h'])
      await say(
        redis,
        `XGROUP CREATE ${mode} ${group} 0; XREADGROUP GROUP ${group} c COUNT 7 STREAMS ${mode} >; XACK ${mode} ${group} 1`,
      );
    await say(
      redis,
      `XACKDEL ${mode} g ${mode} IDS 2 5 6; XACKDEL ${mode} h ${mode} IDS 1 5; XDELEX ${mode} ${mode} IDS 2 4 9`,
    );
    await say(redis, `XTRIM ${mode} MINID 3 ${mode}; XADD ${mode} MAXLEN 3 ${mode} * f v`);
  }
  await finish(importer);
  t.hasStrict(await cli('import', url, '--follow', '--overwrite', '--dry-run'), { exit: 0 });
  await finish(await inSync(follow('--overwrite')));
  await say(redis, 'XCFGSET ACKED IDMP-MAXSIZE 9; XADD once IDMP producer 1 * f v');
  t.matchStrict(await cli('import', url, '--dry-run'), {
    exit: 2,
    stderr: /has run XCFGSET, which stops[^]*left out: .*IDMP/,
  });
});

t.test('a later database that has keys stops the dry run, and the run before its first write', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, follow } = await moveFrom(t, url);
  await say(redis, 'SELECT 1; SET b 1');
  await cli('import', url);
  await say(redis, 'SELECT 0; SET a 1');
  t.matchStrict(await cli('import', url, '--follow', '--dry-run'), { exit: 2, stderr: /default\.1 has keys/ });
  t.matchStrict(await refusal(follow()), /^2[^]*default\.1 has keys/);
  t.matchStrict(await cli('import', '--finish'), { stdout: /^no import is unfinished/ });
});
