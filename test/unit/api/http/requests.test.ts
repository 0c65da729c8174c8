import { once } from 'node:events';
import { Agent, request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import t from 'tap';
import { exchangeBytes, startHttpServer } from '../../../fixtures/http-socket.js';
import { until } from '../../../fixtures/until.js';

/** A request is read as its head defines it: real sockets, since Node's parser has its own ideas of headers. */
const CLOSE = 'Host: localhost\r\nConnection: close\r\n';

t.test('no header is left out, however many there are', async (t) => {
  const { server } = await startHttpServer(t);
  const many = Array.from({ length: 900 }, (_, at) => `X-H${at}: 1\r\n`).join('');
  const put = (more: string): Promise<string> =>
    exchangeBytes(server, [`PUT /kv/a HTTP/1.1\r\n${many}${more}${CLOSE}Content-Length: 1\r\n\r\nx`]);
  t.matchStrict(await put('If-Match: "99999999"\r\n'), /^HTTP\/1\.1 412 /);
  t.matchStrict(await put('X-Kvorum-Client-Id: c\r\n'), /^HTTP\/1\.1 400 [^]*client_id and seq/);
  t.matchStrict(await put(''), /^HTTP\/1\.1 201 /);
});

t.test('offers to upgrade are ignored, and the connection is kept', async (t) => {
  const { url } = await startHttpServer(t);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  const offer = async (method: string, upgrade: string, body = ''): Promise<string> => {
    const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade, 'http2-settings': 'AAEAAEAAAAIAAAAB' };
    const sent = request(`${url}/kv/a`, { method, agent, headers });
    sent.end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return `${response.statusCode} ${await text(response)} ${sent.reusedSocket}`;
  };
  t.matchStrict(await offer('PUT', 'h2c', 'one'), /^201 .* false$/, 'as java.net.http.HttpClient');
  t.matchStrict(await offer('GET', 'h2c'), /^200 .*"value":"one".* true$/);
  t.matchStrict(await offer('GET', 'TLS/1.2'), /^200 .* true$/, 'as Apache HttpClient');
  t.matchStrict(await offer('GET', 'websocket'), /^200 .* true$/);
});

t.test('targets in absolute form and OPTIONS *', async (t) => {
  const { server } = await startHttpServer(t);
  const ask = (line: string, more = ''): Promise<string> =>
    exchangeBytes(server, [`${line} HTTP/1.1\r\n${more}${CLOSE}\r\n`]);
  t.matchStrict(
    await ask('PUT http://localhost:8101/kv/%2f?seq=1&client_id=c', 'Content-Length: 0\r\n'),
    /^HTTP\/1\.1 201 /,
  );
  t.matchStrict(await ask('GET http://localhost:8101/kv/%2f'), /^HTTP\/1\.1 200 [^]*"key":"\/"/);
  t.matchStrict(await ask('GET http://localhost:8101?x'), /^HTTP\/1\.1 404 /);
  t.matchStrict(await ask('OPTIONS *'), /^HTTP\/1\.1 204 [^]*allow: DELETE, GET, HEAD, OPTIONS, POST, PUT/i);
  const own = 'Origin: http://localhost:8101\r\nContent-Length: 0\r\n';
  t.matchStrict(
    await ask('PUT http://localhost:8101/kv/a', own),
    /^HTTP\/1\.1 201 /,
    'its host is the one that counts',
  );
  t.matchStrict(await ask('PUT http://127.0.0.1/kv/a', own), /^HTTP\/1\.1 403 /);
});

t.test('a client that closes its half after the request is answered', async (t) => {
  const { server, router } = await startHttpServer(t);
  const put = 'PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx';
  router.defaultKeyspace.held = [];
  const answer = exchangeBytes(server, [put], { halfClose: true });
  await until('a held request', () => (router.defaultKeyspace.held?.length ?? 0) > 0);
  await pause(20); // So that the end arrives before the answer leaves.
  router.defaultKeyspace.release();
  t.matchStrict(await answer, /^HTTP\/1\.1 201 /);
  t.matchStrict(
    await exchangeBytes(server, [put.slice(0, -1)], { halfClose: true }),
    /^HTTP\/1\.1 400 /,
    'half a request',
  );
});

