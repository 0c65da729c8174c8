import type { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { parseInfo } from '../../src/transfer/shared/redis.js';
import { startRedis8, startReferenceRedis, startValkeyServer } from '../fixtures/redis-server.js';
import { retryUntil } from '../fixtures/until.js';
import { AT_ONCE, failure, inSync, moveFrom, say, sourceOf } from './following.js';

async function stat(redis: Redis, field: string): Promise<number> {
  return Number(parseInfo(await redis.info()).get(field));
}

async function replicatedSource(t: Test, start = startReferenceRedis) {
  const options = [...AT_ONCE, '--masterauth', 'p@ss', '--repl-backlog-size', '16mb'];
  const [master, url] = await sourceOf(t, start, options);
  const [replica, replicaUrl] = await sourceOf(t, start, [...options, '--replicaof', '127.0.0.1', new URL(url).port]);
  await retryUntil('the replica is linked', async () => (await replica.info()).includes('master_link_status:up'));
  return { master, replica, replicaUrl, url, ...(await moveFrom(t, url)) };
}

for (const start of [startRedis8, startValkeyServer]) {
  t.test(`a master whose clients use WAIT gets no further replica (${start.name})`, async (t) => {
    const { cli, finish, follow, master, url } = await replicatedSource(t, start);
    await say(master, 'SELECT 3; INCR n; HSETEX h EX 900 FIELDS 1 f 1; WAIT 1 0');
    t.matchStrict(await cli('import', url, '--follow', '--dry-run'), { exit: 0, stderr: /reads from its replica/ });
    const importer = await inSync(follow());
    // No SELECT precedes this write in the relay's stream.
    await master.incr('n');
    t.strictSame([await stat(master, 'connected_slaves'), await master.wait(1, 0)], [1, 1]);
    await finish(importer);
    t.equal(await stat(master, 'sync_full'), 1);
  });
}

t.test('under writes, the link moves to a relay at the first WAIT, and back at its shutdown', async (t) => {
  const { finish, follow, master, replica } = await replicatedSource(t);
  const importer = await inSync(follow());
  const writeUntil = (what: string, isDone: () => Promise<boolean>): Promise<unknown> =>
    retryUntil(what, () => say(master, 'INCR n; RPUSH l x').then(isDone));
  await master.wait(1, 0);
  await writeUntil('the link is at the relay', async () => (await stat(replica, 'connected_slaves')) === 1);
  t.equal(await stat(master, 'connected_slaves'), 1);
  await say(replica, 'CONFIG SET shutdown-timeout 100000');
  replica.call('SHUTDOWN', 'NOSAVE').catch(() => undefined);
  await writeUntil('the link is at the master', async () => (await stat(master, 'sync_partial_ok')) === 1);
  await writeUntil('the relay has ended', async () => replica.status !== 'ready');
  await finish(importer);
  t.matchStrict(importer.stderr, /reads from its replica[^]*warning: .*WAIT for all connected replicas/);
  t.notMatch(importer.stderr, /starting over/);
});

t.test('the promotion of a relay prevents the finish, and its own writes stay out', async (t) => {
  const { client, follow, master, replica } = await replicatedSource(t);
  await say(master, 'SET n 1; WAIT 1 0');
  const importer = await inSync(follow());
  await say(replica, 'REPLICAOF NO ONE; INCR n');
  await importer.until('stderr', /none of its replicas/);
  importer.signal('SIGINT');
  t.matchStrict(await failure(importer), /^2[^]*error: .*has been promoted/);
  t.equal((await client.get('n'))?.value, '1');
});

t.test('a relay does not hide the loss of its master, and continues the import once promoted', async (t) => {
  const { client, follow, followAt, master, replica, replicaUrl } = await replicatedSource(t);
  await say(master, 'SET n 1; WAIT 1 0');
  const first = await inSync(follow());
  master.call('SHUTDOWN', 'NOSAVE').catch(() => undefined);
  await first.until('stderr', /ECONNREFUSED/);
  await say(replica, 'REPLICAOF NO ONE; INCR n');
  t.matchStrict(await failure(first), /^2[^]*error: .*has been promoted/);
  const second = await inSync(followAt(replicaUrl));
  second.signal('SIGINT');
  t.matchStrict(await failure(second), /^0[^]*continuing from offset/);
  t.equal((await client.get('n'))?.value, '2');
});

t.test('a replica that denies PSYNC, or fails to send its snapshot, leads to the master with a warning', async (t) => {
  const { cli, finish, follow, master, replica, url } = await replicatedSource(t);
  const warning = /warning: .*WAIT for all connected replicas/;
  await say(master, 'SET n 1; WAIT 1 0');
  await say(replica, 'ACL SETUSER default -psync');
  t.matchStrict(await cli('import', url, '--follow', '--dry-run'), {
    exit: 0,
    stderr: /can serve --follow \(127\.0\.0\.1:\d+: .*PSYNC.*WAIT for all connected replicas/,
  });
  await say(replica, 'ACL SETUSER default +psync; CONFIG SET repl-diskless-sync-delay 1000');
  const importer = follow();
  await retryUntil('the link is cut', async () => (await replica.call('CLIENT', 'KILL', 'TYPE', 'replica')) === 1);
  await finish(await inSync(importer));
  t.matchStrict(importer.stderr, warning);
});
