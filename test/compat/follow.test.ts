/** The importer of 0.5 against this build, and the imports and loads that 0.5 has left unfinished. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { ChunkCutter } from '../../src/transfer/backup/format/chunks.js';
import { ItemWriter } from '../../src/transfer/backup/format/items.js';
import type { Findings } from '../../src/transfer/shared/findings.js';
import type { FollowContext } from '../../src/transfer/import/follow/context.js';
import type { Targets } from '../../src/transfer/import/import-targets.js';
import type { ProgressLine } from '../../src/cli/output/progress-line.js';
import type { RedisAddress, redisAddress } from '../../src/transfer/shared/redis.js';
import { loadCall } from '../../src/commands/chunks.js';
import { readCollection } from '../../src/commands/read.js';
import type { connect as connectClient, KvorumClient } from '../../src/client/client.js';
import { withTime } from '../../src/kv/batch-time.js';
import { ChunkBuilder } from '../../src/kv/collections/chunk.js';
import { KvStateMachine } from '../../src/state-machine/index.js';
import { run, Server } from '../cli/program.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { arrived, AT_ONCE, failure, inSync, moveFrom, refusal, say, sourceOf } from '../cluster/following.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { batchOf, MapBase } from '../unit/kv/support.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';

t.setTimeout(240_000);

interface Released {
  readonly follow: (address: RedisAddress, context: Omit<FollowContext, 'connectTo'>) => Promise<number>;
  readonly Findings: typeof Findings;
  readonly Targets: typeof Targets;
  readonly Progress: typeof ProgressLine;
  readonly redisAddress: typeof redisAddress;
  readonly connect: typeof connectClient;
  readonly KvStateMachine: typeof KvStateMachine;
}

const folder = requireReleased('8d7ca481');
const TRANSFER = ['follow/follow', 'findings', 'import-targets', 'progress', 'redis'].map(
  (name) => `cli/transfer/${name}`,
);
const old = {} as Released;
for (const name of [...TRANSFER, 'client/client', 'state-machine/index'])
  Object.assign(old, await import(join(folder, `dist/src/${name}.js`)));

/** Starts the importer of 0.5, which dies at its first RESTORE. */
async function following(t: Test) {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const move = await moveFrom(t, url, 1, 2);
  const atMs = Date.now() + 800_000;
  await say(redis, `SET near 1 PXAT ${atMs}; HSET h f 1; HPEXPIREAT h ${atMs} FIELDS 1 f`);
  const connect = (keyspace: string): KvorumClient => {
    const each = old.connect({ node: String(move.cluster.nodes[0]?.endpoints.http), keyspace });
    t.teardown(() => each.close());
    const commandsIf = each.commandsIf.bind(each);
    each.commandsIf = (condition, commands) =>
      commands[0]?.[0] === 'RESTORE' ? Promise.reject(new Error('killed')) : commandsIf(condition, commands);
    return each;
  };
  const [client, findings, finish] = [connect('default'), new old.Findings(), new AbortController()];
  const targets = await old.Targets.of(client, connect, undefined, findings);
  const options = { nowMs: Date.now, silenceMs: 60_000, overwrite: false, finish: finish.signal };
  const ended = old.follow(old.redisAddress(url), {
    client,
    findings,
    targets,
    progress: new old.Progress(),
    ...options,
  });
  await arrived(move.client, 'near');
  const checkEnd = async (): Promise<void> => {
    t.matchStrict(await move.cli('import', url, '--verify'), { exit: 0, stdout: /equal, 0 differ/ });
    t.equal(await move.client.command(['PEXPIRETIME', 'near']), atMs);
    t.strictSame(await move.client.command(['HPEXPIRETIME', 'h', 'FIELDS', 1, 'f']), [atMs]);
    t.equal(await move.client.count({ prefix: 'kvorum:' }), 0);
  };
  return { ...move, checkEnd, ended, finish, redis };
}

t.test('the importer of 0.5 follows into a cluster of this version', async (t) => {
  const { checkEnd, ended, finish, redis } = await following(t);
  await say(redis, 'INCR near');
  finish.abort();
  await ended;
  await checkEnd();
});

t.test(
  '--finish completes the transaction of 0.5, and releases its expiries, also from an export or a backup',
  async (t) => {
    const { checkEnd, cli, ended, follow, redis } = await following(t);
    await say(redis, 'MULTI; INCR near; SET m 1 EX 800; MOVE m 1; SELECT 1; INCR m; SET p 1 PX 500; PERSIST p; EXEC');
    await t.rejects(ended, { message: /^killed$/ });
    t.matchStrict(await refusal(follow()), /^2[^]*of 0.5 has not finished/);
    t.matchStrict(await cli('doctor'), { exit: 9, stdout: /import_unfinished/ });
    t.matchStrict(await cli('export', '--format', 'rdb'), { exit: 2, stderr: /left out: the true expiries/ });
    const directory = testDirectory(t);
    const [lines, file, backup] = [await cli('export'), join(directory, 'lines'), join(directory, 'backup')];
    t.matchStrict(lines, { exit: 0, stderr: /--finish` after importing/ });
    writeFileSync(file, lines.stdout);
    t.matchStrict(await cli('backup', backup), { exit: 0, stderr: /--finish` after restoring/ });
    t.matchStrict(await cli('import', '--finish'), { exit: 0 });
    await checkEnd();
    for (const words of [
      ['import', file],
      ['restore', backup],
    ]) {
      t.matchStrict(await cli(...words, '--overwrite'), { exit: 0, stderr: /--finish/ });
      t.matchStrict(await cli('import', '--finish'), { exit: 2, stderr: /no checkpoint[^]*Expiries are restored/ });
      await checkEnd();
    }
  },
);

