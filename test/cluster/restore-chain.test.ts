import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { run, type Outcome } from '../cli/program.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS } from '../fixtures/until.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

t.setTimeout(300_000);

const KEYSPACES = { default: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 0, allowAsync: true } };

t.test('a chain that ends in one keyspace restores all, and its damaged file is named', async (t) => {
  const folder = testDirectory(t);
  const [night, noon] = [join(folder, 'night'), join(folder, 'noon')];
  const cluster = await startCalmCluster(KEYSPACES, undefined, 1);
  t.teardown(() => cluster.close());
  const [node] = cluster.nodes;
  const kvorum = (...words: string[]): Promise<Outcome> => run([...words, '--node', node?.endpoints.http ?? '']);
  const redis = await redisClientOf(t, node);
  await redis.ask('SET', 'ann', '100');
  await kvorum('backup', night);
  await kvorum('backup', noon, '--since', night, '--keyspace', 'feed');
  await redis.ask('FLUSHALL');
  t.matchStrict(await kvorum('restore', night, noon), { exit: 0, stderr: /night: keyspace default/ });
  t.equal(await redis.ask('GET', 'ann'), '$3\r\n100\r\n');
  await kvorum('restore', night, noon, '--keyspace', 'default', '--into', '5');
  t.equal(await (await redisClientOf(t, node, '5')).ask('GET', 'ann'), '$3\r\n100\r\n');
  t.notMatch((await kvorum('keyspace', 'list')).stdout, /^5 /m);
  writeFileSync(noon, readFileSync(noon).subarray(0, -1));
  t.matchStrict(await kvorum('restore', night, noon, '--verify'), { exit: 9, stderr: /noon: The backup is cut off/ });
});

t.test('fencing tokens keep increasing across the recovery from an older copy', async (t) => {
  const folder = testDirectory(t);
  const [data, copy] = [join(folder, 'data'), join(folder, 'copy')];
  const tokens = async (): Promise<number[]> => {
    const cluster = await startCalmCluster(KEYSPACES, data, 1);
    const found: number[] = [];
    for (const keyspace of Object.keys(KEYSPACES)) {
      const client = connect({ node: cluster.nodes[0]?.endpoints.http ?? '', keyspace, timeoutMs: PATIENCE_MS });
      const lock = await client.lock('job');
      found.push(lock.token);
      await lock.release();
      client.close();
    }
    await cluster.close();
    return found;
  };
  await tokens();
  cpSync(data, copy, { recursive: true });
  const before = await tokens();
  rmSync(data, { recursive: true });
  cpSync(copy, data, { recursive: true });
  t.hasStrict(await run(['recover', join(data, 'n1'), '--yes']), { exit: 0 });
  t.strictSame(
    (await tokens()).map((token, at) => token > (before[at] ?? Infinity)),
    [true, true],
  );
});
