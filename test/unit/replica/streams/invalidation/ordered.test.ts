/** Invalidation at a member of a raft or semisync group. */
import t from 'tap';
import { STALE_MS } from '../../../../../src/lab/sim/checks/mixed/tracking.js';
import type { GroupRoute } from '../../../../../src/replica/routing/route/group-route.js';
import { CALM_MS, groupAt, SHORT_LOG, Stage } from './stage.js';

for (const [engine, reads] of [
  ['raft', 'stale'],
  ['semisync', 'follower'],
]) {
  t.test(`${engine}: a cut-off member empties caches in time, and again until it is back`, async (t) => {
    const stage = await Stage.start(t, { engine, reads });
    const [leader, follower] = stage.nodes;
    for (const node of [follower, leader]) {
      const client = await stage.cache(node);
      if (node === follower)
        t.notOk(await client.isInvalidatedWithin(STALE_MS.local), 'a connected member keeps the cache');
      stage.link('cut', node);
      t.ok(await client.isInvalidatedWithin(STALE_MS.local), 'the bound holds');
      await client.call('get k');
      t.ok(await client.isInvalidatedWithin(CALM_MS), 'a later read is invalidated too');
      stage.link('heal', node);
    }
  });
}

t.test('an idle semisync follower keeps its caches under slow heartbeats', async (t) => {
  const timing = { heartbeatMs: 800, electionTimeoutMs: [4000, 6000], diskStallMs: 20_000 };
  const stage = await Stage.start(t, { engine: 'semisync', reads: 'follower', maxLagMs: 3000 }, { timing });
  const client = await stage.cache(stage.nodes[1]);
  t.notOk(await client.isInvalidatedWithin(15_000));
});

t.test('a snapshot empties caches', async (t) => {
  const stage = await Stage.start(t, {}, SHORT_LOG);
  const [leader, follower] = stage.nodes;
  const client = await stage.cache(follower);
  stage.link('cut', follower);
  await stage.call(leader, 'set k new');
  await stage.outrunLog(leader);
  stage.link('heal', follower);
  await stage.redis.cluster.until('the write', () => groupAt(follower).reader?.has('k') === true);
  await client.isInvalidatedWithin(100);
  t.matchStrict(client.pushes.join(), /all|other/, 'an unchanged key is invalidated too');
});

t.test('a promotion invalidates the writes that it may have discarded', async (t) => {
  const stage = await Stage.start(t, {
    engine: 'semisync',
    partitions: 2,
    writeQuorum: 0,
    allowAsync: true,
    promotion: 'manual',
  });
  const [, leader, follower] = stage.nodes;
  const client = await stage.cache(follower);
  await groupAt(leader).admin?.semisync?.promote(false);
  t.ok(await client.isInvalidatedWithin(CALM_MS), 'the epoch is a gap');
  const deposed = await stage.track(leader);
  stage.link('cut', leader);
  await deposed.call('set k lost');
  t.equal(await deposed.call('get k'), 'lost');
  await groupAt(follower).admin?.semisync?.promote(true);
  stage.link('heal', leader);
  await stage.redis.cluster.until('the delete', () => groupAt(leader).reader?.has('k') === false);
  t.ok(await deposed.isInvalidatedWithin(100), 'the discarded value is not cached');
});

t.test('an unwritten database is invalidated by its first write, and at a cut-off replica', async (t) => {
  const stage = await Stage.start(t, {});
  const [leader, follower] = stage.nodes;
  const client = await stage.cache(follower, 'select 3');
  await stage.call(leader, 'select 3', 'set k new');
  t.ok(await client.isInvalidatedWithin(CALM_MS), 'the first write is reported');
  const other = await stage.cache(follower, 'select 4');
  stage.link('cut', follower);
  t.ok(await other.isInvalidatedWithin(STALE_MS.local), 'the bound holds without a group');
});

t.test('a semisync leader that applies late shows no value whose change the follower has reported', async (t) => {
  // A strong read would wait for the leader's commit index even without a floor.
  const stage = await Stage.start(t, { engine: 'semisync', partitions: 2, reads: 'leader' });
  const [leader, follower] = stage.nodes;
  const client = await stage.track(follower);
  const members = [...leader.replica.members.values()].filter((member) => member.engine === 'semisync');
  const stalls = members.map((member) => t.capture(member, 'apply'));
  const written = stage.call(leader, 'set k new');
  await stage.redis.cluster.until('the write', () => groupAt(follower).reader?.has('k') === true);
  const read = client.call('get k');
  await stage.redis.sleep(100);
  for (const stall of stalls) stall.restore();
  await written;
  t.ok((await read) === 'new' || (await client.isInvalidatedWithin(STALE_MS.local)), 'the cache is current');
});

t.test('a read from another follower, as around a damaged block, empties caches', async (t) => {
  const stage = await Stage.start(t, { partitions: 2 });
  const [leader, follower] = stage.nodes;
  const client = await stage.cache(follower);
  stage.link('cut', follower, [leader]);
  const { remote } = groupAt(follower) as GroupRoute;
  await new Promise((onReadable, onError) => remote.read('stale', { onReadable, onError }, 0, { keys: ['k'] }));
  t.ok(await client.isInvalidatedWithin(600), 'the bypass is a gap');
});
