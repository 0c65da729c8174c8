import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import t from 'tap';
import { run } from '../cli/program.js';
import { PATIENCE_MS } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

const JOINING = ['n3', 'n4', 'n5'];
const OPTIONS = {
  hosts: 'this thread',
  replicas: [{ id: 'n1' }, { id: 'n2' }, ...JOINING.map((id) => ({ id, joining: true }))],
  settings: { keyspaces: { default: { engine: 'raft' }, feed: { engine: 'semisync' } } },
} as const;
const KEYSPACES = ['default', 'feed', 'created'];

for (const [survivor, who] of [
  ['n1', 'a founder'],
  ['n3', 'a replica that has joined'],
] as const) {
  t.test(`after membership changes, a cluster grows again from ${who}`, async (t) => {
    const cluster = await TestCluster.start(t, OPTIONS);
    const add = async (id: string, asked: string): Promise<void> => {
      await cluster.start(id);
      await cluster.client(asked).addMember({ id }, { promote: true, timeoutMs: PATIENCE_MS });
      await cluster.ready([asked, id]);
    };
    await add('n3', 'n1');
    await cluster.client('n1').createKeyspace('created');
    await add('n4', 'n1');
    for (const keyspace of KEYSPACES) {
      const client = cluster.client(survivor, { keyspace });
      // The log then needs several appends, so a new replica acts on the memberships from before the recovery.
      for (let at = 0; at < 12; at++) await client.put('large', randomBytes(512 * 1024));
      await client.put('kept', keyspace);
    }
    await cluster.ready(['n1', 'n2', 'n3', 'n4']);
    const holder = cluster.client(survivor, { session: false });
    const lock = await holder.lock('held', { ttlMs: 600_000 });
    await holder.get(lock.key);
    await cluster.stopAll('kill');
    t.matchStrict(await run(['recover', join(cluster.dataDir, survivor)]), { exit: 0 });
    await cluster.start(survivor);
    await add('n5', survivor);
    t.not(await holder.get(lock.key), null);
    await lock.release();
    t.equal(await holder.get(lock.key), null, 'a lock from before the recovery can be released');
    for (const keyspace of KEYSPACES) {
      const client = cluster.client('n5', { keyspace });
      await client.put('later', '1');
      t.equal((await client.get('kept'))?.value, keyspace);
    }
  });
}

t.test('a former holder cannot release the lock of a database that the survivor had missed', async (t) => {
  const cluster = await TestCluster.start(t, { hosts: 'this thread' });
  await cluster.ready();
  await cluster.kill('n3');
  const keyspace = 'default.3';
  const lockAt = (id: string) => cluster.client(id, { keyspace, session: false }).lock('job', { ttlMs: 600_000 });
  const former = await lockAt('n1');
  const { body } = await cluster.ask('n1', 'POST', `/keyspaces/${keyspace}/kv/probe/lease`, {
    value: '',
    ttl_ms: 1000,
  });
  await cluster.stopAll('kill');
  t.matchStrict(await run(['recover', join(cluster.dataDir, 'n3')]), { exit: 0 });
  await cluster.start('n3');
  await cluster.ready(['n3']);
  const present = await lockAt('n3');
  t.ok(present.token > former.token, 'the fencing token has risen');
  const path = `/keyspaces/${keyspace}/kv/${encodeURIComponent(former.key)}`;
  const refusal = await cluster.ask('n3', 'DELETE', path, undefined, { 'x-kvorum-history': body['history'] });
  t.equal(refusal.body['code'], 'causal_history_lost');
  t.not(await cluster.client('n3', { keyspace }).get(present.key), null);
});
