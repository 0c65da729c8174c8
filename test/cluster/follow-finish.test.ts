import { join } from 'node:path';
import t, { type Test } from 'tap';
import { KvorumError } from '../../src/base/errors/error.js';
import { ProgressLine } from '../../src/cli/output/progress-line.js';
import { readChain } from '../../src/transfer/backup/backup-chain.js';
import { Findings } from '../../src/transfer/shared/findings.js';
import { follow as replicate } from '../../src/transfer/import/follow/follow.js';
import { Targets } from '../../src/transfer/import/import-targets.js';
import { redisAddress } from '../../src/transfer/shared/redis.js';
import { restoreBackup } from '../../src/transfer/backup/restore/restore-backup.js';
import { RestoreLogin } from '../../src/transfer/backup/restore/restore-users.js';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { arrived, AT_ONCE, failure, inSync, moveFrom, say, sourceOf } from './following.js';

t.test('without Redis, Ctrl-C ends the importer, and --finish ends import mode', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, client, cluster, follow } = await moveFrom(t, url);
  const atMs = Date.now() + 800_000;
  await say(redis, `SET a 1 PXAT ${atMs}; HSET h f 1; HPEXPIREAT h ${atMs} FIELDS 1 f`);
  const impatient = await inSync(follow());
  await say(redis, 'CONFIG SET maxclients 1');
  impatient.signal('SIGINT');
  await impatient.until('stderr', /draining/);
  // Under npm, signals within a second count as one.
  const pressing = setInterval(() => impatient.signal('SIGINT'), 100);
  t.matchStrict(await failure(impatient), /has not finished[^]*--finish/);
  clearInterval(pressing);
  await say(redis, 'CONFIG SET maxclients 100');
  const importer = await inSync(follow());
  await say(redis, 'SET last 1');
  await arrived(client, 'last');
  redis.call('SHUTDOWN', 'NOSAVE').catch(() => undefined);
  await importer.until('stderr', /reconnecting/);
  redis.disconnect();
  importer.signal('SIGINT');
  t.matchStrict(await failure(importer), /^4[^]*--finish/);
  t.matchStrict(await cli('doctor'), { exit: 9, stdout: /import_unfinished/ });
  t.matchStrict(
    await (await fetch(`${cluster.nodes[0]?.endpoints.http}/metrics`)).text(),
    /^kvorum_warning\{.*import_unfinished.* 1$/m,
  );
  t.strictSame(
    [await client.command(['PEXPIRETIME', 'a']), await client.count()],
    [atMs, 3],
    'a true expiry, and no foreign key',
  );
  await t.rejects(client.importCommands('default', [['private.set', 'move:1{a}', '1']]), { code: /^bad_request$/ });
  await t.rejects(client.command(['import.end', '{0}']), { code: /^bad_request$/ });
  t.matchStrict(await cli('import', '--finish'), { exit: 0 });
  t.strictSame(
    await client.commands([
      ['PEXPIRETIME', 'a'],
      ['HPEXPIRETIME', 'h', 'FIELDS', 1, 'f'],
      ['GET', 'last'],
    ]),
    [atMs, [atMs], '1'],
  );
  t.notMatch((await cli('doctor')).stdout, /import_unfinished/);
});

/** Stops an importer when a transaction has reached only one of its two databases. */
async function interruptTransaction(t: Test) {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, client, cluster, follow } = await moveFrom(t, url);
  await (await inSync(follow())).kill();
  await say(redis, 'MULTI; INCR a; SET m 1; MOVE m 1; SELECT 1; INCR m; EXEC');
  const failing = (keyspace: string): KvorumClient => {
    const each = connect({ node: String(cluster.nodes[0]?.endpoints.http), keyspace });
    const send = each.importCommands.bind(each);
    each.importCommands = (name, commands) =>
      commands[1]?.[0] === 'RESTORE' ? Promise.reject(new KvorumError('forbidden')) : send(name, commands);
    return each;
  };
  const findings = new Findings();
  const targets = await Targets.of(client, failing, undefined, findings);
  const options = {
    connectTo: () => cluster.client(),
    nowMs: Date.now,
    silenceMs: 60_000,
    overwrite: false,
    finish: new AbortController().signal,
  };
  await t.rejects(
    replicate(redisAddress(url), { client, findings, targets, progress: new ProgressLine(), ...options }),
    {
      code: /^forbidden$/,
    },
  );
  t.equal((await client.get('a'))?.value, '1');
  return { cli, client, cluster, url };
}

