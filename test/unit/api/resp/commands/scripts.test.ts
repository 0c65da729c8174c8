import { Redis } from 'ioredis';
import t from 'tap';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { RawClient } from '../../../../fixtures/resp-wire.js';
import { accessWith, PASSWORD, userWith } from '../../../../fixtures/users.js';

t.test('a script runs as one command of the log; one that does too much changes nothing', async (t) => {
  const { client, router } = await openRespSession(t, { leaderless: true });
  const move = 'redis.call("DECRBY", KEYS[1], ARGV[1]) return redis.call("INCRBY", KEYS[2], ARGV[1])';
  t.equal(await client.ask('EVAL', move, '2', 'a', 'b', '5'), ':5\r\n');
  t.equal(router.defaultKeyspace.store.revision, 1);
  t.equal(await client.ask('MGET', 'a', 'b'), '*2\r\n$2\r\n-5\r\n$1\r\n5\r\n');
  const endless =
    'redis.call("SET", KEYS[1], "lost") redis.call("FLUSHDB") redis.call("SET", "c", "lost") while true do end';
  t.matchStrict(await client.ask('EVAL', endless, '1', 'a'), /^-ERR Request too large: .* Nothing was changed/);
  client.send('MULTI\r\n');
  t.equal(await client.reply(), '+OK\r\n');
  for (const words of [['SET', 'a', '1'], ['EVAL', endless, '1', 'a'], ['INCR', 'a']]) await client.ask(...words); // prettier-ignore
  t.matchStrict(await client.ask('EXEC'), /^-EXECABORT Transaction discarded because of: Request too large/);
  await client.ask('MULTI');
  await client.ask('EVAL', "return redis.error_reply('ERR Request too large: for my queue')", '0');
  t.matchStrict(await client.ask('EXEC'), /^\*1\r\n-ERR Request too large/, "a script's own error discards nothing");
  t.equal(await client.ask('MGET', 'a', 'b', 'c'), '*3\r\n$2\r\n-5\r\n$1\r\n5\r\n$-1\r\n');
  await client.ask('SELECT', 'likes');
  t.matchStrict(
    await client.ask('EVAL', 'return 1', '0'),
    /^-ERR unsupported_by_engine .*These keyspaces can: default/,
  );
});

t.test('commands that ioredis defines, before and after the scripts are forgotten', async (t) => {
  const { server } = await openRespSession(t);
  const redis = new Redis({ ...server.address });
  t.teardown(() => redis.disconnect());
  redis.defineCommand('limit', {
    numberOfKeys: 1,
    lua: 'local n = redis.call("INCR", KEYS[1]) if n > tonumber(ARGV[1]) then return 0 end return n',
  });
  const limited = redis as unknown as { limit(key: string, most: number): Promise<number> };
  t.strictSame([await limited.limit('k', 2), await limited.limit('k', 2), await limited.limit('k', 2)], [1, 2, 0]);
  await redis.script('FLUSH');
  t.equal(await limited.limit('other', 2), 1);
});

t.test('a script publishes when it has run, and nothing when it is undone', async (t) => {
  const { client, expect, server } = await openRespSession(t);
  const subscriber = await RawClient.open(server.address.port);
  t.teardown(() => subscriber.close());
  await subscriber.ask('SUBSCRIBE', 'news');
  const publish = `redis.call('publish', 'news', ARGV[1])`;
  t.matchStrict(await client.ask('EVAL', `${publish} while true do end`, '0', 'lost'), /^-ERR Request too large/);
  t.equal(await client.ask('EVAL', `return ${publish}`, '0', 'one'), ':0\r\n');
  await expect([['MULTI', '+OK\r\n']]);
  await client.ask('EVAL', publish, '0', 'two');
  await expect([['EXEC', '*1\r\n$-1\r\n']]);
  t.matchStrict(
    await client.ask('EVAL_RO', publish, '0', 'no'),
    /^-ERR Write commands are not allowed from read-only scripts/,
  );
  t.matchStrict(await client.ask('EVAL', `redis.call('publish', 'news')`, '0'), /^-ERR Wrong number of args/);
  const message = (text: string): string => `*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$3\r\n${text}\r\n`;
  t.strictSame(await subscriber.replies(2), ['one', 'two'].map(message));
});

t.test('SCRIPT FLUSH removes the scripts only for a user who may write every keyspace', async (t) => {
  const access = accessWith({ users: [userWith('tenant', { role: 'write', keyspace: 'default' })] });
  for (const keyspaces of [['default', 'other'], ['default']]) {
    const { client, expect } = await openRespSession(t, { access, keyspaces });
    await client.ask('AUTH', 'tenant', PASSWORD);
    const sha = (await client.ask('SCRIPT', 'LOAD', 'return 42')).slice(5, -2);
    const isRefused = keyspaces.length > 1;
    const denial = "-NOPERM User tenant has no permissions to run the 'script|flush' command\r\n";
    await expect([
      ['SCRIPT FLUSH', isRefused ? denial : '+OK\r\n'],
      ['MULTI', '+OK\r\n'],
      ['SCRIPT FLUSH', isRefused ? denial : '+QUEUED\r\n'],
      ['EXEC', isRefused ? /^-EXECABORT/ : '*1\r\n+OK\r\n'],
      [`EVALSHA ${sha} 0`, isRefused ? ':42\r\n' : /^-NOSCRIPT/],
    ]);
  }
});
