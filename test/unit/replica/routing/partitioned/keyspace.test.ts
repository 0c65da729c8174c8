import t from 'tap';
import { createPrng } from '../../../../../src/base/prng.js';
import { isLabel } from '../../../../../src/base/session-format.js';
import { connect, type KvorumClient } from '../../../../../src/client/client.js';
import { loadTopology } from '../../../../../src/config/load.js';
import { createCluster } from '../../../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../../../cluster/ports.js';
import { RawClient } from '../../../../fixtures/resp-wire.js';

const KEYSPACES = {
  default: { engine: 'raft', partitions: 8 },
  one: { engine: 'raft' },
  likes: { engine: 'lww', partitions: 8 },
};
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);

async function start() {
  const [peer, http, redis] = await portsBelowEphemeral(3);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}`, redis: `127.0.0.1:${redis}` }];
  const text = JSON.stringify({ cluster: 'partitioned', memory: true, replicas, keyspaces: KEYSPACES });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await cluster.leader();
  const client = (keyspace: string): KvorumClient => connect({ node: `http://127.0.0.1:${http}`, keyspace });
  return { cluster, client, url: `http://127.0.0.1:${http}`, redis: Number(redis) };
}

async function listed(client: KvorumClient, prefix: string): Promise<readonly string[]> {
  const found: string[] = [];
  let page = await client.scan({ prefix, limit: 3 });
  for (;;) {
    for (const { key, value } of page.items) found.push(`${key}=${value}`);
    if (page.cursor === null) return found;
    page = await client.scan({ prefix, limit: 3, cursor: page.cursor });
  }
}

t.test('eight partitions answer as one does', async (t) => {
  const { client, cluster } = await start();
  t.teardown(() => cluster.close());
  const prng = createPrng(1);
  const several = client('default');
  const one = client('one');
  const below = (count: number): number => prng.uint32() % count;
  const key = (): string => KEYS[below(KEYS.length)] ?? '';
  for (let at = 0; at < 300; at++) {
    const keys = [...new Set(Array.from({ length: 1 + below(6) }, key))];
    const [first = ''] = keys;
    const acts = [
      async (on: KvorumClient) => (await on.put(first, `v${at}`)).result,
      async (on: KvorumClient) => (await on.get(first))?.value,
      async (on: KvorumClient) => on.delete(first).then((done) => done?.result ?? null),
      async (on: KvorumClient) =>
        (await Promise.all(keys.map((name) => on.put(name, `m${at}`)))).map(({ result }) => result),
      async (on: KvorumClient) => (await on.mget(keys)).map((found) => found?.value),
      async (on: KvorumClient) => (await on.mdelete(keys.slice(1).concat('absent'))).results,
      async (on: KvorumClient) => listed(on, at % 2 === 0 ? 'k' : 'k1'),
    ];
    const act = acts[at % acts.length];
    t.strictSame(await act?.(several), await act?.(one), `step ${at}`);
  }
});

t.test('what spans partitions says that it is not atomic, and what cannot be split is refused', async (t) => {
  const { client, cluster, redis } = await start();
  t.teardown(() => cluster.close());
  const apart = [['a', '1'], ['b', '2'], ['c', '3']] as const; // prettier-ignore
  await t.rejects(client('default').mput(apart), { code: /^crosses_partitions$/ });
  t.strictSame(await client('default').mget(['a', 'b', 'c']), [null, null, null]);
  await client('default').setBound('default', { maxBytes: 1_000_000, eviction: 'allkeys-lru' });
  await t.rejects(client('default').mput(apart), { code: /^crosses_partitions$/ }, 'in a cache too');
  for (const [key, value] of apart) await client('default').put(key, value);
  t.hasStrict(await client('default').mdelete(['x', 'y', 'z']), { atomic: false });
  await client('default').setBound('default', { eviction: 'noeviction' });
  const together = await client('default').mput([['{u}a', '1'], ['{u}b', '2']]); // prettier-ignore
  t.equal(together.atomic, undefined);
  const connection = await RawClient.open(redis);
  t.teardown(() => connection.socket.destroy());
  t.matchStrict(await connection.ask('MSET', 'x', '1', 'y', '2', 'z', '3'), /^-CROSSSLOT .*\{tag\}/);
  connection.send('MSETNX x 1 y 2 z 3\r\nMSETNX {u}x 1 {u}y 2\r\nINCR n\r\nGET n\r\nDEL a b c nothing\r\nDBSIZE\r\n');
  t.matchStrict(await connection.reply(), /^-CROSSSLOT .*\{tag\}/);
  for (const reply of [':1\r\n', ':1\r\n', '$1\r\n1\r\n', ':3\r\n', ':5\r\n']) t.equal(await connection.reply(), reply);
});

t.test('a session has what it saw of each partition', async (t) => {
  const { cluster, url } = await start();
  t.teardown(() => cluster.close());
  for (const keyspace of ['default', 'likes']) {
    let session = '';
    for (const key of ['a', 'b', 'c', 'd']) {
      const headers = { 'x-kvorum-session': session };
      const answer = await fetch(`${url}/keyspaces/${keyspace}/kv/${key}`, { method: 'PUT', body: 'v', headers });
      t.equal(answer.status, 201);
      session = answer.headers.get('x-kvorum-session') ?? '';
    }
    const seen = [...(cluster.nodes[0]?.router.sessions.decode(session) ?? [])].filter(([name]) => !isLabel(name));
    // Hash slots of a to d: 15495, 3300, 7365 and 11298.
    t.strictSame(seen.map(([name]) => name).sort(), [1, 3, 5, 7].map((partition) => `${keyspace}/${partition}`)); // prettier-ignore
    const read = await fetch(`${url}/keyspaces/${keyspace}/kv/a`, { headers: { 'x-kvorum-session': session } });
    t.equal(read.status, 200);
  }
});

t.test('operators name one partition, clients do not', async (t) => {
  const { client, cluster, url } = await start();
  t.teardown(() => cluster.close());
  await client('default').put('c', 'in partition 3, which has a leader then');
  const status = async (path: string): Promise<number> => (await fetch(`${url}${path}`)).status;
  t.equal(await status('/keyspaces/default%2F3/kv/a'), 404, 'a key could be put where it does not belong');
  const moved = await fetch(`${url}/admin/transfer-leader`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ keyspace: 'default/3', target: 'n1' }),
  });
  t.matchStrict(await moved.text(), /default\/3/);
});
