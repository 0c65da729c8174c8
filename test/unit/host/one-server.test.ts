/** Commands whose result would show that a cluster is not one Redis server. */
import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import {
  ORDERED_KINDS,
  partitionOf,
  ScriptClient,
  startScriptCluster,
  writersOf,
} from '../../fixtures/script-clients.js';

/** Pipelines behind which Redis has served the two clients that are blocked on `k`: its replies, then theirs. */
const PIPELINES: readonly (readonly [blocked: string, pipeline: readonly string[], replies: string, served: string])[] =
  [
    ['BLPOP k 1', ['RPUSH k a', 'DEL k'], ':1 :0', '*2 k a, *-1'],
    ['BLPOP k 1', ['LPUSH k a', 'LPUSH k b', 'LPUSH k c', 'LPOP k'], ':1 :1 :1 c', '*2 k a, *2 k b'],
    ['BLPOP k 1', ['RPUSH k a b c', 'SET other 1', 'LTRIM k 1 0'], ':3 +OK +OK', '*2 k a, *2 k b'],
    ['BLPOP k 1', ['RPUSH k a', 'MULTI', 'DEL k', 'EXEC'], ':1 +OK +QUEUED *1 :0', '*2 k a, *-1'],
    ['BLPOP k 1', ['MULTI', 'RPUSH k a', 'EXEC', 'SET k 1'], '+OK +QUEUED *1 :1 +OK', '*2 k a, *-1'],
    ['BLPOP k 1', ["EVAL redis.call('RPUSH','k','a') 1 k", "EVAL redis.call('DEL','k') 1 k"], '$-1 $-1', '*2 k a, *-1'],
    ['BLPOP k 1', ['RPUSH k a', 'FLUSHDB'], ':1 +OK', '*2 k a, *-1'],
    ['BZPOPMIN k 1', ['ZADD k 2 a', 'ZADD k 1 b', 'ZREM k a b'], ':1 :1 :0', '*3 k a 2, *3 k b 1'],
    ['BLMOVE k to LEFT LEFT 1', ['RPUSH k a', 'DEL to'], ':1 :1', 'a, *-1'],
  ];

for (const [kind, topology] of Object.entries(ORDERED_KINDS)) {
  t.test(`blocked clients are served before the write behind a push: ${kind}`, async (t) => {
    const cluster = await startScriptCluster(t, { topology });
    for (const node of await writersOf(cluster, kind)) {
      const [pusher, ...waiters] = [new ScriptClient(node), new ScriptClient(node), new ScriptClient(node)];
      for (const [blocked, pipeline, replies, served] of PIPELINES) {
        await pusher.ask('DEL k to');
        const waiting = waiters.map((waiter) => waiter.ask(blocked));
        await cluster.sleep(300);
        const name = `${pipeline.join('; ')} at ${node.id}`;
        t.equal((await pusher.all(...pipeline)).join(' '), replies, name);
        t.equal((await Promise.all(waiting)).join(', '), served, name);
      }
    }
  });
}

const REMOTE_PIPELINES: readonly (readonly [blocked: string, pipeline: readonly string[], served: string])[] = [
  ['BLPOP k 1', ['RPUSH k a', 'DEL k'], '*2 k a'],
  ['BLPOP k 1', ['RPUSH k a', 'RPUSH k2 b', 'SET other 1', 'LTRIM k 1 0'], '*2 k a'],
  ['BLPOP k 1', ['LPUSH k a', 'MULTI', 'DEL k', 'EXEC'], '*2 k a'],
  ['BLPOP k 1', ['RPUSH k a', "EVAL redis.call('DEL','k') 1 k"], '*2 k a'],
  ['BZPOPMIN k 1', ['ZADD k 2 a 1 b', 'FLUSHDB'], '*3 k b 1'],
  ['BLPOP k 1', ['RPUSH k a', 'FLUSHALL'], '*2 k a'],
  ['BLPOP k 1', ['RPUSH k a', 'MOVE k 1'], '*2 k a'],
  ['BLPOP k 1', ['RPUSH k a', 'BLPOP k 0.01'], '*2 k a'],
  ['BLPOP k 1', ["EVAL redis.call('RPUSH','k','a') 1 k", 'DEL k'], '*2 k a'],
  ['BLPOP k 1', ['MULTI', 'RPUSH k a', 'EXEC', 'DEL k'], '*2 k a'],
  ['BLPOP k 1', ['RPUSH {k}2 a', 'LMOVE {k}2 k LEFT LEFT', 'DEL k'], '*2 k a'],
  ['BLPOP k 1', ['RPUSH {k}2 a', 'RENAME {k}2 k', 'DEL k'], '*2 k a'],
];

