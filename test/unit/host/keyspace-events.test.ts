import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import type { AnyMember } from '../../../src/replica/groups/any-member.js';
import { partitionOf, ScriptClient, startScriptCluster } from '../../fixtures/script-clients.js';
import type { ClusterOptions, VirtualCluster, VirtualNode } from '../../fixtures/virtual-cluster.js';

type Cluster = VirtualCluster<AnyMember>;

/** Longer than an expired value of a leaderless keyspace takes to be collected, and than a second copy takes to arrive. */
const SETTLE_MS = 5000;
const PLACED = { partitions: 4, replicationFactor: 3 } as const;
const ENGINES = {
  raft: { engine: 'raft' },
  semisync: { engine: 'semisync', writeQuorum: 1 },
  lww: { engine: 'lww' },
  causal: { engine: 'causal' },
  merging: { engine: 'lww', conflicts: 'merge' },
} as const;

async function start(t: Test, options: ClusterOptions<AnyMember>, flags = 'KA'): Promise<Cluster> {
  const cluster = await startScriptCluster(t, options);
  for (const node of cluster.running) await new ScriptClient(node).ask(`CONFIG SET notify-keyspace-events ${flags}`);
  return cluster;
}

async function subscribe(node: VirtualNode, pattern: string): Promise<ScriptClient> {
  const client = new ScriptClient(node);
  await client.ask(['PSUBSCRIBE', pattern]);
  return client;
}

function subscribeAll({ running }: Cluster, pattern: string): Promise<ScriptClient[]> {
  return Promise.all(running.map((node) => subscribe(node, pattern)));
}

function keys(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `k${at}`);
}

for (const [name, engine] of Object.entries(ENGINES)) {
  t.test(`every replica hears each event of every partition once: ${name}`, async (t) => {
    const cluster = await start(
      t,
      { topology: { replicas: 4, keyspaces: { default: { ...engine, ...PLACED } } } },
      'KEA',
    );
    const expired = await subscribeAll(cluster, '__keyevent@0__:expired');
    const ofKey = await subscribeAll(cluster, '__keyspace@0__:one');
    const writers = cluster.running.map((node) => new ScriptClient(node));
    await Promise.all(keys(24).map((key, at) => writers[at % 4]?.ask(`SET ${key} 1 PX 300`) ?? Promise.reject()));
    await writers[0]?.all('SET one 1', 'SET one 2 EX 100', 'DEL one', 'DEL one');
    await cluster.until('all expiries', () => expired.every(({ heard }) => heard.length >= 24));
    await cluster.sleep(SETTLE_MS);
    for (const { heard } of expired) t.strictSame(heard.toSorted(), keys(24).toSorted());
    for (const { heard } of ofKey) t.strictSame(heard, ['set', 'set', 'expire', 'del']);
  });
}

for (const name of ['raft', 'lww'] as const) {
  t.test(`a split and a move under load neither lose nor repeat an event: ${name}`, async (t) => {
    const topology = { replicas: 5, keyspaces: { default: { ...ENGINES[name], ...PLACED } } };
    const cluster = await start(t, { topology }, 'E$');
    const listeners = await subscribeAll(cluster, '__keyevent@0__:set');
    const writer = new ScriptClient(cluster.node('n1'));
    const written: string[] = [];
    const load = { isOver: false };
    const writing = (async () => {
      for (; !load.isOver; await cluster.sleep(10)) {
        const key = `k${written.length}`;
        if ((await writer.ask(`SET ${key} 1`)) === '+OK') written.push(key);
      }
    })();
    const system = assertDefined(cluster.node('n2').router.system, 'a placed keyspace has a system group');
    if (name === 'raft') await system.split('default');
    const drained = cluster.node('n5');
    await system.placement.rebalance({ drain: [drained.id], undrain: [], dryRun: false });
    await cluster.until('the drain', () => drained.keyspace.partitions?.groups.every(({ admin }) => admin === null));
    await cluster.sleep(200);
    load.isOver = true;
    await writing;
    await cluster.sleep(SETTLE_MS);
    for (const { heard } of listeners) t.strictSame(heard.toSorted(), written.toSorted());
  });
}

