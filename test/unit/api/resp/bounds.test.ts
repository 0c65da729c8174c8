import { Buffer } from 'node:buffer';
import { EventEmitter, once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { createRespServer, type RespLimits } from '../../../../src/api/resp/index.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { silentLogger } from '../../../../src/base/logger.js';
import { createFakeRouter, type FakeRouterOptions } from '../../../fixtures/fake-router-resp.js';
import { exactly } from '../../../fixtures/patterns.js';
import { openRespSession } from '../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../fixtures/resp-wire.js';
import { retryUntil, until } from '../../../fixtures/until.js';

async function start(t: Test, limits: Partial<RespLimits> = {}, options: FakeRouterOptions = {}) {
  const router = createFakeRouter(options);
  const warnings: string[] = [];
  const events = new EventEmitter();
  const logger = {
    ...silentLogger,
    warn: (event: string): void => {
      warnings.push(event);
      events.emit(event);
    },
  };
  const server = await createRespServer(router, { host: '127.0.0.1', port: 0, limits, logger });
  t.teardown(() => server.close());
  const open = async (): Promise<RawClient> => {
    const client = await RawClient.open(server.address.port);
    t.teardown(() => client.close());
    return client;
  };
  return { router, server, open, client: await open(), warnings, events };
}

/** Resolves when the server holds this much that `client` does not take from it; each look is a request of `observer`. */
async function untilUnsent(observer: RawClient, client: RawClient, bytes: number): Promise<void> {
  const { address, port } = client.socket.address() as AddressInfo;
  await until(`${bytes} unsent bytes`, async () => {
    const lines = (await observer.ask('CLIENT', 'LIST')).split('\n');
    const line = lines.find((each) => each.includes(` addr=${address}:${port} `));
    return Number(/ omem=(\d+)/.exec(line ?? '')?.[1]) >= bytes;
  });
}

t.test('keys and values beyond the limits of the keyspace are refused, the connection goes on', async (t) => {
  const { client, router } = await start(t, {}, { limits: { keyBytes: 4, valueBytes: 8 } });
  t.matchStrict(await client.ask('SET', 'toolong', 'v'), /^-ERR The key has 7 bytes, the limit is 4/);
  t.matchStrict(await client.ask('SET', 'k', 'v'.repeat(9)), /^-ERR The value has 9 bytes, the limit is 8/);
  t.matchStrict(await client.ask('SET', '', 'v'), /^-ERR The key is empty/);
  t.matchStrict(await client.ask('MSET', 'k', 'v', 'toolong', 'v'), /^-ERR The key has 7 bytes/);
  t.equal(await client.ask('SET', 'k', '12345678'), '+OK\r\n');
  t.matchStrict(await client.ask('APPEND', 'k', '9'), /^-ERR string exceeds maximum allowed size/);
  t.equal(await client.ask('GET', 'toolong'), '$-1\r\n');
  t.equal(await client.ask('DEL', 'toolong', 'k', 'k', ''), ':1\r\n');
  t.equal(await client.ask('DEL', 'toolong'), ':0\r\n');
  t.equal(router.refused.get('key_too_large'), 2);
});

t.test('an argument longer than Redis takes is a protocol error', async (t) => {
  const { client } = await start(t);
  client.send(`${encodeRequest('PING').toString()}*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$536870913\r\n`);
  t.equal(await client.untilClosed(), '+PONG\r\n-ERR Protocol error: invalid bulk length\r\n');
});

t.test('a client that is still sending reads the protocol error', async (t) => {
  const { client } = await start(t);
  const value = Buffer.alloc(32 * 1024 * 1024);
  const sent = new Promise((resolve) => {
    client.send('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$536870913\r\n');
    client.socket.write(value, resolve);
  });
  t.equal(await client.untilClosed(), '-ERR Protocol error: invalid bulk length\r\n');
  t.notOk(await sent, 'and no error while it sends');
});

t.test('a command may change more keys than a batch has operations', async (t) => {
  const { client } = await start(t);
  const keys = Array.from({ length: 10_001 }, (_, at) => `k${at}`);
  const pairs = keys.flatMap((key) => [key, 'v']);
  t.equal(await client.ask('MSET', ...pairs), '+OK\r\n');
  t.equal(await client.ask('MSETNX', ...pairs), ':0\r\n');
  t.equal(await client.ask('DBSIZE'), ':10001\r\n');
  t.equal(await client.ask('DEL', ...keys), ':10001\r\n');
});

t.test('one connection more than allowed gets an error', async (t) => {
  const { open, client } = await start(t, { connections: 2 });
  await client.ask('PING');
  const second = await open();
  t.equal(await second.ask('PING'), '+PONG\r\n');
  const third = await open();
  t.equal(await third.untilClosed(), '-ERR max number of clients reached\r\n');
  second.close();
  await once(second.socket, 'close');
  await retryUntil('room for a connection', async () => (await (await open()).ask('PING')) === '+PONG\r\n');
  t.pass('a free place is given away again');
});

t.test('a client that does not read is not read from, and gets everything once it reads', async (t) => {
  const { client, open, router } = await start(t, { outputPauseBytes: 64 * 1024, queryPauseBytes: 1024 });
  const value = 'v'.repeat(100_000);
  await client.ask('SET', 'big', value);
  client.socket.pause();
  const count = 400;
  client.send(Buffer.concat(Array.from({ length: count }, () => encodeRequest('GET', 'big'))));
  // More than the kernel's buffers hold: the server stops, and keeps references only.
  await untilUnsent(await open(), client, 64 * 1024);
  t.ok((router.observed.get('get ok') ?? 0) < count, 'it has stopped');
  client.socket.resume();
  for (let at = 0; at < count; at++) {
    const reply = await client.reply();
    if (reply.length !== value.length + 11) t.fail(`reply ${at} has ${reply.length} bytes`);
  }
  t.equal(router.observed.get('get ok'), count);
});

t.test('a client whose replies pass the hard limit is closed', async (t) => {
  const { client, events, warnings } = await start(t, { outputBytes: 1000, outputPauseBytes: 100_000_000 });
  const exceeded = once(events, 'client_output_buffer_exceeded');
  await client.ask('SET', 'big', 'v'.repeat(1_000_000));
  client.socket.pause();
  client.send(Buffer.concat(Array.from({ length: 50 }, () => encodeRequest('GET', 'big'))));
  await exceeded;
  client.socket.resume();
  await client.untilClosed();
  t.strictSame(warnings, ['client_output_buffer_exceeded']);
});

t.test('input that waits behind a blocked command is bounded', async (t) => {
  const { client, warnings } = await start(t, { queryBytes: 100_000 });
  client.send(Buffer.concat([encodeRequest('BLPOP', 'list', '0'), encodeRequest('SET', 'k', 'x'.repeat(200_000))]));
  await client.untilClosed();
  t.strictSame(warnings, ['client_query_buffer_exceeded']);
});

t.test('HTTP is warned of once and closed without an answer', async (t) => {
  const { open, warnings } = await start(t);
  for (const text of ['POST / HTTP/1.1\r\n\r\n', 'Host: localhost\r\n']) {
    const client = await open();
    client.send(text);
    t.equal(await client.untilClosed(), '');
  }
  t.strictSame(warnings, ['cross_protocol_request']);
});

t.test('errors of the cluster carry the prefix that clients branch on', async (t) => {
  const { client, router } = await start(t);
  const cases = [
    ['outcome_unknown', /^-UNKNOWN The write may or may not have taken effect/, 'unknown'],
    ['storage_failed', /^-UNKNOWN /, 'unknown'],
    ['busy', /^-BUSY /, 'rejected'],
    ['no_leader', /^-CLUSTERDOWN /, 'rejected'],
    ['lost_leadership', /^-TRYAGAIN /, 'rejected'],
    ['draining', /^-LOADING /, 'rejected'],
  ] as const;
  for (const [code, line, outcome] of cases) {
    router.observed.clear();
    router.defaultKeyspace.fault = () => new KvorumError(code);
    t.matchStrict(await client.ask('SET', 'k', 'v'), line, code);
    t.matchStrict(await client.ask('INCR', 'k'), line, code);
    t.matchStrict(await client.ask('GET', 'k'), line, code);
    router.defaultKeyspace.fault = null;
    t.equal(await client.ask('PING'), '+PONG\r\n', 'the connection stays open');
    t.equal(router.observed.get(`set ${outcome}`), 1);
  }
});

t.test('drain answers what is in progress, then closes', async (t) => {
  const { client, router, server, open } = await start(t);
  const idle = await open();
  await idle.ask('PING');
  router.defaultKeyspace.held = true;
  // The write to the other keyspace shows that the server has read the first one.
  client.send(
    Buffer.concat([encodeRequest('SET', 'k', 'v'), encodeRequest('SELECT', '1'), encodeRequest('SET', 'x', '1')]),
  );
  await until('the write', () => router.keyspace('other')?.status().keys !== 0);
  const drained = server.drain();
  t.equal(await idle.untilClosed(), '');
  router.defaultKeyspace.held = false;
  router.turn();
  t.equal(await client.untilClosed(), '+OK\r\n+OK\r\n+OK\r\n');
  await drained;
  await t.rejects(RawClient.open(server.address.port));
});

t.test('close does not wait for answers', async (t) => {
  const { client, router, server } = await start(t);
  router.defaultKeyspace.held = true;
  client.send(
    Buffer.concat([encodeRequest('SET', 'k', 'v'), encodeRequest('SELECT', '1'), encodeRequest('SET', 'x', '1')]),
  );
  await until('the write', () => router.keyspace('other')?.status().keys !== 0);
  await server.close();
  router.defaultKeyspace.held = false;
  router.turn();
  t.equal(await client.untilClosed(), '', 'an answer for a connection that is gone is dropped');
});

t.test('a half closed client still gets its answers', async (t) => {
  const { client } = await start(t);
  client.send(Buffer.concat([encodeRequest('SET', 'k', 'v'), encodeRequest('GET', 'k')]));
  client.socket.end();
  t.equal(await client.untilClosed(), '+OK\r\n$1\r\nv\r\n');
});

t.test('a port in use is an error of the catalogue', async (t) => {
  const { server } = await start(t);
  await t.rejects(createRespServer(createFakeRouter(), server.address), { code: exactly('address_in_use') });
});

t.test('the kernel asks silent clients whether they are there, after 300 s as for Redis', async (t) => {
  if (process.platform !== 'linux') return t.plan(0, 'only Linux shows the timers of its sockets');
  const { client, server } = await openRespSession(t);
  await client.ask('PING');
  const hex = (port: number): string => port.toString(16).toUpperCase().padStart(4, '0');
  const ours = `0100007F:${hex(server.address.port)} 0100007F:${hex(client.socket.localPort ?? 0)}`;
  const table = await readFile('/proc/net/tcp', 'latin1');
  const line = table.split('\n').find((one) => one.includes(ours)) ?? '';
  // State, queues, then which timer runs (02: keepalive) and for how long, in hundredths of a second.
  const [, timer, left = ''] = / 01 [0-9A-F:]{17} ([0-9A-F]{2}):([0-9A-F]{8}) /.exec(line) ?? [];
  t.equal(timer, '02');
  t.ok(Number.parseInt(left, 16) > 29_000 && Number.parseInt(left, 16) <= 30_000, left);
});
