/** Users with ACL rules at three replicas: their secrets, their HTTP requests, a load of many, and the lines of real programs. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { Queue, Worker } from 'bullmq';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { basic, PASSWORD } from '../../fixtures/users.js';
import { shown } from '../../fixtures/virtual-redis.js';

const nodes = await Nodes.create(t, { auth: { password: PASSWORD } });
await nodes.start('n1', 'n2', 'n3');
const port = Number(nodes.node('n2').endpoints.redis?.split(':')[1]);
const url = `http://${nodes.node('n2').endpoints.http?.replace('http://', '')}`;
const root = connect({ nodes: [url], user: 'admin', password: PASSWORD });
t.teardown(() => root.close());
await nodes.client('n1').ask('AUTH', 'admin', PASSWORD);

const admin = async (line: string): Promise<string> => shown(await nodes.client('n1').ask(...line.split(' ')));

/** A connection to a follower; null if the login fails. */
async function login(name: string, secret: string): Promise<RawClient | null> {
  const client = await RawClient.open(port);
  t.teardown(() => client.close());
  return (await client.ask('AUTH', name, secret)) === '+OK\r\n' ? client : null;
}

async function http(name: string, method: string, path: string, body?: object): Promise<number> {
  const headers = { ...basic(name, 'x'), ...(body && { 'content-type': 'application/json' }) };
  const response = await fetch(url + path, { method, headers, ...(body && { body: JSON.stringify(body) }) });
  await response.arrayBuffer();
  return response.status;
}

t.test('a rotation closes only the connections of the removed secret', async (t) => {
  await admin('ACL SETUSER app on >old ~* +ping');
  const { token } = await root.createToken('app');
  const [byOld, byToken] = [await login('app', 'old'), await login('app', token)];
  t.equal(await admin('ACL SETUSER app >new'), '+OK');
  const byNew = await login('app', 'new');
  t.equal(await byOld?.ask('PING'), '+PONG\r\n');
  t.equal(await admin('ACL SETUSER app <old'), '+OK');
  t.equal(await byOld?.untilClosed(), '');
  const line = /user app (.*?) user /.exec(await admin('ACL LIST'))?.[1];
  t.equal(await admin(`ACL SETUSER app reset ${line}`), '+OK');
  t.strictSame(
    [await byNew?.ask('PING'), await byToken?.ask('PING'), await login('app', 'old')],
    ['+PONG\r\n', '+PONG\r\n', null],
  );
  await admin('ACL SETUSER app resetpass');
  t.strictSame([await byToken?.untilClosed(), await login('app', token), await root.tokens()], ['', null, []]);
});

t.test('an HTTP route takes the commands and keys that it stands for', async (t) => {
  for (const line of [
    'shop ~cart:* +@all -@dangerous',
    'getter ~cart:* +get',
    'logger %W~cart:* +@all -@dangerous',
    'agent +info',
  ])
    await admin(`ACL SETUSER ${line} on nopass`);
  const routes: readonly (readonly [string, string, object?])[] = [
    ['PUT', '/kv/cart:1', { value: '1' }],
    ['GET', '/kv/cart:1'],
    ['POST', '/kv/cart:1/incr', {}],
    ['POST', '/kv/cart:1/cas', { expected: 'no', value: '1' }],
    ['GET', '/kv?prefix=cart:'],
    ['POST', '/commands', { command: ['SET', 'cart:1', '1', 'GET'] }],
    ['GET', '/metrics'],
    ['PUT', '/kv/other', { value: '1' }],
    ['GET', '/kv'],
    ['GET', '/admin/users'],
    ['PUT', '/admin/users/shop/password', { password: PASSWORD }],
  ];
  const allowed = async (name: string): Promise<readonly number[]> => {
    const found: number[] = [];
    for (const [at, route] of routes.entries()) if ((await http(name, ...route)) !== 403) found.push(at);
    return found;
  };
  t.strictSame(await allowed('shop'), [0, 1, 2, 3, 4, 5]);
  t.strictSame(await allowed('getter'), [1]);
  t.strictSame(await allowed('logger'), [0]);
  t.strictSame(await allowed('agent'), [6]);
  await admin('ACL SETUSER agent -info +info|server');
  t.strictSame(await allowed('agent'), [], 'one section of INFO gives no metrics');
  const inDatabases = async (rules: string): Promise<number[]> => {
    await admin(`ACL SETUSER getter ${rules}`);
    return [
      await http('getter', 'GET', '/keyspaces/default.1/kv/cart:1'),
      await http('getter', 'GET', '/keyspaces/default.2/kv/cart:1'),
    ];
  };
  t.strictSame(await inDatabases('-select'), [403, 403]);
  t.strictSame(await inDatabases('+select|1'), [404, 403]);
  t.strictSame(await inDatabases('-select keyspace=default.2'), [403, 404]);
});

