import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { run, type Outcome, type RunOptions } from '../cli/program.js';
import { effort } from '../fixtures/effort.js';
import { containing } from '../fixtures/patterns.js';
import type { RawClient } from '../fixtures/resp-wire.js';
import { leavesOf, runAll, type Words } from '../fixtures/sample-collections.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';
import { RepairingCluster } from './repair/repairing-cluster.js';

/** A time in the year 2100. */
const LATE_MS = 4_102_444_800_000;
/** The number of expiring fields of each hash: packed, and with several chunks. */
const HASHES = { small: 3, large: 1500, '{b}': 2, '{c}': 2 } as const;

const namesOf = (count: number, from = 0): string[] => Array.from({ length: count }, (_, at) => `f${from + at}`);

function setting(key: string, names: Words, ...expiry: Words): Words {
  return ['HSETEX', key, ...expiry, 'FIELDS', String(names.length), ...names.flatMap((name) => [name, 'v'])];
}

/** Each hash has the persistent field `kept`, and `f0` expires a millisecond before the others. */
const SAMPLE = Object.entries(HASHES).flatMap(([key, count]): Words[] => [
  setting(key, namesOf(count), 'PXAT', String(LATE_MS + 1)),
  ['HPEXPIREAT', key, String(LATE_MS), 'FIELDS', '1', 'f0'],
  ['HSET', key, 'kept', 'v'],
]);

/** The hashes of the sample whose fields or expiries are wrong. `ask` returns the leaves of a reply. */
async function wrongIn(ask: (...words: Words) => Promise<readonly string[]>): Promise<string[]> {
  const wrong: string[] = [];
  for (const [key, count] of Object.entries(HASHES)) {
    const found = await ask('HPEXPIRETIME', key, 'FIELDS', String(count + 1), 'kept', ...namesOf(count));
    if (found.join() !== [-1, ...namesOf(count).map((_, at) => LATE_MS + Math.sign(at))].join()) wrong.push(key);
  }
  return wrong;
}

/** Waits until a replica stores only one field of a hash. A local read logs nothing, so the leader must act by itself. */
function reclaimed(url: string): Promise<true> {
  return retryUntil(`the removal of the expired fields of ${url}`, async () => {
    const text = await (await fetch(`${url}?consistency=one`)).text();
    if ((JSON.parse(text) as { length?: number }).length !== 1) throw new Error(text);
    return true as const;
  });
}

const askOf =
  (redis: RawClient) =>
  (...words: Words) =>
    leavesOf(redis, ...words);

