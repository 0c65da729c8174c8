/** Caching clients and INFO at every replica, whichever partitions it holds. `!k` is an invalidation of k. */
import { once } from 'node:events';
import t from 'tap';
import { IS_LONG } from '../../../fixtures/effort.js';
import type { VirtualNode } from '../../../fixtures/virtual-cluster.js';
import { connectTo, startVirtualRedis } from '../../../fixtures/virtual-redis.js';

/** Sends a pipeline, and returns all that has arrived up to the packet with its last reply. */
type Ask = (pipeline: string) => Promise<string>;

function open(node: VirtualNode): Ask {
  const socket = connectTo(node);
  return async (pipeline) => {
    const commands = pipeline.split('; ');
    const received: string[] = [];
    socket.take();
    socket.send(...commands);
    while (received.filter((each) => !each.startsWith('!')).length < commands.length) {
      await once(socket, 'written');
      received.push(...socket.take());
    }
    return received.join(', ');
  };
}

const PLACED = { partitions: 4, replicationFactor: 1 };
const BLIND = [
  ['SET k 0', 'SET k 1'],
  ['SET k 0', 'SET k 1 EX 99'],
  ['SET k 0', 'DEL k a b c'],
];
const CALLS = [
  ...BLIND,
  ['SET k 0', 'INCR k'],
  ['SET k 0', 'MSET {k}a 1 {k}b 1 k 1'],
  ['DEL k', 'HSET k f v'],
  ['SET k 0', 'MULTI; SET k 1; EXEC'],
  ['SET k 0', "EVAL redis.call('SET','k',1) 1 {k}declared"],
  ['SET k 0', 'FLUSHDB'],
];
const ORDERED = [
  ...CALLS,
  ['SET k 0', "EVAL redis.call('SET','k',1)error('late') 1 k"],
  ['SET {k}from 1', 'RENAME {k}from k'],
  ['DEL k; RPUSH k 1', 'BLPOP k 0'],
  ['SELECT 1; DEL k; SELECT 0; SET k 0', 'MOVE k 1'],
  ['SELECT 1; SET a 1; SELECT 0', 'SELECT 1; COPY a k DB 0 REPLACE; SELECT 0'],
];
const KEYSPACES = [
  [{ engine: 'lww', ...PLACED }, BLIND],
  [{ engine: 'causal' }, BLIND],
  [PLACED, ORDERED],
  [{}, ORDERED],
  [{ partitions: 4 }, ORDERED],
  [{ ...PLACED, replicationFactor: 2 }, ORDERED],
  [{ engine: 'semisync', writeQuorum: 1, leader: 'n1', partitions: 4 }, ORDERED],
  [{ engine: 'lww' }, BLIND],
  [{ engine: 'lww', conflicts: 'merge', ...PLACED, replicationFactor: 2 }, CALLS],
] as const;

for (const [keyspace, writes] of IS_LONG ? KEYSPACES : KEYSPACES.slice(0, 1)) {
  t.test(JSON.stringify(keyspace), async (t) => {
    const { cluster, nodes, sleep } = await startVirtualRedis(t, {
      replicas: 3,
      keyspaces: { default: keyspace, other: {} },
    });
    const writer = open(cluster.node('n1'));
    await writer('SET a 1; SET b 2 EX 1000; SET c 3; SET d 4');
    await sleep(1000);
    for (const node of nodes)
      t.matchStrict(await open(node)('INFO'), /db0:keys=4,expires=1,avg_ttl=99\d{4}$/, `the first INFO at ${node.id}`);

    for (const node of nodes) {
      const ask = open(node);
      await ask('HELLO 3; CLIENT TRACKING ON OPTIN; MGET a b c');
      await sleep(1000);
      t.matchStrict(await ask('CLIENT CACHING YES; MULTI; PTTL b; GET b; EXEC'), /, \*2 :9\d{5} 2$/, 'DoCache');
      const several = 'MULTI; PTTL a; PTTL b; PTTL c; MGET a b c; EXEC';
      t.matchStrict(await ask(`CLIENT CACHING YES; ${several}`), /, \*4 :-1 :9\d{5} :-1 \*3 1 2 3$/, 'of MGET');
      t.equal(await ask('SET a 1'), '+OK, !a');
      t.matchStrict(await ask('SET d 5; MULTI; GET d; EXEC; SET d 4'), /, \*1 5, \+OK$/, 'in program order');
      t.matchStrict(await ask('MULTI; GET a; GET b; EXEC'), 'partitions' in keyspace ? /-CROSSSLOT/ : /\*2 1 2$/);
    }

    const missed: string[] = [];
    for (const node of nodes) {
      for (const mode of ['ON', 'ON BCAST PREFIX k']) {
        const ask = open(node);
        await ask(`HELLO 3; CLIENT TRACKING ${mode}`);
        for (const [before, write] of writes) {
          await ask(String(before));
          await sleep(250);
          await ask('EXISTS k');
          const received = await ask(String(write));
          if (!/!(k|all)/.test(received)) missed.push(`${node.id}, ${mode}, ${write}: ${received}`);
        }
        await ask('QUIT');
      }
    }
    t.strictSame(missed, [], 'an own write is invalidated with its reply');
  });
}

