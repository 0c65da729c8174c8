import { join } from 'node:path';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import type { Overview } from '../../src/transfer/archive/cluster/overview.js';
import { run, Server } from '../cli/program.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { until } from '../fixtures/until.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

t.setTimeout(300_000);

const KEYSPACES = {
  default: { engine: 'lww', conflicts: 'merge', writes: 'all', partitions: 2 },
  notes: { engine: 'causal', writes: 'all' },
};

t.test('a cluster without a leader is restored to the moments before its deletions', async (t) => {
  const folder = testDirectory(t);
  const target = join(folder, 'archive');
  const cluster = await startCalmCluster(KEYSPACES, join(folder, 'data'));
  t.teardown(() => cluster.close());
  const nodes = cluster.nodes.map(({ endpoints }) => endpoints.http ?? '');
  const archiver = new Server(['run', target, '--node', nodes.join(), '--copy-every', '1h'], {}, undefined, 'archive');
  t.teardown(() => archiver.kill());
  const shownWhen = (isReady: (overview: Overview) => boolean): Promise<Overview> => {
    const show = async (): Promise<Overview | false> => {
      const { exit, stdout } = await run(['archive', 'show', target, '-o', 'json']);
      return exit === 0 && isReady(JSON.parse(stdout) as Overview) && (JSON.parse(stdout) as Overview);
    };
    return until('the archive', show, { timeoutMs: 120_000 });
  };
  await shownWhen(({ restorable }) => restorable.length > 0);

  for (const [at, node] of cluster.nodes.entries()) {
    const redis = await redisClientOf(t, node);
    await redis.ask('CLIENT', 'SETNAME', `app-${at}`);
    await redis.ask('INCRBY', 'post', `${10 ** at}`);
    await redis.ask('HSET', 'cart', `item${at}`, '1');
  }
  using notes = connect({ node: nodes[2] ?? '', keyspace: 'notes' });
  await notes.put('old:1', 'deleted by prefix');
  await notes.deleteRange({ prefix: 'old:' });
  const redis = await redisClientOf(t, cluster.nodes[1]);
  await redis.ask('FLUSHDB');
  const flushed = new Date().toISOString();
  const { deletions, gaps } = await shownWhen(({ restorable }) => (restorable.at(-1)?.to ?? '') > flushed);
  const rows = deletions.map(({ action, detail, keyspaces }) => `${action} ${keyspaces.join()} ${detail}`);
  t.strictSame([rows, gaps], [['range notes {"prefix":"old:"}', 'flush default '], []]);

  const [range = '', flush = ''] = deletions.map(({ before }) => before);
  const exported = await run(['export', target, '--at', range, '--keyspace', 'notes']);
  t.matchStrict(exported.stdout, /^\{"keyspace":"notes","key":"old:1","value":"deleted by prefix"[^\n]*\n$/);
  const changes = await run(['archive', 'changes', target, '--since', '1 hour ago', '--prefix', 'post']);
  t.matchStrict(changes.stdout, /app-0[^]*app-1[^]*app-2/);
  const restored = await run(['restore', target, '--at', flush, '--overwrite', '--node', nodes[0] ?? '']);
  t.equal(restored.exit, 0, restored.stderr);
  t.strictSame([await redis.ask('GET', 'post'), await redis.ask('HLEN', 'cart')], ['$3\r\n111\r\n', ':3\r\n']);
});
