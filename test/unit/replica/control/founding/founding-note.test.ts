import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import type { Databases } from '../../../../../src/replica/control/catalog/databases.js';
import { loadTopology } from '../../../../../src/config/load.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { NoteFile } from '../../../../../src/host/note-file.js';
import { NoteKeeper } from '../../../../../src/replica/control/founding/note-keeper.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { grow, holds, put, start, THREE } from './declared/support.js';

const N1 = replicaId('n1');
const PAIR = [N1, replicaId('n2')];

function topologyIn(dir: string, { dataDir = 'data', joining = true, local = ['n1'], port = 1 } = {}): Topology {
  const replicas = PAIR.map((id, at) => ({ id, peer: `127.0.0.1:${port + at}`, joining: joining && at > 0 }));
  const file = join(dir, 'kvorum.yaml');
  writeFileSync(file, JSON.stringify({ cluster: 'c', dataDir, local, replicas }));
  return loadTopology({ file, workingDir: dir }).topology;
}

function keeperOf(topology: Topology): NoteKeeper {
  return new NoteKeeper(N1, topology, new NoteFile(topology, N1));
}

void t.test('an emptied founder waits for its cluster, and founds another only if all members are empty', async (t) => {
  const cluster = await grow(t);
  await put(cluster, THREE, 'default');
  await cluster.stopAll();
  await cluster.wipe('n1');
  await start(cluster, 'n1');
  await cluster.sleep(2000);
  t.matchStrict(
    cluster.node('n1').replica.admission.notBootstrapped?.message,
    /was in cluster local with n2, n3, and waits for them/,
  );
  const creation = cluster.node('n1').router.system?.create('early', {}).catch(String);
  t.matchStrict(
    await Promise.race([creation, cluster.sleep(100)]),
    /n1 has an empty data directory, but was in cluster/,
  );
  // A replica whose database numbers are claimed already skips the write that has refused the first creation.
  const system = cluster.node('n1').router.system!;
  const claims = mock.method(system.databases as Databases, 'prepare', () => Promise.resolve());
  t.matchStrict(
    await Promise.race([system.create('early', {}).catch(String), cluster.sleep(100)]),
    /has no members yet/,
  );
  claims.mock.restore();
  for (const id of ['n2', 'n3']) await start(cluster, id);
  await holds(cluster, 'n1', 'default');
  for (const id of THREE) t.equal(cluster.node(id).router.keyspace('early'), undefined, 'it records no keyspace');

  await cluster.wipe(...THREE);
  for (const id of ['n1', 'n2']) await start(cluster, id);
  await cluster.sleep(2000);
  t.notOk(cluster.node('n1').replica.admission.open, 'n3 may have its data');
  await start(cluster, 'n3');
  t.equal(await put(cluster, ['n1'], 'default'), 'n1');
  await cluster.until('the removal of the note', () => cluster.noteOf('n1').members === null);
});

void t.test('the note exists only while a bootstrap would miss a member', async (t) => {
  const dir = testDirectory(t);
  for (const options of [{ joining: false }, { local: PAIR }]) keeperOf(topologyIn(dir, options)).follow(PAIR, true, 0);
  t.strictSame(readdirSync(dir), ['kvorum.yaml'], 'founders and local replicas need none');
  const keeper = keeperOf(topologyIn(dir));
  const noted = (options = {}): unknown => new NoteFile(topologyIn(dir, options), N1).members;
  keeper.follow(PAIR, true, 0);
  keeper.follow([N1], false, 0);
  t.strictSame(noted(), ['n2'], 'a replayed membership takes nothing back');
  t.strictSame([noted({ port: 5 }), noted({ dataDir: 'other' })], [['n2'], ['n2']], 'another address, or another disk');
  t.equal(noted({ port: 5, dataDir: 'other' }), null, 'a copy for another cluster');
  writeFileSync(join(dir, 'c.n1.founded'), '{');
  t.strictSame(noted(), [], 'a damaged note still counts');
  keeper.follow([N1], true, 0);
  t.strictSame(readdirSync(dir), ['kvorum.yaml']);
});

void t.test('a founder that cannot write its note names the remedy, and tries again', async (t) => {
  const dir = testDirectory(t);
  const keeper = keeperOf(topologyIn(dir));
  const obstacle = join(dir, 'c.n1.founded.tmp');
  mkdirSync(obstacle);
  keeper.follow(PAIR, true, 0);
  t.matchStrict(keeper.risk, /^n1 cannot write .*c\.n1\.founded .* without n2\. Start it with --join/);
  rmdirSync(obstacle);
  keeper.follow(PAIR, true, 60_000);
  t.equal(keeper.risk, null);
});
