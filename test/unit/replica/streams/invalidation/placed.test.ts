/** Invalidation at a replica without a copy, and across changes of the route. */
import t from 'tap';
import { STALE_MS } from '../../../../../src/lab/sim/checks/mixed/tracking.js';
import type { GroupRoute } from '../../../../../src/replica/routing/route/group-route.js';
import { CALM_MS, groupAt, Stage, type Client } from './stage.js';

const PLACED = { replicationFactor: 2 };

t.test('a replica without a copy empties caches when its holder is silent or cut off', async (t) => {
  const stage = await Stage.start(t, PLACED);
  const [leader, follower, outsider] = stage.nodes;
  const client = await stage.cache(outsider);
  await stage.call(leader, 'set k new');
  await stage.redis.sleep(CALM_MS);
  t.strictSame(client.pushes, ['!k']);
  await client.call('get k');
  stage.redis.network.pause(outsider.router.self, true);
  t.ok(await client.isInvalidatedWithin(STALE_MS.remote), 'a failed poll is a gap');
  stage.redis.network.pause(outsider.router.self, false);
  const other = await stage.cache(outsider);
  stage.link('cut', leader, [follower]);
  t.ok(await other.isInvalidatedWithin(STALE_MS.remote), 'an outdated holder reports a gap');
});

t.test('the poll of a disconnected holder fails before its timeout', async (t) => {
  const stage = await Stage.start(t, PLACED);
  const [leader, , outsider] = stage.nodes;
  const { remote } = groupAt(outsider) as GroupRoute;
  stage.link('cut', outsider);
  await stage.redis.cluster.until('the loss of the links', () => remote.pollableHolders.length === 0);
  const answers: unknown[] = [];
  remote.pollKeys(leader.router.self, { log: '', next: 0 }, (changed) => void answers.push(changed));
  await stage.redis.sleep(10);
  t.strictSame(answers, [null]);
});

t.test('each of two holders that lag differently reports the changes after its own reads', async (t) => {
  const stage = await Stage.start(t, { ...PLACED, engine: 'lww' });
  const [one, other, outsider] = stage.nodes;
  for (const [ahead, behind] of [
    [one, other],
    [other, one],
  ] as const) {
    stage.link('cut', behind);
    const client = await stage.track(outsider);
    const value = ahead.router.self;
    await stage.call(ahead, `set k ${value}`);
    stage.link('heal', behind, [outsider]);
    await stage.redis.sleep(CALM_MS);
    await client.call('get other');
    await stage.redis.sleep(CALM_MS);
    const isOld = (await client.call('get k')) !== value;
    stage.link('heal', behind);
    if (isOld) {
      t.ok(await client.isInvalidatedWithin(3000), 'the old value is invalidated');
      return;
    }
    await stage.redis.sleep(CALM_MS);
  }
  t.fail('the preferred holder serves its old value');
});

t.test('a move and a split empty caches, and later changes are reported by name', async (t) => {
  const stage = await Stage.start(t, PLACED);
  const [stayer, leaver, joiner] = stage.nodes;
  const { system } = stayer.router;
  const clients: readonly Client[] = await Promise.all([stage.cache(leaver), stage.cache(joiner)]);
  const read = (): Promise<unknown> => Promise.all(clients.map((client) => client.call('get k')));
  const check = async (change: string): Promise<void> => {
    await stage.redis.sleep(3 * CALM_MS);
    for (const client of clients) t.ok(await client.isInvalidatedWithin(0), `the ${change} is a gap`);
    await read();
    await stage.redis.sleep(CALM_MS);
    await read();
    await stage.call(stayer, `set k ${change}`);
    await stage.redis.sleep(CALM_MS);
    for (const { pushes } of clients) t.strictSame(pushes, ['!k'], `the ${change} is followed`);
    await read();
  };
  await system?.placement.rebalance({ drain: [leaver.router.self], undrain: [], dryRun: false });
  await stage.redis.cluster.until(
    'the move',
    () => groupAt(leaver).isRemote === true && groupAt(joiner).isRemote !== true,
  );
  await check('move');
  await system?.split('default');
  await check('split');
});
