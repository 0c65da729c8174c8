/** Records the busy cluster (busy-cluster.ts) with a release's server, client and importer. Needs redis-server 7.4. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { assert, assertDefined } from '../../../src/base/assert.js';
import { replicaId } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';
import type * as Node from '../../../src/host/node.js';
import type * as Kvorum from '../../../src/index.js';
import { AT_ONCE, say } from '../../cluster/following.js';
import { addressesOf } from '../../cluster/network.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { startReferenceRedis } from '../../fixtures/redis-server.js';
import { PATIENCE_MS, retryUntil, until } from '../../fixtures/until.js';
import { releasedCli } from '../build.js';
import { copyData } from './archive.js';
import {
  BOUNDED,
  BUSY_SETTINGS,
  databaseOf,
  fillCache,
  keysOf,
  LOCKED,
  MERGED_KEYS,
  mergedAt,
  MERGING,
  missingKinds,
  MOVED_KEYS,
  privateRecordsOf,
  REGISTERED,
  send,
  WITH_SUCCESSOR,
  type BusyFacts,
} from './busy-cluster.js';
import { converse, FAR_MS } from './content.js';

const KILLS_MAX = 10;
const CENTURY_MS = 100 * 365 * 86_400_000;
/** Suspends the timers of 5 s, among them the sweep of unfinished moves, which would race with the backup of one side. */
const NO_SWEEP =
  '--import=data:text/javascript,{const[every,timers]=[setInterval,process.getBuiltinModule(`timers`)];' +
  'timers.setInterval=globalThis.setInterval=(run,ms)=>every(run,ms===5000&&2**30||ms);process.getBuiltinModule(`module`).syncBuiltinESMExports()}';
/** A write that causes a checkpoint. */
const FILLER = `SET filler ${'f'.repeat(70_000)}`;

async function untilCheckpoint(cluster: TestCluster, keyspace: string): Promise<void> {
  const manifests = cluster.ids.map((id) => join(cluster.dataDir, id, `checkpoint/${keyspace}%2F0/MANIFEST`));
  await until(`a checkpoint of ${keyspace}`, () => manifests.every((path) => existsSync(path)));
}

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
      ...(round === 2 ? [FILLER] : []),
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

/** Renews a lease for a century, since the client's longest one lasts 24 days. PEXPIREAT would let a cache evict it. */
async function prolong(cluster: TestCluster, keyspace: string, key: string, token: number): Promise<void> {
  const url = `${cluster.url('n1')}/keyspaces/${keyspace}/kv/${encodeURIComponent(key)}?ttl_ms=${CENTURY_MS}`;
  const answer = await fetch(url, {
    method: 'PUT',
    headers: { 'if-match': `"${token}"`, 'x-kvorum-lock': 'true' },
    body: '',
  });
  assert(answer.ok, `the lease is renewed, unlike in ${await answer.text()}`);
}

/** Writes a registration that lasts a century, and returns its revision. */
async function register(cluster: TestCluster): Promise<number> {
  const answer = await fetch(`${cluster.url('n1')}/keyspaces/left/kv/${REGISTERED}/lease`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ value: 'here', ttl_ms: CENTURY_MS }),
  });
  const text = await answer.text();
  assert(answer.ok, `the key is registered, unlike in ${text}`);
  return (JSON.parse(text) as { readonly revision: number }).revision;
}

/** Kills an importer that is in sync, and whose records are in a checkpoint and in the WAL. Returns the expiry of `near`. */
async function interruptImport(cluster: TestCluster, cli: string, scratch: string): Promise<number> {
  const server = assertDefined(await startReferenceRedis([...AT_ONCE, '--dir', scratch]), 'Redis 7.4 is installed');
  const url = `redis://127.0.0.1:${server.port}`;
  const redis = new Redis(url);
  await say(redis, `SET far 2 PXAT ${FAR_MS}; HSET h f 3; HPEXPIREAT h ${FAR_MS} FIELDS 1 f`);
  const importer = spawn(process.execPath, [cli, 'import', url, '--follow', '--node', cluster.url('n1')], {
    stdio: 'inherit',
  });
  const arrived = (key: string): Promise<boolean> =>
    retryUntil(key, async () => (await keysOf(cluster, 'default', key)).length > 0);
  await arrived('far');
  await say(redis, FILLER);
  await untilCheckpoint(cluster, 'default');
  const nearMs = Date.now() + 50_000;
  await say(redis, `SET near 1 PXAT ${nearMs}; INCRBY streamed 4`);
  await arrived('streamed');
  importer.kill('SIGKILL');
  await once(importer, 'close');
  assert(Date.now() < nearMs, 'the importer has ended before Redis deletes the key');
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
  for (const side of ['left', 'right'] as const) {
    await send(cluster, side, FILLER);
    await untilCheckpoint(cluster, side);
  }
  await cluster.stopAll('kill');
}

