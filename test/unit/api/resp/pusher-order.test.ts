/** As in Redis, a pusher's next command sees the blocked clients served, although their pops are a later commit. */
import { once } from 'node:events';
import t from 'tap';
import { connectTo, startVirtualRedis } from '../../../fixtures/virtual-redis.js';

const PLACES = [
  ['a raft leader', { engine: 'raft' }, true],
  ['a raft follower', { engine: 'raft' }, false],
  ['a semisync leader', { engine: 'semisync', leader: 'n1', writeQuorum: 1 }, true],
] as const;
const PUSHES = [['RPUSH k job'], ["EVAL redis.call('RPUSH',KEYS[1],'job') 1 k"], ['MULTI', 'RPUSH k job', 'EXEC']];
const NEXT = [
  [['TYPE k'], /none/],
  [['INFO clients'], /blocked_clients:0\b/],
  [['MULTI', 'INFO clients', 'EXEC'], /blocked_clients:0\b/],
  [['SELECT 1', 'INFO clients', 'SELECT 0'], /blocked_clients:0\b/],
  [['CLIENT LIST'], /flags=N .*cmd=blpop/],
] as const;

for (const [place, keyspace, isLeader] of PLACES) {
  t.test(`at ${place}, the worker's reply precedes that of the pusher's next command`, async (t) => {
    const { cluster } = await startVirtualRedis(t, { replicas: 3, keyspaces: { default: keyspace } });
    const node = await (isLeader ? cluster.leader() : cluster.follower());
    const [pusher, worker] = [connectTo(node), connectTo(node)];
    for (const push of PUSHES) {
      for (const [next, served] of NEXT) {
        worker.send('BLPOP k 0');
        await cluster.sleep(100);
        const replies: string[] = [];
        const popped = once(worker, 'written').then(() => replies.length);
        pusher.send(...push, ...next);
        while (replies.length < push.length + next.length) {
          await once(pusher, 'written');
          replies.push(...pusher.take());
        }
        const name = [...push, ...next].join('; ');
        // At a follower the push is answered after the pop, which a write at the leader could otherwise overtake.
        const before = isLeader ? push.length + (next[0] === 'MULTI' ? 2 : 0) : push.length - 1;
        t.equal(await popped, before, `${name}: replies before the pop`);
        t.matchStrict(replies.slice(push.length).join(), served, name);
      }
    }
  });
}

for (const [place, keyspace, isLeader] of PLACES) {
  t.test(`at ${place}, a blocking pop shares the commit of the writes before it, and sees them`, async (t) => {
    const { cluster } = await startVirtualRedis(t, { replicas: 3, keyspaces: { default: keyspace } });
    const node = await (isLeader ? cluster.leader() : cluster.follower());
    const [worker, other] = [connectTo(node), connectTo(node)];
    const pipeline = async (...commands: string[]) => {
      worker.send(...commands);
      await cluster.sleep(500);
      return worker.take();
    };
    await pipeline('RPUSH k old');
    let writes = 0;
    worker.on('written', () => writes++);
    t.strictSame(await pipeline('SET done 1', 'BRPOPLPUSH k busy 0.001'), ['+OK', 'old']);
    t.equal(writes, 1, 'one turn answers both');
    t.strictSame(await pipeline('RPUSH k own', 'BRPOPLPUSH k busy 0.001'), [':1', 'own']);
    t.strictSame(await pipeline('RPUSH k gone', 'DEL k', 'BRPOPLPUSH k busy 0'), [':1', ':1']);
    t.strictSame(await pipeline(), [], 'the pop blocks');
    other.send('RPUSH k first', 'BRPOPLPUSH k busy 0.001');
    t.strictSame(await pipeline(), ['first'], 'a blocked client comes before the pusher');
    t.strictSame(other.take(), [':1', '*-1']);
  });
}

t.test('INFO of another client does not wait for a pop that cannot commit', async (t) => {
  const { cluster } = await startVirtualRedis(t, { replicas: 3 });
  const node = await cluster.leader();
  const [pusher, worker, monitor] = [connectTo(node), connectTo(node), connectTo(node)];
  worker.send('BLPOP k 0');
  await cluster.sleep(100);
  pusher.once('written', () => cluster.isolate(node.id));
  pusher.send('RPUSH k job', 'INFO clients');
  await cluster.sleep(100);
  t.equal(pusher.take().length, 1);
  monitor.send('INFO clients');
  await cluster.sleep(100);
  t.matchStrict(monitor.take(), [/blocked_clients:1\b/]);
  await cluster.sleep(15_000);
  t.matchStrict(pusher.take(), [/blocked_clients/], "the pusher's INFO is answered when the pop has failed");
});
