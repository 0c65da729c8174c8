import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, Socket, type AddressInfo, type Server } from 'node:net';
import t, { type Test } from 'tap';
import { withDirectIo } from '../../../../src/api/resp/direct-socket.js';
import type { ClientSocket } from '../../../../src/api/resp/types.js';

interface Pair {
  readonly server: Server;
  readonly socket: ClientSocket;
  readonly client: Socket;
}

async function connected(t: Test): Promise<Pair> {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => undefined);
  const [accepted] = (await once(server, 'connection')) as [Socket];
  const socket = withDirectIo(accepted);
  t.teardown(() => {
    socket.destroy();
    client.destroy();
    server.close();
  });
  return { server, socket, client };
}

function event(socket: ClientSocket, name: 'drain' | 'end' | 'error' | 'close'): Promise<void> {
  return new Promise((resolve) => socket.on(name, resolve));
}

function nextChunk(socket: ClientSocket): Promise<Buffer> {
  return new Promise((resolve) => socket.on('data', resolve));
}

t.test('this Node.js allows direct I/O', { skip: process.platform === 'win32' }, async (t) => {
  const { client, socket } = await connected(t);
  t.notOk(socket instanceof Socket);
  t.equal(socket.remotePort, client.localPort);
});

t.test('a chunk stays unchanged while sockets read more', async (t) => {
  const pairs = [await connected(t), await connected(t)];
  const chunks: Buffer[] = [];
  for (const [at, { client, socket }] of [...pairs, ...pairs].entries()) {
    client.write(`chunk ${at}`);
    chunks.push(await nextChunk(socket));
  }
  t.strictSame(chunks.map(String), ['chunk 0', 'chunk 1', 'chunk 2', 'chunk 3']);
});

t.test('writes to a full socket are queued in order, counted, and sent before its end', async (t) => {
  const { client, socket } = await connected(t);
  const sent: Buffer[] = [];
  const write = (length: number): void => {
    const bytes = randomBytes(length);
    sent.push(bytes);
    socket.write(bytes);
  };
  while (socket.writableLength === 0) write(1_000_003);
  for (const length of [1, 100_000, 7]) write(length);
  const received: Buffer[] = [];
  client.on('data', (chunk: Buffer) => received.push(chunk));
  await event(socket, 'drain');
  write(5);
  socket.destroySoon();
  await Promise.all([once(client, 'end'), event(socket, 'close')]);
  t.ok(Buffer.concat(received).equals(Buffer.concat(sent)));
  t.equal(socket.bytesWritten, client.bytesRead);
});

t.test('a paused socket reads nothing, and a half-closed one still writes', async (t) => {
  const [{ client, socket }, other] = [await connected(t), await connected(t)];
  socket.pause();
  await new Promise<void>((resolve) => client.end('request', resolve));
  other.client.write('later');
  await nextChunk(other.socket);
  t.equal(socket.bytesRead, 0);
  socket.resume();
  t.equal(String((await Promise.all([nextChunk(socket), event(socket, 'end')]))[0]), 'request');
  socket.write(Buffer.from('reply'));
  t.equal(String(await once(client, 'data')), 'reply');
});

t.test('a write to a reset connection is reported as an error, and the listener can close', async (t) => {
  const { client, server, socket } = await connected(t);
  socket.pause();
  await once(client.resetAndDestroy(), 'close');
  const failed = event(socket, 'error');
  socket.write(Buffer.from('reply'));
  await failed;
  t.equal(await new Promise((resolve) => server.close(resolve)), undefined);
});

t.test('a destroyed socket writes nothing to the next owner of its descriptor', async (t) => {
  const { server, socket } = await connected(t);
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  t.teardown(() => client.destroy());
  socket.destroy();
  const [next] = (await once(server, 'connection')) as [Socket];
  socket.write(Buffer.from('secret'));
  next.end('own', () => next.destroy());
  t.equal(String(await once(client, 'data')), 'own');
});
