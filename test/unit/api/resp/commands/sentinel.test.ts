import t, { type Test } from 'tap';
import { createRespServer } from '../../../../../src/api/resp/index.js';
import { replicaId } from '../../../../../src/base/brand.js';
import { PubSub } from '../../../../../src/replica/streams/pubsub/pubsub.js';
import type { PeerLinkStatus } from '../../../../../src/transport/transport.js';
import { createFakeRouter, type FakeRouter, type FakeRouterOptions } from '../../../../fixtures/fake-router-resp.js';
import { encodeRequest, RawClient } from '../../../../fixtures/resp-wire.js';
import { accessWith, PASSWORD, USERS } from '../../../../fixtures/users.js';

const N1 = '*2\r\n$9\r\n127.0.0.1\r\n$4\r\n6101\r\n';
const N2 = '*2\r\n$9\r\n127.0.0.1\r\n$4\r\n6102\r\n';
const NIL = '*-1\r\n';
/** An election that no test outlasts. */
const LONG_MS = 600_000;

interface Sentinel {
  readonly router: FakeRouter;
  /** The link from n1, which the server belongs to, to n2. */
  readonly link: { connected: boolean };
  readonly open: () => Promise<RawClient>;
}

async function start(t: Test, leaderWaitMs: number, options: FakeRouterOptions = {}): Promise<Sentinel> {
  const link = { peer: replicaId('n2'), connected: true, closedBy: {}, receivedFrames: 0 };
  const router = Object.assign(createFakeRouter(options), { links: () => [link as PeerLinkStatus] });
  const server = await createRespServer(router, { host: '127.0.0.1', port: 0, leaderWaitMs });
  t.teardown(() => server.close());
  return { router, link, open: () => RawClient.open(server.address.port) };
}

function masterOf(client: RawClient, name = 'mymaster'): Promise<string> {
  return client.ask('SENTINEL', 'get-master-addr-by-name', name);
}

/** The bulk strings of a reply, joined by blanks. */
function words(reply: string): string {
  return [...reply.matchAll(/\$\d+\r\n(.*)\r\n/g)].map(([, word]) => word).join(' ');
}

