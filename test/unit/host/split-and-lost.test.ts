import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

const KEYS = Array.from({ length: 100 }, (_, at) => `k${at}`);

function clientOf({ endpoints }: ReplicaNode): KvorumClient {
  return connect({ node: endpoints.http ?? '' });
}

for (const isHeld of [false, true]) {
  const when = isHeld ? 'writes are held back' : 'it copies its data';
  t.test(`a replica that ends during a split, while ${when}, has everything when it is back`, async (t) => {
    const ports = await portsBelowEphemeral(6);
    const replicas = [0, 1, 2].map((at) => ({
      id: `n${at + 1}`,
      peer: `127.0.0.1:${ports[2 * at]}`,
      http: `127.0.0.1:${ports[2 * at + 1]}`,
    }));
    const text = JSON.stringify({
      cluster: 'split',
      dataDir: testDirectory(t),
      replicas,
      keyspaces: { default: { engine: 'raft' } },
    });
    const { topology } = loadTopology({ text });
    const cluster = await createCluster({ topology });
    const [first, , third] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
    const client = clientOf(first);
    const write = (key: string, value: string): Promise<unknown> =>
      retryUntil(`${key} is written`, () => client.put(key, value));
    for (const key of KEYS) await write(key, 'old');
    const split = client.splitKeyspace('default');
    await retryUntil('the split has come so far', () => {
      const record = first.replica.system?.records[0];
      return record !== undefined && (!isHeld || record.splitting?.isHeld !== false);
    });
    await third.close();
    for (const key of KEYS.slice(50)) await write(key, 'new');
    t.matchStrict(await split, { partitions: 2 });
    await cluster.close();

    await using again = await createCluster({ topology });
    const reader = clientOf(again.nodes[2] as ReplicaNode);
    const expected = KEYS.map((_, at) => (at < 50 ? 'old' : 'new'));
    await retryUntil('it has everything', async () => {
      const items = await reader.mget(KEYS, { consistency: 'one' });
      return items.every((item, at) => item?.value === expected[at]);
    });
  });
}
