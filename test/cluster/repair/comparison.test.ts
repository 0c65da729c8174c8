import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { groupId } from '../../../src/base/brand.js';
import { connect } from '../../../src/client/index.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster, type Cluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { isLeaderless } from '../../../src/replica/groups/any-member.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil, until } from '../../fixtures/until.js';
import { portsBelowEphemeral } from '../ports.js';

const KEYSPACES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 1 },
  likes: { engine: 'lww' },
  carts: { engine: 'causal' },
};
const NAMES = Object.keys(KEYSPACES);

async function start(t: Test, count: number, auto: boolean): Promise<Cluster> {
  const addresses = (await portsBelowEphemeral(2 * count)).map((port) => `127.0.0.1:${port}`);
  const text = JSON.stringify({
    cluster: 'compared',
    dataDir: testDirectory(t),
    replicas: Array.from({ length: count }, (_, at) => ({
      id: `n${at + 1}`,
      peer: addresses[2 * at],
      http: addresses[2 * at + 1],
    })),
    keyspaces: KEYSPACES,
    timing: CALM,
    storage: { fsync: false },
    repair: { auto, scrubRateBytes: 1024 ** 3 },
  });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await untilReady(cluster.nodes);
  if (auto) await until('feature level 3', () => cluster.nodes.every(({ replica }) => replica.repair.isOn));
  for (const keyspace of NAMES) {
    await put(cluster, keyspace, 'key', 'value');
    await retryUntil('replication', () => cluster.nodes.every((node) => valueAt(node, keyspace) === 'value'));
  }
  return cluster;
}

async function put({ nodes }: Cluster, keyspace: string, key: string, value: string): Promise<void> {
  const client = connect({ nodes: nodes.flatMap(({ endpoints }) => endpoints.http ?? []), keyspace });
  await retryUntil('a write', () => client.put(key, value)).finally(() => client.close());
}

/** The bytes in the replica's memory. */
function bytesAt({ replica }: ReplicaNode, keyspace: string): Uint8Array | undefined {
  const item = replica.member(groupId(keyspace, 0)).reader.get('key');
  return item?.source.subarray(item.start, item.end);
}

function valueAt(node: ReplicaNode, keyspace: string): string {
  return new TextDecoder().decode(bytesAt(node, keyspace));
}

function flip(node: ReplicaNode, keyspace: string): void {
  assertDefined(bytesAt(node, keyspace), 'the key exists')[0] = 'V'.charCodeAt(0);
}

function coordinates({ id, replica }: ReplicaNode, keyspace: string): boolean {
  const member = replica.member(groupId(keyspace, 0));
  return isLeaderless(member) ? id === 'n1' : member.core?.role === 'leader';
}

async function textOf({ endpoints }: ReplicaNode, path: string): Promise<string> {
  return (await fetch(`${endpoints.http}${path}`)).text();
}

t.test(
  'a changed byte at a follower or at the leader is found and rebuilt under writes, in every engine',
  async (t) => {
    await using cluster = await start(t, 3, true);
    const { nodes } = cluster;
    const statuses = () => nodes.map(({ replica }) => replica.repair.status());
    let rebuilds = 0;
    for (const leads of [false, true]) {
      for (const keyspace of NAMES)
        flip(await retryUntil('a member', () => nodes.find((node) => coordinates(node, keyspace) === leads)), keyspace);
      rebuilds += NAMES.length;
      await retryUntil('the rebuilds', async () => {
        for (const keyspace of NAMES) await put(cluster, keyspace, 'busy', String(performance.now()));
        return statuses().reduce((sum, { rebuilt }) => sum + rebuilt, 0) === rebuilds;
      });
      for (const keyspace of NAMES) for (const node of nodes) t.equal(valueAt(node, keyspace), 'value', keyspace);
      for (const status of statuses())
        t.strictSame([status.damaged, status.differing, status.rebuilding], [[], [], []]);
    }
  },
);

t.test('without repair.auto the minority is only reported, also in an idle cluster', async (t) => {
  await using cluster = await start(t, 3, false);
  const node = await retryUntil('a follower', () => cluster.nodes.find((each) => !coordinates(each, 'default')));
  flip(node, 'default');
  const damage = await retryUntil('the damage', () => node.replica.repair.status().damaged[0]);
  t.matchStrict(damage, {
    group: exactly('default/0'),
    isRepaired: false,
    detail: /^Its data differs from that of n\d, n\d at log index \d+$/,
  });
});

t.test('two copies that differ raise an alert, which ends when they agree again', async (t) => {
  await using cluster = await start(t, 2, true);
  const { nodes } = cluster;
  const differ = (count: number) => nodes.every(({ replica }) => replica.repair.status().differing.length === count);
  for (const keyspace of NAMES) flip(nodes[1] as ReplicaNode, keyspace);
  await retryUntil('the differences', () => differ(NAMES.length));
  for (const node of nodes) {
    const metrics = await textOf(node, '/metrics');
    t.matchStrict(metrics, /kvorum_warning\{.*copies_differ.*\} 1/);
    for (const name of NAMES)
      t.matchStrict(metrics, new RegExp(`kvorum_integrity_mismatch_total\\{.*"${name}".*\\} [1-9]`));
    t.strictSame(node.replica.repair.status().damaged, []);
  }
  for (const keyspace of NAMES) await put(cluster, keyspace, 'key', 'another');
  await retryUntil('the end of the warnings', () => differ(0));
});
