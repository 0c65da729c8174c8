import t from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { linkCounters, runningCluster } from './fixture.js';
import { assertLinearizable } from './verify.js';
import { Workload } from './workload.js';

/** Half-open TCP (rule F3): the other side is gone, and nothing says so. */

t.test('half-open connections of the leader are noticed by their silence', async (t) => {
  const { cluster, network, prng } = await runningCluster(t, 3);
  const workload = new Workload({ cluster, prng, clients: 6, restMs: 4 });
  workload.start();
  const old = await cluster.leader();
  // As when a firewall forgets its connections: the existing ones are dead for ever, new ones work.
  const others = cluster.ids.filter((id) => id !== old.id);
  for (const other of others) network.affect(old.id, other, { swallow: true });
  await network.heal();
  const next = await cluster.leader('default', new Set([old.id]));
  t.not(next.id, old.id, 'replicas that receive nothing from the leader elect another one');
  await retryUntil('the dead connections are made again', async () => {
    const { links } = await cluster.status(old.id);
    return links.every(({ connected, reconnects }) => connected && reconnects > 0);
  });
  await retryUntil('silence has closed those of each of the others', async () => {
    const { closed } = await linkCounters(cluster);
    return (closed['silent'] ?? 0) >= others.length;
  });
  await cluster.ready();
  assertLinearizable(t, await workload.stop(), 'around half-open connections');
});
