import t, { type Test } from 'tap';
import { containing, exactly } from '../fixtures/patterns.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { until } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

async function clientOfLeader(t: Test, cluster: TestCluster): Promise<RawClient> {
  const { endpoints } = cluster.node((await cluster.leader()).id);
  const client = await RawClient.open(Number(endpoints.redis?.split(':').at(-1)));
  t.teardown(() => client.close());
  return client;
}

t.test('lease reads on the Redis port behave like other reads', async (t) => {
  const keyspaces = { default: { engine: 'raft', reads: 'lease' } };
  const cluster = await TestCluster.start(t, { hosts: 'this thread', settings: { keyspaces } });
  const [client, other] = [await clientOfLeader(t, cluster), await clientOfLeader(t, cluster)];
  const pipeline = (...lines: string[]): Promise<string[]> => {
    client.send(Buffer.concat(lines.map((line) => encodeRequest(...line.split(' ')))));
    return client.replies(lines.length);
  };
  const [one, two, ok] = ['$1\r\n1\r\n', '$1\r\n2\r\n', '+OK\r\n'];

  t.strictSame(await pipeline('SET k 1', 'GET k', 'SET k 2', 'GET k'), [ok, one, ok, two]);
  t.strictSame(await pipeline('GET k', 'PING', 'SET k 1', 'GET k'), [two, '+PONG\r\n', ok, one]);

  await pipeline('CONFIG RESETSTAT');
  await pipeline('GET k', 'GET k', 'GET absent');
  const info = await client.ask('INFO', 'all');
  for (const line of ['keyspace_hits:2', 'keyspace_misses:1', 'cmdstat_get:calls=3,'])
    t.matchStrict(info, containing(line));

  await pipeline('SET brief 1 PX 20');
  await until('the expiry', async () => (await client.ask('GET', 'brief')) !== one);
  t.equal(await client.ask('EXISTS', 'brief'), ':0\r\n');

  const waits = [
    ['BLPOP list 0', 'RPUSH list element'],
    ['XREAD BLOCK 0 STREAMS stream 0', 'XADD stream * field element'],
  ] as const;
  for (const [wait, write] of waits) {
    const reply = pipeline(wait, 'GET k');
    await until('a blocked client', async () => (await other.ask('INFO', 'clients')).includes('blocked_clients:1'));
    await other.ask(...write.split(' '));
    t.matchStrict(await reply, [/element/, exactly(one)], wait);
  }
  t.matchStrict(await pipeline('XREAD BLOCK 0 STREAMS stream 0', 'GET k'), [/element/, exactly(one)]);

  await other.ask('MONITOR');
  await pipeline('GET k');
  t.matchStrict(await other.reply(), containing('"GET" "k"'));
});
