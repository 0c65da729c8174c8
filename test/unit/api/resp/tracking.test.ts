/** The safety rules of client tracking, at a real replica on virtual time. `!k` is an invalidation of k. */
import t, { type Test } from 'tap';
import type { Grant } from '../../../../src/access/grants.js';
import { tokenOf, USERS, userWith } from '../../../fixtures/users.js';
import {
  startVirtualRedis,
  type VirtualOptions,
  type VirtualRedis,
  type VirtualSocket,
} from '../../../fixtures/virtual-redis.js';

const ON = 'CLIENT TRACKING ON';

/** Sends a pipeline, and returns all that the connection has received until the replicas are quiet. */
interface Talk {
  (...commands: readonly string[]): Promise<string>;
  readonly socket: VirtualSocket;
  readonly id: string;
}

interface Bench extends VirtualRedis {
  /** Opens a RESP3 connection. None of the `first` commands may fail. */
  readonly open: (...first: readonly string[]) => Promise<Talk>;
}

async function start(t: Test, options?: VirtualOptions): Promise<Bench> {
  const redis = await startVirtualRedis(t, options);
  const open: Bench['open'] = async (...first) => {
    const socket = redis.connect();
    const talk = async (...commands: readonly string[]): Promise<string> => {
      socket.send(...commands);
      await redis.sleep(50);
      return socket.take().join(', ');
    };
    let replies = await talk(...first, 'HELLO 3');
    while (!replies.includes(' id :') && !/(^|, )-/.test(replies)) replies += `, ${await talk()}`;
    if (/(^|, )-/.test(replies)) throw new Error(replies);
    return Object.assign(talk, { socket, id: String(/ id :(\d+)/.exec(replies)?.[1]) });
  };
  return { ...redis, open };
}

function names(prefix: string, length: number): string[] {
  return Array.from({ length }, (_, at) => `${prefix}${at}`);
}

function lua(...calls: readonly string[]): string {
  return `${calls.map((call) => `redis.call('${call.replaceAll(' ', "','")}')`).join(';')} 0`;
}

t.test('an invalidation follows the reply that it concerns', async (t) => {
  const { open } = await start(t, { limits: { outputPauseBytes: 500 } });
  const large = 'x'.repeat(600);
  const writer = await open(`SET large ${large}`, 'SET k 0');
  const own = await open(ON);
  t.matchStrict(await own('GET k', 'SET k 1', 'GET k', 'INCR k'), /^0, \+OK, !k, 1, (!k, :2|:2, !k)$/, 'in a pipeline');
  const reads = [['GET k'], ["EVAL_RO return(redis.call('GET','k')) 0"], ['MULTI', 'GET k', 'EXEC']];
  for (const mode of [ON, `${ON} BCAST`]) {
    for (const read of reads) {
      for (const write of ['SET k new', 'FLUSHDB']) {
        await writer('SET k old');
        const slow = await open(mode, 'HELLO 3', 'SUBSCRIBE news');
        slow.socket.stall();
        slow.socket.send(...read);
        await writer(`PUBLISH news ${large}`);
        await writer(write);
        t.notMatch(await slow(), /old/, 'the reply waits for the socket');
        slow.socket.drain();
        t.matchStrict(await slow(), /old, !k$|new$|_$/, `${mode}, ${read.join(' ')}, ${write}`);
        slow.socket.destroy();
      }
    }
  }
  const blocked = await open(ON);
  await blocked('XREAD BLOCK 0 STREAMS s $');
  await writer('XADD s 1 f first');
  t.matchStrict(await blocked(), /^%1 s .* first, !s$/, 'of a blocked read');
  await writer('XADD s 2 f second', 'XADD s 3 f third');
  t.equal(await blocked(), '!s', 'which stays tracked until the next change');
});

