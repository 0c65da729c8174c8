import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { RaftMember } from '../../../src/replica/groups/raft/member.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { exactly } from '../../fixtures/patterns.js';

t.test('leader() is a node that runs, and a client goes on, whichever node was closed', async (t) => {
  await using cluster = await createCluster();
  using client = cluster.client();
  const first = await cluster.leader();
  await client.put('x', '1');
  await first.close();
  const next = await cluster.leader();
  t.not(next, first);
  using direct = cluster.client(next);
  await direct.put('x', '2');
  t.equal((await client.get('x'))?.value, '2');
  await next.close();
  const alone = cluster.nodes.find((node) => node !== first && node !== next);
  t.not(alone?.router.defaultKeyspace.leader()?.isSelf, true, 'one of three cannot lead');
});

t.test('a busy machine may stop the thread of all replicas: their leader stays', async (t) => {
  await using cluster = await createCluster();
  const [{ raft }] = (await cluster.leader()).replica.raftMembers as [RaftMember];
  using client = cluster.client();
  await client.put('x', '1');
  const { term } = raft;
  for (let at = 0; at < 5; at++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400); // Longer than any election timeout.
    await client.put('x', '2');
  }
  t.equal(raft.term, term);
});

t.test('a cluster without a leader reports that at once', async (t) => {
  const [peer, http] = await portsBelowEphemeral(2);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}` }];
  const text = JSON.stringify({ cluster: 'flat', memory: true, replicas, keyspaces: { default: { engine: 'lww' } } });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await t.rejects(cluster.leader(), { code: exactly('unsupported_by_engine') });
});

t.test('a test that moves Date.now lengthens no time to live', async (t) => {
  await using cluster = await createCluster();
  using client = cluster.client();
  const { now } = Date;
  t.teardown(() => void (Date.now = now));
  for (const stepMs of [3_600_000, -3_600_000]) {
    await client.put('before', 'v');
    Date.now = () => now() + stepMs;
    await using watch = client.watch({ key: 'brief' });
    await watch.ready;
    await client.put('long', 'v', { ttlMs: 600_000 });
    const leftMs = ((await client.get('long'))?.expiresAtMs ?? 0) - now();
    if (!t.ok(leftMs > 0 && leftMs < 610_000, `${leftMs} ms are left`)) return;
    await client.put('brief', 'v', { ttlMs: 50 });
    for await (const { changes } of watch) if (changes[0]?.type === 'expire') break;
  }
});
