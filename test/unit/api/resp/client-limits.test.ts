import { EventEmitter, once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { createRespServer } from '../../../../src/api/resp/index.js';
import { LARGE_LISTINGS_MAX, type RespLimits } from '../../../../src/api/resp/limits.js';
import { RespService } from '../../../../src/api/resp/service.js';
import { Shares } from '../../../../src/base/shares.js';
import { PubSub } from '../../../../src/replica/streams/pubsub/pubsub.js';
import { createFakeRouter, type FakeRouter } from '../../../fixtures/fake-router-resp.js';
import { exactly } from '../../../fixtures/patterns.js';
import { encodeRequest, RawClient } from '../../../fixtures/resp-wire.js';
import { until } from '../../../fixtures/until.js';
import { accessWith, PASSWORD, tokenOf, USERS } from '../../../fixtures/users.js';

const TOKENS = { root: tokenOf('root'), writer: tokenOf('writer') };

interface Bench {
  readonly router: FakeRouter;
  readonly pubsub: PubSub;
  readonly open: (user?: keyof typeof TOKENS) => Promise<RawClient>;
}

async function start(t: Test, limits: Partial<RespLimits> = {}): Promise<Bench> {
  const access = accessWith({ users: USERS, tokens: Object.values(TOKENS).map(({ token }) => token) });
  const router = createFakeRouter({ access });
  const pubsub = new PubSub();
  const server = await createRespServer(router, { host: '127.0.0.1', port: 0, limits, pubsub });
  t.teardown(() => server.close());
  const open: Bench['open'] = async (user) => {
    const client = await RawClient.open(server.address.port);
    t.teardown(() => client.close());
    if (user !== undefined) await client.ask('AUTH', TOKENS[user].text);
    return client;
  };
  return { router, pubsub, open };
}

function names(count: number, prefix: string): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

t.test('before a login a request has at most 10 arguments of 16 KiB', async (t) => {
  const { open } = await start(t);
  const long = await open();
  long.send('*3\r\n$4\r\nAUTH\r\n$16385\r\n');
  t.equal(await long.untilClosed(), '-ERR Protocol error: unauthenticated bulk length\r\n');
  const many = await open();
  many.send('*11\r\n');
  t.equal(await many.untilClosed(), '-ERR Protocol error: unauthenticated multibulk length\r\n');
  const eager = await open();
  eager.send(Buffer.concat([encodeRequest('AUTH', 'root', PASSWORD), encodeRequest('SET', 'k', 'v'.repeat(100_000))]));
  t.strictSame(await eager.replies(2), ['+OK\r\n', '+OK\r\n'], 'a request behind a login has the limits of its user');
});

t.test('buffers have a limit for all connections together, and one of their own before a login', async (t) => {
  const { open } = await start(t, { loginBufferBytes: 10_000, bufferBytes: 100_000 });
  const [user, stranger] = [await open('writer'), await open()];
  const request = encodeRequest('SET', 'k', 'v'.repeat(20_000));
  user.send(request.subarray(0, -10));
  stranger.send(`*2\r\n$4\r\nAUTH\r\n$16000\r\n${'x'.repeat(15_000)}`);
  t.matchStrict(await stranger.untilClosed(), /^-BUSY The buffers of all connections take up more than 10000 bytes/);
  const greedy = await open('writer');
  t.matchStrict(await greedy.ask('SET', 'k', 'v'.repeat(2_000_000)), /^-BUSY .* more than 100000 bytes/);
  t.equal(await greedy.ask('PING'), '+PONG\r\n');
  user.send(request.subarray(-10));
  t.equal(await user.reply(), '+OK\r\n');
});

t.test('unanswered commands have a limit for all connections together', async (t) => {
  const { open, router } = await start(t, { commandHeapBytes: 30_000 });
  const [small, large] = [await open('root'), await open('root')];
  for (const _ of [1, 2, 3])
    t.matchStrict(await large.ask('EXISTS', ...names(200, 'k')), /^:0/, 'answered ones do not count');
  router.defaultKeyspace.held = true;
  small.send(encodeRequest('EXISTS', ...names(120, 'k')));
  large.send(encodeRequest('EXISTS', ...names(200, 'k')));
  t.equal(await large.untilClosed(), '');
  router.defaultKeyspace.held = false;
  router.turn();
  t.equal(await small.reply(), ':0\r\n');
});

t.test('names of clients are short', async (t) => {
  const client = await (await start(t)).open('root');
  const name = 'n'.repeat(513);
  for (const words of [
    ['CLIENT', 'SETNAME'],
    ['CLIENT', 'SETINFO', 'lib-ver'],
    ['HELLO', '2', 'SETNAME'],
  ]) {
    t.matchStrict(await client.ask(...words, name), /^-ERR .* cannot be longer than 512 bytes/);
    t.notMatch(await client.ask(...words, name.slice(1)), /^-/);
  }
});

t.test('a connection, a user and a replica each have their share', async (t) => {
  const shares = new Shares(100);
  const own = names(3, '').map(() => shares.open('ann'));
  t.hasStrict(own[0]?.exceededBy(26), { of: 'connection', limit: 25 });
  for (const share of own) share.take(25);
  t.hasStrict(shares.open('ann').exceededBy(1), { of: 'user', limit: 75 });
  shares.open('bob').take(20);
  t.equal(shares.open('eve').exceededBy(5), null);
  t.hasStrict(shares.open('eve').exceededBy(6), { of: 'replica', limit: 100 });
  own[0]?.release();
  t.equal(shares.open('ann').exceededBy(25), null);
});

t.test('one user cannot take all subscriptions, and gets back what a closed connection had', async (t) => {
  const { open, pubsub } = await start(t, { subscriptionBytes: 4 * 7000 });
  const first = await open('writer');
  t.matchStrict(await first.ask('SUBSCRIBE', ...names(11, 'a')), /^-ERR The subscriptions of this connection would/);
  t.equal(pubsub.count, 0, 'all names or none');
  for (const [at, client] of [first, await open('writer'), await open('writer')].entries()) {
    client.send(encodeRequest('SUBSCRIBE', ...names(10, `${at}:`)));
    await client.replies(10);
  }
  const fourth = await open('writer');
  t.matchStrict(await fourth.ask('SSUBSCRIBE', 'x'), /^-ERR The subscriptions of this user or address would/);
  t.matchStrict(await (await open('root')).ask('SUBSCRIBE', 'x'), /:1\r\n$/);
  first.close();
  await until('the unsubscription', () => pubsub.count === 21);
  t.matchStrict(await fourth.ask('SSUBSCRIBE', 'x'), /:1\r\n$/);
});

t.test('patterns are limited in length, in weight, and in the steps of one command', async (t) => {
  const { open } = await start(t, { patternWeight: 4 * 2048 });
  const [client, subscriber] = [await open('root'), await open('root')];
  for (const command of [
    'KEYS',
    'SCAN 0 MATCH',
    'PSUBSCRIBE',
    'PUBSUB CHANNELS',
    'CONFIG GET',
    'COMMAND LIST FILTERBY PATTERN',
  ]) {
    t.matchStrict(
      await client.ask(...command.split(' '), '?'.repeat(4097)),
      /^-ERR A pattern has at most 4096 bytes/,
      command,
    );
  }
  const costly = `*${'a'.repeat(4000)}b`;
  await subscriber.ask('PSUBSCRIBE', costly);
  t.matchStrict(await subscriber.ask('PSUBSCRIBE', ...names(3, '*')), /^-ERR The patterns of this connection would/);
  t.matchStrict(await subscriber.ask('PSUBSCRIBE', 'plain*'), /:2\r\n$/, 'a prefix weighs little');
  const long = 'c'.repeat(200_000);
  await subscriber.ask('SUBSCRIBE', long);
  t.matchStrict(await client.ask('PUBLISH', long, 'x'), /^-ERR Matching would take more/);
  t.matchStrict(await client.ask('PUBSUB', 'CHANNELS', costly), /^-ERR Matching would take more/);
  await client.ask('MULTI');
  for (const _ of [1, 2]) await client.ask('PUBLISH', long.slice(100_000), 'x');
  t.matchStrict(
    await client.ask('EXEC'),
    /^\*2\r\n:0\r\n-ERR Matching would take more/,
    'a transaction is one command',
  );
});

t.test('KEYS and SCAN match a costly pattern against few keys at a time', async (t) => {
  const { open, router } = await start(t);
  const client = await open('root');
  await client.ask('MSET', ...names(600, 'k').flatMap((key) => [key, 'v']));
  const costly = `${'*'.repeat(2000)}599`;
  t.equal(await client.ask('KEYS', costly), '*1\r\n$4\r\nk599\r\n');
  t.equal(router.defaultKeyspace.consistencies.length, 3, 'slices');
  t.notMatch(await client.ask('SCAN', '0', 'MATCH', costly, 'COUNT', '10000'), /^\*2\r\n\$1\r\n0\r\n/);
});

t.test('queued commands and watched keys count against the heap until their transaction ends', async (t) => {
  const client = await (await start(t, { transactionBytes: 4 * 10_000 })).open('root');
  for (const _ of [1, 2]) {
    await client.ask('MULTI');
    for (let count = 0; count < 100; count++) await client.ask('GET', 'k');
    t.matchStrict(await client.ask('GET', 'k'), /^-ERR The transactions of this connection would/);
    t.matchStrict(await client.ask('EXEC'), /^-EXECABORT .* The transactions of this connection would/);
  }
  t.equal(await client.ask('WATCH', 'k'.repeat(100_000), ...names(10, 'a')), '+OK\r\n');
  t.matchStrict(await client.ask('WATCH', ...names(10, 'b')), /^-ERR The watched keys of this connection would/);
  await client.ask('MULTI');
  t.matchStrict(await client.ask('EXEC'), /^-EXECABORT .* a WATCH before it has failed/);
  t.equal(await client.ask('WATCH', ...names(10, 'b')), '+OK\r\n');
});

t.test('a message that matches many patterns of one client is not copied without end', async (t) => {
  const { open, pubsub } = await start(t, { pushBytes: 100_000 });
  const subscriber = await open('root');
  subscriber.send(encodeRequest('PSUBSCRIBE', ...names(100, '').map((_, at) => '*'.repeat(at + 1))));
  await subscriber.replies(100);
  pubsub.publish({ kind: 'channel', channel: 'c', payload: Buffer.alloc(60_000) });
  t.equal(pubsub.stats.delivered, 3);
  t.equal(await subscriber.untilClosed(), '');
});

t.test(
  'SUBSCRIBE is answered when the peers know it, before any message, and a second one holds here at once',
  async (t) => {
    const { open, pubsub } = await start(t);
    const waiting: (() => void)[] = [];
    pubsub.peers = {
      isIntroducing: false,
      onSubscriptions: () => undefined,
      whenDelivered: () => false,
      publish: () => undefined,
      whenKnown: (done) => waiting.push(done) > 0,
    };
    const [subscriber, publisher] = [await open('root'), await open('root')];
    const before = subscriber.socket.bytesRead;
    subscriber.send(encodeRequest('SUBSCRIBE', 'c'));
    await until('a waiting subscription', () => waiting.length === 1);
    subscriber.send(encodeRequest('SUBSCRIBE', 'second'));
    await until('two subscriptions', () => pubsub.count === 2);
    t.equal(await publisher.ask('PUBLISH', 'second', 'early'), ':1\r\n');
    await publisher.ask('PING');
    t.equal(subscriber.socket.bytesRead, before);
    waiting[0]?.();
    const first = await subscriber.reply();
    t.matchStrict(first, /subscribe\r\n\$1\r\nc/);
    await publisher.ask('PING');
    t.equal(subscriber.socket.bytesRead, before + first.length, 'the second has an announcement of its own');
    waiting[1]?.();
    t.matchStrict(await subscriber.replies(2), [/subscribe\r\n\$6\r\nsecond/, /early/]);
  },
);

t.test('only a few KEYS collect a large reply at the same time, and a small one does not wait', async (t) => {
  const service = new RespService(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  const listener = createServer((socket) => service.accept(socket)).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  t.teardown(() => [service, listener].map((each) => each.close()));
  const { port } = listener.address() as AddressInfo;
  const [large, small] = [await RawClient.open(port), await RawClient.open(port)];
  t.teardown(() => [large, small].map((client) => client.close()));
  await large.ask('MSET', ...names(600, 'k'.repeat(100)).flatMap((key) => [key, 'v']));
  const { largeListings } = service;
  const others = new EventEmitter();
  for (let at = 0; at < LARGE_LISTINGS_MAX; at++) void largeListings.run(() => once(others, 'done'));
  const costly = '*'.repeat(2000);
  let isAnswered = false;
  const all = large.ask('KEYS', costly).finally(() => (isAnswered = true));
  for (const _ of [1, 2, 3]) t.matchStrict(await small.ask('KEYS', `${costly}599`), /^\*1\r\n/);
  t.equal(isAnswered, false);
  others.emit('done');
  t.matchStrict(await all, /^\*600\r\n/);
});

t.test('a transaction has few commands about the server', async (t) => {
  const client = await (await start(t)).open('root');
  const run = async (count: number, ...command: readonly string[]): Promise<readonly string[]> => {
    await client.ask('MULTI');
    let last = '';
    for (let at = 0; at < count; at++) last = await client.ask(...command);
    return [last, await client.ask('EXEC')];
  };
  const refused = [/^-ERR A transaction has at most 64 commands about the server/, /^-EXECABORT/];
  t.matchStrict(await run(64, 'CLIENT', 'LIST'), [exactly('+QUEUED\r\n'), /^\*64\r\n/]);
  t.matchStrict(await run(65, 'INFO'), refused);
  t.matchStrict(await run(3, 'CONFIG', 'GET', ...names(1000, '*')), refused);
  t.matchStrict(await run(65, 'PUBLISH', 'a', 'x'), [exactly('+QUEUED\r\n'), /^\*65\r\n/]);
});
