import t from 'tap';
import { ScriptClient, startScriptCluster } from '../../fixtures/script-clients.js';

t.test('EXEC at a follower that is behind notices a key that was created and deleted again', async (t) => {
  const cluster = await startScriptCluster(t, {});
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const watcher = new ScriptClient(follower);
  t.equal(await watcher.ask('WATCH k'), '+OK');
  cluster.network.pause(follower.id, true);
  const other = new ScriptClient(leader);
  t.strictSame([await other.ask('SET k v'), await other.ask('DEL k')], ['+OK', ':1']);
  const executed = watcher.ask('MULTI', 'SET n 1', 'EXEC');
  await cluster.sleep(50);
  cluster.network.pause(follower.id, false);
  t.equal(await executed, '*-1');
  t.equal(await watcher.ask('WATCH k', 'MULTI', 'SET n 1', 'EXEC'), '*1 +OK');
});

/** The commands of another client between WATCH and EXEC, and whether Redis then aborts the transaction. */
const CHANGES: readonly (readonly [before: string, commands: readonly string[], aborts: boolean])[] = [
  ['DEL k', ['SET k 1', 'DEL k'], true],
  ['DEL k', ['MULTI', 'SET k 1', 'DEL k', 'EXEC'], true],
  ['DEL k', ['RPUSH k a', 'LPOP k'], true],
  ['DEL k', ['SET k 1 PX 10'], true],
  ['DEL k', ['SET k 1', 'FLUSHDB'], true],
  ['DEL k', ['SET k 1', 'MOVE k 1', 'SELECT 1', 'DEL k', 'SELECT 0'], true],
  ['DEL k', ['SET {k}other 1', 'DEL k', 'FLUSHDB'], false],
  ['SET k 1', ['FLUSHDB'], true],
  ['SET k 1', ['MOVE k 1', 'SELECT 1', 'MOVE k 0', 'SELECT 0'], true],
  ['SET k 1 PX 80', [], true],
  ['SET k 1', ['SET {k}other 1'], false],
];

for (const engine of ['raft', 'semisync']) {
  t.test(`WATCH gives the result of Redis at every replica of a placed keyspace: ${engine}`, async (t) => {
    const keyspaces = { default: { engine, partitions: 2, replicationFactor: 3 } };
    const cluster = await startScriptCluster(t, { topology: { replicas: 4, keyspaces } });
    const other = new ScriptClient(cluster.node('n1'));
    const watchers = cluster.running.flatMap((node) =>
      ['SET {k}n 1', 'PING'].map((queued) => ({ queued, client: new ScriptClient(node) })),
    );
    for (const [before, commands, aborts] of CHANGES) {
      await other.ask(before);
      await Promise.all(watchers.map(({ client }) => client.ask('WATCH k {k}2')));
      await other.all(...commands);
      await cluster.sleep(200);
      const replies = await Promise.all(watchers.map(({ client, queued }) => client.ask('MULTI', queued, 'EXEC')));
      const expected = watchers.map(({ queued }) => (aborts ? '*-1' : queued === 'PING' ? '*1 +PONG' : '*1 +OK'));
      t.strictSame(replies, expected, [before, ...commands].join('; '));
    }
  });
}

t.test('EXEC notices a key that is created and deleted again on its way to the leader', async (t) => {
  const cluster = await startScriptCluster(t, {});
  const leader = await cluster.leader();
  const [watcher, other] = [new ScriptClient(leader), new ScriptClient(leader)];
  await watcher.ask('WATCH k');
  const [, executed] = await Promise.all([other.all('SET k 1', 'DEL k'), watcher.ask('MULTI', 'SET n 1', 'EXEC')]);
  t.equal(executed, '*-1');
});
