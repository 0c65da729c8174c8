import t from 'tap';
import { TestCluster } from '../../cluster/test-cluster.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { until } from '../../fixtures/until.js';

const keyspaces = { default: { engine: 'raft' }, placed: { engine: 'raft', partitions: 4, replicationFactor: 1 } };
const cluster = await TestCluster.start(t, {
  hosts: 'this thread',
  settings: { keyspaces, storage: { fsync: false } },
});
const [cleaner, user] = await Promise.all([talkTo(t, cluster, 'n1'), talkTo(t, cluster, 'n2')]);

async function idleSeconds(keyspace: string, key: string): Promise<number> {
  const [, reply = ''] = await cleaner(`SELECT ${keyspace}`, `OBJECT IDLETIME ${key}`);
  return Number(reply.slice(1));
}

t.test('OBJECT IDLETIME counts a use at any replica', async (t) => {
  const names = Object.keys(keyspaces);
  for (const name of names)
    await cleaner(`SELECT ${name}`, 'SET read v', 'SET written v', 'SET web v', 'HSET h f v', 'SET unused v');
  const { partitions } = cluster.node('n2').router.keyspace('placed') ?? {};
  const holder = partitions?.isHere(partitions.of('h')) === true ? 'n2' : 'another';
  await until('idle keys', async () => (await idleSeconds('placed', 'unused')) >= 2);
  for (const name of names) {
    await user(`SELECT ${name}`, 'GET read', 'SET written w');
    await (await fetch(`${cluster.url('n2')}/keyspaces/${name}/kv/web`)).text();
    await (holder === 'n2' ? cleaner : user)(`SELECT ${name}`, 'HGET h f');
    const used = [];
    for (const key of ['read', 'written', 'web', 'h']) used.push(await idleSeconds(name, key));
    const unused = await idleSeconds(name, 'unused');
    t.ok(Math.max(...used) < unused, `${name}: ${used.join(' and ')} s are less than ${unused} s`);
  }
  t.strictSame(await cleaner('OBJECT IDLETIME none'), ['$-1']);
});

t.test('pipelined OBJECT IDLETIMEs share their requests to the peers, and precede the next commands', async (t) => {
  const asked = t.capture(cluster.node('n1').router, 'peerIdleSeconds', () => answer);
  let release = (_seconds: number): void => undefined;
  const answer = new Promise<number>((resolve) => (release = resolve));
  const replies = cleaner('SELECT default', 'OBJECT IDLETIME unused', 'OBJECT IDLETIME web', 'DEL web');
  await until('both questions', () => asked.calls.length === 2);
  t.strictSame(await user('SELECT default', 'EXISTS web'), ['+OK', ':1']);
  release(0);
  t.strictSame(await replies, ['+OK', ':0', ':0', ':1']);
});

t.test('OBJECT IDLETIME calls no key idle while a replica is down, whose clients may have used it', async (t) => {
  await until('an idle key', async () => (await idleSeconds('default', 'unused')) >= 1);
  await cluster.kill((await cluster.agreedLeader()) === 'n3' ? 'n2' : 'n3');
  t.equal(await idleSeconds('default', 'unused'), 0);
});
