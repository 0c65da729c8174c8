import { EventEmitter, once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const KEYSPACES = {
  default: { engine: 'raft' },
  semisync: { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true },
  lww: { engine: 'lww' },
  causal: { engine: 'causal' },
};

t.test('a running replica replaces its IDENTITY and its whole WAL from memory, in every engine', async (t) => {
  const dataDir = testDirectory(t);
  const [peer, http] = (await portsBelowEphemeral(2)).map((port) => `127.0.0.1:${port}`);
  const text = JSON.stringify({
    cluster: 'scrub',
    dataDir,
    replicas: [{ id: 'n1', peer, http }],
    keyspaces: KEYSPACES,
  });
  const { topology } = loadTopology({ text });
  const events = new EventEmitter();
  const logger = {
    ...silentLogger,
    warn: (event: string, fields?: object) => void events.emit(event, fields),
    info: (event: string) => void events.emit(event),
    child: () => logger,
  };
  const repaired = async (): Promise<string> => {
    const [{ file }] = (await once(events, 'damage_repaired')) as [{ file: string }];
    return basename(file);
  };
  const clients = Object.keys(KEYSPACES).map((keyspace) => connect({ node: `http://${http}`, keyspace }));
  const recorded = once(events, 'history_recorded');
  const first = await createCluster({ topology, logger });
  for (const client of clients) await client.put('before', 'kept');
  await recorded; // Recording the history id writes IDENTITY anew, which would hide the deletion.
  rmSync(join(dataDir, 'n1', 'IDENTITY'));
  t.equal(await repaired(), 'IDENTITY');
  const segments = readdirSync(join(dataDir, 'n1', 'log')).filter((name) => name.startsWith('segment-'));
  rmSync(join(dataDir, 'n1', 'log'), { recursive: true });
  for (const client of clients) await client.put('meanwhile', 'kept');
  t.matchStrict(await repaired(), /^segment-/);
  const counted = new RegExp(`kvorum_scrub_damage_total\\{.*kind="segment".*\\} ${segments.length}\n`);
  t.matchStrict(await (await fetch(`http://${http}/metrics`)).text(), counted);
  await first.close();
  t.matchStrict(readdirSync(join(dataDir, 'n1', 'log')), [/^newest-/, /^segment-/]);
  await using again = await createCluster({ topology });
  await again.leader();
  for (const client of clients)
    t.hasStrict(await client.mget(['before', 'meanwhile']), [{ value: 'kept' }, { value: 'kept' }]);
});