const KEYSPACES = [
  {},
  { partitions: 2 },
  { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true },
  { engine: 'lww' },
  { engine: 'causal' },
  { engine: 'lww', conflicts: 'merge' },
];
for (const keyspace of KEYSPACES) {
  t.test(`NOLOOP hides own changes and no others in ${JSON.stringify(keyspace)}`, async (t) => {
    const { open } = await start(t, { replicas: 'leader' in keyspace ? 1 : 2, keyspaces: { default: keyspace } });
    const writer = await open('SET k 0');
    const writes = [
      'SET {k}own 1',
      'DEL {k}none',
      'SET k 1 NX',
      'SETNX k 1',
      'PERSIST k',
      'EXPIRE k 9 XX',
      'GETEX k',
      'SREM {k}none m',
      'LPUSH k 1',
      `EVAL ${lua('PING')}`,
      'MULTI; SET {k}none 1; DEL {k}none; EXEC',
      'SET {k}none 1 EXAT 1',
      'MSETNX k 1',
    ];
    for (const mode of [`${ON} NOLOOP`, `${ON} NOLOOP BCAST PREFIX k`]) {
      const client = await open(mode, 'GET k');
      t.equal(await client('SET k 1', 'DEL k', 'MSET k 2'), '+OK, :1, +OK', mode);
      for (const write of writes) {
        await client('GET k');
        writer.socket.send('SET k 3');
        t.matchStrict(await client(...write.split('; ')), /!k/, write);
      }
    }
  });
}

t.test('under NOLOOP, a key that is read after its own write stays tracked', async (t) => {
  const { open } = await start(t);
  const [writer, client] = [await open(), await open(`${ON} NOLOOP`)];
  for (const calls of [
    ['SET k 1', 'GET k'],
    ['SET k 1', 'GET k', 'COPY k copy REPLACE'],
  ]) {
    for (const request of [calls, ['MULTI', ...calls, 'EXEC'], [`EVAL ${lua(...calls)}`]]) {
      const replies = await client(...request);
      await writer('SET k 2');
      t.matchStrict(replies + (await client()), /!k/, request.join('; '));
    }
  }
});

t.test('under NOLOOP, an own write invalidates the older value that a lagging copy has shown after it', async (t) => {
  const { open, sleep } = await start(t, {
    replicas: 3,
    keyspaces: { default: { engine: 'semisync', partitions: 4 } },
  });
  for (const mode of [`${ON} NOLOOP`, `${ON} NOLOOP BCAST`]) {
    for (const read of ['GET @', 'MGET {0} {1} {2} @', "EVAL_RO return(redis.call('GET',KEYS[1])) 1 @"]) {
      let lagged = 0;
      for (const key of ['a', 'b', 'c']) {
        await open(`SET ${key} old`);
        await sleep(300);
        const client = await open(mode, 'READONLY');
        const replies = await client(`SET ${key} new`, read.replace('@', key));
        if (!replies.includes('old')) continue;
        lagged++;
        await sleep(300);
        t.matchStrict(replies + (await client()), new RegExp(`old.*!${key}`), `${mode}, ${read}`);
      }
      t.ok(lagged > 0, 'a read has lacked the write');
    }
  }
});

t.test('expiry and eviction invalidate, also under NOLOOP', async (t) => {
  const { open, sleep } = await start(t, { keyspaces: { default: { maxBytes: 2000, eviction: 'volatile-ttl' } } });
  const client = await open(
    `${ON} NOLOOP`,
    'SET k v PX 500',
    'HSET h f v g v',
    'HPEXPIRE h 2500 FIELDS 1 f',
    `SET victim ${'v'.repeat(1000)} EX 1000`,
  );
  t.equal(await client('GET k', 'HGET h f', 'STRLEN victim'), 'v, v, :1000');
  await sleep(2000);
  t.equal(await client(), '!k');
  await sleep(2000);
  t.equal(await client(), '!h');
  client.socket.send(`SET large ${'v'.repeat(1200)}`);
  await sleep(2000);
  t.equal(await client(), '+OK, !victim');
});

t.test('in a full table, the client with the most keys loses its oldest', async (t) => {
  const { open, sleep } = await start(t, { limits: { trackingBytes: 2100 } });
  const [small, large] = [await open(ON, 'GET k'), await open(ON, `EXISTS ${names('a', 9).join(' ')}`)];
  t.strictSame([await small('GET l'), await large()], ['_', '!a0']);
  t.equal(await large('CONFIG GET tracking-table-max-keys'), '%1 tracking-table-max-keys 1000000');
  t.equal(await large('CONFIG SET tracking-table-max-keys 0', 'EXISTS a8'), '+OK, :0');
  large.socket.send('CONFIG SET tracking-table-max-keys 8');
  await sleep(1000);
  t.equal(await large('SET k v'), '+OK, !a1, !a2, +OK');
  t.equal(await small(), '!k');
  const long = 'k'.repeat(17_000);
  t.ok((await small(`EXISTS ${long}`)) === `:0, !${long}`, 'a very long name is not kept');
  const script = "for\ti=1,1100\tdo\tredis.call('EXISTS',string.rep('k',1000)..i)end";
  t.equal(await small(`EVAL_RO ${script} 0`), '_, !all', 'nor are the keys of a script that reads too many');
  t.matchStrict(
    await large('CLIENT TRACKING OFF', `${ON} BCAST PREFIX a PREFIX b PREFIX c`),
    /^\+OK, -.*tracked prefixes/,
  );
});

