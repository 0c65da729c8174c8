/** CLIENT KILL, LIST, UNBLOCK and PAUSE treat the cluster as one server. */
import t from 'tap';
import type { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { connectTo, redisOf, startVirtualRedis, type VirtualSocket } from '../../../fixtures/virtual-redis.js';

async function ask(cluster: VirtualCluster, socket: VirtualSocket, ...commands: string[]): Promise<string> {
  const replies: string[] = [];
  socket.send(...commands);
  await cluster.until('the replies', () => replies.push(...socket.take()) >= commands.length);
  return replies.join(', ');
}

function connectAll(cluster: VirtualCluster): readonly [VirtualSocket, VirtualSocket, VirtualSocket] {
  return [connectTo(cluster.node('n1')), connectTo(cluster.node('n2')), connectTo(cluster.node('n3'))];
}

t.test('LIST, UNBLOCK and KILL reach the clients of every replica', async (t) => {
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3 });
  const operator = connectTo(cluster.node('n1'));
  const clients = connectAll(cluster);
  const ids: string[] = [];
  for (const client of clients) ids.push((await ask(cluster, client, 'CLIENT ID')).slice(1));
  const listed = async (options: string): Promise<unknown> =>
    (await ask(cluster, operator, `CLIENT LIST${options}`)).match(/(?<=\bid=)\d+/g);
  const own = (await ask(cluster, operator, 'CLIENT ID')).slice(1);
  t.strictSame(await listed(''), [own, ...ids]);
  t.strictSame(await listed(` ID ${ids[0]} ${ids[2]}`), [ids[0], ids[2]]);

  clients[1].send('BLPOP list 0');
  await sleep(100);
  t.equal(await ask(cluster, operator, `CLIENT UNBLOCK ${ids[2]}`, `CLIENT UNBLOCK ${ids[1]} ERROR`), ':0, :1');
  t.matchStrict(clients[1].take(), [/^-UNBLOCKED/]);

  const closed = (): readonly boolean[] => [operator, ...clients].map(({ isClosed }) => isClosed);
  t.equal(await ask(cluster, operator, `CLIENT KILL ID ${ids[2]}`), ':1');
  t.strictSame(closed(), [false, false, false, true]);
  t.matchStrict(
    await ask(cluster, operator, 'MULTI', 'CLIENT KILL USER default', 'EXEC'),
    /-ERR CLIENT KILL goes to all/,
  );
  t.equal(await ask(cluster, operator, 'CLIENT KILL USER default SKIPME no'), ':3');
  await cluster.until('the end of all connections', () => !closed().includes(false));
});

t.test('after PAUSE no client changes a key, until UNPAUSE at any replica', async (t) => {
  const keyspaces = { default: { partitions: 4, replicationFactor: 1 } };
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3, keyspaces });
  const [clients, operators] = [connectAll(cluster), connectAll(cluster)];
  connectTo(cluster.node('n3')).send('BLPOP list 0');
  await sleep(100);
  for (const client of clients) client.send('INCR n');
  t.equal(await ask(cluster, operators[0], 'CLIENT PAUSE 60000 WRITE', 'GET n'), '+OK, 3');
  for (const client of clients) client.send('INCR n');
  await sleep(5000);
  t.equal(await ask(cluster, operators[1], 'GET n', 'CLIENT UNPAUSE'), '3, +OK');
  await sleep(1000);
  t.equal(await ask(cluster, operators[2], 'GET n'), '6');
});

t.test('a replica that reconnects learns the PAUSE or UNPAUSE that it has missed', async (t) => {
  const { cluster, nodes, sleep } = await startVirtualRedis(t, { replicas: 3 });
  for (const { router } of nodes) void router.clientOrders.followPauses();
  const [operator, , client] = connectAll(cluster);
  const withoutN3 = async (command: string): Promise<void> => {
    cluster.isolate('n3');
    await sleep(3000);
    t.matchStrict(await ask(cluster, operator, command), /^-ERR .* not confirmed by n3/);
    cluster.isolate('n3', false);
    await sleep(3000);
  };
  await withoutN3('CLIENT PAUSE 600000 WRITE');
  client.send('INCR n');
  await sleep(1000);
  t.equal(await ask(cluster, operator, 'EXISTS n'), ':0');
  await withoutN3('CLIENT UNPAUSE');
  t.strictSame(client.take(), [':1']);
  t.equal(await ask(cluster, operator, 'INCR n'), ':2', 'the outdated pause does not spread');
});

t.test('a replica that shuts down during PAUSE runs none of the held writes', async (t) => {
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3 });
  const [operator, , client] = connectAll(cluster);
  t.equal(await ask(cluster, operator, 'CLIENT PAUSE 600000 WRITE'), '+OK');
  client.send('INCR n');
  await sleep(100);
  redisOf(cluster.node('n3')).drain();
  await cluster.until('the end of the connection', () => client.isClosed);
  t.strictSame([client.take(), await ask(cluster, operator, 'EXISTS n')], [[], ':0']);
});

t.test('a replica that is down is named, unless the answer does not depend on it', async (t) => {
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3 });
  const [operator, client] = connectAll(cluster);
  const id = (await ask(cluster, client, 'CLIENT ID')).slice(1);
  await cluster.stop('n3');
  await sleep(3000);
  t.equal((await ask(cluster, operator, 'CLIENT LIST')).match(/\bid=/g)?.length, 2);
  t.equal(await ask(cluster, operator, `CLIENT KILL ID ${id}`), ':1');
  for (const command of ['KILL USER default', 'KILL ID 1', 'KILL 10.0.0.1:1', 'UNBLOCK 1', 'PAUSE 1 WRITE', 'UNPAUSE'])
    t.matchStrict(
      await ask(cluster, operator, `CLIENT ${command}`),
      /^-ERR CLIENT \w+ is not confirmed by n3 \(it is not/,
    );
});

t.test('LIST leaves out a replica that shuts down, or is lost while it is asked', async (t) => {
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3 });
  const [operator] = connectAll(cluster);
  void cluster.node('n2').router.drainForwarded();
  await sleep(100);
  operator.send('CLIENT LIST');
  cluster.isolate('n3');
  await sleep(5000);
  t.equal(operator.take()[0]?.match(/\bid=/g)?.length, 1);
});

t.test('CONFIG SET reaches every replica of a cluster without a system group', async (t) => {
  const { cluster, nodes } = await startVirtualRedis(t, { replicas: 3, keyspaces: { default: { engine: 'lww' } } });
  t.equal(nodes.filter((node) => redisOf(node).router.system !== undefined).length, 0);
  const [operator, , client] = connectAll(cluster);
  t.equal(await ask(cluster, operator, 'CONFIG SET slowlog-max-len 7'), '+OK');
  t.equal(await ask(cluster, client, 'CONFIG GET slowlog-max-len'), '*2 slowlog-max-len 7');
});
