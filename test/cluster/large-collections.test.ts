import { join } from 'node:path';
import t from 'tap';
import { silentLogger } from '../../src/base/logger.js';
import { connect } from '../../src/client/client.js';
import { startNode, type ReplicaNode } from '../../src/host/node.js';
import { run } from '../cli/program.js';
import type { RawClient } from '../fixtures/resp-wire.js';
import { filling, leavesOf, runAll, scanned } from '../fixtures/sample-collections.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { eventually } from './process-cluster.js';
import { calmRedisTopology, redisClientOf } from './redis-replicas.js';

const ELEMENTS = 50_000;
const PATIENCE_MS = 300_000;
const PAGE = 2000;

const valueOf = (at: number): string => `value ${at * 31}`;
/** A permutation of the ranks, so that members are not added in their order. */
const rankOf = (at: number): number => (at * 7919) % ELEMENTS;

/** Compares the hash and the sorted set element by element, and returns the first difference or null. */
async function differenceAt(client: RawClient): Promise<string | null> {
  const seen = new Uint8Array(ELEMENTS);
  for await (const page of scanned(client, 'HSCAN', 'hash')) {
    for (let at = 0; at < page.length; at += 2) {
      const number = Number(page[at]?.slice(1));
      if (seen[number] !== 0 || page[at + 1] !== valueOf(number)) return `field ${page[at]}`;
      seen[number] = 1;
    }
  }
  if (seen.includes(0)) return `field f${seen.indexOf(0)} is missing`;
  for (let from = 0; from < ELEMENTS; from += PAGE) {
    const page = await leavesOf(client, 'ZRANGE', 'zset', String(from), String(from + PAGE - 1), 'WITHSCORES');
    const members = page.filter((_, at) => at % 2 === 0);
    const scores = await leavesOf(client, 'ZMSCORE', 'zset', ...members);
    for (let at = 0; at < Math.min(PAGE, ELEMENTS - from); at++) {
      const isRight = [page[2 * at + 1], scores[at]].every((score) => Number(score) === (from + at) / 3);
      if (!isRight || rankOf(Number(members[at]?.slice(1))) !== from + at) return `rank ${from + at}`;
    }
  }
  const lengths = [...(await leavesOf(client, 'HLEN', 'hash')), ...(await leavesOf(client, 'ZCARD', 'zset'))];
  return lengths.every((length) => Number(length) === ELEMENTS) ? null : `lengths ${lengths.join()}`;
}

t.test('a large hash and sorted set survive restart, snapshot, split, backup and restore', async (t) => {
  const folder = testDirectory(t);
  const topology = await calmRedisTopology({
    dataDir: folder,
    keyspaces: { default: { engine: 'raft', partitions: 2 } },
    storage: { retainBytes: 0 },
  });
  const nodes: ReplicaNode[] = [];
  let incarnation = Date.now();
  const start = async (...places: readonly number[]): Promise<void> => {
    for (const [at, replica] of topology.local.entries()) {
      if (places.includes(at))
        nodes[at] = await startNode({ topology, replica, incarnation: ++incarnation, logger: silentLogger });
    }
  };
  const stop = (...places: readonly number[]): Promise<unknown> =>
    Promise.all(places.map(async (at) => nodes[at]?.close()));
  const served = async (at: number, keyspace = 'default'): Promise<RawClient> => {
    const client = await redisClientOf(t, nodes[at], keyspace);
    await eventually('both keys are served', PATIENCE_MS, async () =>
      (await client.ask('EXISTS', 'hash', 'zset')).startsWith(':') ? true : undefined,
    );
    return client;
  };
  t.teardown(() => stop(0, 1, 2));
  await start(0, 1, 2);
  const node = nodes[0]?.endpoints.http ?? '';
  const admin = connect({ node, timeoutMs: PATIENCE_MS });
  t.teardown(() => admin.close());
  await eventually('every replica is at the level of collections', PATIENCE_MS, async () =>
    nodes.every(({ router }) => (router.featureLevel?.current ?? 0) >= 2) ? true : undefined,
  );

  await nodes[2]?.drain();
  const writer = await served(0);
  await runAll(
    writer,
    filling('HSET', 'hash', ELEMENTS, (at) => [`f${at}`, valueOf(at)]),
  );
  await runAll(
    writer,
    filling('ZADD', 'zset', ELEMENTS, (at) => [String(rankOf(at) / 3), `m${at}`]),
  );
  for (const at of [0, 1]) await nodes[at]?.drain();
  await start(0, 1);
  t.equal(await differenceAt(await served(1)), null, 'after a restart');

  // A copy writes a checkpoint, after which the log no longer reaches back to the lagging replica.
  for (const { router } of nodes.slice(0, 2)) {
    for (const group of router.defaultKeyspace.partitions?.groups ?? []) (await group.admin?.copy?.())?.close();
  }
  await start(2);
  const lagging = await served(2);
  await eventually('the lagging replica has both keys', PATIENCE_MS, async () =>
    (await lagging.ask('EXISTS', 'hash', 'zset')) === ':2\r\n' ? true : undefined,
  );
  t.match(
    (await nodes[2]?.router.metricsText())?.match(/^kvorum_snapshots_total.*/gm)?.join('\n'),
    /^kvorum_snapshots_total\{.*keyspace="default.*event="received".*\} [1-9]/m,
  );
  t.equal(await differenceAt(lagging), null, 'after a snapshot');

  await admin.splitKeyspace('default', { timeoutMs: PATIENCE_MS });
  t.equal(await differenceAt(await served(2)), null, 'after a split');

  const file = join(folder, 'all.backup');
  t.match(await run(['backup', file, '--node', node]), { exit: 0, stdout: /default\/3.*\n2 keys/s });
  await admin.createKeyspace('copy');
  t.match(await run(['restore', file, '--into', 'copy', '--node', node]), { exit: 0, stdout: /^2 keys restored/ });
  t.equal(await differenceAt(await served(0, 'copy')), null, 'after a restore');

  await stop(0, 1, 2);
  const sources = [[join(folder, 'n1'), '--keyspace', 'copy'], [file]];
  const [stopped, saved] = await Promise.all(sources.map((source) => run(['export', ...source])));
  const elementsIn = (text = ''): string[] => (text.match(/"key":.*\]\]/g) ?? []).sort();
  t.ok(elementsIn(saved?.stdout).length > 2);
  t.same(elementsIn(stopped?.stdout), elementsIn(saved?.stdout), 'a stopped replica exports what the backup holds');
});
