import { join } from 'node:path';
import t, { type Test } from 'tap';
import { run, type Outcome } from '../../cli/program.js';
import { exactly } from '../../fixtures/patterns.js';
import { PATIENCE_MS, retryUntil } from '../../fixtures/until.js';
import type { TestCluster } from '../test-cluster.js';
import { RepairingCluster } from './repairing-cluster.js';

const PLACED = { partitions: 2, replicationFactor: 3 };
const KEYSPACES = {
  default: { engine: 'raft', ...PLACED },
  feed: { engine: 'semisync', promotion: 'manual', ...PLACED },
  news: { engine: 'semisync', ...PLACED },
  likes: { engine: 'lww', reads: 'quorum', writes: 'quorum', ...PLACED },
};

function kvorum(cluster: TestCluster, id: string, ...args: string[]): Promise<Outcome> {
  return run([...args, '--node', cluster.url(id)]);
}

async function holdersOf(cluster: TestCluster, id: string, keyspace: string): Promise<readonly (readonly string[])[]> {
  const [placement] = await cluster.client(id).placement(keyspace);
  return placement?.partitions.map(({ replicas }) => replicas) ?? [];
}

/** Recovers until no replica fails a check: the partitions are reported one by one. */
function recoverAll(cluster: TestCluster, ids: readonly string[], lost: readonly string[] = []): Promise<boolean> {
  return retryUntil(
    'the recovery',
    async () => {
      const client = cluster.client(ids[0] ?? '');
      await client.recoverPartitions({ lost });
      for (const id of ids) {
        const { not_ready: failed } = await cluster.status(id);
        if (failed.length > 0) throw new Error(`${id}: ${JSON.stringify(failed)}`);
      }
      return (await client.rebalanceProgress()).done;
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
}

/** Starts five replicas, and lets every holder have all writes, so that any survivor must keep them. */
async function start(t: Test, keyspaces: object): Promise<RepairingCluster> {
  const repairing = await RepairingCluster.start(t, keyspaces, {}, 5, 'this thread');
  await repairing.write('n1');
  const { cluster } = repairing;
  await retryUntil(
    'equal copies',
    async () => {
      const samples = await Promise.all(cluster.ids.map((id) => cluster.ask(id, 'GET', '/admin/sample')));
      const members = samples.flatMap(({ body }) => body['members'] as { keyspace: string; keys: number }[]);
      return members.reduce((sum, { keys }) => sum + keys, 0) === 3 * 8 * Object.keys(keyspaces).length;
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
  return repairing;
}

t.test('two of five replicas lose their disks, and their common partitions go on from the survivor', async (t) => {
  const repairing = await start(t, KEYSPACES);
  const { cluster } = repairing;
  const [[first = '', second = '', survivor = ''] = []] = await holdersOf(cluster, 'n1', 'default');
  const session = cluster.client(survivor);
  await session.get('k0');
  for (const id of [first, second]) await cluster.kill(id);
  for (const id of [first, second]) cluster.wipe(id);
  for (const id of [first, second]) await cluster.start(id);

  const way = /partitions failed: default\/0.* `kvorum keyspace recover` continues from .*may lack the latest writes/;
  t.notMatch(await repairing.readyzMatches(survivor, way), /~/, 'no internal name');
  const doctor = await kvorum(cluster, survivor, 'doctor');
  t.matchStrict(doctor, {
    exit: 9,
    stdout: /^replica .*\ncluster +partitions_unavailable .*`kvorum keyspace recover --node \S+`/,
  });
  t.notMatch(doctor.stdout, /--write-quorum 0/, 'no second remedy');
  const plan = await kvorum(cluster, survivor, 'keyspace', 'recover', 'default', '--plan');
  t.matchStrict(plan, {
    exit: 0,
    stdout: new RegExp(`default/0 +raft +${survivor} `),
    stderr: /Lost: the writes to default\/0/,
  });
  await repairing.readyzMatches(survivor, way);

  t.matchStrict(await kvorum(cluster, survivor, 'keyspace', 'recover', 'default'), {
    exit: 0,
    stdout: /recovered default\/0/,
  });
  await recoverAll(cluster, [survivor, ...cluster.ids]);
  await t.rejects(session.get('k0'), { code: exactly('causal_history_lost') }, 'revisions may have been used again');
  for (const name of Object.keys(KEYSPACES))
    t.strictSame(
      (await holdersOf(cluster, survivor, name)).map(({ length }) => length),
      [3, 3],
      name,
    );

  await repairing.write(first);
  await cluster.stopAll('kill');
  await cluster.startAll();
  for (const id of cluster.ids) t.strictSame(await repairing.wrongAt(id), [], `${id} has every write`);
});

for (const engine of ['raft', 'semisync']) {
  t.test(
    `holders of a ${engine} partition that are down are given up only by name, and do no harm when they return`,
    async (t) => {
      const repairing = await start(t, { default: { engine, replicationFactor: 3 } });
      const { cluster } = repairing;
      const [holders = []] = await holdersOf(cluster, 'n1', 'default');
      const [survivor = '', ...down] = holders.toSorted();
      for (const id of down) await cluster.kill(id);
      const up = cluster.ids.filter((id) => !down.includes(id));
      const client = cluster.client(survivor);
      await retryUntil('the diagnosis', async () => (await client.recoverPartitions()).length > 0, {
        timeoutMs: 2 * PATIENCE_MS,
      });
      const refused = await kvorum(cluster, survivor, 'keyspace', 'recover');
      t.matchStrict(
        refused.stderr,
        new RegExp(`Not recovered: default/0. Start ${down.join(', ')}`.replace(/n\d/g, 'n\\d')),
      );
      t.not(refused.exit, 0);
      await t.rejects(client.recoverPartitions({ lost: [survivor] }), { code: exactly('bad_request') });
      await t.rejects(client.recoverPartitions({ lost: ['n9'] }), { code: exactly('unknown_replica') });

      t.hasStrict(await client.recoverPartitions({ lost: down }), [{ partition: 0, survivors: [survivor] }]);
      await recoverAll(cluster, up, down);
      await repairing.write(survivor);
      t.strictSame((await holdersOf(cluster, survivor, 'default'))[0]?.toSorted(), up);

      await cluster.startAll();
      await retryUntil(
        'the end of the old group',
        () => down.every((id) => cluster.node(id).replica.members.size === 1),
        { timeoutMs: 2 * PATIENCE_MS },
      );
      for (const id of cluster.ids) t.strictSame(await repairing.wrongAt(id), [], `${id} has every write`);
    },
  );
}

t.test('kvorum recover names the partitions that it gives up, which are reported until they start empty', async (t) => {
  const placed = { partitions: 4, replicationFactor: 1 };
  const keyspaces = {
    default: { engine: 'raft', ...placed, replicationFactor: 2 },
    feed: { engine: 'semisync', ...placed, replicationFactor: 2 },
    likes: { engine: 'lww', ...placed },
  };
  const repairing = await RepairingCluster.start(t, keyspaces, {}, 3, 'this thread');
  const { cluster } = repairing;
  await repairing.write('n1');
  const missing: string[] = [];
  for (const name of Object.keys(keyspaces)) {
    for (const [partition, holders] of (await holdersOf(cluster, 'n1', name)).entries())
      if (!holders.includes('n1')) missing.push(`${name}/${partition}`);
  }
  await cluster.stopAll('kill');
  const { stderr, stdout } = await run(['recover', join(cluster.dataDir, 'n1'), '--yes']);
  for (const name of missing) t.matchStrict(stderr, new RegExp(`^ +${name} +n[23]`, 'm'), name);
  t.matchStrict(stdout, /kvorum keyspace recover/);
  t.notMatch(stdout, /~/, 'no internal name');

  await cluster.start('n1');
  await repairing.readyzMatches('n1', /partitions failed: .*`kvorum keyspace recover` starts .* empty/);
  t.matchStrict(await kvorum(cluster, 'n1', 'doctor'), { exit: 9, stdout: /partitions_unavailable[^]*copies_missing/ });
  const plans = await cluster.client('n1').recoverPartitions();
  t.strictSame(plans.map(({ keyspace, partition }) => `${keyspace}/${partition}`).sort(), missing.sort());
  await cluster.ready(['n1']);
  const lost = await repairing.wrongAt('n1');
  t.ok(lost.length > 0 && lost.every((text) => text.includes('key_not_found')), lost.join());
  await repairing.write('n1');
  await cluster.kill('n1');
  await cluster.start('n1');
  await cluster.ready(['n1']);
  t.equal((await repairing.wrongAt('n1')).length, lost.length, 'the new writes are kept');
});