t.test('a gap names the tracked keys, since node-redis 5 keeps the replies that accompany a null', async (t) => {
  const { open, service, sleep } = await start(t);
  const keys = names('k', 600);
  const [client, all] = [await open(ON, `EXISTS ${keys.join(' ')}`), await open(`${ON} BCAST`)];
  await sleep(2000);
  client.socket.send('MULTI', 'GET pending', 'EXEC');
  service.tracking?.onGap('default');
  t.equal((await client()).replaceAll(/(?<=\d), !/g, ' '), `+OK, +QUEUED, !${keys.join(' ')}, *1 _, !pending`);
  t.strictSame([await all(), service.tracking?.table.keys], ['!all', 1], 'only the last key may not be stored yet');
  await client(`EXISTS ${names('k'.repeat(16_000), 1100).join(' ')}`);
  service.tracking?.onGap('default');
  t.ok((await client()) === '!all', 'unless they could exceed the push limit');
});

t.test('a key that the client may be storing stays tracked after an extra invalidation', async (t) => {
  const { open, service, sleep } = await start(t);
  const [client, writer] = [await open(ON), await open('SET k 0')];
  const revision = service.router.defaultKeyspace.feed?.last ?? 0;
  const extras = {
    'a gap': () => service.tracking?.onGap('default'),
    'a late report': () =>
      service.tracking?.onChange({ keyspace: 'default', partition: 0, origin: '', key: 'k', revision }),
  };
  for (const [name, invalidate] of Object.entries(extras)) {
    for (const [ageMs, expected] of [
      [0, '!k, !k'],
      [2000, '!k'],
    ] as const) {
      await client('GET k');
      await sleep(ageMs);
      invalidate();
      await writer('SET k 1', 'SET k 2');
      t.equal(await client(), expected, `${name} after ${ageMs} ms`);
    }
  }
});

t.test('prefixes are bounded, and must not overlap', async (t) => {
  const client = await (await start(t)).open();
  const track = (...prefixes: readonly string[]): Promise<string> =>
    client(`${ON} BCAST PREFIX ${prefixes.join(' PREFIX ')}`);
  t.matchStrict(await track('x', 'ac', 'ab', 'a'), /^-ERR Prefix 'ac' overlaps with another provided prefix 'a'[^,]*$/);
  t.matchStrict(await track('x'.repeat(1025)), /^-ERR A client tracks at most/);
  t.equal(await track(...names('x'.repeat(1000), 1024).map((name) => `${name}:`)), '+OK');
  t.matchStrict(await track('y'), /^-ERR A client tracks at most/);
});

t.test('unread invalidations close a connection, and a large reply does not', async (t) => {
  const { open, sleep } = await start(t, { limits: { pushBytes: 2000, pushSoftBytes: 500, pushSoftMs: 1000 } });
  const writer = await open(`SET large ${'x'.repeat(5000)}`);
  const write = (prefix: string, count: number): Promise<string> =>
    writer(`MSET ${names(prefix.repeat(90), count).join(' v ')} v`);
  const [hard, soft, busy] = [
    await open(`${ON} BCAST PREFIX h`),
    await open(`${ON} BCAST PREFIX s`),
    await open(ON, 'MGET k l'),
  ];
  const closed = (): boolean[] => [hard, soft, busy].map(({ socket }) => socket.isClosed);
  for (const { socket } of [hard, soft, busy]) socket.stall();
  await busy('MULTI', 'GET large', 'SET k v', 'EXEC');
  for (const prefix of 'shhh') await write(prefix, 8);
  t.strictSame(closed(), [true, false, false]);
  soft.socket.drain();
  await sleep(1500);
  soft.socket.stall();
  await write('s', 8);
  t.strictSame(closed(), [true, false, false], 'the soft limit starts anew once the client has caught up');
  await sleep(1500);
  await writer('MSET s v l v');
  t.strictSame(closed(), [true, true, false]);
  t.equal(await busy(), '!l');
});

