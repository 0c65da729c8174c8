/** The upgrade of a cluster of 0.7 that has stopped opening its system group with the deletion of its last voting keyspace. */
import t, { type Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { Warnings } from '../../../../../src/host/warnings.js';
import { createMetrics } from '../../../../../src/observe/metrics.js';
import { RestartToRepair } from '../../../../../src/replica/control/repair/directory.js';
import { readIdentity, writeIdentity, type IdentityFile } from '../../../../../src/storage/identity.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put } from '../members/support.js';

const FOUNDERS = ['n1', 'n2', 'n3'];
const LEADERLESS = { default: { engine: 'lww' } };
const EDITED = { topology: { keyspaces: LEADERLESS } };

class LapsedCluster {
  readonly cluster: VirtualCluster;
  /** The bootstrap records, which 0.7 ignores, and which are therefore hidden until the upgrade. */
  readonly #formations = new Map<string, IdentityFile['formation']>();

  constructor(cluster: VirtualCluster) {
    this.cluster = cluster;
  }

  /** Writes to `orders`, and to a keyspace that was created at run time, and then deletes `orders` from all topologies. */
  static async start(t: Test, orders: object): Promise<LapsedCluster> {
    const cluster = await VirtualCluster.start(t, {
      hasDisks: true,
      mayFail: true,
      topology: { keyspaces: { ...LEADERLESS, orders }, repair: { auto: true } },
    });
    await controlOf(cluster, 'n1').system.create('created', { engine: 'raft' });
    for (const name of ['default', 'orders', 'created']) t.equal(await put(cluster, 'n3', name, 'k'), 'ok');
    await cluster.sleep(2000);
    await cluster.stopAll();
    const lapsed = new LapsedCluster(cluster);
    for (const id of FOUNDERS) {
      lapsed.#formations.set(id, lapsed.#swapFormation(id, null));
      await lapsed.#startOld(id);
    }
    await cluster.ready();
    return lapsed;
  }

  #swapFormation(id: string, formation: IdentityFile['formation']): IdentityFile['formation'] {
    const [disk, dir] = [this.cluster.diskOf(id), this.cluster.dirOf(id)];
    const file = assertDefined(readIdentity(disk, dir), 'it has an identity');
    writeIdentity(disk, dir, { ...file, formation });
    return file.formation;
  }

  /** Release 0.7 does not join the system group of its peers. */
  async #startOld(id: string): Promise<void> {
    const { admission } = (await this.cluster.start(id, { ...EDITED, note: undefined })).replica;
    admission.onBootstrap = admission.onRefused = () => undefined;
  }

  async wipe(id: string): Promise<void> {
    await this.cluster.wipe(id);
    this.#formations.delete(id);
    await this.#startOld(id);
    await this.cluster.ready();
  }

  /** Stops the whole cluster, and starts it with this release. A replica is restarted or admitted if it asks for that. */
  async upgrade(third = EDITED): Promise<void> {
    const { cluster } = this;
    const setupOf = (id: string) => ({ ...(id === 'n3' ? third : EDITED), note: undefined });
    await cluster.stopAll();
    for (const id of FOUNDERS) {
      cluster.isolate(id, false);
      this.#swapFormation(id, this.#formations.get(id) ?? null);
      await cluster.start(id, setupOf(id));
    }
    await cluster.sleep(5000);
    for (let step = 0; step < 2; step++) {
      if (cluster.failures[0] instanceof RestartToRepair) {
        cluster.failures.shift();
        await cluster.restart('n3', setupOf('n3'));
      } else if (cluster.node('n3').replica.repair.status().waitsBecause !== null) await cluster.admit('n3');
      else return;
      await cluster.sleep(5000);
    }
  }

  failing(id: string): readonly string[] {
    const checks = this.cluster.node(id).router.readiness();
    return checks.flatMap(({ detail, name, ok }) => (ok ? [] : `${name}: ${detail}`));
  }

  warnsOfKeyspace(id: string): boolean {
    const { replica } = this.cluster.node(id);
    const metrics = createMetrics({ replica: id });
    const warnings = new Warnings({
      replica,
      metrics,
      transport: replica.transport,
      logger: silentLogger,
      restarts: 0,
    });
    warnings.close();
    metrics.close();
    return warnings.all.some(({ name }) => name === 'keyspace_undeclared');
  }
}

const ORDERS = { raft: {}, semisync: { engine: 'semisync', leader: 'n3', writeQuorum: 2 } };

for (const [engine, orders] of Object.entries(ORDERS)) {
  t.test(`${engine}: the upgraded replicas are ready, and serve the keyspace that was created`, async (t) => {
    const lapsed = await LapsedCluster.start(t, orders);
    const { cluster } = lapsed;
    await lapsed.upgrade();
    for (const id of FOUNDERS) {
      t.strictSame(lapsed.failing(id), [], id);
      t.equal(lapsed.warnsOfKeyspace(id), false);
      t.equal(await put(cluster, id, 'default', id), 'ok');
    }
    t.equal(cluster.node('n1').router.keyspace('orders'), undefined, 'the deletion is complete');
    t.equal(await put(cluster, 'n3', 'created', 'later'), 'ok');
    t.strictSame(cluster.failures, []);
  });
}

for (const [name, keyspaces] of Object.entries({ joins: LEADERLESS, declares: { ...LEADERLESS, orders: {} } })) {
  t.test(`a directory that was admitted without the system group is rebuilt once it ${name} one`, async (t) => {
    const lapsed = await LapsedCluster.start(t, {});
    const { cluster } = lapsed;
    await lapsed.wipe('n3');
    cluster.isolate('n3');
    t.equal(await put(cluster, 'n3', 'default', 'lone'), 'ok');
    await cluster.sleep(1000);
    await lapsed.upgrade({ topology: { keyspaces } });
    t.strictSame(lapsed.failing('n3'), []);
    const has = (id: string, keyspace: string, key: string): boolean =>
      [...cluster.node(id).replica.members.values()].some(
        ({ group, reader }) => group.startsWith(keyspace) && reader.has(key),
      );
    for (const keyspace of ['default', 'orders', 'created']) t.ok(has('n3', keyspace, 'k'), keyspace);
    t.ok(
      FOUNDERS.every((id) => has(id, 'default', 'lone')),
      'the write that only n3 had',
    );
    await cluster.stop('n1');
    await cluster.leader(groupId('orders', 0));
    t.equal(await put(cluster, 'n3', 'orders', 'later'), 'ok', 'n3 votes');
    const { replica } = await cluster.restart('n3', { topology: { keyspaces } });
    t.strictSame([replica.repair.status().rebuilding, cluster.failures], [[], []], 'the rebuild is not repeated');
  });
}
