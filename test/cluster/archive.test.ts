import { cpSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { clusterSource } from '../../src/transfer/archive/cluster/cluster-source.js';
import { connect } from '../../src/client/client.js';
import type { Cluster } from '../../src/host/cluster.js';
import type { Overview } from '../../src/transfer/archive/cluster/overview.js';
import { run, Server, type Outcome } from '../cli/program.js';
import { start } from '../fixtures/database-cluster.js';
import { containing } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil, until } from '../fixtures/until.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

t.setTimeout(600_000);

const KEYSPACES = {
  default: { engine: 'raft', partitions: 2 },
  feed: { engine: 'semisync' },
  likes: { engine: 'lww', writes: 'all' },
};

function addressOf({ nodes }: Cluster): string {
  return nodes[0]?.endpoints.http ?? '';
}

function archiverOf(t: Test, target: string, cluster: Cluster, ...flags: readonly string[]): Server {
  const archiver = new Server(['run', target, '--node', addressOf(cluster), ...flags], {}, undefined, 'archive');
  t.teardown(() => archiver.kill());
  return archiver;
}

/** Waits until the archive can restore the present moment. */
function caughtUp(target: string): Promise<Overview> {
  const now = new Date(Date.now() + 1).toISOString();
  const show = async (): Promise<Overview | false | undefined> => {
    const { exit, stdout } = await run(['archive', 'show', target, '-o', 'json']);
    const overview = exit === 0 ? (JSON.parse(stdout) as Overview) : undefined;
    return (overview?.restorable.at(-1)?.to ?? '') >= now && overview;
  };
  // An idle archiver writes only every 20 s.
  return until('the archive to catch up', show, { timeoutMs: 120_000 });
}

function valuesOf({ stdout }: Outcome): readonly string[] {
  const lines = stdout.split('\n').filter(Boolean);
  return lines
    .map((line) => JSON.parse(line) as Record<string, string>)
    .map(({ key, type, value }) => `${key}=${value ?? type}`)
    .sort();
}

