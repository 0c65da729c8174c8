/** The connections of blocked clients, at one replica. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { exactly } from '../../fixtures/patterns.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { until } from '../../fixtures/until.js';

const PASSWORD = 'correct-horse';

function pipeline(...lines: readonly string[]): Buffer {
  return Buffer.concat(lines.map((line) => encodeRequest(...line.split(' '))));
}

t.test('blocked clients', async (t) => {
  const [peer, port = 0] = await portsBelowEphemeral(2);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, redis: `127.0.0.1:${port}` }];
  const keyspaces = { default: { engine: 'raft' }, carts: { engine: 'lww' } };
  const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'c', memory: true, replicas, keyspaces }) });
  await using cluster = await createCluster({ topology });
  await cluster.leader();
  const { router } = assertDefined(cluster.nodes[0], 'there is one replica');
  const open = async (...lines: readonly string[]): Promise<RawClient> => {
    const client = await RawClient.open(port);
    t.teardown(() => client.close());
    client.send(pipeline(...lines));
    return client;
  };
  const control = await open();
  const ask = (line: string): Promise<string> => control.ask(...line.split(' '));
  const untilBlocked = async (count: number): Promise<void> => {
    await until(`${count} blocked clients`, async () =>
      (await ask('INFO clients')).includes(`blocked_clients:${count}\r`),
    );
  };
  await until('a leader', async () => (await ask('LLEN k')) === ':0\r\n');

  await t.test('nothing is popped for a client that has left, whatever it has sent behind its command', async (t) => {
    const plain = await open('SET before 1', 'BLPOP k 0', 'SET behind 1');
    const flooding = await open('BLPOP k 0', `ECHO ${'x'.repeat(2_000_000)}`);
    await untilBlocked(2);
    t.matchStrict(await router.metricsText(), /^kvorum_blocking_commands\S* 2$/m);
    for (const { socket } of [plain, flooding]) socket.end();
    t.strictSame([await plain.untilClosed(), await flooding.untilClosed()], ['+OK\r\n', '']);
    await untilBlocked(0);
    await ask('RPUSH k a');
    t.strictSame([await ask('LPOP k'), await ask('EXISTS behind')], ['$1\r\na\r\n', ':0\r\n']);
  });

  await t.test('a command is counted and shown once, without its wait', async (t) => {
    await ask('CONFIG RESETSTAT');
    await ask('CONFIG SET slowlog-log-slower-than 250000');
    const monitor = await open('MONITOR');
    await monitor.reply();
    t.equal(await ask('BRPOP k 0.3'), '*-1\r\n');
    const worker = await open('BRPOP k 0');
    await untilBlocked(1);
    await ask('RPUSH k a');
    await worker.reply();
    t.matchStrict(await ask('INFO commandstats'), /cmdstat_brpop:calls=2,.*failed_calls=0/);
    t.notMatch(await ask('SLOWLOG GET'), /0\.3/);
    await ask('ECHO end');
    const shown: string[] = [];
    while (shown.at(-1)?.includes('"end"') !== true) shown.push(await monitor.reply());
    t.equal(shown.filter((line) => line.includes('BRPOP')).length, 2);
    monitor.close();
  });

  await t.test('a leaderless keyspace refuses', async (t) => {
    const client = await open('SELECT 1', 'BLPOP k 0', 'XREAD BLOCK 0 STREAMS s $');
    t.matchStrict(await client.replies(3), [exactly('+OK\r\n'), /unsupported_by_engine/, /unsupported_by_engine/]);
  });

  await t.test('a revoked right ends the wait', async (t) => {
    const { users } = assertDefined(router.system, 'a keyspace votes');
    await users.create('root', PASSWORD, [{ role: 'admin' }]);
    await users.create('ann', PASSWORD, [{ role: 'write' }]);
    await ask(`AUTH root ${PASSWORD}`);
    const ann = await open(`AUTH ann ${PASSWORD}`, 'BLPOP k 0');
    await untilBlocked(1);
    await users.revoke('ann', { role: 'write' });
    t.matchStrict(await ann.replies(2), [exactly('+OK\r\n'), /^-NOPERM/]);
  });

  await t.test('a shutdown delivers the pop in flight, and closes the other connections', async (t) => {
    const clients: RawClient[] = [];
    for (const count of [1, 2]) {
      clients.push(await open(`AUTH root ${PASSWORD}`, 'BLPOP k 0'));
      await untilBlocked(count);
    }
    const drained = new Promise((resolve) => {
      // This listener follows the one that starts the pop.
      const stop = router.defaultKeyspace.feed?.listen(() => {
        stop?.();
        resolve(cluster.nodes[0]?.drain());
      });
    });
    await ask('RPUSH k a');
    t.strictSame(await Promise.all(clients.map((client) => client.untilClosed())), [
      '+OK\r\n*2\r\n$1\r\nk\r\n$1\r\na\r\n',
      '+OK\r\n',
    ]);
    await drained;
  });
});
