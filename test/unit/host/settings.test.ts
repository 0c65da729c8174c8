import t from 'tap';
import type { ClusterSettings } from '../../../src/transfer/backup/format/settings.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { exactly } from '../../fixtures/patterns.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';

const cluster = await TestCluster.start(t, {
  hosts: 'this thread',
  settings: {
    storage: { fsync: false },
    redis: { notifyKeyspaceEvents: 'E$', slowlogMaxLen: 7, hashMaxListpackEntries: 1 },
  },
});

/** The value of a setting at each running replica. */
function valuesOf(name: string): Promise<readonly (string | undefined)[]> {
  const valueAt = async ({ id }: { readonly id: string }): Promise<string | undefined> =>
    (await (await talkTo(t, cluster, id))(`CONFIG GET ${name}`))[0]?.split(' ')[2];
  return Promise.all(cluster.running.map(valueAt));
}

function untilAll(name: string, value: string): Promise<true> {
  const isEverywhere = async (): Promise<true | undefined> =>
    (await valuesOf(name)).every((each) => each === value) || undefined;
  return retryUntil(`${name} is ${value}`, isEverywhere);
}

t.test('the options of the topology take effect', async (t) => {
  const [listener, writer] = await Promise.all([talkTo(t, cluster, 'n1'), talkTo(t, cluster, 'n2')]);
  await listener('SUBSCRIBE __keyevent@0__:set');
  t.strictSame(await writer('SET k v', 'HSET h a 1 b 2', 'OBJECT ENCODING h'), ['+OK', ':2', 'hashtable']);
  t.equal(await listener.next(), '*3 message __keyevent@0__:set k');
});

t.test('CONFIG SET holds at every replica when it is answered, also from a transaction', async (t) => {
  const [listener, setter] = await Promise.all([talkTo(t, cluster, 'n1'), talkTo(t, cluster, 'n2')]);
  await listener('SUBSCRIBE __keyevent@0__:new');
  t.strictSame(await setter('CONFIG SET notify-keyspace-events AEn', 'SET new v', 'CONFIG REWRITE'), [
    '+OK',
    '+OK',
    '+OK',
  ]);
  t.equal(await listener.next(), '*3 message __keyevent@0__:new new');
  const replies = await setter('MULTI', 'CONFIG SET slowlog-max-len 8 zset-max-ziplist-value 1kb', 'SET k w', 'EXEC');
  t.equal(replies.at(-1), '*2 +OK +OK');
  t.strictSame(await valuesOf('slowlog-max-len'), ['8', '8', '8']);
  t.strictSame(await valuesOf('zset-max-listpack-value'), ['1024', '1024', '1024']);
  await setter('MULTI', 'CONFIG SET slowlog-max-len 9', 'DISCARD', 'CONFIG SET slowlog-max-len 9 hz x');
  t.strictSame(await valuesOf('slowlog-max-len'), ['8', '8', '8']);
});

t.test('a value outlasts a restart, until the topology gives its option another one', async (t) => {
  await cluster.stopAll('kill');
  await cluster.startAll({ settings: { redis: { notifyKeyspaceEvents: 'Kx', slowlogMaxLen: 7 } } });
  await untilAll('slowlog-max-len', '8');
  await untilAll('zset-max-listpack-value', '1024');
  t.strictSame(await valuesOf('notify-keyspace-events'), ['xK', 'xK', 'xK']);
  await talkTo(t, cluster, 'n3', 'CONFIG SET notify-keyspace-events Eg');
  t.strictSame(await valuesOf('notify-keyspace-events'), ['gE', 'gE', 'gE']);
});

t.test('setting maxmemory back to the heap limit stores no cap for replicas with another heap', async (t) => {
  const talk = await talkTo(t, cluster, 'n1');
  const [limit] = await valuesOf('maxmemory');
  const saved = async (): Promise<unknown> => {
    const response = await fetch(`${cluster.url('n2')}/admin/backup/settings`);
    return ((await response.json()) as ClusterSettings).redis?.['maxmemory'];
  };
  t.matchStrict(await talk('CONFIG SET maxmemory 1', 'SET k v'), [exactly('+OK'), /^-OOM/]);
  t.equal(await saved(), '1');
  t.strictSame(await talk(`CONFIG SET maxmemory ${limit}`, 'SET k v'), ['+OK', '+OK']);
  t.strictSame(await valuesOf('maxmemory'), [limit, limit, limit]);
  t.equal(await saved(), undefined);
});

t.test('CLIENT PAUSE outlasts the restart of a replica, at both ports', async (t) => {
  const operator = await talkTo(t, cluster, 'n1', 'CLIENT PAUSE 600000 WRITE');
  await cluster.kill('n3');
  await cluster.start('n3');
  const { status } = await fetch(`${cluster.url('n3')}/kv/paused`, { method: 'PUT', body: '1' });
  t.equal(status, 503);
  const [writer, observer] = await Promise.all([talkTo(t, cluster, 'n3'), talkTo(t, cluster, 'n3')]);
  const written = writer('INCR paused');
  await retryUntil('the write is held', async () => (await observer('INFO clients'))[0]?.includes('blocked_clients:1'));
  t.strictSame(await operator('EXISTS paused', 'CLIENT UNPAUSE'), [':0', '+OK']);
  t.strictSame(await written, [':1']);
});
