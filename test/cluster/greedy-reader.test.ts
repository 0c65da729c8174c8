/** Fifteen connections that only read must not exhaust a heap of 128 MiB, however many partitions they name. */
import { connect } from 'node:net';
import t from 'tap';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { TestCluster } from './test-cluster.js';

const CONNECTIONS = Array.from({ length: 15 }, (_, at) => at);

t.setTimeout(180_000);

t.test('pipelined watches and reads of all partitions', async (t) => {
  const cluster = await TestCluster.of(t, { replicas: 1, settings: { keyspaces: { default: { partitions: 256 } } } });
  await cluster.startAll({ env: { NODE_OPTIONS: '--max-old-space-size=128' } });
  await cluster.ready();
  const { redisPort } = cluster.replica('n1');
  const witness = await RawClient.open(redisPort);
  t.teardown(() => witness.close());
  const { host, port } = new URL(cluster.url('n1'));

  for (const path of ['/watch?prefix=', '/range/count?prefix=']) {
    const sockets = CONNECTIONS.map(() => connect(Number(port), '127.0.0.1').on('error', () => undefined));
    const answered = sockets.map(
      (socket) => new Promise((resolve) => socket.once('data', resolve).once('close', resolve)),
    );
    for (const socket of sockets) socket.write(`GET ${path} HTTP/1.1\r\nhost: ${host}\r\n\r\n`.repeat(300));
    await Promise.all(answered);
    t.equal(await witness.ask('SET', 'k', 'v'), '+OK\r\n', path);
    for (const socket of sockets) socket.destroy();
  }

  const clients = await Promise.all(CONNECTIONS.map(() => RawClient.open(redisPort)));
  for (const client of clients) client.send(Buffer.concat(Array.from({ length: 4000 }, () => encodeRequest('DBSIZE'))));
  await Promise.all(clients.map((client) => client.replies(1)));
  t.equal(await witness.ask('SET', 'k', 'v'), '+OK\r\n', 'DBSIZE');
  for (const client of clients) client.close();
});
