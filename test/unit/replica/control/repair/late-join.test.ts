/** An empty leaderless replica without a system group, in a directory that lacks `mayReplace`, as one created by 0.4 does. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { REPAIR_LEVEL } from '../../../../../src/kv/feature-level.js';
import { put } from '../../../../fixtures/replica/leaderless-caller.js';
import { LeaderlessCluster, LIKES } from '../../../../fixtures/replica/leaderless-cluster.js';
import { until } from '../../../../fixtures/replica/local-cluster.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';

for (const restarts of [false, true]) {
  t.test(`the first digest with writes begins a rebuild${restarts ? ', also after a restart' : ''}`, async (t) => {
    const dir = testDirectory(t);
    const cluster = await LeaderlessCluster.start({ dir, repair: { auto: true } });
    t.teardown(() => cluster.close());
    const former = cluster.node('n3').member;
    const received = t.capture(former, 'onMessage', former.onMessage.bind(former));
    await put(cluster.node('n1').keyspace, 'k', 'v', { level: 'all' });
    const digest = await until('a digest with the write', () =>
      received.calls
        .map(({ args: [message] }) => message)
        .find((message) => message.type === 'gossipDigest' && message.vector.some(({ seq }) => seq > 0)),
    );
    await cluster.close();
    rmSync(join(dir, 'n3'), { recursive: true });
    if (restarts) {
      await cluster.startReplica('n3');
      await cluster.stopReplica('n3');
    }

    const { member, replica } = await cluster.startReplica('n3');
    replica.level.onAccepted(digest.from, { current: REPAIR_LEVEL, supported: REPAIR_LEVEL });
    t.strictSame(
      [replica.repair.isOn, replica.repair.isRebuilding(LIKES)],
      [false, false],
      'no tick has raised the level',
    );
    member.onMessage(digest);
    t.equal(replica.repair.isRebuilding(LIKES), true, 'the group is being rebuilt');
  });
}
