import { once } from 'node:events';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import t from 'tap';
import { BufferBudget } from '../../../../src/api/http/middleware/buffer-budget.js';
import { LongHeads } from '../../../../src/api/http/middleware/long-heads.js';

const KIB = 1024;

function socketWith(bytesRead: number): Socket {
  return Object.defineProperty(new Socket(), 'bytesRead', { value: bytesRead });
}

function admit(
  heads: LongHeads,
  socket: Socket,
  urlBytes: number,
): { code: string | undefined; response: ServerResponse } {
  const request = Object.assign(new IncomingMessage(socket), { url: '/'.repeat(urlBytes) });
  const response = new ServerResponse(request);
  return { code: heads.admit(request, response)?.code, response };
}

t.test('long URLs count against the memory of their client until they are answered', async (t) => {
  const heads = new LongHeads(new BufferBudget(2048 * KIB));
  const socket = socketWith(0);
  const first = admit(heads, socket, 400 * KIB);
  t.strictSame(
    [first.code, admit(heads, socket, 400 * KIB).code, admit(heads, socket, KIB).code],
    [undefined, 'busy', undefined],
  );
  first.response.emit('close');
  t.equal(admit(heads, socket, 400 * KIB).code, undefined);
});

t.test('unfinished heads beyond 64 MiB lose their connections, and finished ones do not', async (t) => {
  const heads = new LongHeads(new BufferBudget());
  const sockets = Array.from({ length: 200 }, () => socketWith(512 * KIB));
  const keepsRunning = setInterval(() => undefined, 1000);
  t.teardown(() => {
    clearInterval(keepsRunning);
    for (const socket of sockets) socket.destroy();
  });
  for (const socket of sockets) heads.watch(socket);
  for (const socket of sockets.slice(150)) admit(heads, socket, KIB);
  await once(sockets[149] as Socket, 'close');
  t.strictSame(
    sockets.flatMap(({ destroyed }, at) => (destroyed ? at : [])),
    Array.from({ length: 22 }, (_, at) => 128 + at),
  );
});
