import t from 'tap';
import { parseDocument } from 'yaml';
import { currentEntries, entriesIn, relisted, type Entry } from '../../../src/cli/replica-list.js';
import { loadTopology } from '../../../src/config/load.js';
import { memberView, membersView } from '../client/members-view.js';

const entry = (n: number): Entry => ({ id: `n${n}`, peer: `127.0.0.${n}:7101` });

t.test('entries follow the cluster, and keep what it cannot know', async (t) => {
  const tunnelled = { ...entry(1), http: 'localhost:9000' };
  const members = [
    memberView('n1', { peer: '127.0.0.1:7101', http: 'https://db1:8101' }),
    memberView('n2', { role: 'removed' }),
    memberView('n3', { peer: 'moved:7101', http: 'https://moved:8101' }),
    memberView('n5', { peer: 'db5:7101' }),
  ];
  t.strictSame(currentEntries([tunnelled, entry(2), entry(3), entry(4)], membersView({ members })), [
    tunnelled,
    { id: 'n3', peer: 'moved:7101', http: 'moved:8101' },
    entry(4),
    { id: 'n5', joining: true, peer: 'db5:7101' },
  ]);
});

t.test('a region that no topology can name is left out', async (t) => {
  for (const region of ['eu.west', 'eu west', 'eu\n', '']) {
    const members = [
      memberView('n2', { peer: 'db2:7101', region }),
      memberView('n3', { peer: 'db3:7101', region: 'eu' }),
    ];
    t.strictSame(currentEntries([], membersView({ members })), [
      { id: 'n2', joining: true, peer: 'db2:7101' },
      { id: 'n3', joining: true, peer: 'db3:7101', region: 'eu' },
    ]);
  }
});

t.test('a successor keeps the address of an unreachable member', async (t) => {
  const successor = { id: 'n4', peer: 'db3:7101' };
  const members = [memberView('n3', { peer: 'db3:7101', connected: false })];
  t.strictSame(currentEntries([successor], membersView({ members })), [successor]);
});

t.test('a shorter list leaves a valid topology, whose remaining founder cannot found a cluster', async (t) => {
  for (const keyspace of [
    'engine: raft',
    'engine: semisync, leader: n1, writeQuorum: 2',
    'engine: raft, replicationFactor: 3',
  ]) {
    const text = `cluster: shop # ours\nreplicas: ${JSON.stringify([1, 2, 3].map(entry))}\nkeyspaces: { default: { ${keyspace} } }`;
    const document = relisted(parseDocument(text), [entry(3), { ...entry(1), id: 'n4', joining: true }]);
    t.ok(
      loadTopology({ text: document.toString() }).topology.replicas.every(({ joining }) => joining),
      keyspace,
    );
    t.hasStrict(entriesIn(document), [{ id: 'n3' }, { id: 'n4' }]);
    t.matchStrict(document.toString(), /# ours/);
  }
});
