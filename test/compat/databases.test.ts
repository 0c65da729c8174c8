/** A cluster of release 01c1362b is upgraded replica by replica while clients use database numbers and CONFIG SET. */
import t from 'tap';
import { TestCluster } from '../cluster/test-cluster.js';
import { exactly } from '../fixtures/patterns.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';
import { PATIENCE_MS, restart, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased('01c1362b'));
const placed = { engine: 'raft', replicationFactor: 2 };
const cluster = await TestCluster.of(t, {
  settings: { ...SETTINGS, keyspaces: { default: {}, placed, likes: { engine: 'lww' } } },
});
/** The order from the first restart on, in which `placed` is not where its record says. */
const keyspaces = { default: {}, likes: { engine: 'lww' }, placed };

async function upgrade(id: string): Promise<void> {
  await cluster.drain(id);
  await cluster.start(id, { cli: CURRENT_CLI, settings: { keyspaces } });
  await cluster.ready([id]);
}

await cluster.startAll({ cli: RELEASED_CLI });
await cluster.stopAll('drain');
await cluster.startAll({ cli: RELEASED_CLI, settings: { keyspaces } });
for (const name of ['dropped', 'made']) await cluster.client('n1').createKeyspace(name);
await talkTo(t, cluster, 'n1', 'SET k 0', 'SELECT 2', 'SET k 2', 'SELECT 65', 'SET k 65');
await upgrade('n1');
const early = await talkTo(t, cluster, 'n1', 'SELECT 5');

t.test('among old replicas a database is empty, refuses writes, and is not database 0', async (t) => {
  t.matchStrict(await early('GET k', 'FLUSHDB', 'SET k 5'), [
    exactly('$-1'),
    exactly('+OK'),
    /^-ERR Writing to database 5 needs feature level 3.*n2, n3/,
  ]);
  t.strictSame(await (await talkTo(t, cluster, 'n2'))('GET k'), ['0']);
  await t.rejects(cluster.client('n1').createKeyspace('x', { database: 7 }), {
    code: exactly('unsupported_operation'),
  });
  await t.rejects(cluster.client('n2').database(7), { code: exactly('unsupported_operation') });
  t.hasStrict(await cluster.client('n2').database(2), { keyspace: 'placed' });
});

t.test('an old replica reuses the number of a keyspace that a new one has dropped', async (t) => {
  await cluster.client('n1').dropKeyspace('dropped');
  await cluster.client('n2').createKeyspace('again');
  t.hasStrict(await cluster.client('n1').database(64), { keyspace: 'again' });
});

t.test('CONFIG SET is refused, and holds everywhere after the upgrade', async (t) => {
  t.matchStrict(await early('CONFIG SET slowlog-max-len 5', 'CONFIG GET slowlog-max-len'), [/^-/, / 128$/]);
  for (const id of ['n2', 'n3']) await upgrade(id);
  const talk = await talkTo(t, cluster, 'n3');
  const isSet = async (): Promise<boolean> => (await early('CONFIG SET slowlog-max-len 5'))[0] === '+OK';
  await retryUntil('the value is stored', isSet, { timeoutMs: PATIENCE_MS });
  t.matchStrict(await talk('CONFIG GET slowlog-max-len'), [/ 5$/]);
});

t.test('the same connection writes after the upgrade, and the numbers of the release stay', async (t) => {
  t.strictSame(await early('SET k 5'), ['+OK']);
  await restart(cluster, 'n2', CURRENT_CLI); // With the first order.
  const talk = await talkTo(t, cluster, 'n2');
  for (const database of ['0', '2', '5', '65'])
    t.strictSame(await talk(`SELECT ${database}`, 'GET k'), ['+OK', database]);
  t.hasStrict(await cluster.client('n2').database(1), { keyspace: 'likes' });
});