t.test('a client that is still sending reads why it is refused', async (t) => {
  const { server } = await startHttpServer(t, { bodyBytesMax: 100_000 });
  const piece = Buffer.alloc(1024 * 1024, 'x');
  const head = 'PUT /kv/a HTTP/1.1\r\nHost: localhost\r\n';
  const declared = [`${head}Content-Length: ${64 * piece.length}\r\n\r\n`, ...Array<Buffer>(64).fill(piece)];
  t.matchStrict(await exchangeBytes(server, declared), /^HTTP\/1\.1 413 [^]*request_too_large/);
  const chunk = [`${piece.length.toString(16)}\r\n`, piece, '\r\n'];
  const chunks = [
    `${head}Transfer-Encoding: chunked\r\n\r\n`,
    ...Array.from({ length: 64 }, () => chunk).flat(),
    '0\r\n\r\n',
  ] as string[];
  t.matchStrict(await exchangeBytes(server, chunks), /^HTTP\/1\.1 413 [^]*request_too_large/, 'chunked');
  const foreign = declared.with(0, `Origin: http://b\r\nContent-Length: ${64 * piece.length}\r\n\r\n`);
  t.matchStrict(await exchangeBytes(server, [head, ...foreign]), /^HTTP\/1\.1 403 [^]*forbidden_origin/);
  const long = ['GET /kv/a HTTP/1.1\r\nX: ', ...Array<Buffer>(64).fill(piece), '\r\n\r\n'];
  t.matchStrict(await exchangeBytes(server, long), /^HTTP\/1\.1 431 /);
});

t.test('nothing behind a refused request takes effect', async (t) => {
  const { server, router } = await startHttpServer(t, {
    requestTimeoutMs: 2000,
    headersTimeoutMs: 1000,
    timeoutCheckMs: 20,
  });
  const put = 'PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx';
  t.matchStrict(await exchangeBytes(server, [`GET * HTTP/1.1\r\nHost: localhost\r\n\r\n${put}`]), /^HTTP\/1\.1 400 /);
  t.equal(router.defaultKeyspace.reader.size, 0);
});

t.test('pages of the same site behind a proxy that writes a Host of its own', async (t) => {
  const { server } = await startHttpServer(t);
  const put = (more: string): Promise<string> =>
    exchangeBytes(server, [`PUT /kv/a HTTP/1.1\r\n${more}${CLOSE}Content-Length: 1\r\n\r\nx`]);
  t.matchStrict(await put('Origin: https://shop.example\r\nSec-Fetch-Site: same-origin\r\n'), /^HTTP\/1\.1 201 /);
  for (const site of ['same-site', 'cross-site']) {
    t.matchStrict(await put(`Origin: https://shop.example\r\nSec-Fetch-Site: ${site}\r\n`), /^HTTP\/1\.1 403 /, site);
    t.matchStrict(await put(`Sec-Fetch-Site: ${site}\r\n`), /^HTTP\/1\.1 403 /, `${site} without Origin`);
  }
  t.matchStrict(await put('Sec-Fetch-Site: none\r\n'), /^HTTP\/1\.1 200 /, 'typed by the user');
});

t.test('transfer codings', async (t) => {
  const { server, router } = await startHttpServer(t);
  const put = (coding: string): Promise<string> =>
    exchangeBytes(server, [`PUT /kv/a HTTP/1.1\r\n${CLOSE}Transfer-Encoding: ${coding}\r\n\r\n1\r\nx\r\n0\r\n\r\n`]);
  t.matchStrict(await put('gzip, chunked'), /^HTTP\/1\.1 501 [^]*unsupported_transfer_coding/);
  t.equal(router.defaultKeyspace.reader.size, 0);
  t.matchStrict(await put('Chunked'), /^HTTP\/1\.1 201 /);
});