t.test('a cluster of 0.5 refuses --follow, and takes a plain import, or --follow after its upgrade', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  await say(redis, 'SET a 1 EX 900; HSET h f 1');
  const [cluster, ids] = [await TestCluster.of(t, {}), ['n1', 'n2', 'n3']];
  await Promise.all(ids.map((id) => cluster.start(id, { cli: id === 'n1' ? releasedCli(folder) : CURRENT_CLI })));
  await cluster.ready(ids);
  const args = [url, '--node', cluster.url('n1')];
  await retryUntil('level 4', async () => (await cluster.client('n1').status()).feature_level?.current === 4);
  t.matchStrict(await run(['import', ...args, '--follow', '--dry-run']), {
    exit: 2,
    stderr: /needs feature level 5, and the cluster has 4. Upgrade all replicas.*without --follow/,
  });
  t.matchStrict(await run(['import', ...args]), { exit: 0, stdout: /^2 keys imported/ });
  await cluster.kill('n1');
  await cluster.start('n1', { cli: CURRENT_CLI });
  await cluster.ready(ids);
  await retryUntil(
    'the level rises',
    async () => Number((await cluster.client('n1').status()).feature_level?.current) > 4,
  );
  const importer = new Server([...args, '--follow', '--overwrite'], {}, undefined, 'import');
  t.teardown(() => importer.kill());
  (await inSync(importer)).signal('SIGINT');
  t.matchStrict(await failure(importer), /^0/);
});

t.test('a load that 0.5 has staged is completed at feature level 5', async (t) => {
  const cutter = new ChunkCutter('k', 'list');
  const elements = Array.from({ length: 1500 }, () => ({ kind: 'value', value: Buffer.from('element') }) as const);
  const target = { key: 'k', staging: 'kvorum:loading:7{k}', id: 7, replaces: true };
  const [first, last] = [...cutter.add(elements), cutter.end(null)].map(({ chunk }, at) => {
    const calls = {
      list: chunk === undefined ? [] : [loadCall(target, chunk)],
      keyBytes: 99,
      valueBytes: 99,
      level: 4 + at,
    };
    return withTime(batchOf({ operations: [], calls }), Date.now());
  }) as [Uint8Array, Uint8Array];
  const base = new MapBase();
  const before = old.KvStateMachine.open(base, null);
  before.applyBatch(first, null);
  const frozen = before.freeze();
  base.flush(frozen);
  const after = KvStateMachine.open(base, frozen.meta);
  after.applyBatch(last, null);
  t.strictSame([readCollection(after.reader, 'k')?.length, after.reader.size], [1500, 1]);
});

t.test('beside 0.5, a backup of a half-loaded hash with expiring fields has their format', async (t) => {
  const cluster = await TestCluster.of(t, {});
  await Promise.all(
    ['n1', 'n2', 'n3'].map((id) => cluster.start(id, { cli: id === 'n1' ? CURRENT_CLI : releasedCli(folder) })),
  );
  await cluster.ready(['n1', 'n2', 'n3']);
  const builder = new ChunkBuilder();
  builder.add({ kind: 'field', field: Buffer.from('f'), value: Buffer.from('v'), expiresAtMs: 4_102_444_800_000 });
  const chunk = { type: 'hash', index: 0, isLast: false, expiresAtMs: null, elements: builder.take() } as const;
  const writer = new ItemWriter();
  writer.add({ key: 'h', revision: 0, values: [], chunk });
  const request = { method: 'POST', headers: { 'content-type': 'application/octet-stream' }, body: writer.take() };
  const isStaged = async (): Promise<true | undefined> =>
    (await fetch(`${cluster.url('n1')}/admin/restore?load=7`, request)).ok || undefined;
  await retryUntil('the chunk is staged', isStaged);
  await t.rejects(cluster.client('n1').openBackup('default', { collections: true }), /expiring hash fields/);
  const file = join(cluster.folder, 'all.backup');
  t.matchStrict(await run(['backup', file, '--node', cluster.url('n1')]), { exit: 0 });
  t.equal(readFileSync(file, 'latin1').slice(0, 16), 'KVORUM-BACKUP 4\n');
});