t.test('a load is all or nothing, and opens the cluster to nobody', async (t) => {
  const hash = createHash('sha256').update('from redis').digest('hex');
  const lines = [
    'user default on nopass sanitize-payload ~* &* alldbs +@all',
    `user moved on #${hash} ~é* +get (~b* +set)`,
    'user getter off',
  ];
  const before = await admin('ACL LIST');
  await t.rejects(root.loadUsers([...lines, 'user bad +nope']), {
    code: exactly('bad_request'),
    message: /^Line 4: .*'\+nope'/,
  });
  await t.rejects(root.loadUsers([...lines, 'user admin on nopass ~* +@all']), { code: exactly('last_admin') });
  const planned = await root.loadUsers(lines, { dryRun: true });
  t.equal(await admin('ACL LIST'), before);
  t.strictSame(await root.loadUsers(lines), planned);
  t.hasStrict(planned, {
    users: [
      { user: 'moved', replaces: false, rules: '~é* resetchannels -@all +get (~b* resetchannels -@all +set)' },
      { user: 'getter', replaces: true, disabled: true },
    ],
    skipped: ['default'],
  });
  t.equal(await (await login('moved', 'from redis'))?.ask('GET', Buffer.from('éa')), '$-1\r\n');
  t.strictSame([await login('default', 'x'), await login('getter', 'x')], [null, null]);
});

t.test('BullMQ runs as a user with its prefix, whose scripts reach no other key', async (t) => {
  await admin('ACL SETUSER bull on nopass ~bull:* &bull:* +@all -@dangerous +info');
  const connection = { host: '127.0.0.1', port, username: 'bull', password: 'x' };
  const queue = new Queue('mail', { connection });
  const worker = new Worker('mail', async ({ data }) => data.n + 1, { connection });
  const completed = once(worker, 'completed');
  await queue.add('one', { n: 1 });
  t.equal((await completed)[1], 2);
  await Promise.all([worker.close(), queue.close()]);
  const reply = await (await login('bull', 'x'))?.ask('EVAL', "return redis.call('incr', 'other')", '0');
  t.matchStrict(reply, /^-ERR ACL failure in script: No permissions to access a key/);
  t.matchStrict(await admin('ACL LOG 1'), /reason key context lua object other username bull /);
});

t.test('the user of redis_exporter describes the server, and reads no key', async (t) => {
  const rules =
    '-@all +@connection +memory -readonly +strlen +config|get +xinfo +pfcount -quit +zcard +type +xlen -readwrite -command +client -wait +scard ' +
    '+llen +hlen +get +eval +slowlog +cluster|info +cluster|slots +cluster|nodes -hello -echo +info +latency +scan -reset -auth -asking +sentinel|masters';
  t.equal(await admin(`ACL SETUSER exporter on nopass ${rules}`), '+OK');
  const exporter = await login('exporter', 'x');
  for (const line of [
    'CLIENT SETNAME exporter',
    'CONFIG GET *',
    'LATENCY LATEST',
    'LATENCY HISTOGRAM',
    'SLOWLOG LEN',
    'SLOWLOG GET 1',
    'CLIENT LIST',
  ])
    t.matchStrict(await exporter?.ask(...line.split(' ')), /^[+*:$]/, line);
  t.matchStrict(await exporter?.ask('INFO', 'ALL'), /db0:keys=[1-9]/);
  for (const line of ['GET cart:1', 'MODULE LIST', 'CONFIG SET hz 10'])
    t.matchStrict(await exporter?.ask(...line.split(' ')), /^-NOPERM/, line);
});