t.test('an archive undoes mistakes, and restores a lost cluster', async (t) => {
  const folder = testDirectory(t);
  const target = join(folder, 'archive');
  const cluster = await startCalmCluster(KEYSPACES, join(folder, 'data'));
  t.teardown(() => cluster.close());
  const kvorum = (...words: string[]): Promise<Outcome> => run([...words, '--node', addressOf(cluster)]);
  using client = connect({ node: addressOf(cluster) });
  const redis = await redisClientOf(t, cluster.nodes[0]);
  await redis.ask('SET', 'user:1', 'in the snapshot');
  await (await redisClientOf(t, cluster.nodes[0], 'likes')).ask('SET', 'like', 'liked');
  const first = archiverOf(t, target, cluster, '--keep', '30d');
  await caughtUp(target);
  const second = archiverOf(t, target, cluster);
  await second.until('stderr', /^standby/);

  await kvorum('keyspace', 'create', 'late');
  await kvorum('put', 'a', 'late value', '--keyspace', 'late');
  await kvorum('put', 'post', 'semisync value', '--keyspace', 'feed');
  const lock = await client.lock('job', { ttlMs: 3_600_000 });
  await redis.ask('SET', 'user:2', 'in the log');
  await redis.ask('RPUSH', 'list', 'a', 'b');
  await client.put('old:1', 'deleted by prefix');
  await caughtUp(target);
  first.signal('SIGTERM');
  t.equal(await first.ended(), 0);
  await client.deleteRange({ prefix: 'old:' });
  await redis.ask('SET', 'user:3', 'just before the flush');
  await redis.ask('FLUSHDB');
  await redis.ask('SET', 'user:2', 'newer');
  await kvorum('keyspace', 'drop', 'late', '--yes');
  const { deletions, restorable } = await caughtUp(target);
  await second.until('stderr', /^archiving cluster .*, keeping 30d$/m);
  const listed = deletions.map(({ action, keyspaces }) => `${action} ${keyspaces.join()}`);
  t.strictSame(listed.toSorted(), ['drop late', 'flush default', 'range default']);
  const before = (wanted: string): string => deletions.find(({ action }) => action === wanted)?.before ?? '';

  await t.test('export shows a past state', async (t) => {
    const exported = await run(['export', target, '--keyspace', 'default', '--at', before('range'), '--prefix', 'old']);
    t.strictSame(valuesOf(exported), ['old:1=deleted by prefix']);
    t.strictSame(valuesOf(await run(['export', target, '--keyspace', 'late', '--at', before('drop')])), [
      'a=late value',
    ]);
    const local = new Date(Date.parse(before('range')) + 9 * 3_600_000).toISOString().slice(0, -1);
    const zoned = await run(['export', target, '--keyspace', 'feed', '--at', local], { env: { TZ: 'Asia/Tokyo' } });
    t.equal(zoned.stderr, `the state at ${local}+09:00 = ${before('range')}\nfeed: 1 keys\n`);
    const early = await run(['export', target, '--at', '1 hour ago']);
    t.matchStrict(early, { exit: 6, stdout: /^$/, stderr: containing(`The nearest: --at ${restorable[0]?.from}`) });
  });

  await t.test('--missing undoes the flush, and brings no lock back', async (t) => {
    const restored = await kvorum('restore', target, '--at', before('flush'), '--missing', '--keyspace', 'default');
    t.matchStrict(restored, { exit: 2, stderr: /Locks and registrations are left out \(1\)/ });
    t.strictSame(restored.stdout.match(/^differs.*/gm), ['differs in default (another value): user:2']);
    const expected = ['list=list', 'user:1=in the snapshot', 'user:2=newer', 'user:3=just before the flush'];
    t.strictSame(valuesOf(await kvorum('export', '--keyspace', 'default')), expected);
  });

  await t.test('a new cluster gets the newest state, and not the archive', async (t) => {
    const newer = await client.lock('job', { ttlMs: 3_600_000 });
    t.ok(newer.token > lock.token);
    await caughtUp(target);
    await second.kill();
    const other = await startCalmCluster({ default: {} }, join(folder, 'other'));
    t.teardown(() => other.close());
    const restored = await run(['restore', target, '--node', addressOf(other)]);
    t.matchStrict(restored, {
      exit: 0,
      stdout: /^created feed, likes\n6 keys restored/,
      stderr: /^the newest state, complete up to 2/,
    });
    using successor = connect({ node: addressOf(other) });
    t.ok((await successor.lock('job')).token > newer.token);
    const foreign = archiverOf(t, target, other);
    t.equal(await foreign.ended(), 6);
    t.matchStrict(foreign.stderr, /is the archive of another cluster/);
    const inMemory = await startCalmCluster({ default: {} });
    t.teardown(() => inMemory.close());
    await archiverOf(t, target, inMemory).until('stderr', /^reading the catalog fails: .* history id/);
    t.equal((await kvorum('archive', 'forget', target)).stdout, `forgot ${target}\n`);
  });

  await t.test('a single replica gets a semisync keyspace without a write quorum', async (t) => {
    const single = await startCalmCluster({ default: {} }, undefined, 1);
    t.teardown(() => single.close());
    const restored = await run(['restore', target, '--keyspace', 'feed', '--node', addressOf(single)]);
    t.matchStrict(restored, { exit: 0, stdout: /^created feed\n1 keys restored/, stderr: /feed has no follower here/ });
  });

  await t.test('wrong targets are refused', async (t) => {
    const mistyped = join(folder, 'unmounted', 'archive');
    t.matchStrict((await kvorum('archive', 'run', mistyped)).stderr, /unmounted does not exist/);
    t.matchStrict((await kvorum('archive', 'run', join(folder, 'data', 'n1'))).stderr, /data directory of a replica/);
    t.matchStrict((await run(['export', mistyped, '--at', '1 hour ago'])).stderr, /no such file or directory/);
    const empty = testDirectory(t);
    for (const time of [[], ['--at', '1 hour ago']])
      t.matchStrict((await kvorum('restore', empty, ...time)).stderr, /is a directory that holds no archive/);
  });

  await t.test('damage is named, and the times before it stay', async (t) => {
    t.equal((await run(['archive', 'verify', target])).exit, 0);
    const segments = readdirSync(join(target, 'log')).sort();
    for (const [harm, what] of [
      [(path: string) => truncateSync(path, 30), 'damaged'],
      [rmSync, 'missing'],
    ] as const) {
      const copy = join(folder, what);
      const name = `log/${segments.at(-2)}`;
      cpSync(target, copy, { recursive: true });
      harm(join(copy, name));
      const verified = await run(['archive', 'verify', copy, '-o', 'json']);
      t.matchStrict(verified, { exit: 9, stdout: containing(`The object ${name} of ${copy} is ${what}`) });
      const refused = await run(['export', copy]);
      t.matchStrict(refused, { exit: 9, stdout: /^$/, stderr: containing(name) });
      const nearest = /--at (\S+)/.exec(refused.stderr)?.[1] ?? '';
      t.strictSame(
        valuesOf(await run(['export', copy, '--at', nearest])),
        valuesOf(await run(['export', target, '--at', nearest])),
      );
    }
  });
});

t.test('after a recovery, doctor advises a new target for the archiver', async (t) => {
  const cluster = await start(t, { default: {} }, 1);
  const report = (target: string): Promise<unknown> => {
    const stopped = { target, writer: 'a', reports: 0, restorableToMs: 1000, trouble: null, isLast: true };
    return retryUntil('the report', () => clusterSource(cluster.client('n1')).report(stopped));
  };
  const adviceFor = async (target: string): Promise<string | undefined> => {
    const { warnings } = await cluster.client('n1').status();
    return warnings.find(({ detail }) => detail.startsWith(target))?.detail;
  };
  await report('/old');
  t.matchStrict(await adviceFor('/old'), containing('start `kvorum archive run /old`'));
  await cluster.stopAll('drain');
  t.hasStrict(await run(['recover', join(cluster.dataDir, 'n1'), '--yes']), { exit: 0 });
  await cluster.start('n1');
  await cluster.ready(['n1']);
  await report('/new');
  t.matchStrict(await adviceFor('/new'), containing('start `kvorum archive run /new`'));
  const advice =
    '/old restores the cluster only up to 1970-01-01T00:00:01.000Z. It is from before a recovery, and cannot be continued: ' +
    'start `kvorum archive run` with a new directory or prefix, and run `kvorum archive forget /old`, which deletes no object';
  t.equal(await adviceFor('/old'), advice);
  await report('/old');
  t.equal(await adviceFor('/old'), advice, 'also after a late report of the old archiver');
});
