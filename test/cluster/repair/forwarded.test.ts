/** Requests at a replica whose members are empty, and whose rebuild is held up. */
import t, { type Test } from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { SYSTEM_GROUP } from '../../../src/replica/control/metadata/records.js';
import { IS_LONG } from '../../fixtures/effort.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { retryUntil } from '../../fixtures/until.js';
import { TestCluster } from '../test-cluster.js';

const ENGINES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 1 },
  likes: { engine: 'lww' },
  carts: { engine: 'causal' },
};
const LAYOUTS = [{}, { partitions: 2 }, ...(IS_LONG ? [{ partitions: 2, replicationFactor: 3 }] : [])];
const NAMES = Object.keys(ENGINES);
const DAMAGE = new KvorumError('checkpoint_corrupt');

async function start(t: Test, layout: object): Promise<TestCluster> {
  const keyspaces = Object.fromEntries(Object.entries(ENGINES).map(([name, own]) => [name, { ...own, ...layout }]));
  const settings = { keyspaces, api: { redisStandalone: false } };
  const cluster = await TestCluster.start(t, { hosts: 'this thread', settings });
  await retryUntil('feature level 3', () => cluster.ids.every((id) => cluster.node(id).replica.repair.isOn));
  return cluster;
}

async function open(t: Test, cluster: TestCluster, id: string, database = 0): Promise<RawClient> {
  const client = await RawClient.open(cluster.replica(id).redisPort);
  t.teardown(() => client.close());
  await client.ask('SELECT', String(database));
  return client;
}

/** Replaces the members of a replica by empty ones. They learn nothing until the returned function is called. */
async function emptyMembers(cluster: TestCluster, id: string): Promise<() => Promise<unknown>> {
  const { members, repair } = cluster.node(id).replica;
  const groups = [...members.keys()].filter((group) => group !== SYSTEM_GROUP);
  const onMessage = repair.onMessage.bind(repair);
  repair.onMessage = (member, message) => {
    if (!repair.isRebuilding(member.group)) onMessage(member, message);
  };
  for (const group of groups) repair.onDamaged(group, DAMAGE);
  await retryUntil('empty members', () => groups.every((group) => repair.isRebuilding(group)));
  return () => {
    repair.onMessage = onMessage;
    return retryUntil('the rebuild', () => groups.every((group) => repair.serves(group)));
  };
}

async function checkData(t: Test, cluster: TestCluster, id: string, name: string): Promise<void> {
  const base = `/keyspaces/${name}`;
  const redis = await open(t, cluster, id, NAMES.indexOf(name));
  const expect = async (line: string, reply: RegExp): Promise<void> =>
    void t.matchStrict(await redis.ask(...line.split(' ')), reply, `${name}: ${line}`);
  await expect('DBSIZE', /^:2\r/);
  await expect('KEYS *', /^\*2\r/);
  await expect('SCAN 0', /\*2\r\n\$1\r\na\r\n\$1\r\nb/);
  await expect('MGET a b', /^\*2\r\n\$1\r\na\r\n\$1\r\nb/);
  await expect('RANDOMKEY', /^\$1/);
  await expect('SET c 1', /^\+OK/);
  await expect('GET c', /^\$1\r\n1/);
  await expect('DEL c', /^:1/);
  for (const line of ['INFO', 'ROLE', 'CLUSTER SLOTS', 'SENTINEL MASTERS', 'MEMORY USAGE a'])
    await expect(line, /^[^-]/);
  const { headers } = await cluster.ask(id, 'PUT', `${base}/kv/b`, { value: 'b' });
  const session = { 'x-kvorum-session': headers.get('x-kvorum-session') ?? '' };
  t.hasStrict(await cluster.ask(id, 'GET', `${base}/kv/b`, undefined, session), { body: { value: 'b' } });
  t.hasStrict(await cluster.ask(id, 'GET', `${base}/kv`), { body: { items: [{ key: 'a' }, { key: 'b' }] } });
  if (name === 'likes' || name === 'carts') return;
  await expect('RPUSH {a}list 2 1', /^:2/);
  await expect('LRANGE {a}list 0 -1', /^\*2/);
  await expect('EVAL_RO return(redis.call("GET",KEYS[1])) 1 a', /^\$1\r\na/);
  await expect('WATCH a', /^\+OK/);
  await expect('MULTI', /^\+OK/);
  await expect('DEL {a}list', /^\+QUEUED/);
  await expect('EXEC', /^\*1\r\n:1/);
  const { status, headers: redirect } = await cluster.ask(id, 'GET', `${base}/watch?key=a`);
  t.equal(status, 307, 'a watch is redirected');
  t.notOk(redirect.get('location')?.startsWith(cluster.url(id)));
}

const ADMIN_PATHS = ['status', 'metrics', 'readyz', 'health', 'admin/members', 'admin/keyspaces', 'admin/sample'];
const MORE_ADMIN_PATHS = ['regions', 'placement', 'quorum', 'failovers', 'conflicts', 'sync', 'backup/settings'];

