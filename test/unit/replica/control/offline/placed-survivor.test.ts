/** `kvorum recover` on a survivor whose placed partition is between two steps. */
import { cpSync, lstatSync, renameSync, rmSync } from 'node:fs';
import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { StoppedDirectory } from '../../../../../src/replica/control/offline/directory.js';
import { missingPartitions, planRecovery, recoverAlone } from '../../../../../src/replica/control/offline/recover.js';
import { SemisyncMember } from '../../../../../src/replica/groups/semisync/member.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, controlOf, put, REPLICAS } from '../members/support.js';

for (const [engine, isRemoved] of [
  ['raft', false],
  ['raft', true],
  ['semisync', false],
  ['semisync', true],
  ['lww', false],
] as const) {
  t.test(
    `${engine}: the source of a move keeps the partition ${isRemoved ? 'after' : 'before'} its removal`,
    async (t) => {
      const topology = { replicas: 4, keyspaces: { default: {}, placed: { engine, replicationFactor: 3 } } };
      const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), topology });
      const recordAt = (id: string) => controlOf(cluster, id).records.find(({ config }) => config.name === 'placed');
      await cluster.until('the placement', () => recordAt('n1') !== undefined);
      await cluster.ready();
      const source = assertDefined(recordAt('n1')?.assignment?.[0]?.[0], 'the partition has a holder');
      t.equal(await put(cluster, source, 'placed', 'old'), 'ok');
      for (const { replica } of cluster.running) {
        const { moves, store } = assertDefined(replica.system, 'there is a system group');
        const check = moves.check.bind(moves);
        const replace = store.replace.bind(store);
        store.replace = (record, ...rest) =>
          record.moves?.[0]?.arrived === true ? Promise.resolve(false) : replace(record, ...rest);
        if (!isRemoved)
          moves.check = (records) => check(records.filter((record) => record.moves?.[0]?.arrived !== true));
      }
      // Only a leader is sure to have the entry of its own removal.
      const placed = [...cluster.node(source).replica.members.keys()].find((group) => group.startsWith('placed'));
      if (engine === 'raft') await cluster.lead(source, placed);
      await controlOf(cluster, source).system.placement.rebalance({ drain: [source], undrain: [], dryRun: false });
      await cluster.until('the arrival', () => recordAt(source)?.moves?.[0]?.arrived === true);
      await cluster.sleep(1000);
      await cluster.stopAll();

      const stopped = await StoppedDirectory.open(cluster.dirOf(source));
      t.doesNotThrow(() => planRecovery(stopped));
      const plans = planRecovery(stopped);
      const missing = missingPartitions(stopped, plans);
      await recoverAlone(stopped, plans, 'ab'.repeat(16));
      await stopped.close();
      const { replica } = await cluster.start(source);
      await cluster.sleep(5000);
      t.equal(await put(cluster, source, 'placed', 'new'), 'ok');
      t.ok([...replica.members.values()].some(({ reader }) => reader.has('old') && reader.has('new')));
      t.strictSame(missing, []);
    },
  );
}

t.test('a semisync partition without a checkpoint or a change of its quorum stays semisync', async (t) => {
  const prototype = SemisyncMember.prototype as unknown as { onEngineMessage: (message: { type: string }) => void };
  const { onEngineMessage } = prototype;
  prototype.onEngineMessage = function (message) {
    const hasFirstEntry = (this as unknown as SemisyncMember).logEnd.index > 0;
    if (message.type !== 'appendRequest' || !hasFirstEntry) onEngineMessage.call(this, message);
  };
  t.teardown(() => void Object.assign(prototype, { onEngineMessage }));
  const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), mayFail: true, topology: { replicas: 4 } });
  await cluster.ready();
  const { system } = controlOf(cluster, 'n1');
  void system.create('placed', { engine: 'semisync', replicationFactor: 3 }).catch(() => undefined);
  await cluster.sleep(1000);
  const holder = cluster.running.find(({ replica }) => replica.semisyncMembers[0]?.logEnd.index === 1);
  const { id } = assertDefined(holder, 'the partition has a holder');
  const dir = cluster.dirOf(id);
  cpSync(dir, `${dir}.crashed`, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
  await cluster.stopAll(); // Writes checkpoints.
  rmSync(dir, { recursive: true });
  renameSync(`${dir}.crashed`, dir);

  const stopped = await StoppedDirectory.open(dir);
  const plans = planRecovery(stopped);
  await recoverAlone(stopped, plans, 'ab'.repeat(16));
  await stopped.close();
  if (!t.equal(plans.find(({ keyspace }) => keyspace === 'placed')?.engine, 'semisync')) return;
  await cluster.start(id);
  await cluster.sleep(3000);
  t.strictSame(cluster.failures, []);
});

for (const origin of ['created', 'declared'])
  t.test(
    `a new replica that no entry of a ${origin} semisync keyspace has reached gives it up, and starts it anew`,
    async (t) => {
      const prototype = SemisyncMember.prototype as unknown as { onEngineMessage: (message: { type: string }) => void };
      const { onEngineMessage } = prototype;
      t.teardown(() => void Object.assign(prototype, { onEngineMessage }));
      const cluster = await VirtualCluster.start(t, {
        dir: testDirectory(t),
        topology: {
          replicas: REPLICAS,
          keyspaces: { default: {}, ...(origin === 'declared' && { feed: { engine: 'semisync' } }) },
        },
      });
      await cluster.ready();
      if (origin === 'created') await controlOf(cluster, 'n1').system.create('feed', { engine: 'semisync' });
      t.equal(await put(cluster, 'n1', 'default', 'old'), 'ok');
      const joiner = await cluster.start('n4');
      prototype.onEngineMessage = function (message) {
        if (!joiner.replica.semisyncMembers.includes(this as unknown as SemisyncMember))
          onEngineMessage.call(this, message);
      };
      void change(cluster, 'n1', add('n4')).catch(() => undefined);
      await cluster.until('the keyspace at n4', () => joiner.replica.semisyncMembers.length > 0);
      await cluster.sleep(1000);
      await cluster.stopAll();
      Object.assign(prototype, { onEngineMessage });

      const stopped = await StoppedDirectory.open(cluster.dirOf('n4'));
      const plans = planRecovery(stopped);
      t.strictSame(
        missingPartitions(stopped, plans).map(({ keyspace }) => keyspace),
        ['feed'],
      );
      await recoverAlone(stopped, plans, 'ab'.repeat(16));
      await stopped.close();
      const recovered = await StoppedDirectory.open(cluster.dirOf('n4'));
      const kinds = recovered.groups.find(({ keyspace }) => keyspace === 'feed')?.log?.entries.map(({ kind }) => kind);
      await recovered.close();
      if (origin === 'created' && !t.strictSame(kinds, ['noop', 'quorum', 'commands'], 'an entry names the members'))
        return;
      await cluster.start('n4');
      await cluster.sleep(5000);
      t.equal(await put(cluster, 'n4', 'feed', 'new'), 'ok');
    },
  );
