import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { checkpointFilesMax, fitConnections, openFilesLimit } from '../../../src/host/open-files.js';
import { projectRoot } from '../../fixtures/project-root.js';

const { topology } = loadTopology({ file: `${projectRoot()}/configs/local.yaml`, env: {} });
const connections = (fitted: Topology): number => fitted.api.connectionsMax;

t.test('connections never take the files that the replicas need', async (t) => {
  const few = fitConnections(topology, 1024);
  t.ok(connections(few.topology) * 6 < 1024 - 100, `${connections(few.topology)} for each of six listeners`);
  t.ok(connections(few.topology) > 100);
  t.matchStrict(few.warning, /may open 1024 files, so each listener takes \d+ connections instead of 10000: raise/);
  const [, enough = ''] = /raise the limit to (\d+)/.exec(few.warning ?? '') ?? [];
  t.strictSame(
    fitConnections(topology, Number(enough)),
    { topology, warning: null },
    'the limit of the warning is enough',
  );
  t.ok(connections(fitConnections(topology, Number(enough) - 6).topology) < 10_000);
  t.strictSame(fitConnections(topology, null), { topology, warning: null });
  t.equal(connections(fitConnections(topology, 64).topology), 1, 'it starts in any case');
});

t.test('a local cluster warns only if it takes fewer connections than were asked for', async (t) => {
  const example = fitConnections(topology, 20_000);
  t.equal(example.warning, null);
  t.ok(6 * connections(example.topology) < 20_000, 'its listeners are bounded all the same');
  const asked = { ...topology, api: { ...topology.api, connectionsMax: 5000 } };
  t.matchStrict(fitConnections(asked, 20_000).warning, /instead of 5000/);
  const alone = { ...topology, local: topology.local.slice(0, 1) };
  t.matchStrict(fitConnections(alone, 20_000).warning, /instead of 10000/);
});

t.test('hundreds of partitions take their share of the files, and leave the rest to connections', async (t) => {
  const keyspaces = topology.keyspaces.map((keyspace) => ({ ...keyspace, partitions: 1024 }));
  const many = { ...topology, keyspaces };
  const [one, all] = [fitConnections(topology, 8192), fitConnections(many, 8192)];
  const taken = 6 * (connections(one.topology) - connections(all.topology));
  t.ok(Math.abs(taken - 8192 / 4) < 20, `${taken} files`);
  t.equal(checkpointFilesMax(topology, 8192), Math.floor(8192 / 4 / 3 / 3));
  const [, enough = ''] = /raise the limit to (\d+)/.exec(all.warning ?? '') ?? [];
  t.equal(fitConnections(many, Number(enough)).warning, null, 'the limit of the warning is enough');
});

t.test('the tables of one large partition have descriptors that no connection takes', async (t) => {
  for (const limit of [1024, 8192, 50_000]) {
    const tables = 3 * checkpointFilesMax(topology, limit);
    t.ok(6 * connections(fitConnections(topology, limit).topology) + tables < limit - 100, `at a limit of ${limit}`);
  }
});

t.test('the limit of this process is known', { skip: process.platform !== 'linux' }, async (t) => {
  t.ok((openFilesLimit() ?? Number.POSITIVE_INFINITY) > 10);
});
