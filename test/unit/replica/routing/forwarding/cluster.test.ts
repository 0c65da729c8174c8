import t, { type Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import type { GroupId, ReplicaId } from '../../../../../src/base/brand.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { isLabel } from '../../../../../src/base/session-format.js';
import { connect, type KvorumClient } from '../../../../../src/client/client.js';
import { loadTopology } from '../../../../../src/config/load.js';
import { createCluster, type Cluster } from '../../../../../src/host/cluster.js';
import type { SemisyncStatus } from '../../../../../src/engines/semisync/semisync.js';
import type { ReplicaNode } from '../../../../../src/host/node.js';
import { statusOf, transferLeader } from '../../../../../src/replica/routing/keyspace-admin.js';
import { portsBelowEphemeral } from '../../../../cluster/ports.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { forwardBetween, makeRemote, partitionOfGroup } from '../../../../fixtures/remote-keyspaces.js';
import { RawClient } from '../../../../fixtures/resp-wire.js';
import { until } from '../../../../fixtures/until.js';

const KEYSPACES = {
  default: { engine: 'semisync', leader: 'n1', writeQuorum: 1, partitions: 4, maxLagMs: 60_000 },
  one: { engine: 'raft' },
  likes: { engine: 'lww', partitions: 4 },
  solo: { engine: 'lww' },
  notes: { engine: 'causal', conflicts: 'siblings' },
};
const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);

interface Started {
  readonly cluster: Cluster;
  /** n3, which holds none of the partitions that `isRemote` names. */
  readonly far: ReplicaNode;
  readonly url: string;
}

