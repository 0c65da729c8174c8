import { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { numbersAt, start } from '../../fixtures/database-cluster.js';
import { exactly } from '../../fixtures/patterns.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { encodeRequest } from '../../fixtures/resp-wire.js';
import { retryUntil } from '../../fixtures/until.js';

t.test('undeclared databases of a raft cluster', async (t) => {
  const cluster = await start(t, { default: {} });

  await t.test('reads, removals and waits create nothing', async (t) => {
    const talk = await talkTo(t, cluster, 'n1');
    for (let database = 1; database < 16; database++) {
      const replies = await talk(`SELECT ${database}`, 'DBSIZE', 'SCAN 0', 'GET k', 'KEYS *', 'FLUSHDB', 'DEL a b');
      t.strictSame(replies, ['+OK', ':0', '*2 0 *0', '$-1', '*0', '+OK', ':0']);
    }
    t.strictSame(
      await talk('LPOP l', 'EXPIRE k 1', 'BLPOP l 0.01', 'MOVE k 3', 'RANDOMKEY', 'MEMORY USAGE k', 'FLUSHALL'),
      ['$-1', ':0', '*-1', ':0', '$-1', '$-1', '+OK'],
    );
    t.equal((await talk('WATCH k', 'MULTI', 'GET k', 'DBSIZE', 'HGETALL h', 'EXEC')).at(-1), '*3 $-1 :0 *0');
    t.matchStrict(
      await talk('XREADGROUP GROUP g c BLOCK 0 STREAMS s >', 'EVAL_RO return(redis.call("exists","k")) 0'),
      [/^-NOGROUP/, exactly(':0')],
    );
    t.matchStrict(
      await talk('ROLE', 'INFO', 'WAIT 1 0', 'CLUSTER SLOTS', 'CLIENT INFO', 'CONFIG GET databases', 'SELECT 16'),
      [
        /^\*3 master/,
        /role:master/,
        /^:[12]$/,
        /^-ERR This instance has cluster support disabled$/,
        / db=15 /,
        exactly('*2 databases 16'),
        exactly('-ERR DB index is out of range'),
      ],
    );
    t.equal(await cluster.client('n2', { keyspace: 'default.4' }).get('k'), null);
    t.strictSame(await numbersAt(cluster, 'n1'), { default: 0 });
    t.equal(cluster.node('n1').replica.members.size, 2, 'the default keyspace and the system group');
  });

  await t.test('a transaction in an unwritten database has the time and the functions', async (t) => {
    const talk = await talkTo(t, cluster, 'n1', 'SELECT 1');
    const register =
      "redis.register_function{function_name='f', callback=function() return 7 end, flags={'no-writes'}}";
    talk.client.send(encodeRequest('FUNCTION', 'LOAD', `#!lua name=long\n--${'x'.repeat(5000)}\n${register}`));
    t.equal(await talk.next(), 'long');
    const replies = await talk('MULTI', 'FCALL_RO f 0', 'EVAL_RO return(#redis.call("time")[1]) 0', 'EXEC');
    t.equal(replies.at(-1), '*2 :7 :10');
    t.strictSame(await numbersAt(cluster, 'n1'), { default: 0 });
  });

  await t.test('concurrent first writes make one keyspace, and pipelines keep their order', async (t) => {
    const talks = await Promise.all(cluster.ids.map((id) => talkTo(t, cluster, id, 'SELECT 1')));
    const replies = await Promise.all(
      talks.map((talk, at) =>
        talk(`GET k${at}`, `DEL k${at}`, `SET k${at} a`, `APPEND k${at} b`, `GET k${at}`, 'INCR n'),
      ),
    );
    for (const each of replies) t.strictSame(each.slice(0, 5), ['$-1', ':0', '+OK', ':2', 'ab']);
    t.strictSame(
      replies.map((each) => each[5]).toSorted((one = '', other = '') => one.localeCompare(other)),
      [':1', ':2', ':3'],
    );
    t.strictSame(await numbersAt(cluster, 'n2'), { default: 0, 'default.1': 1 });
    t.matchStrict(await (await talkTo(t, cluster, 'n3'))('DBSIZE', 'SELECT default.1', 'GET n', 'INFO keyspace'), [
      exactly(':0'),
      exactly('+OK'),
      exactly('3'),
      /^# Keyspace db1:keys=4/,
    ]);
    await t.rejects(cluster.client('n1').dropKeyspace('default.1'), /empty it with FLUSHDB/);
  });

  await t.test('blocked, watching and subscribed clients see the first write at another replica', async (t) => {
    const [popper, reader, watcher, listener, writer] = await Promise.all([
      talkTo(t, cluster, 'n1', 'SELECT 5'),
      talkTo(t, cluster, 'n1', 'SELECT 5'),
      talkTo(t, cluster, 'n2', 'SELECT 5', 'WATCH w'),
      talkTo(t, cluster, 'n2', 'CONFIG SET notify-keyspace-events KA'),
      talkTo(t, cluster, 'n3', 'SELECT 5'),
    ]);
    await listener('SUBSCRIBE __keyspace@5__:w');
    const blocked = Promise.all([popper('BLPOP l 0'), reader('XREAD BLOCK 0 STREAMS s $')]);
    const observer = await talkTo(t, cluster, 'n1');
    await retryUntil(
      'both block',

      async () => /blocked_clients:2/.exec((await observer('INFO'))[0] ?? '') ?? undefined,
    );
    t.equal((await writer('MULTI', 'SET w 1', 'RPUSH l x', 'XADD s 1-1 f v', 'EXEC', 'DEL w'))[4], '*3 +OK :1 1-1');
    t.strictSame(await blocked, [['*2 l x'], ['*1 *2 s *1 *2 1-1 *2 f v']]);
    t.equal(await listener.next(), '*3 message __keyspace@5__:w set');
    t.equal(await listener.next(), '*3 message __keyspace@5__:w del');
    t.equal((await watcher('MULTI', 'SET w 2', 'EXEC'))[2], '*-1');
  });

  await t.test('MOVE, COPY, a script and HTTP write first, and FLUSHALL empties them all', async (t) => {
    const talk = await talkTo(t, cluster, 'n1');
    t.strictSame(await talk('SET a 0', 'HSET h f v', 'COPY a b DB 6', 'MOVE h 7'), ['+OK', ':1', ':1', ':1']);
    t.strictSame(await talk('SELECT 8', 'EVAL return(redis.call("set","a",8)) 0'), ['+OK', '+OK']);
    await cluster.client('n2', { keyspace: 'default.9' }).put('a', '9');
    const other = await talkTo(t, cluster, 'n3');
    const reads = ['SELECT 6', 'GET b', 'SELECT 7', 'HGET h f', 'SELECT 8', 'GET a', 'SELECT 9', 'GET a'];
    t.strictSame(
      (await other(...reads)).filter((reply) => reply !== '+OK'),
      ['0', 'v', '8', '9'],
    );
    t.strictSame(await other('SELECT 15', 'FLUSHALL', 'INFO keyspace'), ['+OK', '+OK', '# Keyspace']);
    await talk('SELECT 6', 'SET b 1');
    const script = 'EVAL redis.call("FLUSHALL")return(redis.call("FLUSHDB")) 0';
    t.strictSame(
      await other(script, 'SELECT 6', 'SET later 1', 'KEYS *', 'DEL later'),
      ['+OK', '+OK', '+OK', '*1 later', ':1'],
      'also from a script, before the rest of its pipeline',
    );
  });

  await t.test('a watch over HTTP sees the first write, and MONITOR names its database', async (t) => {
    const monitor = await talkTo(t, cluster, 'n2', 'MONITOR');
    const response = await fetch(`${cluster.url('n1')}/keyspaces/default.10/watch?prefix=`);
    await talkTo(t, cluster, 'n2', 'SELECT 10', 'SET watched v');
    let text = '';
    for await (const chunk of response.body ?? [])
      if ((text += Buffer.from(chunk).toString()).includes('watched')) break;
    t.matchStrict(text, /"type":"put","key":"watched"/);
    t.matchStrict([await monitor.next(), await monitor.next()], [/"SELECT" "10"/, /\[10 .*"SET" "watched"/]);
  });

  await t.test('ioredis does not go on in database 0 after its opening SELECT was refused', async (t) => {
    const talk = await talkTo(t, cluster, 'n1', 'SET kept 1');
    const redis = new Redis({ port: cluster.replica('n1').redisPort, db: 16 }).on('error', () => undefined);
    t.teardown(() => redis.disconnect());
    await t.rejects(redis.flushdb(), /SELECT 16 was refused/);
    await redis.select(0);
    t.equal(await redis.get('kept'), '1');
    t.matchStrict(await talk('SELECT 16', 'INFO server', 'GET kept'), [/^-ERR/, /redis_version/, exactly('1')]);
    t.matchStrict(await (await talkTo(t, cluster, 'n1'))('SELECT 16', 'GET kept'), [/^-ERR/, exactly('1')]);
    t.matchStrict(await (await talkTo(t, cluster, 'n1'))('SELECT 16', 'INFO', 'GET kept'), [
      /^-ERR/,
      /redis_version/,
      /^\$?1$/,
    ]);
    const options = { port: cluster.replica('n1').redisPort, db: 16, disableClientInfo: true };
    const silent = new Redis(options).on('error', () => undefined);
    t.teardown(() => silent.disconnect());
    await t.rejects(silent.get('kept'), /SELECT 16 was refused/);
  });

  await t.test('a client that handles a refused SELECT may flush database 0, as in Redis and in 0.3', async (t) => {
    t.matchStrict(await (await talkTo(t, cluster, 'n1'))('SELECT 16', 'FLUSHDB', 'EXISTS kept'), [
      /^-ERR/,
      exactly('+OK'),
      /0/,
    ]);
  });

  await t.test('without a majority the first write fails, and leaves a transaction closed', async (t) => {
    const talk = await talkTo(t, cluster, 'n1', 'SELECT 14');
    await Promise.all([cluster.kill('n2'), cluster.kill('n3')]);
    t.matchStrict(await talk('SET k v', 'MULTI', 'SET k v', 'EXEC', 'PING'), [
      /^-CLUSTERDOWN The first write to database 14 needs a majority/,
      exactly('+OK'),
      exactly('+QUEUED'),
      /^-EXECABORT .*CLUSTERDOWN/,
      exactly('+PONG'),
    ]);
    await cluster.startAll();
    t.strictSame(await talk('SET k v', 'SELECT 10', 'GET watched'), ['+OK', '+OK', 'v']);
  });
});

/** Opens a watch, and returns the function that reads its events until one matches. */
async function watchAt(t: Test, url: string): Promise<(pattern: RegExp) => Promise<string>> {
  const reader = (await fetch(url)).body?.getReader();
  t.teardown(() => reader?.cancel().catch(() => undefined));
  let text = '';
  return async (pattern) => {
    while (!pattern.test(text)) {
      const chunk = await reader?.read();
      if (chunk?.done !== false) throw new Error(`the watch has ended: ${text}`);
      text += Buffer.from(chunk.value).toString();
    }
    return text;
  };
}

for (const [engine, partitions] of [
  ['raft', 1],
  ['raft', 4],
  ['semisync', 2],
] as const) {
  t.test(`${engine}, ${partitions} partitions: nothing but a new key creates a database`, async (t) => {
    const cluster = await start(t, { default: { engine, partitions } });
    const base = `${cluster.url('n2')}/keyspaces/default.3`;
    const seen = await watchAt(t, `${base}/watch?prefix=`);
    const withState = await watchAt(t, `${base}/watch?key=first&state=true`);
    const last = `${base}/watch?prefix=&partition=${partitions - 1}`;
    const [, id = ''] = /^id: (.+)$/m.exec(await seen(/^id: .+\n/m)) ?? [];
    const [, idOfLast = ''] = /^id: (.+)$/m.exec(await (await watchAt(t, last))(/^id: .+\n/m)) ?? [];
    await withState(/event: state/);
    const statusOf = async (method: string, path: string, body?: object): Promise<number> => {
      const sent = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
      const response = await fetch(`${base}${path}`, { method, ...sent });
      await response.text();
      return response.status;
    };
    const statuses = [
      await statusOf('GET', '/watch?prefix=&from=5'),
      await statusOf('DELETE', '/kv/k'),
      await statusOf('DELETE', '/range?prefix=k'),
      await statusOf('POST', '/kv/mdelete', { keys: ['k'] }),
      await statusOf('POST', '/kv/k/expire', { ttl_ms: 5 }),
      await statusOf('POST', '/kv/k/persist'),
      await statusOf('POST', '/txn', JSON.parse('{"then":[{"op":"get","key":"k"},{"op":"delete","key":"k"}]}')),
      await statusOf('POST', '/commands', { command: ['LPOP', 'l'] }),
      await statusOf('POST', '/commands', { command: ['LPUSHX', 'l', 'x'] }),
    ];
    t.strictSame(statuses, [410, 404, 200, 200, 404, 404, 200, 200, 200]);
    const talk = await talkTo(t, cluster, 'n1', 'SELECT 3');
    const replies = await talk('SORT l', 'BITFIELD b GET u8 0', 'SET k v XX', 'BLMOVE l {l}2 LEFT LEFT 0.01');
    t.strictSame(replies, ['*0', '*1 :0', '$-1', '*-1']);
    t.strictSame(await numbersAt(cluster, 'n1'), { default: 0 });

    t.strictSame(await talk('SET first 1'), ['+OK']);
    t.notMatch(await seen(/"type":"put","key":"first"/), /event: end/);
    await withState(/"type":"put","key":"first"/);
    await (
      await watchAt(t, `${base}/watch?prefix=&after=${encodeURIComponent(id)}`)
    )(/"key":"first"/);
    t.notMatch(await (await watchAt(t, `${last}&after=${encodeURIComponent(idOfLast)}`))(/^id: /m), /event: end/);
  });
}

t.test('databases, keyspaces and splits that do not fit the smallest heap are refused', async (t) => {
  const cluster = await start(t, { default: { partitions: 32 } });
  // Room for 97 groups.
  for (const id of ['n1', 'n2', 'n3'])
    Object.defineProperty(cluster.node(id).replica, 'smallestHeapBytes', {
      value: ((44 * 1024 + 97 * 56 + 10) * 1024) / 0.7,
    });
  const talks = await Promise.all([1, 2, 3, 4, 5, 6].map((n) => talkTo(t, cluster, `n${(n % 3) + 1}`, `SELECT ${n}`)));
  const replies = (await Promise.all(talks.map((talk) => talk('SET k v')))).flat();
  t.equal(replies.filter((reply) => reply === '+OK').length, 2, 'concurrent first writes count each other');
  t.equal(replies.filter((reply) => /^-OOM .* does not fit the smallest heap/.test(reply)).length, 4);
  const client = cluster.client('n1');
  await t.rejects(client.createKeyspace('two', { partitions: 2 }), { code: exactly('memory_full') });
  await client.createKeyspace('one', {});
  await t.rejects(
    cluster.node('n1').router.system?.split('one') as Promise<unknown>,
    /The split of keyspace one does not fit/,
  );
  await client.dropKeyspace('one');
  t.matchStrict(await client.createKeyspace('other', {}), { created: true });
});

t.test('a number keeps its keyspace when the topology changes, and when a keyspace is dropped', async (t) => {
  const cluster = await start(t, { default: {}, a: {}, b: { engine: 'lww' } }, 1);
  const client = cluster.client('n1');
  await talkTo(t, cluster, 'n1', 'SELECT 1', 'SET k a', 'SELECT 3', 'SET k 3');
  const waiting = await talkTo(t, cluster, 'n1', 'SELECT 5');
  t.matchStrict(await client.createKeyspace('five', { database: 5, engine: 'lww' }), { database: 5, created: true });
  t.equal(await waiting.client.untilClosed(), '', 'a client of the unwritten database connects again');
  for (const database of [1, 3, 5]) await t.rejects(client.createKeyspace('x', { database }), /belongs to keyspace/);
  for (const database of [0, 1.5, '7', 10_000])
    await t.rejects(client.createKeyspace('x', { database }), /whole number/);
  t.matchStrict(await client.createKeyspace('first'), { database: 64 });
  const before = await talkTo(t, cluster, 'n1', 'SET k 0', 'SELECT 64');
  for (const name of ['first', 'five']) await client.dropKeyspace(name);
  t.equal(await before.client.untilClosed(), '', 'a client of a dropped keyspace connects again');
  const ofDropped = await talkTo(t, cluster, 'n1');
  await ofDropped('SELECT 5', 'MULTI');
  ofDropped.client.send(
    encodeRequest('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() end)"),
  );
  t.equal(await ofDropped.next(), '+QUEUED');
  t.matchStrict(await ofDropped('EXEC', 'FUNCTION LIST'), [/^-EXECABORT .* SELECT 5 was refused/, /^\*0$/]);
  t.matchStrict(await client.createKeyspace('second'), { database: 65 });
  t.matchStrict(await client.createKeyspace('first'), { database: 64 });
  const claims = (): number | undefined => cluster.node('n1').replica.system?.claims.owners.size;
  const claimed = claims();
  t.matchStrict(await client.createKeyspace('five'), { database: 5 });
  t.equal(await ofDropped.client.untilClosed(), '', 'so does one that was refused the database, once that is back');
  await client.dropKeyspace('five');
  t.equal(claims(), claimed, 'a name has one claim, however often it is created');
  await t.rejects(client.database(5), { code: exactly('unknown_keyspace') });
  t.hasStrict(await client.database(7), { keyspace: 'default.7', database: 7, engine: 'raft', created: false });

  await cluster.drain('n1');
  const keyspaces = { default: {}, c: { engine: 'lww' }, d: { database: 4 }, e: { database: 3 }, a: {} };
  await cluster.start('n1', { settings: { keyspaces } });
  await cluster.ready();
  const talk = await talkTo(t, cluster, 'n1');
  t.strictSame(await talk('SELECT 1', 'GET k', 'SELECT 3', 'GET k'), ['+OK', 'a', '+OK', '3']);
  t.matchStrict(await numbersAt(cluster, 'n1'), { a: 1, 'default.3': 3, d: 4, c: 16, e: 17 });
  t.matchStrict(await talk('SELECT 2', 'SET k lost', 'SELECT 3', 'GET k'), [
    /^-ERR DB index is out of range. Database 2 is reserved for keyspace b/,
    /^-ERR SELECT 2 was refused/,
    exactly('+OK'),
    exactly('3'),
  ]);
});

t.test('the grants for the default keyspace cover the undeclared databases, and no declared one', async (t) => {
  const cluster = await start(t, { default: { partitions: 2 }, other: {} }, 1);
  await cluster.client('n1').createUser({ name: 'root', password: 'a long password', role: 'admin' });
  const admin = cluster.client('n1', { user: 'root', password: 'a long password' });
  const password = 'another-password';
  await admin.createUser({ name: 'app', password, role: 'write', keyspace: 'default', prefix: 'app:' });
  await admin.createUser({ name: 'guest', password, role: 'write', keyspace: 'other' });
  const app = await talkTo(t, cluster, 'n1', `AUTH app ${password}`);
  t.matchStrict(await app('SELECT 2', 'SET k v', 'SET app:k v', 'SELECT 1', 'SET app:k v'), [
    exactly('+OK'),
    /^-NOPERM/,
    exactly('+OK'),
    exactly('+OK'),
    /^-NOPERM/,
  ]);
  const guest = await talkTo(t, cluster, 'n1', `AUTH guest ${password}`);
  t.matchStrict(await guest('SELECT 3', 'SET k v', 'SELECT 2', 'GET app:k'), [
    exactly('+OK'),
    /^-NOPERM/,
    exactly('+OK'),
    /^-NOPERM/,
  ]);
  const ofGuest = cluster.client('n1', { user: 'guest', password, keyspace: 'default.3' });
  await t.rejects(ofGuest.put('k', 'v'), { code: exactly('forbidden') });
  await t.rejects(ofGuest.database(3), { code: exactly('forbidden') });
  const ofApp = cluster.client('n1', { user: 'app', password, keyspace: 'default.4' });
  t.equal(await ofApp.get('app:k'), null);
  await ofApp.put('app:k', 'v');
  t.hasStrict(await ofApp.get('app:k'), { value: 'v' }, 'the session of the unwritten database goes on');
  t.hasStrict((await admin.keyspaces()).slice(2), [
    { keyspace: 'default.2', partitions: 2 },
    { keyspace: 'default.4' },
  ]);
  t.equal((await admin.keyspaces()).length, 4);
});

t.test('a semisync database is written at the master of the default keyspace, also after a failover', async (t) => {
  const cluster = await start(t, { default: { engine: 'semisync', leader: 'n2' } });
  const sentinels = cluster.replicas.map(({ redisPort }) => ({ host: '127.0.0.1', port: redisPort }));
  const redis = new Redis({ sentinels, name: 'mymaster', db: 3 }).on('error', () => undefined);
  t.teardown(() => redis.disconnect());
  t.equal(await redis.incr('n'), 1);
  t.matchStrict(await (await talkTo(t, cluster, 'n1', 'SELECT 3'))('INCR n'), [/^-READONLY .* n2 /]);
  await cluster.client('n2').transferLeader('n3');
  t.strictSame(await (await talkTo(t, cluster, 'n3', 'SELECT 3'))('INCR n'), [':2']);
  const isAtMaster = (): boolean => redis.status === 'ready' && redis.stream.remotePort === sentinels[2]?.port;
  await retryUntil('the client follows', isAtMaster);
  await cluster.kill('n3');
  await cluster.leader('default');
  t.equal(await redis.incr('n'), 3);
});

t.test('where a database cannot exist, its client works in no other', async (t) => {
  const leaderless = await start(t, { default: { engine: 'lww' } }, 1);
  t.matchStrict(await (await talkTo(t, leaderless, 'n1', 'SET k 0'))('SELECT 1', 'FLUSHDB', 'SELECT 0', 'GET k'), [
    /^-ERR DB index is out of range. .* must be declared/,
    /^-ERR SELECT 1 was refused/,
    exactly('+OK'),
    exactly('0'),
  ]);
  const sharded = await start(t, { default: {} }, 1, { api: { redisCluster: true } });
  t.matchStrict(await (await talkTo(t, sharded, 'n1'))('SELECT 1', 'info', 'FLUSHDB', 'CONFIG GET databases'), [
    exactly('-ERR SELECT is not allowed in cluster mode'),
    /redis_mode:cluster/,
    /^-ERR SELECT 1 was refused/,
    exactly('*2 databases 1'),
  ]);
});

t.test('a client above its rate limit still gets the database that it selects', async (t) => {
  const cluster = await start(t, { default: {} }, 1, { api: { clientRequestsPerSecond: 5 } });
  const talk = await talkTo(t, cluster, 'n1');
  const replies = await talk(...Array.from({ length: 50 }, () => 'PING'), 'SELECT 1');
  t.matchStrict(replies.slice(-2), [/^-BUSY/, exactly('+OK')]);
});

t.test('FUNCTION answers no client while a new replica does not know the users', async (t) => {
  const cluster = await start(t, { default: {} }, 1);
  const talk = await talkTo(t, cluster, 'n1');
  cluster.node('n1').router.access.wait(() => new KvorumError('starting'));
  const [refusal = ''] = await talk('GET k');
  t.matchStrict(refusal, /^-/);
  for (const command of ['LIST', 'STATS', 'DUMP', 'DELETE l', 'FLUSH'])
    t.strictSame(await talk(`FUNCTION ${command}`), [refusal]);
  t.matchStrict(await talk('MULTI', 'FUNCTION LIST', 'EXEC', 'PING'), [
    exactly('+OK'),
    exactly(refusal),
    /^-EXECABORT/,
    exactly('+PONG'),
  ]);
});

t.test('FLUSHALL at a semisync follower does not miss a key that the leader has just acknowledged', async (t) => {
  const cluster = await start(t, { default: { engine: 'raft' }, feed: { engine: 'semisync', leader: 'n2' } });
  const [leader, follower] = await Promise.all([talkTo(t, cluster, 'n2', 'SELECT feed'), talkTo(t, cluster, 'n3')]);
  for (let round = 0; round < 5; round++) {
    await leader('SET k v');
    t.matchStrict(await follower('FLUSHALL'), [/^-READONLY /]);
    await leader('DEL k');
    t.strictSame(await follower('FLUSHALL'), ['+OK']);
  }
});
