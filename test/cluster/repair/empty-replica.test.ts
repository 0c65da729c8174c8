import { once } from 'node:events';
import { connect } from 'node:net';
import t from 'tap';
import { RepairingCluster } from './repairing-cluster.js';

t.test('an empty replica, which cannot know whether there are users, lets no client in', async (t) => {
  const { cluster } = await RepairingCluster.start(t, { default: { engine: 'raft' } });
  await cluster.kill('n2');
  await cluster.kill('n3');
  cluster.wipe('n3');
  await cluster.start('n3');
  const replyTo = async (id: string, line: string): Promise<string> => {
    const socket = connect(cluster.replica(id).redisPort, '127.0.0.1');
    socket.write(`${line}\r\n`);
    const [reply] = await once(socket, 'data');
    socket.destroy();
    return String(reply);
  };
  for (const line of ['SUBSCRIBE news', 'HELLO 3']) t.matchStrict(await replyTo('n3', line), /^-(?!NOAUTH)/, line);
  await cluster.startAll();
  t.matchStrict(await replyTo('n3', 'HELLO 3'), /^%/, 'until it has been rebuilt');
});
