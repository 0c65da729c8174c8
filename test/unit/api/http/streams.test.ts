import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { Quota } from '../../../../src/access/quota.js';
import { throttleStream } from '../../../../src/api/http/middleware/throttle.js';

t.test('a stream counts against the byte rate, and is held back beyond it', async (t) => {
  const quota = new Quota({ requestsPerSecond: null, bytesPerSecond: 1024, connections: null });
  const corked: unknown[] = [];
  const server = createServer((_request, response) => {
    throttleStream(response, quota, () => 'ann');
    response.write('x'.repeat(1_000_000));
    response.once('drain', () => {
      corked.push(response.socket?.writableCorked);
      response.write('y');
      setImmediate(() => {
        corked.push(response.socket?.writableCorked);
        response.end();
      });
    });
  }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const asked = get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, agent: false });
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  t.equal((await text(response)).length, 1_000_001, 'nothing is lost');
  t.strictSame(corked, [0, 1]);
  t.ok(quota.request('ann', performance.now()) > 0, 'further requests wait');
});

for (const pieceBytes of [1000, 70_000]) {
  t.test(`a throttled writer of ${pieceBytes} bytes at a time is told to resume`, async (t) => {
    const quota = new Quota({ requestsPerSecond: null, bytesPerSecond: 1024, connections: null });
    t.capture(quota, 'bytesWaitMs', () => 20);
    const pieces = Array.from({ length: 280_000 / pieceBytes }, (_, at) => String(at).padEnd(pieceBytes));
    const server = createServer((_request, response) => {
      throttleStream(response, quota, () => 'ann');
      Readable.from(pieces).pipe(response);
    }).listen(0, '127.0.0.1');
    t.teardown(() => void server.close());
    await once(server, 'listening');
    const asked = get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, agent: false });
    const [response] = (await once(asked, 'response')) as [IncomingMessage];
    t.equal(await text(response), pieces.join(''));
  });
}
