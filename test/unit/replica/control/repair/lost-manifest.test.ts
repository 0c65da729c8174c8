/** A rebuilt data directory loses a manifest while the WAL is complete. Only checkpoints hold its initial membership. */
import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put } from '../members/support.js';

const KEYSPACES = { default: {}, feed: { engine: 'semisync', writeQuorum: 1 }, likes: { engine: 'lww' } };

for (const keyspace of ['~system', 'default', 'feed', 'created']) {
  t.test(`a member of ${keyspace} that has lost its manifest is still a voter after the next restart`, async (t) => {
    const topology = { keyspaces: KEYSPACES, repair: { auto: true } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
    await controlOf(cluster, 'n1').system.create('created', { engine: 'raft' });
    await cluster.sleep(2000);
    await cluster.wipe('n3');
    await cluster.start('n3');
    await cluster.admit('n3');
    await cluster.ready();
    t.equal(await put(cluster, 'n3', 'default', 'k'), 'ok');
    await cluster.sleep(2000);
    const groups = [...cluster.node('n3').replica.members.keys()];
    const group = assertDefined(
      groups.find((each) => each.startsWith(keyspace)),
      'n3 holds the keyspace',
    );
    await cluster.stop('n3');
    cluster.diskOf('n3').unlinkSync(`${cluster.dirOf('n3')}/checkpoint/${encodeURIComponent(group)}/MANIFEST`);

    cluster.isolate('n3');
    const { replica } = await cluster.start('n3');
    await cluster.sleep(1000);
    await replica.members.get(group)?.checkpointNow();
    cluster.isolate('n3', false);
    await cluster.ready();

    const { replica: restarted } = await cluster.restart('n3');
    if (!(await t.resolves(cluster.ready()))) return;
    const statuses = [...restarted.raftMembers, ...restarted.semisyncMembers].map((each) => each.membershipStatus);
    t.strictSame(new Set([restarted.cluster.ownStatus, ...statuses]), new Set(['voter']));
    t.equal(cluster.node('n3').member.reader.has('k'), true);
    for (const name of ['default', 'created', 'likes']) t.equal(await put(cluster, 'n3', name, 'later'), 'ok', name);
  });
}
