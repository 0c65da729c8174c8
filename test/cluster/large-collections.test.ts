import { join } from 'node:path';
import t from 'tap';
import { run } from '../cli/program.js';
import { CALM } from '../fixtures/calm.js';
import type { RawClient } from '../fixtures/resp-wire.js';
import { filling, leavesOf, runAll, scanned } from '../fixtures/sample-collections.js';
import { retryUntil } from '../fixtures/until.js';
import { redisClientOf } from './calm-cluster.js';
import { TestCluster } from './test-cluster.js';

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
  const keyspaces = { default: { engine: 'raft', partitions: 2 } };
  const settings = { keyspaces, storage: { retainBytes: 0 }, timing: { ...CALM, requestTimeoutMs: 30_000 } };
  const cluster = await TestCluster.start(t, { hosts: 'this thread', settings });
  const served = async (id: string, keyspace = 'default'): Promise<RawClient> => {
    const client = await redisClientOf(t, cluster.node(id), keyspace);
    await retryUntil('both keys are served', async () => (await client.ask('EXISTS', 'hash', 'zset')).startsWith(':'), {
      timeoutMs: PATIENCE_MS,
    });
    return client;
  };
  const node = cluster.url('n1');
  const admin = cluster.client('n1', { timeoutMs: PATIENCE_MS });
  await retryUntil(
    'every replica is at the level of collections',
    () => cluster.ids.every((id) => (cluster.node(id).router.featureLevel?.current ?? 0) >= 2),
    { timeoutMs: PATIENCE_MS },
  );

  await cluster.drain('n3');
  const writer = await served('n1');
  await runAll(
    writer,
    filling('HSET', 'hash', ELEMENTS, (at) => [`f${at}`, valueOf(at)]),
  );
  await runAll(
    writer,
    filling('ZADD', 'zset', ELEMENTS, (at) => [String(rankOf(at) / 3), `m${at}`]),
  );
  for (const step of ['drain', 'start'] as const) for (const id of ['n1', 'n2']) await cluster[step](id);
  t.equal(await differenceAt(await served('n2')), null, 'after a restart');

  // A copy writes a checkpoint, after which the log no longer reaches back to the lagging replica.
  for (const { router } of [cluster.node('n1'), cluster.node('n2')]) {
    for (const group of router.defaultKeyspace.partitions?.groups ?? []) (await group.admin?.copy?.())?.close();
  }
  await cluster.start('n3');
  const lagging = await served('n3');
  await retryUntil(
    'the lagging replica has both keys',
    async () => (await lagging.ask('EXISTS', 'hash', 'zset')) === ':2\r\n',
    { timeoutMs: PATIENCE_MS },
  );
  t.matchStrict(
    (await cluster.node('n3').router.metricsText()).match(/^kvorum_snapshots_total.*/gm)?.join('\n'),
    /^kvorum_snapshots_total\{.*keyspace="default.*event="received".*\} [1-9]/m,
  );
  t.equal(await differenceAt(lagging), null, 'after a snapshot');

  await admin.splitKeyspace('default', { timeoutMs: PATIENCE_MS });
  t.equal(await differenceAt(await served('n3')), null, 'after a split');

  const file = join(cluster.folder, 'all.backup');
  t.matchStrict(await run(['backup', file, '--node', node]), { exit: 0, stdout: /default\/3.*\n2 keys/s });
  await admin.createKeyspace('copy');
  t.matchStrict(await run(['restore', file, '--into', 'copy', '--node', node]), {
    exit: 0,
    stdout: /^2 keys restored/,
  });
  t.equal(await differenceAt(await served('n1', 'copy')), null, 'after a restore');

  await cluster.stopAll('kill');
  const sources = [[join(cluster.dataDir, 'n1'), '--keyspace', 'copy'], [file]];
  const [stopped, saved] = await Promise.all(sources.map((source) => run(['export', ...source])));
  const elementsIn = (text = ''): string[] => (text.match(/"key":.*\]\]/g) ?? []).sort();
  t.ok(elementsIn(saved?.stdout).length > 2);
  t.strictSame(
    elementsIn(stopped?.stdout),
    elementsIn(saved?.stdout),
    'a stopped replica exports what the backup holds',
  );
});
