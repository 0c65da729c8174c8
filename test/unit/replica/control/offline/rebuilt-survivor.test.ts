/** `kvorum recover` on a survivor that has replaced a lost disk. Its repair record lists the children of unfinished splits. */
import t from 'tap';
import { StoppedDirectory } from '../../../../../src/replica/control/offline/directory.js';
import { planRecovery, recoverAlone } from '../../../../../src/replica/control/offline/recover.js';
import { Splitter } from '../../../../../src/replica/control/splits/splitter.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put } from '../members/support.js';

for (const engine of ['raft', 'semisync', 'lww'] as const) {
  for (const state of ['running', 'cancelled'] as const) {
    t.test(`${engine}: a replica that was rebuilt during a ${state} split is recovered from the parent`, async (t) => {
      const prototype: { check: Splitter['check'] } = Splitter.prototype;
      const { check } = prototype;
      t.teardown(() => void Object.assign(prototype, { check }));
      const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { repair: { auto: true } } });
      await cluster.ready();
      const { system } = controlOf(cluster, 'n1');
      await system.create('app', { engine });
      t.equal(await put(cluster, 'n1', 'app', 'old'), 'ok');
      prototype.check = (): void => undefined;
      void system.split('app').catch(() => undefined);
      await cluster.sleep(2000);
      if (state === 'cancelled') {
        prototype.check = function (this: Splitter, records, nowMs): void {
          if (records.every(({ splitting }) => splitting === undefined)) check.call(this, records, nowMs);
        };
        await system.cancelSplit('app');
      }
      await cluster.wipe('n3');
      await cluster.start('n3');
      if (engine === 'lww') await cluster.admit('n3');
      await cluster.ready();
      await cluster.sleep(5000);
      await cluster.stopAll();
      Object.assign(prototype, { check });

      const stopped = await StoppedDirectory.open(cluster.dirOf('n3'), cluster.diskOf('n3'));
      const listed = Object.keys(stopped.identity.repair?.groups ?? {});
      t.matchStrict(listed, [/^app~\d+x2\/0$/, /^app~\d+x2\/1$/], 'the children await a rebuild');
      if (!t.doesNotThrow(() => planRecovery(stopped))) return await stopped.close();
      await recoverAlone(stopped, planRecovery(stopped), 'ab'.repeat(16));
      await stopped.close();
      const { replica } = await cluster.start('n3');
      await cluster.sleep(5000);
      t.equal(await put(cluster, 'n3', 'app', 'new'), 'ok');
      await controlOf(cluster, 'n3').system.split('app');
      for (const key of ['old', 'new'])
        t.ok(
          [...replica.members.values()].some(({ group, reader }) => group.includes('x2/') && reader.has(key)),
          `a child has the key ${key}`,
        );
    });
  }
}
