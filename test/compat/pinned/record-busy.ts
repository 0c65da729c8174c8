/** Records the busy cluster (busy-cluster.ts) with a release's server, client and importer. Needs redis-server 7.4. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { assert, assertDefined } from '../../../src/base/assert.js';
import type * as Kvorum from '../../../src/index.js';
import { AT_ONCE, say } from '../../cluster/following.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { startReferenceRedis } from '../../fixtures/redis-server.js';
import { retryUntil } from '../../fixtures/until.js';
import { releasedCli } from '../build.js';
import { copyData } from './archive.js';
import {
  BUSY_SETTINGS,
  databaseOf,
  fillCache,
  keysOf,
  LOCKED,
  MERGED_KEYS,
  mergedAt,
  MERGING,
  MOVED_KEYS,
  send,
  type BusyFacts,
} from './busy-cluster.js';
import { converse, FAR_MS } from './content.js';

const KILLS_MAX = 10;
/** Suspends the timers of 5 s, among them the sweep of unfinished moves, which would race with the backup. */
const NO_SWEEP =
  '--import=data:text/javascript,{const[every]=[setInterval];globalThis.setInterval=(run,ms)=>every(run,ms===5000&&2**30||ms)}';
const MOVE_RECORDS = 'kvorum:move:record:';

function mergedWrites(round: number, suffix: string): string {
  return `SET text${suffix} v${round}; INCRBY count${suffix} 7; INCRBYFLOAT float${suffix} 0.25; INCR gone${suffix}; DEL gone${suffix}
    HSET hash${suffix} f${round} v; HINCRBY hash${suffix} n 2; HDEL hash${suffix} f${round - 2}; PFADD sketch${suffix} e${round}
    SADD set${suffix} m${round}; SREM set${suffix} m${round - 2}; GEOADD geo${suffix} 13.${round} 52.5 p${round}
    ZADD zset${suffix} ${round} m${round}; ZINCRBY zset${suffix} 1.5 sum; ZREM zset${suffix} m${round - 2}`;
}

/** Each replica writes before a checkpoint, which the filler causes, and after it. */
async function writeMerged(cluster: TestCluster): Promise<void> {
  for (const [round, id] of [...cluster.ids, ...cluster.ids].entries()) {
    const commands = [
      mergedWrites(round, ''),
      mergedWrites(round, ':ttl'),
      ...MERGED_KEYS.map((key, at) => `PEXPIREAT ${key}:ttl ${FAR_MS + 10 * round + at}`),
      ...(round === 2 ? [`SET filler ${'f'.repeat(70_000)}`] : []),
    ];
    for (const keyspace of MERGING) {
      const refusal = (await send(cluster, keyspace, commands.join(';'), id)).find((reply) => reply.startsWith('-'));
      assert(refusal === undefined, `every request succeeds, unlike ${refusal}`);
    }
    await retryUntil('equal replies', async () => {
      const replies = await Promise.all(cluster.ids.map((each) => mergedAt(cluster, each)));
      return new Set(replies.map(String)).size === 1;
    });
  }
}

/** Kills an importer that is in sync. Returns the expiry of `near`. */
async function interruptImport(cluster: TestCluster, cli: string, scratch: string): Promise<number> {
  const server = assertDefined(await startReferenceRedis([...AT_ONCE, '--dir', scratch]), 'Redis 7.4 is installed');
  const url = `redis://127.0.0.1:${server.port}`;
  const redis = new Redis(url);
  const nearMs = Date.now() + 50_000;
  await say(
    redis,
    `SET near 1 PXAT ${nearMs}; SET far 2 PXAT ${FAR_MS}; HSET h f 3; HPEXPIREAT h ${FAR_MS} FIELDS 1 f`,
  );
  const importer = spawn(process.execPath, [cli, 'import', url, '--follow', '--node', cluster.url('n1')], {
    stdio: 'inherit',
  });
  const arrived = (key: string): Promise<boolean> =>
    retryUntil(key, async () => (await keysOf(cluster, 'default', key)).length > 0);
  await arrived('far');
  await say(redis, 'INCRBY streamed 4');
  await arrived('streamed');
  importer.kill('SIGKILL');
  await once(importer, 'close');
  redis.disconnect();
  await server.stop();
  return nearMs;
}

async function killDuringMoves(cluster: TestCluster): Promise<void> {
  const [left, right] = [String(databaseOf('left')), String(databaseOf('right'))];
  for (const key of MOVED_KEYS) {
    const roundTrip = [
      ['SELECT', left],
      ['MOVE', key, right],
      ['SELECT', right],
      ['MOVE', key, left],
    ];
    converse(cluster, 'n1', Array.from({ length: 1000 }, () => roundTrip).flat()).catch(() => undefined);
    await sleep(100); // Staggered starts leave the moves at different steps.
  }
  await cluster.stopAll('kill');
}

/** True if one move has not taken its key yet, and the key of another is in neither keyspace. */
async function hasUnfinishedMoves(cluster: TestCluster): Promise<boolean> {
  const [left, right] = await Promise.all([keysOf(cluster, 'left', 'moved'), keysOf(cluster, 'right', 'moved')]);
  const [records = ''] = await send(cluster, 'left', `MGET ${(await keysOf(cluster, 'left', MOVE_RECORDS)).join(' ')}`);
  return left.length + right.length < MOVED_KEYS.length && /"open",\d+,"\w+","left"/.test(records);
}

/** Writes the data directories, a backup and the facts to `out`. `build` is the folder of the release. */
export async function recordBusyCluster(build: string, scratch: string, out: string): Promise<void> {
  const cli = releasedCli(build);
  const { connect } = (await import(join(build, 'dist/src/index.js'))) as typeof Kvorum;
  const cluster = await TestCluster.create(join(scratch, 'busy'), { settings: BUSY_SETTINGS });
  const holders = LOCKED.map((keyspace) => ({ keyspace, client: connect({ node: cluster.url('n1'), keyspace }) }));
  try {
    await cluster.startAll({ cli });
    await send(cluster, 'left', MOVED_KEYS.map((key) => `RPUSH ${key} ${key}`).join(';'));
    const locks = await Promise.all(
      holders.map(async ({ client, keyspace }) => {
        const { key, token } = await client.lock('held', { ttlMs: 2 ** 31 - 1 });
        await send(cluster, keyspace, `PEXPIREAT ${key} ${FAR_MS}`); // The longest lease would end after 24 days.
        return { keyspace, key, token };
      }),
    );
    await fillCache(cluster, 'old');
    await writeMerged(cluster);
    const nearMs = await interruptImport(cluster, cli, scratch);
    let kills = 0;
    do {
      assert(++kills <= KILLS_MAX, 'a kill interrupts moves');
      await killDuringMoves(cluster);
      rmSync(out, { recursive: true, force: true });
      copyData(cluster.dataDir, join(out, 'data'));
      await cluster.startAll({ cli, env: { NODE_OPTIONS: NO_SWEEP } });
    } while (!(await hasUnfinishedMoves(cluster)));
    execFileSync(process.execPath, [cli, 'backup', 'full.backup', '--node', cluster.url('n1')], { cwd: out });
    assert(await hasUnfinishedMoves(cluster), 'the moves were unfinished throughout the backup');
    const facts: BusyFacts = {
      merged: await mergedAt(cluster, 'n1'),
      pages: await keysOf(cluster, 'pages', 'old'),
      locks,
      nearMs,
    };
    writeFileSync(join(out, 'facts.json'), JSON.stringify(facts));
  } finally {
    for (const { client } of holders) client.close();
    await cluster.close();
  }
}
