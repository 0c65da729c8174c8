import { connect } from 'node:net';
import t from 'tap';
import type { HttpServer } from '../../../../src/api/http/index.js';
import {
  encodeFrames,
  FrameReader,
  GOAWAY_ID,
  MULTIPLEX_LIMITS,
  MULTIPLEX_PROTOCOL,
  NO_BODY,
  type Frame,
} from '../../../../src/base/multiplex-format.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { exchangeBytes, startHttpServer } from '../../../fixtures/http-socket.js';
import * as fc from '../../../fixtures/fast-check.js';

const UPGRADE = `GET /multiplex HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: ${MULTIPLEX_PROTOCOL}\r\n\r\n`;
const GET = { id: 1, head: 'GET\n/kv/a', body: NO_BODY };

function framesOf(pieces: readonly Buffer[]): readonly Frame[] {
  const reader = new FrameReader(MULTIPLEX_LIMITS.headBytes);
  const frames: Frame[] = [];
  for (const piece of pieces) {
    reader.push(piece);
    for (let frame = reader.next(); frame !== null && frame !== 'oversized'; frame = reader.next()) frames.push(frame);
  }
  return frames;
}

/** Sends bytes on a multiplexed connection, and returns the server's frames up to its close. */
async function responsesTo(server: HttpServer, bytes: Buffer, halfClose = false): Promise<readonly Frame[]> {
  const text = await exchangeBytes(server, [UPGRADE, bytes], { halfClose });
  return framesOf([Buffer.from(text.slice(text.indexOf('\r\n\r\n') + 4), 'latin1')]);
}

t.test('an incomplete frame ends its connection after the request timeout', async (t) => {
  const { server } = await startHttpServer(t, { headersTimeoutMs: 50, requestTimeoutMs: 50, timeoutCheckMs: 600_000 });
  const socket = connect(server.address.port, '127.0.0.1').resume();
  const put = encodeFrames([{ id: 1, head: 'PUT\n/kv/a', body: Buffer.alloc(100_000) }]);
  socket.on('error', () => undefined).write(Buffer.concat([Buffer.from(UPGRADE), put.subarray(0, 100)]));
  // The trickle keeps the idle timeout from firing.
  const trickle = setInterval(() => socket.write('x'), 10);
  t.teardown(() => clearInterval(trickle));
  await new Promise((resolve) => socket.once('close', resolve));
  t.matchStrict(await responsesTo(server, encodeFrames([GET]), true), { length: 2 });
});

t.test('the incomplete frames of one client stay within its half of the buffer budget', async (t) => {
  const { server, url } = await startHttpServer(t, { bufferBytesMax: 2 ** 20, requestTimeoutMs: 600_000 });
  const put = encodeFrames([{ id: 1, head: 'PUT\n/kv/a', body: Buffer.alloc(MULTIPLEX_LIMITS.bodyBytes) }]);
  // Three frames exceed half of the budget, but not the whole, at which a connection is destroyed.
  const ends = [1, 2, 3].map(() => responsesTo(server, put.subarray(0, -1)));
  t.matchStrict(await Promise.race(ends), [{ id: GOAWAY_ID, head: /^0$/ }]);
  t.equal((await fetch(`${url}/kv/a`)).status, 404);
});

t.test('requests with many headers count against the buffer budget by their heap', async (t) => {
  const { server } = await startHttpServer(t, { bufferBytesMax: 2 ** 20 });
  const answersTo = async (headers: number): Promise<number> => {
    const head = [GET.head, 'host', 'localhost', ...Array.from({ length: headers }, (_, at) => `h${at}\n1`)].join('\n');
    const frames = Array.from({ length: 30 }, (_, at) => ({ id: at + 1, head, body: NO_BODY }));
    return (await responsesTo(server, encodeFrames(frames), true)).filter(({ id }) => id !== GOAWAY_ID).length;
  };
  t.equal(await answersTo(0), 30);
  t.ok((await answersTo(400)) < 30, 'the connection is closed');
  t.equal(await answersTo(0), 30, 'the charge ends with the connection');
});

const WORD = fc.oneof(
  fc.constantFrom('*', '1', 'gzip', 'application/json', 'text/plain', 'Bearer x', 'close', '100-continue'),
  fc.string({ unit: 'binary-ascii', maxLength: 8 }),
);
const NAME = fc.constantFrom(
  ...'accept accept-encoding authorization connection constructor content-encoding content-type expect'.split(' '),
  ...'if-match if-none-match upgrade x-kvorum-client-id x-kvorum-seq x-kvorum-session x-request-id'.split(' '),
);
const REQUEST = fc.record({
  method: fc.constantFrom('GET', 'PUT', 'POST', 'DELETE'),
  path: fc.constantFrom('/kv', '/kv/a', '/kv/a/cas', '/kv/mget', '/txn', '/range', '/keyspaces/%/kv', '/kv/../watch'),
  rest: fc.constantFrom('', '', '/', '%', '#', '?prefix=%ff', '?cursor=x', '?reverse=true&limit=1'),
  headers: fc.uniqueArray(fc.tuple(NAME, WORD), { maxLength: 3, selector: ([name]) => name }),
  body: fc.oneof(fc.constantFrom('', '{}', '{"keys":["a"]}', '{"value":"1"}'), fc.string()),
});
const FRAMES = fc.array(REQUEST, { minLength: 1, maxLength: 8 }).map((requests) =>
  requests.map(({ body, headers, method, path, rest }, at) => ({
    id: at + 1,
    head: [method, path + rest, ...headers.flat()].join('\n'),
    body: Buffer.from(body),
  })),
);

t.test('frames do not depend on how the stream is cut', async (t) => {
  const property = fc.property(FRAMES, fc.integer({ min: 1, max: 40 }), (frames, size) => {
    const bytes = encodeFrames(frames);
    const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    );
    const read = framesOf(pieces);
    return read.length === frames.length && encodeFrames(read).equals(bytes);
  });
  t.doesNotThrow(() => fc.assert(property, { numRuns: effort(50, 2000), seed: FIRST_SEED }));
});

t.test('whatever the frames, each request that GOAWAY covers gets one response, and no other does', async (t) => {
  const { server } = await startHttpServer(t);
  const damage = fc.option(fc.tuple(fc.nat(), fc.nat(255)), { freq: 2 });
  const property = fc.asyncProperty(FRAMES, damage, async (frames, changed) => {
    const bytes = encodeFrames(frames);
    if (changed !== null) bytes[changed[0] % bytes.length] = changed[1];
    const responses = await responsesTo(server, bytes, true);
    const lastId = Number(responses.find(({ id }) => id === GOAWAY_ID)?.head);
    const sent = framesOf([bytes]).map(({ id }) => id);
    const covered = lastId === 0 ? [] : sent.slice(0, sent.indexOf(lastId) + 1);
    const answered = responses.filter(({ id }) => id !== GOAWAY_ID).toSorted((one, other) => one.id - other.id);
    const isSound = !Number.isNaN(lastId) && answered.every(({ head }) => !head.startsWith('500'));
    return isSound && answered.map(({ id }) => id).join() === covered.join();
  });
  await t.resolves(fc.assert(property, { numRuns: effort(100, 3000), seed: FIRST_SEED }));
});
