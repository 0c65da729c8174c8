import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run } from './program.js';

t.test('kvorum init --anew writes a new cluster with the authority and options of the lost one', async (t) => {
  const parent = testDirectory(t);
  const cwd = join(parent, 'shop');
  const read = (path: string): string => readFileSync(join(cwd, path), 'utf8');
  await run(['init', '--hosts', 'db1,db2,db3', '--cluster', 'shop'], { cwd: parent });
  const own = '  feed: { engine: semisync, leader: n3, writeQuorum: 2 }\ntiming: { heartbeatMs: 70 }\n';
  writeFileSync(join(cwd, 'n1/kvorum.yaml'), read('n1/kvorum.yaml') + own);
  await run(['init', '--hosts', 'db4', '--add'], { cwd });
  const [authority, operator] = [read('ca/ca.crt'), read('clients/operator.crt')];

  const anew = await run(['init', '--hosts', 'db1,db2,db4', '--anew'], { cwd });
  t.matchStrict(anew, {
    exit: 0,
    stdout: exactly('n5  for db1\nn6  for db2\nn7  for db4\n'),
    stderr: /kvorum restore/,
  });
  t.strictSame([read('ca/ca.crt'), read('n7/ca.crt'), read('clients/operator.crt')], [authority, authority, operator]);
  t.strictSame([existsSync(join(cwd, 'n4')), existsSync(join(cwd, 'lost/n4/n4.key'))], [false, true]);
  for (const id of ['.', 'n5', 'n7']) {
    const { topology } = loadTopology({ file: join(cwd, id, 'kvorum.yaml') });
    const replicas = topology.replicas.map(({ id, joining, peer }) => `${id} ${peer.advertise.port} ${joining}`);
    t.strictSame(replicas, ['n5 7101 false', 'n6 7101 false', 'n7 7101 false'], id);
    if (id === '.') continue;
    t.hasStrict(topology, {
      local: [id],
      timing: { heartbeatMs: 70 },
      keyspaces: [{}, { leader: 'n5', writeQuorum: 2 }],
    });
  }
  t.hasStrict(await run(['init', '--hosts', 'db8', '--add'], { cwd }), { exit: 0, stdout: 'n8  for db8\n' });
});

t.test('kvorum init offers lease reads, and the folders of later hosts keep them', async (t) => {
  const parent = testDirectory(t);
  const readsOf = (folder: string): unknown =>
    loadTopology({ file: join(parent, folder, 'kvorum.yaml') }).topology.keyspaces[0]?.reads;
  const init = (...args: string[]) => run(['init', '--hosts', 'db1,db2,db3', '--cluster', ...args], { cwd: parent });
  t.matchStrict(await init('plain'), { exit: 0, stderr: /--lease-reads.*\n.*clocks.*paused/ });
  t.matchStrict(await init('fast', '--lease-reads'), { exit: 0, stderr: /under a lease.*\n.*clocks.*paused/ });
  await init('wide', '--lease-reads', '--replicas-per-host', '2');
  await run(['init', '--hosts', 'db4', '--add'], { cwd: join(parent, 'fast') });
  t.strictSame(['plain/n1', 'fast/n1', 'fast/n4', 'wide/n1'].map(readsOf), ['linearizable', 'lease', 'lease', 'lease']);
});