t.test('the followers send the events that a failed leader has not sent, but not to a later subscriber', async (t) => {
  const cluster = await start(t, { topology: { replicas: 4, keyspaces: { default: { replicationFactor: 3 } } } });
  const group = partitionOf(cluster);
  const leader = await cluster.leader(group);
  const others = cluster.running.filter((node) => node !== leader);
  const early = await Promise.all(others.map((node) => subscribe(node, '__keyspace@0__:*')));
  await cluster.sleep(20); // The age of a copy is exact only to the millisecond, so a subscription of the same one may count as later.
  leader.transport.publish = () => undefined;
  await new ScriptClient(leader).all('SET a 1', 'INCR a');
  await cluster.stop(leader.id);
  await cluster.sleep(20);
  const late = others.map((node) => new ScriptClient(node));
  await Promise.all(late.map((client) => client.ask('PSUBSCRIBE __keyspace@0__:*')));
  await new ScriptClient(await cluster.leader(group)).ask('DEL a');
  await cluster.sleep(SETTLE_MS);
  for (const { heard } of early) t.strictSame(heard, ['set', 'incrby', 'del']);
  for (const { heard } of late) t.strictSame(heard, ['del']);
});

for (const name of ['raft', 'lww'] as const) {
  t.test(`a replica that was cut off hears what it has missed: ${name}`, async (t) => {
    const topology = { replicas: 4, keyspaces: { default: { ...ENGINES[name], replicationFactor: 3 } } };
    const cluster = await start(t, { topology });
    const outsider = assertDefined(
      cluster.running.find(({ replica }) => !replica.members.has(partitionOf(cluster))),
      'one lacks it',
    );
    const listener = await subscribe(outsider, '__keyspace@0__:*');
    const writer = new ScriptClient(cluster.node(outsider.id === 'n1' ? 'n2' : 'n1'));
    cluster.isolate(outsider.id);
    await cluster.sleep(8000);
    await writer.ask('SET a 1');
    cluster.isolate(outsider.id, false);
    await cluster.ready();
    await writer.ask('DEL a');
    await cluster.sleep(SETTLE_MS);
    t.strictSame(listener.heard, ['set', 'del']);
  });
}

t.test('a miss at any replica is heard once', async (t) => {
  const cluster = await start(t, { topology: { replicas: 4, keyspaces: { default: { replicationFactor: 3 } } } }, 'Em');
  const listener = await subscribe(cluster.node('n2'), '__keyevent@0__:keymiss');
  for (const node of cluster.running) await new ScriptClient(node).all(`GET s-${node.id}`, `HGET h-${node.id} f`);
  await cluster.sleep(100);
  t.strictSame(
    listener.heard.toSorted(),
    ['h', 's'].flatMap((type) => cluster.ids.map((id) => `${type}-${id}`)),
  );
});

t.test('no event is produced while nobody subscribes to one', async (t) => {
  const cluster = await start(t, {}, 'KEA');
  await subscribe(cluster.node('n2'), 'news.*');
  await new ScriptClient(cluster.node('n1')).all('SET a 1', 'HSET h f 1');
  await cluster.sleep(500);
  for (const { member, pubsub } of cluster.running) {
    t.equal(pubsub.stats.published, 0);
    t.equal(member.feed.causeOf(member.feed.last), null);
  }
});

t.test('MOVE publishes move_from and move_to', async (t) => {
  const cluster = await start(t, {}, 'Kg');
  const [source, destination] = [
    await subscribeAll(cluster, '__keyspace@0__:*'),
    await subscribeAll(cluster, '__keyspace@1__:*'),
  ];
  const writer = new ScriptClient(cluster.node('n1'));
  t.strictSame(await writer.all('SET a 1', 'RPUSH b 1', 'MOVE a 1', 'MOVE b 1'), ['+OK', ':1', ':1', ':1']);
  await cluster.sleep(SETTLE_MS);
  for (const { heard } of source) t.strictSame(heard, ['move_from', 'move_from']);
  for (const { heard } of destination) t.strictSame(heard, ['move_to', 'move_to']);
});

t.test('COPY to another database publishes copy_to', async (t) => {
  const cluster = await start(t, {}, 'Kg$');
  const destination = await subscribeAll(cluster, '__keyspace@1__:*');
  const writer = new ScriptClient(cluster.node('n1'));
  await writer.all('SET a 1 EX 100', 'RPUSH b 1');
  const copies = ['COPY a a DB 1', 'COPY b b DB 1', 'COPY a b DB 1', 'COPY b a DB 1', 'COPY a b DB 1 REPLACE'];
  t.strictSame(await writer.all(...copies), [':1', ':1', ':0', ':0', ':1']);
  await cluster.sleep(SETTLE_MS);
  for (const { heard } of destination) t.strictSame(heard, ['copy_to', 'copy_to', 'copy_to']);
});