for (const kind of ['raft', 'placed'] as const) {
  t.test(`a client that is blocked at another replica is served before the write behind a push: ${kind}`, async (t) => {
    const cluster = await startScriptCluster(t, { topology: ORDERED_KINDS[kind] });
    const clients = cluster.running.map((node) => new ScriptClient(node));
    for (const [at, waiter] of clients.entries()) {
      const pusher = assertDefined(clients.at(at - 1), 'a cluster has several replicas');
      for (const [blocked, pipeline, served] of REMOTE_PIPELINES) {
        const waiting = waiter.ask(blocked);
        await cluster.sleep(100);
        await pusher.all(...pipeline);
        t.equal(await waiting, served, `${pipeline.join('; ')} for replica ${at}`);
      }
    }
  });
}

t.test('a client that has been blocked at another replica for long is still served first', async (t) => {
  const cluster = await startScriptCluster(t, {});
  const [waiter, pusher] = [new ScriptClient(cluster.node('n2')), new ScriptClient(cluster.node('n3'))];
  const reading = new ScriptClient(cluster.node('n1')).ask('XREAD BLOCK 20000 STREAMS s $');
  const waiting = waiter.ask('BLPOP k 20');
  await cluster.sleep(12_000);
  t.strictSame(await pusher.all('RPUSH k a', 'DEL k', 'XADD s 1-1 f v', 'DEL s'), [':1', ':0', '1-1', ':1']);
  t.strictSame([await waiting, await reading], ['*2 k a', '*1 *2 s *1 *2 1-1 *2 f v']);
});

t.test('a blocked reader of a stream gets the entry that a pipeline deletes again', async (t) => {
  const cluster = await startScriptCluster(t, {});
  for (const node of cluster.running) {
    const reading = new ScriptClient(node).ask('XREAD BLOCK 1000 STREAMS s $');
    await cluster.sleep(300);
    await new ScriptClient(node).all('XADD s 1-1 f v', 'DEL s');
    t.equal(await reading, '*1 *2 s *1 *2 1-1 *2 f v');
  }
});

t.test('a FLUSHALL in a transaction or script does not answer OK while a database keeps its keys', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', database: 1 } };
  const cluster = await startScriptCluster(t, { topology: { keyspaces } });
  const [leader, follower] = [new ScriptClient(cluster.node('n1')), new ScriptClient(cluster.node('n2'))];
  await leader.all('SET a 1', 'SELECT 1', 'SET b 1');
  t.matchStrict(await follower.ask('MULTI', 'FLUSHALL', 'EXEC'), /^-EXECABORT .*The leader is n1/);
  t.equal(await follower.ask('GET a'), '1');
  const script = ['EVAL', "return redis.call('FLUSHALL')", '0'];
  t.matchStrict(await follower.ask(script), /^-UNKNOWN .*has emptied default.*The leader is n1/);
  await leader.ask('DEL b');
  t.equal(await follower.ask('MULTI', 'FLUSHALL', 'EXEC'), '*1 +OK');
});

t.test('FLUSHALL sees the keys of a leaderless partition that is on other replicas', async (t) => {
  const keyspaces = { default: {}, plain: { engine: 'lww', replicationFactor: 3, database: 1 } };
  const cluster = await startScriptCluster(t, { topology: { replicas: 4, keyspaces } });
  await new ScriptClient(cluster.node('n1')).all('SELECT 1', 'SET b 1');
  await cluster.sleep(500);
  for (const node of cluster.running)
    t.matchStrict(await new ScriptClient(node).ask('FLUSHALL'), /^-ERR FLUSHALL cannot empty all keyspaces/);
});

t.test('KEYS in slices lists a key that is being renamed exactly once', async (t) => {
  const cluster = await startScriptCluster(t, {
    topology: { replicas: 4, keyspaces: { default: { replicationFactor: 3 } } },
  });
  const leader = await cluster.leader(partitionOf(cluster));
  const outsider = assertDefined(
    cluster.running.find(({ replica }) => !replica.members.has(partitionOf(cluster))),
    'one lacks it',
  );
  const mover = new ScriptClient(leader);
  await mover.all(['MSET', ...Array.from({ length: 11_000 }, (_, at) => [`m${at}`, '1']).flat()], 'SET a:job 1');
  const load = { isOver: false };
  const moving = (async () => {
    while (!load.isOver) for (const names of ['a:job z:job', 'z:job a:job']) await mover.ask(`RENAME ${names}`);
  })();
  for (const node of [leader, outsider]) {
    const lister = new ScriptClient(node);
    for (let round = 0; round < 3; round++) t.matchStrict(await lister.ask('KEYS *:job'), /^\*1 [az]:job$/, node.id);
    const [count, ...keys] = (await lister.ask('KEYS *')).split(' ');
    t.strictSame([count, new Set(keys).size], ['*11001', 11_001]);
  }
  load.isOver = true;
  await moving;
});