t.test('each keyspace is a master name, and mymaster is the default keyspace', async (t) => {
  const { open, router } = await start(t, LONG_MS, { leaderless: true });
  const client = await open();
  router.defaultKeyspace.leading = false;
  t.equal(await masterOf(client), N2);
  t.equal(await masterOf(client, 'default'), N2);
  t.equal(await masterOf(client, 'other'), N1);
  t.equal(await masterOf(client, 'likes'), N1, 'a leaderless keyspace is served by the replica that was asked');
  t.equal(await masterOf(client, 'unknown'), NIL);
  const masters = words(await client.ask('SENTINEL', 'MASTERS'));
  t.strictSame(masters.match(/(?<=name )\w+/g), ['mymaster', 'default', 'other', 'likes']);
  t.matchStrict(
    words(await client.ask('SENTINEL', 'REPLICAS', 'default')),
    /^name 127.0.0.1:6101 .* master-port 6102 /,
  );
  t.matchStrict(await client.ask('SENTINEL', 'FAILOVER', 'default'), /^-ERR SENTINEL FAILOVER is not offered: `kvorum/);
});

t.test('a keyspace named mymaster takes precedence over the default keyspace', async (t) => {
  const { open, router } = await start(t, LONG_MS, { keyspaces: ['default', 'mymaster'] });
  router.defaultKeyspace.leading = false;
  t.equal(await masterOf(await open()), N1);
});

t.test('a request during an election waits for the new leader, and subscribers see the events', async (t) => {
  const { link, open, router } = await start(t, LONG_MS, { keyspaces: ['default'] });
  const [client, subscriber] = [await open(), await open()];
  router.defaultKeyspace.leading = false;
  await subscriber.ask('SUBSCRIBE', '+switch-master');
  await subscriber.ask('PSUBSCRIBE', '[-+]sdown');
  const events = async (): Promise<string[]> => (await subscriber.replies(2)).map(words);
  link.connected = false;
  const answer = masterOf(client);
  t.strictSame(await events(), [
    'pmessage [-+]sdown +sdown master mymaster 127.0.0.1 6102',
    'pmessage [-+]sdown +sdown master default 127.0.0.1 6102',
  ]);
  router.defaultKeyspace.leading = true;
  t.equal(await answer, N1, 'the dead leader is not named');
  await client.ask('SUBSCRIBE', '+switch-master');
  t.strictSame(await events(), [
    'message +switch-master mymaster 127.0.0.1 6102 127.0.0.1 6101',
    'message +switch-master default 127.0.0.1 6102 127.0.0.1 6101',
  ]);
  t.matchStrict(await client.ask('PING'), /pong/, 'a client that has found the new master is not told to switch');
  link.connected = true;
  t.hasStrict(await events(), [
    'pmessage [-+]sdown -sdown slave 127.0.0.1:6102 127.0.0.1 6102 @ mymaster 127.0.0.1 6101',
    'pmessage [-+]sdown -sdown slave 127.0.0.1:6102 127.0.0.1 6102 @ default 127.0.0.1 6101',
  ]);
});

t.test('a replica that is cut off names no master, and disconnects the clients of the keyspace', async (t) => {
  const { link, open, router } = await start(t, 1);
  const [client, data, ofOther] = [await open(), await open(), await open()];
  await ofOther.ask('SELECT', 'other');
  router.defaultKeyspace.leading = false;
  t.equal(await masterOf(client), N2);
  link.connected = false;
  t.equal(await data.untilClosed(), '');
  t.equal(await masterOf(client), NIL);
  t.matchStrict(await client.ask('SENTINEL', 'MASTER', 'mymaster'), /^-MASTERDOWN /);
  t.matchStrict(await client.ask('SENTINEL', 'CKQUORUM', 'mymaster'), /^-NOQUORUM 1 usable /);
  t.matchStrict(words(await client.ask('SENTINEL', 'MASTERS')), / flags s_down,master,disconnected /);
  t.matchStrict(words(await client.ask('SENTINEL', 'SENTINELS', 'mymaster')), / flags s_down,sentinel,disconnected /);
  t.equal(await ofOther.ask('PING'), '+PONG\r\n');
  const later = await open();
  await masterOf(client);
  t.equal(await later.ask('PING'), '+PONG\r\n', 'an operator can still connect');
});

t.test('a deposed semisync leader disconnects its clients, and a deposed Raft leader the named ones', async (t) => {
  const { open, router } = await start(t, LONG_MS, { semisync: true });
  const [client, ofRaft, ofFeed] = [await open(), await open(), await open()];
  const worker = await open();
  await worker.ask('CLIENT', 'SETNAME', 'worker');
  await ofFeed.ask('SELECT', 'feed');
  t.equal(await masterOf(client, 'feed'), N1);
  worker.send(encodeRequest('BLPOP', 'jobs', '0'));
  router.feed.leading = router.defaultKeyspace.leading = false;
  t.equal(await ofFeed.untilClosed(), '');
  t.equal(await worker.untilClosed(), '');
  t.equal(await ofRaft.ask('PING'), '+PONG\r\n');
});

t.test('no client, script or peer publishes the events of a sentinel', async (t) => {
  const pubsub = new PubSub();
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0, pubsub });
  t.teardown(() => server.close());
  const [client, subscriber] = [await RawClient.open(server.address.port), await RawClient.open(server.address.port)];
  await subscriber.ask('PSUBSCRIBE', '*');
  t.matchStrict(await client.ask('PUBLISH', '+switch-master', 'x'), /^-ERR The channel is reserved/);
  const script = "redis.call('SET', 'k', 'v') redis.pcall('PUBLISH', '+sdown', 'x')";
  t.matchStrict(await client.ask('EVAL', script, '0'), /^-ERR The channel is reserved/);
  t.equal(await client.ask('EXISTS', 'k'), ':0\r\n');
  const forged = { kind: 'channel', channel: '+switch-master', payload: Buffer.from('x') } as const;
  pubsub.publish(forged);
  pubsub.receive(forged);
  await client.ask('PUBLISH', 'news', 'first');
  t.equal(words(await subscriber.reply()), 'pmessage * news first');
});

t.test('a standalone replica lists no masters to RedisInsight', async (t) => {
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0, isStandalone: true });
  t.teardown(() => server.close());
  const client = await RawClient.open(server.address.port);
  t.matchStrict(await client.ask('SENTINEL', 'MASTERS'), /^\*\d/);
  await client.ask('CLIENT', 'SETNAME', 'redisinsight-common-235e72f4');
  t.matchStrict(await client.ask('SENTINEL', 'MASTERS'), /^-ERR This replica is a standalone server/);
  t.equal(await masterOf(client), N1, 'a database that was added through Sentinel still connects');
});

t.test('a cluster in which no client uses Sentinel has no subscription of its own', async (t) => {
  const { open } = await start(t, 1);
  const client = await open();
  t.equal(await client.ask('PUBSUB', 'CHANNELS'), '*0\r\n');
  await masterOf(client);
  t.equal(words(await client.ask('PUBSUB', 'CHANNELS')), '__sentinel__:hello');
});

t.test('every user may discover masters and subscribe to events, but only after a login', async (t) => {
  const { open } = await start(t, LONG_MS, { access: accessWith({ users: USERS }) });
  const client = await open();
  t.matchStrict(await masterOf(client), /^-NOAUTH /);
  t.matchStrict(await client.ask('SUBSCRIBE', '+switch-master'), /^-NOAUTH /);
  await client.ask('AUTH', 'part', PASSWORD);
  t.equal(await masterOf(client), N1);
  t.matchStrict(await client.ask('PUBLISH', '+switch-master', 'x'), /^-NOPERM /);
  t.matchStrict(await client.ask('PSUBSCRIBE', '+*'), /^-NOPERM /);
  client.send(encodeRequest('PSUBSCRIBE', 'switch-master', '[-+]sdown', '+slave'));
  t.strictSame((await client.replies(3)).map(words), [
    'psubscribe switch-master',
    'psubscribe [-+]sdown',
    'psubscribe +slave',
  ]);
});

t.test('openSentinel answers discovery without a login, and nothing else', async (t) => {
  const access = accessWith({ users: USERS }, { openSentinel: true });
  const client = await (await start(t, LONG_MS, { access })).open();
  t.equal(await masterOf(client), N1);
  for (const query of ['masters', 'master mymaster', 'slaves mymaster', 'sentinels mymaster'])
    t.matchStrict(await client.ask('SENTINEL', ...query.split(' ')), /^\*\d/, query);
  for (const line of ['PING', 'CLIENT SETINFO LIB-NAME redis-py', 'CLIENT SETNAME web'])
    t.matchStrict(await client.ask(...line.split(' ')), /^\+/, line);
  t.matchStrict(await client.ask('CLIENT', 'MAINT_NOTIFICATIONS', 'ON'), /^-ERR unknown subcommand/);
  const refused = `GET k; SET k v; CLIENT INFO; CLIENT kIlL ID 1; INFO; ROLE; MULTI; CLIENT LIST; PUBSUB CHANNELS; SENTINEL failover mymaster;
    PUBLISH +sdown x; SUBSCRIBE +sdown news; SUBSCRIBE __sentinel__:hello; PSUBSCRIBE *; SSUBSCRIBE +sdown`;
  for (const line of refused.split(/;\s+/)) t.matchStrict(await client.ask(...line.split(' ')), /^-NOAUTH /, line);
  t.equal(words(await client.ask('SUBSCRIBE', '+switch-master')), 'subscribe +switch-master');
  access.follow({ users: USERS.slice(0, 1), tokens: [], secret: null });
  t.equal(words(await client.ask('PING', 'x')), 'pong x', 'a change of users keeps the subscription');
  t.equal(words(await client.ask('UNSUBSCRIBE')), 'unsubscribe +switch-master');
  t.matchStrict(await client.ask('HELLO', '3', 'AUTH', 'nobody', 'wrong'), /^-WRONGPASS /);
  t.matchStrict(await client.ask('HELLO', '3'), /^%\d/, 'the handshake of ioredis and node-redis');
  for (const line of refused.split(/;\s+/)) t.matchStrict(await client.ask(...line.split(' ')), /^-NOAUTH /, line);
});
