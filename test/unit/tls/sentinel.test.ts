import { Redis } from 'ioredis';
import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';

t.test('ioredis finds the master over TLS with the options of docs/queues.md', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const [peer = 0, redis = 0] = await portsBelowEphemeral(2);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, redis: `127.0.0.1:${redis}` }];
  const text = JSON.stringify({ cluster: 'shop', memory: true, replicas, tls: authority.files('n1') });
  await using _cluster = await createCluster({ topology: loadTopology({ text }).topology });

  const tls = { ca: authority.pem };
  const sentinels = [{ host: '127.0.0.1', port: redis }];
  const client = new Redis({ sentinels, name: 'mymaster', sentinelTLS: tls, enableTLSForSentinelMode: true, tls });
  try {
    await client.rpush('jobs', 'paint');
    t.strictSame(await client.blpop('jobs', 0), ['jobs', 'paint']);
    t.matchStrict(client.stream, { encrypted: true });
  } finally {
    client.disconnect();
  }
});
