import { cpSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { start } from '../../fixtures/database-cluster.js';
import { converged, leaderlessAt, untilReplies } from '../../fixtures/merging-cluster.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';
import { logged } from './logged.js';
import { RepairingCluster } from './repairing-cluster.js';

t.setTimeout(300_000);

const KEYSPACES = { default: { engine: 'lww', conflicts: 'merge' }, votes: { engine: 'raft' } };
const FIELDS = Array.from({ length: 2000 }, (_, at) => `field-${at}. 100`).join(' ');

/** Damages each block of a replica's tables that holds `text`, and returns the number of places. */
function damage(dir: string, text: string): number {
  let places = 0;
  for (const name of readdirSync(join(dir, 'checkpoint'), { recursive: true, encoding: 'utf8' }).filter((each) =>
    each.endsWith('.run'),
  )) {
    const path = join(dir, 'checkpoint', name);
    const bytes = readFileSync(path);
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text), places++) bytes[at] = 0;
    writeFileSync(path, bytes, { flag: 'r+' });
  }
  return places;
}

for (const [how, writer] of [
  ['executes', 'n1'],
  ['applies', 'n2'],
] as const) {
  t.test(`a replica that ${how} increments on a damaged block is rebuilt, and each counts once`, async (t) => {
    const storage = { fsync: false, cacheBytes: 0, compression: 'none' };
    const cluster = await start(t, KEYSPACES, 3, { storage, repair: { auto: true } });
    const talk = await talkTo(t, cluster, writer);
    await talk(`HSET hash ${FIELDS}`);
    await converged(cluster);
    const [damaged] = leaderlessAt(cluster, 'n1');
    await damaged?.checkpointNow();
    t.ok(damage(join(cluster.dataDir, 'n1'), 'field-7.') > 0);
    const pipeline = [
      'INCR count',
      'HINCRBY hash field-7. 1',
      'INCR count',
      'HINCRBY hash field-7. 1',
      'HGET hash field-7.',
    ];
    t.strictSame(await talk(...pipeline), [':1', ':101', ':2', ':102', '102']);
    await retryUntil('the rebuild', () =>
      leaderlessAt(cluster, 'n1').find((each) => each !== damaged && each.caughtUp),
    );
    await converged(cluster);
    t.strictSame(await (await talkTo(t, cluster, 'n1'))('INCR count', 'HINCRBY hash field-7. 1', 'HLEN hash'), [
      ':3',
      ':103',
      ':2000',
    ]);
  });
}

t.test('a retired disk gives back its increments once, also if a copy of it returns too', async (t) => {
  const { cluster } = await RepairingCluster.start(t, KEYSPACES);
  const [dir, unmounted] = [join(cluster.dataDir, 'n3'), join(cluster.folder, 'unmounted')];
  const at = async (id: string, ...commands: string[]): Promise<string[]> =>
    await (
      await talkTo(t, cluster, id)
    )(...commands);
  const returnDisk = async (event: string): Promise<void> => {
    await cluster.kill('n3');
    cluster.wipe('n3');
    cpSync(unmounted, dir, { recursive: true });
    await cluster.start('n3');
    await retryUntil(event, () => logged(cluster, 'n3', event).at(0));
    await cluster.ready();
  };
  await at('n1', 'INCRBY likes 100', 'INCRBY reset 100', 'SADD set removed renewed');
  await untilReplies(await talkTo(t, cluster, 'n3'), { 'SCARD set': ':2' });
  await cluster.ask('n3', 'PUT', '/kv/states-the-dependencies?consistency=all', { value: 'v' });
  for (const id of ['n1', 'n2']) await cluster.kill(id);
  await at(
    'n3',
    'INCRBY likes 10',
    'SET reset 10',
    'SADD set lone',
    'SREM set removed renewed',
    'HINCRBY cart milk 10',
  );
  await cluster.kill('n3');
  renameSync(dir, unmounted);
  await cluster.startAll();
  await at('n1', 'INCR likes', 'INCR reset', 'SADD set renewed', 'HINCRBY cart milk 1');
  const replies = {
    'MGET likes reset': '*2 111 11',
    'SMISMEMBER set lone removed renewed': '*3 :1 :0 :1',
    'HGET cart milk': '11',
  };
  await returnDisk('writes_returned');
  await untilReplies(await talkTo(t, cluster, 'n1'), replies);
  await returnDisk('writes_not_returned');
  t.strictSame(await at('n3', ...Object.keys(replies)), Object.values(replies));
});
