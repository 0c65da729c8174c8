import t from 'tap';
import { hasRueidis } from '../../runner/programs.js';
import { CachedCluster } from './cached-cluster.js';
import { openNodeRedis, openRueidis } from './readers.js';

t.setTimeout(900_000);

const RUEIDIS = { open: openRueidis, skip: !hasRueidis() && 'rueidis-reader is not on the PATH' };
const LIBRARIES = [
  { name: 'node-redis', open: openNodeRedis, skip: false, redisStandalone: true },
  { name: 'rueidis', ...RUEIDIS, redisStandalone: true },
  // rueidis becomes a cluster client wherever CLUSTER SLOTS is answered.
  { name: 'rueidis as a cluster client', ...RUEIDIS, redisStandalone: false },
];

for (const { name, open, redisStandalone, skip } of LIBRARIES) {
  t.test(`the caches of ${name} become current`, { skip, timeout: 300_000 }, async (t) => {
    const cached = await CachedCluster.start(t, open, { settings: { api: { redisStandalone } } });
    await t.resolves(cached.killLeader(), 'after a kill of the leader');
    await t.resolves(cached.cutOff('follower'), 'after a follower was cut off');
    await t.resolves(cached.cutOff('leader'), 'after the leader was cut off');
    await t.resolves(cached.split(), 'after a split');
  });
}
