import t from 'tap';
import { loadTopology } from '../../../../src/config/load.js';
import { KeyspaceBounds } from '../../../../src/replica/control/keyspace-bounds.js';
import type { KeyspaceRecord } from '../../../../src/replica/control/system/records.js';

const replicas = [{ id: 'n1', peer: '127.0.0.1:7001', http: '127.0.0.1:7002' }];
const keyspaces = { pages: { engine: 'raft', partitions: 2, maxBytes: 1000, eviction: 'allkeys-lru' } };
const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'c', memory: true, replicas, keyspaces }) });
const [config] = topology.keyspaces;
if (config === undefined) throw new Error('The topology has no keyspace');

t.test('a bound of the topology applies at once', async (t) => {
  t.same(new KeyspaceBounds(topology).ofPartition(config)(), { maxBytes: 500, policy: 'allkeys-lru' });
});

t.test('a restarted replica ignores a stored bound, which may have been raised meanwhile', async (t) => {
  const bounds = new KeyspaceBounds({ ...topology, keyspaces: [] });
  const bound = bounds.ofPartition(config);
  t.equal(bound(), null);
  bounds.followRecords([{ config: { ...config, maxBytes: 8000 } } as KeyspaceRecord]);
  t.same(bound(), { maxBytes: 4000, policy: 'allkeys-lru' });
});
