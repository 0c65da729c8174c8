/** An empty leaderless replica without a system group, in a directory that lacks `mayReplace`, as one created by 0.4 does. */
import t from 'tap';
import { LOWEST_LEVEL } from '../../../../../src/kv/feature-level.js';
import { NO_REPAIR } from '../../../../../src/storage/repair-record.js';
import { LIKES, startLeaderless, type LeaderlessCluster } from '../../../../fixtures/replica/engine-clusters.js';
import { put } from '../../../../fixtures/replica/leaderless-caller.js';

/** Creates a data directory as 0.4 did, which recorded nothing about repair. */
async function leaveUnmarked(cluster: LeaderlessCluster, id: string): Promise<void> {
  const { storage } = await cluster.start(id);
  storage.recordRepair(NO_REPAIR);
  await cluster.stop(id);
}

for (const restarts of [false, true]) {
  t.test(`the first digest with writes begins a rebuild${restarts ? ', also after a restart' : ''}`, async (t) => {
    const cluster = await startLeaderless(t, { hasDisks: true, repair: { auto: true } });
    const former = cluster.node('n3').member;
    const received = t.capture(former, 'onMessage', former.onMessage.bind(former));
    await put(cluster.node('n1').keyspace, 'k', 'v', { level: 'all' });
    const digest = await cluster.until('a digest with the write', () =>
      received.calls
        .map(({ args: [message] }) => message)
        .find((message) => message.type === 'gossipDigest' && message.vector.some(({ seq }) => seq > 0)),
    );
    await cluster.stopAll();
    await cluster.wipe('n3');
    await leaveUnmarked(cluster, 'n3');
    if (restarts) {
      await cluster.start('n3');
      await cluster.stop('n3');
    }

    const { member, replica } = await cluster.start('n3');
    replica.level.handshake().onAccepted(digest.from, { current: LOWEST_LEVEL, supported: LOWEST_LEVEL });
    t.strictSame(
      [replica.repair.isOn, replica.repair.isRebuilding(LIKES)],
      [false, false],
      'no tick has raised the level',
    );
    member.onMessage(digest);
    t.equal(replica.repair.isRebuilding(LIKES), true, 'the group is being rebuilt');
  });
}
