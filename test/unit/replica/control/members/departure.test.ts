/** The replies that Redis clients get while their replica is removed. */
import assert from 'node:assert/strict';
import t, { type Test } from 'tap';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo, type VirtualSocket } from '../../../../fixtures/virtual-redis.js';
import { change, remove } from './support.js';

const IDS = ['n1', 'n2', 'n3'];
const KEYSPACES = {
  default: {},
  likes: { engine: 'lww', conflicts: 'merge' },
  feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
};
const REMOVED = '-CLUSTERDOWN n1 was removed from the cluster';

/** Three replicas, of which n1 leads. The Redis port of n<k> is 6100 + k. */
async function start(t: Test): Promise<VirtualCluster> {
  const replicas = [1, 2, 3].map((number) => ({ redis: `127.0.0.1:610${number}` }));
  const cluster = await VirtualCluster.start(t, { topology: { replicas, keyspaces: KEYSPACES } });
  await cluster.lead('n1');
  return cluster;
}

/** The reply; null if the replica has closed the connection without one. */
async function ask(cluster: VirtualCluster, socket: VirtualSocket, command: string): Promise<string | null> {
  if (!socket.isClosed) socket.send(command);
  const replies: string[] = [];
  await cluster.until(`a reply to ${command}`, () => replies.push(...socket.take()) > 0 || socket.isClosed);
  return replies[0] ?? null;
}

async function removeFirst(cluster: VirtualCluster): Promise<void> {
  assert.equal(await change(cluster, 'n2', remove('n1')), 'ok');
  await cluster.until('that n1 knows', () => cluster.node('n1').replica.departure.stage === 'removed');
}

/** Connects as a Sentinel client does, which asks the sentinels in their order. */
function discover(cluster: VirtualCluster, keyspace: string): Promise<VirtualSocket> {
  return cluster.until(`a master of ${keyspace}`, async () => {
    for (const id of IDS) {
      const sentinel = connectTo(cluster.node(id));
      const reply = await ask(cluster, sentinel, `SENTINEL get-master-addr-by-name ${keyspace}`);
      sentinel.destroy();
      const [, number] = /610(\d)$/.exec(reply ?? '') ?? [];
      if (number === undefined) continue;
      const socket = connectTo(cluster.node(`n${number}`));
      if ((await ask(cluster, socket, `SELECT ${keyspace}`)) === '+OK') return socket;
    }
    return null;
  });
}

for (const keyspace of ['default', 'likes']) {
  t.test(`a Sentinel client of ${keyspace} gets no error, and no write is lost or doubled`, async (t) => {
    const cluster = await start(t);
    let socket = await discover(cluster, keyspace);
    const replies: string[] = [];
    let left = Infinity;
    const removal = removeFirst(cluster).then(() => (left = 5));
    while (left-- > 0) {
      const reply = await ask(cluster, socket, 'INCR n');
      if (reply === null) socket = await discover(cluster, keyspace);
      else replies.push(reply);
      await cluster.sleep(20);
    }
    await removal;
    t.strictSame(
      replies.filter((reply) => !reply.startsWith(':')),
      [],
    );
    await cluster.sleep(2000);
    t.equal(await ask(cluster, socket, 'GET n'), String(replies.length));
  });
}

t.test('a leaving leader that does not hand over stays the master, and keeps its clients', async (t) => {
  const cluster = await start(t);
  const socket = await discover(cluster, 'default');
  cluster.node('n1').router.leaving = true;
  await cluster.sleep(10_000);
  t.equal(await ask(cluster, socket, 'INCR n'), ':1');
  t.equal(await ask(cluster, socket, 'SENTINEL get-master-addr-by-name default'), '*2 127.0.0.1 6101');
  t.equal(await ask(cluster, socket, 'SENTINEL get-master-addr-by-name likes'), '*2 127.0.0.1 6102');
});

t.test('a removed replica keeps no client', async (t) => {
  const cluster = await start(t);
  const connect = (): VirtualSocket => connectTo(cluster.node('n1'));
  const [subscriber, blocked, tracking] = [connect(), connect(), connect()];
  await ask(cluster, subscriber, 'SUBSCRIBE news');
  for (const command of ['HELLO 3', 'CLIENT TRACKING ON', 'GET k']) await ask(cluster, tracking, command);
  blocked.send('BLPOP jobs 0');
  await removeFirst(cluster);
  t.strictSame(
    [subscriber, blocked, tracking].map(({ isClosed }) => isClosed),
    [true, true, true],
  );
  for (const command of ['SUBSCRIBE news', 'PUBLISH news x', 'SET k v']) {
    const socket = connect();
    t.equal(await ask(cluster, socket, command), REMOVED);
    await cluster.until('the end of the connection', () => socket.isClosed);
  }
  const operator = connect();
  t.equal(await ask(cluster, operator, 'PING'), '+PONG');
  for (const name of Object.keys(KEYSPACES))
    t.equal(await ask(cluster, operator, `SENTINEL get-master-addr-by-name ${name}`), '*-1');
});