async function start(t: Test, isRemote: (group: GroupId) => boolean): Promise<Started> {
  const ports = await portsBelowEphemeral(9);
  const replicas = ['n1', 'n2', 'n3'].map((id, at) => {
    const [peer, http, redis] = [0, 1, 2].map((which) => `127.0.0.1:${ports[3 * at + which]}`);
    return { id, peer, http, redis };
  });
  // Busy machines: no election but the first one.
  const timing = { requestTimeoutMs: 10_000, electionTimeoutMs: [4000, 6000] };
  const text = JSON.stringify({ cluster: 'forwarding', memory: true, replicas, keyspaces: KEYSPACES, timing });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  t.teardown(() => cluster.close());
  const groups = cluster.nodes.flatMap(({ router }) => router.groups).filter(({ can }) => can.order);
  await until('a leader of every group', () => groups.every((group) => group.leader() !== null));
  const led = assertDefined(cluster.nodes[0], 'n1 runs').router.groups.map((group) => () => statusOf(group).engine);
  const areReady = (): boolean => led.every((of) => !('available' in of()) || (of() as SemisyncStatus).available > 0);
  await until('followers of every group', areReady);
  const far = assertDefined(cluster.nodes[2], 'n3 runs');
  const holders = ['n2', 'n1'] as ReplicaId[];
  const forwarder = assertDefined(forwardBetween(cluster.nodes, () => holders).get(far.id), 'n3 forwards');
  makeRemote(far, forwarder, isRemote);
  return { cluster, far, url: assertDefined(far.endpoints.http, 'n3 serves HTTP') };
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

/** Does the same with partitions that n3 does not hold, and with a keyspace of one. */
async function compare(t: Test, { cluster, url }: Started, split: string, whole: string): Promise<void> {
  const prng = createPrng(1);
  const below = (count: number): number => prng.uint32() % count;
  const key = (): string => KEYS[below(KEYS.length)] ?? '';
  const several = connect({ node: url, keyspace: split });
  const one = connect({ node: assertDefined(cluster.nodes[0]?.endpoints.http, 'n1 serves HTTP'), keyspace: whole });
  for (let at = 0; at < 90; at++) {
    const keys = [...new Set(Array.from({ length: 1 + below(6) }, key))];
    const [first = ''] = keys;
    const acts: ((on: KvorumClient) => Promise<unknown>)[] = [
      async (on: KvorumClient) => (await on.put(first, `v${at}`)).result,
      async (on: KvorumClient) => (await on.get(first))?.value,
      async (on: KvorumClient) => on.delete(first).then((done) => done?.result ?? null),
      async (on: KvorumClient) => (await on.mget(keys)).map((found) => found?.value),
      async (on: KvorumClient) => listed(on, at % 2 === 0 ? 'k' : 'k1'),
    ];
    if (split === 'default') acts.push(async (on) => (await on.mdelete(keys.slice(1).concat('absent'))).results);
    const act = acts[at % acts.length];
    t.strictSame(await act?.(several), await act?.(one), `step ${at}`);
  }
}

t.test('a replica with half of the partitions answers as one that has all', async (t) => {
  await compare(t, await start(t, (group) => partitionOfGroup(group) % 2 === 1), 'likes', 'solo');
});

t.test('a replica without partitions', async (t) => {
  const started = await start(t, () => true);
  const { cluster, far, url } = started;

  await t.test('answers as one that has them', (t) => compare(t, started, 'default', 'one'));

  await t.test('speaks the Redis protocol', async (t) => {
    await fetch(`${url}/keyspaces/one/kv/mdelete`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ keys: KEYS }),
    });
    const redis = Number(assertDefined(far.endpoints.redis, 'n3 serves Redis').split(':').pop());
    const connection = await RawClient.open(redis);
    t.teardown(() => connection.socket.destroy());
    const ask = async (command: string): Promise<string> => {
      connection.send(`${command}\r\n`);
      return connection.reply();
    };
    t.equal(await ask('SELECT 1'), '+OK\r\n');
    t.equal(await ask('SET a 1'), '+OK\r\n');
    t.equal(await ask('INCRBY a 9007199254740993'), ':9007199254740994\r\n');
    t.equal(await ask('APPEND b xyz'), ':3\r\n');
    t.equal(await ask('GETSET b new'), '$3\r\nxyz\r\n');
    t.equal(await ask('MSET c 1 d 2 e 3'), '+OK\r\n');
    t.equal(await ask('MGET a nothing b'), '*3\r\n$16\r\n9007199254740994\r\n$-1\r\n$3\r\nnew\r\n');
    t.equal(await ask('DBSIZE'), ':5\r\n');
    t.equal(await ask('KEYS [a-c]'), '*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n');
    t.matchStrict(await ask('RANDOMKEY'), /^\$1\r\n[a-e]\r\n$/);
    t.equal(await ask('DEL a b nothing'), ':2\r\n');
    t.matchStrict(await ask('SCAN 0 COUNT 100'), /^\*2\r\n\$1\r\n0\r\n\*3\r\n/);
    connection.send('SET p 1\r\nSET p 2\r\nSET p 3\r\nGET p\r\n');
    for (const reply of ['+OK\r\n', '+OK\r\n', '+OK\r\n', '$1\r\n3\r\n']) t.equal(await connection.reply(), reply);
  });

  await t.test('lists all keys, also by KEYS', async (t) => {
    const client = connect({ node: url, keyspace: 'one' });
    const value = 'x'.repeat(500_000);
    for (let at = 0; at < 24; at++) await client.put(`large${at}`, value);
    const redis = Number(assertDefined(far.endpoints.redis, 'n3 serves Redis').split(':').pop());
    const connection = await RawClient.open(redis);
    t.teardown(() => connection.socket.destroy());
    connection.send('SELECT 1\r\nKEYS large*\r\n');
    t.equal(await connection.reply(), '+OK\r\n');
    const names = Array.from({ length: 24 }, (_, at) => `large${at}`);
    t.strictSame((await connection.reply()).match(/large\d+/g)?.sort(), names.sort());
    t.equal((await listed(client, 'large')).length, 24);
  });

  await t.test('puts into a session what was read and written elsewhere', async (t) => {
    const ask = async (method: string, path: string, session: string, body?: string): Promise<Response> =>
      fetch(`${url}${path}`, { method, headers: { 'x-kvorum-session': session }, ...(body !== undefined && { body }) });
    for (const [keyspace, groups] of [
      ['default', ['default/0', 'default/2', 'default/3']],
      ['likes', ['likes/0', 'likes/2', 'likes/3']],
    ] as const) {
      const prefix = `/keyspaces/${keyspace}/kv`;
      let session = '';
      for (const key of ['a', 'b', 'd']) {
        const answer = await ask('PUT', `${prefix}/${key}`, session, key);
        t.ok(answer.ok, `${keyspace}: ${await answer.text()}`);
        session = answer.headers.get('x-kvorum-session') ?? '';
      }
      const seen = new Map(
        [...(cluster.nodes[0]?.router.sessions.decode(session) ?? [])].filter(([name]) => !isLabel(name)),
      );
      t.strictSame(new Set(seen.keys()), new Set(groups));
      if (keyspace === 'default') for (const each of seen.values()) t.ok((each.epoch ?? 0) > 0, 'with its epoch');
      const read = await ask('GET', `${prefix}/a`, session);
      t.hasStrict(await read.json(), { value: 'a' });
      const listing = await ask('GET', `${prefix}?limit=10`, '');
      const read1 = cluster.nodes[0]?.router.sessions.decode(listing.headers.get('x-kvorum-session') ?? '');
      t.ok((read1?.size ?? 0) >= groups.length, 'a listing has seen all partitions');
    }
  });

  await t.test('reports the members that have a write', async (t) => {
    const path = `${url}/keyspaces/notes/kv/n`;
    const put = await fetch(`${path}?consistency=quorum`, { method: 'PUT', body: 'one' });
    t.hasStrict(await put.json(), { result: 'created', level: 'quorum', required: 2 });
    const read = await fetch(path);
    t.hasStrict(await read.json(), { value: 'one' });
    const leveled = await fetch(`${url}/kv/x?consistency=all`, { method: 'PUT', body: 'one' });
    t.hasStrict(await leveled.json(), { level: 'all', required: 3 }, 'only the leader can tell');
  });

  await t.test('names the members to operators', async (t) => {
    const [keyspace] = far.router.groups;
    await t.rejects(transferLeader(assertDefined(keyspace, 'there are groups'), null), {
      code: exactly('not_member'),
      message: exactly('n3 does not hold default/0: ask n2, n1'),
    });
  });

  await t.test('asks another member when the first one is gone', async (t) => {
    const client = connect({ node: url });
    await client.put('a', '1');
    await cluster.nodes[1]?.close();
    t.equal((await client.get('a'))?.value, '1');
  });
});
