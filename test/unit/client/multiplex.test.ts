import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect as dial, createServer, type AddressInfo, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { createHttpServer as createApi, type HttpServer } from '../../../src/api/http/index.js';
import { encodeFrames, FrameReader, MULTIPLEX_PROTOCOL, NO_BODY } from '../../../src/base/multiplex-format.js';
import { connect, isKvorumError, type KvorumClient } from '../../../src/client/index.js';
import { MultiplexingCaller } from '../../../src/client/multiplex.js';
import { FakeRouter, type FakeRouterOptions } from '../../fixtures/fake-router.js';
import { exchangeBytes } from '../../fixtures/http-socket.js';
import { exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';
import { accessWith, tokenOf, USERS } from '../../fixtures/users.js';

interface Setup {
  readonly router: FakeRouter;
  readonly server: HttpServer;
  /** The address of a TCP relay in front of the server, and the client's connections to it. */
  readonly node: string;
  readonly sockets: readonly Socket[];
}

async function start(t: Test, options: FakeRouterOptions = {}): Promise<Setup> {
  const router = new FakeRouter(options);
  const server = await createApi(router, { host: '127.0.0.1', port: 0 });
  const sockets: Socket[] = [];
  const relay = createServer((socket) => {
    const onward = dial(server.address.port, '127.0.0.1');
    sockets.push(socket);
    socket.pipe(onward).pipe(socket);
    socket.on('error', () => undefined).on('close', () => onward.destroy());
    onward.on('error', () => socket.destroy());
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  t.teardown(async () => {
    for (const socket of sockets) socket.destroy();
    relay.close();
    await server.close();
  });
  return { router, server, sockets, node: `http://127.0.0.1:${(relay.address() as AddressInfo).port}` };
}

function many<T>(count: number, call: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => call(at)));
}

/** Keeps more calls in flight than get a connection each, so that the client is multiplexing afterwards. */
async function upgrade(client: KvorumClient, { defaultKeyspace }: FakeRouter): Promise<void> {
  defaultKeyspace.held = [];
  const reads = many(8, () => client.get('absent'));
  await until('8 held calls', () => defaultKeyspace.held?.length === 8);
  defaultKeyspace.release();
  await reads;
}

function codeOf(error: unknown): string {
  return isKvorumError(error) ? error.code : String(error);
}

t.test('a thousand concurrent calls share five connections, and each gets its own answer', async (t) => {
  const { node, sockets } = await start(t);
  using client = connect(node);
  const keyOf = (at: number): Buffer => Buffer.of(0xff, 0x0a, at >> 8, at);
  await many(1000, (at) => client.put(keyOf(at), `é${at}`));
  const values = await many(1000, async (at) => (await client.get(keyOf(at)))?.value);
  t.ok(values.every((value, at) => value === `é${at}`));
  t.ok(sockets.length <= 5, `${sockets.length} connections`);
  t.not(client.sessionToken, null);
  await t.rejects(client.put(keyOf(1), 'x', { ifAbsent: true }), { code: exactly('precondition_failed') });
  await t.rejects(client.get('k'.repeat(20_000)), { code: exactly('key_too_large') }, 'a long URL reaches its route');
  await t.rejects(client.get('k'.repeat(600_000)), { code: exactly('headers_too_large') });
  await client.put('large', 'v'.repeat(900_000));
  const large = await many(4, async () => (await client.get('large'))?.value?.length);
  t.strictSame(large, [900_000, 900_000, 900_000, 900_000]);
});

t.test('a slow, aborted or late call does not disturb the others', async (t) => {
  const { node, router } = await start(t);
  const { defaultKeyspace } = router;
  using client = connect({ node, retryWrites: false });
  await upgrade(client, router);
  const slow: (() => void)[] = (defaultKeyspace.held = []);
  const aborting = new AbortController();
  const [first, aborted] = [client.put('slow', '1'), client.put('aborted', '1', { signal: aborting.signal })];
  await until('2 held calls', () => slow.length === 2);
  defaultKeyspace.held = null;
  t.hasStrict(await client.put('quick', '1'), { result: 'created' }, 'answered before the earlier calls');
  aborting.abort(new Error('not needed'));
  await t.rejects(aborted, { message: exactly('not needed') });

  const withdrawing = new AbortController();
  const caller = new MultiplexingCaller(node, 10_000);
  t.teardown(() => caller.close());
  const call = { method: 'PUT', path: '/kv/withdrawn', headers: {}, body: Buffer.from('1') } as const;
  defaultKeyspace.held = slow;
  const filling = many(5, () => caller.send({ ...call, path: '/kv/filling' }));
  await until('7 held calls', () => slow.length === 7);
  const withdrawn = caller.send({ ...call, signal: withdrawing.signal });
  withdrawing.abort();
  t.hasStrict(await withdrawn.catch((error: unknown) => error), { stage: 'not-sent' });

  await t.rejects(client.put('late', '1', { timeoutMs: 20 }), { code: exactly('outcome_unknown') });
  await t.rejects(client.get('late', { timeoutMs: 20 }), { code: /read_timeout|cannot_connect/ });
  defaultKeyspace.release();
  t.hasStrict(await first, { result: 'created' });
  await filling;
  t.equal(await client.get('withdrawn'), null);
});

t.test('a broken connection leaves outcomes unknown, or has its writes repeated exactly once', async (t) => {
  for (const retryWrites of [false, true]) {
    const { node, router, sockets } = await start(t);
    const { defaultKeyspace } = router;
    using client = connect({ node, retryWrites });
    await upgrade(client, router);
    defaultKeyspace.held = [];
    const outcomes = many(20, (at) => client.put(`k${at}`, '1').then(({ result }) => result, codeOf));
    await until('20 held calls', () => defaultKeyspace.held?.length === 20);
    for (const socket of sockets) socket.destroy();
    defaultKeyspace.release();
    t.strictSame(new Set(await outcomes), new Set([retryWrites ? 'created' : 'outcome_unknown']));
    t.equal(defaultKeyspace.reader.revision, 20);
  }
});

t.test('a draining server answers what it has read, and the rest is known not to have happened', async (t) => {
  const router = new FakeRouter();
  const { defaultKeyspace } = router;
  const server = await createApi(router, { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  using client = connect({ node: `http://127.0.0.1:${server.address.port}`, retryWrites: false });
  await upgrade(client, router);
  defaultKeyspace.held = [];
  const read = many(10, (at) => client.put(`k${at}`, '1'));
  await until('10 held calls', () => defaultKeyspace.held?.length === 10);
  const drained = server.drain();
  await t.rejects(client.put('unread', '1'), { code: /cannot_connect|outcome_unknown/ });
  defaultKeyspace.release();
  t.equal((await read).length, 10);
  await drained;
  t.equal(defaultKeyspace.reader.revision, 10);
});

t.test('each request has its own login, and a refusal ends no other', async (t) => {
  const part = tokenOf('part');
  const { node, sockets } = await start(t, { access: accessWith({ users: USERS, tokens: [part.token] }) });
  const caller = new MultiplexingCaller(node, 10_000);
  t.teardown(() => caller.close());
  const statuses = await many(90, async (at) => {
    const headers = at % 3 === 2 ? {} : { authorization: `Bearer ${part.text}` };
    const path = `/kv/${at % 3 === 0 ? 'part-' : ''}${at}`;
    return (await caller.send({ method: 'PUT', path, headers, body: Buffer.from('1') })).status;
  });
  t.ok(statuses.every((status, at) => status === [201, 403, 401][at % 3]));
  t.ok(sockets.length < 45);
});

t.test('a server that does not upgrade is asked once, and gets a connection per call', async (t) => {
  const waiting: (() => void)[] = [];
  let upgrades = 0;
  const server = createHttpServer((request, response) => {
    if (request.url === '/multiplex') {
      upgrades++;
      response.writeHead(404).end('{"code":"route_not_found"}');
    } else if (waiting.push(() => response.writeHead(404).end('{"code":"key_not_found"}')) === 20) {
      for (const answer of waiting.splice(0)) answer();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  using client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  for (const round of [1, 2]) t.strictSame(new Set(await many(20, () => client.get(`k${round}`))), new Set([null]));
  t.equal(upgrades, 1);
});

t.test('the server upgrades only direct clients, and stops at a malformed frame', async (t) => {
  const { server } = await start(t);
  const ask = (protocol: string, more = ''): string =>
    `GET /multiplex HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade, close\r\nupgrade: ${protocol}\r\n${more}\r\n`;
  t.matchStrict(await exchangeBytes(server, [ask('h2c')]), /^HTTP\/1.1 404/);
  t.matchStrict(
    await exchangeBytes(server, [ask(MULTIPLEX_PROTOCOL, 'x-forwarded-for: 10.0.0.1\r\n')]),
    /^HTTP\/1.1 404/,
  );
  t.matchStrict(
    await exchangeBytes(server, [ask(MULTIPLEX_PROTOCOL).replace('localhost', 'other.example')]),
    /forbidden_host/,
  );
  const good = { id: 5, head: 'GET\n/kv/a', body: NO_BODY };
  for (const bad of [
    { ...good },
    { ...good, id: 6, head: 'GET\n/watch?prefix=' },
    { ...good, id: 6, head: 'GET\n/kv/a\naccept\na\rb' },
    { ...good, id: 6, head: 'PUT\n/kv/a\ncontent-length\n9' },
    { ...good, id: 6, head: '' },
    { ...good, id: 6, body: Buffer.alloc(300_000) },
  ]) {
    const text = await exchangeBytes(server, [ask(MULTIPLEX_PROTOCOL), encodeFrames([good, bad, { ...good, id: 7 }])]);
    const reader = new FrameReader(Infinity);
    reader.push(Buffer.from(text.slice(text.indexOf('\r\n\r\n') + 4), 'latin1'));
    const frames = [reader.next(), reader.next(), reader.next()];
    t.matchStrict(frames, [{ id: 0, head: /^5$/ }, { id: 5, head: /^404\n/ }, null], JSON.stringify(bad.head));
  }
});