for (const layout of LAYOUTS) {
  t.test(`a replica with empty members serves every request: ${JSON.stringify(layout)}`, async (t) => {
    const cluster = await start(t, layout);
    const id = 'partitions' in layout ? 'n1' : (await cluster.leader()).id;
    for (const name of NAMES)
      for (const key of ['a', 'b']) await cluster.ask(id, 'PUT', `/keyspaces/${name}/kv/${key}`, { value: key });
    const [subscriber, worker] = [await open(t, cluster, id), await open(t, cluster, id)];
    await subscriber.ask('CONFIG', 'SET', 'notify-keyspace-events', 'KA');
    await subscriber.ask('PSUBSCRIBE', '__keyspace@0__:*');
    const popped = worker.ask('BLPOP', 'jobs', '0');
    const watch = await fetch(`${cluster.url(id)}/watch?key=a`);

    const finish = await emptyMembers(cluster, id);
    t.matchStrict(await watch.text(), /watch_ended/);
    // A write reveals the new leaders. Once SENTINEL is in use, that news disconnects the clients of a demoted master.
    for (const name of NAMES) await cluster.ask(id, 'PUT', `/keyspaces/${name}/kv/a`, { value: 'a' });
    t.matchStrict(await subscriber.reply(), /__keyspace@0__:a\r\n\$3\r\nset/, 'a subscriber hears the peers');
    for (const name of NAMES) await checkData(t, cluster, id, name);
    for (const path of [...ADMIN_PATHS, ...MORE_ADMIN_PATHS.map((name) => `admin/${name}`)]) {
      const { status, text } = await cluster.ask(id, 'GET', `/${path}`);
      t.equal(status, 200, `${path}: ${text.slice(0, 200)}`);
    }
    const backup = await cluster.ask(id, 'GET', `/admin/backup?keyspace=default${'partitions' in layout ? '/0' : ''}`);
    t.equal(backup.status, 307, 'a backup is taken from a peer');
    const producer = await open(t, cluster, id);
    await producer.ask('RPUSH', 'jobs', 'first');
    t.matchStrict(await popped, /first/, 'a blocked command outlasts the switch');

    const poppedLater = worker.ask('BLPOP', 'jobs', '0');
    await finish();
    await producer.ask('RPUSH', 'jobs', 'second');
    t.matchStrict(await poppedLater, /second/, 'and the switch back');
  });
}

t.test('pipelined writes keep their order, and are read back, across both switches', async (t) => {
  const cluster = await start(t, { partitions: 2 });
  const { members, repair } = cluster.node('n2').replica;
  const groups = [...members.keys()].filter((group) => group !== SYSTEM_GROUP);
  const wrong: string[] = [];
  const state = { isDone: false };
  const write = async (name: string, database: number): Promise<void> => {
    const client = await open(t, cluster, 'n2', database);
    for (let count = 0; !state.isDone;) {
      // Each write is sent in a turn of its own, so that a switch falls between unanswered ones.
      await client.sendSplit(Array.from({ length: 20 }, () => encodeRequest('SET', 'key', String(++count))));
      client.send(encodeRequest('GET', 'key'));
      const replies = await client.replies(21);
      const read = replies.pop();
      if (!read?.endsWith(`\r\n${count}\r\n`)) wrong.push(`${name}: ${read} after ${count}`);
      wrong.push(...replies.filter((reply) => reply !== '+OK\r\n'));
    }
  };
  const writing = NAMES.map(write);
  const finish = await emptyMembers(cluster, 'n2');
  await finish();
  const { router } = cluster.node('n2');
  const isLocal = (): boolean =>
    router.keyspaces.every(({ partitions }) => partitions?.isHere(0) === true && partitions.isHere(1));
  await retryUntil('the switch back', isLocal);
  state.isDone = true;
  await Promise.all(writing);
  t.strictSame(wrong, []);

  const clients = await Promise.all(NAMES.map((_, database) => open(t, cluster, 'n2', database)));
  const stopped = NAMES.map((name) => {
    const keyspace = router.keyspace(name);
    const written = ['1', '2'].map(
      (value) =>
        new Promise((resolve) => {
          const done = (): void => resolve('written');
          const waiter = { onPut: done, onResult: done, onError: (_: number, error: Error) => resolve(error.message) };
          keyspace?.submit({ operations: [{ op: 'put', key: 'key', value: Buffer.from(value) }] }, waiter, 0);
        }),
    );
    return Promise.all(written);
  });
  for (const group of groups) t.ok(repair.contain(group, DAMAGE));
  for (const outcomes of await Promise.all(stopped))
    t.strictSame(outcomes, ['written', 'written'], 'the open batch of a stopped member is forwarded');
  for (const client of clients) t.equal(await client.ask('GET', 'key'), '$1\r\n2\r\n');
});
