/** A cluster of release c9509517 is upgraded replica by replica, with a topology that switches its keyspaces to `merge`. */
import t from 'tap';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { untilReplies } from '../fixtures/merging-cluster.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';
import { PATIENCE_MS, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased('c9509517'));
const before = {
  default: { engine: 'lww', writes: 'all' },
  carts: { engine: 'causal', conflicts: 'siblings', writes: 'all' },
  votes: {},
};
const keyspaces = {
  ...before,
  default: { ...before.default, conflicts: 'merge' },
  carts: { ...before.carts, conflicts: 'merge', switchedFrom: 'siblings' },
};
const cluster = await TestCluster.of(t, { settings: { ...SETTINGS, keyspaces: before } });

async function upgrade(id: string): Promise<void> {
  await cluster.drain(id);
  await cluster.start(id, { cli: CURRENT_CLI, settings: { keyspaces } });
  await cluster.ready();
}

async function setAt(id: string, database: number, key: string): Promise<void> {
  await untilReplies(await talkTo(t, cluster, id, `SELECT ${database}`), { [`SET ${key} 10`]: '+OK' });
}

await cluster.startAll({ cli: RELEASED_CLI });
for (const database of [0, 1]) await setAt('n1', database, 'old');

t.test('while an older replica runs, the keyspaces keep their former rule', async (t) => {
  for (const id of ['n1', 'n2']) await upgrade(id);
  for (const database of [0, 1, 5]) {
    await setAt('n1', database, 'mixed');
    const [refusal] = await (await talkTo(t, cluster, 'n1', `SELECT ${database}`))('INCR mixed');
    t.matchStrict(refusal, /^-.*feature level 4/);
    await untilReplies(await talkTo(t, cluster, 'n3', `SELECT ${database}`), { 'GET mixed': '10' });
  }
  await t.rejects(cluster.client('n1').createKeyspace('made', keyspaces.default), { message: /feature level 4.*n3/ });
});

t.test('then they merge, with their data', async (t) => {
  await upgrade('n3');
  for (const [at, id] of cluster.ids.entries()) {
    await retryUntil(
      'the switch',
      async () => (await cluster.client(id).keyspaces()).find(({ conflicts }) => conflicts === 'merge'),
      { timeoutMs: PATIENCE_MS },
    );
    for (const database of [0, 1, 5]) {
      await setAt(id, database, 'new');
      const talk = await talkTo(t, cluster, id, `SELECT ${database}`);
      t.strictSame(await talk('INCR mixed', 'INCR old'), [`:${11 + at}`, `:${(database === 5 ? 1 : 11) + at}`]);
    }
  }
});

t.test('the older release refuses the directory, and leaves it intact', async (t) => {
  await cluster.drain('n3');
  await t.rejects(cluster.start('n3', { cli: RELEASED_CLI }));
  t.matchStrict(cluster.process('n3').stderr, new RegExp(`feature level ${SUPPORTED_LEVEL}`));
  await cluster.start('n3', { cli: CURRENT_CLI, settings: { keyspaces } });
  await untilReplies(await talkTo(t, cluster, 'n3'), { 'GET old': '13' });
});
