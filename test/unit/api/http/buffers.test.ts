import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { createHttpServer, type HttpServer } from '../../../../src/api/http/index.js';
import { parseJsonObject } from '../../../../src/api/http/format/json.js';
import { FakeRouter } from '../../../fixtures/fake-router.js';
import { createHttpApp } from '../../../fixtures/http-app.js';
import { exchangeBytes, startHttpServer } from '../../../fixtures/http-socket.js';
import { arrayWith, containing, exactly } from '../../../fixtures/patterns.js';
import { until } from '../../../fixtures/until.js';
import { accessWith, USERS } from '../../../fixtures/users.js';

const KIB = 1024;
const HOST = 'HTTP/1.1\r\nHost: localhost\r\n';

function open({ address }: HttpServer, text: string): Socket {
  const socket = connect(address).on('error', () => undefined);
  socket.write(text);
  return socket;
}

function put(server: HttpServer, body: Buffer, more = ''): Promise<string> {
  return exchangeBytes(server, [
    `PUT /kv/a ${HOST}${more}Connection: close\r\nContent-Length: ${body.length}\r\n\r\n`,
    body,
  ]);
}

t.test('the body for an unknown path or method is not awaited', async (t) => {
  const { server } = await startHttpServer(t);
  for (const [line, status] of [
    ['POST /nowhere', 404],
    ['POST /livez', 405],
  ] as const) {
    const socket = open(server, `${line} ${HOST}Content-Length: 16000000\r\n\r\n`);
    t.matchStrict(String(await once(socket, 'data')), containing(`HTTP/1.1 ${status} `));
    socket.destroy();
  }
});

t.test('bodies that arrive together share a budget, which is given back', async (t) => {
  const { server } = await startHttpServer(t, { bufferBytesMax: 200 * KIB });
  const large = Buffer.alloc(40 * KIB);
  const stalled = open(server, `PUT /kv/b ${HOST}Content-Length: ${120 * KIB}\r\n\r\n${'x'.repeat(120 * KIB - 1)}`);
  let answer = '';
  while (!answer.includes(' 503 ')) answer = await put(server, large);
  t.matchStrict(answer, /retry-after[^]*Bodies and unread answers of this client/);
  t.matchStrict(
    await put(server, gzipSync(large), 'Content-Encoding: gzip\r\n'),
    / 503 /,
    'gzip counts as what it becomes',
  );
  t.matchStrict(await put(server, Buffer.alloc(100)), /^HTTP\/1\.1 20/, 'small bodies pass');
  stalled.destroy();
  while (answer.includes(' 503 ')) answer = await put(server, large);
  for (let again = 0; again < 10; again++) t.matchStrict(await put(server, large), /^HTTP\/1\.1 20/);
});

t.test('answers that a client has not read count, and so do pipelined requests', async (t) => {
  const { router, server } = await startHttpServer(t, { bufferBytesMax: 400 * KIB });
  const keyspace = router.defaultKeyspace;
  await put(server, Buffer.alloc(60 * KIB, 'x'));
  const get = `GET /kv/a ${HOST}\r\n`;
  const last = `GET /kv/a ${HOST}Connection: close\r\n\r\n`;
  keyspace.held = [];
  const pipelined = exchangeBytes(server, [get.repeat(9) + last]);
  await until('ten held requests', () => (keyspace.held?.length ?? 0) >= 10);
  keyspace.release();
  const answers = await pipelined;
  t.strictSame([answers.match(/HTTP\/1\.1 \d+/g)?.length, answers.includes('HTTP/1.1 503')], [10, true]);
  keyspace.held = [];
  t.equal(await exchangeBytes(server, [get.repeat(100)]), '', 'too many that wait close their connection');
  keyspace.release();
  await nextTurn();
  t.matchStrict(await exchangeBytes(server, [get + last]), /^HTTP\/1\.1 200 [^]*HTTP\/1\.1 200 /, 'all is given back');
});

t.test('a client without a login cannot pipeline without end', async (t) => {
  const server = await createHttpServer(new FakeRouter({ access: accessWith({ users: USERS }) }), {
    host: '127.0.0.1',
    port: 0,
  });
  t.teardown(() => server.close());
  const refusals = async (count: number): Promise<number> => {
    const answers = await exchangeBytes(server, [
      `${`GET /kv ${HOST}\r\n`.repeat(count - 1)}GET /kv ${HOST}Connection: close\r\n\r\n`,
    ]);
    return answers.split('HTTP/1.1 401 ').length - 1;
  };
  t.ok((await refusals(5000)) < 5000);
  t.equal(await refusals(100), 100);
});

t.test('wide JSON is refused before it is parsed', async (t) => {
  const wide = Buffer.from(`{"keys":[${'{},'.repeat(130_000)} not JSON`);
  t.throws(() => parseJsonObject(wide), { code: exactly('too_many_operations'), message: /250000 JSON values/ });
  t.throws(() => parseJsonObject(Buffer.from(`{${'"a":1,'.repeat(10_001)}`)), { message: /10000 members/ });
  const text = '\\",[{'.repeat(300_000);
  t.equal(parseJsonObject(Buffer.from(`{"a":"\\\\","b":"${text}"}`))['a'], '\\', 'strings do not count');
  const app = await createHttpApp();
  t.teardown(() => app.close());
  const names = Object.fromEntries(Array.from({ length: 1001 }, (_, at) => [`member${at}`, 1]));
  t.hasStrict((await app.ask('PUT', '/kv/a', { body: { value: '1', ...names } })).json, { code: 'bad_request' });
  await app.ask('PUT', '/kv/a', { body: Buffer.alloc(60 * KIB) });
  const { json } = await app.ask('POST', '/kv/mget', { body: { keys: [...'a'.repeat(7).split(''), 'absent'] } });
  t.hasStrict(
    json['entries'],
    arrayWith({ length: 8, 6: { value: '\0'.repeat(60 * KIB) }, 7: { found: false } }),
    'a long answer is whole',
  );
});
