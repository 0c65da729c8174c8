/** The client of the last release shares a lock with this one, before, during and after a rolling upgrade. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { CURRENT_CLI, LAST_RELEASE, releasedCli, requireReleased } from './build.js';
import { PATIENCE_MS, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const ROUNDS = 5;

async function clientsOf(t: Test, cluster: TestCluster): Promise<KvorumClient[]> {
  const nodes = cluster.running.map(({ http }) => http);
  const url = pathToFileURL(join(requireReleased(LAST_RELEASE), 'dist/src/client/client.js')).href;
  const released = (await import(url)) as { readonly connect: typeof connect };
  const clients = [connect({ nodes }), connect({ nodes }), released.connect({ nodes }), released.connect({ nodes })];
  t.teardown(() => clients.forEach((client) => client.close()));
  return clients;
}

/** Each holder increments a counter without a condition, which loses a step if two overlap. */
async function contend(t: Test, clients: readonly KvorumClient[], name: string): Promise<void> {
  const tokens: number[] = [];
  const work = async (client: KvorumClient): Promise<void> => {
    for (let round = 0; round < ROUNDS; round++) {
      const lock = await client.lock(name, { ttlMs: PATIENCE_MS });
      tokens.push(lock.token);
      await client.put(name, String(Number((await client.get(name))?.value ?? 0) + 1));
      await lock.release();
    }
  };
  await Promise.all([...clients, ...clients].map(work));
  t.equal((await clients[0]?.get(name))?.value, String(2 * clients.length * ROUNDS));
  t.strictSame(
    tokens,
    [...new Set(tokens)].sort((one, other) => one - other),
    'tokens rise',
  );
}

t.test('through the upgrade of the last release', async (t) => {
  const cluster = await TestCluster.of(t, { settings: SETTINGS });
  await cluster.startAll({ cli: releasedCli(requireReleased(LAST_RELEASE)) });
  const clients = await clientsOf(t, cluster);
  const [kv, other] = clients as [KvorumClient, KvorumClient];
  const held = await kv.lock('held', { ttlMs: PATIENCE_MS });
  for (const id of ['n1', 'n2', 'n3']) {
    await contend(t, clients, `before-${id}`);
    await cluster.drain(id);
    await cluster.start(id, { cli: CURRENT_CLI });
    await cluster.ready();
  }
  await contend(t, clients, 'after');
  t.strictSame([held.lost.aborted, await other.tryLock('held')], [false, null]);
  await held.release();
  t.ok(((await other.tryLock('held'))?.token ?? 0) > held.token);
});
