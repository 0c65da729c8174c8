import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import t from 'tap';
import { startTwoRegions } from '../../fixtures/merging-regions.js';
import { projectRoot } from '../../fixtures/project-root.js';

const PAGE = readFileSync(join(projectRoot(), 'docs/regions.md'), 'utf8');
const RULES = readFileSync(join(projectRoot(), 'docs/merge-rules.md'), 'utf8');
/** The seconds by which a time to live may be below the "about" of a timeline. */
const SLACK = 120;

t.test('"Writing in several regions" tells the truth', async (t) => {
  const { cluster, cut, heal } = await startTwoRegions(t);
  const regions = cluster.ids.map((id) => new Redis(cluster.replica(id).redisPort, '127.0.0.1', { protocol: 2 }));
  t.teardown(() => regions.forEach((redis) => redis.disconnect()));

  await t.test('the timelines', async (t) => {
    const rows = [...RULES.matchAll(/^\| (up|cut) +\|(.*)\|(.*)\|$/gm)];
    t.ok(rows.length > 25);
    for (const [, link, ...cells] of rows) {
      if (link === 'cut') cut();
      else await heal();
      for (const [at, cell] of cells.entries()) {
        if (cell.trim() === '') continue;
        const [, command = '', about, expected] = /^`(.+)`(?: → (about )?(.+))?$/.exec(cell.trim()) ?? [];
        const [name = '', ...args] = command.split(' ');
        const reply = [await regions[at]?.call(name, args)].flat().join(', ');
        if (about !== undefined) t.ok(Math.abs(Number(expected) - Number(reply)) < SLACK, `${command}: ${reply}`);
        else if (expected !== undefined) t.equal(reply, expected, command);
      }
      if (link === 'up') await heal();
    }
    t.matchStrict(JSON.stringify((await cluster.ask('n1', 'GET', '/admin/conflicts')).body), /"key":"thing"/);
  });

  await t.test('the script for rate-limiter-flexible counts a window that both sides open', async (t) => {
    const customIncrTtlLuaScript = /```lua\n(.*?)```/s.exec(PAGE)?.[1] ?? '';
    const limiters = regions.map(
      (storeClient) => new RateLimiterRedis({ storeClient, points: 3, duration: 3600, customIncrTtlLuaScript }),
    );
    cut();
    for (const limiter of limiters) t.equal((await limiter.consume('ann', 2)).remainingPoints, 1);
    await heal();
    for (const limiter of limiters) {
      const { consumedPoints, msBeforeNext = 0 } = (await limiter.get('ann')) ?? {};
      t.strictSame([consumedPoints, msBeforeNext > 0], [4, true]);
    }
  });
});
