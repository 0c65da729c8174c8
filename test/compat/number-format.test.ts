/** With `lua-number-format 17-digits`, scripts find the fields that they named by a number under release c9509517. */
import t from 'tap';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { untilReplies } from '../fixtures/merging-cluster.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';
import { releasedCli, requireReleased } from './build.js';
import { PATIENCE_MS, SETTINGS } from './hosts.js';
import { converse } from './pinned/content.js';

t.setTimeout(600_000);

const NUMBERS = "{0.1, 1/3, 1e15, 1e17, 1e-5, 2^63, tonumber('-0'), redis.call('ZSCORE', 'scores', 'm')}";
const WRITE = `for _, number in ipairs(${NUMBERS}) do redis.call('HINCRBY', 'fields', number, 1) end return redis.call('HKEYS', 'fields')`;
const settings = { redis: { luaNumberFormat: '17-digits' } };

t.test('a script names the same fields before, during and after a rolling upgrade', async (t) => {
  const cluster = await TestCluster.of(t, { settings: { ...SETTINGS, keyspaces: { default: {} } } });
  await cluster.startAll({ cli: releasedCli(requireReleased('c9509517')) });
  await untilReplies(await talkTo(t, cluster, 'n1'), { 'ZADD scores 0.7 m': ':0' });
  const write = (id: string): Promise<string> =>
    retryUntil(
      `a script at ${id}`,
      async () => (await converse(cluster, id, [['EVAL', WRITE, '0']])).find((reply) => reply.startsWith('*')),
      { timeoutMs: PATIENCE_MS },
    );
  const fields = await write('n1');
  t.matchStrict(fields, /^\*8\r\n.*0\.10000000000000001/s);

  // The leader goes last, so that the release runs scripts that upgraded replicas forward.
  const leader = await cluster.agreedLeader();
  for (const upgraded of [...cluster.ids.filter((id) => id !== leader), leader]) {
    await cluster.drain(upgraded);
    await cluster.start(upgraded, { settings });
    for (const id of cluster.ids) t.equal(await write(id), fields, `at ${id}, after the upgrade of ${upgraded}`);
  }
  await retryUntil(
    'the new feature level',
    async () => {
      t.equal(await write('n1'), fields);
      const { body } = await cluster.ask('n1', 'GET', '/status');
      return (body['keyspaces'] as { feature_level: number }[])[0]?.feature_level === SUPPORTED_LEVEL;
    },
    { timeoutMs: PATIENCE_MS },
  );
  for (const id of cluster.ids) t.equal(await write(id), fields, `at ${id}, at the new level`);

  await talkTo(t, cluster, 'n2', 'CONFIG SET lua-number-format shortest');
  t.matchStrict(await write('n1'), /\r\n0\.1\r\n/, 'the default format names other fields');
});
