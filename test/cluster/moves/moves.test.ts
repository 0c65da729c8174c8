import t from 'tap';
import { testDirectory } from '../../fixtures/test-directory.js';
import { growAndShrink } from './run.js';

for (const engine of ['lww', 'raft']) {
  t.test(`6 replicas become 8 and 6 again while clients use a ${engine} keyspace`, { timeout: 300_000 }, async (t) => {
    const cluster = { folder: testDirectory(t), engine, partitions: 8, delayMs: 0, fsync: false };
    const report = await growAndShrink(cluster, { clients: 6, keys: 60, rate: 50 }, 0);
    for (const { moves, name } of report.phases)
      if (moves !== null) {
        t.strictSame(
          moves,
          { planned: moves.fewest, done: moves.fewest, fewest: moves.fewest },
          `${name}: no move too many`,
        );
        t.ok(moves.fewest > 0);
      }
    t.strictSame(report.lost, [], 'every acknowledged write is everywhere');
    t.equal(report.outdatedReads, 0, 'clients saw their own writes');
    t.comment(`${report.writes} writes, failed: ${JSON.stringify(report.failed)}`);
  });
}
