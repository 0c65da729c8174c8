import t from 'tap';
import type { ClusterSettings } from '../../../src/backup/settings.js';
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

t.test('without a majority a value holds here, and is stored later', async (t) => {
  await Promise.all([cluster.kill('n2'), cluster.kill('n3')]);
  const talk = await talkTo(t, cluster, 'n1', 'CONFIG SET latency-monitor-threshold 5');
  t.matchStrict(await talk('CONFIG GET latency-monitor-threshold', 'CONFIG REWRITE'), [
    exactly('*2 latency-monitor-threshold 5'),
    /^-ERR Rewriting config file: latency-monitor-threshold will be stored/,
  ]);
  await cluster.startAll();
  await untilAll('latency-monitor-threshold', '5');
  await talkTo(t, cluster, 'n2', 'CONFIG SET latency-monitor-threshold 6');
  await untilAll('latency-monitor-threshold', '6');
  await retryUntil('REWRITE', async () => (await talk('CONFIG REWRITE'))[0] === '+OK');
});

t.test('of two values that were set without a majority, the later one is stored', async (t) => {
  const { id } = await retryUntil('the system group has a leader', () =>
    cluster.running.find((each) => cluster.node(each.id).replica.system?.member.raft.role === 'leader'),
  );
  const talk = await talkTo(t, cluster, id);
  const [other = '', third = ''] = cluster.ids.filter((each) => each !== id);
  await Promise.all([cluster.kill(other), cluster.kill(third)]);
  // The first value enters the leader's log, and is committed when a follower is back.
  t.strictSame(await talk('CONFIG SET hz 11'), ['+OK']);
  t.strictSame(await talk('CONFIG SET hz 12'), ['+OK']);
  await cluster.start(other);
  await retryUntil('REWRITE', async () => (await talk('CONFIG REWRITE'))[0] === '+OK');
  t.strictSame(await valuesOf('hz'), ['12', '12']);
  await cluster.startAll();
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
