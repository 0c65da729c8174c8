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
