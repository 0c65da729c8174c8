import { spawnSync } from 'node:child_process';
import t from 'tap';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { arrived, AT_ONCE, connectTo, inSync, moveFrom, say, sourceOf } from './following.js';

const skip = spawnSync('redis-server-7.4', ['--version']).status !== 0 && 'there is no redis-server-7.4';

t.test(
  'each write counts once through a broken link, a kill, a second importer and a new leader',
  { skip },
  async (t) => {
    const [redis, url] = await sourceOf(t, startReferenceRedis, [...AT_ONCE, '--repl-backlog-size', '64mb']);
    const { client, cluster, finish, follow } = await moveFrom(t, url, 3);
    await say(redis, 'SET near 1 EX 600; SET far 1 EX 90000; HSET h a 1 b 2; HEXPIRE h 600 FIELDS 1 a');
    const [writer, stop] = [connectTo(t, url), new AbortController()];
    const writing = (async (): Promise<void> => {
      for (let at = 0; !stop.signal.aborted; at++) {
        await writer.multi().incr('a').select(2).rpush('list', at).select(0).incr('b').exec();
        await writer.eval("redis.call('INCR', 'a'); redis.call('INCR', 'b')", 0);
        const [a, b] = await client.mget(['a', 'b']);
        if (a?.value !== b?.value) t.fail('a transaction is torn');
      }
    })();
    const first = await inSync(follow());
    await say(redis, 'CLIENT KILL TYPE replica; DEL near; SET near 2 EX 600; SET relinked 1');
    await arrived(client, 'relinked');
    await first.kill();
    const second = await inSync(follow());
    const third = await inSync(follow());
    t.equal(await second.ended(), 2);
    t.matchStrict(second.stderr, /continuing from offset[^]*Another import --follow/);
    await (await cluster.leader()).close();
    await redis.set('elected', 1);
    await arrived(client, 'elected');
    stop.abort();
    await writing;
    await finish(third);
    t.notMatch(third.stderr, /warning/);
    t.notMatch(first.stderr + second.stderr + third.stderr, /starting over/);
  },
);
