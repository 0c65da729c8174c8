/** Invalidation at a member of a leaderless group. */
import t from 'tap';
import { CALM_MS, groupAt, SHORT_LOG, Stage } from './stage.js';

const TTL_MS = 5000;

for (const [conflicts, lasting, expiring, read] of [
  ['siblings', ['set k lasting'], ['set other 1', `set k expiring px ${TTL_MS}`], 'get k'],
  ['merge', ['sadd k lasting'], ['sadd k expiring', `pexpire k ${TTL_MS}`], 'smembers k'],
] as const) {
  t.test(`${conflicts}: one of two concurrent writes expires while a member is down`, async (t) => {
    const stage = await Stage.start(t, { engine: 'causal', conflicts });
    const [one, other, down] = stage.nodes;
    const client = await stage.track(one);
    stage.link('cut', down);
    stage.link('cut', other);
    await stage.call(one, ...lasting);
    await stage.call(other, ...expiring);
    stage.link('heal', other, [one]);
    await stage.redis.sleep(2 * CALM_MS);
    t.matchStrict(await client.call(read), /expiring/);
    t.notOk(await client.isInvalidatedWithin(CALM_MS), 'the value is kept until its deadline');
    await client.isInvalidatedWithin(TTL_MS - 2 * CALM_MS);
    t.strictSame(client.pushes, ['!k'], 'the expiry is reported');
    t.matchStrict(await client.call(read), /^(~1 )?lasting$/);
  });

  t.test(`${conflicts}: a full sync reports its keys`, async (t) => {
    const stage = await Stage.start(t, { engine: 'causal', conflicts }, SHORT_LOG);
    const [one, other] = stage.nodes;
    const client = await stage.cache(one);
    stage.link('cut', one);
    await stage.call(other, 'set k new');
    await stage.outrunLog(other);
    stage.link('heal', one);
    await stage.redis.cluster.until('the write', () => groupAt(one).reader?.has('k') === true);
    t.ok(await client.isInvalidatedWithin(100), 'the synced key is reported');
    if (conflicts === 'merge') return;
    await client.call('get k');
    stage.link('cut', one);
    await stage.call(
      other,
      'del k',
      ...Array.from({ length: 1300 }, (_, at) => `set ${String(at).padEnd(1800, '.')} x`),
    );
    await stage.outrunLog(other);
    stage.link('heal', one);
    await stage.redis.cluster.until('the delete', () => groupAt(one).reader?.has('k') === false);
    t.ok(await client.isInvalidatedWithin(100), 'too many keys are a gap');
  });
}
