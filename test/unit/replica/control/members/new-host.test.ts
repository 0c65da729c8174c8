/** The messages between the command that adds a host and the host's first contact. */
import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { reasonToWait } from '../../../../../src/host/waiting.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { submit } from '../../../../fixtures/replica/scripts.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, controlOf, REPLICAS } from './support.js';
import { replicaId } from '../../../../../src/base/brand.js';

const OF_N4 = { topology: { replicas: REPLICAS.slice(0, 4) } };

t.test('a recorded replacement causes no warning, and no advice to add the replica', async (t) => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (event: string) => void warnings.push(event) };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, setup: () => ({ logger }) });
  warnings.length = 0;
  await change(cluster, 'n1', add('n4', 'n3'), null);
  await cluster.sleep(5000);
  t.strictSame(
    controlOf(cluster, 'n2').members.changes.map(({ isBlocked }) => isBlocked),
    [false, false],
  );
  t.strictSame(warnings, []);
  cluster.isolate('n4');
  const node = await cluster.start('n4', OF_N4);
  await cluster.sleep(5000);
  t.matchStrict(reasonToWait(node), /^as a joining replica, n4 waits for a member to connect; not connected/);
  cluster.isolate('n4', false);
  const reasons = new Set<string | null>();
  await cluster.until('that n4 serves', () => reasons.add(reasonToWait(node)).has(null));
  t.notMatch([...reasons].join(), /member add|--anew/);
});

t.test('a new host that never answers blocks its change after three minutes', async (t) => {
  const timing = { tickMs: 250, heartbeatMs: 500, electionTimeoutMs: [4000, 8000], diskStallMs: 20_000 };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { timing } });
  const { members, replica } = controlOf(cluster, 'n2');
  const state = (): unknown[] => [
    ...members.changes.map(({ isBlocked }) => isBlocked),
    replica.system?.isAwaited(replicaId('n4')),
  ];
  await change(cluster, 'n1', add('n4', 'n3'), null);
  await cluster.sleep(170_000);
  t.strictSame(state(), [false, false, true]);
  await cluster.sleep(20_000);
  t.strictSame(state(), [true, true, false]);
  await cluster.start('n4', { topology: { ...OF_N4.topology, timing } });
  await cluster.until('that the change goes on', () => members.changes.every(({ isBlocked }) => !isBlocked));
});

t.test('a replica that the members do not know advises its addition', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true });
  const node = await cluster.start('n4', OF_N4);
  await cluster.sleep(1000);
  t.matchStrict(reasonToWait(node), /n4 waits to be added: kvorum member add n4 --peer 127.0.0.1:4;/);
});

t.test('a wiped voter that waits for a majority does not advise its addition to clients', async (t) => {
  const topology = { replicas: REPLICAS, repair: { auto: true } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  await cluster.start('n4');
  t.equal(await change(cluster, 'n1', add('n4')), 'ok');
  await cluster.stop('n3');
  await cluster.wipe('n4');
  const { router } = await cluster.start('n4');
  await cluster.sleep(5000);
  const keyspace = assertDefined(router.keyspace('default'), 'the keyspace exists');
  t.matchStrict(await submit(keyspace, { operations: [{ op: 'delete', key: 'k' }] }), {
    code: exactly('not_member'),
    message: /n4 has lost its data directory, and the empty one is not admitted: a majority of the members/,
  });
});
