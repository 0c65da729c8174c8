/**
 * Records a replica of release 0.5 whose `import --follow` has died in the middle of a transaction:
 * `node dist/test/compat/pinned/record-import.js`. Needs redis-server 7.4.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { assert, assertDefined } from '../../../src/base/assert.js';
import type { connect, KvorumClient } from '../../../src/client/client.js';
import { arrived, AT_ONCE, say } from '../../cluster/following.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { startReferenceRedis } from '../../fixtures/redis-server.js';
import { releasedCli, requireReleased } from '../build.js';
import { copyData, writeArchive } from './archive.js';

/** The modules of the release's importer. */
interface Importer {
  readonly follow: (address: unknown, context: object) => Promise<number>;
  readonly Findings: new () => object;
  readonly Targets: { of(...args: readonly unknown[]): Promise<object> };
  readonly Progress: new () => object;
  readonly redisAddress: (url: string) => unknown;
  readonly connect: typeof connect;
}

const folder = requireReleased('8d7ca481');
const old = {} as Importer;
const TRANSFER = ['follow/follow', 'findings', 'import-targets', 'progress', 'redis'];
for (const name of [...TRANSFER.map((each) => `cli/transfer/${each}`), 'client/client']) {
  Object.assign(old, await import(join(folder, `dist/src/${name}.js`)));
}

const scratch = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const out = join(scratch, 'out');
const server = assertDefined(await startReferenceRedis([...AT_ONCE, '--dir', scratch]), 'Redis 7.4 is installed');
const url = `redis://127.0.0.1:${server.port}`;
const redis = new Redis(url);
const settings = { keyspaces: { default: { engine: 'raft', partitions: 2 } } };
const cluster = await TestCluster.create(scratch, { replicas: 1, settings });
await cluster.startAll({ cli: releasedCli(folder) });

const clients: KvorumClient[] = [];
/** A client that fails at its first RESTORE, which a MOVE becomes. */
function connectTo(keyspace: string): KvorumClient {
  const client = old.connect({ node: cluster.url('n1'), keyspace });
  const commandsIf = client.commandsIf.bind(client);
  client.commandsIf = (condition, commands) =>
    commands[0]?.[0] === 'RESTORE' ? Promise.reject(new Error('killed')) : commandsIf(condition, commands);
  clients.push(client);
  return client;
}

const nearMs = Date.now() + 800_000;
await say(redis, `SET near 1 PXAT ${nearMs}; HSET h f 1 lasting 2; HPEXPIREAT h ${nearMs} FIELDS 1 f; SET n 1`);
const [client, findings] = [connectTo('default'), new old.Findings()];
const ended = old.follow(old.redisAddress(url), {
  client,
  findings,
  targets: await old.Targets.of(client, connectTo, undefined, findings),
  progress: new old.Progress(),
  nowMs: Date.now,
  silenceMs: 60_000,
  overwrite: false,
  finish: new AbortController().signal,
});
for (const key of ['near', 'n']) await arrived(client, key);
await say(redis, 'MULTI; INCR n; SET m 1; MOVE m 1; SELECT 1; INCR m; SET p 1 PX 500; PERSIST p; EXEC');
assert((await ended.catch(String)) === 'Error: killed', 'the importer dies in the transaction');

for (const each of clients) each.close();
redis.disconnect();
await Promise.all([cluster.close(), server.stop()]);
mkdirSync(out);
copyData(cluster.dataDir, join(out, 'data'));
writeFileSync(join(out, 'facts.json'), JSON.stringify({ settings, nearMs }));
process.stdout.write(`${writeArchive('clusters/8d7ca481-import', out)}\n`);
rmSync(scratch, { recursive: true });
