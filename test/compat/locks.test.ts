/** The clients of all releases share a lock with this one: in the first cluster with locks, in the last release's, and after its upgrade. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { exactly } from '../fixtures/patterns.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, RELEASES, requireReleased } from './build.js';
import { PATIENCE_MS, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const WITH_LOCKS = RELEASES.slice(1);
const ROUNDS = 5;

async function clientsOf(t: Test, cluster: TestCluster, releases = WITH_LOCKS): Promise<KvorumClient[]> {
  const nodes = cluster.running.map(({ http }) => http);
  const released = releases.map(async (release) => {
    const url = pathToFileURL(join(requireReleased(release), 'dist/src/client/client.js')).href;
    return ((await import(url)) as { readonly connect: typeof connect }).connect({ nodes });
  });
  const clients = [connect({ nodes }), connect({ nodes }), ...(await Promise.all(released))];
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

t.test('in a cluster of 0.2', async (t) => {
  const cluster = await TestCluster.of(t, { replicas: 1 });
  await cluster.startAll({ cli: releasedCli(requireReleased('4495295b')) });
  await contend(t, await clientsOf(t, cluster, ['4495295b']), 'old');
});

t.test('through the upgrade of the last release', async (t) => {
  const cluster = await TestCluster.of(t, { settings: SETTINGS });
  await cluster.startAll({ cli: releasedCli(requireReleased('088b8f38')) });
  const clients = await clientsOf(t, cluster);
  const [kv, other] = clients as [KvorumClient, KvorumClient];
  const held = await kv.lock('held', { ttlMs: PATIENCE_MS });
  for (const id of ['n1', 'n2', 'n3']) {
    await t.rejects(cluster.client('n1').register('service', ''), { code: exactly('unsupported_operation') });
    await contend(t, clients, `before-${id}`);
    await cluster.drain(id);
    await cluster.start(id, { cli: CURRENT_CLI });
    await cluster.ready();
  }
  await retryUntil('the feature level', () => kv.register('service', ''));
  await retryUntil('queued keys', async () => {
    await using probe = await other.lock('probe');
    return probe.key.includes('~');
  });
  await contend(t, clients, 'after');
  t.strictSame([held.lost.aborted, await other.tryLock('held')], [false, null]);
  await held.release();
  t.ok(((await other.tryLock('held'))?.token ?? 0) > held.token);
});
