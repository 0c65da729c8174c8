import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { start } from '../../fixtures/database-cluster.js';
import { converged, leaderlessAt, untilReplies } from '../../fixtures/merging-cluster.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';

const KEYS = Array.from({ length: 6 }, (_, at) => `k${at}`);
const INCREMENTS = KEYS.flatMap((key) => [`INCR c${key}`, `HINCRBY h${key} f 1`, `ZINCRBY z${key} 1 m`]);
const MEMBERS = Array.from({ length: 300 }, (_, at) => `m${at}`).join(' ');

t.setTimeout(300_000);

for (const engine of ['lww', 'causal']) {
  t.test(`a merging ${engine} keyspace is split and moved while every replica counts`, async (t) => {
    const storage = { fsync: false, checkpointBytes: 65_536, retainBytes: 0 };
    const cluster = await start(t, { default: { engine, conflicts: 'merge', replicationFactor: 2 } }, 3, { storage });
    const talk = await talkTo(t, cluster, 'n1');
    for (const key of KEYS)
      await talk(
        `SADD s${key} ${MEMBERS}`,
        `EXPIRE s${key} 9999`,
        `PFADD p${key} a b`,
        `INCR gone${key}`,
        `DEL gone${key}`,
      );
    const progress = { isDone: false };
    const totals: number[] = [];
    const errors: string[] = [];
    const counting = cluster.ids.map(async (id) => {
      const own = await talkTo(t, cluster, id);
      while (!progress.isDone) {
        for (const [at, reply] of (await own(...INCREMENTS)).entries()) {
          if (!reply.startsWith('-')) totals[at] = (totals[at] ?? 0) + 1;
          // The rest of a pipeline that a move has interrupted is refused, without effect.
          else if (!reply.includes('does not hold')) errors.push(reply);
        }
      }
    });
    try {
      for (const partitions of [2, 4]) t.hasStrict(await cluster.client('n1').splitKeyspace('default'), { partitions });
      const holder = cluster.ids.find((id) => leaderlessAt(cluster, id).length > 0) ?? '';
      await cluster
        .node('n1')
        .router.system?.placement.rebalance({ drain: [replicaId(holder)], undrain: [], dryRun: false });
      await retryUntil('the moves', () => leaderlessAt(cluster, holder).length === 0);
    } finally {
      progress.isDone = true;
      await Promise.all(counting);
    }
    t.strictSame(errors, []);
    await converged(cluster);
    for (const key of KEYS) {
      const replies = await talk(
        `GET c${key}`,
        `HGET h${key} f`,
        `ZSCORE z${key} m`,
        `SREM s${key} ${MEMBERS.slice(3)}`,
        `PERSIST s${key}`,
        `PFCOUNT p${key}`,
      );
      t.strictSame(replies, [...totals.splice(0, 3).map(String), ':299', ':1', ':2']);
    }
    await untilReplies(talk, { DBSIZE: `:${5 * KEYS.length}` });
  });
}