t.test('tracking ends with its last client', async (t) => {
  const { open, service, sleep } = await start(t, { limits: { pushBytes: 100 } });
  const isRunning = async (): Promise<unknown[]> => {
    await sleep(1500);
    return [service.tracking !== null, Reflect.get(service.router.defaultKeyspace.feed?.keys ?? {}, 'isObserved')];
  };
  const writer = await open();
  for (const end of ['CLIENT TRACKING OFF', 'RESET', 'QUIT']) {
    const client = await open(ON, 'MGET k other');
    await sleep(20_000);
    t.strictSame(await isRunning(), [true, true]);
    await writer('SET k v');
    t.equal(await client(), '!k', 'an idle keyspace still reports');
    await client(end);
    t.strictSame(await isRunning(), [false, false], end);
  }
  const keys = names('k', 20);
  const flood = `PUBLISH news ${'x'.repeat(200)}`;
  for (const calls of [
    [`MGET ${keys.join(' ')}`, `MSET ${keys.join(' v ')} v`, 'GET other'],
    [flood, flood, `${ON} BCAST`],
  ]) {
    const client = await open(ON, 'HELLO 3', 'SUBSCRIBE news');
    await client('MULTI', ...calls, 'EXEC', 'GET k', 'PING');
    t.strictSame(
      [client.socket.isClosed, ...(await isRunning())],
      [true, false, false],
      'a push closes it amid its reply',
    );
  }
  t.equal(await writer('GET k0'), 'v');
});

const TOKENS = { root: tokenOf('root'), reader: tokenOf('reader'), app: tokenOf('app') };
const [ROOT, READER, APP] = [`AUTH ${TOKENS.root.text}`, `AUTH ${TOKENS.reader.text}`, `AUTH ${TOKENS.app.text}`];

t.test('a user learns only of keys that it may read', async (t) => {
  const { open, service, sleep } = await start(t, { keyspaces: { default: {}, other: { database: 1 } } });
  const grant = (...prefixes: readonly string[]): void => {
    const grants = prefixes.map((prefix): Grant => ({ role: 'read', keyspace: 'default', prefix }));
    const tokens = Object.values(TOKENS).map(({ token }) => token);
    service.access.follow({ users: [...USERS, userWith('app', ...grants)], tokens, secret: null });
  };
  grant('app:');
  const [root, other] = [await open(ROOT), await open(ROOT, 'SELECT 1')];
  const [app, all, blocked] = [await open(APP, ON, 'GET app:k'), await open(APP, `${ON} BCAST`), await open(APP, ON)];
  t.matchStrict(await app('GET secret'), /^-NOPERM/);
  await blocked('XREAD BLOCK 500 STREAMS app:k $');
  await root('SET secret v');
  await other('SET app:k v');
  await other('FLUSHDB', 'FLUSHDB');
  await sleep(1000);
  t.strictSame([await app(), await all(), await blocked()], ['', '', '_'], 'not of other prefixes or databases');
  await root('MSET secret v app:k v');
  t.strictSame([await app(), await all()], ['!app:k', '!app:k']);

  t.notMatch(await app('INFO stats'), /tracking_total/);
  t.matchStrict(await (await open(READER))('INFO stats'), /tracking_total_prefixes:1/);

  const target = await open(APP);
  t.matchStrict(await app(`${ON} REDIRECT ${root.id}`), /^-ERR The client ID you want redirect to does not exist/);
  await open(APP, `${ON} REDIRECT ${target.id}`, 'GET app:r');
  await open(ROOT, `${ON} REDIRECT ${target.id}`, 'GET secret');
  await root('SET app:r v', 'SET secret v');
  t.equal(await target(), '!app:r, !all', 'nor through a redirection');

  const changing = await open(ROOT, ON, 'GET secret');
  t.equal(await changing(ROOT), '+OK');
  t.matchStrict(await changing(APP), /!all/, 'AUTH as another user empties the cache');
  await Promise.all([app('GET app:k'), all()]);
  grant('app:');
  t.equal(await app(), '');
  grant('new:');
  await root('MSET app:k v new:k v secret v');
  t.strictSame([await app(), await all(), await changing()], ['!app:k', '!all, !new:k', ''], 'so does a revocation');

  await app('MULTI', 'GET new:k');
  app.socket.send('EXEC');
  grant('app:');
  t.equal(await app(), '*1 v, !new:k', 'also behind a reply that was under way');
});
