import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import t, { type Test } from 'tap';
import { createPrng } from '../../src/base/prng.js';
import { effort } from '../fixtures/effort.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { retryUntil } from '../fixtures/until.js';
import { isolate } from './faults/partitions.js';
import { ProxyNetwork } from './network.js';
import { TestCluster } from './test-cluster.js';

interface CuttableCluster {
  /** The Redis addresses of the three replicas. */
  readonly sentinels: { readonly host: string; readonly port: number }[];
  /** Silently drops all peer traffic of the replica with that Redis port. Its clients still reach it. */
  cutOff(port: number): void;
  /** Stops the replica with that Redis port, without a transfer of leadership. */
  stop(port: number): Promise<void>;
}

async function startCluster(t: Test, keyspace: object): Promise<CuttableCluster> {
  const network = await ProxyNetwork.create(3, createPrng(1));
  const settings = { storage: { fsync: false }, keyspaces: { default: keyspace } };
  const cluster = await TestCluster.start(t, { hosts: 'this thread', network, settings });
  const idAt = (port: number): string => cluster.members.find(({ redisPort }) => redisPort === port)?.id ?? '';
  return {
    sentinels: cluster.members.map(({ host, redisPort }) => ({ host, port: redisPort })),
    stop: (port) => cluster.kill(idAt(port)),
    cutOff: (port) => isolate(network, idAt(port), 'both'),
  };
}

/** The port of the master that the sentinel names; undefined if it names none. */
async function masterAt(port: number): Promise<number | undefined> {
  const client = await RawClient.open(port);
  const named = /(\d+)\r\n$/.exec((await client.ask('SENTINEL', 'get-master-addr-by-name', 'mymaster')).slice(4));
  client.close();
  return named === null ? undefined : Number(named[1]);
}

function portOf(info: string): number {
  return Number(/tcp_port:(\d+)/.exec(info)?.[1]);
}

const KEYSPACES = {
  raft: { engine: 'raft' },
  semisync: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' },
  'semisync with partitions': { engine: 'semisync', writeQuorum: 1, promotion: 'auto', partitions: 4 },
};

for (const [name, keyspace] of Object.entries(KEYSPACES).slice(0, effort(1, Infinity))) {
  t.test(`${name}: ioredis and node-redis leave a master that is cut off from its peers`, async (t) => {
    const cluster = await startCluster(t, keyspace);
    const { sentinels } = cluster;
    const ioredis = new Redis({ sentinels, name: 'mymaster' }).on('error', () => undefined);
    t.teardown(() => ioredis.disconnect());
    const nodeRedis = createSentinel({ sentinelRootNodes: sentinels, name: 'mymaster' }).on('error', () => undefined);
    await nodeRedis.connect();
    t.teardown(() => nodeRedis.destroy());
    await retryUntil('a write', () => ioredis.set('before', 'kept'));

    const master = portOf(await ioredis.info('server'));
    cluster.cutOff(master);
    await retryUntil('a write of ioredis', () => ioredis.set('ioredis', 'moved'));
    await retryUntil('a write of node-redis', () => nodeRedis.set('node-redis', 'moved'));
    t.not(portOf(await ioredis.info('server')), master);
    t.not(portOf(await nodeRedis.info('server')), master);
    t.strictSame(await retryUntil('a read', async () => [await ioredis.get('before')]), ['kept']);
    t.equal(await masterAt(master), undefined, 'the replica that is cut off names no master');
  });
}

t.test('ioredis with failoverDetector survives the election that it waits for', async (t) => {
  const cluster = await startCluster(t, KEYSPACES.raft);
  const options = { name: 'mymaster', failoverDetector: true, sentinelReconnectStrategy: () => null };
  const ioredis = new Redis({ ...options, sentinels: cluster.sentinels }).on('error', () => undefined);
  t.teardown(() => ioredis.disconnect());
  await new Promise((resolve) => ioredis.once('failoverSubscribed', resolve));
  const master = portOf(await ioredis.info('server'));
  const resubscribed = new Promise((resolve, reject) =>
    ioredis.once('failoverSubscribed', resolve).once('end', reject),
  );
  await Promise.all([cluster.stop(master), resubscribed]);
  t.equal(await retryUntil('a write', () => ioredis.set('after', 'moved')), 'OK');
});

t.test('ioredis with failoverDetector leaves a master that hangs', async (t) => {
  const cluster = await TestCluster.start(t);
  const leader = await cluster.leader();
  const sentinels = cluster.members.map(({ host, redisPort }) => ({ host, port: redisPort }));
  const options = {
    name: 'mymaster',
    failoverDetector: true,
    sentinelCommandTimeout: 5000,
    sentinelReconnectStrategy: () => null,
  };
  const ioredis = new Redis({ ...options, sentinels }).on('error', () => undefined);
  t.teardown(() => ioredis.disconnect());
  await new Promise((resolve) => ioredis.once('failoverSubscribed', resolve));
  t.equal(portOf(await ioredis.info('server')), leader.redisPort);
  leader.process.pause();
  t.equal(await ioredis.set('after', 'moved'), 'OK');
});
