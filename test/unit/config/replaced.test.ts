import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import type { KeyspaceConfig } from '../../../src/config/topology.js';

/** A keyspace of three replicas, of which the last `joining` have replaced initial ones. */
function keyspaceWith(joining: number, options: object): KeyspaceConfig | undefined {
  const replicas = [4, 5, 6].map((n) => ({
    id: `n${n}`,
    region: 'eu',
    peer: `127.0.0.1:710${n}`,
    joining: n > 6 - joining,
  }));
  const text = JSON.stringify({ cluster: 'shop', replicas, keyspaces: { default: options } });
  return loadTopology({ text }).topology.keyspaces[0];
}

t.test('a semisync keyspace loads after all initial replicas have been replaced', async (t) => {
  t.hasStrict(keyspaceWith(3, { engine: 'semisync' }), { leader: 'n4' });
  t.hasStrict(keyspaceWith(3, { engine: 'semisync', leader: 'n5' }), { leader: 'n5' });
  t.ok(keyspaceWith(1, { engine: 'semisync', leader: 'n1', writeQuorum: 3 }), 'options that fit former members');
  t.throws(() => keyspaceWith(0, { engine: 'semisync', leader: 'n1' }), /those are n4, n5, n6/);
});

t.test('a file with a joining replica need not list all holders of a placed keyspace', async (t) => {
  for (const joining of [1, 3]) {
    t.ok(keyspaceWith(joining, { engine: 'raft', replicationFactor: 3, leaderRegion: 'eu' }));
    t.ok(keyspaceWith(joining, { engine: 'lww', replicasPerRegion: 3 }));
    t.ok(keyspaceWith(joining, { engine: 'raft', replicationFactor: 4, leaderRegion: 'us' }));
  }
  t.throws(() => keyspaceWith(0, { engine: 'raft', replicationFactor: 4 }), /lists 3 replicas/);
});