/** Kills n4 once it is a learner, which leaves the replacement of n3 unfinished. */
async function interruptReplacement(cluster: TestCluster, cli: string, client: Kvorum.KvorumClient): Promise<void> {
  await client.replaceMember('n3', addressesOf(cluster.replica('n4')), { detach: true });
  const rolesOf = async (id: string): Promise<readonly string[]> =>
    (await client.members()).members.filter((member) => member.id === id).map(({ role }) => role);
  await cluster.start('n4', { cli });
  await until('a learner', async () => (await rolesOf('n4')).length > 0);
  await cluster.kill('n4');
  assert((await rolesOf('n4')).join() === 'learner', 'the kill came before the promotion');
}

/** Opens n1 with the release's code while its peers are down, so that no record is settled meanwhile. */
async function readPrivateRecords(build: string, cluster: TestCluster): Promise<readonly string[]> {
  const { loadTopology } = (await import(join(build, 'dist/src/index.js'))) as typeof Kvorum;
  const { startNode } = (await import(join(build, 'dist/src/host/node.js'))) as typeof Node;
  const { topology } = loadTopology({ file: cluster.file('n1') });
  const node = await startNode({ topology, replica: replicaId('n1'), incarnation: Date.now(), logger: silentLogger });
  const records = await privateRecordsOf(node);
  await node.close();
  return records;
}

/** Writes the data directories, two backups and the facts to `out`. `build` is the folder of the release. */
export async function recordBusyCluster(build: string, scratch: string, out: string): Promise<void> {
  const cli = releasedCli(build);
  const { connect } = (await import(join(build, 'dist/src/index.js'))) as typeof Kvorum;
  const cluster = await TestCluster.create(join(scratch, 'busy'), {
    replicas: WITH_SUCCESSOR,
    settings: BUSY_SETTINGS,
  });
  const admin = connect({ node: cluster.url('n1') });
  const holders = LOCKED.map((keyspace) => ({ keyspace, client: connect({ node: cluster.url('n1'), keyspace }) }));
  const backup = (...args: string[]): true => {
    const words = [cli, 'backup', ...args, '--node', cluster.url('n1')];
    const { status, stderr } = spawnSync(process.execPath, words, { cwd: out, encoding: 'utf8' });
    // The backup of a leaderless keyspace reports that it could not ask the killed learner, which has no writes.
    assert(status === 0 || /that only n4 had.*data_left_out/s.test(stderr), stderr);
    return true;
  };
  try {
    await cluster.startAll({ cli });
    // An import refuses to begin beside keys in databases that are empty in Redis.
    const nearMs = await interruptImport(cluster, cli, scratch);
    await send(cluster, 'left', MOVED_KEYS.map((key) => `RPUSH ${key} ${key}`).join(';'));
    const locks = await Promise.all(
      holders.map(async ({ client, keyspace }) => {
        const { key, token } = await client.lock('held', { ttlMs: 2 ** 31 - 1 });
        await prolong(cluster, keyspace, key, token);
        return { keyspace, key, token };
      }),
    );
    const registration = await register(cluster);
    await fillCache(cluster, 'pages', 'old');
    await admin.setBound(String(BOUNDED.database), { maxBytes: BOUNDED.maxBytes, eviction: BOUNDED.eviction });
    await fillCache(cluster, BOUNDED.database, 'old');
    await writeMerged(cluster);
    await interruptReplacement(cluster, cli, admin);
    let kills = 0;
    let privateRecords: readonly string[];
    do {
      assert(++kills <= KILLS_MAX, 'a kill interrupts moves');
      await killDuringMoves(cluster);
      rmSync(out, { recursive: true, force: true });
      copyData(cluster.dataDir, join(out, 'data'));
      privateRecords = await readPrivateRecords(build, cluster);
      await cluster.startAll({ cli, env: { NODE_OPTIONS: NO_SWEEP } });
      backup('left.backup', '--keyspace', 'left');
    } while (missingKinds(privateRecords).length > 0 || !readFileSync(join(out, 'left.backup')).includes('"saved_as"'));
    const left = await keysOf(cluster, 'left', 'moved');
    // A backup of both sides waits until the sweep has settled the moves.
    await cluster.stopAll('kill');
    await cluster.startAll({ cli });
    await retryUntil('a backup of all keyspaces', () => backup('full.backup'), { timeoutMs: 5 * PATIENCE_MS });
    const facts: BusyFacts = {
      merged: await mergedAt(cluster, 'n1'),
      pages: await keysOf(cluster, 'pages', 'old'),
      locks,
      nearMs,
      registration,
      since06: { bounded: await keysOf(cluster, BOUNDED.database, 'old'), left, privateRecords },
    };
    writeFileSync(join(out, 'facts.json'), JSON.stringify(facts));
  } finally {
    for (const client of [admin, ...holders.map((holder) => holder.client)]) client.close();
    await cluster.close();
  }
}