t.test('expiries leave and enter a cluster with their fields', async (t) => {
  const cluster = await startCalmCluster({
    default: { engine: 'raft' },
    spread: { engine: 'raft', partitions: 2, replicationFactor: 1 },
    feed: { engine: 'semisync', leader: 'n1' },
  });
  t.teardown(() => cluster.close());
  const leader = await cluster.leader();
  const client = cluster.client(leader);
  const kvorum = (args: readonly string[], options: RunOptions = {}): Promise<Outcome> =>
    run([...args, '--node', leader.endpoints.http ?? ''], options);
  const redis = await redisClientOf(t, leader);
  const spread = await redisClientOf(t, leader, 'spread');
  const feed = await redisClientOf(t, cluster.nodes[0], 'feed');
  const folder = testDirectory(t);
  const [full = '', increment = ''] = ['full', 'increment'].map((name) => join(folder, name));
  await runAll(redis, SAMPLE);

  await t.test('the HTTP API shows them', async (t) => {
    const { elements } = (await (await fetch(`${leader.endpoints.http}/kv/small/elements`)).json()) as {
      elements: object[];
    };
    t.strictSame(
      [elements[0], elements[3]],
      [
        { field: 'f0', value: 'v', expires_at_ms: LATE_MS },
        { field: 'kept', value: 'v' },
      ],
    );
    for await (const { expiresAtMs, field } of client.elements('{b}', 'hash'))
      t.equal(expiresAtMs === undefined, field === 'kept');
  });

  await t.test('a backup, and an increment after a field has expired', async (t) => {
    await runAll(redis, [setting('brief', ['kept']), setting('brief', ['gone'], 'PXAT', String(LATE_MS))]);
    t.matchStrict(await kvorum(['backup', full, '--keyspace', 'default']), { exit: 0 });
    await runAll(redis, [['HPEXPIRE', 'brief', '1', 'FIELDS', '1', 'gone']]);
    await reclaimed(`${leader.endpoints.http}/kv/brief`);
    t.matchStrict(await kvorum(['backup', increment, '--since', full, '--keyspace', 'default']), {
      exit: 0,
      stdout: containing('\n1 key'),
    });
    t.matchStrict(await kvorum(['restore', full, increment, '--into', 'spread']), { exit: 0 });
    t.strictSame([await wrongIn(askOf(spread)), await leavesOf(spread, 'HKEYS', 'brief')], [[], ['kept']]);
  });

  await t.test('JSON lines', async (t) => {
    const { stdout } = await kvorum(['export', '--keyspace', 'spread']);
    t.matchStrict(stdout, containing(`["f2","v",${LATE_MS + 1}],["kept","v"]]`));
    const input = Buffer.from(`${stdout}{"key":"past","type":"hash","elements":[["f","v",1]]}\n`);
    t.matchStrict(await kvorum(['import', '-', '--keyspace', 'feed'], { input }), { exit: 0 });
    t.strictSame([await wrongIn(askOf(feed)), await leavesOf(feed, 'EXISTS', 'past')], [[], ['0']]);
    const bad = Buffer.from('{"key":"k","type":"hash","elements":[["f","v","soon"]]}\n');
    t.matchStrict(await kvorum(['import', '-'], { input: bad }), {
      exit: 2,
      stderr: /a field's expiry in milliseconds/,
    });
  });

  await t.test('MOVE and COPY', async (t) => {
    await runAll(redis, [['FLUSHDB']]);
    await runAll(
      spread,
      Object.keys(HASHES).map((key, at) =>
        at % 2 === 0 ? ['COPY', key, key, 'DB', 'default'] : ['MOVE', key, 'default'],
      ),
    );
    t.strictSame(await wrongIn(askOf(redis)), []);
  });

  await t.test('many fields expire at once', async (t) => {
    const count = effort(10_000, 20_000);
    await runAll(feed, [setting('many', ['kept'])]);
    const subscriber = await redisClientOf(t, leader);
    await redis.ask('CONFIG', 'SET', 'notify-keyspace-events', 'Eh');
    await subscriber.ask('PSUBSCRIBE', '__keyevent@*__:hexpired');
    await runAll(feed, [
      ['MULTI'],
      ...[0, 1, 2, 3, 4].map((part) => setting('many', namesOf(count / 5, part * count), 'PX', '1')),
      ['EXEC'],
    ]);
    t.matchStrict(await subscriber.reply(), /many\r\n$/);
    t.strictSame(await leavesOf(feed, 'HGETALL', 'many'), ['kept', 'v']);
    await reclaimed(`${leader.endpoints.http}/keyspaces/feed/kv/many`);
  });
});

/** Checks the sample, and that the group still reclaims a field whose expiry was set before it changed. */
async function survives(t: Test, engine: string): Promise<void> {
  const settings = { storage: { checkpointBytes: 65_536 } };
  const { cluster } = await RepairingCluster.start(t, { default: { engine } }, settings);
  const askAt =
    (id: string) =>
    async (...[name = '', ...args]: Words) =>
      [await cluster.client(id).command([name, ...args])].flat().map(String);
  for (const words of SAMPLE) await askAt('n1')(...words);
  await cluster.client('n1').splitKeyspace('default');
  t.strictSame(await wrongIn(askAt('n2')), [], 'after a split');
  await cluster.kill('n3');
  cluster.wipe('n3');
  await cluster.start('n3');
  await cluster.ready();
  t.strictSame(await retryUntil('the copy', () => wrongIn(askAt('n3'))), [], 'after a repair from a snapshot');
  await askAt('n1')('HPEXPIRE', 'small', '1500', 'FIELDS', '3', ...namesOf(3));
  for (const part of ['default/0', 'default/1']) await buffer(await cluster.client('n1').openBackup(part)); // Takes a checkpoint.
  await cluster.stopAll('kill');
  await cluster.startAll();
  await reclaimed(`${cluster.url('n3')}/kv/small`);
}

for (const engine of ['raft', 'semisync'].slice(0, effort(1, 2))) {
  t.test(`expiring fields survive a split, a repair and a restart in ${engine}`, (t) => survives(t, engine));
}
