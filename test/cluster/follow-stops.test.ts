import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import t from 'tap';
import { startValkeyServer } from '../fixtures/redis-server.js';
import { arrived, AT_ONCE, failure, inSync, moveFrom, refusal, say, sourceOf } from './following.js';

t.test('it stops at a denied PSYNC, at keys of others, and at a command that fails', async (t) => {
  const [redis, url] = await sourceOf(t, startValkeyServer, [...AT_ONCE, '--enable-debug-command', 'local']);
  const { cli, client, follow } = await moveFrom(t, url);
  await client.put('mine', '1');
  await say(redis, 'SET a 1; ACL SETUSER default -psync');
  t.matchStrict(await refusal(follow()), /^[1-9][^]*refuses PSYNC[^]*without --follow/);
  await say(redis, 'ACL SETUSER default +psync');
  t.matchStrict(await refusal(follow()), /^2[^]*has keys[^]*--overwrite[^]*cannot keep the cluster equal/);
  t.equal(await client.count(), 1, 'nothing was written');
  const importer = await inSync(follow('--overwrite'));
  t.equal(await client.get('mine'), null);
  await client.put('a', 'text');
  await redis.incr('a');
  t.matchStrict(await failure(importer), /^2[^]*INCR on the key a, which failed here/);
  t.matchStrict(await refusal(follow()), /^2[^]*cannot be continued/);
  t.matchStrict(await cli('import', '--finish'), { exit: 2, stderr: /parts of transactions may be missing/ });
  await client.delete('a');
  const again = await inSync(follow());
  await say(redis, 'DEBUG CHANGE-REPL-ID; CLIENT KILL TYPE replica');
  t.matchStrict(await failure(again), /^2[^]*another replication id[^]*--overwrite/);
  await cli('import', '--finish');
  await client.delete('a');
  const swapping = await inSync(follow('--overwrite'));
  await say(redis, 'MULTI; SWAPDB 1 2; DEBUG CHANGE-REPL-ID; EXEC');
  t.matchStrict(await failure(swapping), /^2[^]*SWAPDB[^]*another replication id/, 'nor does a start over accept one');
  const overwriting = await inSync(follow('--overwrite'));
  await say(redis, 'DEBUG CHANGE-REPL-ID; CLIENT KILL TYPE replica');
  t.matchStrict(
    await failure(overwriting),
    /^2[^]*another replication id/,
    '--overwrite does not cover a later change',
  );
  t.equal((await client.get('a'))?.value, '2');
  const last = await inSync(follow('--overwrite'));
  await redis.multi().set('innocent', 'x'.repeat(100)).setrange('big', 9_000_000, 'x').exec();
  t.matchStrict(await failure(last), /^2[^]*SETRANGE on the key big/);
});

t.test('a stream of Redis 6 has times to live, and a command that Kvorum lacks is named', async (t) => {
  const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
  const encoded = (line: string): string => `*${line.split(' ').length}\r\n${line.split(' ').map(bulk).join('')}`;
  const id = 'f'.repeat(40);
  const lines = ['SETEX a 90000 1', 'SET b 1 PX 1', 'SET c 1', 'EXPIRE c 90000', 'SET done 1'];
  const snapshot = `$EOF:${id}\r\nREDIS0009\xff${'\0'.repeat(8)}${id}`;
  const replies: Readonly<Record<string, string>> = {
    INFO: bulk('role:master\r\ncluster_enabled:0\r\nmaster_repl_offset:0\r\n'),
    HELLO: "-ERR unknown command 'HELLO'\r\n",
    PSYNC: `\n+FULLRESYNC ${id} 0\r\n\n${snapshot}${lines.map(encoded).join('')}`,
  };
  const replicas: Socket[] = [];
  const master = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (data) => {
      if (replicas.includes(socket)) return;
      for (const [, name = ''] of String(data)
        .toUpperCase()
        .matchAll(/\*\d+\r\n\$\d+\r\n(\w+)/g)) {
        socket.write(replies[name] ?? '+OK\r\n', 'latin1');
        if (name === 'PSYNC') replicas.push(socket);
      }
    });
  });
  await once(master.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void master.close());
  const { client, follow } = await moveFrom(t, `redis://127.0.0.1:${(master.address() as AddressInfo).port}`);
  const importer = await inSync(follow());
  await arrived(client, 'done');
  for (const key of ['a', 'c']) t.equal(Math.round(Number(await client.command(['TTL', key])) / 1000), 90);
  replicas[0]?.write(['INCR b', 'PERSIST b', 'SET late 1'].map(encoded).join(''));
  await arrived(client, 'late');
  t.strictSame(
    await client.commands([
      ['GET', 'b'],
      ['TTL', 'b'],
    ]),
    ['2', -1],
    'late commands find a key past its expiry',
  );
  replicas[0]?.write(encoded('JSON.SET doc $ 1'));
  t.equal(await importer.ended(), 2);
  t.matchStrict(importer.stderr, /JSON.SET on the key doc, which Kvorum lacks/);
});