t.test('INFO estimates a large placed database, counts it, and outlasts a holder', async (t) => {
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 3, keyspaces: { default: PLACED } });
  const [writer, ...readers] = [open(cluster.node('n1')), open(cluster.node('n2')), open(cluster.node('n3'))] as const;
  const fill = (name: string, count: number, options = ''): Promise<string> =>
    writer(`EVAL for\ti=1,${count}\tdo\tredis.call('SET',KEYS[1]..i,1${options})end 1 {k}${name}`);
  const expect = async (line: RegExp, message: string): Promise<void> => {
    for (const ask of readers) t.matchStrict(await ask('INFO keyspace'), line, message);
  };
  await fill('a', 6000, ",'EX',999");
  await fill('b', 2000);
  await expect(/keys=8000,expires=[68]000,avg_ttl=99\d{4}$/, 'at once');
  await sleep(1000);
  await expect(/keys=8000,expires=6000,/, 'after all pages');
  await writer('FLUSHDB');
  await fill('c', 5100);
  await expect(/keys=5100,expires=0,avg_ttl=0$/, 'after a flush');
  for (const id of cluster.ids) cluster.isolate(id);
  await expect(/keys=5100,expires=0,avg_ttl=0$/, 'without peers');
});

t.test('a semisync follower serves DoCache after READONLY, and INFO dates the loss of its master', async (t) => {
  const keyspaces = { default: { engine: 'semisync', leader: 'n1', writeQuorum: 1 } };
  const { cluster, sleep } = await startVirtualRedis(t, { replicas: 2, keyspaces });
  await open(cluster.node('n1'))('HSET k f v');
  await sleep(1000);
  const ask = open(cluster.node('n2'));
  t.matchStrict(await ask('READONLY; MULTI; PTTL k; HGET k f; EXEC'), /\*2 :-1 v$/);
  t.matchStrict(await ask('MULTI; PTTL k; DEL k; EXEC'), /-READONLY/);
  await cluster.stop('n1');
  await cluster.until('a lost master', async () => (await ask('INFO replication')).includes('link_status:down'));
  await sleep(3000);
  t.matchStrict(await ask('INFO replication'), /master_link_down_since_seconds:3 /, "Datadog's check needs this field");
});

t.test('a restart repeats no client id', async (t) => {
  const { cluster } = await startVirtualRedis(t);
  const id = (await open(cluster.node('n1'))('CLIENT ID')).slice(1);
  t.matchStrict(id, /^\d{14}$/);
  t.equal(await open(await cluster.restart('n1'))(`CLIENT KILL ID ${id} SKIPME no`), ':0');
});

t.test('OBJECT FREQ does not deny an LFU policy', async (t) => {
  const keyspaces = { default: { maxBytes: 1_000_000, eviction: 'allkeys-lfu' }, other: {} };
  const ask = open((await startVirtualRedis(t, { keyspaces })).cluster.node('n1'));
  for (const request of ['OBJECT FREQ k', 'MULTI; OBJECT FREQ k; EXEC', "EVAL redis.call('OBJECT','FREQ','k') 0"]) {
    t.matchStrict(await ask(`SELECT 0; SET k v; ${request}`), /-ERR OBJECT FREQ is not offered: allkeys-lfu/, request);
    t.matchStrict(await ask(`SELECT 1; SET k v; ${request}`), /-ERR An LFU maxmemory policy is not selected/);
  }
});
