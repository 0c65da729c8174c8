import t from 'tap';
import { connect } from '../../src/client/client.js';
import { run, type Outcome } from '../cli/program.js';
import { IS_LONG } from '../fixtures/effort.js';
import { until } from '../fixtures/until.js';
import { ArchivedCluster } from './archived-cluster.js';

t.setTimeout(600_000);

interface Action {
  readonly key: string;
  readonly action: string;
  readonly reason?: string;
}

interface Listing {
  readonly changes: readonly { key: string; kind: string; author: { client: string | null; address: string | null } }[];
  readonly summary: readonly { created: number }[];
}

function actionsOf({ stdout }: Outcome): readonly string[] {
  const actions = JSON.parse(stdout).keys as readonly Action[];
  return actions.map(({ action, key, reason }) => [key, action, reason].filter(Boolean).join(' ')).sort();
}

t.test('undo and archive changes', async (t) => {
  const site = await ArchivedCluster.start(t, {
    default: { engine: 'raft', partitions: 2 },
    feed: { engine: 'semisync' },
  });
  const { target } = site;
  const good = site.redis(t, 0, { connectionName: 'shop' });
  const undo = (since: string, ...flags: readonly string[]): Promise<Outcome> =>
    site.kvorum('undo', target, '--since', since, '-o', 'json', ...flags);

  await t.test('a bad deploy is undone beside good writes to the same prefix', async (t) => {
    const bad = site.redis(t, 1, { connectionName: 'deploy-42' });
    const wanted = new Map(Array.from({ length: 200 }, (_, n): [string, string | null] => [`price:${n}`, `${n}`]));
    await Promise.all([...wanted].map(([key, value]) => good.set(key, value as string)));
    const since = await site.moment();
    for (let n = 0; n < 100; n++) {
      await (n % 10 === 0 ? bad.del(`price:${n}`) : bad.set(`price:${n}`, 'NaN'));
      await bad.set(`price:new:${n}`, 'NaN');
      wanted.set(`price:new:${n}`, null);
      await good.set(`price:${n + 100}`, `good ${n}`);
      wanted.set(`price:${n + 100}`, `good ${n}`);
    }
    const until = await site.moment();
    await bad.set('price:late', 'mended');
    wanted.set('price:late', 'mended');
    const flags = ['--until', until, '--by', 'deploy-42'];
    const plan = await undo(since, ...flags, '--dry-run');
    t.strictSame([plan.exit, actionsOf(plan).length, await good.get('price:1')], [0, 200, 'NaN']);

    const ended = new AbortController();
    const writing = (async () => {
      for (let n = 0; !ended.signal.aborted; n++) {
        await good.set(`price:${100 + (n % 100)}`, `meanwhile ${n}`);
        wanted.set(`price:${100 + (n % 100)}`, `meanwhile ${n}`);
      }
    })();
    const undone = await undo(since, ...flags);
    ended.abort();
    await writing;
    t.hasStrict(JSON.parse(undone.stdout), { writes: 200, restored: 100, deleted: 100, unchanged: 0, kept: 0 });
    t.equal(undone.exit, 0);
    t.strictSame(await Promise.all([...wanted.keys()].map((key) => good.get(key))), [...wanted.values()]);
    const again = await undo(since, ...flags);
    t.hasStrict({ exit: again.exit, ...JSON.parse(again.stdout) }, { exit: 0, restored: 0, unchanged: 200, kept: 0 });
  });

  await t.test('a key that was written since stays, with the keys of its transaction or script', async (t) => {
    const bad = site.redis(t, 2, { connectionName: 'batch' });
    await good.mset('{a}1', 'old', '{a}2', 'old');
    await good.mset('{b}1', 'old', '{b}2', 'old');
    await good.pipeline().set('alone', 'old').set('ttl', 'old', 'EX', 3600).exec();
    const members = Array.from({ length: 30_000 }, (_, n) => `member ${n}`.padEnd(60));
    await good.rpush('large', ...members);
    const since = await site.moment();
    await bad.multi().set('{a}1', 'bad').set('{a}2', 'bad').exec();
    await bad.eval("redis.call('DEL', KEYS[1]); redis.call('APPEND', KEYS[2], '!')", 2, '{b}1', '{b}2');
    await bad.pipeline().set('alone', 'bad').set('ttl', 'bad').ltrim('large', 5, 9).exec();
    await good.pipeline().set('{a}2', 'newer').set('alone', 'newer').exec();
    const conflicts = ['alone keep written', '{a}1 keep transaction', '{a}2 keep written'];
    const refused = await undo(since, '--by', 'batch');
    t.strictSame([refused.exit, actionsOf(refused), await good.get('ttl')], [2, conflicts, 'bad']);
    t.hasStrict(JSON.parse(refused.stdout), { refused: true, restored: 0, deleted: 0, kept: 3 });
    const undone = await undo(since, '--by', 'batch', '--partial');
    t.strictSame([undone.exit, actionsOf(undone)], [2, conflicts]);
    const values = await Promise.all(['{a}1', '{a}2', '{b}1', '{b}2', 'alone', 'ttl'].map((key) => good.get(key)));
    t.strictSame(values, ['bad', 'newer', 'old', 'old', 'newer', 'old']);
    t.ok((await good.ttl('ttl')) > 3000);
    t.strictSame(await good.lrange('large', 0, -1), members);
  });

  await t.test('a forum lists its purged topics again, while users go on posting', async (t) => {
    const moderator = site.redis(t, 1, { connectionName: 'moderator' });
    const post = async (): Promise<void> => {
      const id = await good.hincrby('global', 'nextTid', 1);
      await good.hset(`topic:${id}`, 'title', `topic ${id}`);
      await Promise.all([
        good.zadd('topics:recent', id, id),
        good.sadd('cid:1:tids', id),
        good.hincrby('global', 'topicCount', 1),
      ]);
    };
    for (let n = 0; n < 20; n++) await post();
    const since = await site.moment();
    for (const id of [3, 4, 5, 6, 7, 8]) {
      await moderator.pipeline().del(`topic:${id}`).zrem('topics:recent', id).srem('cid:1:tids', id).exec();
      await moderator.hincrby('global', 'topicCount', -1);
    }
    await post();
    const ended = new AbortController();
    const posting = (async () => {
      while (!ended.signal.aborted) await post();
    })();
    const refused = await site.kvorum('undo', target, '--since', since, '--by', 'moderator');
    t.matchStrict(refused, {
      exit: 2,
      stdout:
        /^keep +default +global +field "topicCount": former "20", present "\d+", selected -6 +\(a counter, changed since, at \S+ by shop\)\n/,
    });
    t.equal(await good.exists('topic:3'), 0);
    const [, advised = ''] = /^ {2}kvorum (undo .*--counters.*)$/m.exec(refused.stdout) ?? [];
    const undone = await run(advised.split(' '));
    ended.abort();
    await posting;
    t.matchStrict(undone, {
      exit: 0,
      stdout: /^24 writes: 9 keys restored, 0 deleted, 0 unchanged, 0 kept\n$/,
    });
    const { nextTid, topicCount } = await good.hgetall('global');
    const ids = Array.from({ length: Number(nextTid) }, (_, n) => String(n + 1));
    t.strictSame(
      [await good.zrange('topics:recent', '0', '-1'), await good.scard('cid:1:tids'), topicCount],
      [ids, ids.length, nextTid],
    );
    t.strictSame(
      await Promise.all(ids.map((id) => good.hget(`topic:${id}`, 'title'))),
      ids.map((id) => `topic ${id}`),
    );
  });

  if (!IS_LONG) return;

  await t.test('a flush is undone key by key', async (t) => {
    const feed = site.redis(t, 0, { db: 1 });
    await feed.pipeline().set('a', '1').hset('h', 'f', '1').set('begun', '1').exec();
    const since = await site.moment();
    await site.redis(t, 0, { db: 1, connectionName: 'cleaner' }).flushdb();
    await feed.set('begun', 'again');
    t.strictSame(actionsOf(await undo(since, '--by', 'cleaner', '--partial')), ['begun keep written']);
    t.strictSame([await feed.mget('a', 'begun'), await feed.hgetall('h')], [['1', 'again'], { f: '1' }]);
  });

  await t.test('show names the author of a flush', async (t) => {
    t.matchStrict(await site.output('archive', 'show', target), /author\n--at \S+ +flush +feed +cleaner\n/);
  });

  await t.test('changes names the author of each change, through every replica and interface', async (t) => {
    const since = await site.moment();
    for (const place of [0, 1, 2]) {
      const redis = site.redis(t, place, { connectionName: `app-${place}` });
      await redis.set(`who:set${place}`, '1');
      await redis.eval("redis.call('SET', KEYS[1], '1')", 1, `who:script${place}`);
      using client = connect({ node: site.cluster.nodes[place]?.endpoints.http ?? '', name: `web-${place}` });
      await client.put(`who:http${place}`, '1');
    }
    await site.redis(t, 0).set('who:brief', '1', 'PX', 1);
    const list = async (...flags: readonly string[]): Promise<Listing> =>
      JSON.parse(
        (await run(['archive', 'changes', target, '--since', since, '--prefix', 'who:', '-o', 'json', ...flags]))
          .stdout,
      );
    const { changes } = await until(
      'the expiry in the archive',
      async () => {
        const listed = await list();
        return listed.changes.length === 11 && listed;
      },
      { timeoutMs: 120_000 },
    );
    const lines = changes.map(({ author, key, kind }) => {
      return `${key} ${kind} ${author.client ?? author.address?.split(':')[0]}`;
    });
    const ofPlace = (n: number): string[] => [
      `who:set${n} create app-${n}`,
      `who:script${n} create app-${n}`,
      `who:http${n} create web-${n}`,
    ];
    const expected = ['who:brief create 127.0.0.1', 'who:brief expire expiry', ...[0, 1, 2].flatMap(ofPlace)];
    t.strictSame(lines.sort(), expected.sort());
    const rows = (await list('--summary', '--by', 'app-1')).summary;
    t.equal(
      rows.reduce((sum, { created }) => sum + created, 0),
      2,
    );
  });

  await t.test('a database number is refused with the name to use', async (t) => {
    const since = await site.moment();
    await site.redis(t, 0, { db: 7 }).set('a', '1');
    const at = await site.untilArchived();
    for (const words of [
      ['undo', target, '--since', since],
      ['archive', 'changes', target],
      ['restore', target, '--at', at, '--rewind'],
      ['restore', target, '--missing'],
    ])
      t.matchStrict(await site.kvorum(...words, '--keyspace', '7'), { exit: 7, stderr: /use --keyspace default\.7/ });
    t.matchStrict(await undo(since, '--keyspace', '0'), { exit: 7, stderr: /--keyspace takes a name/ });
  });

  await t.test('a gap in one keyspace is refused with the others, and with the cost of a later start', async (t) => {
    await site.output('keyspace', 'create', 'brief');
    const since = await site.untilArchived();
    await good.set('price:1', 'NaN');
    await site.output('keyspace', 'drop', 'brief', '--yes');
    await site.untilArchived();
    t.matchStrict(await undo(since), {
      exit: 6,
      stderr:
        /Choose the keyspaces without a gap, by --keyspace (?:(?:default|feed|default\.7),? ){3}or --since \S+, which leaves the earlier writes/,
    });
  });

  await t.test('an undo that cannot be right changes nothing', async (t) => {
    const since = await site.moment();
    t.matchStrict(await undo(since, '--by', 'nobody'), { exit: 2, stderr: /No write matches/ });
    t.matchStrict(await undo('1 hour ago'), { exit: 6, stderr: /lacks the writes of default/ });
    t.matchStrict(await undo(since, '--keyspace', 'typo'), { stderr: /has no keyspace typo/ });
    await good.set('archived', '1');
    const end = await site.untilArchived();
    site.archiver.signal('SIGTERM');
    await site.archiver.ended();
    await good.set('unarchived', '1');
    t.matchStrict(await undo(since), { stderr: /no archiver runs/ });
    // A stopped archive may be that of a clone.
    t.matchStrict(await undo(since, '--until', end), { stderr: /no archiver runs/ });
    t.strictSame(await good.mget('archived', 'unarchived'), ['1', '1']);
  });
});