t.test('--finish asks before it completes a batch over the writes of a client', async (t) => {
  const { cli, client } = await interruptTransaction(t);
  await client.put('a', 'mine');
  t.matchStrict(await cli('import', '--finish'), { stderr: /last batch may be incomplete\. Add --overwrite/ });
  t.matchStrict(await cli('import', '--finish'), { stderr: /last batch was not completed/ });
  t.strictSame([(await client.get('a'))?.value, await client.count({ prefix: 'kvorum:' })], ['mine', 0]);
});

t.test('--finish completes a transaction that has reached only one database', async (t) => {
  const { cli, client, url } = await interruptTransaction(t);
  t.matchStrict(await cli('import', '--finish'), { exit: 0 });
  t.matchStrict(await cli('import', url, '--verify'), { exit: 0, stdout: /2 keys are equal, 0 differ/ });
  t.equal(await client.count({ prefix: 'kvorum:' }), 0);
});

t.test('a backup during an import restores true expiries, and no import', async (t) => {
  const [redis, url] = await sourceOf(t, startReferenceRedis, AT_ONCE);
  const { cli, cluster, finish, follow } = await moveFrom(t, url);
  const [atMs, file] = [Date.now() + 800_000, join(testDirectory(t), 'during.backup')];
  await say(redis, `SET a 1 PXAT ${atMs}`);
  const importer = await inSync(follow());
  const warned = { exit: 0, stderr: /default was saved during an import/ };
  t.matchStrict(await cli('backup', file), warned);
  await finish(importer);
  t.matchStrict(await cli('restore', file, '--keyspace', 'default', '--into', 'copy'), warned);
  using copy = connect({ node: String(cluster.nodes[0]?.endpoints.http), keyspace: 'copy' });
  t.strictSame([await copy.command(['PEXPIRETIME', 'a']), await copy.count()], [atMs, 1]);
  await copy.put('kvorum:loading:follow', 'x');
  t.matchStrict(await cli('import', '--finish'), { exit: 0, stdout: /^no import is unfinished/ });
  t.equal(await copy.count(), 2, 'the name of the checkpoint of 0.5 is an ordinary one');
});

t.test('a restore over an unfinished import outlasts a failover at any of its requests', async (t) => {
  const { cli, client, cluster } = await interruptTransaction(t);
  await client.command(['RPUSH', 'list', 1]);
  const file = join(testDirectory(t), 'during.backup');
  t.matchStrict(await cli('backup', file), { exit: 0 });
  const chain = await readChain([{ file, name: file }]);
  const names = new Map(chain.summary.keyspaces.map((name) => [name, name]));
  const ignore = (): void => undefined;
  const options = { names, isWhole: true, overwrite: true, keys: true, users: false, bump: 1 };
  for (const method of ['keyspaces', 'scan', 'status'] as const) {
    let calls = 0;
    const login = new RestoreLogin((keyspace = 'default') => {
      const each = connect({ node: String(cluster.nodes[0]?.endpoints.http), keyspace });
      t.teardown(() => each.close());
      const call = each[method].bind(each) as (...args: unknown[]) => unknown;
      return Object.assign(each, {
        [method]: (...args: unknown[]) =>
          calls++ % 2 === 0 ? Promise.reject(new KvorumError('no_leader')) : call(...args),
      });
    });
    await client.delete('a');
    await restoreBackup(chain, login, { ...options, warn: ignore, onProtected: ignore, onProgress: ignore });
    t.strictSame([calls > 1, (await client.get('a'))?.value], [true, '1'], method);
  }
  t.matchStrict(await cli('import', '--finish'), {
    exit: 2,
    stderr: /or a restore, and the last batch may be incomplete/,
  });
});
