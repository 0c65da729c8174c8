import t from 'tap';
import { openRespSession } from '../../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../../fixtures/resp-wire.js';
import { createRespServer } from '../../../../../src/api/resp/index.js';
import { createCluster } from '../../../../../src/host/cluster.js';
import { createFakeRouter } from '../../../../fixtures/fake-router-resp.js';

const reply = (word: string, name: string | null, count: number, type = '*'): string =>
  `${type}3\r\n$${word.length}\r\n${word}\r\n${name === null ? '$-1' : `$${name.length}\r\n${name}`}\r\n:${count}\r\n`;

t.test('a subscriber gets what is published, and sends nothing else', async (t) => {
  const { client, expect, server } = await openRespSession(t);
  const subscriber = await RawClient.open(server.address.port);
  subscriber.send('SUBSCRIBE a b\r\nPSUBSCRIBE a*\r\nSSUBSCRIBE a\r\n');
  t.strictSame(await subscriber.replies(4), [
    reply('subscribe', 'a', 1),
    reply('subscribe', 'b', 2),
    reply('psubscribe', 'a*', 3),
    reply('ssubscribe', 'a', 1),
  ]);
  await expect([
    ['PUBLISH a hello', ':2\r\n'],
    ['PUBLISH nothing hello', ':0\r\n'],
    ['SPUBLISH a shard', ':1\r\n'],
    ['PUBSUB NUMSUB a x', '*4\r\n$1\r\na\r\n:1\r\n$1\r\nx\r\n:0\r\n'],
    ['PUBSUB NUMPAT', ':1\r\n'],
    ['PUBSUB CHANNELS [b]', '*1\r\n$1\r\nb\r\n'],
    ['PUBSUB SHARDCHANNELS', '*1\r\n$1\r\na\r\n'],
    ['PUBSUB SHARDNUMSUB a', '*2\r\n$1\r\na\r\n:1\r\n'],
    ['INFO stats', /pubsub_channels:2\r\npubsub_patterns:1\r\npubsubshard_channels:1\r\n/],
    ['CLIENT LIST TYPE pubsub', / flags=P db=0 sub=2 psub=1 ssub=1 /],
    ['CLIENT LIST TYPE normal', /^(?!.* sub=2)/],
  ]);
  t.strictSame(await subscriber.replies(3), [
    '*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$5\r\nhello\r\n',
    '*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n$5\r\nhello\r\n',
    '*3\r\n$8\r\nsmessage\r\n$1\r\na\r\n$5\r\nshard\r\n',
  ]);
  t.matchStrict(await subscriber.ask('CLIENT', 'ID'), /^-ERR Can't execute 'client\|id': only \(P\|S\)SUBSCRIBE/);
  t.equal(await subscriber.ask('PING'), '*2\r\n$4\r\npong\r\n$0\r\n\r\n');
  t.equal(await subscriber.ask('RESET'), '+RESET\r\n');
  t.equal(await client.ask('PUBLISH', 'a', 'x'), ':0\r\n');
  t.equal(await subscriber.ask('UNSUBSCRIBE'), reply('unsubscribe', null, 0));
  subscriber.close();
});

t.test('RESP3 sends messages between replies', async (t) => {
  const { client } = await openRespSession(t);
  await client.ask('HELLO', '3');
  t.equal(await client.ask('SUBSCRIBE', 'a'), reply('subscribe', 'a', 1, '>'));
  client.send('SET k v\r\nPUBLISH a k\r\nGET k\r\n');
  t.strictSame(await client.replies(4), [
    '+OK\r\n',
    ':1\r\n',
    '>3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nk\r\n',
    '$1\r\nv\r\n',
  ]);
});

t.test('a subscriber is forgotten when it leaves', async (t) => {
  const { client, server } = await openRespSession(t);
  const subscriber = await RawClient.open(server.address.port);
  await subscriber.ask('SUBSCRIBE', 'a');
  await subscriber.ask('PSUBSCRIBE', 'a');
  t.equal(await client.ask('PUBLISH', 'a', 'x'), ':2\r\n');
  t.equal(await client.ask('CLIENT', 'KILL', 'TYPE', 'pubsub'), ':1\r\n');
  t.equal(await client.ask('PUBLISH', 'a', 'x'), ':0\r\n');
  t.equal(await client.ask('PUBSUB', 'CHANNELS'), '*0\r\n');
});

t.test('a subscriber that does not read is cut off', async (t) => {
  const limits = { pushBytes: 200_000, pushSoftBytes: 100_000 };
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0, limits });
  t.teardown(() => server.close());
  const [subscriber, publisher] = [
    await RawClient.open(server.address.port),
    await RawClient.open(server.address.port),
  ];
  await subscriber.ask('SUBSCRIBE', 'a');
  subscriber.socket.pause();
  const request = encodeRequest('PUBLISH', 'a', 'x'.repeat(50_000));
  // Bytes in the kernel's socket buffer do not count, so publish until the subscriber is dropped.
  let receivers = ':1\r\n';
  while (receivers === ':1\r\n') {
    publisher.send(request);
    receivers = await publisher.reply();
  }
  t.equal(receivers, ':0\r\n');
  publisher.close();
  subscriber.close();
});

t.test('a client gets its own message after the reply, also after that of EXEC', async (t) => {
  // The fake's state machine, which runs the PUBLISH of a transaction, knows no subscribers.
  const cluster = await createCluster({ replicas: 1 });
  t.teardown(() => cluster.close());
  const { endpoints } = await cluster.leader();
  const client = await RawClient.open(Number(endpoints.redis?.split(':')[1]));
  t.teardown(() => client.close());
  client.send('HELLO 3\r\nSUBSCRIBE c\r\nPUBLISH c x\r\nMULTI\r\nPUBLISH c y\r\nINCR n\r\nEXEC\r\n');
  const message = (text: string): string => `>3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n${text}\r\n`;
  const queueing = ['+OK\r\n', '+QUEUED\r\n', '+QUEUED\r\n'];
  t.strictSame((await client.replies(9)).slice(2), [
    ':1\r\n',
    message('x'),
    ...queueing,
    '*2\r\n:1\r\n:1\r\n',
    message('y'),
  ]);
});
