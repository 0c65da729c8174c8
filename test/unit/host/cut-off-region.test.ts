import t, { type Test } from 'tap';
import { IDS, Nodes } from '../../fixtures/nodes.js';
import { until } from '../../fixtures/until.js';

const MERGING = { engine: 'lww', conflicts: 'merge' };
const UNKNOWN_SHA = 'a'.repeat(40);
const LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)";

const nodes = await Nodes.create(t, {
  keyspaces: {
    default: { engine: 'raft' },
    likes: { ...MERGING, partitions: 2 },
    strict: { ...MERGING, writes: 'quorum' },
    spread: { ...MERGING, partitions: 4, replicationFactor: 1 },
    everywhere: { ...MERGING, partitions: 2, replicationFactor: 3 },
  },
  api: { redisStandalone: true },
  timing: { gossipMs: 100, startGraceMs: 200 },
});

async function statusOf(query: string): Promise<number> {
  return (await fetch(`${nodes.node('n3').endpoints.http}/readyz${query}`, { method: 'HEAD' })).status;
}

function isReady(keyspace: string): boolean {
  return nodes
    .node('n3')
    .router.readiness([keyspace])
    .every(({ ok }) => ok);
}

async function checkServing(t: Test, count: number): Promise<void> {
  // The system group never answers, so a command that waits for it hangs.
  const { group } = nodes.node('n3').router.system ?? {};
  Object.assign(group ?? {}, { read() {}, submit() {} });
  const replies = await nodes.pipeline(
    'n3',
    ['SELECT', '1'],
    ['SCRIPT', 'LOAD', `return ${count}`],
    ['EVALSHA', UNKNOWN_SHA, '0'],
    ['SCRIPT', 'EXISTS', UNKNOWN_SHA],
    ['EVAL', "return redis.call('INCR', KEYS[1])", '1', 'hits'],
    ['FCALL', 'seven', '0'],
    ['FCALL', 'unknown', '0'],
    ['FUNCTION', 'LIST'],
    ['HELLO', '2'],
  );
  t.matchStrict(replies, [
    /OK/,
    /[\da-f]{40}/,
    /NOSCRIPT/,
    /:0/,
    new RegExp(`^:${count}\\s`),
    /:7/,
    /^-CLUSTERDOWN/,
    /seven/,
    /proto/,
  ]);

  await until(
    'the failure detector',
    () => isReady('likes') && isReady('everywhere') && !['default', 'strict', 'spread'].some(isReady),
  );
  t.equal(await statusOf('?keyspace=likes,everywhere'), 200);
  t.equal(await statusOf(''), 503);
  for (const names of ['likes,default', 'strict', 'spread', 'misspelt', ''])
    t.equal(await statusOf(`?keyspace=${names}`), 503, names);
}

t.test('a connected replica is ready for each keyspace', async (t) => {
  await nodes.start(...IDS);
  t.matchStrict(await nodes.pipeline('n3', ['FUNCTION', 'LOAD', LIBRARY], ['SELECT', '1']), [/lib/, /OK/]);
  await until('merging', () => nodes.node('n3').router.keyspace('likes')?.leaderless?.conflicts === 'merge');
  await until('readiness', () => ['default', 'likes', 'strict', 'spread'].every(isReady));
  // After a restart, a member without any data needs the clock of a peer.
  for (const name of ['everywhere', 'likes'])
    await nodes.pipeline('n3', ['SELECT', name], ...['a', 'b', 'c', 'd', 'e', 'f'].map((key) => ['SET', key, '1']));
  t.matchStrict(await nodes.pipeline('n3', ['INFO', 'replication']), [
    /connected_slaves:0.*connected_peers:2\r\npeer0:id=n1,/s,
  ]);
});

t.test('a cut-off replica serves its merging keyspaces', async (t) => {
  await nodes.stop('n1', 'n2');
  await checkServing(t, 1);
  t.matchStrict(await nodes.pipeline('n3', ['INFO', 'replication']), [
    /peer1:id=n2,region=\w*,state=down,behind=[1-9]\d*,lag=\d/,
  ]);
});

t.test('and after a restart', async (t) => {
  await nodes.stop('n3');
  await nodes.launch('n3');
  await checkServing(t, 2);
});
