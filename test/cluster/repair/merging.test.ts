import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { start } from '../../fixtures/database-cluster.js';
import { converged, leaderlessAt } from '../../fixtures/merging-cluster.js';
import { talkTo } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';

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
